//! Executes a single run without a recording or an observer. Sweeps are built from such runs.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant as Wall};

use rumormill_check::workload::RECOVERS;
use rumormill_core::plan::{Plan, Timed};
use rumormill_core::property::Gap;
use rumormill_core::trace::Sink;
use rumormill_core::{Instant, Outcome};
use rumormill_experiment::Setup;
use rumormill_sim::subject::liveness::without_faults;
use rumormill_sim::{Report, Settings, catch_panic};
use rumormill_trace::{Messages, RunFile, Target};

use super::gauges::Gauges;
use super::{Mode, Resolved, RunRequest, Workbench};
use crate::{Checked, Runnable, Simulated};

/// The virtual time between checks for cancellation.
const SLICE: Duration = Duration::from_millis(100);

/// The wall time between checks of whether a run on another thread has ended.
const TICK: Duration = Duration::from_millis(20);

/// The results of one run.
#[derive(Clone, Debug)]
pub(crate) struct Trial {
    pub(crate) outcome: Outcome,
    /// The text of the first violation or of the error. A panic is a violation in a checked run, and otherwise an error.
    pub(crate) error: Option<String>,
    pub(crate) virtual_seconds: f64,
    pub(crate) wall_seconds: f64,
    pub(crate) events: u64,
    pub(crate) messages: Messages,
    pub(crate) targets: BTreeMap<String, Target>,
    /// Each gauge's final value, averaged over peers. Empty unless gauges were collected.
    pub(crate) gauges: BTreeMap<String, f64>,
}

/// Builds the simulation of a run, with its checks. Returns `None` if the run cannot start.
pub(super) fn simulation(
    protocol: &dyn Runnable,
    resolved: &Resolved,
    sink: Option<Box<dyn Sink + Send>>,
) -> Option<Box<dyn Simulated>> {
    let names = resolved.checks(&protocol.properties()).ok()?;
    let checked = Checked { names: &names, exactly_from: None };
    protocol.simulate_checked(&resolved.setup.parameters, resolved.settings(), sink, checked).ok()
}

/// The faults into which one simulation has resolved an adaptive plan.
pub(super) struct ConcretePlan {
    pub(super) plan: Plan,
    /// The entries of the original plan that were never applied.
    pub(super) unapplied: Vec<Timed>,
}

/// Simulates the run once to resolve its adaptive plan. Returns `None` if the run cannot start, or panics.
pub(super) fn concrete_plan(protocol: &dyn Runnable, resolved: &Resolved) -> Option<ConcretePlan> {
    catch_panic(|| simulate_plan(protocol, resolved)).ok()?
}

fn simulate_plan(protocol: &dyn Runnable, resolved: &Resolved) -> Option<ConcretePlan> {
    let simulation = simulate_to_end(protocol, resolved)?;
    let plan = simulation.concrete_plan()?;
    let unapplied = simulation.assess().map(|assessment| assessment.unapplied).unwrap_or_default();
    let report = simulation.report();
    // `excused` may start a second simulation, so this one frees its memory and processes first.
    drop(simulation);
    let plan = excused(protocol, resolved, &plan, &report).unwrap_or(plan);
    Some(ConcretePlan { plan, unapplied })
}

fn simulate_to_end(protocol: &dyn Runnable, resolved: &Resolved) -> Option<Box<dyn Simulated>> {
    let mut simulation = simulation(protocol, resolved, None)?;
    simulation.run_until(Instant::MAX);
    Some(simulation)
}

/// Decides whether a run's failure to recover is excused. As in a search, it is if the service does not answer in a
/// control run without faults either. Returns the concrete `plan` with that allowed, or `None` if there is no excuse.
pub(super) fn excused(protocol: &dyn Runnable, resolved: &Resolved, plan: &Plan, report: &Report) -> Option<Plan> {
    let violation = report.violations.first()?;
    if violation.property != RECOVERS || plan.final_reads().is_none() {
        return None;
    }
    let mut control = resolved.clone();
    control.setup.plan = without_faults(&Settings { plan: plan.clone(), ..resolved.settings() }).plan;
    let assessment = simulate_to_end(protocol, &control)?.assess()?;
    if assessment.summary.activity.runs.unrecovered == 0 {
        return None;
    }
    let mut plan = plan.clone();
    plan.allow(&[Gap::NoRecovery]);
    Some(plan)
}

impl Workbench {
    /// Runs one seed: a simulation on this thread, or real processes. Returns `None` if the run is cancelled or cannot
    /// start. Collecting `gauges` slows it down.
    pub(super) fn measured_trial(
        &self,
        resolved: &Resolved,
        setup: &Setup,
        seed: u64,
        cancel: &AtomicBool,
        gauges: Option<Gauges>,
    ) -> Option<Trial> {
        let run_request = RunRequest { seed, record: None, ..resolved.run_request.clone() };
        let resolved = Resolved { run_request, experiment: resolved.experiment.clone(), setup: setup.clone() };
        if resolved.run_request.mode != Mode::Sim {
            return self.wait_for(resolved, cancel).map(|file| Trial::of_file(&file));
        }
        match catch_panic(|| self.simulate_alone(&resolved, cancel, gauges)) {
            Ok(trial) => trial,
            Err(panic) => Some(Trial::failed(panic)),
        }
    }

    /// Simulates a run on this thread. Returns `None` if the run is cancelled or cannot start.
    fn simulate_alone(&self, resolved: &Resolved, cancel: &AtomicBool, gauges: Option<Gauges>) -> Option<Trial> {
        let began = Wall::now();
        let sink = gauges.clone().map(|gauges| Box::new(gauges) as Box<dyn Sink + Send>);
        let mut simulation = simulation(&*self.protocol_of(&resolved.experiment).ok()?, resolved, sink)?;
        let mut until = Instant::ZERO;
        loop {
            until = until + SLICE;
            if simulation.run_until(until).is_some() {
                break;
            }
            if cancel.load(Ordering::Relaxed) {
                return None;
            }
        }
        let mut trial = Trial::of_report(&simulation.report(), began.elapsed());
        if let Some(gauges) = gauges {
            trial.gauges = gauges.means();
        }
        Some(trial)
    }

    /// Starts a run and waits for it to end. Returns `None` if it cannot start, or if `cancel` stops it.
    pub fn wait_for(&self, resolved: Resolved, cancel: &AtomicBool) -> Option<RunFile> {
        let file = self.wait_until(resolved, &|| cancel.load(Ordering::Relaxed))?;
        if cancel.load(Ordering::Relaxed) { None } else { Some(file) }
    }

    /// Starts a run and waits for it to end, or stops it once `is_over`. Returns `None` if it cannot start.
    pub fn wait_until(&self, resolved: Resolved, is_over: &dyn Fn() -> bool) -> Option<RunFile> {
        let handle = self.start(resolved, Box::new(())).ok()?;
        while !handle.is_ended() {
            if is_over() {
                handle.stop();
                break;
            }
            std::thread::sleep(TICK);
        }
        Some(handle.wait())
    }
}

impl Trial {
    /// Returns the result of a run that has failed before anything was measured.
    pub(super) fn failed(error: String) -> Self {
        Self { error: Some(error), ..Self::of_file(&RunFile::default()) }
    }

    fn of_report(report: &Report, wall: Duration) -> Self {
        let rumormill_sim::Messages { sent, delivered, dropped, bytes, .. } = report.messages;
        let mut targets = BTreeMap::new();
        for (name, target) in &report.targets {
            targets.insert(name.clone(), Target { met: target.met.into(), peers: target.peers.into() });
        }
        let failure = report.failure_text();
        Self {
            outcome: report.outcome,
            error: if failure.is_empty() { None } else { Some(failure.into()) },
            virtual_seconds: report.virtual_time.as_secs_f64(),
            wall_seconds: wall.as_secs_f64(),
            events: report.events,
            messages: Messages { sent, delivered, dropped, bytes },
            targets,
            gauges: BTreeMap::new(),
        }
    }

    fn of_file(file: &RunFile) -> Self {
        Self {
            outcome: file.outcome.unwrap_or(Outcome::Failed),
            error: file.violations.first().map(|violation| &violation.text).or(file.error.as_ref()).cloned(),
            virtual_seconds: file.virtual_seconds,
            wall_seconds: file.wall_seconds,
            events: file.events,
            messages: file.messages,
            targets: file.targets.clone(),
            gauges: BTreeMap::new(),
        }
    }
}
