//! Decides whether the runs of a handler have covered every result of its random draws.

use std::collections::BTreeSet;

/// The number of a draw's alternatives, and the index of the chosen one.
pub(crate) type Draw = (u64, u64);

/// The draws of one run are enumerated if together they have at most this many alternatives.
const ALTERNATIVES_MAX: u64 = 64;

/// The sequences of draws that a handler has made for one input. They are the leaves of a tree, because each draw
/// depends only on the earlier ones.
#[derive(Default)]
pub(crate) struct Draws {
    leaves: BTreeSet<Vec<Draw>>,
    /// Whether a run has made unknown draws, or ones with too many alternatives.
    is_open: bool,
}

impl Draws {
    /// Adds the draws of a run, or `None` if they are unknown.
    pub fn add(&mut self, draws: Option<Vec<Draw>>) {
        let alternatives = |draws: &Vec<Draw>| draws.iter().fold(1_u64, |all, draw| all.saturating_mul(draw.0));
        match draws.filter(|draws| alternatives(draws) <= ALTERNATIVES_MAX) {
            Some(draws) => _ = self.leaves.insert(draws),
            None => self.is_open = true,
        }
    }

    pub fn is_enumerable(&self) -> bool {
        !self.is_open
    }

    /// Whether every alternative of every draw has been chosen.
    pub fn is_complete(&self) -> bool {
        !self.is_open && self.covers(&[])
    }

    fn covers(&self, prefix: &[Draw]) -> bool {
        let first = self.leaves.range(prefix.to_vec()..).next();
        match first.and_then(|leaf| leaf.strip_prefix(prefix)) {
            None => false,
            Some([]) => true,
            Some(&[(count, _), ..]) => (0..count).all(|chosen| self.covers(&[prefix, &[(count, chosen)]].concat())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Draws;

    #[test]
    fn draws_are_complete_once_every_branch_has_been_taken() {
        let mut draws = Draws::default();
        for leaf in [vec![(2, 1), (3, 2)], vec![(2, 0)], vec![(2, 1), (3, 0)], vec![(2, 0)], vec![(2, 1), (3, 1)]] {
            assert!(!draws.is_complete());
            draws.add(Some(leaf));
        }
        assert!(draws.is_complete());
        draws.add(Some(vec![(9, 0), (9, 0)]));
        assert!(!draws.is_complete() && !draws.is_enumerable());
    }
}
