//! Helpers for `cargo test`: [`check_seeds`] runs many seeds, and [`replay`] reruns a saved counterexample.

use std::fmt;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use rumormill_core::property::{Property, labels};
use serde::{Deserialize, Serialize};

use crate::search::{Activity, Case, Inconclusive, Search, Subject};
use crate::{Report, Settings, Simulate};

/// Simulates `P` once for each seed and checks all of its [`properties`](rumormill_core::Launch::properties).
///
/// `settings` maps a seed to its settings. The `seed` field is overwritten, and the protocol is configured from
/// `parameters`, with `peers` added if missing. A run passes if it completes, every property holds and every message
/// round-trips through its codec. Seeds run in parallel, some twice to detect [nondeterminism](crate::determinism). A
/// failing run is shrunk, explained, and saved under `target` for `rumormill run`. Use [`Search`] for coverage guidance,
/// a time budget or another folder.
///
/// ```no_run
/// use rumormill_core::Duration;
/// use rumormill_core::plan::{Peers, Plan};
/// use rumormill_sim::Settings;
/// use rumormill_sim::testing::{Failure, check_seeds};
///
/// # fn example<Gossip: rumormill_sim::Simulate>() -> Result<(), Failure> {
/// let ms = Duration::from_millis;
/// let plan = Plan::default()
///     .with_loss(0.1)
///     .with_partition(ms(0)..ms(500), Peers::Share { from: 0.0, to: 0.5 })
///     .with_crash(ms(100)..ms(700), Peers::Random { count: 3, draw: 0 });
/// let summary = check_seeds::<Gossip>(1..=100, |seed| Settings { plan: plan.clone(), ..Settings::new(seed, 20) })?;
/// println!("{summary}");
/// # Ok(())
/// # }
/// ```
///
/// # Errors
/// When a seed fails, the range is empty, the protocol has no properties, or the search is
/// [inconclusive](crate::search::Gap). The error names the lowest failing seed.
pub fn check_seeds<P: Simulate>(
    seeds: RangeInclusive<u64>,
    settings: impl Fn(u64) -> Settings + Sync,
) -> Result<Summary, Failure> {
    Search::of(Subject::new(P::properties()), seeds, settings).guided(false).check()
}

/// Replays a JSON counterexample saved by a [`Search`] or `rumormill explore`, and checks the properties of `P`. Under
/// `cargo test`, paths are relative to the crate root.
///
/// The file lists faults by time, so after a change to the protocol's timing they may no longer provoke the old bug.
///
/// # Errors
/// When the run fails, or the file is not a counterexample for `P`.
pub fn replay<P: Simulate>(file: impl AsRef<Path>) -> Result<Report, Failure> {
    replay_with(file.as_ref(), P::properties(), Subject::new)
}

/// Like [`replay`], for a subject that is built from those of the `properties` that the search checked.
#[doc(hidden)]
pub fn replay_with<P: Simulate>(
    file: &Path,
    properties: Vec<Property<P>>,
    subject: impl FnOnce(Vec<Property<P>>) -> Subject,
) -> Result<Report, Failure> {
    let failure = |reason| Failure::Replay { file: file.into(), reason };
    let case = Case::read(file).map_err(failure)?;
    let subject = case.subject(properties, subject).map_err(failure)?;
    subject.serve_if_requested();
    case.replay(&subject).map_err(failure)
}

/// Totals over the runs of a search. Messages, crashes and faults are counted for the seeds that passed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Summary {
    /// Seeds that passed.
    pub seeds: u64,
    /// Branches that passed.
    pub branches: u64,
    /// Branches that had too many events and were given up, so that they neither passed nor failed.
    pub abandoned: u64,
    /// Activations in all runs, including branches: starts, messages, timers and requests.
    pub events: u64,
    /// Messages sent.
    pub sent: u64,
    /// Messages dropped.
    pub dropped: u64,
    /// Crashes of peers.
    pub crashes: u64,
    /// Faults in the plans.
    pub faults_planned: u64,
    /// The number of faults that were applied. Those due after a run completed are not counted.
    pub faults_applied: u64,
    /// The handlers, operations and faults that the passing runs exercised.
    pub activity: Activity,
    /// The names of the properties that were checked.
    #[serde(deserialize_with = "crate::search::remote::names")]
    pub properties: Vec<&'static str>,
    /// The names of the properties that held only vacuously: no run exercised them.
    #[serde(deserialize_with = "crate::search::remote::names")]
    pub vacuous: Vec<&'static str>,
    /// The number of distinct pairs of consecutive steps at a peer. A step consists of the peer's state, the kinds of
    /// message received and sent, and whether it wrote to disk.
    pub message_orders: u64,
    /// For each state abstraction used for coverage, the number of distinct values observed.
    #[serde(deserialize_with = "crate::search::remote::counts")]
    pub states: Vec<(&'static str, u64)>,
    /// The number of runs that satisfied each `sometimes` and `reachable` assertion.
    #[serde(deserialize_with = "crate::search::remote::counts")]
    pub assertions: Vec<(&'static str, u64)>,
    /// What limits the verdict or the speed of a test.
    #[serde(skip)]
    pub warnings: Vec<String>,
}

impl Summary {
    /// Returns the assertions that no run satisfied.
    #[must_use]
    pub fn never_reached(&self) -> Vec<&'static str> {
        self.assertions.iter().filter(|(_, runs)| *runs == 0).map(|(name, _)| *name).collect()
    }

    /// Describes what was exercised and what was not: the [`Activity`], the vacuous properties and the coverage.
    #[must_use]
    pub fn exercised(&self) -> String {
        let mut text = String::new();
        if !self.vacuous.is_empty() {
            text += &format!("not checked, for lack of evidence: {}\n", labels(&self.vacuous));
        }
        if self.abandoned > 0 {
            text += &format!("not checked, for having too many events: {} branches\n", self.abandoned);
        }
        text + &format!("{}\n{} events; {}", self.activity, self.events, self.coverage())
    }

    /// Summarizes the coverage in one line, followed by a line with any assertions that were never satisfied.
    #[must_use]
    pub fn coverage(&self) -> String {
        let mut text = format!("coverage: {} message orders", self.message_orders);
        text.extend(self.states.iter().map(|(name, values)| format!(", {values} values of {name:?}")));
        let (missed, all) = (self.never_reached(), self.assertions.len());
        if all > 0 {
            text += &format!(", {} of {all} assertions reached", all - missed.len());
        }
        if !missed.is_empty() {
            text += &format!("\nnever reached: {}", missed.join("; "));
        }
        text
    }

    /// Returns the counters that are summed across runs.
    pub(crate) fn totals(&mut self) -> [&mut u64; 9] {
        let Self { seeds, branches, events, sent, dropped, crashes, faults_planned, faults_applied, abandoned, .. } =
            self;
        [seeds, branches, events, sent, dropped, crashes, faults_planned, faults_applied, abandoned]
    }

    pub(crate) fn add(&mut self, other: &mut Self) {
        self.totals().into_iter().zip(other.totals()).for_each(|(sum, count)| *sum += *count);
        self.activity.add(&other.activity);
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seeds, sent, dropped, crashes, faults_planned, faults_applied, properties, .. } = self;
        let branches = if self.branches > 0 { format!(" and {} branches", self.branches) } else { String::new() };
        write!(
            f,
            "{seeds} seeds{branches} passed: {dropped} of {sent} messages dropped, {crashes} crashes, \
             {faults_applied} of {faults_planned} planned faults applied; properties checked: {}\n{}",
            labels(properties),
            self.exercised()
        )?;
        self.warnings.iter().try_for_each(|warning| write!(f, "\nwarning: {warning}"))
    }
}

/// Why a test did not pass. `Debug` prints the same text as `Display`, so a test can use `?` or `unwrap`.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// The range of seeds is empty, or the time budget expired before any run finished.
    #[error("nothing was checked: no seed was run; pass a range such as 1..=100, and time for it")]
    NoSeeds,
    /// The protocol has no properties.
    #[error("nothing was checked: the protocol has no properties; return at least one from Launch::properties")]
    NoProperties,
    /// No run failed, but the runs did not exercise the protocol.
    #[error("inconclusive: {0}")]
    Inconclusive(Inconclusive),
    /// A run violated a property, did not complete, panicked, was nondeterministic or could not start.
    #[error("seed {seed} failed: {reason}")]
    Seed {
        /// The lowest seed that failed.
        seed: u64,
        /// What went wrong.
        reason: String,
    },
    /// An exhaustive check has found a violation, was inconclusive, or could not run.
    #[error("{0}")]
    NotProved(String),
    /// A saved counterexample still fails, or cannot be run.
    #[error("{}: {reason}", file.display())]
    Replay {
        /// The file.
        file: PathBuf,
        /// What went wrong.
        reason: String,
    },
}

impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
