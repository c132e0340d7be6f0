//! Executes a run as real processes, on this machine or on a cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::Timed;
use rumormill_core::trace::{Event, Sink};
use rumormill_core::{Instant, Outcome, Value};
use rumormill_net::cluster::Launchers;
use rumormill_net::{LaunchConfig, NetReport, Remote, Supervisor};
use rumormill_trace::{Messages, Target};
use tokio::time::MissedTickBehavior;

use super::causal_order::CausalOrder;
use super::cluster::{Bundle, Task, interpreter_of};
use super::handle::{FaultRequest, InjectError};
use super::registry::PROGRAM_PARAMETER;
use super::reorder::{REORDER_WINDOW, ReorderBuffer};
use super::start::{End, Running};
use super::{Progress, Resolved, limits};

/// The interval at which requests are polled and progress is published.
const TICK: Duration = Duration::from_millis(40);

impl Running {
    /// Starts the processes and forwards their trace until the run ends. All processes have exited on return.
    pub(super) fn run_processes(&mut self) -> End {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
        match runtime {
            Ok(runtime) => runtime.block_on(self.supervise()),
            Err(error) => failure(format!("cannot start the run's threads: {error}")),
        }
    }

    async fn supervise(&mut self) -> End {
        let stopped = async {
            while !self.control.is_stopped() {
                tokio::time::sleep(TICK).await;
            }
        };
        let mut launchers = None;
        let started = tokio::select! {
            started = self.start_processes(&mut launchers) => started.map_err(|error| failure(error.to_string())),
            () = stopped => Err(End { outcome: Outcome::Stopped, digest: None, error: None }),
        };
        let end = match started {
            Ok(supervisor) => self.follow(supervisor).await,
            Err(end) => end,
        };
        if let Some(launchers) = launchers {
            launchers.finish().await;
        }
        end
    }

    /// Forwards the processes' events in order, and serves requests, until the run ends.
    async fn follow(&mut self, mut supervisor: Supervisor) -> End {
        let remote = supervisor.remote();
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut stopping = false;
        let mut sinks = self.sinks.clone();
        let mut sorter = EventSorter::new(self.cluster.is_some());
        loop {
            let until = tokio::select! {
                events = supervisor.next_events() => {
                    let Some(events) = events else { break };
                    for event in events {
                        sorter.push(event);
                    }
                    Instant::ZERO
                }
                _ = tick.tick() => {
                    let now = self.poll(&remote, &mut stopping).await;
                    sorter.advance(Instant::ZERO + now);
                    Instant::ZERO + now.saturating_sub(REORDER_WINDOW)
                }
            };
            sorter.emit_until(until, &mut sinks);
        }
        sorter.advance(Instant::MAX);
        sorter.emit_until(Instant::MAX, &mut sinks);
        let report = supervisor.wait().await;
        self.publish(Instant::ZERO + report.wall, self.progress_of(&report, 0));
        let errors: Vec<String> = report.error.into_iter().chain(report.lost_hosts).collect();
        let error = if errors.is_empty() { None } else { Some(errors.join("; ")) };
        End { outcome: report.outcome.unwrap_or(Outcome::Failed), digest: None, error }
    }

    /// Starts all processes. On a cluster, first starts the agents and stores their launchers in `launchers`.
    async fn start_processes(
        &self,
        launchers: &mut Option<Launchers>,
    ) -> Result<Supervisor, Box<dyn std::error::Error>> {
        let Resolved { setup, run_request, experiment } = &self.resolved;
        let mut parameters = setup.parameters.clone();
        if let Some(program) = self.protocol.program().and_then(|program| serde_json::to_string(program).ok()) {
            parameters.0.insert(PROGRAM_PARAMETER.into(), Value::Text(program));
        }
        let mut config = LaunchConfig::new(self.peer.binary.clone(), &experiment.protocol, parameters, setup.peers);
        config.args.clone_from(&self.peer.args);
        config.seed = run_request.seed;
        let hosts = self.cluster.as_ref().map_or(1, |cluster| cluster.host_count());
        config.peers_per_process = limits::peers_per_process(&self.resolved, hosts);
        config.topology = setup.topology;
        config.plan = setup.plan.clone();
        config.time_limit = setup.stop.time_limit;
        config.until_time_limit = !setup.stop.targets_met;
        config.recording = self.wants_events || !self.file.checks.is_empty();
        let Some(cluster) = &self.cluster else { return Ok(Supervisor::start(config, Vec::new()).await?) };
        let task = Task::Peers {
            bundle: Bundle::of(experiment, &[])?,
            python: interpreter_of(experiment),
            remote_python: cluster.remote_python.clone(),
        };
        let (agents, started) = cluster.connect(&self.peer.binary).await?;
        *launchers = Some(started);
        for agent in &agents {
            agent.channel.sender.send(&task).await;
        }
        Ok(Supervisor::start(config, agents).await?)
    }

    /// Injects the requested faults, stops the run if it must stop, and publishes its progress. Returns its time so
    /// far.
    async fn poll(&mut self, remote: &Remote, stopping: &mut bool) -> Duration {
        for FaultRequest { fault, answer } in self.control.take_faults() {
            let timed = match remote.inject(fault.clone()).await {
                Some(at) => Ok(Timed { at: at.since(Instant::ZERO), fault }),
                None => Err(InjectError::Over),
            };
            if let Ok(timed) = &timed {
                self.note_fault(timed);
            }
            // Ignore send errors: the requester may have stopped waiting.
            let _ = answer.send(timed);
        }
        let should_stop = self.control.is_stopped() || self.sinks.is_violated();
        if should_stop && !*stopping {
            *stopping = true;
            remote.stop().await;
        }
        let report = remote.report();
        let up = if self.cluster.is_some() { report.up } else { remote.pids().len() as u32 };
        self.publish(Instant::ZERO + report.wall, self.progress_of(&report, up));
        report.wall
    }

    fn progress_of(&self, report: &NetReport, up: u32) -> Progress {
        let mut targets = BTreeMap::new();
        for (name, target) in &report.targets {
            targets.insert(name.clone(), Target { met: target.met.into(), peers: target.peers.into() });
        }
        let rumormill_net::Messages { sent, delivered, dropped, bytes, .. } = report.messages;
        Progress {
            virtual_seconds: report.wall.as_secs_f64(),
            wall_seconds: self.began.elapsed().as_secs_f64(),
            events: report.events,
            messages: Messages { sent, delivered, dropped, bytes },
            targets,
            peers: self.resolved.setup.peers,
            up,
            done: report.done,
            pids: report.pids.clone(),
            trace_dropped: report.trace_dropped,
        }
    }
}

/// Sorts the events of all processes by time. On a cluster, whose clocks differ, it first puts them in causal order.
struct EventSorter {
    causal_order: Option<CausalOrder>,
    by_time: ReorderBuffer,
}

impl EventSorter {
    fn new(is_on_cluster: bool) -> Self {
        let causal_order = if is_on_cluster { Some(CausalOrder::default()) } else { None };
        Self { causal_order, by_time: ReorderBuffer::default() }
    }

    fn push(&mut self, event: Event) {
        match &mut self.causal_order {
            Some(causal_order) => causal_order.push(event, &mut |event| self.by_time.push(event)),
            None => self.by_time.push(event),
        }
    }

    /// Advances the clock by which events stop waiting for their causes.
    fn advance(&mut self, now: Instant) {
        if let Some(causal_order) = &mut self.causal_order {
            causal_order.advance(now, &mut |event| self.by_time.push(event));
        }
    }

    fn emit_until(&mut self, until: Instant, sink: &mut impl Sink) {
        while let Some(event) = self.by_time.next(until) {
            sink.event(&event);
        }
    }
}

fn failure(error: String) -> End {
    End { outcome: Outcome::Failed, digest: None, error: Some(error) }
}
