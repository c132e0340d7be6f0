//! Decides whether a saved failure is fixed. One pass proves little, since any change of the code shifts the timing.
//! So its neighbours run too, until so many have passed that the old rate would have shown. And since a change can move
//! the bug beyond the reach of all neighbours, a new search must pass as well.

mod afresh;
mod confidence;

use std::fmt;

use rumormill_core::Outcome;
use rumormill_core::property::label;
use serde::Serialize;

use crate::search::neighbours::{Ending, Neighbourhood};
use crate::search::{Case, Counterexample, Search, Subject};
use crate::{Report, Settings};
use afresh::Afresh;
use confidence::{RUNS_MIN, confidence, passes_for};

/// The confidence at which a failure counts as fixed, by default.
pub const CONFIDENCE: f64 = 0.99;

/// It gives up if none of so many neighbours has reached its events.
const MISSES_MAX: u32 = 100;

/// What has become of a saved failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Status {
    /// It or a neighbour violates the same property, or a new search has the same finding.
    StillFails,
    /// It or a neighbour fails in another way.
    FailsOtherwise,
    /// Enough neighbours have passed, and so has a new search.
    Fixed,
    /// None has failed, but that proves too little.
    #[default]
    CannotTell,
}

/// The result of [`Search::verify`].
#[derive(Clone, Debug, Default, Serialize)]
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
    /// The runs of the new search that have passed.
    pub seeds: u32,
    /// Whether the run that fails is one of that search.
    pub has_new_faults: bool,
    /// Whether that search has ended, has checked what had failed, and has found nothing like it. A test needs no more.
    pub search_passed: bool,
    /// Its findings that violate other properties.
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
    /// Is told how many neighbours have passed and how many must, and returns whether the time is up.
    pub is_over: &'a (dyn Fn(u32, u32) -> bool + Sync),
}

impl Search<'_> {
    /// Runs a saved failure with these settings, its neighbours, and this search. There are no settings if the saved
    /// run does not fit the search's peers.
    ///
    /// # Errors
    /// When the saved run itself cannot be run or judged.
    #[doc(hidden)]
    pub fn verify(
        self,
        case: Option<&Case>,
        saved: Option<&Settings>,
        goal: &Goal<'_>,
    ) -> Result<Verification, String> {
        self.verify_within(case, saved, goal, u64::MAX)
    }

    /// Like [`Search::verify`], with a limit on the cost of the neighbours.
    pub(crate) fn verify_within(
        self,
        case: Option<&Case>,
        saved: Option<&Settings>,
        goal: &Goal<'_>,
        budget: u64,
    ) -> Result<Verification, String> {
        let saved_rate = case.and_then(|case| case.neighbours.as_ref()).map(|saved| (saved.failures, saved.runs));
        let rate = saved_rate.filter(|(failures, _)| *failures > 0);
        let needed = rate.map_or(RUNS_MIN, |rate| passes_for(goal.confidence, rate));
        let result = Verification { saved_rate, ..Verification::default() };
        let mut verifier = Verifier { case, goal, needed, budget, result };
        if let Some(lost) = case.and_then(|case| self.unchecked(case)) {
            verifier.result.doubt = Some(format!("{} was not checked; restore it, and do not skip it", label(lost)));
            return Ok(verifier.result);
        }
        let mut passing = None;
        if let Some(settings) = saved {
            let Some((report, today)) = Neighbourhood::listen(&self.subject, settings, &|| verifier.is_over())? else {
                return Ok(Verification { is_short_of_time: true, ..verifier.result });
            };
            report.refusal().map_or(Ok(()), Err)?;
            if report.outcome != Outcome::Completed {
                verifier.fail(&self.subject, settings.clone(), report);
                return Ok(verifier.result);
            }
            passing = Some(Passing { settings, report, today });
        }
        // A failure needs many neighbours if it is rare among them, and then the search may find it sooner.
        verifier.try_neighbours(&self.subject, passing.as_ref(), RUNS_MIN);
        let subject = verifier.search_afresh(self);
        if verifier.result.search_passed {
            verifier.try_neighbours(&subject, passing.as_ref(), needed);
        }
        let result = &mut verifier.result;
        if result.search_passed && result.counterexample.is_none() {
            result.confidence = rate.map_or(0.0, |rate| confidence(rate, result.passes));
            if rate.is_some() && result.passes >= needed {
                result.status = Status::Fixed;
            }
            if case.is_some_and(|case| case.had_shared_globals(&subject)) {
                let doubt = "it failed while the hosts shared their globals, and now each has its own; search again";
                result.withdraw(doubt.into());
            }
        }
        Ok(verifier.result)
    }
}

/// The saved run on today's code.
struct Passing<'a> {
    settings: &'a Settings,
    report: Report,
    /// Stands in for the neighbourhood of a file that has none.
    today: Neighbourhood,
}

struct Verifier<'a> {
    case: Option<&'a Case>,
    goal: &'a Goal<'a>,
    /// The neighbours that must pass, and what they may still cost.
    needed: u32,
    budget: u64,
    result: Verification,
}

impl Verifier<'_> {
    fn is_over(&self) -> bool {
        (self.goal.is_over)(self.result.passes, self.needed)
    }

    fn has_same_property(&self, report: &Report) -> bool {
        self.case.is_none_or(|case| case.has_property_of(report))
    }

    fn fail(&mut self, subject: &Subject, settings: Settings, report: Report) {
        self.result.status = if self.has_same_property(&report) { Status::StillFails } else { Status::FailsOtherwise };
        self.result.search_passed = false;
        self.result.counterexample = Some(Counterexample::of(subject, settings, report, &|| self.is_over()).into());
    }

    /// Runs neighbours until so many have passed, or one fails.
    fn try_neighbours(&mut self, subject: &Subject, passing: Option<&Passing<'_>>, passes: u32) {
        let Some(Passing { settings, report: original, today }) = passing else { return };
        let neighbourhood = self.case.and_then(|case| case.neighbours.as_ref()).unwrap_or(today);
        let neighbours = neighbourhood.neighbours(settings);
        while self.result.passes < passes && self.budget > 0 && self.result.runs < MISSES_MAX * (self.result.passes + 1)
        {
            let number = self.result.runs + 1;
            let (ending, cost) = neighbourhood.run(subject, &neighbours, number, original, &|| self.is_over());
            self.budget = self.budget.saturating_sub(cost);
            match ending {
                // A shrunk plan was only checked to leave time enough for the property that it has violated.
                Ending::Fails(settings, report)
                    if self.has_same_property(&report) || !subject.lacks_liveness(&report) =>
                {
                    self.result.runs = number;
                    return self.fail(subject, *settings, *report);
                }
                _ if self.is_over() => {
                    self.result.is_short_of_time = true;
                    return;
                }
                Ending::Passes => self.result.passes += 1,
                _ => {}
            }
            self.result.runs = number;
        }
    }

    /// Runs the search unless there is a verdict, and returns its subject.
    fn search_afresh(&mut self, search: Search<'_>) -> Subject {
        if self.result.counterexample.is_some() {
            return search.subject;
        }
        let (subject, afresh) = afresh::search(search, self.case, &|| self.is_over());
        match afresh {
            Afresh::Fails(settings, report) => {
                self.result.has_new_faults = true;
                self.fail(&subject, *settings, *report);
            }
            Afresh::TimeIsUp => self.result.is_short_of_time = true,
            Afresh::Doubt(why) => self.result.doubt = Some(why),
            Afresh::Passes { runs, other_findings } => {
                self.result.search_passed = true;
                self.result.seeds = u32::try_from(runs).unwrap_or(u32::MAX);
                self.result.other_findings = other_findings;
            }
        }
        subject
    }
}

impl Verification {
    /// Takes back all verdicts but "still fails", for a reason that the runs cannot show.
    #[doc(hidden)]
    pub fn withdraw(&mut self, doubt: String) {
        if self.status != Status::StillFails {
            (self.status, self.confidence, self.doubt) = (Status::CannotTell, 0.0, Some(doubt));
        }
    }

    /// Continues the sentence after "cannot tell".
    fn obstacle(&self) -> String {
        let Self { runs, passes, .. } = *self;
        let (failures, tried) = self.saved_rate.unwrap_or_default();
        let passed = self.passed();
        match &self.doubt {
            Some(doubt) => doubt.clone(),
            None if !self.search_passed => "the time was up before a new search had ended".into(),
            None if runs == 0 => format!("{passed}, but the saved run does not fit today's hosts; search again"),
            None if 2 * passes < runs => format!(
                "in {} of {runs} runs, the faults no longer reach the events that they followed; search again",
                runs - passes
            ),
            None if tried == 0 => format!("{passed}, but the file does not say how many used to fail; search again"),
            None if failures == 0 => format!("{passed}, but so did all {tried} when it was saved; search again"),
            None => format!("{passed}, which gives only {} % confidence", self.percent()),
        }
    }

    fn passed(&self) -> String {
        match (self.seeds, self.passes) {
            (seeds, 0) => format!("{seeds} runs of a new search pass"),
            (seeds, passes) => format!("{seeds} runs of a new search and {passes} with other timing pass"),
        }
    }

    /// Rounded down, and never a certainty.
    fn percent(&self) -> f64 {
        ((self.confidence * 1e3).floor() / 10.0).min(99.9)
    }
}

/// The verdict in one sentence.
impl fmt::Display for Verification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (failures, tried) = self.saved_rate.unwrap_or_default();
        let fails = if self.status == Status::StillFails { "still fails" } else { "now fails in another way" };
        match self.status {
            Status::CannotTell => write!(f, "cannot tell: {}", self.obstacle())?,
            Status::Fixed => {
                let (percent, passed) = (self.percent(), self.passed());
                write!(f, "fixed, with {percent} % confidence: {passed}; with the bug, {failures} of {tried} failed")?;
            }
            _ if self.has_new_faults => write!(f, "{fails}: a new search has the same finding, maybe by another bug")?,
            _ if self.runs > 0 => {
                write!(f, "{fails}: the saved run passes, but not run {} of those with other timing", self.runs)?;
            }
            _ => f.write_str(fails)?,
        }
        if self.other_findings.is_empty() {
            return Ok(());
        }
        write!(f, ".\nThat search has found other bugs, which `explore` shows: {}", self.other_findings.join(", "))
    }
}
