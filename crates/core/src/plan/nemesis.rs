//! The generators of a plan: a nemesis, which draws faults, and clients and final reads, which draw operations.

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
    /// Peers go down and restart. Half of the seeds have only power cuts, and the others also kills and graceful stops.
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
    /// Like `Crash`, with only [power cuts](super::Fault::Crash).
    PowerCut,
    /// Like `Crash`, with only [kills](super::Fault::Kill).
    Sigkill,
    /// Like `Crash`, with only [graceful stops](super::Fault::Shutdown).
    Shutdown,
    /// The connections of a host are [reset](super::Fault::ResetConnections).
    Reset,
    /// The connections of a host are [forgotten](super::Fault::ForgetConnections).
    Forget,
    /// A host is [recreated](super::Fault::Recreate).
    Recreate,
}

impl FaultKind {
    /// All kinds but the [parts](FaultKind::PARTS_OF_CRASH) of `Crash` and [those of servers](FaultKind::OF_SERVERS).
    pub const ALL: [Self; 8] =
        [Self::Crash, Self::Partition, Self::Pause, Self::Loss, Self::Delay, Self::Duplicate, Self::Clock, Self::Kill];

    /// The kinds that each select one of the three ways to go down.
    pub const PARTS_OF_CRASH: [Self; 3] = [Self::PowerCut, Self::Sigkill, Self::Shutdown];

    /// The kinds that only servers can have. No nemesis has them by default.
    pub const OF_SERVERS: [Self; 3] = [Self::Reset, Self::Forget, Self::Recreate];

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
            Self::PowerCut => "power_cut",
            Self::Sigkill => "sigkill",
            Self::Shutdown => "shutdown",
            Self::Reset => "reset",
            Self::Forget => "forget",
            Self::Recreate => "recreate",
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

/// The calls that follow the last fault, like Jepsen's final generator. They read what the clients have touched, make
/// one update, and read again. Each is repeated until it succeeds, and the run lasts until then.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FinalReads {
    /// The peers that are called. If some of them are hosts that run clients, only those are.
    pub peers: Peers,
    /// How long the service has to answer again.
    pub within: Duration,
    /// Whether a service that does not answer in that time violates the property `recovers`.
    pub is_required: bool,
}

impl FinalReads {
    /// The default of `within`. A slow election is no bug, and virtual time is cheap.
    pub const WITHIN: Duration = Duration::from_secs(60);

    /// Creates final reads at all peers, of which one must answer within this time.
    #[must_use]
    pub const fn new(within: Duration) -> Self {
        Self { peers: Peers::All, within, is_required: true }
    }
}
