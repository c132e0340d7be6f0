//! Finds the moment that decides a failure.
//!
//! Neighbours branch off at several moments, with no further faults and another timing. The share of them that still
//! fail rises over the run, and the step at which it jumps is the cause. Antithesis's causality analysis does the same.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::explanation::Share;
use rumormill_core::facts::Symptom;
use rumormill_core::plan::{Fault, Timed};
use rumormill_core::time::nanos;
use rumormill_core::{Instant, Outcome};

use super::journal::{Input, Step};
use super::{Explainer, Recorded};
use crate::Settings;
use crate::engine::Control;
use crate::recoveries::{is_input, is_recovery, remove_redundant_recoveries};
use crate::search::neighbours::{fails_like, finish, retimed};
use crate::search::subject::{Purpose, guarded};

/// The bounds of the number of neighbours at each moment.
const RUNS: (u64, u64) = (3, 24);

/// The budget is planned for this many moments. A cheap run gets some that are evenly spread, to draw the curve.
const MOMENTS: u64 = 24;
const SPREAD_MAX: usize = 10;

/// Hosts get this many moments, however long their run is.
const MOMENTS_MIN: usize = 4;

/// A smaller rise between two steps is no jump. Few runs can only show a large one.
const JUMP_MIN: f64 = 0.3;
const JUMP_OF_FEW: f64 = 0.6;

#[derive(Default)]
pub(super) struct Cause {
    pub curve: Vec<Share>,
    /// The step at which the curve jumps, if it does, with the shares before and after it.
    pub jump: Option<(Step, [Share; 2])>,
    /// The two moments between which it rises most.
    pub rise: Option<[Share; 2]>,
    /// A passing neighbour from just before that.
    pub passing: Option<Recorded>,
    /// Whether the time has ended its measurement.
    is_cut_short: bool,
}

/// A moment that has been measured, and one of its neighbours that passes.
struct Measured {
    share: Share,
    passing: Option<Settings>,
}

struct Curve<'a> {
    explainer: &'a Explainer<'a>,
    /// The start, before any fault. Then the last step of each instant, or its fault.
    moments: Vec<Step>,
    /// Each fault that has happened, with the time at which it did. A strike waits for its site.
    faults: Vec<(u64, &'a Timed)>,
    measured: BTreeMap<usize, Measured>,
    runs: u32,
    budget: u64,
    is_cut_short: bool,
}

fn is_adverse(fault: &Fault) -> bool {
    !is_input(fault) && !is_recovery(fault)
}

/// `steps` are those that may be the cause, and `end` is the time at which the failure shows.
pub(super) fn find(explainer: &Explainer<'_>, whole: &Recorded, steps: &[Step], end: u64) -> Cause {
    // Each such run would wait for a timeout in real time.
    if matches!(explainer.report.symptom(), Symptom::Hang) {
        return Cause::default();
    }
    let subject = explainer.subject;
    let plan = &explainer.settings.plan;
    let entry = |step: &Step| if let Input::Fault(index) = step.input { plan.faults.get(index) } else { None };
    let fault_steps = whole.journal.steps.iter().filter(|step| entry(step).is_some_and(|it| is_adverse(&it.fault)));
    let ready = plan.faults.iter().find(|timed| matches!(timed.fault, Fault::AwaitReady { .. }));
    let start = ready.map_or(0, |ready| nanos(ready.at).saturating_sub(1));
    let later = steps.iter().filter(|step| step.peer > 0 && start < step.time).chain(fault_steps.clone());
    let later = later.filter(|step| (start..=end).contains(&step.time)).map(|step| (step.time, *step));
    let before_all = Step { time: start, ..whole.journal.steps[0] };

    let budget = subject.shrink_budget / if subject.reuses_work() { 16 } else { 8 };
    let runs = (budget / MOMENTS / (subject.cost)(&explainer.report).max(1)).clamp(RUNS.0, RUNS.1);
    let mut curve = Curve {
        explainer,
        moments: [before_all].into_iter().chain(BTreeMap::from_iter(later).into_values()).collect(),
        faults: fault_steps.filter_map(|step| Some((step.time, entry(step)?))).collect(),
        measured: BTreeMap::new(),
        runs: runs as u32,
        budget,
        is_cut_short: false,
    };
    let last = curve.moments.len() - 1;
    let spread = if runs > RUNS.0 { SPREAD_MAX } else { 1 };
    let first_moments = (0..spread).map(|part| part * last / spread);
    if first_moments.into_iter().all(|index| curve.measure(index)) {
        while curve.next_moment().is_some_and(|index| curve.measure(index)) {}
    }
    curve.conclude(whole)
}

impl Curve<'_> {
    /// Returns a neighbour that has all steps up to a moment.
    fn neighbour(&self, moment: usize, number: u32) -> Settings {
        let time = self.moments[moment].time;
        let mut settings = self.explainer.concrete.clone();
        let has_happened = |timed: &Timed| self.faults.iter().any(|(when, fault)| *when <= time && *fault == timed);
        settings.plan.faults.retain(|timed| !is_adverse(&timed.fault) || moment > 0 && has_happened(timed));
        remove_redundant_recoveries(&mut settings);
        Settings { plan: retimed(settings.plan.clone(), Duration::from_nanos(time + 1), number), ..settings }
    }

    /// Returns false if the budget or the time is spent.
    fn measure(&mut self, index: usize) -> bool {
        let Explainer { subject, report: original, is_cancelled, .. } = self.explainer;
        if self.measured.contains_key(&index) {
            return true;
        } else if self.budget == 0 && (!subject.reuses_work() || self.measured.len() >= MOMENTS_MIN) {
            return false;
        }
        let time = self.moments[index].time;
        let mut measured = Measured { share: Share::default(), passing: None };
        measured.share.time = Instant::from_nanos(time);
        for number in 1..=self.runs {
            self.is_cut_short = is_cancelled();
            if self.is_cut_short {
                return false;
            }
            let settings = self.neighbour(index, number);
            let run = guarded(|| {
                let mut run = subject.start(&settings, Purpose::Audit)?;
                Ok((finish(&mut run, original.events, is_cancelled), (subject.cost)(&run.report())))
            });
            let Ok((report, cost)) = run else { return false };
            self.budget = self.budget.saturating_sub(cost);
            self.is_cut_short = is_cancelled();
            if self.is_cut_short {
                return false;
            }
            let Some(report) = report else { continue };
            measured.share.runs += 1;
            measured.share.failures += u32::from(fails_like(&report, original));
            measured.passing = measured.passing.or((report.outcome == Outcome::Completed).then_some(settings));
        }
        let has_runs = measured.share.runs > 0;
        self.measured.extend(has_runs.then_some((index, measured)));
        has_runs
    }

    /// Returns the two measured moments between which the share rises most. Beyond the last moment, the run has failed.
    fn steepest(&self) -> Option<(usize, usize)> {
        let shares = self.measured.iter().map(|(index, measured)| (*index, measured.share.fraction()));
        let shares = Vec::from_iter(shares.chain([(self.moments.len(), 1.0)]));
        let rises = shares.windows(2).map(|pair| (pair[1].1 - pair[0].1, (pair[0].0, pair[1].0)));
        rises.rev().max_by(|one, other| one.0.total_cmp(&other.0)).filter(|(rise, _)| *rise > 0.0).map(|(_, ends)| ends)
    }

    /// Bisects the steepest rise: at its faults, then just before the one that ends it, and then at any step.
    fn next_moment(&self) -> Option<usize> {
        let (before, after) = self.steepest().filter(|(before, after)| after - before > 1)?;
        let is_fault = |index: &usize| self.moments.get(*index).is_some_and(|step| step.peer == 0);
        let faults = Vec::from_iter((before + 1..after).filter(is_fault));
        let otherwise = if is_fault(&after) { after - 1 } else { before.midpoint(after) };
        Some(faults.get(faults.len() / 2).copied().unwrap_or(otherwise))
    }

    fn conclude(mut self, whole: &Recorded) -> Cause {
        let mut cause = Cause {
            curve: self.measured.values().map(|it| it.share).collect(),
            is_cut_short: self.is_cut_short,
            ..Cause::default()
        };
        let Some((before, after)) = self.steepest() else { return cause };
        let share = |index: usize| self.measured.get(&index).map(|measured| measured.share);
        cause.rise = share(before).zip(share(after)).map(Into::into);
        let least = if u64::from(self.runs) < RUNS.1 / 2 { JUMP_OF_FEW } else { JUMP_MIN };
        let jump = cause.rise.filter(|[low, high]| after == before + 1 && high.fraction() - low.fraction() >= least);
        cause.jump = jump.map(|shares| (self.moments[after], shares));
        let passing = self.measured.remove(&before).and_then(|measured| measured.passing);
        let record = |settings| self.explainer.record(&settings, 0..whole.journal.window.len(), u64::MAX, true).ok();
        cause.passing = passing.and_then(record);
        cause
    }
}

impl Cause {
    pub fn step(&self) -> Option<Step> {
        self.jump.map(|(step, _)| step)
    }

    /// Says in a sentence what was measured. `what` describes the step of the jump.
    pub fn describe(&self, what: Option<String>) -> String {
        let time = |share: &Share| format!("{:.3} s", share.time.as_secs_f64());
        let count = |share: &Share| format!("{} of {}", share.failures, share.runs);
        match (self.jump.zip(what), self.rise, self.curve.first()) {
            (Some(((_, [low, high]), what)), ..) => format!(
                "Cause: at {}, {what}. Of the runs that branch off just before, {} fail; just after, {}.",
                time(&high),
                count(&low),
                count(&high)
            ),
            (.., Some(first)) if 2 * first.failures > first.runs => {
                format!(
                    "It needs no fault: {} other runs with the same operations at the same times fail too.",
                    count(first)
                )
            }
            _ if self.is_cut_short => "The time was up before its cause was found.".into(),
            (_, Some([low, high]), _) => format!(
                "No single step was found to decide it. Of the runs that branch off at {}, {} fail; at {}, {}.",
                time(&low),
                count(&low),
                time(&high),
                count(&high)
            ),
            _ if let Some(last) = self.curve.last() => {
                format!(
                    "No cause was found. Of the runs that branch off as late as {}, {} fail.",
                    time(last),
                    count(last)
                )
            }
            _ => "The cause was not measured: the run is too long for that.".into(),
        }
    }
}
