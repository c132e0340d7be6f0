//! Executes a single run without a recording or an observer. Sweeps are built from such runs.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant as Wall};

use crate::{Checked, Runnable, Simulated};
use rumormill_check::workload::RECOVERS;
use rumormill_core::plan::{Plan, Timed};
use rumormill_core::property::Gap;
use rumormill_core::trace::Sink;
use rumormill_core::{Instant, Outcome};
use rumormill_sim::search::without_faults;
use rumormill_sim::{Report, Settings, catch_panic};
use rumormill_trace::{Messages, RunFile, Target};

use super::gauges::Gauges;
use super::{Mode, Order, Resolved, Workbench};
use rumormill_experiment::Setup;

/// The virtual time between checks for cancellation.
const SLICE: Duration = Duration::from_millis(100);

const TICK: Duration = Duration::from_millis(20);

/// The results of one run.
#[derive(Clone, Debug)]
pub(crate) struct Trial {
    pub(crate) outcome: Outcome,
    pub(crate) virtual_seconds: f64,
    pub(crate) wall_seconds: f64,
    pub(crate) events: u64,
    pub(crate) messages: Messages,
    pub(crate) targets: BTreeMap<String, Target>,
    /// Each gauge's final value, averaged over peers. Empty unless gauges were collected.
    pub(crate) gauges: BTreeMap<String, f64>,
}

fn simulation(
    protocol: &dyn Runnable,
    resolved: &Resolved,
    sink: Option<Box<dyn Sink + Send>>,
) -> Option<Box<dyn Simulated>> {
    let names = resolved.checks(&protocol.properties()).ok()?;
    let checked = Checked { names: &names, exactly_from: None };
    protocol.simulate_checked(&resolved.setup.parameters, resolved.settings(), sink, checked).ok()
}

/// Simulates the run once to resolve its adaptive plan into concrete faults. Also returns the unapplied ones.
pub(super) fn concrete_plan(protocol: &dyn Runnable, resolved: &Resolved) -> Option<(Plan, Vec<Timed>)> {
    let simulate = || {
        let simulation = finished(protocol, resolved)?;
        let (plan, assessment, report) = (simulation.concrete_plan()?, simulation.assess(), simulation.report());
        drop(simulation);
        Some((
            excused(protocol, resolved, &plan, &report).unwrap_or(plan),
            assessment.map(|it| it.unapplied).unwrap_or_default(),
        ))
    };
    catch_panic(simulate).ok()?
}

fn finished(protocol: &dyn Runnable, resolved: &Resolved) -> Option<Box<dyn Simulated>> {
    let mut simulation = simulation(protocol, resolved, None)?;
    simulation.run_until(Instant::MAX);
    Some(simulation)
}

/// As in a search, the faults are not to blame if the service does not answer without them either. For such a run, returns
/// its concrete plan with that allowed.
pub(super) fn excused(
    protocol: &dyn Runnable,
    resolved: &Resolved,
    plan: &Plan,
    report: &rumormill_sim::Report,
) -> Option<Plan> {
    plan.final_reads().and(report.violations.first()).filter(|violation| violation.property == RECOVERS)?;
    let mut control = resolved.clone();
    control.setup.plan = without_faults(&Settings { plan: plan.clone(), ..resolved.settings() }).plan;
    let mut plan = plan.clone();
    plan.allow(&[Gap::NoRecovery]);
    (finished(protocol, &control)?.assess()?.summary.activity.runs.unrecovered > 0).then_some(plan)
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
        let order = Order { seed, record: None, ..resolved.order.clone() };
        let resolved = Resolved { order, experiment: resolved.experiment.clone(), setup: setup.clone() };
        match resolved.order.mode {
            Mode::Sim => catch_panic(|| self.simulate_alone(&resolved, cancel, gauges)).unwrap_or_else(|why| {
                Some(Trial::of_file(&RunFile { error: Some(format!("the run {why}")), ..RunFile::default() }))
            }),
            _ => self.wait_for(resolved, cancel).map(|file| Trial::of_file(&file)),
        }
    }

    fn simulate_alone(&self, resolved: &Resolved, cancel: &AtomicBool, gauges: Option<Gauges>) -> Option<Trial> {
        let began = Wall::now();
        let sink = gauges.clone().map(|gauges| Box::new(gauges) as Box<dyn Sink + Send>);
        let mut simulation = simulation(&*self.protocol_of(&resolved.experiment).ok()?, resolved, sink)?;
        let mut until = Instant::ZERO;
        loop {
            until = until + SLICE;
            match simulation.run_until(until) {
                Some(_) => {
                    let trial = Trial::of_report(&simulation.report(), began.elapsed());
                    return Some(Trial { gauges: gauges.map(|gauges| gauges.means()).unwrap_or_default(), ..trial });
                }
                None if cancel.load(Ordering::Relaxed) => return None,
                None => {}
            }
        }
    }

    /// Starts a run and waits for it to end. Returns `None` if it cannot start, or if `cancel` stops it.
    pub fn wait_for(&self, resolved: Resolved, cancel: &AtomicBool) -> Option<RunFile> {
        let is_cancelled = || cancel.load(Ordering::Relaxed);
        self.wait_until(resolved, &is_cancelled).filter(|_| !is_cancelled())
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
    fn of_report(report: &Report, wall: Duration) -> Self {
        let rumormill_sim::Messages { sent, delivered, dropped, bytes, .. } = report.messages;
        let target =
            |target: &rumormill_sim::TargetReport| Target { met: target.met.into(), peers: target.peers.into() };
        Self {
            outcome: report.outcome,
            virtual_seconds: report.virtual_time.as_secs_f64(),
            wall_seconds: wall.as_secs_f64(),
            events: report.events,
            messages: Messages { sent, delivered, dropped, bytes },
            targets: report.targets.iter().map(|(name, of)| (name.clone(), target(of))).collect(),
            gauges: BTreeMap::new(),
        }
    }

    fn of_file(file: &RunFile) -> Self {
        Self {
            outcome: file.outcome.unwrap_or(Outcome::Failed),
            virtual_seconds: file.virtual_seconds,
            wall_seconds: file.wall_seconds,
            events: file.events,
            messages: file.messages,
            targets: file.targets.clone(),
            gauges: BTreeMap::new(),
        }
    }
}
