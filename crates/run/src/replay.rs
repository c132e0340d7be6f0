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
use crate::cluster::code::Code;
use crate::rewind::Rewind;
use crate::{Checked, Runnable, SimulateError, Simulated};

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
        let mut simulation = simulation_of(&*self.protocol_of_run(run)?, run, threads)?;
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

    /// Prepares to inspect the past of a simulation. It is replayed first, so that nothing is shown of another run.
    ///
    /// # Errors
    /// When the run is not a simulation of a known protocol, or does not repeat.
    pub fn rewind(&self, run: &RunFile) -> Result<Box<dyn Rewind>, Problem> {
        if run.mode != rumormill_trace::Mode::Sim {
            let message = format!("{} ran as {}, and only a simulation can be run again", run.name, run.mode);
            return Err(Problem::new(message).next("run the experiment as sim"));
        }
        let protocol = self.protocol_of_run(run)?;
        if !repeats(&*protocol, run)? {
            let message =
                format!("{} differs from its recording when it runs again, so its code has changed", run.name);
            return Err(Problem::new(message).next("restore its programs and their environment, or start a new run"));
        }
        protocol.rewind(&run.parameters, settings_of(run, 1)).map_err(|error| cannot_run(run, &error))
    }

    /// Checks that a Python protocol has the code of its recording. Other code can repeat its events with other states.
    ///
    /// # Errors
    /// When a file has changed.
    pub fn require_recorded_modules(&self, run: &RunFile) -> Result<(), Problem> {
        let Ok(Some(program)) = self.program_of_run(run) else { return Ok(()) };
        for (path, hash) in Code::modules_of(&program) {
            if run.modules.get(&path).is_some_and(|recorded| *recorded != hash) {
                let message = format!("{path} has changed since {} ran, so its states may differ", run.name);
                return Err(Problem::new(message).next("restore that file, or start a new run"));
            }
        }
        Ok(())
    }

    /// Returns a hash of the files from which a run's program can load code. It is empty for a linked-in protocol.
    #[must_use]
    pub fn code_hash(&self, run: &RunFile) -> String {
        let Ok(Some(program)) = self.program_of_run(run) else { return String::new() };
        Code::of_program(&program).hash()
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

/// Creates the simulation of a recorded run, with its checks.
fn simulation_of(protocol: &dyn Runnable, run: &RunFile, threads: u32) -> Result<Box<dyn Simulated>, Problem> {
    let checked = Checked { names: &run.checks, exactly_from: None };
    let simulation = protocol.simulate_checked(&run.parameters, settings_of(run, threads), None, checked);
    simulation.map_err(|error| cannot_run(run, &error))
}

fn cannot_run(run: &RunFile, error: &SimulateError) -> Problem {
    Problem::new(format!("{} cannot run: {error}", run.name))
}

/// Whether a simulation repeats as far as it has come. One without a digest is compared by its counters.
fn repeats(protocol: &dyn Runnable, run: &RunFile) -> Result<bool, Problem> {
    if run.digest.is_none() && run.events == 0 {
        return Ok(true);
    }
    let has_ended = run.digest.is_some() && run.outcome != Some(Outcome::Stopped);
    let mut simulation = simulation_of(protocol, run, run.threads.max(1))?;
    simulation.run_until(if has_ended { Instant::MAX } else { end_of(run) });
    let report = simulation.report();
    Ok(match &run.digest {
        Some(digest) => *digest == report.digest.to_string(),
        None => (report.events, report.messages.bytes) == (run.events, run.messages.bytes),
    })
}

/// Returns the time that a run has reached.
pub(crate) fn end_of(run: &RunFile) -> Instant {
    Instant::from_nanos((run.virtual_seconds * 1e9).round() as u64)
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
