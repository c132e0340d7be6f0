//! Decides whether runs without failures are a pass or inconclusive. Every way to run a simulation ends here.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use rumormill_check::TraceChecker;
use rumormill_core::explanation::Names;
use rumormill_core::plan::Timed;
use rumormill_core::plan::words::span;
use rumormill_core::property::{Gap, listed};
use serde::{Deserialize, Serialize};

use assertions::Assertions;

pub use activity::{Activity, Handlers, Operations, Runs};
pub use summary::Summary;

mod activity;
pub(crate) mod assertions;
pub(crate) mod summary;

const NOTHING_CHECKED: &str = "nothing was checked: no health check or port was judged after the faults, no test \
    passed, and no assertion was evaluated. Give a service a healthcheck, or name your tests with --test";

/// The start of the line that says how an experiment accepts a gap.
const WAIVER: &str = "\nIf that is intended, say so: ";

/// Why a search without failures is inconclusive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Inconclusive {
    /// The kind of evidence that was missing.
    pub gap: Gap,
    /// The cause and the remedy.
    pub text: String,
    /// For [`Gap::Storm`] and for an endless loop, a run that shows it, in the format that
    /// `rumormill_search::testing::replay` reads.
    #[serde(default)]
    pub run: Option<String>,
    #[serde(default)]
    has_checked_nothing: bool,
}

impl Inconclusive {
    /// Whether programs that are judged only by their assertions have made none.
    #[must_use]
    pub fn has_checked_nothing(&self) -> bool {
        self.has_checked_nothing
    }

    /// Leaves out how an experiment accepts the gap, for a user who has written none.
    #[doc(hidden)]
    pub fn omit_waiver(&mut self) {
        self.text.truncate(self.text.rfind(WAIVER).unwrap_or(self.text.len()));
    }

    /// Also names the flag that accepts the gap, for a command that has one.
    #[doc(hidden)]
    pub fn offer_flag(&mut self) {
        let name = self.gap.name();
        if let Some(start) = self.text.rfind(WAIVER) {
            let ways = format!("--allow {name}, or allow = [\"{name}\"] in an experiment.");
            self.text.replace_range(start + WAIVER.len().., &ways);
        }
    }

    pub(crate) fn nothing_checked() -> Self {
        Self { has_checked_nothing: true, ..Self::new(Gap::NoEvidence, NOTHING_CHECKED) }
    }

    /// Returns the verdict of a search that has had no property to check.
    #[doc(hidden)]
    #[must_use]
    pub fn without_properties() -> Self {
        Self::new(
            Gap::NoEvidence,
            "nothing was checked: the run has no property. Add --check all, or check = all_properties() to the experiment",
        )
    }

    /// Returns the verdict of a search that has had no time for a whole run.
    #[doc(hidden)]
    #[must_use]
    pub fn without_runs() -> Self {
        let text = "nothing was checked: no run ended in time; raise --time-budget".into();
        Self { gap: Gap::NoEvidence, text, run: None, has_checked_nothing: false }
    }

    /// Creates a reason from `text`, to which a full stop and advice on how to allow the gap are appended.
    pub fn new(gap: Gap, text: &str) -> Self {
        let allow = format!("allow = [\"{}\"] in the experiment, or Search::allow(Gap::{gap:?})", gap.name());
        Self { gap, text: format!("{text}.{WAIVER}{allow}."), run: None, has_checked_nothing: false }
    }
}

/// What one run has exercised, and what it lacks to be a pass.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Assessment {
    /// The totals of the run, as if it were a search of one seed.
    pub summary: Summary,
    /// The faults and requests that were due after the end, matched no peer, or waited in vain for their trigger.
    pub unapplied: Vec<Timed>,
    /// The evidence that the run lacks, most serious first.
    pub gaps: Vec<Inconclusive>,
    /// The names of the peers that have one.
    pub names: Names,
    pub(crate) has_nemesis: bool,
}

impl Assessment {
    /// Returns the gap that keeps the run from being a pass, apart from the `allowed` ones. One run need not exercise
    /// its properties as a search must, so only calls without answers and checks without verdicts count.
    #[must_use]
    pub fn inconclusive(&self, allowed: &[Gap]) -> Option<&Inconclusive> {
        let Runs { with_success, unrecovered, .. } = self.summary.activity.runs;
        let is_decisive = |gap: Gap| match gap {
            // A nemesis may leave the calls of one seed no chance. Only final reads can tell.
            Gap::NoSuccess | Gap::NoRecovery if self.has_nemesis => unrecovered > 0,
            Gap::NoSuccess => with_success == 0 || unrecovered > 0,
            Gap::Idle => self.summary.activity.ended_when_ready > 0,
            _ => matches!(gap, Gap::NoRecovery | Gap::Undecided),
        };
        let mut gaps = self.gaps.iter().filter(|why| !allowed.contains(&why.gap));
        gaps.find(|why| is_decisive(why.gap) || why.has_checked_nothing())
    }

    /// Judges a trace that was checked outside of the simulator.
    #[must_use]
    pub fn of_trace(checker: &TraceChecker) -> Self {
        let mut summary = Summary::default();
        (summary.vacuous, summary.properties) = checker.names().partition(|name| checker.vacuous().contains(name));
        let gaps = checker.undecided().iter().map(|(name, why)| undecided(&format!("{} is undecided: {why}", name)));
        Self { summary, unapplied: Vec::new(), gaps: gaps.collect(), names: Names::default(), has_nemesis: false }
    }
}

impl fmt::Display for Inconclusive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The strongest evidence for each property across all runs, and the first runs that got no verdict.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Witnessed {
    pub(crate) best: BTreeMap<String, Best>,
    /// A property and the operations that it needed in some run.
    pub(crate) needs: Option<(String, String)>,
    pub(crate) undecided: Option<String>,
    /// A run that was abandoned, as its description and its JSON.
    pub storm: Option<(String, String)>,
    /// For each assertion of a program, the count of the runs that have satisfied it.
    #[serde(default)]
    pub assertions: Assertions,
    /// A test command that was to close a run, and did not end.
    #[serde(default)]
    pub(crate) unfinished: Option<String>,
    /// For hosts that bring their own tests: whether some run has had each kind of fault that the plan asks for.
    #[serde(default)]
    pub faults: BTreeMap<String, bool>,
    /// The runs that were given up in a loop without system calls.
    #[serde(default)]
    pub stuck: StuckRuns,
    /// The time of a fault that was planned after the time limit, and that limit.
    #[serde(default)]
    pub(crate) late_fault: Option<(Duration, Duration)>,
}

/// The runs that were given up because their faults had led a thread into a loop without system calls.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct StuckRuns {
    /// The number of such runs.
    pub count: u64,
    /// The description and the JSON of the first.
    pub first: Option<(String, String)>,
}

impl StuckRuns {
    /// No experiment can allow this gap, since that would let an endless loop pass.
    pub fn gap(&self) -> Option<Inconclusive> {
        let count = self.count;
        let (why, run) = self.first.as_ref()?;
        let text =
            format!("{count} of the runs did not end, so a fault may lead to an endless loop. The first was {why}");
        Some(Inconclusive { gap: Gap::Undecided, text, run: Some(run.clone()), has_checked_nothing: false })
    }
}

/// An owned version of `Evidence`. The variants are ordered from weakest to strongest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Best {
    Absent,
    NeedsOperations(String),
    Seen,
}

impl Witnessed {
    /// Adds the evidence of other runs. Where only the first example is kept, that of `self` takes precedence.
    pub fn merge(&mut self, other: Self) {
        other.best.into_iter().for_each(|(name, best)| self.keep(name, best));
        self.needs = self.needs.take().or(other.needs);
        self.undecided = self.undecided.take().or(other.undecided);
        self.storm = self.storm.take().or(other.storm);
        self.assertions.add(&other.assertions);
        other.faults.into_iter().for_each(|(name, had)| *self.faults.entry(name).or_default() |= had);
        self.unfinished = self.unfinished.take().or(other.unfinished);
        self.late_fault = self.late_fault.or(other.late_fault);
        self.stuck.count += other.stuck.count;
        self.stuck.first = self.stuck.first.take().or(other.stuck.first);
    }

    pub(crate) fn keep(&mut self, name: String, best: Best) {
        if self.best.get(&name).is_none_or(|known| *known < best) {
            self.best.insert(name, best);
        }
    }

    /// Returns whether some run has had evidence for the named property.
    pub fn is_seen(&self, name: &str) -> bool {
        self.best.get(name) == Some(&Best::Seen)
    }

    /// Returns whether the named property has been recorded for some run, with or without evidence.
    pub fn is_known(&self, name: &str) -> bool {
        self.best.contains_key(name)
    }
}

/// Returns why runs without failures are inconclusive. One of the properties in `names` must have had evidence.
pub fn find_gaps(names: &[&str], summary: &Summary, witnessed: &Witnessed) -> Vec<Inconclusive> {
    let undecided = witnessed.undecided.as_deref().map(undecided);
    let storm = witnessed.storm.as_ref().map(|(why, run)| {
        let text = format!("{} branches were given up in a message storm. The first: {why}", summary.abandoned);
        Inconclusive { run: Some(run.clone()), ..Inconclusive::new(Gap::Storm, text.trim_end_matches('?')) }
    });
    let runs = summary.activity.runs;
    let operations = lack_of_operations(summary, witnessed);
    let operations = operations.or_else(|| lack_of_recovery(runs)).or_else(|| lack_of_stakes(runs));
    let unfinished = witnessed.unfinished.as_ref().map(|what| {
        let advice = "Let it fail after a timeout of its own or, if it is only slow, raise `within`";
        Inconclusive::new(Gap::NoRecovery, &format!("{what}, so that run was not checked. {advice}"))
    });
    let assertions = witnessed.assertions.lack();
    let gaps = [
        undecided,
        storm,
        unfinished,
        operations,
        lack_of_commands(summary),
        assertions,
        lack_of_faults(witnessed),
        witnessed.late_fault.map(lack_of_time),
        idleness(summary),
    ];
    let mut gaps: Vec<Inconclusive> = gaps.into_iter().flatten().collect();
    // Each of the other gaps explains a lack of evidence, so that the user has to allow only one.
    if gaps.iter().all(|why| why.gap == Gap::Storm)
        && !names.is_empty()
        && !names.iter().any(|name| witnessed.is_seen(name))
    {
        let names = listed(names);
        let text = format!(
            "no run gave {names} anything to check. Add the faults or requests that they are about, or other properties"
        );
        gaps.push(Inconclusive::new(Gap::NoEvidence, &text));
    }
    gaps
}

pub(crate) fn undecided(why: &str) -> Inconclusive {
    Inconclusive::new(
        Gap::Undecided,
        &format!("{why}. That is no violation; fewer or shorter calls are easier to check"),
    )
}

fn lack_of_operations(summary: &Summary, witnessed: &Witnessed) -> Option<Inconclusive> {
    let Operations { invoked, succeeded, failed } = summary.activity.all_operations();
    let Runs { with_calls, with_success, with_vacuous_history, .. } = summary.activity.runs;
    let is_most = |runs: u64| 2 * runs > with_calls;
    let never_met = witnessed.best.iter().find_map(|(name, best)| match best {
        Best::NeedsOperations(which) => Some((name, which)),
        _ => None,
    });
    // Hosts reply through their clients, and protocols by themselves.
    let has_programs = !(summary.activity.unfinished.is_empty() && summary.activity.ended.is_empty());
    let reply = match has_programs {
        true => "Check that the clients reach the service, which the notes of a run show",
        false => "Complete each one (cx.complete for a client's call)",
    };
    let remedy = format!("{reply}, and check that the faults leave enough time for that");
    let text = match (never_met, &witnessed.needs) {
        (Some((name, _)), _) if invoked == 0 || summary.activity.handlers.request == 0 && succeeded == 0 => {
            let text = format!(
                "{name} checks the clients' history, but no client made a call. Add at(\"0s\", clients(3, \"5s\")) to the \
                 experiment's faults (Plan::with_clients in Rust), and keep some peer up while they run"
            );
            return Some(Inconclusive::new(Gap::NoClients, &text));
        }
        _ if invoked > 0 && succeeded == 0 => format!(
            "no operation completed successfully: of {invoked} invoked, {failed} failed and {} got no reply. {remedy}",
            invoked - failed
        ),
        (Some((name, which)), _) => {
            format!("{name} needs {which}, which no run had. Reply to each kind of call, or try more seeds")
        }
        _ if is_most(with_calls - with_success) => {
            format!("no operation succeeded in {} of {with_calls} runs. {remedy}", with_calls - with_success)
        }
        (_, Some((name, which))) if is_most(with_vacuous_history) && with_calls > 0 => {
            format!("{name} needs {which}, which {with_vacuous_history} of {with_calls} runs lacked. {remedy}")
        }
        _ => return None,
    };
    Some(Inconclusive::new(Gap::NoSuccess, &text))
}

/// Reports a plan's command that has never succeeded, as when its host was down.
fn lack_of_commands(summary: &Summary) -> Option<Inconclusive> {
    let may_fail = |request: &str| summary.activity.optional_commands.contains(request);
    let lacking = summary.activity.commands.iter().filter(|(_, runs)| **runs == 0);
    let (request, _) = lacking.min_by_key(|(request, _)| may_fail(request))?;
    let text = format!("a command never succeeded: {request}. Give it a time at which its host is up and stays up");
    // One that may fail need not succeed in a single run.
    Some(Inconclusive::new(if may_fail(request) { Gap::NoEvidence } else { Gap::Undecided }, &text))
}

fn lack_of_faults(witnessed: &Witnessed) -> Option<Inconclusive> {
    let (name, _) = witnessed.faults.iter().find(|(_, had)| !**had)?;
    let text = format!("no run had a {name}. Try more seeds, and runs that outlast any $ANTITHESIS_STOP_FAULTS");
    Some(Inconclusive::new(Gap::NoEvidence, &text))
}

fn lack_of_time((fault, limit): (Duration, Duration)) -> Inconclusive {
    let text = format!(
        "a fault is planned at {}, after the time limit of {}, so it never happens. Raise the limit, as in \
         stop = targets_met(within = \"10m\")",
        span(fault),
        span(limit)
    );
    Inconclusive::new(Gap::NoEvidence, &text)
}

fn lack_of_recovery(runs: Runs) -> Option<Inconclusive> {
    let text = if runs.unrecovered > 0 {
        format!(
            "the final reads got no answer in {} of {} runs, so a loss could go unseen. End every fault, with restart or \
             heal for example, and check that each kind of call succeeds without faults",
            runs.unrecovered, runs.with_calls
        )
    } else if is_telling(runs.called_after_restart, runs) && runs.answered_after_restart == 0 {
        format!(
            "no call that followed a restart succeeded, in {} runs that had such calls. Add final_reads() to the faults \
             (Plan::with_final_reads in Rust), to see whether the service ever recovers",
            runs.called_after_restart
        )
    } else {
        return None;
    };
    Some(Inconclusive::new(Gap::NoRecovery, &text))
}

/// Reports restarts that could lose nothing, as when a server takes longer to start than the faults last.
fn lack_of_stakes(runs: Runs) -> Option<Inconclusive> {
    let text = format!(
        "no operation succeeded before a restart, in {} runs that had such calls, so the restarts could lose nothing. \
         Start the faults later, when the service is ready",
        runs.called_before_restart
    );
    let is_lacking = is_telling(runs.called_before_restart, runs) && runs.answered_before_restart == 0;
    is_lacking.then(|| Inconclusive::new(Gap::NoSuccess, &text))
}

/// Returns whether this many runs without a success are more than bad luck with their faults.
fn is_telling(count: u64, runs: Runs) -> bool {
    const TELLING: u64 = 3;
    count > 0 && count >= TELLING.min(runs.with_calls)
}

fn idleness(summary: &Summary) -> Option<Inconclusive> {
    if summary.seeds > 0 && summary.activity.ended_when_ready == summary.seeds {
        let runs = if summary.seeds == 1 { "the run" } else { "every run" };
        let text =
            format!("{runs} ended as soon as its hosts were ready. Add clients, faults, or stop = time_limit(\"10s\")");
        return Some(Inconclusive::new(Gap::Idle, &text));
    }
    let Handlers { message, timer, request, .. } = summary.activity.handlers;
    let cause = if summary.seeds > 0 && summary.activity.ended_at_zero == summary.seeds {
        "every run ended at 0 s with timers or messages pending, because all peers were done at their start"
    } else if message + timer + request == 0 {
        "no run got beyond on_start: no message, timer or request was handled"
    } else {
        return None;
    };
    let remedy = "Run for a fixed time with stop = time_limit(\"10s\") (StopRule::TimeLimit in Rust). \
                  If the peers call done, let them do so only when they have finished their work";
    Some(Inconclusive::new(Gap::Idle, &format!("{cause}. {remedy}")))
}
