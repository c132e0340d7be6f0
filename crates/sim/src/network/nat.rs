//! Network address translation: the mappings of each peer's NAT, and the messages that they let through.
//!
//! Ports are not modelled, only their effect: a peer behind a symmetric NAT is reachable only by peers that have
//! received a message from it. As in RFC 4787, only outbound messages refresh a mapping. Each entry is accessed only at
//! the peer that owns it, so shards share no NAT state.

use std::sync::Arc;

use rumormill_core::plan::{Fault, NatKind};
use rumormill_core::time::nanos;

use crate::faults::ScheduledFault;
use crate::peers::Sparse;

/// Flag bits of a NAT table key, above the 24-bit peer number. In snapshots they tell NAT keys from link queue keys.
const SENT: u64 = 1 << 31;
const RECEIVED: u64 = 1 << 30;

/// The wildcard destination.
const ANY: u32 = 0;

/// The NAT configuration of all peers, and the NAT mappings of this shard's peers.
#[derive(Clone, Default)]
pub(crate) struct Nats {
    /// The NAT faults in effect. The last one that names a peer applies to it.
    pub(super) faults: Vec<Arc<ScheduledFault>>,
    /// The expiry time of each NAT table entry.
    pub(super) entries: Sparse<u64>,
}

const fn key(owner: u32, flag: u64, other: u32) -> u64 {
    (owner as u64) << 32 | flag | other as u64
}

/// Returns whether a snapshot key belongs to a NAT entry rather than a link queue.
pub(super) const fn is_entry(key: u64) -> bool {
    key & (SENT | RECEIVED) != 0
}

impl Nats {
    pub(super) fn apply(&mut self, scheduled: &Arc<ScheduledFault>) {
        // Remove the affected peers' mappings, and the other peers' knowledge of their ports.
        self.entries.retain(|&key, _| {
            !scheduled.names(if key & SENT == 0 { (key & !RECEIVED) as u32 } else { (key >> 32) as u32 })
        });
        self.faults.retain(|earlier| earlier.fault.peers() != scheduled.fault.peers());
        self.faults.push(Arc::clone(scheduled));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.faults.is_empty()
    }

    /// Returns a peer's NAT type and mapping timeout.
    fn of(&self, peer: u32) -> (NatKind, u64) {
        match self.faults.iter().rev().find(|scheduled| scheduled.names(peer)).map(|scheduled| &scheduled.fault) {
            Some(&Fault::Nat { kind, timeout, .. }) => (kind, nanos(timeout)),
            _ => (NatKind::Public, 0),
        }
    }

    fn is_live(&self, key: u64, time: u64) -> bool {
        self.entries.get(&key).is_some_and(|&expires| time < expires)
    }

    fn refresh(&mut self, key: u64, time: u64, timeout: u64) {
        if self.entries.len() == self.entries.capacity() {
            self.entries.retain(|_, expires| time < *expires);
            self.entries.reserve(self.entries.len());
        }
        self.entries.insert(key, time.saturating_add(timeout));
    }

    /// Creates or refreshes the sender's mapping, and returns whether the sender knows the receiver's port.
    pub(super) fn send(&mut self, time: u64, from: u32, to: u32) -> bool {
        match self.of(from) {
            (NatKind::Public, _) => {}
            (NatKind::FullCone, timeout) => self.refresh(key(from, SENT, ANY), time, timeout),
            (_, timeout) => self.refresh(key(from, SENT, to), time, timeout),
        }
        self.of(to).0 != NatKind::Symmetric || self.is_live(key(from, RECEIVED, to), time)
    }

    /// Returns whether the receiver's NAT lets a message in.
    pub(crate) fn receive(&mut self, time: u64, from: u32, to: u32) -> bool {
        let (sender, timeout) = self.of(from);
        let is_open = match self.of(to).0 {
            NatKind::Public => true,
            NatKind::FullCone => self.is_live(key(to, SENT, ANY), time),
            NatKind::Restricted => self.is_live(key(to, SENT, from), time),
            _ => sender != NatKind::Symmetric && self.is_live(key(to, SENT, from), time),
        };
        if is_open && sender == NatKind::Symmetric {
            self.refresh(key(to, RECEIVED, from), time, timeout);
        }
        is_open
    }
}
