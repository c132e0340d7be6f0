//! The fault plan of a run: its network model, disk model and faults. A plan is plain data. The simulator applies it
//! between a peer's effects and the event queue, and a real node in its link layer.

mod machine;
mod nemesis;
mod network;
mod peers;
mod sites;
mod stress;
mod table;
mod tactics;
mod targeting;
#[doc(hidden)]
pub mod templates;
mod timing;
pub mod words;

use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::property::Gap;
#[doc(hidden)]
pub use machine::{CLOCK_SETBACK_MAX, Ending, HOSTS_MAX, INTACT_FILES, Servers, SharedStart, Situation};
pub use machine::{FileSystemModel, FirstStart, HOST_FORMAT, STOP_TIMEOUT};
pub use nemesis::{Clients, FaultKind, FinalReads, Nemesis};
pub use network::{Conditions, Latency, Matrix, NatKind, Network, Regions};
pub use peers::Peers;
pub use sites::Strike;
#[doc(hidden)]
pub use sites::{Hazards, SiteSet, template_of};
pub use stress::Stress;
#[doc(hidden)]
pub use table::{Judgement, RECORD, Round, SERIALIZABLE, TableFault, TableFaultKind, is_scenario};
pub use tactics::{Tactic, Tactics};
pub use targeting::{Intercept, Messages, Trigger};
pub use timing::Timing;

/// A run's fault plan: network and disk models, scheduled faults and churn.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    /// The network in the absence of faults.
    pub network: Network,
    /// The disk model.
    pub disk: Disk,
    /// The scheduled faults, in any order.
    pub faults: Vec<Timed>,
    /// Peers that leave and rejoin continually.
    pub churn: Option<Churn>,
}

/// A disk's latency and its behaviour in a crash.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Disk {
    /// The time until a write is durable.
    pub latency: Duration,
    /// The probability, 0 to 1, that a crash preserves a prefix of the writes that were not yet durable, as a disk with
    /// a cache may. Durable writes always survive.
    pub keeps_unsynced: f64,
}

impl Default for Disk {
    /// A latency of 1 ms. Half of all crashes lose every pending write, and the others keep a random prefix.
    fn default() -> Self {
        Self { latency: Duration::from_millis(1), keeps_unsynced: 0.5 }
    }
}

/// A fault and the time at which it is injected.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Timed {
    /// The time since the start of the run.
    pub at: Duration,
    /// The fault.
    pub fault: Fault,
}

impl Timed {
    /// Returns its time, or that at which its nemesis has settled or its clients' last call has timed out.
    #[doc(hidden)]
    #[must_use]
    pub fn end(&self) -> Duration {
        self.at.saturating_add(match &self.fault {
            Fault::Nemesis(nemesis) => nemesis.duration.saturating_add(nemesis.settle),
            Fault::Clients(clients) => clients.duration.saturating_add(clients.timeout),
            _ => Duration::ZERO,
        })
    }
}

/// A fault, or the recovery from one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Fault {
    /// Drops messages between different groups. Peers in no group form one more group. Replaces an earlier partition.
    Partition {
        /// The groups. A peer that is in several belongs to the first.
        groups: Vec<Peers>,
    },
    /// Drops messages from `from` to `to`: an asymmetric partition, unless `both` is set. Cuts accumulate.
    Cut {
        /// The senders.
        from: Peers,
        /// The receivers.
        to: Peers,
        /// Whether the other direction is cut too.
        both: bool,
    },
    /// Ends all partitions and cuts, and removes all per-link overrides of the network conditions.
    Heal,
    /// Overrides the network's conditions on the links from `from` to `to`.
    Link {
        /// The senders.
        from: Peers,
        /// The receivers.
        to: Peers,
        /// The new conditions, or `None` to end the override.
        conditions: Option<Conditions>,
    },
    /// Sets the conditions of all links that have no override.
    Conditions(Conditions),
    /// A power cut: the peers stop immediately and without notice, and may lose the writes that are not yet durable.
    Crash {
        /// The affected peers.
        peers: Peers,
    },
    /// Crashed peers restart. Peers that are up are not affected.
    Restart {
        /// The affected peers.
        peers: Peers,
        /// Whether the peers keep their disks.
        disk: DiskFate,
    },
    /// The peers are suspended; their messages and timers queue.
    Pause {
        /// The affected peers.
        peers: Peers,
    },
    /// Paused peers resume and process their queued input.
    Resume {
        /// The affected peers.
        peers: Peers,
    },
    /// The peers take `by` to process each message or timer. Zero ends the slowdown.
    Slow {
        /// The affected peers.
        peers: Peers,
        /// The processing time for each message or timer.
        by: Duration,
    },
    /// Clock skew: the peers' clocks jump and drift.
    Clock {
        /// The affected peers.
        peers: Peers,
        /// The clock's offset from now on, in nanoseconds. Negative values set it back.
        offset_ns: i64,
        /// The clock's drift in parts per million. Negative values slow it down.
        drift_ppm: i32,
    },
    /// The peers start at this time instead of at the start of the run.
    Join {
        /// The affected peers.
        peers: Peers,
    },
    /// An external request to the peers' protocol ([`Launch::request`](crate::Launch::request)), scheduled like a
    /// fault. Peers that are down do not receive it.
    Request {
        /// The affected peers.
        peers: Peers,
        /// The request, as a user types it.
        text: String,
    },
    /// Changes these parameters for all peers; other parameters keep their values. State that peers derived from the
    /// old values is unchanged.
    Set {
        /// The parameters that change.
        parameters: crate::Parameters,
    },
    /// A graceful stop: the peers run [`Protocol::on_stop`](crate::Protocol::on_stop), finish their pending writes and
    /// stop. A server gets `SIGTERM`, and is killed after [`STOP_TIMEOUT`]. Simulator only.
    Shutdown {
        /// The affected peers.
        peers: Peers,
    },
    /// A fault of the peers' disks. Simulator only.
    Disk {
        /// The affected peers.
        peers: Peers,
        /// The fault to apply to each disk.
        fault: DiskFault,
    },
    /// Drops, delays, duplicates, holds or releases chosen messages. Simulator only, like all variants below.
    Intercept {
        /// The affected messages, including those already in flight.
        messages: Messages,
        /// The action to apply to these messages.
        action: Intercept,
    },
    /// Until the next [`Fault::Heal`], partitions and cuts also drop the messages that were already in flight.
    DropInFlight,
    /// The run does not complete before this time, even if all peers are done.
    Wait,
    /// From this time on, waits for a trigger in the protocol, and then injects faults once.
    When {
        /// The trigger.
        trigger: Trigger,
        /// The peers to watch for the trigger.
        peers: Peers,
        /// The 1-based occurrence of the trigger at which the faults are injected.
        nth: u32,
        /// The faults, timed relative to the trigger. [`Peers::Triggering`] names the peer at which it occurred.
        #[serde(deserialize_with = "targeting::nested")]
        faults: Vec<Timed>,
    },
    /// Starts a nemesis.
    Nemesis(Nemesis),
    /// Starts clients.
    Clients(Clients),
    /// Puts each peer behind a separate NAT with no initial mappings. [`Fault::Heal`] does not remove the NATs.
    Nat {
        /// The affected peers.
        peers: Peers,
        /// The type of NAT, which determines the inbound messages that it accepts.
        kind: NatKind,
        /// How long a mapping lasts after its last outbound message.
        timeout: Duration,
    },
    /// Makes all links behave like TCP connections for the whole run. It must be scheduled at time zero.
    ///
    /// Within a session, messages arrive in order and exactly once. A crash, a partition or a dropped message ends the
    /// session, and its remaining messages are lost. [`Protocol::on_link`](crate::Protocol::on_link) tells each side
    /// of that, and of the next session.
    Sessions {
        /// The longest time until a peer notices that a session has ended, and again until it tries to reconnect.
        timeout: Duration,
    },
    /// Makes a [fault point](crate::Context::fault_point) fire once, when one of the peers next reaches it.
    FaultPoint {
        /// The peers at which it may fire.
        peers: Peers,
        /// The name of the fault point.
        name: String,
    },
    /// Fixes the random numbers of the handlers that the peers run at this very instant.
    Reseed {
        /// The affected peers.
        peers: Peers,
        /// The seed of each such handler's [`Rng`](crate::Rng).
        seed: u32,
    },
    /// The peers' processes are killed, as by `SIGKILL`, and their machines stay up. Their connections close, and they
    /// lose no write. Nothing is synced, so a later [`Fault::Crash`] can still lose writes. Real processes have it too.
    Kill {
        /// The affected peers.
        peers: Peers,
    },
    /// Declares that the peers are simulated machines, and what a power cut leaves of their files. It must be scheduled
    /// at time zero. Machines whose plan has no such entry behave as in release 0.1.2, which its saved failures need.
    FileSystem(FileSystemModel),
    /// Calls the service after all other entries, until it has answered again.
    FinalReads(FinalReads),
    /// Makes a run with more activations than this violate `no_storm`. It must be scheduled at time zero.
    EventLimit {
        /// The number of activations.
        events: u64,
    },
    /// Lets several seeds begin alike, so that a search starts whole programs only once for them. It must be scheduled
    /// at time zero.
    SharedStart {
        /// The time until which the network and the programs draw from the seed of the start.
        until: Duration,
        /// How many seeds share one start.
        seeds: u32,
    },
    /// Waits until these hosts are [ready](crate::trace::READY). If that is after this time, the entries from this time
    /// on are delayed by the difference.
    AwaitReady {
        /// The hosts.
        peers: Peers,
    },
    /// Replaces the command line with which hosts start from now on.
    SetCommand {
        /// The affected hosts.
        peers: Peers,
        /// The program and its arguments.
        command: Vec<String>,
    },
    /// Strikes once, when one of the hosts of servers next comes to a site.
    Strike {
        /// The affected hosts.
        peers: Peers,
        /// The site, such as `before fsync /host/wal/#.log`.
        site: String,
        /// What happens there.
        strike: Strike,
    },
    /// The version of the rules by which hosts run, which a saved failure keeps: see [`HOST_FORMAT`]. It must be
    /// scheduled at time zero.
    HostFormat(u32),
    /// Whether a power cut can lose what hosts have written while they first started. It must be scheduled at time zero.
    FirstStart(FirstStart),
    /// Gives updates this time to spread before the [final reads](Self::FinalReads), and again before those that follow
    /// their update. It must be scheduled at time zero.
    Convergence(Duration),
    /// From this time on, the network, the handlers and the hosts draw other random numbers. The run is then a
    /// *neighbour* of the one without this entry.
    Retime(Timing),
    /// The hosts' TCP connections with other hosts are reset, and both ends learn of it.
    ResetConnections {
        /// The affected hosts.
        peers: Peers,
    },
    /// A NAT or a load balancer forgets those connections, and tells nobody. It resets the end that next sends.
    ForgetConnections {
        /// The affected hosts.
        peers: Peers,
    },
    /// Hosts stop gracefully and start again at once. The services of a Compose file then have another address.
    Recreate {
        /// The affected hosts.
        peers: Peers,
    },
    /// Which seeds of a test of servers are stress runs. It must be scheduled at time zero.
    Stress(Stress),
}

/// The default `timeout` of [`Fault::Sessions`].
pub const SESSION_TIMEOUT: Duration = Duration::from_millis(500);

/// The [`Fault::Convergence`] of eventually consistent workloads. Maelstrom waits as long before its final reads.
pub const CONVERGENCE: Duration = Duration::from_secs(10);

/// The maximum number of commits that [`DiskFault::LoseTail`] can lose.
pub const LOST_COMMITS_MAX: u32 = 16;

/// A disk fault. `RollBack`, `LoseTail`, `LosePending` and `Corrupt` first crash the peer if it is up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DiskFault {
    /// Copies the durable contents, for a later [`DiskFault::RollBack`]. Replaces an earlier copy.
    Copy,
    /// Restores the last copy, or empties the disk if no copy was made.
    RollBack {
        /// Whether [`Context::is_rolled_back`](crate::Context::is_rolled_back) returns true at the next start.
        detected: bool,
    },
    /// Undoes the last durable commits, like a truncated journal. Each commit holds one activation's writes. The loss
    /// is always detected.
    LoseTail {
        /// The number of commits, 1 to [`LOST_COMMITS_MAX`].
        commits: u32,
    },
    /// Truncates the value of one random record. Bit flips are not modelled: a real node's checksums turn them into a
    /// lost tail or a lost disk.
    Corrupt,
    /// Fills the disk: any later write fails and halts the peer. Removals still succeed.
    Fill,
    /// Ends [`DiskFault::Fill`].
    Free,
    /// Loses the last of the writes that are not yet durable, and keeps the others.
    LosePending {
        /// The number of writes that are lost.
        writes: u32,
    },
}

impl Fault {
    /// Whether it is only armed at its time, and happens when a peer next comes to its fault point or site.
    #[doc(hidden)]
    #[must_use]
    pub const fn waits_for_a_visit(&self) -> bool {
        matches!(self, Self::FaultPoint { .. } | Self::Strike { .. })
    }

    /// Whether it needs the hosts of `servers(..)`, which have connections and addresses.
    #[must_use]
    pub const fn needs_servers(&self) -> bool {
        matches!(self, Self::ResetConnections { .. } | Self::ForgetConnections { .. } | Self::Recreate { .. })
    }

    /// Returns whether only the simulator can apply this fault.
    #[must_use]
    pub fn is_simulator_only(&self) -> bool {
        use Fault::{Disk, DropInFlight, Intercept, Nat, Reseed, Shutdown, Wait};
        matches!(self, Shutdown { .. } | Disk { .. } | Intercept { .. } | Nat { .. } | DropInFlight | Wait)
            || self.waits_for_a_visit()
            || self.needs_servers()
            || matches!(self, Reseed { .. } | Self::Retime(_) | Self::AwaitReady { .. } | Self::SetCommand { .. })
            || self.is_setting()
            || self.needs_director()
    }

    /// Returns whether this entry applies to the whole run, and must therefore be given once, at time zero.
    #[must_use]
    pub const fn is_setting(&self) -> bool {
        matches!(self, Self::Sessions { .. } | Self::FileSystem(_) | Self::EventLimit { .. } | Self::SharedStart { .. })
            || matches!(self, Self::HostFormat(_) | Self::FirstStart(_) | Self::Convergence(_) | Self::Stress(_))
    }

    /// Returns whether this entry only sets up the run or decides when it ends. Shrinking keeps such entries.
    #[must_use]
    pub const fn is_scaffolding(&self) -> bool {
        self.is_setting()
            || matches!(self, Self::Wait | Self::FinalReads(_) | Self::AwaitReady { .. } | Self::Retime(_))
    }
}

/// The state of a peer's disk after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskFate {
    /// The disk keeps what was durable at the crash.
    Kept,
    /// The disk is empty.
    Lost,
}

/// Churn: peers leave and rejoin, each on its own schedule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Churn {
    /// Exponentially distributed (memoryless) uptimes and downtimes.
    Exponential {
        /// The mean uptime.
        mean_up: Duration,
        /// The mean downtime.
        mean_down: Duration,
        /// The peers that churn.
        peers: Peers,
        /// Whether a returning peer keeps its disk.
        disk: DiskFate,
        /// No peer leaves after this time. Absent peers still return.
        until: Duration,
    },
    /// An explicit list of the intervals in which peers are down.
    Schedule {
        /// The downtime intervals, as (peer number, start, end).
        absences: Vec<(u32, Duration, Duration)>,
        /// Whether a returning peer keeps its disk.
        disk: DiskFate,
    },
}

impl Plan {
    /// Drops each message with this probability, 0 to 1, for the whole run.
    #[must_use]
    pub fn with_loss(mut self, probability: f64) -> Self {
        self.network.conditions.loss = probability;
        self
    }

    /// Adds a fault at a time after the start of the run.
    #[must_use]
    pub fn with_fault(mut self, at: Duration, fault: Fault) -> Self {
        self.faults.push(Timed { at, fault });
        self
    }

    /// Partitions `group` from all other peers for an interval. The interval ends with [`Fault::Heal`], which also
    /// ends every other partition, cut and link condition.
    #[must_use]
    pub fn with_partition(self, during: Range<Duration>, group: Peers) -> Self {
        self.with_fault(during.start, Fault::Partition { groups: vec![group] }).with_fault(during.end, Fault::Heal)
    }

    /// Crashes `peers` at the start of an interval and restarts them at its end, with their durable writes.
    #[must_use]
    pub fn with_crash(self, during: Range<Duration>, peers: Peers) -> Self {
        self.with_fault(during.start, Fault::Crash { peers: peers.clone() })
            .with_fault(during.end, Fault::Restart { peers, disk: DiskFate::Kept })
    }

    /// Adds a nemesis that starts with the run.
    #[must_use]
    pub fn with_nemesis(self, nemesis: Nemesis) -> Self {
        self.with_fault(Duration::ZERO, Fault::Nemesis(nemesis))
    }

    /// Adds clients that start with the run.
    #[must_use]
    pub fn with_clients(self, clients: Clients) -> Self {
        self.with_fault(Duration::ZERO, Fault::Clients(clients))
    }

    /// Makes the links ordered and reliable while they are connected: see [`Fault::Sessions`].
    #[must_use]
    pub fn with_sessions(self) -> Self {
        self.with_fault(Duration::ZERO, Fault::Sessions { timeout: SESSION_TIMEOUT })
    }

    /// Adds final reads, which follow all other entries.
    #[must_use]
    pub fn with_final_reads(self, final_reads: FinalReads) -> Self {
        let last = self.faults.iter().map(|timed| timed.at).max().unwrap_or_default();
        self.with_fault(last + Duration::from_nanos(1), Fault::FinalReads(final_reads))
    }

    /// Lets the final reads wait for [convergence](Fault::Convergence), if there are any and they do not yet.
    #[must_use]
    pub fn with_convergence(self, time: Duration) -> Self {
        let is_lacking = self.final_reads().is_some() && self.convergence().is_none();
        if is_lacking { self.with_fault(Duration::ZERO, Fault::Convergence(time)) } else { self }
    }

    /// Returns [`CONVERGENCE`], or the pause that the plan leaves before its final reads if that is longer. Such a pause
    /// says how long the replicas may need.
    #[must_use]
    pub fn default_convergence(&self) -> Duration {
        let (reads, others): (Vec<_>, Vec<_>) =
            self.faults.iter().partition(|timed| matches!(timed.fault, Fault::FinalReads(_)));
        let last_deed = |timed: &Timed| match &timed.fault {
            Fault::Clients(clients) => timed.at.saturating_add(clients.duration),
            _ => timed.end(),
        };
        let end = others.into_iter().map(last_deed).max().unwrap_or_default();
        reads.iter().map(|reads| reads.at.saturating_sub(end)).fold(CONVERGENCE, Duration::max)
    }

    /// Returns how long the final reads wait for [convergence](Fault::Convergence), if they do.
    #[must_use]
    pub fn convergence(&self) -> Option<Duration> {
        self.faults.iter().find_map(|timed| if let Fault::Convergence(it) = timed.fault { Some(it) } else { None })
    }

    /// Returns the model of the peers' file systems, if the plan [declares](Fault::FileSystem) one.
    #[must_use]
    pub fn file_system(&self) -> Option<FileSystemModel> {
        self.faults.iter().find_map(|timed| if let Fault::FileSystem(it) = timed.fault { Some(it) } else { None })
    }

    /// Returns the plan's final reads, if it has any.
    #[must_use]
    pub fn final_reads(&self) -> Option<&FinalReads> {
        self.faults.iter().find_map(|timed| if let Fault::FinalReads(it) = &timed.fault { Some(it) } else { None })
    }

    /// Makes the final reads optional if these gaps include [`Gap::NoRecovery`].
    pub fn allow(&mut self, gaps: &[Gap]) {
        for timed in self.faults.iter_mut().filter(|_| gaps.contains(&Gap::NoRecovery)) {
            if let Fault::FinalReads(reads) = &mut timed.fault {
                reads.is_required = false;
            }
        }
    }

    /// Returns whether any entry [needs a director](Fault::needs_director).
    #[doc(hidden)]
    #[must_use]
    pub fn needs_director(&self) -> bool {
        self.faults.iter().any(|timed| timed.fault.needs_director())
    }

    /// Returns whether any fault [is adaptive](Fault::is_adaptive).
    #[must_use]
    pub fn is_adaptive(&self) -> bool {
        self.faults.iter().any(|timed| timed.fault.is_adaptive())
    }

    /// Returns the faults in time order. Simultaneous faults keep their order in the plan.
    #[must_use]
    pub fn schedule(&self) -> Vec<&Timed> {
        let mut timeline: Vec<&Timed> = self.faults.iter().collect();
        timeline.sort_by_key(|timed| timed.at);
        timeline
    }
}
