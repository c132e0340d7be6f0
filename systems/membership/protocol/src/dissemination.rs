//! Infection-style dissemination: the queue of updates to piggyback on outgoing messages (SWIM, section 4.1).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::PeerId;
use serde::Serialize;

use super::message::MembershipUpdate;

/// The updates still being disseminated. There is at most one per peer, so the group size bounds the queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct DisseminationQueue {
    #[serde(rename = "news")]
    updates: BTreeMap<PeerId, QueuedUpdate>,
    /// The queue order: fewest transmissions first, then newest first. The `PeerId` is the subject of the update.
    #[serde(rename = "turns")]
    order: BTreeSet<(u32, Reverse<u64>, PeerId)>,
    /// The sequence number of the most recently queued update.
    latest: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
struct QueuedUpdate {
    rumor: MembershipUpdate,
    /// Number of transmissions so far.
    #[serde(rename = "times")]
    transmissions: u32,
    number: u64,
}

impl QueuedUpdate {
    fn priority(&self) -> (u32, Reverse<u64>, PeerId) {
        (self.transmissions, Reverse(self.number), self.rumor.peer)
    }
}

impl DisseminationQueue {
    /// Queues an update, replacing any earlier one about the same peer.
    pub(super) fn put(&mut self, rumor: MembershipUpdate) {
        self.latest += 1;
        let queued = QueuedUpdate { rumor, transmissions: 0, number: self.latest };
        if let Some(old) = self.updates.insert(rumor.peer, queued) {
            self.order.remove(&old.priority());
        }
        self.order.insert(queued.priority());
    }

    /// Returns up to `count` updates to piggyback: the least often sent first, and among those the newest. An update is
    /// dropped after `transmissions_max` transmissions.
    pub(super) fn take(&mut self, count: usize, transmissions_max: u32) -> Vec<MembershipUpdate> {
        let taken: Vec<_> = self.order.iter().copied().take(count).collect();
        taken.into_iter().filter_map(|priority| self.transmit(priority, transmissions_max)).collect()
    }

    /// Removes an update that other members already know.
    pub(super) fn drop(&mut self, rumor: MembershipUpdate) {
        if let Some(queued) = self.updates.get(&rumor.peer).copied().filter(|queued| queued.rumor == rumor) {
            self.updates.remove(&rumor.peer);
            self.order.remove(&queued.priority());
        }
    }

    fn transmit(&mut self, priority: (u32, Reverse<u64>, PeerId), transmissions_max: u32) -> Option<MembershipUpdate> {
        self.order.remove(&priority);
        let queued = self.updates.get_mut(&priority.2)?;
        queued.transmissions += 1;
        let queued = *queued;
        if queued.transmissions < transmissions_max {
            self.order.insert(queued.priority());
        } else {
            self.updates.remove(&priority.2);
        }
        Some(queued.rumor)
    }

    #[cfg(test)]
    fn len(&self) -> usize {
        debug_assert_eq!(self.updates.len(), self.order.len());
        self.updates.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemberState;

    fn rumor(peer: u64, incarnation: u32) -> MembershipUpdate {
        MembershipUpdate::new(PeerId(peer), MemberState::alive(incarnation))
    }

    fn peers(queue: &[MembershipUpdate]) -> Vec<u64> {
        queue.iter().map(|rumor| rumor.peer.0).collect()
    }

    #[test]
    fn queue_prioritizes_the_least_transmitted_updates() {
        let mut queue = DisseminationQueue::default();
        (1..=3).for_each(|peer| queue.put(rumor(peer, 0)));
        assert_eq!(peers(&queue.take(2, 3)), [3, 2], "the newest first");
        assert_eq!(peers(&queue.take(2, 3)), [1, 3]);
        queue.put(rumor(4, 0));
        assert_eq!(peers(&queue.take(3, 3)), [4, 2, 1]);
        let mut transmissions = [0, 2, 2, 2, 1];
        while queue.len() > 0 {
            let taken = queue.take(2, 3);
            assert!(!taken.is_empty());
            for rumor in taken {
                transmissions[rumor.peer.0 as usize] += 1;
            }
        }
        assert_eq!(transmissions, [0, 3, 3, 3, 3]);
    }

    #[test]
    fn queue_keeps_only_the_latest_update_per_peer() {
        let mut queue = DisseminationQueue::default();
        queue.put(rumor(1, 0));
        queue.take(1, 9);
        queue.put(rumor(2, 0));
        queue.put(rumor(1, 5));
        assert_eq!(queue.take(9, 9), [rumor(1, 5), rumor(2, 0)]);
        assert_eq!(queue.len(), 2);
    }
}
