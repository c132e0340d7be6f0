//! `run.json`: the fully resolved settings of a run, and its outcome.

use std::collections::BTreeMap;
use std::fmt;

use rumormill_core::chart::Chart;
use rumormill_core::plan::Plan;
use rumormill_core::property::rename_stored;
use rumormill_core::trace::EventId;
use rumormill_core::{Outcome, Parameters, Topology};
use serde::{Deserialize, Serialize};

/// The contents of a run's `run.json`. Written when the run starts and again when it ends.
///
/// The caller starts from [`RunFile::default`] and fills in the fields. The recorder sets the name, the start time, the
/// state, the build and the machine.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunFile {
    /// Version of this format: [`RunFile::FORMAT`].
    pub format: u32,
    /// Name of the folder, for example `2026-11-20T03-31-07Z-flood-42`.
    pub name: String,
    /// Name of the experiment, for example `flood`.
    pub experiment: String,
    /// The experiment's human-readable title.
    pub title: String,
    /// Name of the protocol.
    pub protocol: String,
    /// Name of the community that the peers form.
    pub community: String,
    /// The settings as the user specified them, before they were resolved: a JSON object keyed by setting name.
    pub values: serde_json::Value,
    /// The parameters passed to the protocol.
    #[serde(deserialize_with = "bounded::parameters")]
    pub parameters: Parameters,
    /// The seed from which all randomness derives.
    pub seed: u64,
    /// The execution mode.
    pub mode: Mode,
    /// Number of simulator threads. The result does not depend on it.
    pub threads: u32,
    /// Number of peers.
    pub peers: u32,
    /// The topology, which determines each peer's initial neighbors.
    pub topology: Topology,
    /// Network, disk, faults and churn.
    pub plan: Plan,
    /// The time limit, in seconds on the run's own clock, if there is one.
    pub time_limit_s: Option<f64>,
    /// The stop condition: `targets-met` or `time-limit`.
    pub stop: String,
    /// Text of the experiment file.
    pub source: String,
    /// The build that executed the run.
    pub build: Build,
    /// The machine that executed the run.
    pub host: Platform,
    /// The start time, as RFC 3339 in UTC.
    pub started: String,
    /// The state of the recording.
    pub state: State,
    /// The outcome, or `None` if the run has not ended.
    pub outcome: Option<Outcome>,
    /// The duration on the run's own clock, in seconds.
    pub virtual_seconds: f64,
    /// The wall-clock duration, in seconds.
    pub wall_seconds: f64,
    /// Number of events that the run handled: deliveries, timers and starts.
    pub events: u64,
    /// The message counts of all peers.
    pub messages: Messages,
    /// Targets by name.
    pub targets: BTreeMap<String, Target>,
    /// Digest of everything that happened in a simulation, in hexadecimal.
    pub digest: Option<String>,
    /// The peers' process IDs, if they ran as real processes.
    pub pids: Vec<u32>,
    /// Number of events in the segments.
    pub trace_events: u64,
    /// Number of events that were not recorded because the peers or the recorder could not keep up.
    pub trace_dropped: u64,
    /// The limit on the total size of the segments, if there is one. Beyond it, the oldest events are removed.
    pub trace_bytes_max: Option<u64>,
    /// Number of events that were evicted to stay within `trace_bytes_max`.
    pub trace_forgotten: u64,
    /// The peak memory usage of the process in bytes, if the operating system reports it.
    pub peak_memory_bytes: Option<u64>,
    /// Why the run failed or its trace is truncated.
    pub error: Option<String>,
    /// The run from which this one branched, if any.
    pub parent: Option<Parent>,
    /// Names of the properties that were checked.
    pub checks: Vec<String>,
    /// The first violation of each violated property.
    pub violations: Vec<Violation>,
    /// Number of faults in the plan that a user injected interactively during the run.
    pub by_hand: u32,
    /// A hash of each file that a Python protocol could import, by its path from the protocol's folder.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub modules: BTreeMap<String, String>,
    /// The statecharts that external peers published. Those of built-in protocols are not included.
    pub charts: Vec<Chart>,
}

/// The point at which a run branched from another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Parent {
    /// Name of the other run.
    pub run: String,
    /// The time of the branch, in seconds. Both runs are identical until then.
    pub at_s: f64,
}

/// A violation of a property.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Violation {
    /// The property's name.
    pub property: String,
    /// When the violation was detected, in seconds since the start of the run.
    pub at_s: f64,
    /// The event that revealed the violation, or `None` if it was detected at the end of the run.
    pub event: Option<EventId>,
    /// The peer at which the violation was detected, or 0 for the run as a whole.
    pub peer: u32,
    /// A human-readable description.
    pub text: String,
}

impl RunFile {
    /// The version of the format that this crate writes; it reads this one and older ones.
    pub const FORMAT: u32 = 1;

    /// Maximum number of statecharts in a `run.json`.
    pub const CHARTS_MAX: usize = 100;

    /// The largest `run.json` that is written or read, in bytes.
    pub const BYTES_MAX: u64 = 32 << 20;

    /// Parses the contents of a `run.json`.
    ///
    /// # Errors
    /// When the bytes are not JSON, have the wrong structure, or are in a newer format.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Version {
            format: u32,
        }
        let Version { format } = serde_json::from_slice(bytes).map_err(|error| format!("not a run: {error}"))?;
        if format > Self::FORMAT {
            return Err(format!(
                "written in format {format} by a newer version; this one reads up to {}",
                Self::FORMAT
            ));
        }
        let mut file: Self = serde_json::from_slice(bytes).map_err(|error| format!("unreadable: {error}"))?;
        let violated = file.violations.iter_mut().map(|violation| &mut violation.property);
        rename_stored(Some(&file.build.version), violated.chain(&mut file.checks));
        Ok(file)
    }

    /// Returns whether the run has sends but no deliveries or drops, as when a launched program uses its own sockets.
    #[must_use]
    pub fn reports_only_sends(&self) -> bool {
        let Self { mode, messages, .. } = self;
        *mode != Mode::Sim && messages.sent > 0 && messages.delivered == 0 && messages.dropped == 0
    }
}

impl Default for RunFile {
    fn default() -> Self {
        Self {
            format: Self::FORMAT,
            name: String::new(),
            experiment: String::new(),
            title: String::new(),
            protocol: String::new(),
            community: String::new(),
            values: serde_json::Value::Object(serde_json::Map::new()),
            parameters: Parameters::default(),
            seed: 0,
            mode: Mode::Sim,
            threads: 1,
            peers: 0,
            topology: Topology::Full,
            plan: Plan::default(),
            time_limit_s: None,
            stop: "targets-met".into(),
            source: String::new(),
            build: Build::default(),
            host: Platform::default(),
            started: String::new(),
            state: State::Running,
            outcome: None,
            virtual_seconds: 0.0,
            wall_seconds: 0.0,
            events: 0,
            messages: Messages::default(),
            targets: BTreeMap::new(),
            digest: None,
            pids: Vec::new(),
            trace_events: 0,
            trace_dropped: 0,
            trace_bytes_max: None,
            trace_forgotten: 0,
            peak_memory_bytes: None,
            error: None,
            parent: None,
            checks: Vec::new(),
            violations: Vec::new(),
            by_hand: 0,
            modules: BTreeMap::new(),
            charts: Vec::new(),
        }
    }
}

/// The execution mode of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Mode {
    /// In the simulator.
    Sim,
    /// As processes on this machine.
    Processes,
    /// As processes on several machines.
    Cluster,
    /// As external programs that report their events over the line protocol.
    Reporter,
}

impl Mode {
    /// Returns the name used in files, in the web UI and on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Sim => "sim",
            Self::Processes => "processes",
            Self::Cluster => "cluster",
            Self::Reporter => "reporter",
        }
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// The state of a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum State {
    /// The run is being recorded.
    Running,
    /// The run has ended, and its recording is complete.
    Ended,
    /// The recorder exited before the run ended. This state is detected on reading and never written.
    Interrupted,
}

impl State {
    /// Returns the name used in files and in the web UI.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Ended => "ended",
            Self::Interrupted => "interrupted",
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// The build that executed a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Build {
    /// Version, for example `0.1.0`.
    pub version: String,
    /// `release` or `debug`.
    pub profile: String,
    /// The commit, if it was known at build time.
    pub commit: Option<String>,
}

impl Build {
    /// Returns the build of this program.
    #[must_use]
    pub fn this() -> Self {
        Self {
            version: env!("CARGO_PKG_VERSION").into(),
            profile: if cfg!(debug_assertions) { "debug" } else { "release" }.into(),
            commit: option_env!("RUMORMILL_COMMIT").map(Into::into),
        }
    }
}

/// The machine that executed a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Platform {
    /// Operating system, for example `linux`.
    pub os: String,
    /// Processor architecture, for example `x86_64`.
    pub arch: String,
    /// Number of processors available to the program.
    pub cpus: u32,
}

impl Platform {
    /// Describes this machine.
    #[must_use]
    pub fn this() -> Self {
        let cpus = std::thread::available_parallelism().map_or(1, |cpus| u32::try_from(cpus.get()).unwrap_or(u32::MAX));
        Self { os: std::env::consts::OS.into(), arch: std::env::consts::ARCH.into(), cpus }
    }
}

/// Message counts, summed over all peers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Messages {
    /// Number of messages sent.
    pub sent: u64,
    /// Number of messages delivered.
    pub delivered: u64,
    /// Number of messages dropped.
    pub dropped: u64,
    /// Total size of the sent messages' bodies.
    pub bytes: u64,
}

/// How many peers met one progress target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// Number of peers that met the target.
    pub met: u64,
    /// Number of peers that reported a goal for this target.
    pub peers: u64,
}

/// Deserializes parameters from an untrusted file. Per-peer values are run-length encoded, so without a limit a few
/// bytes could demand a large allocation.
mod bounded {
    use std::fmt;

    use rumormill_core::{MAX_PEERS, Parameters, Value};
    use serde::de::{Deserializer, Error, MapAccess, Visitor};

    /// Maximum total number of per-peer values: two for each peer of the largest possible run.
    const VALUES_MAX: usize = 2 * MAX_PEERS as usize;

    pub fn parameters<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Parameters, D::Error> {
        deserializer.deserialize_map(Bounded)
    }

    struct Bounded;

    impl<'de> Visitor<'de> for Bounded {
        type Value = Parameters;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("parameters by name")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Parameters, A::Error> {
            let (mut parameters, mut values) = (Parameters::default(), 0);
            while let Some((name, value)) = map.next_entry::<String, Value>()? {
                values += if let Value::PerPeer(per_peer) = &value { per_peer.len() } else { 0 };
                if values > VALUES_MAX {
                    return Err(A::Error::custom(format!("{name}: more than {VALUES_MAX} values of expressions")));
                }
                parameters.0.insert(name, value);
            }
            Ok(parameters)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Value;

    #[test]
    fn a_run_file_round_trips_through_json() {
        let file = RunFile {
            name: "2026-11-20T03-31-07Z-flood-42".into(),
            parameters: Parameters([("messages".to_string(), Value::PerPeer([100, 0, 0].into()))].into()),
            mode: Mode::Processes,
            outcome: Some(Outcome::TimeLimit),
            targets: [("messages".to_string(), Target { met: 3, peers: 10 })].into(),
            time_limit_s: Some(60.0),
            ..RunFile::default()
        };
        let json = serde_json::to_vec_pretty(&file).unwrap();
        assert_eq!(RunFile::parse(&json).unwrap(), file);
    }

    #[test]
    fn parse_checks_format_version_and_ignores_unknown_fields() {
        let newer = RunFile::parse(br#"{"format": 2, "peers": {"now": "a map"}}"#).unwrap_err();
        assert!(newer.contains("format 2 by a newer version"), "{newer}");
        assert_eq!(RunFile::parse(br#"{"format": 1, "peers": 7, "later": [1]}"#).unwrap().peers, 7);
        assert!(RunFile::parse(br#"{"peers": 7}"#).unwrap_err().contains("format"));
    }

    #[test]
    fn run_length_encoded_parameters_cannot_force_a_large_allocation() {
        let entries: Vec<String> = (0..1000).map(|n| format!(r#""p{n}":{{"per_peer":[[0,16000000]]}}"#)).collect();
        let hostile = format!(r#"{{"format":1,"parameters":{{{}}}}}"#, entries.join(","));
        let error = RunFile::parse(hostile.as_bytes()).unwrap_err();
        assert!(error.contains("values of expressions"), "{error}");
    }
}
