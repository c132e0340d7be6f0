//! Searches and replays as tests: a failure is explained, saved and returned as an error.

use rumormill_core::{Instant, Outcome};

use super::Failure;
use crate::engine::Control;
use crate::evidence::{Assessment, Summary};
use crate::exhaustive::{Exhaustive, Verdict};
use crate::search::subject::cargo_test::SERVE;
use crate::search::subject::{Purpose, Subject, advance, guarded, reason};
use crate::search::{Case, Counterexample, Finding, Findings, Gap, Search};
use crate::verification::{CONFIDENCE, Goal};
use crate::{Report, Settings};

impl Search<'_> {
    /// Runs the search as a test, and [saves](Search::save_to) any counterexample. To open that file, `rumormill run`
    /// reruns the test as a child process. In that case this method serves the protocol to it and then exits.
    ///
    /// # Errors
    /// When a run fails, or the search is [inconclusive](Gap).
    pub fn check(&self) -> Result<Summary, Failure> {
        self.subject.serve_if_requested();
        if self.subject.names().is_empty() && !self.seeds.is_empty() {
            return Err(Failure::NoProperties);
        }
        let Findings { summary, finding, inconclusive, .. } = self.run();
        match finding {
            None if summary.seeds == 0 && inconclusive.is_none() => Err(Failure::NoSeeds),
            None => inconclusive.map_or(Ok(summary), |mut why| {
                let case = why.run.as_deref().and_then(|json| Case::parse(json).ok());
                why.text.extend(case.map(|case| case.save(self.folder.as_deref(), &self.subject)));
                Err(Failure::Inconclusive(why))
            }),
            Some(Finding::Nondeterminism { seed, text } | Finding::Invalid { seed, text }) => {
                Err(Failure::Seed { seed, reason: text })
            }
            Some(Finding::Counterexample(found)) => {
                let saved = Case::parse(&found.json).map(|case| case.save(self.folder.as_deref(), &self.subject));
                Err(Failure::Seed {
                    seed: found.settings.seed,
                    reason: format!("{found}{}", saved.unwrap_or_default()),
                })
            }
        }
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
        subject.serve_if_requested();
        let verdict = self.run().map_err(Failure::NotProved)?;
        if verdict.is_pass() {
            return Ok(verdict);
        }
        let case = verdict.counterexample.as_ref().and_then(|found| Case::parse(&found.json).ok());
        let saved = case.map(|case| case.save(folder.as_deref(), subject)).unwrap_or_default();
        Err(Failure::NotProved(format!("{verdict}{saved}")))
    }
}

impl Case {
    /// Runs the case and, if it passes, its neighbours and a new search. Explains the first run that fails.
    pub(crate) fn replay(self, subject: Subject) -> Result<Report, String> {
        let settings = self.settings();
        let (report, Assessment { gaps, .. }) = match subject.run_and_assess(&settings) {
            Ok(passed) => passed,
            Err(text) => return Err(text + &self.save(None, &subject)),
        };
        if let Some(why) = gaps.iter().find(|why| why.gap == Gap::Undecided) {
            return Err(format!("inconclusive: {why}"));
        }
        // A test has no time budget, so that its verdict is the same on every machine.
        let budget = subject.shrink_budget / if self.neighbours.is_some() { 1 } else { 4 };
        let goal = Goal { confidence: CONFIDENCE, is_over: &|_, _| false };
        let namesake = subject.checking(&[]);
        let search = Search::around(subject, Some(&self), &settings);
        let verification = search.verify_within(Some(&self), Some(&settings), &goal, budget)?;
        if let Some(found) = &verification.counterexample {
            let saved = Self::parse(&found.json).map(|case| case.save(None, &namesake)).unwrap_or_default();
            return Err(format!("{verification}\n{}{saved}", found.tell("")));
        }
        if !verification.search_passed {
            return Err(verification.to_string());
        }
        let version = self.version.as_deref().unwrap_or("0.1.2 or earlier");
        let saved_by =
            if version == env!("CARGO_PKG_VERSION") { String::new() } else { format!(" of Rumormill {version}") };
        println!("The saved failure{saved_by} with seed {}: {verification}.", settings.seed);
        Ok(report)
    }
}

impl Subject {
    /// Runs these settings once.
    ///
    /// # Errors
    /// When the run fails or cannot start. The text includes an explanation.
    pub fn run(&self, settings: &Settings) -> Result<Report, String> {
        self.run_and_assess(settings).map(|(report, _)| report)
    }

    /// Like [`Subject::run`], and also judges the run's evidence.
    #[doc(hidden)]
    pub fn run_and_assess(&self, settings: &Settings) -> Result<(Report, Assessment), String> {
        guarded(|| {
            let mut run = self.start_cold(settings, Purpose::Audit)?;
            run.shards[0].activity = Some(Box::default());
            advance(&mut run, Instant::MAX, &mut |_| {}, &|| false);
            let report = run.report();
            if let Some(why) = report.refusal() {
                return Err(why.into());
            } else if report.outcome == Outcome::Completed {
                return Ok((report, Assessment::of(&*run)));
            }
            let reason = reason(&run);
            drop(run);
            let found = Counterexample::of(self, settings.clone(), report, &|| false);
            Err(Counterexample { reason, ..found }.tell(""))
        })
    }

    /// If this process was started by a `CargoTest::command` for this subject, serves the protocol and exits.
    pub(crate) fn serve_if_requested(&self) {
        let prefix = format!("{SERVE}{}/", self.type_name);
        let is_checked = |property: &str| property.is_empty() || self.names().contains(&property);
        if std::env::args_os().any(|word| word.to_string_lossy().strip_prefix(&prefix).is_some_and(is_checked)) {
            #[cfg(unix)]
            std::process::exit(self.serve().is_err().into());
        }
    }
}
