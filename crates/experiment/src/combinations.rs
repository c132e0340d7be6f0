//! Chooses the combinations of an experiment's `explore` values that a search tries.

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use serde_json::Value;

use crate::Values;

/// With more combinations than this, so many are drawn. Each is checked before the search begins.
const COMBINATIONS_MAX: usize = 64;

/// Extends `chosen` by one value of each list, in all ways or in a sample of them.
pub(crate) fn of(chosen: &Values, lists: &[(String, Vec<Value>)]) -> Vec<Values> {
    let lengths = || lists.iter().map(|(_, values)| values.len());
    let all = lengths().fold(1, usize::saturating_mul);
    let count = all.min(lengths().fold(COMBINATIONS_MAX, usize::max));
    let mut combinations = vec![chosen.clone(); count];
    let mut stride = 1_usize;
    for (name, values) in lists {
        let mut values = values.clone();
        let rng = &mut Rng::new(hash(name));
        for (index, combination) in combinations.iter_mut().enumerate() {
            // A sample deals each list like a deck of cards, so that even a short search sees all its values.
            if count < all && index.is_multiple_of(values.len()) {
                rng.shuffle(&mut values);
            }
            let position = if count < all { index } else { index / stride };
            combination.insert(name.clone(), values[position % values.len()].clone());
        }
        stride = stride.saturating_mul(values.len());
    }
    combinations
}
