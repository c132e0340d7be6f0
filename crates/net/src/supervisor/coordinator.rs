//! The coordinator: a single task that tracks which peers are up, schedules actions and detects the end of the run.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rumormill_core::plan::DiskFate;
use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, Outcome, PeerId};
use rustix::process::Signal;
use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval, sleep_until};

use super::child::{Exit, Running};
use super::control::{Notification, ProcessIncarnation, TraceSink};
use super::hosts::Hosts;
use super::machine::LocalPeers;
use super::meter::Meter;
use super::progress::Tally;
use super::timeline::Action;
use super::{ControlRequest, LaunchConfig, NetReport, SharedStatus, lock};
use crate::clock::RunClock;
use crate::control::{Down, TimedFault, Up};
use crate::deadline_queue::DeadlineQueue;
use crate::emitter::closing_event;

/// Maximum number of commands buffered for a process that is not ready yet.
const MAX_BACKLOG: usize = 1_024;

/// The interval between updates of the shared status.
const REFRESH: Duration = Duration::from_millis(100);

pub(super) struct Coordinator {
    pub(super) launch: LaunchConfig,
    pub(super) shared_status: Arc<SharedStatus>,
    pub(super) units: Vec<Unit>,
    /// Indexed by peer number minus 1.
    pub(super) peers: Vec<PeerState>,
    pub(super) tally: Tally,
    pub(super) timeline: DeadlineQueue<Action>,
    pub(super) clock: RunClock,
    pub(super) start_ns: u64,
    /// The faults to replay to processes that start later.
    pub(super) past: Vec<TimedFault>,
    pub(super) placement: Placement,
    pub(super) failure: Option<String>,
    pub(super) sink: TraceSink,
    pub(super) notifications: mpsc::Receiver<(ProcessIncarnation, Notification)>,
    pub(super) control_requests: mpsc::Receiver<ControlRequest>,
    pub(super) events: u64,
    pub(super) meter: Meter,
    /// The number of open control connections.
    pub(super) connections: usize,
}

/// The machine or hosts on which the processes run. Dropping it ends all processes.
pub(super) enum Placement {
    Local(Box<LocalPeers>),
    Cluster(Hosts),
}

impl Placement {
    pub fn name(&self, host: usize) -> &str {
        if let Self::Cluster(hosts) = self { &hosts.all[host].name } else { "this machine" }
    }
}

/// The coordinator's state for one peer process. It persists across restarts of that process.
#[derive(Debug, Default)]
pub(super) struct Unit {
    pub peers: Vec<u32>,
    pub host: usize,
    pub generation: u32,
    pub running: Option<Running>,
    /// The channel to the process, once it has connected.
    pub commands: Option<mpsc::Sender<Down>>,
    /// Whether the process's control connection is open.
    pub connected: bool,
    /// The exit status, held back until the control connection has been read to its end.
    pub exit: Option<Exit>,
    /// Whether the process's peers are ready to boot, or have booted.
    pub ready: bool,
    pub backlog: Vec<Down>,
    pub respawns: u32,
}

/// The coordinator's view of a peer.
#[derive(Debug)]
pub(super) struct PeerState {
    pub unit: usize,
    pub incarnation: u32,
    pub condition: Condition,
    pub paused: bool,
    /// A restart that waits for the peer's process to exit.
    pub pending_restart: Option<DiskFate>,
    /// Whether the peer's process was killed externally and is due to be restarted.
    pub killed: bool,
}

/// The lifecycle state of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    /// The peer has never booted.
    NotStarted,
    /// The peer is booting or running.
    Up,
    /// The peer's process has been killed but has not exited yet.
    Dying,
    /// The peer has crashed.
    Down,
}

impl Coordinator {
    /// Drives the run to completion and terminates all processes.
    pub async fn run(mut self) -> NetReport {
        let mut refresh = interval(REFRESH);
        refresh.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let limit = Instant::ZERO + self.launch.time_limit;
        let (outcome, error) = loop {
            if let Some(verdict) = self.verdict(limit) {
                break verdict;
            }
            let next = self.timeline.next().map_or(limit, |next| next.min(limit));
            let timer = sleep_until(self.clock.deadline(next));
            tokio::select! {
                Some((incarnation, notifications)) = self.notifications.recv() => self.handle_notification(incarnation, notifications).await,
                control_request = self.control_requests.recv() => match control_request {
                    Some(ControlRequest::Inject(fault, answer)) => {
                        // Reply first, so that the caller learns the fault's time before its events arrive.
                        let now = self.clock.now();
                        let _ = answer.send(now);
                        self.apply_fault(fault, now).await;
                    }
                    Some(ControlRequest::Request { peerid, text }) => self.request(peerid, text),
                    Some(ControlRequest::Stop) | None => break (Outcome::Stopped, None),
                },
                () = timer => {
                    while let Some(action) = self.timeline.due(self.clock.now()) {
                        self.act(action).await;
                    }
                }
                _ = refresh.tick() => {
                    self.refresh(None, None);
                    self.measure();
                }
            }
        };
        let wall = self.clock.now();
        self.finish().await;
        tracing::debug!(took = ?self.clock.now().since(wall), "all processes have ended");
        self.refresh(Some(outcome), error);
        let mut report = lock(&self.shared_status.report).clone();
        report.wall = wall.since(Instant::ZERO);
        report
    }

    /// Returns the run's outcome and its error message, if any, or `None` while the run is in progress.
    fn verdict(&self, limit: Instant) -> Option<(Outcome, Option<String>)> {
        if let Some(failure) = &self.failure {
            return Some((Outcome::Failed, Some(failure.clone())));
        }
        if self.clock.now() >= limit {
            if self.launch.until_time_limit {
                return Some((Outcome::Completed, None));
            }
            let running =
                (1..=self.launch.peers).filter(|&peerid| matches!(self.peer(peerid).condition, Condition::Up));
            let mut running =
                running.map(|peerid| (peerid, self.tally.is_done(peerid), self.tally.meets_targets(peerid)));
            return Some((Outcome::TimeLimit, Outcome::waiting_for_done(&mut running)));
        }
        let mut any_complete = false;
        for peerid in 1..=self.launch.peers {
            match self.peer(peerid).condition {
                Condition::Up if !self.launch.until_time_limit && self.tally.complete(peerid) => any_complete = true,
                Condition::Down if self.is_permanently_down(peerid) => {}
                _ => return None,
            }
        }
        if any_complete {
            Some((Outcome::Completed, None))
        } else {
            Some((Outcome::Failed, Some("all peers are permanently down".into())))
        }
    }

    fn is_permanently_down(&self, peerid: u32) -> bool {
        let (seed, peers) = (self.launch.seed, self.launch.peers);
        let returns = self.peer(peerid).killed || self.timeline.iter().any(|action| action.boots(peerid, seed, peers));
        !returns || self.is_lost(self.peer(peerid).unit)
    }

    async fn handle_notification(&mut self, incarnation: ProcessIncarnation, notifications: Notification) {
        let index = incarnation.unit as usize;
        let Some(unit) = self.units.get_mut(index) else { return };
        let present = unit.generation == incarnation.generation;
        match notifications {
            // Accept the status even if the reporting process has since been killed.
            Notification::Report(Up::Status(statuses)) => {
                statuses.into_iter().for_each(|status| self.tally.update(status))
            }
            Notification::Measured(samples) => self.measured(samples),
            Notification::HostLost { host, why } => self.lose_host(host, &why),
            Notification::Closed => {
                self.connections = self.connections.saturating_sub(1);
                if present {
                    unit.connected = false;
                    if let Some(exit) = unit.exit.take() {
                        self.exited(index, exit).await;
                    }
                }
            }
            Notification::Connected(commands) => {
                self.connections += 1;
                if present {
                    unit.commands = Some(commands);
                    unit.connected = true;
                }
            }
            _ if !present => {}
            Notification::Report(Up::Ready) => {
                unit.ready = true;
                self.send_start(index);
            }
            Notification::Report(Up::Failed { peerid, error }) => {
                self.failure = Some(error.blaming(format_args!("peer {peerid}:")).into())
            }
            Notification::Report(Up::Hello { .. } | Up::Trace { .. }) => {}
            // Defer the exit until the remaining reports are read, so that the crash is traced after them.
            Notification::Exited(exit) if unit.connected => unit.exit = Some(exit),
            Notification::Exited(exit) => self.exited(index, exit).await,
        }
    }

    /// Tells a ready process that the run has begun, and sends it the faults and commands that it missed.
    pub(super) fn send_start(&mut self, index: usize) {
        let (start_ns, past) = (self.start_ns, self.past.clone());
        let unit = &mut self.units[index];
        let missed = std::mem::take(&mut unit.backlog);
        if unit.ready {
            unit.send_command(Down::Go { start_ns, past });
            missed.into_iter().for_each(|command| unit.send_command(command));
        }
    }

    pub(super) fn peer(&self, peerid: u32) -> &PeerState {
        &self.peers[peerid as usize - 1]
    }

    pub(super) fn peer_mut(&mut self, peerid: u32) -> &mut PeerState {
        &mut self.peers[peerid as usize - 1]
    }

    pub(super) fn request(&mut self, peerid: u32, text: String) {
        if (1..=self.launch.peers).contains(&peerid) {
            let unit = self.peer(peerid).unit;
            self.units[unit].send_command(Down::Request { peerid, text });
        }
    }

    /// Spawns the process at `index`, assigning it only the peers that should be up.
    pub(super) async fn spawn(&mut self, index: usize) -> std::io::Result<()> {
        let unit = &self.units[index];
        let incarnation = ProcessIncarnation { unit: index as u32, generation: unit.generation };
        let up = unit.peers.iter().filter(|&&peerid| self.peer(peerid).condition == Condition::Up);
        let peers: Vec<(u32, u32)> = up.map(|&peerid| (peerid, self.peer(peerid).incarnation)).collect();
        let running = match &mut self.placement {
            Placement::Local(machine) => {
                let running = machine.spawn(incarnation, &peers).await?;
                lock(&self.shared_status.processes).push((running.pid, unit.peers.clone()));
                lock(&self.shared_status.report).pids.push(running.pid);
                running
            }
            Placement::Cluster(hosts) => hosts.spawn(unit.host, incarnation, peers),
        };
        self.units[index].running = Some(running);
        Ok(())
    }

    pub(super) fn signal(&self, index: usize, signal: Signal) {
        if let Some(running) = &self.units[index].running {
            let _ = running.signals.try_send(signal);
        }
    }

    /// Records a peer's crash in the trace.
    pub(super) fn crashed(&mut self, peerid: u32, how: &str) {
        let id = closing_event(peerid, self.peer(peerid).incarnation);
        let mut event = Event::new(id, self.clock.now(), PeerId(peerid.into()), Kind::Crashed);
        event.text = how.to_string();
        self.trace(vec![event]);
    }

    /// Records a fault in the trace as a network-level event.
    pub(super) fn fault(&mut self, at: Instant, name: &'static str, text: String) {
        self.events += 1;
        let mut event = Event::new(EventId::new(0, self.events), at, PeerId(0), Kind::Fault);
        event.name = name.into();
        event.text = text;
        self.trace(vec![event]);
    }

    pub(super) fn trace(&self, events: Vec<Event>) {
        if self.launch.recording {
            self.sink.send(events, 0);
        }
    }

    fn refresh(&self, outcome: Option<Outcome>, error: Option<String>) {
        let mut report = lock(&self.shared_status.report);
        self.tally.fill(&mut report);
        report.wall = self.clock.now().since(Instant::ZERO);
        report.trace_dropped = self.shared_status.trace_dropped.load(Ordering::Relaxed);
        report.up = self.peers.iter().filter(|peer| peer.condition == Condition::Up).count() as u32;
        report.restarts = self.units.iter().map(|unit| unit.respawns).sum();
        (report.outcome, report.error) = (outcome, error);
    }
}

impl Unit {
    /// Sends a command, or buffers it until the process is ready.
    pub fn send_command(&mut self, command: Down) {
        match &self.commands {
            Some(commands) if self.ready => drop(commands.try_send(command)),
            _ if self.running.is_some() && self.backlog.len() < MAX_BACKLOG => self.backlog.push(command),
            _ => {}
        }
    }

    /// Whether the process is dedicated to one peer.
    pub fn dedicated(&self) -> bool {
        self.peers.len() == 1
    }
}

/// Formats a set of peers for use in a user-facing message.
pub(super) fn named(peers: &[u32]) -> String {
    match peers {
        [one] => format!("peer {one}"),
        [first, .., last] => format!("{} peers from {first} to {last}", peers.len()),
        [] => "no peer".into(),
    }
}
