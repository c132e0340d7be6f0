//! The tracker's membership table ([`rumormill_core::membership`]) and the records that it distributes.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::membership::{MembershipTable, Rules};
use rumormill_core::{Instant, PeerId};

use crate::PeerRecord;

/// Maximum number of registered peers.
pub const MAX_REGISTERED: usize = 65_536;

/// Maximum number of records in one batch.
pub(super) const MAX_BATCH: usize = 256;

/// How long a disconnected peer has to reconnect before it is removed. A connected peer always counts as alive.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(5);

const RULES: Rules = Rules {
    silence: RECONNECT_TIMEOUT,
    reported_silence: RECONNECT_TIMEOUT,
    remember: Duration::from_secs(300),
    members_max: MAX_REGISTERED,
};

/// The interval between sweeps for dead peers.
pub(super) const SWEEP_EVERY: Duration = Duration::from_secs(2);

/// The reporter name that the tracker uses to mark a peer as suspect. Peers cannot report each other.
const REPORTER: &str = "the tracker, because its connection broke";

/// The tracker's per-member state.
#[derive(Clone, Debug, Default)]
struct Entry {
    /// The key of the member's record in `Registry::records`.
    position: u64,
    /// The ID of the member's open connection, which serves as proof of liveness.
    connection: Option<usize>,
}

/// The members, and the latest record of each in order of registration.
#[derive(Debug)]
pub(super) struct Registry {
    table: MembershipTable<PeerId, Entry>,
    records: BTreeMap<u64, PeerRecord>,
    last: u64,
}

impl Default for Registry {
    fn default() -> Self {
        Self { table: MembershipTable::new(RULES), records: BTreeMap::new(), last: 0 }
    }
}

impl Registry {
    /// Registers a peer that has authenticated on `connection`. A record older than the known one changes nothing.
    /// Returns false if there are too many peers.
    pub fn register(&mut self, record: PeerRecord, connection: usize, now: Instant) -> bool {
        let id = record.id();
        let before = self.table.members().get(&id).map(|member| member.about.position);
        let known = before.and_then(|position| self.records.get(&position)).map(PeerRecord::sequence);
        if known.is_some_and(|known| known > record.sequence()) {
            return true;
        }
        let Some(member) = self.table.register(&id, now) else { return false };
        member.about.connection = Some(connection);
        if known == Some(record.sequence()) {
            return true;
        }
        self.last += 1;
        member.about.position = self.last;
        if let Some(position) = before {
            self.records.remove(&position);
        }
        self.records.insert(self.last, record);
        true
    }

    /// Handles a lost connection. If it was the peer's current one, the peer becomes suspect.
    pub fn lost(&mut self, id: PeerId, connection: usize, now: Instant) {
        let Some(member) = self.table.member_mut(&id) else { return };
        if member.about.connection == Some(connection) {
            member.about.connection = None;
            member.heard(now);
            self.table.report(&id, REPORTER.into(), now);
        }
    }

    /// Removes the peers that have not reconnected in time, so that new peers do not get their records.
    pub fn sweep(&mut self, now: Instant) {
        self.table
            .members_mut()
            .filter(|member| member.about.connection.is_some())
            .for_each(|member| member.heard(now));
        for id in self.table.sweep(now) {
            if let Some(Entry { position, .. }) = self.table.probed(&id, false, now) {
                self.records.remove(&position);
            }
        }
    }

    /// Returns up to one batch of the records registered after `position`, and the position of the last one.
    pub fn after(&self, position: u64) -> (Vec<PeerRecord>, u64) {
        let mut last = position;
        let batch = self.records.range(position + 1..).take(MAX_BATCH);
        let records = batch.map(|(&position, record)| {
            last = position;
            record.clone()
        });
        (records.collect(), last)
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::membership::MemberState;

    use super::*;
    use crate::Identity;

    fn record(seed: u8, sequence: u64) -> PeerRecord {
        PeerRecord::new(&Identity::from_seed(&[seed; 32]), sequence, &["127.0.0.1:9".parse().unwrap()])
    }

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    /// Advances time through `seconds`, removing dead peers at the same interval as the tracker.
    fn advance(registry: &mut Registry, seconds: std::ops::Range<u64>) {
        seconds.step_by(SWEEP_EVERY.as_secs() as usize).for_each(|second| registry.sweep(at(second)));
    }

    #[test]
    fn a_subscriber_gets_the_latest_record_of_each_peer() {
        let mut registry = Registry::default();
        assert!(registry.register(record(1, 1), 1, at(0)) && registry.register(record(2, 1), 2, at(0)));
        let (first, position) = registry.after(0);
        assert_eq!(first, [record(1, 1), record(2, 1)]);
        assert!(registry.register(record(1, 2), 3, at(0)) && registry.register(record(2, 1), 4, at(0)));
        let (then, position) = registry.after(position);
        assert_eq!(then, [record(1, 2)], "only new records");
        assert_eq!(registry.after(position), (vec![], position));
        assert_eq!(registry.after(0).0, [record(2, 1), record(1, 2)], "one record for each peer");
    }

    #[test]
    fn disconnected_peer_is_removed_after_grace_period() {
        let mut registry = Registry::default();
        for seed in 1..=5 {
            registry.register(record(seed, 1), seed.into(), at(0));
        }
        advance(&mut registry, 0..1_000);
        assert_eq!(registry.after(0).0.len(), 5, "connected peers stay registered while idle");
        let dead = record(3, 1).id();
        registry.lost(dead, 3, at(1_000));
        assert_eq!(registry.table.members()[&dead].standing, MemberState::Suspect);
        advance(&mut registry, 1_000..1_004);
        assert_eq!(registry.after(0).0.len(), 5, "the peer may still reconnect");
        advance(&mut registry, 1_004..1_010);
        assert!(!registry.after(0).0.contains(&record(3, 1)) && registry.table.gone().contains_key(&dead));
        let (_, position) = registry.after(0);
        assert!(registry.register(record(3, 2), 6, at(1_020)));
        assert_eq!(registry.after(position).0, [record(3, 2)], "other peers get its new record");
        assert!(registry.table.gone().is_empty());
    }

    #[test]
    fn registry_ignores_old_records_and_the_loss_of_a_replaced_connection() {
        let mut registry = Registry::default();
        let id = record(1, 1).id();
        registry.register(record(1, 1), 1, at(0));
        // The peer is killed and restarts before its old connection times out.
        registry.register(record(1, 2), 2, at(1));
        registry.lost(id, 1, at(15));
        assert!(registry.register(record(1, 1), 3, at(16)));
        assert_eq!(
            (registry.table.members()[&id].standing, registry.after(0).0),
            (MemberState::Alive, vec![record(1, 2)])
        );
    }
}
