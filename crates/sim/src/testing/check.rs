//! Searches and replays as tests: a failure is explained, saved and returned as an error.

use rumormill_core::{Instant, Outcome};

use super::Failure;
use crate::engine::Control;
use crate::evidence::{Assessment, Summary};
use crate::exhaustive::{Exhaustive, Verdict};
use crate::search::subject::cargo_test::SERVE;
use crate::search::subject::{Purpose, Subject, advance, guarded, reason};
use crate::search::{Case, Finding, Findings, Gap, Search};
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
    /// Runs the case, and explains it if it fails.
    pub(crate) fn replay(self, subject: &Subject) -> Result<Report, String> {
        let settings = self.settings();
        let saved_by = self.version.clone().unwrap_or("0.1.2 or earlier".into());
        let current = env!("CARGO_PKG_VERSION");
        let (report, Assessment { gaps, .. }) = subject.run_or(&settings, || self.save(None, subject))?;
        if let Some(why) = gaps.iter().find(|why| why.gap == Gap::Undecided) {
            return Err(format!("inconclusive: {why}"));
        }
        let version =
            if saved_by == current { String::new() } else { format!(" It was saved by Rumormill {saved_by}.") };
        println!("The saved failure of seed {} no longer fails.{version}", settings.seed);
        Ok(report)
    }
}

impl Subject {
    /// Runs these settings once.
    ///
    /// # Errors
    /// When the run fails or cannot start. The text includes an explanation.
    pub fn run(&self, settings: &Settings) -> Result<Report, String> {
        self.run_or(settings, String::new).map(|(report, _)| report)
    }

    /// Like [`Subject::run`], and also judges the run's evidence.
    #[doc(hidden)]
    pub fn run_and_assess(&self, settings: &Settings) -> Result<(Report, Assessment), String> {
        self.run_or(settings, String::new)
    }

    /// Like [`Subject::run_and_assess`], but calls `on_failure` if the run fails, and appends its text.
    pub(super) fn run_or(
        &self,
        settings: &Settings,
        on_failure: impl FnOnce() -> String,
    ) -> Result<(Report, Assessment), String> {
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
            let lines = self.story(settings, &|| false).lines();
            Err(format!("{reason}\n{}{}", lines.join("\n"), on_failure()))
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
