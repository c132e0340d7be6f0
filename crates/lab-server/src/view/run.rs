//! The summary of a run shown in the run list and the web UI's header.

use std::collections::BTreeMap;

use rumormill_core::Outcome;
use rumormill_trace::{Messages, Parent, RunFile, Target, Violation};
use serde::Serialize;

/// Maximum number of violations in a frame; `run.json` has all of them.
const VIOLATIONS_MAX: usize = 20;

/// A run's lifecycle state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// Requested, but no peer is running yet.
    Starting,
    /// In progress.
    Running,
    /// Ended; see the outcome.
    Ended,
}

/// The summary of a live or recorded run, as shown in the run list.
#[derive(Clone, Debug, Serialize)]
pub struct RunLine {
    /// The ID in URLs: `r1`, `r2` and so on for a live run, the directory name for a recording.
    pub id: String,
    /// The display name.
    pub name: String,
    /// Name of the experiment; empty for runs without one.
    pub experiment: String,
    /// Title of the experiment.
    pub title: String,
    /// `sim`, `processes` or `reporter`.
    pub mode: String,
    /// The random seed.
    pub seed: u64,
    /// Number of peers.
    pub peers: u32,
    /// The lifecycle state.
    pub state: State,
    /// The outcome, once the run has ended.
    pub outcome: Option<Outcome>,
    /// The start time, as RFC 3339 in UTC.
    pub started: String,
    /// Elapsed run time in seconds.
    pub virtual_seconds: f64,
    /// Elapsed wall-clock time in seconds.
    pub wall_seconds: f64,
    /// Number of events so far.
    pub events: u64,
    /// The message counts so far.
    pub messages: Messages,
    /// The status of each progress target, keyed by the target's name.
    pub targets: BTreeMap<String, Target>,
    /// The simulation's digest, once it has ended.
    pub digest: Option<String>,
    /// The recording's directory.
    pub folder: Option<String>,
    /// Process ids of real peers.
    pub pids: Vec<u32>,
    /// The error message, if the run failed.
    pub error: Option<String>,
    /// Number of trace events dropped under load before they reached the lab.
    pub trace_dropped: u64,
    /// Whether this lab started the run, rather than opening its recording.
    pub live: bool,
    /// The run from which this one branched, if any.
    pub parent: Option<Parent>,
    /// Names of the properties that are checked.
    pub checks: Vec<String>,
    /// The violated properties.
    pub violations: Vec<ViolationLine>,
    /// Number of manually injected faults.
    pub by_hand: u32,
}

/// A property violation, with its event ID as a string because IDs can exceed JavaScript's safe integers.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ViolationLine {
    /// The property's name.
    pub property: String,
    /// When the violation was detected, in seconds since the start of the run.
    pub at_s: f64,
    /// The decimal ID of the violating event; `None` if it was detected at the end of the run.
    pub event: Option<String>,
    /// The peer at which the violation was detected; 0 for the run as a whole.
    pub peer: u32,
    /// A human-readable description.
    pub text: String,
}

impl From<&Violation> for ViolationLine {
    fn from(violation: &Violation) -> Self {
        Self {
            property: violation.property.clone(),
            at_s: violation.at_s,
            event: violation.event.map(|id| id.0.to_string()),
            peer: violation.peer,
            text: violation.text.clone(),
        }
    }
}

/// The mutable part of a [`RunLine`], which every frame carries.
#[derive(Serialize)]
pub(super) struct RunNow<'a> {
    state: State,
    outcome: Option<Outcome>,
    peers: u32,
    done: u32,
    virtual_seconds: f64,
    wall_seconds: f64,
    events: u64,
    messages: Messages,
    targets: &'a BTreeMap<String, Target>,
    digest: Option<&'a str>,
    error: Option<&'a str>,
    trace_dropped: u64,
    violations: &'a [ViolationLine],
    by_hand: u32,
    /// The fraction of the recording read so far; absent once it has loaded.
    #[serde(skip_serializing_if = "Option::is_none")]
    loading: Option<f64>,
}

impl RunLine {
    /// Creates the summary of a recorded run from its description file.
    #[must_use]
    pub fn recorded(file: &RunFile, folder: String) -> Self {
        let interrupted = file.state == rumormill_trace::State::Interrupted;
        let state = if file.state == rumormill_trace::State::Running { State::Running } else { State::Ended };
        let error = interrupted.then(|| "interrupted: the recording process exited before the run ended".to_owned());
        Self {
            id: file.name.clone(),
            name: file.name.clone(),
            experiment: file.experiment.clone(),
            title: file.title.clone(),
            mode: file.mode.name().to_owned(),
            seed: file.seed,
            peers: file.peers,
            state,
            outcome: file.outcome.or(interrupted.then_some(Outcome::Failed)),
            started: file.started.clone(),
            virtual_seconds: file.virtual_seconds,
            wall_seconds: file.wall_seconds,
            events: file.events,
            messages: file.messages,
            targets: file.targets.clone(),
            digest: file.digest.clone(),
            folder: Some(folder),
            pids: file.pids.clone(),
            error: file.error.clone().or(error),
            trace_dropped: file.trace_dropped,
            live: false,
            parent: file.parent.clone(),
            checks: file.checks.clone(),
            violations: file.violations.iter().map(ViolationLine::from).collect(),
            by_hand: file.by_hand,
        }
    }

    /// Returns the run's permalink name, which unlike an ID such as `r1` is unique across lab restarts. A recorded run
    /// uses its directory name.
    #[must_use]
    pub fn link(&self) -> String {
        let folder = self.folder.as_deref().and_then(|folder| std::path::Path::new(folder).file_name()?.to_str());
        folder.map_or_else(|| crate::link_name(&self.id, &self.started), String::from)
    }

    /// Marks the run as ended and copies its final results from `file`.
    pub fn end(&mut self, file: &RunFile) {
        self.state = State::Ended;
        self.outcome = file.outcome;
        self.virtual_seconds = file.virtual_seconds;
        self.wall_seconds = file.wall_seconds;
        self.events = file.events;
        self.messages = file.messages;
        self.targets.clone_from(&file.targets);
        self.digest.clone_from(&file.digest);
        self.error.clone_from(&file.error);
        self.trace_dropped = file.trace_dropped;
        self.checks.clone_from(&file.checks);
        self.violations = file.violations.iter().map(ViolationLine::from).collect();
        self.by_hand = file.by_hand;
    }

    pub(super) fn now(&self, done: u32, loading: Option<f64>) -> RunNow<'_> {
        RunNow {
            state: self.state,
            outcome: self.outcome,
            peers: self.peers,
            done,
            virtual_seconds: self.virtual_seconds,
            wall_seconds: self.wall_seconds,
            events: self.events,
            messages: self.messages,
            targets: &self.targets,
            digest: self.digest.as_deref(),
            error: self.error.as_deref(),
            trace_dropped: self.trace_dropped,
            violations: &self.violations[..self.violations.len().min(VIOLATIONS_MAX)],
            by_hand: self.by_hand,
            loading,
        }
    }
}
