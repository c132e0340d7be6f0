//! The membership table: current members, and former members with their departure times.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use rumormill_core::{Instant, PeerId};
use serde::Serialize;

use super::MemberState;

/// The states of at most [`Config::members_max`](super::Config::members_max) other peers. A full table evicts the
/// oldest former member, and admits no new peer if there is none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Table {
    peers: BTreeMap<PeerId, MemberState>,
    /// The peers that failed or left, ordered by when this member found out.
    gone: BTreeSet<(Instant, PeerId)>,
    /// When this member learned that each peer in `gone` had failed or left.
    gone_at: BTreeMap<PeerId, Instant>,
}

impl Table {
    pub(super) fn get(&self, peer: PeerId) -> Option<MemberState> {
        self.peers.get(&peer).copied()
    }

    pub(super) fn is_live(&self, peer: PeerId) -> bool {
        self.get(peer).is_some_and(|state| state.status.is_live())
    }

    /// Sets a peer's state. Returns false if the table is full.
    pub(super) fn set(&mut self, now: Instant, peer: PeerId, state: MemberState, members_max: usize) -> bool {
        if !self.peers.contains_key(&peer) && self.peers.len() >= members_max && !self.forget_oldest() {
            return false;
        }
        self.peers.insert(peer, state);
        if let Some(before) = self.gone_at.remove(&peer) {
            self.gone.remove(&(before, peer));
        }
        if !state.status.is_live() {
            self.gone_at.insert(peer, now);
            self.gone.insert((now, peer));
        }
        true
    }

    /// Forgets the peers that failed or left before this time.
    pub(super) fn forget_before(&mut self, moment: Instant) {
        while self.gone.first().is_some_and(|(since, _)| *since < moment) {
            self.forget_oldest();
        }
    }

    fn forget_oldest(&mut self) -> bool {
        let Some((_, peer)) = self.gone.pop_first() else { return false };
        self.gone_at.remove(&peer);
        self.peers.remove(&peer);
        true
    }

    pub(super) fn live(&self) -> usize {
        self.peers.len() - self.gone.len()
    }

    /// Returns the peers that failed or left.
    pub(super) fn gone(&self) -> impl Iterator<Item = PeerId> {
        self.gone.iter().map(|(_, peer)| *peer)
    }

    /// Returns all entries in ascending order.
    pub(super) fn all(&self) -> impl Iterator<Item = (PeerId, MemberState)> {
        self.peers.iter().map(|(peer, state)| (*peer, *state))
    }

    /// Returns the current members in ascending order.
    pub(super) fn members(&self) -> impl Iterator<Item = PeerId> {
        self.all().filter(|(_, state)| state.status.is_live()).map(|(peer, _)| peer)
    }

    /// Returns a peer's successors on the ring of members ordered by ID, nearest first.
    pub(super) fn after(&self, peer: PeerId) -> impl Iterator<Item = PeerId> {
        let (above, below) = (self.peers.range((Excluded(peer), Unbounded)), self.peers.range(..peer));
        above.chain(below).filter(|(_, state)| state.status.is_live()).map(|(peer, _)| *peer)
    }

    /// Returns a peer's predecessors on the ring of members, nearest first.
    pub(super) fn before(&self, peer: PeerId) -> impl Iterator<Item = PeerId> {
        let (below, above) = (self.peers.range(..peer), self.peers.range((Excluded(peer), Unbounded)));
        below.rev().chain(above.rev()).filter(|(_, state)| state.status.is_live()).map(|(peer, _)| *peer)
    }
}

#[cfg(test)]
mod tests {
    use super::super::Status;
    use super::*;

    fn of(status: Status) -> MemberState {
        MemberState { incarnation: 0, status }
    }

    fn at(seconds: u64) -> Instant {
        Instant::from_nanos(seconds * 1_000_000_000)
    }

    #[test]
    fn former_members_are_forgotten_unless_they_rejoin() {
        let mut table = Table::default();
        for peer in 1..=4 {
            table.set(at(0), PeerId(peer), of(Status::Alive), 10);
        }
        table.set(at(1), PeerId(2), of(Status::Failed), 10);
        table.set(at(3), PeerId(3), of(Status::Left), 10);
        assert_eq!((table.live(), table.gone().count(), table.is_live(PeerId(2))), (2, 2, false));
        table.forget_before(at(2));
        assert_eq!((table.get(PeerId(2)), table.gone().collect::<Vec<_>>()), (None, vec![PeerId(3)]));
        table.set(at(4), PeerId(3), of(Status::Alive), 10);
        table.forget_before(Instant::MAX);
        assert_eq!(table.members().collect::<Vec<_>>(), [1, 3, 4].map(PeerId), "it came back");
    }

    #[test]
    fn a_full_membership_table_evicts_only_former_members() {
        let mut table = Table::default();
        assert!(table.set(at(0), PeerId(1), of(Status::Alive), 2));
        assert!(table.set(at(0), PeerId(2), of(Status::Failed), 2));
        assert!(table.set(at(1), PeerId(3), of(Status::Alive), 2), "peer 2 is evicted");
        assert!(!table.set(at(1), PeerId(4), of(Status::Alive), 2));
        assert!(table.set(at(2), PeerId(1), of(Status::Suspect), 2), "peer 1 already has an entry");
        assert_eq!(table.all().count(), 2);
    }

    #[test]
    fn successors_and_predecessors_wrap_around_the_ring() {
        let mut table = Table::default();
        for peer in [10, 20, 40, 50] {
            table.set(at(0), PeerId(peer), of(Status::Alive), 10);
        }
        table.set(at(0), PeerId(45), of(Status::Failed), 10);
        let after: Vec<u64> = table.after(PeerId(30)).map(|peer| peer.0).collect();
        let before: Vec<u64> = table.before(PeerId(30)).map(|peer| peer.0).collect();
        assert_eq!((after, before), (vec![40, 50, 10, 20], vec![20, 10, 50, 40]));
        assert_eq!(table.after(PeerId(50)).next(), Some(PeerId(10)));
    }
}
