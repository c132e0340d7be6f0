//! The coordinator's side of a cluster run: connections to the agents, and the handling of lost hosts.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::try_join_all;
use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, PeerId};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::agent::{FromAgent, ToAgent};
use super::child::Running;
use super::clock_offset::ClockOffset;
use super::control::{MAX_COMMANDS, Notification, ProcessIncarnation, Router};
use super::coordinator::{Condition, Coordinator, Placement};
use super::machine::RunSpec;
use super::{LaunchConfig, MAX_BATCHES, StartError, lock, placement};
use crate::clock::monotonic_ns;
use crate::cluster::{Agent, Receiver, Sender};
use crate::control::{Down, Up};

/// The number of round trips for the initial estimate of a host's clock offset.
const FIRST_PINGS: usize = 8;
const PING_EVERY: Duration = Duration::from_millis(500);

/// Reading from agents pauses once this many event batches are queued, leaving room for the coordinator's own events.
const BACK_PRESSURE_BATCHES: usize = 64;

/// The queue of messages to one agent. It is unbounded, so the coordinator never waits.
type Outbox = mpsc::UnboundedSender<ToAgent>;

pub(super) struct AgentLink {
    pub name: String,
    outbox: Outbox,
    pub is_lost: bool,
}

/// The agents of a run. Dropping this closes their channels, which terminates the agents and their processes.
pub(super) struct Hosts {
    pub all: Vec<AgentLink>,
    tasks: JoinSet<()>,
}

impl Hosts {
    /// Has each agent generate its peers' keys, distributes the run's configuration and estimates clock offsets.
    pub async fn open(launch: &LaunchConfig, mut agents: Vec<Agent>, router: &Router) -> Result<Self, StartError> {
        let count = agents.len();
        warn_of_partition(&agents);
        let provisions = agents.iter_mut().enumerate().map(async |(index, agent)| {
            let peers = placement::of_host(launch.peers, index, count).collect();
            match ask(agent, &ToAgent::Provision(peers, agent.address)).await? {
                FromAgent::Keys(keys) => Ok(keys),
                _ => Err(failed(agent, "unexpected reply".into())),
            }
        });
        let run = ToAgent::Run(Box::new(RunSpec::new(launch, try_join_all(provisions).await?.concat())));
        let estimates = agents.iter_mut().map(async |agent| {
            agent.channel.sender.send(&run).await;
            let mut offset = ClockOffset::default();
            for _ in 0..FIRST_PINGS {
                if let FromAgent::Pong(sent, remote) = ask(agent, &ToAgent::Ping(monotonic_ns())).await? {
                    offset.sample(sent, remote, monotonic_ns());
                }
            }
            Ok::<_, StartError>(offset)
        });
        let offsets = try_join_all(estimates).await?;
        let (outboxes, queues): (Vec<_>, Vec<_>) = agents.iter().map(|_| mpsc::unbounded_channel()).unzip();
        let (outboxes, mut hosts): (Arc<[Outbox]>, _) =
            (outboxes.into(), Self { all: Vec::new(), tasks: JoinSet::new() });
        for (index, ((agent, offset), queue)) in agents.into_iter().zip(offsets).zip(queues).enumerate() {
            hosts.all.push(AgentLink { name: agent.host, outbox: outboxes[index].clone(), is_lost: false });
            let link =
                Link { index, outboxes: Arc::clone(&outboxes), offset: Mutex::new(offset), router: router.clone() };
            hosts.tasks.spawn(async move {
                let why = tokio::select! {
                    Err(error) = link.listen(agent.channel.receiver) => error.to_string(),
                    () = link.write_commands(agent.channel.sender, queue) => return,
                };
                let _ = link
                    .router
                    .notifications
                    .send((ProcessIncarnation::default(), Notification::HostLost { host: index, why }))
                    .await;
            });
        }
        Ok(hosts)
    }

    pub fn spawn(&self, host: usize, incarnation: ProcessIncarnation, peers: Vec<(u32, u32)>) -> Running {
        let outbox = &self.all[host].outbox;
        let _ = outbox.send(ToAgent::Spawn(incarnation, peers));
        let signals =
            forward(outbox, move |signal: rustix::process::Signal| ToAgent::Signal(incarnation, signal.as_raw()));
        // Use PID 0, because a remote PID is meaningless on this host.
        Running { pid: 0, signals }
    }

    pub fn wipe(&self, host: usize, peerid: u32) {
        let _ = self.all[host].outbox.send(ToAgent::Wipe(peerid));
    }

    pub async fn shut_down(&mut self) {
        self.tasks.shutdown().await;
    }
}

/// Warns if some hosts cannot reach each other. A peer has one socket, so it reaches only its own address family, and
/// never another host's loopback address.
fn warn_of_partition(agents: &[Agent]) {
    let Some(first) = agents.first() else { return };
    let network = |agent: &Agent| (agent.address.is_ipv4(), agent.address.is_loopback());
    if let Some(other) = agents.iter().find(|agent| network(agent) != network(first)) {
        tracing::warn!(
            "the peers on {} ({}) and on {} ({}) cannot reach each other, so the run is partitioned; reach all hosts \
             over IPv4 or all over IPv6, without a tunnel, or set RUMORMILL_HOST_ADDRESS on them",
            first.host,
            first.address,
            other.host,
            other.address
        );
    }
}

fn failed(agent: &Agent, why: String) -> StartError {
    StartError::Host { host: agent.host.clone(), why }
}

async fn ask(agent: &mut Agent, message: &ToAgent) -> Result<FromAgent, StartError> {
    agent.channel.sender.send(message).await;
    match agent.channel.receiver.recv().await {
        Ok(FromAgent::Failed(why)) => Err(failed(agent, why)),
        reply => reply.map_err(|error| failed(agent, error.to_string())),
    }
}

/// Returns a sender whose items are forwarded to an agent.
fn forward<T: Send + 'static>(outbox: &Outbox, wrap: impl Fn(T) -> ToAgent + Send + 'static) -> mpsc::Sender<T> {
    let (outbox, (sender, mut items)) = (outbox.clone(), mpsc::channel(MAX_COMMANDS));
    tokio::spawn(async move {
        while let Some(item) = items.recv().await {
            let _ = outbox.send(wrap(item));
        }
    });
    sender
}

/// The connection to one agent.
struct Link {
    index: usize,
    outboxes: Arc<[Outbox]>,
    offset: Mutex<ClockOffset>,
    router: Router,
}

impl Link {
    async fn write_commands(&self, sender: Sender, mut queue: mpsc::UnboundedReceiver<ToAgent>) {
        let mut pings = tokio::time::interval(PING_EVERY);
        pings.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let mut message = tokio::select! {
                _ = pings.tick() => ToAgent::Ping(monotonic_ns()),
                Some(message) = queue.recv() => message,
            };
            if let ToAgent::Command(_, Down::Go { start_ns, .. }) = &mut message {
                *start_ns = lock(&self.offset).start(*start_ns);
            }
            sender.send(&message).await;
        }
    }

    async fn listen(&self, mut receiver: Receiver) -> io::Result<std::convert::Infallible> {
        loop {
            let notifications = match receiver.recv().await? {
                FromAgent::Report(_, Up::Trace { events, dropped }) => {
                    self.trace(events, dropped).await;
                    continue;
                }
                FromAgent::Record(bytes) => {
                    let others = self.outboxes.iter().enumerate().filter(|(index, _)| *index != self.index);
                    others.for_each(|(_, outbox)| _ = outbox.send(ToAgent::Record(bytes.clone())));
                    continue;
                }
                FromAgent::Pong(sent, remote) => {
                    lock(&self.offset).sample(sent, remote, monotonic_ns());
                    continue;
                }
                FromAgent::Connected(incarnation) => (
                    incarnation,
                    Notification::Connected(forward(&self.outboxes[self.index], move |it| {
                        ToAgent::Command(incarnation, it)
                    })),
                ),
                FromAgent::Report(incarnation, report) => (incarnation, Notification::Report(report)),
                FromAgent::Closed(incarnation) => (incarnation, Notification::Closed),
                FromAgent::Exited(incarnation, exit) => (incarnation, Notification::Exited(exit)),
                FromAgent::Measured(samples) => (ProcessIncarnation::default(), Notification::Measured(samples)),
                FromAgent::Keys(_) => continue,
                FromAgent::Failed(why) => return Err(io::Error::other(why)),
            };
            self.router.notifications.send(notifications).await.map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
    }

    async fn trace(&self, mut events: Vec<Event>, dropped: u64) {
        let Some(trace) = &self.router.trace else { return };
        let correction = lock(&self.offset).correction();
        for event in &mut events {
            event.time = Instant::from_nanos(event.time.as_nanos().saturating_add_signed(correction));
        }
        while MAX_BATCHES - trace.events.capacity() >= BACK_PRESSURE_BATCHES && !trace.events.is_closed() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        trace.send(events, dropped);
    }
}

impl Coordinator {
    /// Whether the host of the process at index `unit` was lost. Peers on a lost host are never restarted.
    pub(super) fn is_lost(&self, unit: usize) -> bool {
        matches!(&self.placement, Placement::Cluster(hosts) if hosts.all[self.units[unit].host].is_lost)
    }

    /// Traces the assignment of peers to hosts.
    pub(super) fn note_placement(&mut self) {
        let Placement::Cluster(hosts) = &self.placement else { return };
        let note = |(index, host): (usize, &AgentLink)| {
            let (peers, id) =
                (placement::of_host(self.launch.peers, index, hosts.all.len()), self.events + 1 + index as u64);
            let mut event = Event::new(EventId::new(0, id), Instant::ZERO, PeerId(0), Kind::Note);
            (event.name, event.text) =
                ("host".into(), format!("{} has peers {} to {}", host.name, peers.start(), peers.end()));
            event
        };
        self.trace(hosts.all.iter().enumerate().map(note).collect());
        self.events += hosts.all.len() as u64;
    }

    /// Treats all peers of a host as permanently crashed.
    pub(super) fn lose_host(&mut self, host: usize, why: &str) {
        let Placement::Cluster(hosts) = &mut self.placement else { return };
        hosts.all[host].is_lost = true;
        let (name, peers) =
            (hosts.all[host].name.clone(), placement::of_host(self.launch.peers, host, hosts.all.len()));
        let text = format!("host {name} was lost ({why}); peers {} to {} count as crashed", peers.start(), peers.end());
        self.fault(self.clock.now(), "host lost", text.clone());
        lock(&self.shared_status.report).lost_hosts.push(text);
        for index in (0..self.units.len()).filter(|&index| self.units[index].host == host).collect::<Vec<_>>() {
            self.connections = self.connections.saturating_sub(self.units[index].connected.into());
            self.forget_process(index);
        }
        for peerid in peers {
            let before = std::mem::replace(&mut self.peer_mut(peerid).condition, Condition::Down);
            if matches!(before, Condition::Up | Condition::Dying) {
                self.crashed(peerid, &format!("host {name} was lost"));
            }
        }
    }
}
