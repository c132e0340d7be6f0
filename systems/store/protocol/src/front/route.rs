//! Replica selection and failover.

use std::time::Duration;

use rumormill_core::{Instant, PeerId};
use serde::Serialize;

use crate::Replicas;

/// Time after a failover at which a front end returns to its preferred replica.
const FAIL_BACK_AFTER: Duration = Duration::from_secs(10);

/// Tracks the known replicas, and chooses which one to send a call to.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Routes {
    known: Replicas,
    /// All peers that are or may become replicas.
    all: Vec<PeerId>,
    /// Number of attempts to contact peers outside the known membership. It serves as the round-robin cursor.
    #[serde(rename = "strangers")]
    non_member_attempts: usize,
    /// Index of the preferred replica, which differs between front ends.
    home: usize,
    /// Index of the replica in use.
    current: usize,
    /// The time of the last failover to another replica.
    left_at: Instant,
    /// The last known primary.
    primary: Option<PeerId>,
}

impl Routes {
    pub fn new(home: usize) -> Self {
        let (known, all, left_at) = (Replicas::default(), Vec::new(), Instant::ZERO);
        Self { known, all, non_member_attempts: 0, home, current: home, left_at, primary: None }
    }

    /// Sets the peers that are or may become replicas.
    pub fn set_candidates(&mut self, all: Vec<PeerId>) {
        self.all = all;
    }

    /// Returns the next peer outside the known membership, round-robin. This lets a front end find the current members
    /// even if all those that it knows have been removed.
    pub fn next_non_member(&mut self) -> Option<PeerId> {
        let members = &self.known.members;
        let non_members: Vec<PeerId> = self.all.iter().copied().filter(|peer| !members.contains(peer)).collect();
        self.non_member_attempts = self.non_member_attempts.wrapping_add(1);
        non_members.get(self.non_member_attempts.checked_rem(non_members.len())?).copied()
    }

    /// Adopts this membership, unless a later one is known.
    pub fn learn(&mut self, replicas: Replicas) {
        if self.known.members.is_empty() || replicas.version > self.known.version {
            self.known = replicas;
            self.current = self.home;
        }
    }

    pub fn members(&self) -> &[PeerId] {
        &self.known.members
    }

    pub fn version(&self) -> u64 {
        self.known.version
    }

    pub fn primary(&self) -> Option<PeerId> {
        self.primary
    }

    pub fn first(&self) -> Option<PeerId> {
        self.known.members.first().copied()
    }

    /// Returns the member after this one, wrapping around.
    pub fn after(&self, peer: PeerId) -> Option<PeerId> {
        let index = self.known.members.iter().position(|&member| member == peer);
        let next = index.map_or(0, |index| (index + 1) % self.known.members.len().max(1));
        self.known.members.get(next).copied()
    }

    /// Returns the replica for causal calls.
    pub fn nearest(&mut self, now: Instant) -> Option<PeerId> {
        let count = self.known.members.len().max(1);
        if self.current != self.home && now.since(self.left_at) >= FAIL_BACK_AFTER {
            self.current = self.home;
        }
        self.known.members.get(self.current % count).copied()
    }

    /// Returns the replica to which forced and immediate calls are sent: the primary, if it is known.
    pub fn ordering(&self) -> Option<PeerId> {
        self.primary.filter(|primary| self.known.members.contains(primary)).or_else(|| self.first())
    }

    /// Records the primary that a replica named.
    pub fn set_primary(&mut self, primary: PeerId) {
        self.primary = Some(primary);
    }

    /// Fails over from a replica that is unresponsive or refuses calls.
    pub fn avoid(&mut self, peer: PeerId, now: Instant) {
        if self.primary == Some(peer) {
            self.primary = None;
        }
        let count = self.known.members.len().max(1);
        if self.known.members.get(self.current % count) == Some(&peer) {
            self.current = (self.current + 1) % count;
            self.left_at = now;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn routes(home: usize) -> Routes {
        let mut routes = Routes::new(home);
        routes.learn(Replicas { version: 0, members: [1, 2, 3].map(PeerId).to_vec() });
        routes
    }

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn a_front_end_fails_over_and_returns_to_its_preferred_replica() {
        let mut routes = routes(4);
        assert_eq!(routes.nearest(at(0)), Some(PeerId(2)));
        routes.avoid(PeerId(1), at(1));
        assert_eq!(routes.nearest(at(1)), Some(PeerId(2)), "the avoided replica is not the one in use");
        routes.avoid(PeerId(2), at(2));
        assert_eq!(routes.nearest(at(11)), Some(PeerId(3)));
        routes.avoid(PeerId(3), at(11));
        assert_eq!((routes.nearest(at(12)), routes.nearest(at(21))), (Some(PeerId(1)), Some(PeerId(2))));
    }

    #[test]
    fn the_failover_order_wraps_around() {
        let routes = routes(0);
        let order: Vec<_> = [1, 2, 3].map(|peer| routes.after(PeerId(peer)).unwrap().0).to_vec();
        assert_eq!(order, [2, 3, 1]);
        assert_eq!(routes.after(PeerId(9)), Some(PeerId(1)), "a former member");
        assert_eq!(Routes::new(3).after(PeerId(1)), None);
    }

    #[test]
    fn an_older_membership_is_ignored() {
        let mut routes = routes(0);
        routes.learn(Replicas { version: 2, members: vec![PeerId(7)] });
        routes.learn(Replicas { version: 1, members: vec![PeerId(8)] });
        assert_eq!(routes.members(), [PeerId(7)]);
        assert_eq!((routes.nearest(at(0)), routes.ordering()), (Some(PeerId(7)), Some(PeerId(7))));
        routes.set_primary(PeerId(8));
        assert_eq!(routes.ordering(), Some(PeerId(7)), "a non-member cannot be the primary");
    }
}
