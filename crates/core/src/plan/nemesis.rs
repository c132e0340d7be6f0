//! The generators of a plan: a nemesis, which draws faults, and clients, which draw operations.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Peers;

/// A generator of random faults, followed by a fault-free period.
///
/// Each seed draws its own subset of the fault kinds, and its own rates and durations (swarm testing: Groce, Zhang,
/// Eide, Chen, Regehr, ISSTA 2012). Some faults come at random times, and some just after a write, a send, a change
/// of state or a [named point](crate::Context::reach).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Nemesis {
    /// How long the nemesis injects faults before it heals them.
    pub duration: Duration,
    /// The minimum length of the fault-free period that follows, in which liveness can be checked.
    pub settle: Duration,
    /// The fault kinds to choose from. Each seed enables its own subset.
    pub kinds: Vec<FaultKind>,
    /// The peers that may crash, pause or have their clocks skewed. Network faults affect all peers.
    pub peers: Peers,
    /// The maximum number of peers that are down at once, or `None` for no limit.
    pub down_max: Option<u32>,
    /// The peers that may restart with an empty disk.
    pub lose_disks: Peers,
    /// [Requests](crate::Launch::request) that the nemesis sends. `{peer}` is replaced with a random peer's number.
    pub requests: Vec<String>,
}

impl Nemesis {
    /// Creates a nemesis with the default fault kinds, no disk loss, and a fault-free period of the same `duration`.
    #[must_use]
    pub fn new(duration: Duration) -> Self {
        Self {
            duration,
            settle: duration,
            kinds: FaultKind::ALL.into_iter().filter(|kind| *kind != FaultKind::Kill).collect(),
            peers: Peers::All,
            down_max: None,
            lose_disks: Peers::Numbers(Vec::new()),
            requests: Vec::new(),
        }
    }
}

/// A kind of fault that a [`Nemesis`] causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FaultKind {
    /// Peers crash and restart.
    Crash,
    /// Partitions, which may also drop messages already in flight.
    Partition,
    /// Peers pause and resume.
    Pause,
    /// Messages are lost.
    Loss,
    /// Messages are delayed and reordered.
    Delay,
    /// Messages are duplicated.
    Duplicate,
    /// Clocks jump and drift.
    Clock,
    /// A minority of the peers crashes and never restarts. Not among the default kinds.
    Kill,
}

impl FaultKind {
    /// All kinds.
    pub const ALL: [Self; 8] =
        [Self::Crash, Self::Partition, Self::Pause, Self::Loss, Self::Delay, Self::Duplicate, Self::Clock, Self::Kill];

    /// Returns the name that experiments use.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::Partition => "partition",
            Self::Pause => "pause",
            Self::Loss => "loss",
            Self::Delay => "delay",
            Self::Duplicate => "duplicate",
            Self::Clock => "clock",
            Self::Kill => "kill",
        }
    }
}

/// Clients that call the protocol's [operations](crate::Launch::operation). Each client waits for its call to complete,
/// pauses briefly, and sends its next call to a random peer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Clients {
    /// The number of clients.
    pub count: u32,
    /// How long the clients keep making calls.
    pub duration: Duration,
    /// The timeout of a call. After a timeout, the call's outcome is unknown.
    pub timeout: Duration,
    /// The peers that the clients call.
    pub peers: Peers,
}

impl Clients {
    /// Creates clients that call any peer, with a timeout of half a second.
    #[must_use]
    pub const fn new(count: u32, duration: Duration) -> Self {
        Self { count, duration, timeout: Duration::from_millis(500), peers: Peers::All }
    }
}
