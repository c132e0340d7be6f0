//! Ambiguous reads, which have several possible sources: the value was written more than once, or the key is absent
//! either initially or because of a delete.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::super::index::{Index, Node, Source};
use super::super::{Operation, Verdict};
use super::relation::Relation;
use super::{explain, order, overwritten};

/// An index in which every ambiguous read has been assigned a source.
pub(in super::super) struct Resolved<'a> {
    pub index: Index<'a>,
    /// The number of reads whose source write had to be guessed among several candidates.
    pub guessed: usize,
}

/// Assigns a source to each ambiguous read. Eliminates candidates that follow the read or were overwritten before it.
/// Each resolved read extends the causal order, so this repeats until a fixpoint. The remaining sources are guessed.
///
/// # Errors
/// When a read has no possible source, or the causal order is cyclic or too large.
pub(in super::super) fn resolve<'a>(index: &Index<'a>) -> Result<Resolved<'a>, Verdict> {
    let mut index = index.clone();
    let mut open = std::mem::take(&mut index.ambiguous);
    loop {
        let known = order(&index)?;
        let settled = eliminate(&known, &mut open)?;
        if settled.is_empty() {
            let guesses: Vec<(Node, Source)> =
                open.iter().map(|(&read, candidates)| (read, most_likely(&known, read, candidates))).collect();
            for &(read, source) in &guesses {
                index.source[read as usize] = source;
            }
            return Ok(Resolved { index, guessed: guesses.len() });
        }
        for (read, source) in settled {
            index.source[read as usize] = source;
        }
    }
}

/// Returns the undecided verdict for a history in which the guessed reads-from edges cause a violation.
pub(in super::super) fn undecided(guessed: usize) -> Verdict {
    let why = format!(
        "{guessed} reads have several possible source writes, and the likeliest ones do not fit; write unique \
         values, or record each read's source"
    );
    Verdict::Undecided { why }
}

/// Removes the impossible source writes of each ambiguous read, and returns the reads with exactly one candidate left.
fn eliminate(order: &Relation<'_, '_>, open: &mut BTreeMap<Node, Vec<Source>>) -> Result<Vec<(Node, Source)>, Verdict> {
    let mut settled = Vec::new();
    for (&read, candidates) in open.iter_mut() {
        let was = candidates.clone();
        candidates.retain(|&source| is_possible(order, read, source));
        match candidates[..] {
            [] => return Err(explain::no_possible_source(order, read, &was)),
            [source] => settled.push((read, source)),
            _ => {}
        }
    }
    open.retain(|_, candidates| candidates.len() > 1);
    Ok(settled)
}

fn is_possible(order: &Relation<'_, '_>, read: Node, source: Source) -> bool {
    let after = matches!(source, Source::Write(write) if order.is_before(read, write));
    !after && overwritten(order, read, source).is_none()
}

/// Guesses a read's source. Prefers candidates that agree with the store's versions, then those that add the fewest
/// causal dependencies: first the latest write in the read's past, then the initial state, then a write invoked before
/// the read returned (by lowest version, then by earliest invocation).
fn most_likely(order: &Relation<'_, '_>, read: Node, candidates: &[Source]) -> Source {
    let operations = &order.index.operations;
    let answered = operations[read as usize].returned;
    let newest = order.last_writes(read).filter_map(|write| operations[write as usize].version).max();
    let merit = |source: &Source| {
        let Source::Write(write) = *source else { return (newest.is_none(), 2, None, 0) };
        let Operation { version, invoked, .. } = operations[write as usize];
        let wins = version.is_none_or(|version| Some(version) >= newest);
        if order.is_before(write, read) {
            (wins, 3, None, invoked.as_nanos())
        } else {
            (wins, u8::from(Some(*invoked) <= answered), version.map(Reverse), !invoked.as_nanos())
        }
    };
    candidates.iter().copied().max_by_key(merit).unwrap_or(Source::NeverWritten)
}
