//! Explains a failing run by running it again.
//!
//! The `journal` records the run as *steps*: its faults, and the activations of its peers. A safety violation of a
//! protocol is reduced to the steps needed to reproduce it. A liveness failure persists whichever step is
//! removed, and runs of processes are expensive, so there the steps are ranked instead. Either way,
//! `analysis` chooses the steps to show, and they are described as they are in the *whole* run, the one with all its
//! steps.
//!
//! An explanation has a short `story` for the screen, the list of steps, the final states and
//! remarks. It is plain data and a function of the settings, so a counterexample stores no schedule.
//!
//! A *machine* is a peer that runs real programs on the simulated Linux. Times are nanoseconds since the run's start.
#![warn(clippy::disallowed_methods)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod abridge;
mod analysis;
mod assumptions;
mod cause;
mod commands;
mod details;
mod exchanges;
mod facts;
mod harm;
mod journal;
mod losses;
mod narrate;
mod output;
mod own_files;
mod rank;
mod reduce;
mod routine;
mod runs;
mod script;
mod select;
mod states;
mod story;
mod wording;

use std::collections::BTreeSet;

use rumormill_check::workload::RECOVERS;
use rumormill_core::explanation::{Explanation, Names};
use rumormill_core::facts::Symptom;
use rumormill_core::plan::{Fault, Peers};
use rumormill_core::time::nanos;
use rumormill_core::trace::EventId;
use rumormill_core::{Outcome, Parameters};
use rumormill_sim::subject::RunError;
use rumormill_sim::subject::{Subject, guarded};
use rumormill_sim::{Report, Settings};

use analysis::{Analysis, Selection};
use journal::{Input, Step};
pub use own_files::OwnFiles;
use runs::{Depth, Recorded};
use script::Matching;

/// The maximum number of steps in an explanation.
const STEPS_MAX: usize = 40;

/// The maximum number of peers whose final states are shown.
const PEERS_MAX: usize = 7;

/// Only runs of up to this many activations are reduced to their necessary steps.
const REDUCED_MAX: u64 = 50_000;

/// The number of steps at the end of a longer run in which a cycle is looked for.
const END_STEPS: usize = 2_000;

const RUNS_DIFFER: &str = "Two runs with these settings differ, so the steps may not be those of the failure. Is the \
    protocol deterministic?";

/// The reason why a run has no explanation.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum ExplainError {
    /// The run does not fail.
    #[error("it passed when it ran again")]
    Passed,
    /// The replays were cancelled.
    #[error("the time was up")]
    TimeWasUp,
    /// The settings are invalid, or the protocol has panicked outside of its handlers.
    #[error(transparent)]
    CannotRun(#[from] RunError),
}

/// Explains why the run with these settings fails, or returns `None` if it passes. The result depends only on the
/// settings, unless `is_cancelled` ends the replays early.
///
/// # Errors
/// When the settings are invalid, or the protocol panics outside of its handlers.
pub fn explain(
    subject: &Subject,
    settings: &Settings,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Option<Explanation>, ExplainError> {
    match catch_panics(|| Explainer::new(subject, settings, is_cancelled, &|| false)?.explain()) {
        Ok(explanation) => Ok(Some(explanation)),
        Err(ExplainError::Passed) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Like [`explain`], for a run known to fail. Errors become remarks, so the failure is still reported.
pub fn explain_failure(
    subject: &Subject,
    settings: &Settings,
    report: &Report,
    names: Names,
    is_cancelled: &dyn Fn() -> bool,
    is_late: &dyn Fn() -> bool,
) -> Explanation {
    if let Some(explanation) = of_scenario(report, &names) {
        return explanation;
    }
    match catch_panics(|| Explainer::new(subject, settings, is_cancelled, is_late)?.explain()) {
        Ok(explanation) => explanation,
        Err(error) => unexplained(report, names, &error),
    }
}

/// Replays the explained execution with `corrected` parameters, and returns the peer and event of the first
/// activation that behaves differently. Used to test explanations.
pub fn first_difference(subject: &Subject, settings: &Settings, corrected: Parameters) -> Option<(u32, EventId)> {
    let corrected = Settings { parameters: corrected, ..settings.clone() };
    let result = catch_panics(|| {
        let explainer = Explainer::new(subject, settings, &|| false, &|| false)?;
        let steps = Analysis::new(&explainer)?.into_explained_steps();
        Ok(explainer.first_differing_step(&steps, settings, &corrected))
    });
    let Ok(Some(step)) = result else { return None };
    Some((step.peer, step.event))
}

/// Turns a panic outside of the protocol's handlers into an error.
fn catch_panics<T>(work: impl FnOnce() -> Result<T, ExplainError>) -> Result<T, ExplainError> {
    guarded(|| Ok(work()))?
}

/// Returns the explanation of a failed scenario. Its violation has the interleaving, so nothing needs to run again.
fn of_scenario(report: &Report, names: &Names) -> Option<Explanation> {
    let mut lines = report.unserializable()?.lines().map(String::from);
    let mut explanation = Explanation::default();
    explanation.headline = lines.next()?;
    explanation.names = names.clone();
    explanation.interleaving = lines.skip_while(String::is_empty).collect();
    Some(explanation)
}

/// Returns an explanation that only names the failure, and says why it has no more.
fn unexplained(report: &Report, names: Names, error: &ExplainError) -> Explanation {
    let mut explanation = Explanation::default();
    explanation.headline = wording::headline(report, &names, story::SERVICE);
    explanation.names = names;
    explanation.remarks.push(format!("The run could not be explained: {error}"));
    explanation.advice.clone_from(&explanation.remarks);
    explanation
}

/// Explains one failing run. Its plan is concrete and sorted by time, so plan and timeline indices are the same.
struct Explainer<'a> {
    subject: &'a Subject,
    /// The run's settings, with the calls of the final reads as requests.
    settings: Settings,
    /// The settings for runs with other faults. Their final reads differ, so this plan does not list those calls.
    concrete: Settings,
    report: Report,
    /// What the simulated Linux has ignored or declined in the run.
    omitted: Vec<String>,
    /// Ends the runs that an explanation can do without.
    is_cancelled: &'a dyn Fn() -> bool,
    /// Ends all runs.
    is_late: &'a dyn Fn() -> bool,
}

impl Explainer<'_> {
    /// Analyzes the run, and writes each part of its explanation.
    fn explain(&self) -> Result<Explanation, ExplainError> {
        if let Some(explanation) = of_scenario(&self.report, &Names::default()) {
            return Ok(explanation);
        }
        let analysis = Analysis::new(self)?;
        let harms = harm::Harms::new(&analysis);
        let selection = analysis.select(&harms);
        let whole = &analysis.whole;

        let mut explanation = Explanation::default();
        explanation.names.clone_from(&whole.facts.names);
        list_steps(&analysis, &selection, &mut explanation);
        story::tell(&analysis, &harms, &selection, &mut explanation);

        if let (Some(interleaving), Some(passages)) = (&self.subject.interleaving, &whole.journal.passages)
            && !whole.facts.operations.is_empty()
            && !self.never_recovers()
        {
            explanation.interleaving = interleaving(passages);
        }

        let has_no_other_clue = self.is_at_end() && analysis.reduced.is_none() && whole.facts.operations.is_empty();
        if self.never_recovers() || has_no_other_clue {
            explanation.cycle = self.cycle(whole, &selection.peers);
        }
        let own_files = self.own_files();
        explanation.advice = self.advice(whole, own_files.is_some());
        if let Some(own_files) = own_files {
            let failed = self.report.violations.first().map_or(0, |violation| violation.peer);
            own_files.take_blame(failed, &whole.facts.names, &mut explanation);
        }
        explanation.remarks.extend_from_slice(&explanation.advice);
        explanation.peers = peers_to_show(&selection);
        states::add_final_states(whole, &mut explanation);
        Ok(explanation)
    }

    /// Describes the steps that repeat at the end. If `whole` lacks the last steps, that takes another run.
    fn cycle(&self, whole: &Recorded, named: &BTreeSet<u32>) -> Vec<String> {
        let count = whole.journal.count;
        let ending;
        let run = if count > whole.journal.window.end {
            let window = count.saturating_sub(END_STEPS)..count;
            let Ok(recorded) = self.record(&self.settings, window, self.end(), Depth::Details) else {
                return Vec::new();
            };
            ending = recorded;
            &ending
        } else {
            whole
        };
        routine::cycle(run, &self.candidates(&run.journal, named), named, self.end())
    }

    /// Returns the service whose own files are to blame, if there is one.
    fn own_files(&self) -> Option<OwnFiles> {
        let is_service = |host| (self.subject.traits_of)(host).is_service;
        OwnFiles::find(self.subject, &self.concrete, &self.report, &is_service, self.is_late)
    }

    /// Returns the reasons to doubt that the program is to blame.
    fn advice(&self, whole: &Recorded, blames_files: bool) -> Vec<String> {
        let mut advice = Vec::new();
        if !blames_files {
            advice.extend(self.remark_on_power_cuts());
            advice.extend(self.remark_on_stress());
        }
        if !self.omitted.is_empty() {
            advice.push(format!("Before the failure, the simulated Linux {}.", self.omitted.join(", ")));
        }
        if whole.report.digest != self.report.digest {
            advice.push(RUNS_DIFFER.into());
        }
        advice
    }

    /// Replays `steps` with two settings, and returns the first step that has other details in the second replay.
    fn first_differing_step(&self, steps: &[Step], one: &Settings, other: &Settings) -> Option<Step> {
        let one = self.replay(one, steps, Matching::Exact, Depth::Details)?;
        let other = self.replay(other, steps, Matching::Exact, Depth::Details)?;
        steps.iter().find(|step| one.journal.details.get(&step.id) != other.journal.details.get(&step.id)).copied()
    }

    fn has_machines(&self) -> bool {
        self.subject.hides_idle_steps
    }

    /// Whether the failure was detected only at the end of the run.
    fn is_at_end(&self) -> bool {
        match self.report.violations.first() {
            Some(violation) => violation.event.is_none(),
            None => self.report.outcome == Outcome::TimeLimit,
        }
    }

    /// Whether an assertion of a program has failed.
    fn is_failed_assertion(&self) -> bool {
        matches!(self.report.symptom(), Symptom::Assertion { .. })
    }

    /// Whether a service has not become healthy again after the faults.
    fn stays_unhealthy(&self) -> bool {
        matches!(self.report.symptom(), Symptom::Unrecovered { .. })
    }

    /// Whether the clients get no answers any more after the faults.
    fn never_recovers(&self) -> bool {
        self.report.violations.first().is_some_and(|violation| violation.property == RECOVERS)
    }

    /// Returns the time at which the failing run ends.
    fn end(&self) -> u64 {
        nanos(self.report.virtual_time)
    }

    /// Returns the entry of the plan that a step applies, or `None` for an activation.
    fn fault(&self, step: &Step) -> Option<&Fault> {
        let Input::Fault(index) = step.input else { return None };
        Some(&self.settings.plan.faults.get(index)?.fault)
    }

    /// Returns the numbers of the selected peers in this run.
    fn resolve(&self, peers: &Peers) -> Vec<u32> {
        peers.resolve(self.settings.seed, self.settings.peers)
    }
}

/// Fills in the list of steps, with its heading and the remarks on it.
fn list_steps(analysis: &Analysis<'_>, selection: &Selection, explanation: &mut Explanation) {
    let whole = &analysis.whole;
    let shown = &selection.steps;
    let passing_output = analysis.cause.passing.as_ref().map(|run| &run.facts.output);

    explanation.is_sufficient = selection.is_sufficient;
    explanation.method = heading(analysis, selection);
    explanation.steps = shown.iter().map(|step| narrate::in_list(whole, passing_output, shown, step)).collect();
    if let Some(decisive) = selection.decisive {
        explanation.turning_step = shown.iter().position(|step| step.id == decisive.id);
    }

    if analysis.is_partial() {
        let part = if analysis.window.start == 0 { "first" } else { "last" };
        explanation.remarks.push(format!("Only the {part} {} steps were considered.", analysis.window.len()));
    }
    if !selection.folded.is_empty() {
        explanation.remarks.push(format!("Folded: {}.", selection.folded.join(", and ")));
    }
    if shown.iter().any(|step| narrate::has_marks(whole, passing_output, step)) {
        explanation
            .remarks
            .push("! marks a line that the same peer does not log in a passing run, even with other numbers.".into());
    }
}

/// Returns the line above the list of steps, which says how they were chosen.
fn heading(analysis: &Analysis<'_>, selection: &Selection) -> String {
    let total = analysis.whole.journal.count;
    let shown = selection.steps.len();
    if selection.is_complete && !analysis.is_partial() {
        return "The run's steps:".into();
    }
    if analysis.reduced.is_none() {
        return format!("The {shown} most notable of the run's {total} steps:");
    }
    let sufficient = selection.count_before_folding.max(shown);
    let claim = format!("{sufficient} of the run's {total} steps suffice for the same violation");
    if selection.is_sufficient && selection.folded.is_empty() {
        format!("{claim}:")
    } else {
        format!("{claim}. The {shown} most notable:")
    }
}

/// Returns the peers whose final states are shown: those that the failure involves, then those of the latest steps.
fn peers_to_show(selection: &Selection) -> Vec<u32> {
    let of_steps = selection.steps.iter().rev().filter(|step| step.is_activation()).map(|step| step.peer);
    let mut peers = BTreeSet::new();
    for peer in selection.peers.iter().copied().chain(of_steps) {
        if peers.len() < PEERS_MAX {
            peers.insert(peer);
        }
    }
    peers.into_iter().collect()
}
