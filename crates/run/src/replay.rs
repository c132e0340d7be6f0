//! Replays a recorded simulation to compare the digests, explain its failure or list its events.

use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_core::explanation::Explanation;
use rumormill_core::trace::Event;
use rumormill_core::{Duration, Instant, Outcome};
use rumormill_experiment::Problem;
use rumormill_search::Subject;
use rumormill_sim::{Settings, StopRule};
use rumormill_trace::{Build, RunFile};
use serde::Serialize;

use super::Workbench;
use crate::Checked;

/// The virtual time between two reports of a replay's progress.
const STEP: Duration = Duration::from_millis(50);

/// The result of replaying a simulation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Replayed {
    /// Whether the digests are equal.
    pub same: bool,
    /// The recorded digest.
    pub recorded: String,
    /// The digest of the replay.
    pub replayed: String,
    /// The recorded outcome.
    pub recorded_outcome: Option<Outcome>,
    /// The outcome of the replay.
    pub replayed_outcome: Outcome,
    /// Whether this version recorded the run. Digests may differ between versions.
    pub same_version: bool,
}

impl Workbench {
    /// Replays a recorded simulation from its run file on `threads` threads, reporting the virtual time to `progress`.
    /// Returns `None` if it is cancelled.
    ///
    /// # Errors
    /// When the run is not a finished simulation of a known protocol.
    pub fn replay(
        &self,
        run: &RunFile,
        threads: u32,
        progress: &mut dyn FnMut(Duration),
        cancel: &AtomicBool,
    ) -> Result<Option<Replayed>, Problem> {
        if run.mode != rumormill_trace::Mode::Sim {
            return Err(
                Problem::new(format!("{} ran as {}", run.name, run.mode)).next("only a simulation can be replayed")
            );
        }
        let recorded = match &run.digest {
            Some(digest) if run.outcome != Some(Outcome::Stopped) => digest.clone(),
            _ => {
                let problem = Problem::new(format!("{} did not finish", run.name));
                return Err(problem.next("only a finished run can be replayed"));
            }
        };
        let protocol = self.protocol_of_run(run)?;
        let checked = Checked { names: &run.checks, exactly_from: None };
        let simulation = protocol.simulate_checked(&run.parameters, settings_of(run, threads), None, checked);
        let mut simulation = simulation.map_err(|error| Problem::new(format!("{} cannot run: {error}", run.name)))?;
        let mut until = Instant::ZERO;
        let outcome = loop {
            until = until + STEP;
            match simulation.run_until(until) {
                Some(outcome) => break outcome,
                None if cancel.load(Ordering::Relaxed) => return Ok(None),
                None => progress(simulation.status().now.since(Instant::ZERO)),
            }
        };
        let replayed = simulation.report().digest.to_string();
        Ok(Some(Replayed {
            same: recorded == replayed,
            recorded,
            replayed,
            recorded_outcome: run.outcome,
            replayed_outcome: outcome,
            same_version: run.build.version == Build::this().version && run.build.commit == Build::this().commit,
        }))
    }

    /// Explains a simulation by running it again, or returns `None` if it passes.
    ///
    /// # Errors
    /// When its protocol is unknown or cannot run.
    pub fn explain(&self, run: &RunFile, is_cancelled: &dyn Fn() -> bool) -> Result<Option<Explanation>, Problem> {
        explain(&self.subject_of(run)?, &settings_of(run, 1), is_cancelled)
    }

    /// Runs a simulation again, and passes its events to `sink`: see [`Subject::events`].
    ///
    /// # Errors
    /// When its protocol is unknown or cannot run.
    pub fn events(
        &self,
        run: &RunFile,
        sink: &mut dyn FnMut(&Event),
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<(), Problem> {
        self.subject_of(run)?.events(&settings_of(run, 1), sink, is_cancelled).map_err(Problem::of)
    }

    fn subject_of(&self, run: &RunFile) -> Result<Subject, Problem> {
        let subject = self.protocol_of_run(run)?.subject(&run.checks);
        subject.ok_or_else(|| Problem::new(format!("{} cannot be replayed step by step", run.protocol)))
    }
}

/// Returns the simulator settings that reproduce a recorded run on `threads` threads.
pub fn settings_of(run: &RunFile, threads: u32) -> rumormill_sim::Settings {
    let mut settings = rumormill_sim::Settings::new(run.seed, run.peers);
    settings.topology = run.topology;
    settings.plan = run.plan.clone();
    settings.parameters = run.parameters.clone();
    settings.threads = threads;
    settings.time_limit =
        run.time_limit_s.and_then(|limit| Duration::try_from_secs_f64(limit).ok()).unwrap_or(Duration::MAX);
    settings.stop = if run.stop == "time-limit" { StopRule::TimeLimit } else { StopRule::TargetsMet };
    settings
}

/// Explains a run, and says so if that was cut short.
pub(super) fn explain(
    subject: &Subject,
    settings: &Settings,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Option<Explanation>, Problem> {
    let mut explanation = rumormill_explain::explain(subject, settings, is_cancelled).map_err(Problem::of)?;
    if let Some(explanation) = &mut explanation
        && is_cancelled()
    {
        let remark = "The replays ended early, so a shorter explanation or a nearer passing run may exist.";
        explanation.remarks.push(remark.into());
    }
    Ok(explanation)
}
