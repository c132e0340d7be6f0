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
    /// How long the nemesis injects faults. Then it recovers from all of them.
    pub duration: Duration,
    /// How long the run continues after that, at least, so that liveness can be checked.
    pub settle: Duration,
    /// The kinds from which each seed chooses.
    pub kinds: Vec<FaultKind>,
    /// The peers that may crash, pause or have their clocks skewed. Network faults affect all peers.
    pub peers: Peers,
    /// The maximum number of peers that are down at once, or `None` for no limit.
    pub down_max: Option<u32>,
    /// The peers that may restart with an empty disk.
    pub lose_disks: Peers,
    /// [Requests](crate::Launch::request) that it sends to peers. `{peer}` stands for a random peer's number.
    pub requests: Vec<String>,
}

impl Nemesis {
    /// A nemesis with the default kinds, under which no disk is lost, and which settles for as long as it was active.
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
    /// Partitions, with or without the messages in flight.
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

/// Clients that call the protocol's [operations](crate::Launch::operation). Each waits for one call to complete, pauses
/// briefly, and makes the next at a random peer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Clients {
    /// The number of clients.
    pub count: u32,
    /// How long they make calls.
    pub duration: Duration,
    /// How long a client waits for a call, whose outcome is then unknown.
    pub timeout: Duration,
    /// The peers that they call.
    pub peers: Peers,
}

impl Clients {
    /// Clients that call any peer, with a timeout of half a second.
    #[must_use]
    pub const fn new(count: u32, duration: Duration) -> Self {
        Self { count, duration, timeout: Duration::from_millis(500), peers: Peers::All }
    }
}
