//! Cross-checks a verdict by a short search in the simulator, which shares neither the model nor its keys.
//!
//! The runs have only faults that the verdict covers, and no more than its budgets allow. A run counts until it has
//! fired more timers than the budget. So any violation shows that the model has missed something.

use std::cell::Cell;
use std::time::Duration;

use rumormill_core::plan::{DiskFate, Fault, FaultKind, Intercept, Messages, Nemesis, Plan, Timed};
use rumormill_core::property::{Rule, Violation};
use rumormill_core::time::nanos;
use rumormill_core::trace::{Event, Kind};
use rumormill_core::{Instant, Rng};
use rumormill_sim::draws::log_uniform;
use rumormill_sim::engine::Control;
use rumormill_sim::steering::one;
use rumormill_sim::subject::{Purpose, advance};
use rumormill_sim::{Report, Settings, StopRule};

use crate::ExhaustiveError;
use crate::faults::{self, Need};
use crate::model::{Model, SAMPLES};
use crate::timing::{after_about, confirm};
use crate::{Budgets, Check, ViolatingRun};
use crate::{Counterpath, Extent, Verdict};

/// The search ends after this many runs, or this many events in all.
const RUNS: u64 = 100;
const EVENTS_MAX: u64 = 20_000;

/// A run ends some time after this many events.
const RUN_EVENTS: u64 = 1_000;

/// One run in this many is repeated, to find handlers that are not deterministic.
const REPEAT_EVERY: u64 = 8;

/// The least time limit. A run goes on until it, so that `eventually` sees a final state.
const TIME_LIMIT: Duration = Duration::from_secs(3_600);

/// The drawn faults of a run fall within a period of at least this length.
const PERIOD_MIN: Duration = Duration::from_millis(50);

/// Runs the search, unless the verdict claims nothing. A violation replaces the verdict's claims.
pub(crate) fn run(
    check: &Check<'_>,
    model: &Model<'_>,
    verdict: &mut Verdict<ViolatingRun>,
) -> Result<(), ExhaustiveError> {
    if verdict.held.is_empty() {
        return Ok(());
    }
    let is_over = check.begin_step();
    let mut events = 0;
    for (number, extent) in (0..RUNS).zip(verdict.completed.clone().into_iter().cycle()) {
        let trial = Trial { check, model, extent: &extent, held: &verdict.held };
        let settings = settings(model, extent.budgets, number);
        let run = trial.run(&settings)?;
        if number % REPEAT_EVERY == 0 && trial.run(&settings)?.report.digest != run.report.digest {
            return Err(ExhaustiveError::Nondeterministic { seed: settings.seed });
        }
        verdict.cross_checks += 1;
        events += run.report.events;
        if let Some(violation) = trial.violation(&run)? {
            let found =
                trial.confirm(run, &violation).ok_or(ExhaustiveError::Nondeterministic { seed: settings.seed })?;
            refute(verdict, extent, violation, found);
            break;
        }
        if events > EVENTS_MAX || is_over() {
            break;
        }
    }
    Ok(())
}

fn refute(
    verdict: &mut Verdict<ViolatingRun>,
    extent: Extent,
    Violation { property, text, .. }: Violation,
    found: ViolatingRun,
) {
    let confirmed = found.report.violations.iter().find(|violation| violation.property == property);
    let text = confirmed.map_or(text, |violation| violation.text.clone());
    *verdict = Verdict {
        peers: verdict.peers,
        unfinished: Some((extent, "a violation".into())),
        limits: std::mem::take(&mut verdict.limits),
        gaps: std::mem::take(&mut verdict.gaps),
        cross_checks: verdict.cross_checks,
        is_found_by_cross_check: true,
        violation: Some(Counterpath { property, text, steps: Vec::new() }),
        counterexample: Some(found.into()),
        ..Verdict::default()
    };
}

/// Returns the settings of a run: the plan's faults that cost no budget, and random ones that stay within the budgets.
fn settings(model: &Model<'_>, budgets: Budgets, number: u64) -> Settings {
    let original = &model.settings;
    let mut rng = Rng::new(number);
    let last = original.plan.faults.iter().map(|timed| timed.at).max().unwrap_or_default();
    let period = Duration::from_nanos(log_uniform(&mut rng, nanos(PERIOD_MIN), nanos(last.max(40 * PERIOD_MIN))));
    let mut plan = Plan { churn: None, ..original.plan.clone() };
    plan.network.conditions.duplication = 0.0;
    plan.faults.retain_mut(|timed| reduce_to_free(model, &mut timed.fault));
    // The verdict covers these faults even if the plan has none.
    if number % 2 == 1 && !plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Nemesis(_))) {
        let covers_loss = model.is_lossy || model.eventual().is_empty();
        let mut nemesis = Nemesis::new(period);
        nemesis.kinds.retain(|&kind| Need::of_kind(kind).is_free(model));
        nemesis.kinds.retain(|kind| covers_loss || !matches!(kind, FaultKind::Loss | FaultKind::Partition));
        plan = plan.with_nemesis(nemesis);
    }
    plan.faults.extend(spend(model, budgets, period, &mut rng));
    let seed = original.seed.wrapping_add(number);
    let time_limit = original.time_limit.max(2 * period + TIME_LIMIT);
    Settings { seed, plan, time_limit, stop: StopRule::TimeLimit, ..original.clone() }
}

/// Removes from a fault what the model lacks or counts. Returns whether anything is left.
fn reduce_to_free(model: &Model<'_>, fault: &mut Fault) -> bool {
    match fault {
        Fault::Nemesis(nemesis) => {
            nemesis.kinds.retain(|&kind| Need::of_kind(kind).is_free(model));
            nemesis.requests.clear();
            !nemesis.kinds.is_empty()
        }
        Fault::Conditions(conditions) | Fault::Link { conditions: Some(conditions), .. } => {
            conditions.duplication = 0.0;
            true
        }
        _ => Need::of(fault).is_free(model),
    }
}

/// Draws all operations that the budgets allow, and some of the crashes and duplicates.
fn spend(model: &Model<'_>, budgets: Budgets, period: Duration, rng: &mut Rng) -> Vec<Timed> {
    let times = |rng: &mut Rng, count: u64| {
        let mut times = Vec::from_iter((0..count).map(|_| rng.between(Duration::from_nanos(1), period)));
        times.sort_unstable();
        times
    };
    let called = model.peers_that(|role| role.takes_calls);
    let crashing = model.peers_that(|role| role.may_crash);
    let mut faults = Vec::new();
    for (index, at) in (0..).zip(times(rng, budgets.operations.into())) {
        let call = rng.choose(&called).zip(model.draw(index, rng.below(SAMPLES as u64) as usize));
        faults.extend(call.map(|(&peer, text)| Timed { at, fault: Fault::Request { peers: one(peer), text } }));
    }
    // One peer is down at a time, which any nemesis allows.
    let crashes = rng.below(u64::from(budgets.crashes) + 1);
    for downtime in times(rng, 2 * crashes).chunks(2) {
        let Some(&peer) = rng.choose(&crashing) else { break };
        faults.push(Timed { at: downtime[0], fault: Fault::Crash { peers: one(peer) } });
        faults.push(Timed { at: downtime[1], fault: Fault::Restart { peers: one(peer), disk: DiskFate::Kept } });
    }
    let duplicates = rng.below(u64::from(budgets.duplicates) + 1);
    for at in times(rng, duplicates) {
        let messages = Messages { to: one(1 + rng.below(model.settings.peers.into()) as u32), ..Messages::ALL };
        let action = Intercept::DuplicateNext(rng.between(Duration::ZERO, period));
        faults.push(Timed { at, fault: Fault::Intercept { messages, action } });
    }
    faults
}

/// A claim that runs are to test.
struct Trial<'a> {
    check: &'a Check<'a>,
    model: &'a Model<'a>,
    extent: &'a Extent,
    held: &'a [String],
}

struct Run {
    /// Its settings, with a concrete plan.
    settings: Settings,
    report: Report,
    /// When it exceeded the budget of timeouts.
    exceeded_at: Option<Instant>,
}

impl Trial<'_> {
    fn run(&self, settings: &Settings) -> Result<Run, ExhaustiveError> {
        let exceeded_at = Cell::new(None);
        let is_too_long = after_about(RUN_EVENTS);
        let mut timeouts = 0;
        let mut count_timeouts = |event: &Event| {
            if event.kind == Kind::Timer {
                timeouts += 1;
            }
            if exceeded_at.get().is_none() && !self.extent.covers([timeouts, 0, 0, 0]) {
                exceeded_at.set(Some(event.time));
            }
        };
        let must_stop = || {
            // A child process sends its signs of life when it asks this.
            (self.check.is_cancelled)();
            exceeded_at.get().is_some() || is_too_long()
        };
        let mut engine = self.check.subject.start(settings, Purpose::Record)?;
        advance(&mut engine, Instant::MAX, &mut count_timeouts, &must_stop);
        let settings = Settings { plan: engine.concrete_plan(), ..settings.clone() };
        Ok(Run { settings, report: engine.report(), exceeded_at: exceeded_at.get() })
    }

    /// Returns a violation of the run that contradicts the claim.
    fn violation(&self, run: &Run) -> Result<Option<Violation>, ExhaustiveError> {
        run.report.check_accepted()?;
        // A peer that is down misses messages and requests, which wait for it in the model.
        let has_crashes = run.settings.plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Crash { .. }));
        let ends_in_final_state = !has_crashes && run.exceeded_at.is_none() && faults::lasting(self.model).is_empty();
        let first_of = |report: &Report| {
            let contradicts = |violation: &&Violation| {
                let is_claimed = violation.property == "no_panic" || self.held.contains(&violation.property);
                let is_within_budgets = run.exceeded_at.is_none_or(|time| violation.time < time);
                let is_due = ends_in_final_state || !self.model.eventual().contains(&&*violation.property);
                is_claimed && is_within_budgets && is_due && report.symptom_of(&violation.property).is_some()
            };
            report.violations.iter().find(contradicts).cloned()
        };
        match (first_of(&run.report), run.exceeded_at) {
            // A history is checked only at the end of a run, so this one must end before its last timeout.
            (None, Some(time)) if time.as_nanos() > 1 && self.model.has(|rule| matches!(rule, Rule::Trace(_))) => {
                let mut settings =
                    Settings { time_limit: Duration::from_nanos(time.as_nanos() - 1), ..run.settings.clone() };
                settings.plan.faults.retain(|timed| timed.at < settings.time_limit);
                Ok(first_of(&self.run(&settings)?.report))
            }
            (violation, _) => Ok(violation),
        }
    }

    /// Repeats a violation, if possible with the end that the user has chosen, so that a corrected protocol passes.
    fn confirm(&self, run: Run, violation: &Violation) -> Option<ViolatingRun> {
        let original = &self.model.settings;
        let last_fault = run.settings.plan.faults.iter().map(|timed| timed.at).max().unwrap_or_default();
        let usual =
            Settings { stop: original.stop, time_limit: original.time_limit + last_fault, ..run.settings.clone() };
        let is_eventual = self.model.eventual().contains(&&*violation.property);
        let candidates = if is_eventual { vec![run.settings] } else { vec![usual, run.settings] };
        candidates.into_iter().find_map(|settings| confirm(self.check, settings, &violation.property, EVENTS_MAX))
    }
}
