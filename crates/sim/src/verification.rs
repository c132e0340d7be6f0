//! Decides whether a saved failure is fixed. One pass proves little, since any change of the code shifts the timing.
//! So its neighbours run too, until so many have passed that the old rate would have shown.

use std::fmt;

use rumormill_core::Outcome;
use serde::Serialize;

use crate::search::neighbours::{Ending, Neighbourhood};
use crate::search::{Case, Counterexample, Subject};
use crate::{Report, Settings};

/// The confidence at which a failure counts as fixed, by default.
pub const CONFIDENCE: f64 = 0.99;

/// A change that only moves the timing is assumed to leave at least this part of a failure's rate.
const RATE_KEPT: f64 = 0.5;

/// Even a failure that was certain needs this many passes.
const RUNS_MIN: u32 = 20;

/// A failure without a rate gets this many. By the rule of three, they rule out a rate of 1 %.
const RUNS_WITHOUT_RATE: u32 = 300;

/// It gives up if none of so many neighbours has reached its events.
const MISSES_MAX: u32 = 100;

/// Besides the neighbours, at most so many seeds of the failure's search run, at twice their cost at most.
const SEEDS_MAX: u32 = 60;
const SEEDS_COST: u64 = 2;

/// What has become of a saved failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Status {
    /// It or a neighbour violates the same property.
    StillFails,
    /// One of them fails in another way.
    FailsOtherwise,
    /// Enough neighbours have passed.
    Fixed,
    /// None has failed, but that proves too little.
    CannotTell,
}

/// The result of [`Subject::verify`].
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Verification {
    /// The verdict.
    pub status: Status,
    /// How sure it is that the failure is gone, from 0 to 1.
    pub confidence: f64,
    /// The neighbours that were run.
    pub runs: u32,
    /// Those that have passed although their faults reached their events.
    pub passes: u32,
    /// The runs with new random faults, as in the search that has found the failure.
    pub seeds: u32,
    /// Whether the run that fails is one of those.
    pub has_new_faults: bool,
    /// How many neighbours failed when the failure was saved, and how many ran.
    pub saved_rate: Option<(u32, u32)>,
    /// Whether the failure was found while its hosts shared a process.
    #[serde(skip)]
    had_shared_globals: bool,
    /// The run that fails.
    #[serde(skip)]
    pub counterexample: Option<Box<Counterexample>>,
}

/// Returns the probability that one of so many runs fails, if `failures` of `runs` earlier ones have.
///
/// The rate is uncertain too. It has the distribution whose quantiles are Clopper and Pearson's lower bounds.
fn confidence((failures, runs): (u32, u32), passes: u32) -> f64 {
    const POINTS: u32 = 2_000;
    if failures == 0 || failures > runs {
        return 0.0;
    }
    let (failures, others) = (f64::from(failures), f64::from(runs - failures));
    // Beyond ten times the estimate, the density is negligible.
    let highest = (10.0 * failures / (failures + others)).min(1.0);
    let rates = (0..POINTS).map(|index| highest * (f64::from(index) + 0.5) / f64::from(POINTS));
    let log_density = |rate: f64| (failures - 1.0) * libm::log(rate) + others * libm::log(1.0 - rate);
    let peak = rates.clone().map(log_density).fold(f64::MIN, f64::max);
    let weight = |rate: f64| libm::exp(log_density(rate) - peak);
    let all_pass = |rate: f64| weight(rate) * libm::pow(1.0 - RATE_KEPT * rate, passes.into());
    1.0 - rates.clone().map(all_pass).sum::<f64>() / rates.map(weight).sum::<f64>()
}

/// Returns how many passes give a confidence.
fn passes_for(wanted: f64, rate: (u32, u32)) -> u32 {
    let (mut too_few, mut enough) = (RUNS_MIN - 1, u32::MAX);
    while enough - too_few > 1 {
        let middle = too_few.midpoint(enough);
        if confidence(rate, middle) >= wanted { enough = middle } else { too_few = middle }
    }
    enough
}

/// When verifying ends, unless a run fails.
pub struct Goal<'a> {
    /// The confidence that is enough.
    pub confidence: f64,
    /// Is told how many runs are done and how many are needed, and returns whether the time is up.
    pub is_over: &'a dyn Fn(u32, u32) -> bool,
}

impl Subject {
    /// Runs a saved failure with these settings, and then its neighbours.
    ///
    /// # Errors
    /// When the saved run itself cannot be run or judged.
    #[doc(hidden)]
    pub fn verify(&self, case: Option<&Case>, settings: &Settings, goal: &Goal<'_>) -> Result<Verification, String> {
        self.verify_within(case, settings, goal, u64::MAX)
    }

    /// Like [`Subject::verify`], with a limit on the cost of the runs.
    pub(crate) fn verify_within(
        &self,
        case: Option<&Case>,
        settings: &Settings,
        goal: &Goal<'_>,
        mut budget: u64,
    ) -> Result<Verification, String> {
        let saved = case.and_then(|case| case.neighbours.as_ref());
        let is_same = |report: &Report| case.is_none_or(|case| case.has_property_of(report));
        let saved_rate = saved.map(|saved| (saved.failures, saved.runs));
        let rate = saved_rate.filter(|(failures, _)| *failures > 0);
        let needed = rate.map_or(RUNS_WITHOUT_RATE, |rate| passes_for(goal.confidence, rate));
        let mut result = Verification {
            status: Status::CannotTell,
            confidence: 0.0,
            runs: 0,
            passes: 0,
            seeds: 0,
            has_new_faults: false,
            saved_rate,
            had_shared_globals: case.is_some_and(|case| case.had_shared_globals(self)),
            counterexample: None,
        };
        let Some((report, today)) = Neighbourhood::listen(self, settings, &|| (goal.is_over)(0, needed))? else {
            return Ok(result);
        };
        report.refusal().map_or(Ok(()), Err)?;
        let failing = |result: Verification, settings: Settings, report: Report| {
            let status = if is_same(&report) { Status::StillFails } else { Status::FailsOtherwise };
            let found = Counterexample::of(self, settings, report, &|| (goal.is_over)(result.passes, needed));
            Verification { status, counterexample: Some(found.into()), ..result }
        };
        if report.outcome != Outcome::Completed {
            return Ok(failing(result, settings.clone(), report));
        }
        let neighbourhood = saved.unwrap_or(&today);
        let neighbours = neighbourhood.neighbours(settings);
        // What the seeds may still cost.
        let mut credit = 0_i64;
        loop {
            let passes = result.passes;
            let is_over = || (goal.is_over)(passes, needed);
            let is_hopeless = result.runs >= MISSES_MAX * (passes + 1);
            if passes >= needed || budget == 0 || is_hopeless || is_over() {
                break;
            }
            let (ending, cost) = neighbourhood.run(self, &neighbours, result.runs + 1, &report, &is_over);
            budget = budget.saturating_sub(cost);
            match ending {
                // A shrunk plan was only checked to leave time enough for the property that it has violated.
                Ending::Fails(settings, report) if is_same(&report) || !self.lacks_liveness(&report) => {
                    result.runs += 1;
                    return Ok(failing(result, *settings, *report));
                }
                Ending::Passes => result.passes += 1,
                _ if is_over() => break,
                _ => {}
            }
            result.runs += 1;
            credit = credit.saturating_add_unsigned(SEEDS_COST * cost);
            while let Some(origin) = neighbourhood.origin.as_ref()
                && credit > 0
                && result.seeds < SEEDS_MAX
                && !is_over()
            {
                result.seeds += 1;
                let (found, cost) =
                    origin.run(self, settings, settings.seed.wrapping_add(result.seeds.into()), &is_over);
                credit = credit.saturating_sub_unsigned(cost);
                if let Some((settings, report)) = found {
                    return Ok(failing(Verification { has_new_faults: true, ..result }, settings, report));
                }
            }
        }
        result.confidence = rate.map_or(0.0, |rate| confidence(rate, result.passes));
        if rate.is_some() && result.passes >= needed && !result.had_shared_globals {
            result.status = Status::Fixed;
        }
        Ok(result)
    }
}

impl Verification {
    /// Whether more time would give a verdict.
    #[must_use]
    pub fn is_short_of_time(&self) -> bool {
        let has_rate = self.saved_rate.is_some_and(|(failures, _)| failures > 0) && !self.had_shared_globals;
        self.status == Status::CannotTell && (self.runs == 0 || has_rate && 2 * self.passes >= self.runs)
    }
}

/// The verdict in one sentence.
impl fmt::Display for Verification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { status, runs, passes, saved_rate, .. } = *self;
        // Rounded down, and never a certainty.
        let percent = ((self.confidence * 1e3).floor() / 10.0).min(99.9);
        let (failures, tried) = saved_rate.unwrap_or_default();
        let passed = format!("{passes} runs with other timing pass");
        match status {
            Status::StillFails | Status::FailsOtherwise => {
                f.write_str(if status == Status::StillFails { "still fails" } else { "now fails in another way" })?;
                if self.has_new_faults {
                    f.write_str(
                        ": the saved run passes, but new random faults lead to the same finding, maybe by another bug",
                    )?;
                } else if runs > 0 {
                    write!(f, ": the saved run passes, but not run {runs} of those with other timing")?;
                }
                Ok(())
            }
            Status::Fixed => {
                write!(f, "fixed, with {percent} % confidence: {passed}; with the bug, {failures} of {tried} failed")
            }
            Status::CannotTell if self.had_shared_globals => f.write_str(
                "cannot tell: it failed while the hosts shared their globals, and now each has its own; search again",
            ),
            Status::CannotTell if runs == 0 => {
                f.write_str("cannot tell: the time was up before any other timing was tried")
            }
            Status::CannotTell if 2 * passes < runs => write!(
                f,
                "cannot tell: in {} of {runs} runs, the faults no longer reach the events that they followed; search again",
                runs - passes
            ),
            Status::CannotTell if tried == 0 => {
                write!(f, "cannot tell: {passed}, but the file does not say how many used to fail; search again")
            }
            Status::CannotTell if failures == 0 => {
                write!(f, "cannot tell: {passed}, but so did all {tried} when it was saved; search again")
            }
            Status::CannotTell => write!(f, "cannot tell: {passed}, which gives only {percent} % confidence"),
        }
    }
}

#[test]
fn a_rarer_failure_and_a_smaller_sample_need_more_passes() {
    // With one failure in one run the rate is uniform, and the integral is elementary.
    let exact = 1.0 - (1.0 - 1.0 / 2_048.0) / (0.5 * 11.0);
    assert!((confidence((1, 1), 10) - exact).abs() < 1e-4);
    let needed = [(20, 20), (20, 200), (2, 20), (20, 20_000)].map(|rate| passes_for(CONFIDENCE, rate));
    assert!(needed[0] == RUNS_MIN && needed.is_sorted() && needed[1] > 90, "{needed:?}");
    assert_eq!(confidence((0, 50), 1_000), 0.0);
}
