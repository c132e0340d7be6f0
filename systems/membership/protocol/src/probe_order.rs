//! Round-robin probe target selection: each pass visits all members in a new random order (SWIM, section 4.3).

use rumormill_core::{PeerId, Rng};
use serde::Serialize;

/// The members in random order, and the position that the current round-robin pass has reached.
///
/// At most 2N - 2 probes separate two probes of a member: at worst, it is first in one pass and last in the next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct ProbeOrder {
    order: Vec<PeerId>,
    /// The members before this position have been probed in this pass.
    next: usize,
}

impl ProbeOrder {
    /// Inserts a member at a uniformly random position.
    pub(super) fn insert(&mut self, rng: &mut Rng, peer: PeerId) {
        debug_assert!(!self.order.contains(&peer), "{peer} is probed twice a round");
        self.order.push(peer);
        let last = self.order.len() - 1;
        self.order.swap(last, rng.below(last as u64 + 1) as usize);
    }

    pub(super) fn remove(&mut self, peer: PeerId) {
        let Some(position) = self.order.iter().position(|&other| other == peer) else { return };
        // Removal may reorder members, but must not move any other member between the probed and unprobed parts.
        if position < self.next {
            self.next -= 1;
            self.order.swap(position, self.next);
            self.order.swap_remove(self.next);
        } else {
            self.order.swap_remove(position);
        }
    }

    /// Returns the next member to probe, and reshuffles after each pass.
    pub(super) fn next(&mut self, rng: &mut Rng) -> Option<PeerId> {
        if self.next >= self.order.len() {
            rng.shuffle(&mut self.order);
            self.next = 0;
        }
        let peer = self.order.get(self.next).copied()?;
        self.next += 1;
        Some(peer)
    }

    /// Returns all members in arbitrary order.
    pub(super) fn all(&self) -> &[PeerId] {
        &self.order
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::prelude::*;
    use rumormill_core::Rng;

    use super::*;

    #[test]
    fn each_probe_round_is_a_new_permutation() {
        let (mut order, mut rng) = (ProbeOrder::default(), Rng::new(3));
        (1..=20).for_each(|peer| order.insert(&mut rng, PeerId(peer)));
        order.next = order.order.len();
        let mut rounds: Vec<Vec<PeerId>> = Vec::new();
        for _ in 0..5 {
            rounds.push((0..20).filter_map(|_| order.next(&mut rng)).collect());
            assert_eq!(rounds.last().unwrap().iter().collect::<BTreeSet<_>>().len(), 20);
        }
        assert!(rounds.windows(2).all(|pair| pair[0] != pair[1]));
        assert_eq!(ProbeOrder::default().next(&mut rng), None);
    }

    proptest! {
        /// In a fixed group, at most 2N - 2 other probes separate two probes of a member.
        #[test]
        fn the_gap_between_probes_of_a_member_is_bounded(seed: u64, members in 1_u64..40) {
            let (mut order, mut rng) = (ProbeOrder::default(), Rng::new(seed));
            (1..=members).for_each(|peer| order.insert(&mut rng, PeerId(peer)));
            let mut last: BTreeMap<PeerId, u64> = BTreeMap::new();
            for now in 1..6 * members {
                let peer = order.next(&mut rng).unwrap();
                let before = last.insert(peer, now).unwrap_or(0);
                prop_assert!(now - before < 2 * members, "{peer} waited from {before} to {now}");
            }
        }

        /// Each member that joins lengthens a pass by one probe.
        #[test]
        fn every_member_is_probed_despite_joins_and_leaves(seed: u64, steps in prop::collection::vec(0_u8..8, 1..400)) {
            let (mut order, mut rng) = (ProbeOrder::default(), Rng::new(seed));
            let mut waits: BTreeMap<PeerId, u64> = BTreeMap::new();
            let mut joined = 0;
            for step in steps {
                let members: Vec<PeerId> = waits.keys().copied().collect();
                match step {
                    0 => {
                        joined += 1;
                        order.insert(&mut rng, PeerId(joined));
                        waits.insert(PeerId(joined), 0);
                    }
                    1 => {
                        if let Some(gone) = rng.choose(&members).copied() {
                            order.remove(gone);
                            waits.remove(&gone);
                        }
                    }
                    _ => {
                        let probed = order.next(&mut rng);
                        waits.values_mut().for_each(|wait| *wait += 1);
                        let was_member = probed.is_none_or(|probed| waits.insert(probed, 0).is_some());
                        prop_assert!(was_member && probed.is_some() != members.is_empty());
                    }
                }
                prop_assert!(waits.values().all(|&wait| wait < 2 * joined), "{waits:?} of {joined}");
                prop_assert_eq!(order.all().len(), waits.len());
            }
        }
    }
}
