//! Decides whether a saved failure is fixed.
//!
//! One pass of the saved run proves little, since any change of the code shifts the timing. So its
//! neighbours run too, until so many have passed that their old rate of failures would
//! have shown. And since a change can move the bug beyond the reach of all neighbours, a new search must pass
//! as well.

mod afresh;
mod confidence;

use std::fmt;

use rumormill_core::plan::SERIALIZABLE;
use rumormill_core::{Instant, Outcome};
use rumormill_sim::engine::Control;
use rumormill_sim::subject::{Purpose, RunError, advance};
use rumormill_sim::{Report, Settings};
use serde::Serialize;

use crate::neighbours::{Ending, Neighbourhood};
use crate::{Case, Counterexample, Search, Subject};
use afresh::Verdict;
use confidence::{RUNS_MIN, Rate};

/// The confidence at which a failure counts as fixed, by default.
pub const CONFIDENCE: f64 = 0.99;

/// The number of neighbours that may run for each pass. The others prove nothing, and with more of them verifying gives
/// up.
const MISSES_MAX: u32 = 100;

/// What has become of a saved failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Status {
    /// The saved run or a neighbour violates the same property, or a new search has the same finding.
    StillFails,
    /// The saved run or a neighbour fails in another way.
    FailsOtherwise,
    /// Enough neighbours have passed, and so has a new search.
    Fixed,
    /// No run has failed, but that proves too little.
    #[default]
    CannotTell,
}

/// The result of [`Search::verify`].
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Verification {
    /// The verdict.
    pub status: Status,
    /// The confidence that the failure is gone, from 0 to 1.
    pub confidence: f64,
    /// The number of neighbours that were run: runs with the saved faults and another timing.
    pub runs: u32,
    /// The number of neighbours that have passed, although the events that trigger their faults have happened.
    pub passes: u32,
    /// The number of runs of the new search that have passed.
    pub seeds: u32,
    /// Whether the run that fails is one of the new search.
    pub has_new_faults: bool,
    /// Whether the new search has ended, has checked what had failed, and has found nothing like it. That is enough for
    /// a test to pass.
    pub search_passed: bool,
    /// The findings of the new search that violate other properties.
    pub other_findings: Vec<String>,
    /// Why no number of passes would prove a fix, and what to do.
    pub doubt: Option<String>,
    /// How many neighbours failed when the failure was saved, and how many ran.
    pub saved_rate: Option<(u32, u32)>,
    /// Whether the time was up before a verdict.
    #[serde(skip)]
    pub is_short_of_time: bool,
    /// The run that fails.
    #[serde(skip)]
    pub counterexample: Option<Box<Counterexample>>,
}

/// When verifying ends, unless a run fails.
pub struct Goal<'a> {
    /// The confidence that is enough.
    pub confidence: f64,
    /// Returns whether the time is up. Its arguments are how many neighbours have passed, and how many must.
    pub is_over: &'a (dyn Fn(u32, u32) -> bool + Sync),
}

impl Search<'_> {
    /// Runs a saved failure, its neighbours, and this search. `saved` are the settings of the saved run, or `None` if
    /// that run does not fit the search's peers. `budget` limits the cost of the neighbours.
    ///
    /// # Errors
    /// When the saved run itself cannot be run or judged.
    #[doc(hidden)]
    pub fn verify(
        self,
        case: Option<&Case>,
        saved: Option<&Settings>,
        goal: &Goal<'_>,
        budget: u64,
    ) -> Result<Verification, RunError> {
        let mut verifier = Verifier::new(case, goal, budget);
        if let Some(case) = case
            && let Some(property) = self.unchecked_property(case)
        {
            let doubt = format!("{} was not checked; restore it, and do not skip it", property);
            return Ok(Verification { doubt: Some(doubt), ..verifier.result });
        }

        if case.and_then(Case::violated) == Some(SERIALIZABLE) {
            return verifier.verify_scenario(self, saved);
        }

        let mut passing = None;
        if let Some(settings) = saved {
            let Some((report, neighbourhood)) = Neighbourhood::record(&self.subject, settings, &|| verifier.is_over())?
            else {
                return Ok(Verification { is_short_of_time: true, ..verifier.result });
            };
            report.check_accepted()?;
            if report.outcome != Outcome::Completed {
                verifier.fail(&self.subject, settings.clone(), report);
                return Ok(verifier.result);
            }
            passing = Some(PassingRun { settings, report, neighbourhood });
        }

        // Only a few neighbours come before the search. A failure that is rare among them needs many, and the search
        // may find it sooner.
        if let Some(passing) = &passing {
            verifier.try_neighbours(&self.subject, passing, RUNS_MIN);
        }
        if verifier.result.counterexample.is_some() {
            return Ok(verifier.result);
        }
        let subject = verifier.search_afresh(self);
        if verifier.result.search_passed
            && let Some(passing) = &passing
        {
            verifier.try_neighbours(&subject, passing, verifier.passes_needed);
        }
        Ok(verifier.conclude(&subject))
    }
}

/// The saved run, which passes on the current code.
struct PassingRun<'a> {
    settings: &'a Settings,
    report: Report,
    /// The neighbourhood as recorded from this run, for a file that has none.
    neighbourhood: Neighbourhood,
}

/// The state of one verification.
struct Verifier<'a> {
    case: Option<&'a Case>,
    goal: &'a Goal<'a>,
    /// The saved rate of failures, if it is known and not zero. Without it, no number of passes proves a fix.
    rate: Option<Rate>,
    /// The number of neighbours that must pass.
    passes_needed: u32,
    /// What further neighbours may cost.
    budget: u64,
    result: Verification,
}

impl<'a> Verifier<'a> {
    fn new(case: Option<&'a Case>, goal: &'a Goal<'a>, budget: u64) -> Self {
        let mut result = Verification::default();
        let mut rate = None;
        if let Some(case) = case
            && let Some(Neighbourhood { failures, runs, .. }) = case.neighbours
        {
            result.saved_rate = Some((failures, runs));
            if failures > 0 {
                rate = Some(Rate { failures, runs });
            }
        }
        let passes_needed = rate.map_or(RUNS_MIN, |rate| rate.passes_for(goal.confidence));
        Self { case, goal, rate, passes_needed, budget, result }
    }

    fn is_over(&self) -> bool {
        (self.goal.is_over)(self.result.passes, self.passes_needed)
    }

    fn has_same_property(&self, report: &Report) -> bool {
        self.case.is_none_or(|case| case.has_property_of(report))
    }

    /// Makes a failing run the verdict, and explains it.
    fn fail(&mut self, subject: &Subject, settings: Settings, report: Report) {
        self.result.status = if self.has_same_property(&report) { Status::StillFails } else { Status::FailsOtherwise };
        self.result.search_passed = false;
        let counterexample = Counterexample::of(subject, settings, report, &|| self.is_over());
        self.result.counterexample = Some(Box::new(counterexample));
    }

    /// Runs further neighbours until `passes` have passed in all, or one fails.
    fn try_neighbours(&mut self, subject: &Subject, passing: &PassingRun<'_>, passes: u32) {
        let saved = self.case.and_then(|case| case.neighbours.as_ref());
        let neighbourhood = saved.unwrap_or(&passing.neighbourhood);
        let neighbours = neighbourhood.neighbours(passing.settings);
        while self.result.passes < passes && self.budget > 0 && !self.has_too_many_misses() {
            let number = self.result.runs + 1;
            let attempt = neighbourhood.run(subject, &neighbours, number, &passing.report, &|| self.is_over());
            self.budget = self.budget.saturating_sub(attempt.cost);
            match attempt.ending {
                Ending::Fails(settings, report) if self.counts_as_failure(subject, &report) => {
                    self.result.runs = number;
                    self.fail(subject, *settings, *report);
                    return;
                }
                _ if self.is_over() => {
                    self.result.is_short_of_time = true;
                    return;
                }
                Ending::Passes => self.result.passes += 1,
                Ending::Misses | Ending::Fails(..) => {}
            }
            self.result.runs = number;
        }
    }

    fn has_too_many_misses(&self) -> bool {
        self.result.runs >= MISSES_MAX * (self.result.passes + 1)
    }

    /// Whether a neighbour's failure is a verdict. A violation of another liveness property is not, because shrinking
    /// has only checked that the plan leaves enough time for the saved failure's own property.
    fn counts_as_failure(&self, subject: &Subject, report: &Report) -> bool {
        self.has_same_property(report) || !subject.lacks_liveness(report)
    }

    /// Verifies a failed scenario. It needs no neighbours, since a new search tries its requests at each of their steps.
    fn verify_scenario(mut self, search: Search<'_>, saved: Option<&Settings>) -> Result<Verification, RunError> {
        if let Some(settings) = saved {
            let mut run = search.subject.start(settings, Purpose::Check)?;
            advance(&mut run, Instant::MAX, &mut |_| {}, &|| self.is_over());
            let report = run.report();
            report.check_accepted()?;
            if report.outcome == Outcome::Violated {
                self.fail(&search.subject, settings.clone(), report);
                return Ok(self.result);
            }
        }
        self.search_afresh(search);
        if self.result.search_passed {
            self.result.status = Status::Fixed;
            self.result.confidence = 1.0;
        }
        Ok(self.result)
    }

    /// Runs the new search, records its verdict, and gives back its subject.
    fn search_afresh(&mut self, search: Search<'_>) -> Subject {
        let (subject, verdict) = afresh::search(search, self.case, &|| self.is_over());
        match verdict {
            Verdict::Fails(settings, report) => {
                self.result.has_new_faults = true;
                self.fail(&subject, *settings, *report);
            }
            Verdict::TimeIsUp => self.result.is_short_of_time = true,
            Verdict::Doubt(why) => self.result.doubt = Some(why),
            Verdict::Passes { runs, other_findings } => {
                self.result.search_passed = true;
                self.result.seeds = u32::try_from(runs).unwrap_or(u32::MAX);
                self.result.other_findings = other_findings;
            }
        }
        subject
    }

    /// Decides whether the passes prove a fix, unless a run has failed or the new search has not passed.
    fn conclude(self, subject: &Subject) -> Verification {
        let mut result = self.result;
        if !result.search_passed || result.counterexample.is_some() {
            return result;
        }
        if let Some(rate) = self.rate {
            result.confidence = rate.confidence(result.passes);
            if result.passes >= self.passes_needed {
                result.status = Status::Fixed;
            }
        }
        if self.case.is_some_and(|case| case.had_shared_globals(subject)) {
            let doubt = "it failed while the hosts shared their globals, and now each has its own; search again";
            result.withdraw(doubt.into());
        }
        result
    }
}

impl Verification {
    /// Turns any verdict but "still fails" into "cannot tell", for a reason that the runs cannot show.
    #[doc(hidden)]
    pub fn withdraw(&mut self, doubt: String) {
        if self.status != Status::StillFails {
            self.status = Status::CannotTell;
            self.confidence = 0.0;
            self.doubt = Some(doubt);
        }
    }

    /// Returns the rest of the sentence that begins with "cannot tell".
    fn why_undecided(&self) -> String {
        if let Some(doubt) = &self.doubt {
            return doubt.clone();
        }
        let Self { runs, passes, .. } = *self;
        if !self.search_passed {
            let so_far =
                if passes == 0 { String::new() } else { format!("{passes} runs with other timing pass, but ") };
            return format!("{so_far}the time was up before a new search had ended");
        }
        let passed = self.describe_passes();
        if runs == 0 {
            return format!("{passed}, but the saved run does not fit today's hosts; search again");
        }
        if 2 * passes < runs {
            let misses = runs - passes;
            return format!(
                "in {misses} of {runs} runs, the events that triggered the saved faults no longer happen; search again"
            );
        }
        match self.saved_rate {
            None | Some((_, 0)) => format!("{passed}, but the file does not say how many used to fail; search again"),
            Some((0, tried)) => format!("{passed}, but so did all {tried} when it was saved; search again"),
            Some(_) => format!("{passed}, which gives only {} % confidence", self.percent()),
        }
    }

    fn describe_passes(&self) -> String {
        let Self { seeds, passes, .. } = *self;
        if passes == 0 {
            format!("{seeds} runs of a new search pass")
        } else {
            format!("{seeds} runs of a new search and {passes} with other timing pass")
        }
    }

    /// Returns the confidence in percent, rounded down to one decimal, and never 100.
    fn percent(&self) -> f64 {
        ((self.confidence * 1e3).floor() / 10.0).min(99.9)
    }

    /// Writes `verdict`, and which run fails unless that is the saved one.
    fn write_failure(&self, f: &mut fmt::Formatter<'_>, verdict: &str) -> fmt::Result {
        if self.has_new_faults {
            write!(f, "{verdict}: a new search has the same finding, maybe by another bug")
        } else if self.runs > 0 {
            write!(f, "{verdict}: the saved run passes, but fails with other timing, at attempt {}", self.runs)
        } else {
            f.write_str(verdict)
        }
    }
}

/// Writes the verdict in one sentence, and a second one if the new search has found other bugs.
impl fmt::Display for Verification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.status {
            Status::StillFails => self.write_failure(f, "still fails")?,
            Status::FailsOtherwise => self.write_failure(f, "now fails in another way")?,
            Status::CannotTell => write!(f, "cannot tell: {}", self.why_undecided())?,
            Status::Fixed if self.saved_rate.is_none() => {
                write!(f, "fixed: all {} races, crashes and retries of its routes pass", self.seeds)?;
            }
            Status::Fixed => {
                let percent = self.percent();
                let passed = self.describe_passes();
                let (failures, tried) = self.saved_rate.unwrap_or_default();
                write!(f, "fixed, with {percent} % confidence: {passed}; with the bug, {failures} of {tried} failed")?;
            }
        }
        if self.other_findings.is_empty() {
            return Ok(());
        }
        write!(f, ".\nThat search has found other bugs, which `explore` shows: {}", self.other_findings.join(", "))
    }
}
