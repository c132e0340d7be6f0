//! What simulated hosts do today and did not do in an earlier release.
//!
//! A saved failure must replay as it ran. [`Behaviours::of`] is the one place that knows which release has saved a plan.
//! All other code asks for a [`Behaviour`] by its name.

use crate::plan::Situation;

/// A rule of today's hosts that the saved failures of some release lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Behaviour {
    /// A shutdown loses no write. Otherwise every start follows a power cut.
    ShutdownKeepsWrites,
    /// A sync covers only its range, and only what was written before it began. Otherwise it covers the file.
    PartialSyncs,
    /// A power cut may keep the changes of metadata alone.
    MetadataOutlivesData,
    /// Truncating a file to the size that it has updates its times.
    TruncationSetsTimes,
    /// `/run/shm` exists. Its node shifts the numbers of the others, and so what a power cut tears.
    SharedMemoryFolder,
    /// A host has its own accounts and identity in `/etc`, with the same effect.
    SystemFiles,
    /// Loading a program takes time.
    ExecTakesTime,
    /// A thread that changes files cannot keep time from passing.
    FileChangesTakeTime,
    /// Threads read the clocks from a page, without system calls.
    ClockPage,
    /// TCP has Nagle's algorithm, quick acknowledgements and the socket options of Linux.
    LinuxTcp,
    /// A server's random choices depend on their times, and not on their order.
    DrawsByTime,
    /// Each start of a command has other process ids.
    FreshProcessIds,
    /// The policy judges the end of each process. Otherwise only the first one's exit code counts.
    EveryExitIsJudged,
    /// A client that fails or leaves ends the search, and is no counterexample.
    LostClientIsRefused,
    /// A host that is stopped gets SIGTERM, and one that is killed closes its connections without a sync.
    OrderlyStops,
    /// Only the kernel decides what a crash loses, and not the simulator's disk too.
    LosslessJournal,
    /// Notes say which hosts are clients, and when programs start, end and fail. They shift the ids of events.
    StatusNotes,
    /// Hosts take the reports of Antithesis's SDKs.
    SdkReports,
    /// Time makes changes durable, under the default model. This is the first rule of format 2.
    WriteBack,
    /// A busy host stands still before a reading of the clock, and not between that and its result.
    FreshReadings,
    /// The health checks of a Compose file have Docker's timing, and run throughout.
    ContinualHealthChecks,
    /// A container has Docker's process 1, names, files and restart delays, and the volumes and FIFOs of its image.
    DockerRuntime,
    /// The threads of hosted code run by priorities, can lose their turn before a call, and wake spuriously.
    ThreadPriorities,
    /// Installed files with similar paths have different inode numbers. This is the first rule of format 3.
    DistinctInodes,
    /// A service that starts again after a fault is waited for until it is well.
    RestartsAreAwaited,
    /// TCP measures round trips for its retransmission timer, and has a congestion window.
    CongestionControl,
    /// A wall clock can go back to before the run's start. Otherwise it stops there.
    ClocksBeforeStart,
    /// No service waits for one that has turned unhealthy, as with `docker compose up`.
    UnhealthyEndsWaits,
    /// A thread of hosted code can lose its turn after it has counted the owners of an `Arc`.
    SwitchesAfterCounts,
}

/// The behaviours of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Behaviours(u64);

impl Behaviours {
    const OF_0_1_2: Self = Self(0);
    const OF_0_1_3: Self = Self((1 << Behaviour::WriteBack as u32) - 1);
    const OF_FORMAT_2: Self = Self((1 << Behaviour::DistinctInodes as u32) - 1);
    /// Those of a new run.
    pub const OF_TODAY: Self = Self(u64::MAX);

    /// Selects them by a plan's [format](crate::plan::HOST_FORMAT).
    #[must_use]
    pub const fn of(host_format: u32) -> Self {
        match host_format {
            0 => Self::OF_0_1_2,
            1 => Self::OF_0_1_3,
            2 => Self::OF_FORMAT_2,
            _ => Self::OF_TODAY,
        }
    }

    /// Whether this is one of them.
    #[must_use]
    pub const fn has(self, behaviour: Behaviour) -> bool {
        self.0 & (1 << behaviour as u32) != 0
    }
}

impl Situation {
    /// Returns the behaviours of the run.
    #[must_use]
    pub const fn behaviours(&self) -> Behaviours {
        Behaviours::of(self.host_format)
    }

    /// Whether the run has this behaviour.
    #[must_use]
    pub const fn has(&self, behaviour: Behaviour) -> bool {
        self.behaviours().has(behaviour)
    }
}
