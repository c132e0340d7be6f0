//! Executes a run whose peers are external programs that manage their own sockets.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::plan::{Fault, Network, Timed};
use rumormill_core::{Instant, Outcome};
use rumormill_experiment::{Problem, Program, Setup, Stop};
use rumormill_programs::reporter::{Launcher, Totals};
use rumormill_programs::{Invocation, python};
use rumormill_trace::{Messages, Target};

use super::handle::{FaultRequest, InjectError};
use super::start::{End, Running};
use super::{PROCESSES_MAX, Progress, Resolved};

/// The interval at which requests are polled and progress is published.
const TICK: Duration = Duration::from_millis(40);

const SUPPORTED: &str =
    "a program with its own sockets can only crash, be killed, restart, pause, resume, join and shut down";

/// Rejects settings and faults that are unsupported for external programs that manage their own sockets.
pub(super) fn check(resolved: &Resolved, is_on_cluster: bool) -> Result<(), Problem> {
    if is_on_cluster {
        let message = "programs with their own sockets find each other on one machine, so they cannot span hosts";
        return Err(Problem::field("as", message).next("run it as processes"));
    }
    let (peers, plan) = (resolved.setup.peers, &resolved.setup.plan);
    if peers > PROCESSES_MAX {
        return Err(Problem::field("peers", format!("{peers} processes exceed the limit of {PROCESSES_MAX}")));
    }
    let unsupported = if let Some(timed) = plan.faults.iter().find(|timed| !Launcher::supports(&timed.fault)) {
        timed.fault.name()
    } else if plan.network != Network::default() {
        "network"
    } else if plan.churn.is_some() {
        "churn"
    } else {
        return Ok(());
    };
    Err(Problem::new(SUPPORTED).next(format!("remove {unsupported}")).in_file(resolved.experiment.file()))
}

/// Why a run of launched programs has failed.
#[derive(Debug, thiserror::Error)]
enum LaunchError {
    #[error("cannot create a temporary directory: {0}")]
    Scratch(std::io::Error),
    /// The [`Launcher`]'s message on a program that has not started, or has misbehaved.
    #[error("{0}")]
    Launcher(String),
    #[error("every peer is down, and none reported END")]
    AllDown,
}

impl Running {
    /// Runs the programs until the run ends. All processes have exited on return.
    pub(super) fn run_launched(&mut self, program: Program) -> End {
        match self.launch(program) {
            Ok(outcome) => End { outcome, digest: None, error: None },
            Err(error) => End { outcome: Outcome::Failed, digest: None, error: Some(error.to_string()) },
        }
    }

    /// Starts the peers that do not join later, and follows them to the end of the run.
    fn launch(&mut self, Program { command, folder, arguments, .. }: Program) -> Result<Outcome, LaunchError> {
        let setup = self.resolved.setup.clone();
        let seed = self.resolved.run_request.seed;
        let each = setup.parameters.count("messages").unwrap_or(0);
        let messages =
            setup.parameters.per_peer("messages").unwrap_or_else(|_| vec![each; setup.peers as usize].into());
        let temporary = rumormill_fs::temporary::folder("programs").map_err(LaunchError::Scratch)?;
        let logs = match &self.sinks.lock().recorder {
            Some(recorder) => recorder.folder().join("output"),
            None => temporary.path().join("output"),
        };
        let mut invocation = match arguments.get(Program::FUNCTION).and_then(serde_json::Value::as_str) {
            Some(function) => python::launched(&command.concat(), function, &folder),
            None => Invocation { command, folder, environment: Vec::new() },
        };
        invocation.environment.push(("RUMORMILL_SCRATCH".into(), temporary.path().to_string_lossy().into()));
        let mut sinks = self.sinks.clone();
        let mut launcher = Launcher::new(invocation, &messages, &logs, &mut sinks).map_err(LaunchError::Launcher)?;

        let mut joiners = Vec::new();
        for timed in setup.plan.schedule() {
            if matches!(timed.fault, Fault::Join { .. }) {
                joiners.extend(peers_of(&timed.fault, seed, setup.peers));
            }
        }
        for peer in 1..=setup.peers {
            if !joiners.contains(&peer) {
                launcher.start(peer).map_err(LaunchError::Launcher)?;
            }
        }
        let outcome = self.follow_launched(&mut launcher, &setup)?;
        if outcome == Outcome::Completed {
            launcher.release().map_err(LaunchError::Launcher)?;
        }
        Ok(outcome)
    }

    /// Applies the planned and the requested faults, and publishes the progress, until the run has an outcome.
    fn follow_launched(&mut self, launcher: &mut Launcher<'_>, setup: &Setup) -> Result<Outcome, LaunchError> {
        let seed = self.resolved.run_request.seed;
        let mut planned: VecDeque<&Timed> = setup.plan.schedule().into();
        let mut published = Instant::ZERO;
        loop {
            let now = launcher.now();
            while let Some(timed) = planned.pop_front_if(|timed| Instant::ZERO + timed.at <= now) {
                launcher.apply(&timed.fault, seed).map_err(LaunchError::Launcher)?;
            }
            self.inject_requested(launcher)?;
            let next = planned.front().map_or(TICK, |timed| (Instant::ZERO + timed.at).since(now));
            let stepped = launcher.step(next.min(TICK));

            let totals = launcher.totals();
            let done = totals.done;
            let have_ended = done as usize == totals.pids.len()
                && !planned.iter().any(|timed| must_wait_for(&timed.fault, launcher, seed, setup.peers));
            let outcome = self.outcome_of_launched(&setup.stop, now, have_ended, done);
            if outcome.is_some() || stepped.is_err() || now.since(published) >= TICK {
                published = now;
                self.publish(now, self.progress_of_launched(now, totals));
            }
            stepped.map_err(LaunchError::Launcher)?;
            match outcome {
                Some(Outcome::Completed) if have_ended && done == 0 => return Err(LaunchError::AllDown),
                Some(outcome) => return Ok(outcome),
                None => {}
            }
        }
    }

    /// Returns the outcome if the run is over. `have_ended` says that every running peer has reported its end, and that
    /// no fault is left to wait for. `done` counts those peers.
    fn outcome_of_launched(&self, stop: &Stop, now: Instant, have_ended: bool, done: u32) -> Option<Outcome> {
        if self.control.is_stopped() || self.sinks.is_violated() {
            return Some(Outcome::Stopped);
        }
        if have_ended && (stop.targets_met || done == 0) {
            return Some(Outcome::Completed);
        }
        if now.since(Instant::ZERO) < stop.time_limit {
            return None;
        }
        Some(if stop.targets_met { Outcome::TimeLimit } else { Outcome::Completed })
    }

    fn inject_requested(&mut self, launcher: &mut Launcher<'_>) -> Result<(), LaunchError> {
        for FaultRequest { fault, answer } in self.control.take_faults() {
            let timed = Timed { at: launcher.now().since(Instant::ZERO), fault };
            let result = if Launcher::supports(&timed.fault) {
                self.note_fault(&timed);
                launcher.apply(&timed.fault, self.resolved.run_request.seed).map_err(LaunchError::Launcher)?;
                Ok(timed)
            } else {
                Err(InjectError::Wrong { field: "fault".into(), why: SUPPORTED.into() })
            };
            // Ignore send errors: the requester may have stopped waiting.
            _ = answer.send(result);
        }
        Ok(())
    }

    fn progress_of_launched(&self, now: Instant, totals: Totals) -> Progress {
        Progress {
            virtual_seconds: now.as_secs_f64(),
            wall_seconds: self.began.elapsed().as_secs_f64(),
            events: totals.records,
            messages: Messages { sent: totals.messages, ..Messages::default() },
            targets: totals.targets.into_iter().map(|(name, (met, peers))| (name, Target { met, peers })).collect(),
            peers: self.resolved.setup.peers,
            up: totals.pids.len() as u32,
            done: totals.done,
            pids: totals.pids,
            trace_dropped: 0,
        }
    }
}

/// Returns the numbers of the peers that a fault hits, in a run with this seed and this many peers.
fn peers_of(fault: &Fault, seed: u64, peers: u32) -> Vec<u32> {
    fault.peers().iter().flat_map(|selection| selection.resolve(seed, peers)).collect()
}

/// Whether a planned fault keeps the run from ending: it is a `wait`, or it will start a peer that is down.
fn must_wait_for(fault: &Fault, launcher: &Launcher<'_>, seed: u64, peers: u32) -> bool {
    match fault {
        Fault::Restart { .. } | Fault::Join { .. } => {
            peers_of(fault, seed, peers).into_iter().any(|peer| !launcher.is_up(peer))
        }
        Fault::Wait => true,
        _ => false,
    }
}
