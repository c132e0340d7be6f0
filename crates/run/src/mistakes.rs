//! Recognizes failures that are mistakes of the experiment, and not bugs of the system under test.
//!
//! There are two kinds: the experiment gives a run no chance to finish, or a program crashes only because a fault has
//! set a breakpoint in it. Both are recognized by running it again without the faults in question.

use std::time::Duration;

use rumormill_core::facts::{COMMANDS_ENDED, Site, SiteKind};
use rumormill_core::plan::words::span;
use rumormill_core::plan::{Fault, Strike, Timed};
use rumormill_core::{Instant, Outcome};
use rumormill_experiment::{Experiment, Problem};
use rumormill_sim::Settings;
use rumormill_sim::subject::liveness::without_faults;
use rumormill_trace::RunFile;

use super::registry::Checked;
use super::replay::settings_of;
use super::{Runnable, Workbench};

const RAISE_TIME_LIMIT: &str = "allow more time with stop = targets_met(within = \"10m\")";

impl Workbench {
    /// Returns the experiment's mistake, if that is why a simulation has failed or has not finished.
    #[must_use]
    pub fn mistake_of(&self, experiment: &Experiment, run: &RunFile) -> Option<Problem> {
        let outcome = run.outcome?;
        if matches!(outcome, Outcome::Failed | Outcome::Violated) && run.plan.faults.iter().any(is_at_function) {
            let protocol = self.protocol_of(experiment).ok()?;
            if let Some(problem) = visible_breakpoint(&*protocol, &settings_of(run, 1), &run.checks) {
                return Some(problem);
            }
        }
        let violated = run.violations.first().map(|violation| &*violation.property);
        let is_simulation = run.digest.is_some();
        if !is_simulation || !is_unfinished(outcome, violated) {
            return None;
        }
        // A run that misses only the protocol's own targets has found a bug.
        let has_running_command = run.targets.get(COMMANDS_ENDED).is_some_and(|target| target.met < target.peers);
        if !has_running_command && !run.targets.is_empty() {
            return None;
        }
        let protocol = self.protocol_of(experiment).ok()?;
        mistake(experiment, &*protocol, &settings_of(run, 1))
    }
}

/// Whether all that is wrong with a run is that it had work left at its end. `violated` is its first violation.
pub(super) fn is_unfinished(outcome: Outcome, violated: Option<&str>) -> bool {
    outcome == Outcome::TimeLimit || violated == Some("done_means_targets_met")
}

/// Returns the mistake in the settings of an [unfinished](is_unfinished) run. There is one only if the run does not
/// finish without its faults either.
pub(super) fn mistake(experiment: &Experiment, protocol: &dyn Runnable, settings: &Settings) -> Option<Problem> {
    if !protocol.may_have_machines() && experiment.declares_stop() {
        return None;
    }
    let mut faultless = protocol.simulate(&settings.parameters, without_faults(settings), None).ok()?;
    let outcome = faultless.run_until(Instant::MAX)?;
    if outcome == Outcome::Failed {
        return None;
    }
    let report = faultless.report();
    let limit = span(settings.time_limit);
    if report.targets.get(COMMANDS_ENDED).is_some_and(|target| target.met < target.peers) {
        let message =
            format!("a command of the plan is still running at the time limit of {limit}, even without faults");
        return Some(Problem::field("experiment", message).next(format!("let it end sooner, or {RAISE_TIME_LIMIT}")));
    }
    if outcome != Outcome::TimeLimit {
        return None;
    }
    let plan_end = settings.plan.faults.iter().map(|timed| timed.at).max().unwrap_or_default();
    if protocol.may_have_machines() && plan_end > settings.time_limit {
        let message = format!("its plan lasts until {}, which is after the time limit of {limit}", span(plan_end));
        return Some(Problem::field("experiment", message).next(RAISE_TIME_LIMIT));
    }
    if report.done == 0 && report.targets.is_empty() && !experiment.declares_stop() && !protocol.finishes() {
        let message = format!("it has no stop rule, and no peer is done within {limit}, even without faults");
        let remedy = "if the protocol runs forever, add stop = time_limit(\"10s\"); otherwise call done in each peer";
        return Some(Problem::field("experiment", message).next(remedy));
    }
    None
}

/// Whether a fault strikes when a program calls a function, which takes a breakpoint.
fn is_at_function(timed: &Timed) -> bool {
    let Fault::Strike { site, .. } = &timed.fault else { return false };
    Site::parse(site).is_some_and(|site| site.kind() == SiteKind::Function)
}

/// Returns a problem if breakpoints alone make a run fail: it fails when the faults at functions do nothing, and passes
/// when they are removed.
pub(super) fn visible_breakpoint(protocol: &dyn Runnable, settings: &Settings, checks: &[String]) -> Option<Problem> {
    if protocol.hides_breakpoints() || !settings.plan.faults.iter().any(is_at_function) {
        return None;
    }
    let mut with_idle_breakpoints = settings.clone();
    for timed in &mut with_idle_breakpoints.plan.faults {
        if is_at_function(timed)
            && let Fault::Strike { strike, .. } = &mut timed.fault
        {
            *strike = Strike::Slow(Duration::from_nanos(1));
        }
    }
    if outcome_of(protocol, &with_idle_breakpoints, checks)? == Outcome::Completed {
        return None;
    }
    let mut without_breakpoints = settings.clone();
    without_breakpoints.plan.faults.retain(|timed| !is_at_function(timed));
    if outcome_of(protocol, &without_breakpoints, checks)? != Outcome::Completed {
        return None;
    }
    let message = "a program fails as soon as a function of it has a breakpoint, which this machine cannot hide";
    let remedy = "remove the faults at functions, or use a machine with protection keys (pku in /proc/cpuinfo)";
    Some(Problem::field("experiment", message).next(remedy))
}

fn outcome_of(protocol: &dyn Runnable, settings: &Settings, checks: &[String]) -> Option<Outcome> {
    let checked = Checked { names: checks, exactly_from: None };
    let mut simulation = protocol.simulate_checked(&settings.parameters, settings.clone(), None, checked).ok()?;
    simulation.run_until(Instant::MAX)
}
