//! Per-peer storage: the protocol state, compact bookkeeping, and sparse maps for data that few peers have.

use std::hash::{BuildHasher, Hasher};

use rumormill_core::plan::Ending;
use rumormill_core::rng::mix;

pub(crate) mod backlog;
pub(crate) mod clock;
pub mod disk;
pub mod keys;
pub(crate) mod neighbors;
pub mod targets;

/// A peer's metadata and protocol state. The field order is fixed for cache locality.
#[repr(C)]
pub struct Cell<P> {
    /// The simulator's counters and flags for the peer.
    pub meta: PeerMeta,
    pub(crate) state: P,
}

/// The simulator's per-peer counters and flags.
#[derive(Clone, Copy, Debug, Default, serde::Serialize, serde::Deserialize)]
#[repr(C)]
pub struct PeerMeta {
    /// The number of activations over all incarnations. It seeds the peer's random numbers.
    pub(crate) activations: u32,
    /// The number of messages sent over all incarnations. It seeds the network's random numbers.
    pub(crate) sends: u32,
    /// A wrapping count of the peer's crashes, used to discard timers that an earlier incarnation set.
    pub incarnation: u16,
    /// The number of progress targets that the peer has reported in this incarnation but not met.
    pub(crate) unmet: u16,
    /// A bit set of the flags below.
    pub(crate) flags: u16,
    /// The offset of the peer's neighbor list; `degree` is its length. Unused if all peers share one list.
    #[serde(skip)]
    pub(crate) row: u32,
    #[serde(skip)]
    pub(crate) degree: u32,
}

const _: () = assert!(size_of::<PeerMeta>() <= 24);

/// The peer has booted and has not crashed since.
pub(crate) const UP: u16 = 1;
/// The peer has crashed, or was taken down before it could boot.
pub(crate) const CRASHED: u16 = 1 << 1;
/// The peer has called `done` in this incarnation.
pub(crate) const DONE: u16 = 1 << 2;
/// The peer is up, has called `done`, and has met all progress targets that it reported.
pub(crate) const FINISHED: u16 = 1 << 3;
/// The peer is paused or slow, so its input goes through a backlog.
pub(crate) const BACKLOGGED: u16 = 1 << 4;
/// The peer's clock is skewed.
pub(crate) const SKEWED: u16 = 1 << 5;
/// Some of the peer's effects are waiting for its disk.
pub(crate) const HELD: u16 = 1 << 6;
/// Churn has taken the peer down and will restart it.
pub(crate) const AWAY: u16 = 1 << 7;
/// The peer is permanently down: the plan does not restart it.
pub(crate) const GONE: u16 = 1 << 8;
/// A fault may intercept messages to the peer.
pub(crate) const INTERCEPTED: u16 = 1 << 9;
/// The peer is being killed, or last went down that way and had no power cut before its next start.
const KILLED: u16 = 1 << 10;
/// Like `KILLED`, for a graceful stop.
const SHUT_DOWN: u16 = 1 << 11;
/// The peer has delayed its graceful stop, and is up until it halts.
pub(crate) const STOPPING: u16 = 1 << 12;
/// The peer restarts as soon as it has stopped, and with `WIPES` on an empty disk.
pub(crate) const RESTARTS: u16 = 1 << 13;
pub(crate) const WIPES: u16 = 1 << 14;

impl PeerMeta {
    #[inline]
    pub(crate) fn is(&self, flag: u16) -> bool {
        self.flags & flag != 0
    }

    pub(crate) fn ending(&self) -> Ending {
        match (self.is(KILLED), self.is(SHUT_DOWN)) {
            (true, _) => Ending::Kill,
            (_, true) => Ending::Shutdown,
            _ => Ending::PowerCut,
        }
    }

    pub(crate) fn set_ending(&mut self, ending: Ending) {
        self.set(KILLED, ending == Ending::Kill);
        self.set(SHUT_DOWN, ending == Ending::Shutdown);
    }

    pub(crate) fn set(&mut self, flag: u16, value: bool) {
        if value { self.flags |= flag } else { self.flags &= !flag }
    }
}

/// A map for data that few peers have, keyed by index in the shard. Never iterate over it where order matters.
pub type Sparse<T> = hashbrown::HashMap<u64, T, FixedState>;

/// An unseeded hasher, so that hashes are the same in every process.
#[derive(Clone, Copy, Debug, Default)]
pub struct FixedState;

impl BuildHasher for FixedState {
    type Hasher = FixedHasher;

    fn build_hasher(&self) -> FixedHasher {
        FixedHasher(0)
    }
}

/// A hasher for integer keys, which mixes 64 bits at a time.
pub struct FixedHasher(u64);

impl Hasher for FixedHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        self.write_u64(rumormill_core::coverage::hash(bytes));
    }

    fn write_u64(&mut self, word: u64) {
        self.0 = mix(self.0 ^ word);
    }
}
