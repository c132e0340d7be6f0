//! Finds the moment that decides a failure.
//!
//! A *neighbour* is a run that branches off at some moment, with no further faults and another timing. The share of the
//! neighbours that still fail rises over the run, and the step at which this curve jumps decides the failure.
//! Antithesis's causality analysis does the same.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::explanation::Share;
use rumormill_core::facts::Symptom;
use rumormill_core::plan::{Fault, Plan, Timed};
use rumormill_core::time::nanos;
use rumormill_core::{Instant, Outcome};
use rumormill_sim::engine::Control;
use rumormill_sim::recoveries::{is_input, is_recovery, remove_redundant_recoveries};
use rumormill_sim::subject::variation::{fails_like, finish, retimed};
use rumormill_sim::subject::{Purpose, guarded};
use rumormill_sim::{Report, Settings};

use super::journal::{Input, Step};
use super::narrate::seconds;
use super::runs::Depth;
use super::{Explainer, Recorded};

/// The bounds of the number of neighbours at each moment.
const RUNS_MIN: u64 = 3;
const RUNS_MAX: u64 = 24;

/// The number of moments for which the budget is planned.
const PLANNED_MOMENTS: u64 = 24;

/// The number of evenly spread moments at which a cheap run is measured first, to draw the curve.
const SPREAD_MOMENTS: usize = 10;

/// The number of moments that hosts get even beyond the budget.
const HOST_MOMENTS_MIN: usize = 4;

/// The least rise between two steps that counts as a jump.
const JUMP_MIN: f64 = 0.3;

/// The same if each moment has few neighbours, which can only show a large rise.
const JUMP_MIN_OF_FEW_RUNS: f64 = 0.6;

/// The result of the measurement.
#[derive(Default)]
pub(super) struct Cause {
    /// The share of failing neighbours at each measured moment.
    pub curve: Vec<Share>,
    /// The steepest rise of the curve.
    pub rise: Option<Rise>,
    /// The step at which that rise happens, if it is a jump at a single step.
    pub step: Option<Step>,
    /// A passing neighbour from just before the rise.
    pub passing: Option<Recorded>,
    /// Whether the time ran out during the measurement.
    is_cut_short: bool,
}

/// The step with which the sentence on the cause begins, and its description.
pub(super) struct Lead {
    pub step: Step,
    pub text: String,
}

/// The shares of failing neighbours at two consecutive measured moments.
#[derive(Clone, Copy)]
pub(super) struct Rise {
    pub before: Share,
    pub after: Share,
}

/// Measures the cause. `steps` are those that may be the cause, and `end` is the time at which the failure shows.
pub(super) fn find(explainer: &Explainer<'_>, whole: &Recorded, steps: &[Step], end: u64) -> Cause {
    // Each neighbour of a hang would wait for a timeout in real time.
    if matches!(explainer.report.symptom(), Symptom::Hang) {
        return Cause::default();
    }
    let mut curve = Curve::new(explainer, whole, steps, end);
    curve.measure_all();
    curve.conclude(whole)
}

/// The state of the measurement. A moment is identified by its index in `moments`.
struct Curve<'a> {
    explainer: &'a Explainer<'a>,
    /// The moments at which neighbours can branch off: the start, before any fault, and then one for each instant. An
    /// instant is represented by its fault, or else by its last step.
    moments: Vec<Step>,
    faults: Vec<AppliedFault<'a>>,
    measured: BTreeMap<usize, Measured>,
    /// The number of neighbours at each moment.
    runs: u64,
    /// What is left of the budget.
    budget: u64,
    is_cut_short: bool,
}

/// An adverse fault that has happened.
struct AppliedFault<'a> {
    /// The step in which it has happened. That can be later than planned, because a strike waits for its site.
    step: Step,
    entry: &'a Timed,
}

/// A moment that has been measured.
struct Measured {
    share: Share,
    /// The first of its neighbours that passes.
    passing: Option<Settings>,
}

/// The result of running one neighbour.
struct NeighbourRun {
    /// The report, unless the run was interrupted or had too many events.
    report: Option<Report>,
    cost: u64,
}

/// Two moments with no measured one between them.
#[derive(Clone, Copy)]
struct Interval {
    before: usize,
    after: usize,
}

impl<'a> Curve<'a> {
    fn new(explainer: &'a Explainer<'a>, whole: &Recorded, steps: &[Step], end: u64) -> Self {
        let subject = explainer.subject;
        let plan = &explainer.settings.plan;
        let faults = applied_faults(plan, &whole.journal.steps);

        let ready = plan.faults.iter().find(|timed| matches!(timed.fault, Fault::AwaitReady { .. }));
        let start = ready.map_or(0, |ready| nanos(ready.at).saturating_sub(1));
        let activations = steps.iter().filter(|step| step.is_activation() && step.time > start);
        let mut by_time = BTreeMap::new();
        for step in activations.chain(faults.iter().map(|fault| &fault.step)) {
            if (start..=end).contains(&step.time) {
                by_time.insert(step.time, *step);
            }
        }
        let mut moments = vec![Step { time: start, ..whole.journal.steps[0] }];
        moments.extend(by_time.into_values());

        let budget = subject.shrink_budget / if subject.reuses_work() { 16 } else { 8 };
        let cost_of_run = (subject.cost)(&explainer.report).max(1);
        let runs = (budget / PLANNED_MOMENTS / cost_of_run).clamp(RUNS_MIN, RUNS_MAX);
        Self { explainer, moments, faults, measured: BTreeMap::new(), runs, budget, is_cut_short: false }
    }

    /// Measures some evenly spread moments, and then bisects the steepest rise until it spans a single step.
    fn measure_all(&mut self) {
        let last = self.moments.len() - 1;
        let spread = if self.runs > RUNS_MIN { SPREAD_MOMENTS } else { 1 };
        for part in 0..spread {
            if !self.measure(part * last / spread) {
                return;
            }
        }
        while let Some(moment) = self.next_moment() {
            if !self.measure(moment) {
                return;
            }
        }
    }

    /// Runs the neighbours of a moment. Returns false if that gives no result, as when the budget or the time is spent.
    fn measure(&mut self, moment: usize) -> bool {
        if self.measured.contains_key(&moment) {
            return true;
        }
        let may_exceed_budget = self.explainer.subject.reuses_work() && self.measured.len() < HOST_MOMENTS_MIN;
        if self.budget == 0 && !may_exceed_budget {
            return false;
        }

        let mut measured = Measured { share: Share::default(), passing: None };
        measured.share.time = Instant::from_nanos(self.moments[moment].time);
        for number in 1..=self.runs as u32 {
            if self.check_cancellation() {
                return false;
            }
            let settings = self.neighbour(moment, number);
            let Some(run) = self.run(&settings) else { return false };
            self.budget = self.budget.saturating_sub(run.cost);
            if self.check_cancellation() {
                return false;
            }
            let Some(report) = run.report else { continue };
            measured.share.runs += 1;
            measured.share.failures += u32::from(fails_like(&report, &self.explainer.report));
            if measured.passing.is_none() && report.outcome == Outcome::Completed {
                measured.passing = Some(settings);
            }
        }
        if measured.share.runs == 0 {
            return false;
        }
        self.measured.insert(moment, measured);
        true
    }

    /// Returns whether the measurement is cancelled, and notes that for the result.
    fn check_cancellation(&mut self) -> bool {
        self.is_cut_short = (self.explainer.is_cancelled)();
        self.is_cut_short
    }

    /// Returns the settings of a neighbour that has all steps up to a moment.
    fn neighbour(&self, moment: usize, number: u32) -> Settings {
        let time = self.moments[moment].time;
        let mut settings = self.explainer.concrete.clone();
        settings
            .plan
            .faults
            .retain(|timed| !is_adverse(&timed.fault) || (moment > 0 && self.has_happened(timed, time)));
        remove_redundant_recoveries(&mut settings);
        settings.plan = retimed(settings.plan, Duration::from_nanos(time + 1), number);
        settings
    }

    fn has_happened(&self, entry: &Timed, time: u64) -> bool {
        self.faults.iter().any(|fault| fault.step.time <= time && fault.entry == entry)
    }

    /// Runs a neighbour. Returns `None` if it cannot start, or panics outside of the handlers.
    fn run(&self, settings: &Settings) -> Option<NeighbourRun> {
        let Explainer { subject, report: original, is_cancelled, .. } = self.explainer;
        let result = guarded(|| {
            let mut run = subject.start(settings, Purpose::Audit)?;
            let report = finish(&mut run, original.events, is_cancelled);
            Ok(NeighbourRun { report, cost: (subject.cost)(&run.report()) })
        });
        result.ok()
    }

    /// Returns the earliest interval in which the share rises most. Beyond the last moment, all runs count as failing.
    fn steepest(&self) -> Option<Interval> {
        let mut fractions: Vec<(usize, f64)> =
            self.measured.iter().map(|(&moment, measured)| (moment, measured.share.fraction())).collect();
        fractions.push((self.moments.len(), 1.0));

        let mut steepest = None;
        let mut greatest_rise = 0.0;
        for &[(before, low), (after, high)] in fractions.array_windows() {
            if high - low > greatest_rise {
                greatest_rise = high - low;
                steepest = Some(Interval { before, after });
            }
        }
        steepest
    }

    /// Bisects the steepest rise: at its faults, then just before the fault that ends it, and then at any step.
    fn next_moment(&self) -> Option<usize> {
        let Interval { before, after } = self.steepest()?;
        if after == before + 1 {
            return None;
        }
        let faults: Vec<usize> = (before + 1..after).filter(|&moment| self.is_fault(moment)).collect();
        if !faults.is_empty() {
            Some(faults[faults.len() / 2])
        } else if self.is_fault(after) {
            Some(after - 1)
        } else {
            Some(before.midpoint(after))
        }
    }

    fn is_fault(&self, moment: usize) -> bool {
        self.moments.get(moment).is_some_and(Step::is_fault)
    }

    /// Reads the cause from the measurements, and records a passing neighbour for comparison.
    fn conclude(self, whole: &Recorded) -> Cause {
        let mut cause = Cause {
            curve: self.measured.values().map(|measured| measured.share).collect(),
            is_cut_short: self.is_cut_short,
            ..Cause::default()
        };
        let Some(Interval { before, after }) = self.steepest() else { return cause };
        let low = &self.measured[&before];
        if let Some(high) = self.measured.get(&after) {
            cause.rise = Some(Rise { before: low.share, after: high.share });
            let jump_min = if self.runs < RUNS_MAX / 2 { JUMP_MIN_OF_FEW_RUNS } else { JUMP_MIN };
            if after == before + 1 && high.share.fraction() - low.share.fraction() >= jump_min {
                cause.step = Some(self.moments[after]);
            }
        }
        if let Some(settings) = &low.passing {
            // The passing run can be far longer than the failing one, and every described step costs a view of a state.
            let window = 0..whole.journal.steps.len().max(self.explainer.described_max());
            cause.passing = self.explainer.record(settings, window, u64::MAX, Depth::Details).ok();
        }
        cause
    }
}

/// Whether an entry of a plan is a real fault, and neither part of the workload nor a recovery.
fn is_adverse(fault: &Fault) -> bool {
    !is_input(fault) && !is_recovery(fault)
}

fn applied_faults<'a>(plan: &'a Plan, steps: &[Step]) -> Vec<AppliedFault<'a>> {
    let mut faults = Vec::new();
    for &step in steps {
        if let Input::Fault(index) = step.input
            && let Some(entry) = plan.faults.get(index)
            && is_adverse(&entry.fault)
        {
            faults.push(AppliedFault { step, entry });
        }
    }
    faults
}

impl Cause {
    /// Names the cause, if a step leads it, and says what was measured.
    pub fn describe(&self, lead: Option<Lead>) -> String {
        let Some(Lead { step, text }) = lead else { return self.describe_without_step() };
        let cause = format!("Cause: at {}, {text}.", seconds(step.time));
        let Some(Rise { before, after }) = self.rise else { return cause };
        let (low, high) = (failures_of(before), failures_of(after));
        match self.step {
            Some(measured) if measured.id == step.id => {
                format!("{cause} Of the runs that branch off just before, {low} fail; just after, {high}.")
            }
            Some(measured) => format!(
                "{cause} Of the runs that branch off just before the {} at {}, {low} fail; just after, {high}.",
                if measured.is_fault() { "fault" } else { "step" },
                time_of(after)
            ),
            None => format!(
                "{cause} Of the runs that branch off at {}, {low} fail; at {}, {high}.",
                time_of(before),
                time_of(after)
            ),
        }
    }

    fn describe_without_step(&self) -> String {
        if let Some(&first) = self.curve.first()
            && 2 * first.failures > first.runs
        {
            return format!(
                "It needs no fault: {} other runs with the same operations at the same times fail too.",
                failures_of(first)
            );
        }
        if self.is_cut_short {
            return "The time was up before its cause was found.".into();
        }
        if let Some(Rise { before, after }) = self.rise {
            return format!(
                "No single step was found to decide it. Of the runs that branch off at {}, {} fail; at {}, {}.",
                time_of(before),
                failures_of(before),
                time_of(after),
                failures_of(after)
            );
        }
        match self.curve.last() {
            Some(&last) => format!(
                "No cause was found. Of the runs that branch off as late as {}, {} fail.",
                time_of(last),
                failures_of(last)
            ),
            None => "The cause was not measured: the run is too long for that.".into(),
        }
    }
}

fn time_of(share: Share) -> String {
    format!("{:.3} s", share.time.as_secs_f64())
}

fn failures_of(share: Share) -> String {
    format!("{} of {}", share.failures, share.runs)
}
