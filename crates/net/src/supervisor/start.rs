//! Sets up a run: generates keys, starts the tracker and the processes, and starts all peers at once.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::trace::Event;
use tokio::sync::mpsc;
use tokio::time::timeout_at;

use super::child::Exit;
use super::control::{Notification, ProcessIncarnation, Router, TraceSink};
use super::coordinator::{Condition, Coordinator, PeerState, Placement, Unit, named};
use super::folder::PeersFolder;
use super::hosts::Hosts;
use super::machine::{LocalPeers, RunSpec};
use super::progress::Tally;
use super::{ControlRequest, LaunchConfig, SharedStatus, StartError, placement, timeline};
use crate::clock::{RunClock, monotonic_ns};
use crate::cluster::Agent;
use crate::control::Up;

/// Maximum number of notifications queued for the coordinator. At the limit, senders block.
const MAX_NOTIFICATIONS: usize = 1_024;

impl Coordinator {
    /// Starts all processes, and returns once all peers have registered and the run's clock has started.
    pub async fn start(
        launch: LaunchConfig,
        agents: Vec<Agent>,
        shared_status: Arc<SharedStatus>,
        control_requests: mpsc::Receiver<ControlRequest>,
        events: mpsc::Sender<Vec<Event>>,
    ) -> Result<Self, StartError> {
        let (hosts, mut units) = (agents.len().max(1), Vec::new());
        for host in 0..hosts {
            let seats = placement::assign(&launch, placement::of_host(launch.peers, host, hosts))?;
            units.extend(seats.into_iter().map(|peers| Unit { peers, host, ..Unit::default() }));
        }
        let ((tell, notifications), sink) =
            (mpsc::channel(MAX_NOTIFICATIONS), TraceSink { events, shared_status: Arc::clone(&shared_status) });
        let router = Router::new(tell, Some(sink.clone()))?;
        let placement = if agents.is_empty() {
            let folder = PeersFolder::create(launch.folder.as_deref())?;
            let run = RunSpec::new(&launch, folder.keys(1..=launch.peers)?);
            Placement::Local(Box::new(
                LocalPeers::open(launch.binary.clone(), run, folder, launch.listen, router).await?,
            ))
        } else {
            Placement::Cluster(Hosts::open(&launch, agents, &router).await?)
        };

        let (seed, peers) = (launch.seed, launch.peers);
        let mut coordinator = Self {
            peers: states(&units, &timeline::joiners(&launch.plan, seed, peers), peers),
            units,
            tally: Tally::new(peers),
            timeline: timeline::of(&launch.plan, seed, peers),
            clock: RunClock::new(0),
            start_ns: 0,
            past: Vec::new(),
            failure: None,
            events: 0,
            meter: super::meter::Meter::default(),
            connections: 0,
            launch,
            shared_status,
            placement,
            sink,
            notifications,
            control_requests,
        };
        coordinator.start_processes().await?;
        Ok(coordinator)
    }

    /// Spawns the processes of the initial peers, and starts the run when all are ready.
    async fn start_processes(&mut self) -> Result<(), StartError> {
        let time_limit = Duration::from_secs(15) + Duration::from_millis(200) * self.launch.peers.min(1_000);
        let started = tokio::time::Instant::now();
        let mut deadline = started + time_limit;
        for unit in 0..self.units.len() {
            if self.units[unit].peers.iter().any(|&peerid| self.peer(peerid).condition == Condition::Up) {
                let spawned = self.spawn(unit).await;
                let binary = self.launch.binary.clone();
                spawned.map_err(|source| StartError::Spawn { binary, source })?;
            }
        }
        while let Some(waiting) = self.units.iter().position(|unit| unit.running.is_some() && !unit.ready) {
            let received = tokio::select! {
                received = timeout_at(deadline, self.notifications.recv()) => received,
                control_request = self.control_requests.recv() => match control_request {
                    Some(ControlRequest::Stop) | None => return Err(StartError::Stopped),
                    Some(_) => continue,
                },
            };
            match received {
                Ok(Some((incarnation, notifications))) => {
                    // Extend the deadline whenever a process connects or is ready, to tolerate a busy machine.
                    if matches!(notifications, Notification::Connected(_) | Notification::Report(Up::Ready)) {
                        deadline = tokio::time::Instant::now() + time_limit;
                    }
                    self.handle_startup_notification(incarnation, notifications)?;
                }
                Ok(None) | Err(_) => {
                    let ready = self.units.iter().filter(|unit| unit.ready).count();
                    let processes = self.units.iter().filter(|unit| unit.running.is_some()).count();
                    tracing::debug!(unit = waiting, "still waiting");
                    return Err(StartError::Slow { ready, processes, seconds: started.elapsed().as_secs() });
                }
            }
        }
        self.start_ns = monotonic_ns();
        self.clock = RunClock::new(self.start_ns);
        self.note_placement();
        self.apply_initial_faults();
        for unit in 0..self.units.len() {
            self.send_start(unit);
        }
        Ok(())
    }

    /// Handles a notification that arrives before the run has begun.
    fn handle_startup_notification(
        &mut self,
        incarnation: ProcessIncarnation,
        notifications: Notification,
    ) -> Result<(), StartError> {
        let Some(unit) = self.units.get_mut(incarnation.unit as usize) else { return Ok(()) };
        match notifications {
            Notification::Connected(commands) => {
                self.connections += 1;
                unit.commands = Some(commands);
                unit.connected = true;
            }
            Notification::Report(Up::Ready) => unit.ready = true,
            Notification::Exited(Exit { how, stderr, .. }) => {
                let peers = named(&unit.peers);
                return Err(StartError::Died { peers, how, stderr });
            }
            Notification::HostLost { host, why } => {
                return Err(StartError::Host { host: self.placement.name(host).into(), why });
            }
            Notification::Report(_) | Notification::Closed | Notification::Measured(_) => {}
        }
        Ok(())
    }
}

fn states(seats: &[Unit], joiners: &[u32], peers: u32) -> Vec<PeerState> {
    let mut units = vec![0; peers as usize];
    for (unit, seated) in seats.iter().enumerate() {
        seated.peers.iter().for_each(|&peerid| units[peerid as usize - 1] = unit);
    }
    let state = |(unit, peerid): (usize, u32)| {
        let is_late_joiner = joiners.binary_search(&peerid).is_ok();
        let condition = if is_late_joiner { Condition::NotStarted } else { Condition::Up };
        PeerState { unit, incarnation: 0, condition, paused: false, pending_restart: None, killed: false }
    };
    units.into_iter().zip(1..).map(state).collect()
}
