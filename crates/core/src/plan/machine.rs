//! How a simulated machine starts and goes down, and what that leaves of its files.

use std::borrow::Cow;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Conditions, Fault, FinalReads, Plan, Timed};
use crate::behaviour::Behaviour;
use crate::time::nanos;

/// How long a server may take to exit after `SIGTERM`, before it is killed. `docker stop` waits as long.
pub const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// The version of today's rules for hosts. A plan without [`Fault::HostFormat`] has version 1, that of release 0.1.3,
/// if it names a model of the file system. Otherwise it has version 0.
pub const HOST_FORMAT: u32 = 3;

/// The most hosts of `servers(..)`, and so the most services and replicas of a Compose file.
pub const HOSTS_MAX: usize = 200;

/// How far a host's wall clock can go back before the run's start: 50 years, so that it stays after 1970.
pub const CLOCK_SETBACK_MAX: Duration = Duration::from_hours(50 * 365 * 24);

/// The parameter of a run that spares the files of the host with this number in all power cuts. Such a run shows
/// whether a failure needs their loss.
pub const INTACT_FILES: &str = "intact files";

/// Whether a power cut can lose what hosts have written, without a sync, while they first started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FirstStart {
    /// It cannot, as in a cluster that has been in use for a while.
    Durable,
    /// It can, until Linux has written it back.
    Fresh,
    /// Fresh for the seeds 1, 5, 9 and so on, and durable for all others.
    Mixed,
}

impl FirstStart {
    /// All choices.
    pub const ALL: &[Self] = &[Self::Durable, Self::Fresh, Self::Mixed];

    /// Returns the name that experiments use.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Durable => "durable",
            Self::Fresh => "fresh",
            Self::Mixed => "mixed",
        }
    }
}

/// What a power cut leaves of the changes that a program has not synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FileSystemModel {
    /// What at least one of ext4, xfs and btrfs does. Syncing a file also persists its name and those of its folders,
    /// and the changes of one folder survive as a prefix. Time makes changes durable too.
    #[default]
    Default,
    /// Only what POSIX promises: `fsync` of a file persists its contents, and `fsync` of a folder its entries.
    Strict,
}

impl FileSystemModel {
    /// All models.
    pub const ALL: &[Self] = &[Self::Default, Self::Strict];

    /// Returns the name that experiments use.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Default => "default",
            Self::Strict => "strict",
        }
    }
}

/// How a peer goes down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// [`Fault::Crash`](super::Fault::Crash), and every other cause but the two below.
    #[default]
    PowerCut,
    /// [`Fault::Kill`](super::Fault::Kill).
    Kill,
    /// [`Fault::Shutdown`](super::Fault::Shutdown).
    Shutdown,
}

/// What a peer that simulates a machine must know of its run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Situation {
    /// The model of the plan. Without one, the machine behaves as in release 0.1.2.
    pub file_system: Option<FileSystemModel>,
    /// In `on_stop`, how the peer is going down. In `on_start`, the worst that has happened since it last ran.
    pub ending: Ending,
    /// How often the peer has gone down before.
    pub incarnation: u16,
    /// What the run has in common with those of other seeds.
    #[serde(skip)]
    pub shared_start: Option<SharedStart>,
    /// At a restart: a bit for each of the first 64 peers that is down after a power cut.
    #[serde(skip)]
    pub powerless: u64,
    /// See [`HOST_FORMAT`].
    #[serde(default)]
    pub host_format: u32,
    /// At a restart: when its power last failed, in whole seconds since the run's start.
    #[serde(default)]
    pub power_cut_second: u64,
    /// Whether the run's [first start](FirstStart) is durable.
    #[serde(skip)]
    pub has_durable_start: bool,
    /// If so, the monotonic time at which that of this host ended. Only the peer knows it.
    #[serde(skip)]
    pub durable_until: Option<u64>,
    /// That of the last [`Fault::Retime`].
    #[serde(skip)]
    pub timing: super::Timing,
    /// The nanoseconds by which its wall clock is behind [`Context::now`](crate::Context), which cannot be negative.
    #[serde(skip)]
    pub clock_setback: u64,
    /// At a restart: whether it has been [recreated](Fault::Recreate) an odd number of times.
    #[serde(skip)]
    pub has_moved: bool,
    /// Whether the run has had a fault, or has faults throughout, such as a lossy network.
    #[serde(skip)]
    pub is_disturbed: bool,
    /// Whether it is a [stress run](super::Stress).
    #[serde(skip)]
    pub is_stress: bool,
}

impl Situation {
    /// Returns that of a first life in a new run.
    #[must_use]
    pub fn of_today(model: FileSystemModel) -> Self {
        Self { file_system: Some(model), host_format: HOST_FORMAT, ..Self::default() }
    }
}

impl Fault {
    /// Returns the fault as it takes effect at this time. Only a host's clock can go back before the run's start.
    #[doc(hidden)]
    #[must_use]
    pub fn as_applied(&self, time: u64, situation: &Situation) -> Cow<'_, Self> {
        let Self::Clock { peers, offset_ns, drift_ppm } = self else { return Cow::Borrowed(self) };
        let before_start = if situation.has(Behaviour::ClocksBeforeStart) { nanos(CLOCK_SETBACK_MAX) } else { 0 };
        let least = 0_i64.saturating_sub_unsigned(time.saturating_add(before_start));
        Cow::Owned(Self::Clock { peers: peers.clone(), offset_ns: least.max(*offset_ns), drift_ppm: *drift_ppm })
    }
}

/// What the simulator must know of a test of whole servers.
#[derive(Clone, Debug, Default)]
pub struct Servers {
    /// What may happen to their disks.
    pub hazards: super::Hazards,
    /// The calls that their workload wants as its final reads, without ids.
    pub final_calls: Vec<String>,
    /// The commands of their test templates, if those take the place of calls. A Compose file may have none.
    pub commands: Option<Vec<super::templates::Command>>,
    /// Whether the plan waits for the note [`SETUP_COMPLETE`](crate::trace::SETUP_COMPLETE).
    pub awaits_setup: bool,
    /// Whether the final reads wait until the hosts are [well](crate::facts::health).
    pub watches_health: bool,
    /// Whether they run in the experiment of a Compose file, which its user cannot edit.
    pub is_compose_file: bool,
}

/// The [`Fault::SharedStart`] of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SharedStart {
    /// The seed of the start.
    pub seed: u64,
    /// When the run's own seed takes over, in nanoseconds.
    pub until: u64,
}

impl SharedStart {
    /// How many seeds share a start by default.
    pub const SEEDS: u32 = 32;

    /// Streaks of seeds take turns among this many starts, so that even a short search sees several. The number is
    /// odd, so that the audits, whose distance is a power of two, reach them all.
    const IN_TURN: u64 = 7;

    /// The most consecutive seeds with one start. A start can cost as much as several seeds, and most bugs need only a few.
    const STREAK_MAX: u32 = 4;
}

impl Plan {
    /// Returns the version of the rules by which its hosts run: see [`HOST_FORMAT`].
    #[must_use]
    pub fn host_format(&self) -> u32 {
        let declared = |timed: &Timed| if let Fault::HostFormat(it) = timed.fault { Some(it) } else { None };
        self.faults.iter().find_map(declared).unwrap_or_else(|| self.file_system().is_some().into())
    }

    fn first_start(&self) -> Option<FirstStart> {
        self.faults.iter().find_map(|timed| if let Fault::FirstStart(it) = timed.fault { Some(it) } else { None })
    }

    /// Returns what all hosts of a seed's run know from the beginning.
    #[doc(hidden)]
    #[must_use]
    pub fn situation(&self, seed: u64) -> Situation {
        let has_durable_start = match self.first_start() {
            Some(FirstStart::Durable) => true,
            Some(FirstStart::Mixed) => seed % 4 != 1,
            Some(FirstStart::Fresh) | None => false,
        };
        Situation {
            file_system: self.file_system(),
            host_format: self.host_format(),
            shared_start: self.shared_start(seed),
            has_durable_start,
            is_stress: self.is_stress(seed),
            is_disturbed: self.churn.is_some() || self.network.conditions != Conditions::default(),
            ..Situation::default()
        }
    }

    /// Returns the start that a seed's run shares with others, if the plan [declares](Fault::SharedStart) one.
    #[doc(hidden)]
    #[must_use]
    pub fn shared_start(&self, seed: u64) -> Option<SharedStart> {
        self.faults.iter().find_map(|timed| {
            let Fault::SharedStart { until, seeds: seeds @ 2.. } = timed.fault else { return None };
            let block = seed / (SharedStart::IN_TURN * u64::from(seeds));
            let streak = (1..=SharedStart::STREAK_MAX).rfind(|streak| seeds.is_multiple_of(*streak)).unwrap_or(1);
            let seed = block * SharedStart::IN_TURN + seed / u64::from(streak) % SharedStart::IN_TURN;
            Some(SharedStart { seed, until: nanos(until) })
        })
    }

    /// Adds what a plan for simulated machines has by default: today's rules, a model of their file systems and, if it
    /// has clients, final reads with this much time.
    #[doc(hidden)]
    pub fn add_machine_defaults(&mut self, model: FileSystemModel, recovery_time: Option<Duration>) {
        if self.file_system().is_none() {
            self.faults.push(Timed { at: Duration::ZERO, fault: Fault::FileSystem(model) });
        }
        if !self.faults.iter().any(|timed| matches!(timed.fault, Fault::HostFormat(_))) {
            self.faults.push(Timed { at: Duration::ZERO, fault: Fault::HostFormat(HOST_FORMAT) });
        }
        // A power cut that is written out means the time that it names.
        if self.faults.iter().any(|timed| matches!(timed.fault, Fault::Nemesis(_))) {
            self.mix_first_starts();
        }
        let called = self.faults.iter().find_map(|timed| match &timed.fault {
            Fault::Clients(clients) => Some(clients.peers.clone()),
            _ => None,
        });
        if let Some((peers, within)) = called.zip(recovery_time).filter(|_| self.final_reads().is_none()) {
            let fault = Fault::FinalReads(FinalReads { peers, ..FinalReads::new(within) });
            self.faults.push(Timed { at: Duration::ZERO, fault });
        }
    }

    /// Makes the first start durable for most seeds, unless the plan says otherwise.
    #[doc(hidden)]
    pub fn mix_first_starts(&mut self) {
        if self.first_start().is_none() && self.file_system() == Some(FileSystemModel::Default) {
            self.faults.push(Timed { at: Duration::ZERO, fault: Fault::FirstStart(FirstStart::Mixed) });
        }
    }
}
