//! Tells a run that a bug keeps from ending from one that its experiment gives no chance to end, and a program's own
//! crash from one that a breakpoint causes.

use std::time::Duration;

use rumormill_core::facts::{COMMANDS_ENDED, Site};
use rumormill_core::plan::words::span;
use rumormill_core::plan::{Fault, SiteKind, Strike, Timed};
use rumormill_core::{Instant, Outcome};
use rumormill_experiment::{Experiment, Problem};
use rumormill_sim::Settings;
use rumormill_sim::search::without_faults;
use rumormill_trace::RunFile;

use super::registry::Checked;
use super::replay::settings_of;
use super::{Runnable, Workbench};

impl Workbench {
    /// Returns the experiment's mistake, if that is why a simulation has not finished.
    #[must_use]
    pub fn mistake_of(&self, experiment: &Experiment, run: &RunFile) -> Option<Problem> {
        if matches!(run.outcome?, Outcome::Failed | Outcome::Violated)
            && run.plan.faults.iter().any(is_at_function)
            && let Some(problem) =
                visible_breakpoint(&*self.protocol_of(experiment).ok()?, &settings_of(run, 1), &run.checks)
        {
            return Some(problem);
        }
        let violated = run.violations.first().map(|violation| &*violation.property);
        (is_unfinished(run.outcome?, violated) && run.digest.is_some()).then_some(())?;
        let has_commands = run.targets.get(COMMANDS_ENDED).is_some_and(|target| target.met < target.peers);
        (has_commands || run.targets.is_empty()).then_some(())?;
        mistake(experiment, &*self.protocol_of(experiment).ok()?, &settings_of(run, 1))
    }
}

/// Whether all that is wrong with a run is that it had work left at its end. `violated` is its first violation.
pub(super) fn is_unfinished(outcome: Outcome, violated: Option<&str>) -> bool {
    outcome == Outcome::TimeLimit || violated == Some("done_means_targets_met")
}

/// Returns the mistake in the settings of such a run. Only what happens without faults too is a mistake.
pub(super) fn mistake(experiment: &Experiment, protocol: &dyn Runnable, settings: &Settings) -> Option<Problem> {
    (protocol.may_have_machines() || !experiment.declares_stop()).then_some(())?;
    let mut calm = protocol.simulate(&settings.parameters, without_faults(settings), None).ok()?;
    let outcome = calm.run_until(Instant::MAX).filter(|outcome| *outcome != Outcome::Failed)?;
    let (report, limit) = (calm.report(), span(settings.time_limit));
    if report.targets.get(COMMANDS_ENDED).is_some_and(|target| target.met < target.peers) {
        let message =
            format!("a command of the plan is still running at the time limit of {limit}, even without faults");
        let remedy = "let it end sooner, or allow more time with stop = targets_met(within = \"10m\")";
        return Some(Problem::field("experiment", message).next(remedy));
    }
    let last_entry = settings.plan.faults.iter().map(|timed| timed.at).max().unwrap_or_default();
    if outcome == Outcome::TimeLimit && protocol.may_have_machines() && last_entry > settings.time_limit {
        let message = format!("its plan lasts until {}, which is after the time limit of {limit}", span(last_entry));
        let remedy = "allow more time with stop = targets_met(within = \"10m\")";
        return Some(Problem::field("experiment", message).next(remedy));
    }
    (outcome == Outcome::TimeLimit && report.done == 0 && report.targets.is_empty() && !experiment.declares_stop())
        .then(|| {
            let message = format!("it has no stop rule, and no peer is done within {limit}, even without faults");
            let remedy =
                "if the protocol runs forever, add stop = time_limit(\"10s\"); otherwise call done in each peer";
            Problem::field("experiment", message).next(remedy)
        })
}

fn is_at_function(timed: &Timed) -> bool {
    let Fault::Strike { site, .. } = &timed.fault else { return false };
    Site::parse(site).is_some_and(|site| site.kind() == SiteKind::Function)
}

/// Returns a problem if a run fails for having breakpoints, even when the faults at them do nothing.
pub(super) fn visible_breakpoint(protocol: &dyn Runnable, settings: &Settings, checks: &[String]) -> Option<Problem> {
    if protocol.hides_breakpoints() || !settings.plan.faults.iter().any(is_at_function) {
        return None;
    }
    let mut without = settings.clone();
    without.plan.faults.retain(|timed| !is_at_function(timed));
    let mut harmless = settings.clone();
    for timed in harmless.plan.faults.iter_mut().filter(|timed| is_at_function(timed)) {
        if let Fault::Strike { strike, .. } = &mut timed.fault {
            *strike = Strike::Slow(Duration::from_nanos(1));
        }
    }
    let outcome_of = |variant| {
        let checked = Checked { names: checks, exactly_from: None };
        protocol.simulate_checked(&settings.parameters, variant, None, checked).ok()?.run_until(Instant::MAX)
    };
    (outcome_of(harmless)? != Outcome::Completed && outcome_of(without)? == Outcome::Completed).then(|| {
        let message = "a program fails as soon as a function of it has a breakpoint, which this machine cannot hide";
        let remedy = "remove the faults at functions, or use a machine with protection keys (pku in /proc/cpuinfo)";
        Problem::field("experiment", message).next(remedy)
    })
}
