//! Infection-style dissemination: the queue of membership updates to piggyback on outgoing messages (SWIM, section
//! 4.1).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::PeerId;
use serde::Serialize;

use super::message::MembershipUpdate;

/// The updates that this member still disseminates. There is at most one per peer, so the group size bounds the queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct DisseminationQueue {
    news: BTreeMap<PeerId, QueuedUpdate>,
    /// The sending order, as (transmissions so far, newest first, subject).
    turns: BTreeSet<(u32, Reverse<u64>, PeerId)>,
    /// The sequence number of the latest update.
    latest: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
struct QueuedUpdate {
    rumor: MembershipUpdate,
    /// Number of transmissions so far.
    times: u32,
    number: u64,
}

impl QueuedUpdate {
    fn turn(&self) -> (u32, Reverse<u64>, PeerId) {
        (self.times, Reverse(self.number), self.rumor.peer)
    }
}

impl DisseminationQueue {
    /// Queues an update, replacing any earlier one about the same peer.
    pub(super) fn put(&mut self, rumor: MembershipUpdate) {
        self.latest += 1;
        let news = QueuedUpdate { rumor, times: 0, number: self.latest };
        if let Some(old) = self.news.insert(rumor.peer, news) {
            self.turns.remove(&old.turn());
        }
        self.turns.insert(news.turn());
    }

    /// Returns up to `count` updates to piggyback: the least often sent first, and among those the newest. An update is
    /// dropped after `times_max` transmissions.
    pub(super) fn take(&mut self, count: usize, times_max: u32) -> Vec<MembershipUpdate> {
        let taken: Vec<_> = self.turns.iter().copied().take(count).collect();
        taken.into_iter().filter_map(|turn| self.pass_on(turn, times_max)).collect()
    }

    /// Removes an update that other members already know.
    pub(super) fn drop(&mut self, rumor: MembershipUpdate) {
        if let Some(news) = self.news.get(&rumor.peer).copied().filter(|news| news.rumor == rumor) {
            self.news.remove(&rumor.peer);
            self.turns.remove(&news.turn());
        }
    }

    fn pass_on(&mut self, turn: (u32, Reverse<u64>, PeerId), times_max: u32) -> Option<MembershipUpdate> {
        self.turns.remove(&turn);
        let news = self.news.get_mut(&turn.2)?;
        news.times += 1;
        let news = *news;
        if news.times < times_max {
            self.turns.insert(news.turn());
        } else {
            self.news.remove(&turn.2);
        }
        Some(news.rumor)
    }

    #[cfg(test)]
    fn len(&self) -> usize {
        debug_assert_eq!(self.news.len(), self.turns.len());
        self.news.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemberState;

    fn rumor(peer: u64, incarnation: u32) -> MembershipUpdate {
        MembershipUpdate::new(PeerId(peer), MemberState::alive(incarnation))
    }

    fn peers(rumors: &[MembershipUpdate]) -> Vec<u64> {
        rumors.iter().map(|rumor| rumor.peer.0).collect()
    }

    #[test]
    fn the_least_told_news_goes_first_and_each_is_told_so_many_times() {
        let mut rumors = DisseminationQueue::default();
        (1..=3).for_each(|peer| rumors.put(rumor(peer, 0)));
        assert_eq!(peers(&rumors.take(2, 3)), [3, 2], "the newest first");
        assert_eq!(peers(&rumors.take(2, 3)), [1, 3]);
        rumors.put(rumor(4, 0));
        assert_eq!(peers(&rumors.take(3, 3)), [4, 2, 1]);
        let mut told = [0, 2, 2, 2, 1];
        while rumors.len() > 0 {
            let taken = rumors.take(2, 3);
            assert!(!taken.is_empty());
            for rumor in taken {
                told[rumor.peer.0 as usize] += 1;
            }
        }
        assert_eq!(told, [0, 3, 3, 3, 3]);
    }

    #[test]
    fn later_news_about_a_peer_takes_the_place_of_earlier() {
        let mut rumors = DisseminationQueue::default();
        rumors.put(rumor(1, 0));
        rumors.take(1, 9);
        rumors.put(rumor(2, 0));
        rumors.put(rumor(1, 5));
        assert_eq!(rumors.take(9, 9), [rumor(1, 5), rumor(2, 0)]);
        assert_eq!(rumors.len(), 2);
    }
}
