//! Searches and replays as tests: a failure is explained, saved and returned as an error.

use std::path::Path;

use rumormill_core::{Instant, Outcome};

use super::Failure;
use crate::cargo_test::SERVE;
use crate::exhaustive::{Exhaustive, Verdict};
#[cfg(unix)]
use crate::lock_step::Serve;
use crate::verification::{CONFIDENCE, Goal};
use crate::{Case, Counterexample, Finding, Findings, Gap, Search};
use rumormill_sim::engine::Control;
use rumormill_sim::evidence::{Assessment, Inconclusive, Summary};
use rumormill_sim::subject::{Purpose, RunError, Subject, advance, guarded, reason};
use rumormill_sim::{Report, Settings};

impl Search<'_> {
    /// Runs the search as a test, and [saves](Search::save_to) any counterexample. To open that file, `rumormill run`
    /// reruns the test as a child process. In that case this method serves the protocol to it and then exits.
    ///
    /// # Errors
    /// When a run fails, or the search is [inconclusive](Gap).
    pub fn check(&self) -> Result<Summary, Failure> {
        serve_if_requested(&self.subject);
        if self.subject.names().is_empty() && !self.seeds.is_empty() {
            return Err(Failure::NoProperties);
        }
        let Findings { summary, finding, inconclusive, .. } = self.run();
        match finding {
            Some(Finding::Counterexample(found)) => {
                let saved = save(&found.json, self.folder.as_deref(), &self.subject);
                return Err(Failure::Seed { seed: found.settings.seed, reason: format!("{found}{saved}") });
            }
            Some(Finding::Nondeterminism { seed, text } | Finding::Invalid { seed, text }) => {
                return Err(Failure::Seed { seed, reason: text });
            }
            None => {}
        }
        if let Some(mut why) = inconclusive {
            if let Some(json) = &why.run {
                why.text += &save(json, self.folder.as_deref(), &self.subject);
            }
            return Err(Failure::Inconclusive(why));
        }
        if summary.seeds == 0 {
            return Err(Failure::NoSeeds);
        }
        Ok(summary)
    }
}

/// Saves the JSON of a [`Case`], and returns the lines that say where it is and how to replay it.
fn save(json: &str, folder: Option<&Path>, subject: &Subject) -> String {
    match Case::parse(json) {
        Ok(case) => case.save(folder, subject),
        Err(_) => String::new(),
    }
}

impl Exhaustive<'_> {
    /// Runs the check as a test, and saves any counterexample as [`Search::check`] does.
    ///
    /// # Errors
    /// Unless every property of the protocol holds within some completed budgets, which are those given, if any. Also
    /// when something was sampled or a field was hidden, unless that is [allowed](Exhaustive::allow).
    pub fn check(&self) -> Result<Verdict, Failure> {
        let Search { subject, folder, .. } = &self.search;
        serve_if_requested(subject);
        let verdict = self.run().map_err(|error| Failure::NotProved(error.to_string()))?;
        if verdict.is_pass() {
            return Ok(verdict);
        }
        let mut text = verdict.to_string();
        if let Some(found) = &verdict.counterexample {
            text += &save(&found.json, folder.as_deref(), subject);
        }
        Err(Failure::NotProved(text))
    }
}

/// Why the replay of a saved failure does not pass.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReplayError {
    /// The saved run fails, or cannot start.
    #[error("{failure}{saved}")]
    StillFails { failure: RunFailure, saved: String },
    /// The saved run could not be judged.
    #[error("inconclusive: {0}")]
    Undecided(Inconclusive),
    /// The saved run passes, but a neighbour or a run of the new search fails.
    #[error("{verdict}\n{explanation}{saved}")]
    OtherRunFails { verdict: String, explanation: String, saved: String },
    /// The saved run passes, but the verification could not run, or its search has not passed.
    #[error("{0}")]
    Unverified(String),
}

impl Case {
    /// Runs the case and, if it passes, its neighbours and a new search. Explains the first run that fails.
    pub(super) fn replay(self, subject: Subject) -> Result<Report, ReplayError> {
        let settings = self.settings();
        let (report, assessment) = match run(&subject, &settings) {
            Ok(passed) => passed,
            Err(failure) => return Err(ReplayError::StillFails { failure, saved: self.save(None, &subject) }),
        };
        if let Some(why) = assessment.gaps.into_iter().find(|why| why.gap == Gap::Undecided) {
            return Err(ReplayError::Undecided(why));
        }

        // A test has no time budget, so that its verdict is the same on every machine.
        let budget = if self.neighbours.is_some() { subject.shrink_budget } else { subject.shrink_budget / 4 };
        let goal = Goal { confidence: CONFIDENCE, is_over: &|_, _| false };
        // The search consumes the subject. Saving a failure only needs its names, which a copy without checks has too.
        let subject_for_saving = subject.checking(&[]);
        let search = Search::around(subject, Some(&self), &settings);
        let verification = search
            .verify(Some(&self), Some(&settings), &goal, budget)
            .map_err(|error| ReplayError::Unverified(error.to_string()))?;
        if let Some(found) = &verification.counterexample {
            let saved = save(&found.json, None, &subject_for_saving);
            return Err(ReplayError::OtherRunFails {
                verdict: verification.to_string(),
                explanation: found.tell(""),
                saved,
            });
        }
        if !verification.search_passed {
            return Err(ReplayError::Unverified(verification.to_string()));
        }

        let version = self.version.as_deref().unwrap_or("0.1.2 or earlier");
        let saved_by =
            if version == env!("CARGO_PKG_VERSION") { String::new() } else { format!(" of Rumormill {version}") };
        println!("The saved failure{saved_by} with seed {}: {verification}.", settings.seed);
        Ok(report)
    }
}

/// Why a single run does not pass.
#[derive(Debug, thiserror::Error)]
pub enum RunFailure {
    /// The run has no verdict.
    #[error(transparent)]
    Invalid(#[from] RunError),
    /// The run fails, with this explanation.
    #[error("{0}")]
    Failed(String),
}

/// Runs a subject with these settings once, and judges the evidence of a run that passes.
///
/// # Errors
/// When the run fails or cannot start.
pub fn run(subject: &Subject, settings: &Settings) -> Result<(Report, Assessment), RunFailure> {
    guarded(|| Ok(run_and_explain(subject, settings)))?
}

fn run_and_explain(subject: &Subject, settings: &Settings) -> Result<(Report, Assessment), RunFailure> {
    let mut run = subject.start_cold(settings, Purpose::Audit)?;
    run.shards[0].activity = Some(Box::default());
    advance(&mut run, Instant::MAX, &mut |_| {}, &|| false);
    let report = run.report();
    report.check_accepted()?;
    if report.outcome == Outcome::Completed {
        return Ok((report, Assessment::of(&*run)));
    }
    let reason = reason(&run);
    drop(run);
    let found = Counterexample::of(subject, settings.clone(), report, &|| false);
    Err(RunFailure::Failed(Counterexample { reason, ..found }.tell("")))
}

/// If this process was started by a `CargoTest::command` for this subject, serves the protocol and exits.
pub(crate) fn serve_if_requested(subject: &Subject) {
    if is_requested(subject) {
        #[cfg(unix)]
        std::process::exit(subject.serve().is_err().into());
    }
}

/// Whether an argument of this process names this subject's type, and either no property or one that it checks.
fn is_requested(subject: &Subject) -> bool {
    let prefix = format!("{SERVE}{}/", subject.type_name);
    for argument in std::env::args_os() {
        if let Some(property) = argument.to_string_lossy().strip_prefix(&prefix)
            && (property.is_empty() || subject.names().contains(&property))
        {
            return true;
        }
    }
    false
}
