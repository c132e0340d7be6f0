//! Turns on one of the mutants that `mutate` has written into a program.
//!
//! One build has all mutants, as *mutant schemata* (Untch, Offutt and Harrold, ISSTA 1993). Each function here stands for
//! an expression. It takes the number of that expression's first mutant, and its other mutants have the next numbers.

use std::cmp::Ordering;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

use rumormill_core::{Context, Protocol};
use serde::Serialize;

const MUTANTS_MAX: usize = 1 << 14;

static ACTIVE: AtomicUsize = AtomicUsize::new(usize::MAX);

/// The mutants that would have differed from the original at some time.
static WOULD_DIFFER: [AtomicBool; MUTANTS_MAX] = [const { AtomicBool::new(false) }; MUTANTS_MAX];

/// Makes the whole process behave as this mutant.
pub fn activate(mutant: usize) {
    ACTIVE.store(mutant, Relaxed);
}

/// Returns the mutants that would have changed something so far. No search can break the others in these runs.
pub fn differing() -> impl Iterator<Item = usize> {
    (0..MUTANTS_MAX).filter(|mutant| WOULD_DIFFER[*mutant].load(Relaxed))
}

/// Whether this mutant is on. It is asked only where that makes a difference.
#[inline]
pub fn is_on(mutant: usize) -> bool {
    WOULD_DIFFER[mutant].store(true, Relaxed);
    ACTIVE.load(Relaxed) == mutant
}

/// A condition that is always true, or always false.
#[inline]
pub fn check(first: usize, holds: bool) -> bool {
    holds != is_on(first + usize::from(holds))
}

/// `<` or `>`, and whether equal values pass.
#[derive(Clone, Copy)]
pub struct Comparison(pub Ordering, pub bool);

/// A comparison with the other answer for equal values, or with its operands exchanged.
#[inline]
pub fn compare<L: PartialOrd<R> + ?Sized, R: ?Sized>(first: usize, left: &L, asked: Comparison, right: &R) -> bool {
    let Comparison(direction, or_equal) = asked;
    match left.partial_cmp(right) {
        None => false,
        Some(Ordering::Equal) => or_equal != is_on(first),
        Some(order) => (order == direction) != is_on(first + 1),
    }
}

/// `max` or `min` that always returns its first operand, or always its second.
#[inline]
pub fn extreme<T: PartialOrd>(first: usize, left: T, wanted: Ordering, right: T) -> T {
    let takes_left = match left.partial_cmp(&right) {
        None | Some(Ordering::Equal) => true,
        Some(order) if order == wanted => !is_on(first + 1),
        Some(_) => is_on(first),
    };
    if takes_left { left } else { right }
}

/// A write that is dropped, or that the messages after it do not wait for.
pub fn write<P: Protocol>(first: usize, cx: &mut Context<'_, P>, key: Vec<u8>, value: Option<Vec<u8>>) {
    match (is_on(first), is_on(first + 1)) {
        (true, _) => {}
        (_, true) => cx.write_behind(key, value),
        _ => cx.write(key, value),
    }
}

/// Like [`write()`], for [`Context::persist`].
pub fn persist<P: Protocol>(first: usize, cx: &mut Context<'_, P>, key: &[u8], value: &[u8]) {
    write(first, cx, key.into(), Some(value.into()));
}

/// Like [`write()`], for [`Context::save`].
///
/// # Panics
/// When the value cannot be encoded.
pub fn save<P: Protocol>(first: usize, cx: &mut Context<'_, P>, key: &[u8], value: &impl Serialize) {
    write(first, cx, key.into(), Some(postcard::to_vec(value).expect("the original saves it too")));
}

#[test]
fn each_mutant_changes_only_its_own_expression() {
    let less = Comparison(Ordering::Less, false);
    let answers = || {
        let checks = [check(0, false), check(0, true)];
        let comparisons = [1, 2, 3].map(|left| compare(2, &left, less, &2));
        let maxima = [extreme(4, 1, Ordering::Greater, 2), extreme(4, 2, Ordering::Greater, 1)];
        (checks, comparisons, maxima)
    };
    assert_eq!(answers(), ([false, true], [true, false, false], [2, 2]));
    assert!(differing().eq(0..6));
    let mutated = [0, 1, 2, 3, 4, 5].map(|mutant| {
        activate(mutant);
        answers()
    });
    let expected = [
        ([true, true], [true, false, false], [2, 2]),
        ([false, false], [true, false, false], [2, 2]),
        ([false, true], [true, true, false], [2, 2]),
        ([false, true], [false, false, true], [2, 2]),
        ([false, true], [true, false, false], [1, 2]),
        ([false, true], [true, false, false], [2, 1]),
    ];
    assert_eq!(mutated, expected);
}
