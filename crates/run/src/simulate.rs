//! Executes a run in the simulator, paced to the requested speed.

use std::time::{Duration, Instant as Wall};

use rumormill_core::explanation::Explanation;
use rumormill_core::plan::Timed;
use rumormill_core::trace::{Event, Sink};
use rumormill_core::{Instant, Outcome};
use rumormill_sim::{Settings, Status};
use rumormill_trace::{Messages, RunFile, Target};

use super::handle::{FaultRequest, InjectError};
use super::start::{End, EventSinks, Running};
use super::{Progress, Speed, limits, replay, trial};
use crate::{Checked, SimulateError, Simulated};

/// The target wall-clock duration of one simulation step at full speed. It bounds the delay of a stop request.
const SLICE: Duration = Duration::from_millis(40);

/// The interval between the steps of a paced run.
const TICK: Duration = Duration::from_millis(20);

/// Explaining a failure takes dozens of reruns, so it is skipped for runs that exceed these limits.
const EXPLAINED_EVENTS_MAX: u64 = 100_000;
const EXPLAINED_BUSY_MAX: Duration = EXPLAIN_TIMEOUT;

/// The time limit for explaining a failure. When it expires, the explanation uses the results so far.
const EXPLAIN_TIMEOUT: Duration = Duration::from_secs(20);

impl Running {
    /// Runs the simulation to its end, and stores its concrete plan, its violations and its assessment.
    pub(super) fn simulate(&mut self) -> End {
        let mut simulation = match self.new_simulation() {
            Ok(simulation) => simulation,
            Err(error) => return End { outcome: Outcome::Failed, digest: None, error: Some(error.to_string()) },
        };
        let (outcome, error) = self.drive(&mut simulation);
        let report = simulation.report();
        let is_adaptive = self.file.plan.is_adaptive();
        if is_adaptive && let Some(plan) = simulation.concrete_plan() {
            self.file.plan = plan;
        }
        // An invalid program is an error in the input, not a bug that the run found.
        if let Some(refusal) = report.refused() {
            return End { outcome: Outcome::Failed, digest: None, error: Some(refusal.to_string()) };
        }
        let mut assessment = simulation.assess();
        if let Some(assessment) = &mut assessment {
            assessment.unapplied.append(&mut self.missed);
        }
        self.control.lock().assessment = assessment;
        let mut progress = self.progress(&simulation.status());
        drop(simulation);
        if is_adaptive && let Some(plan) = trial::excused(&*self.protocol, &self.resolved, &self.file.plan, &report) {
            self.control.lock().excused = Some(plan);
            return End { outcome, digest: None, error };
        }
        self.file.violations = self.violations(&report);
        progress.virtual_seconds = report.virtual_time.as_secs_f64();
        self.publish(Instant::ZERO + report.virtual_time, progress);
        End { outcome, digest: Some(report.digest.to_string()), error }
    }

    /// Creates the simulation of the run's current plan. The events that the run has already emitted are skipped.
    fn new_simulation(&self) -> Result<Box<dyn Simulated>, SimulateError> {
        let mut sink: Option<Box<dyn Sink + Send>> = None;
        if self.wants_events {
            sink = Some(Box::new(Skipping { left: self.sinks.lock().emitted, sinks: self.sinks.clone() }));
        }
        let settings = Settings { plan: self.file.plan.clone(), ..self.resolved.settings() };
        let checked = Checked { names: &self.file.checks, exactly_from: None };
        self.protocol.simulate_checked(&self.resolved.setup.parameters, settings, sink, checked)
    }

    /// Injects a manual fault. A simulation cannot forget scripted faults, so if some have to make way, it is repeated
    /// up to the present without them.
    fn inject(&mut self, simulation: &mut Box<dyn Simulated>, request: FaultRequest) -> Result<(), SimulateError> {
        let FaultRequest { fault, answer } = request;
        let injected = simulation.inject(fault.clone()).map_err(|error| InjectError::of(&error));
        let timed = injected.map(|at| Timed { at, fault });
        let has_dropped_faults = timed.as_ref().is_ok_and(|timed| self.note_fault(timed));
        // Ignore send errors: the requester may have stopped waiting.
        let _ = answer.send(timed);
        if has_dropped_faults {
            let now = simulation.status().now;
            *simulation = self.new_simulation()?;
            simulation.run_until(now);
        }
        Ok(())
    }

    /// Explains a checked simulation that failed, by running it again. A stop request ends the replays early.
    pub(super) fn explain(&self, file: &RunFile) -> Option<Explanation> {
        let has_failed = matches!(file.outcome?, Outcome::Violated | Outcome::TimeLimit | Outcome::Failed);
        let is_small = file.events <= EXPLAINED_EVENTS_MAX && self.busy <= EXPLAINED_BUSY_MAX;
        // Only a simulation has a digest.
        if !has_failed || !is_small || file.digest.is_none() || file.checks.is_empty() {
            return None;
        }
        let settings = Settings { plan: file.plan.clone(), ..self.resolved.settings() };
        let began = Wall::now();
        let subject = self.protocol.subject(&file.checks)?;
        replay::explain(&subject, &settings, &|| self.control.is_stopped() || began.elapsed() > EXPLAIN_TIMEOUT).ok()?
    }

    /// Advances the simulation in steps, and serves requests between them. Returns the outcome and the error, if any.
    fn drive(&mut self, simulation: &mut Box<dyn Simulated>) -> (Outcome, Option<String>) {
        let run_request = &self.resolved.run_request;
        let speed = run_request.speed;
        let from = run_request.branch.as_ref().map_or(Instant::ZERO, |branch| Instant::ZERO + branch.at);
        let mut pace = Pace::new(speed, from);
        loop {
            for request in self.control.take_faults() {
                if let Err(error) = self.inject(simulation, request) {
                    return (Outcome::Failed, Some(error.to_string()));
                }
            }
            if self.control.is_stopped() {
                return (Outcome::Stopped, None);
            }
            pace.set(self.control.lock().speed.unwrap_or(speed));
            let begun = Wall::now();
            let ended = simulation.run_until(pace.next());
            self.busy += begun.elapsed();
            let status = simulation.status();
            self.publish(status.now, self.progress(&status));
            if let Some(outcome) = ended {
                let error = match outcome {
                    Outcome::Failed | Outcome::TimeLimit => simulation.report().failure,
                    _ => None,
                };
                return (outcome, error);
            }
            if let Some(error) = limits::out_of_memory() {
                return (Outcome::Failed, Some(error));
            }
            if let Some(rest) = pace.after(begun.elapsed()) {
                self.control.sleep(rest);
            }
        }
    }

    fn progress(&self, status: &Status) -> Progress {
        Progress {
            virtual_seconds: status.now.as_secs_f64(),
            wall_seconds: self.began.elapsed().as_secs_f64(),
            events: status.events,
            messages: messages(status.messages),
            targets: status.targets.iter().map(|(name, target)| (name.clone(), recorded_target(*target))).collect(),
            peers: status.peers,
            up: status.up,
            done: status.done,
            pids: Vec::new(),
            trace_dropped: 0,
        }
    }
}

/// A sink that skips its first events.
struct Skipping {
    left: u64,
    sinks: EventSinks,
}

impl Sink for Skipping {
    fn event(&mut self, event: &Event) {
        if self.left > 0 {
            self.left -= 1;
        } else {
            self.sinks.event(event);
        }
    }
}

fn recorded_target(target: rumormill_sim::TargetReport) -> Target {
    Target { met: target.met.into(), peers: target.peers.into() }
}

fn messages(messages: rumormill_sim::Messages) -> Messages {
    let rumormill_sim::Messages { sent, delivered, dropped, bytes, .. } = messages;
    Messages { sent, delivered, dropped, bytes }
}

/// Paces a simulation by choosing the virtual time that each step advances to.
struct Pace {
    speed: Speed,
    /// The run goes at full speed until this time.
    from: Instant,
    /// The wall-clock time at which the run reached `from`.
    began: Option<Wall>,
    /// The virtual time at which the latest step has ended.
    until: Instant,
    /// The virtual length of a step at full speed.
    slice: Duration,
}

impl Pace {
    fn new(speed: Speed, from: Instant) -> Self {
        Self { speed, from, began: None, until: Instant::ZERO, slice: Duration::from_millis(1) }
    }

    /// Changes the speed from the current virtual time on.
    fn set(&mut self, speed: Speed) {
        if speed != self.speed {
            self.speed = speed;
            self.from = self.from.max(self.until);
            self.began = None;
        }
    }

    fn is_fast(&self) -> bool {
        self.speed == Speed::Max || self.until < self.from
    }

    /// Returns the virtual time at which the next step ends.
    fn next(&mut self) -> Instant {
        self.until = match self.speed {
            Speed::Times(times) if self.until >= self.from => {
                let began = *self.began.get_or_insert_with(Wall::now);
                self.from + began.elapsed().mul_f64(times)
            }
            Speed::Times(_) => (self.until + self.slice).min(self.from),
            Speed::Max => self.until + self.slice,
        };
        self.until
    }

    /// Adapts the step size to the duration of the last step. Returns how long to sleep before the next.
    fn after(&mut self, took: Duration) -> Option<Duration> {
        if !self.is_fast() {
            return TICK.checked_sub(took);
        }
        if took < SLICE / 2 {
            self.slice = (self.slice * 2).min(Duration::from_secs(3600));
        } else if took > SLICE * 2 {
            self.slice = (self.slice / 2).max(Duration::from_micros(10));
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unpaced_run_adapts_its_step_size_to_the_time_each_step_takes() {
        let mut pace = Pace::new(Speed::Max, Instant::ZERO);
        for _ in 0..10 {
            pace.next();
            assert_eq!(pace.after(Duration::ZERO), None);
        }
        assert_eq!(pace.slice, Duration::from_millis(1024));
        pace.after(Duration::from_secs(1));
        assert_eq!(pace.slice, Duration::from_millis(512));
    }

    #[test]
    fn a_speed_limited_run_sleeps_for_the_rest_of_each_tick() {
        let mut pace = Pace::new(Speed::Times(0.0), Instant::ZERO);
        assert_eq!(pace.next(), Instant::ZERO);
        assert_eq!(pace.after(Duration::from_millis(5)), Some(Duration::from_millis(15)));
        assert_eq!(pace.after(Duration::from_millis(50)), None);
    }

    #[test]
    fn a_speed_change_continues_from_the_current_time() {
        let mut pace = Pace::new(Speed::Max, Instant::ZERO);
        let reached = pace.next();
        pace.set(Speed::Times(0.0));
        assert_eq!((pace.next(), pace.after(Duration::ZERO)), (reached, Some(TICK)));
    }

    #[test]
    fn a_branch_runs_at_full_speed_until_the_branch_point() {
        let from = Instant::from_nanos(5_000_000);
        let mut pace = Pace::new(Speed::Times(0.0), from);
        let mut reached = pace.next();
        while reached < from {
            assert_eq!(pace.after(Duration::ZERO), None);
            reached = pace.next();
        }
        assert_eq!((reached, pace.after(Duration::ZERO)), (from, Some(TICK)));
        assert_eq!(pace.next(), from);
    }
}
