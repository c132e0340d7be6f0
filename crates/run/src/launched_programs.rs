//! Executes a run whose peers are external programs that manage their own sockets.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::plan::{Fault, Network, Timed};
use rumormill_core::{Instant, Outcome};
use rumormill_experiment::{Problem, Program};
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
    let unsupported =
        plan.faults.iter().find(|timed| !Launcher::supports(&timed.fault)).map(|timed| timed.fault.name());
    let others = [("network", plan.network != Network::default()), ("churn", plan.churn.is_some())];
    match unsupported.or(others.iter().find(|(_, is_set)| *is_set).map(|(name, _)| *name)) {
        Some(name) => Err(Problem::new(SUPPORTED).next(format!("remove {name}")).in_file(resolved.experiment.file())),
        None => Ok(()),
    }
}

impl Running {
    /// Runs the programs until the run ends. All processes have exited on return.
    pub(super) fn run_launched(&mut self, program: Program) -> End {
        let (outcome, error) =
            self.launch(program).map_or_else(|error| (Outcome::Failed, Some(error)), |it| (it, None));
        End { outcome, digest: None, error }
    }

    fn launch(&mut self, Program { command, folder, arguments, .. }: Program) -> Result<Outcome, String> {
        let (setup, seed) = (self.resolved.setup.clone(), self.resolved.order.seed);
        let each = setup.parameters.count("messages").unwrap_or(0);
        let messages =
            setup.parameters.per_peer("messages").unwrap_or_else(|_| vec![each; setup.peers as usize].into());
        let temporary = rumormill_fs::temporary::folder("programs")
            .map_err(|error| format!("cannot create a temporary directory: {error}"))?;
        let logs = self.sinks.lock().recorder.as_ref().map_or(temporary.path(), |it| it.folder()).join("output");
        let mut invocation = match arguments.get(Program::FUNCTION).and_then(serde_json::Value::as_str) {
            Some(function) => python::launched(&command.concat(), function, &folder),
            None => Invocation { command, folder, environment: Vec::new() },
        };
        invocation.environment.push(("RUMORMILL_SCRATCH".into(), temporary.path().to_string_lossy().into()));
        let mut sinks = self.sinks.clone();
        let mut launcher = Launcher::new(invocation, &messages, &logs, &mut sinks)?;

        let mut planned: VecDeque<&Timed> = setup.plan.schedule().into();
        let names =
            |timed: &Timed| timed.fault.peers().iter().flat_map(|it| it.resolve(seed, setup.peers)).collect::<Vec<_>>();
        let joins = planned.iter().filter(|timed| matches!(timed.fault, Fault::Join { .. }));
        let joiners: Vec<u32> = joins.flat_map(|timed| names(timed)).collect();
        (1..=setup.peers).filter(|peer| !joiners.contains(peer)).try_for_each(|peer| launcher.start(peer))?;
        let mut published = Instant::ZERO;
        loop {
            let now = launcher.now();
            while let Some(timed) = planned.pop_front_if(|timed| Instant::ZERO + timed.at <= now) {
                launcher.apply(&timed.fault, seed)?;
            }
            self.inject_requested(&mut launcher)?;
            let next = planned.front().map_or(TICK, |timed| (Instant::ZERO + timed.at).since(now));
            let stepped = launcher.step(next.min(TICK));
            let totals = launcher.totals();
            let is_awaited = |timed: &&Timed| match timed.fault {
                Fault::Restart { .. } | Fault::Join { .. } => {
                    !names(timed).into_iter().all(|peer| launcher.is_up(peer))
                }
                _ => timed.fault == Fault::Wait,
            };
            let have_ended = totals.done as usize == totals.pids.len() && !planned.iter().any(is_awaited);
            let outcome = match now.since(Instant::ZERO) >= setup.stop.time_limit {
                _ if self.control.is_stopped() || self.sinks.is_violated() => Some(Outcome::Stopped),
                _ if have_ended && (setup.stop.targets_met || totals.done == 0) => Some(Outcome::Completed),
                true if setup.stop.targets_met => Some(Outcome::TimeLimit),
                is_over => is_over.then_some(Outcome::Completed),
            };
            let is_empty = have_ended && totals.done == 0;
            if outcome.is_some() || stepped.is_err() || now.since(published) >= TICK {
                published = now;
                self.publish(now, self.progress_of_launched(now, totals));
            }
            stepped?;
            match outcome {
                Some(Outcome::Completed) if is_empty => return Err("every peer is down, and none reported END".into()),
                Some(Outcome::Completed) => return launcher.release().map(|()| Outcome::Completed),
                Some(outcome) => return Ok(outcome),
                None => {}
            }
        }
    }

    fn inject_requested(&mut self, launcher: &mut Launcher<'_>) -> Result<(), String> {
        for FaultRequest { fault, answer } in self.control.take_faults() {
            let timed = Timed { at: launcher.now().since(Instant::ZERO), fault };
            let result = if Launcher::supports(&timed.fault) {
                self.note_fault(&timed);
                launcher.apply(&timed.fault, self.resolved.order.seed)?;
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
