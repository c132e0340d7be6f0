//! The agent of a cluster run: it runs its host's share of the processes for the coordinator.
//!
//! Each agent runs a tracker for its own peers, and the coordinator relays their peer records to the other agents.
//! Peers therefore need to reach each other, but not the coordinator.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Mutex;

use rumormill_core::Parameters;
use rustix::process::Signal;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use super::child::{Exit, Running};
use super::control::{Notification, ProcessIncarnation, Router};
use super::folder::PeersFolder;
use super::lock;
use super::machine::{LocalPeers, RunSpec};
use super::meter::{Meter, Sample};
use crate::clock::monotonic_ns;
use crate::cluster::{Channel, Receiver, Sender};
use crate::control::{Down, Up};
use crate::{PeerKey, PeerRecord};

/// Maximum number of reports queued for the coordinator. Beyond it, processes buffer events and eventually drop them.
const MAX_WAITING: usize = 32;

/// A message from the coordinator to an agent.
#[derive(Serialize, Deserialize)]
pub(super) enum ToAgent {
    /// The first message: generate keys for these peers, which will listen on this address.
    Provision(Vec<u32>, IpAddr),
    /// The second message: the run's configuration.
    Run(Box<RunSpec>),
    /// Start a process that runs these (peer, incarnation) pairs.
    Spawn(ProcessIncarnation, Vec<(u32, u32)>),
    Signal(ProcessIncarnation, i32),
    Command(ProcessIncarnation, Down),
    /// Erase a peer's disk.
    Wipe(u32),
    /// The signed address record of a peer on another host.
    Record(Vec<u8>),
    /// A clock offset probe with the coordinator's current time.
    Ping(u64),
}

/// A message from an agent to the coordinator.
#[derive(Serialize, Deserialize)]
pub(super) enum FromAgent {
    Keys(Vec<PeerKey>),
    Connected(ProcessIncarnation),
    Report(ProcessIncarnation, Up),
    Closed(ProcessIncarnation),
    Exited(ProcessIncarnation, Exit),
    Measured(Vec<Sample>),
    /// The record of a peer on this agent's host.
    Record(Vec<u8>),
    /// The reply to a ping: the ping's timestamp and the agent's current time.
    Pong(u64, u64),
    /// The agent cannot continue, for this reason.
    Failed(String),
}

#[derive(Default)]
struct Process {
    running: Option<(Running, Vec<u32>)>,
    commands: Option<mpsc::Sender<Down>>,
}

type Processes = Mutex<BTreeMap<ProcessIncarnation, Process>>;

/// Runs processes of `binary` for the coordinator until `channel` closes or times out, and then terminates them all.
/// `localize` adapts the run's parameters to this host.
pub async fn serve_peers(channel: Channel, binary: PathBuf, localize: impl Fn(&mut Parameters)) {
    let Channel { sender, mut receiver } = channel;
    let Err(error) = serve(&sender, &mut receiver, binary, localize).await;
    tracing::debug!("the agent ends: {error}");
    // Report the failure, then wait for the coordinator to close the connection.
    let report = async {
        sender.send(&FromAgent::Failed(error.to_string())).await;
        std::future::pending().await
    };
    tokio::select! {
        () = report => {}
        () = async { while receiver.recv::<ToAgent>().await.is_ok() {} } => {}
    }
}

async fn serve(
    sender: &Sender,
    receiver: &mut Receiver,
    binary: PathBuf,
    localize: impl Fn(&mut Parameters),
) -> io::Result<std::convert::Infallible> {
    let unexpected = || io::Error::other("unexpected message from the coordinator");
    let ToAgent::Provision(peers, listen) = receiver.recv().await? else { return Err(unexpected()) };
    let folder = PeersFolder::create(None).map_err(io::Error::other)?;
    sender.send(&FromAgent::Keys(folder.keys(peers).map_err(io::Error::other)?)).await;
    let ToAgent::Run(mut run) = receiver.recv().await? else { return Err(unexpected()) };
    localize(&mut run.parameters);
    let (tell, notifications) = mpsc::channel(MAX_WAITING);
    let router = Router::new(tell, None).map_err(io::Error::other)?;
    let mut machine = LocalPeers::open(binary, *run, folder, listen, router).await.map_err(io::Error::other)?;
    let (processes, records) = (Processes::default(), machine.tracker.subscribe());
    let (pong, pongs) = mpsc::channel(1);
    // Keep reading commands while a report is blocked on sending, so that an unresponsive coordinator is detected.
    let error = tokio::select! {
        Err(error) = handle_commands(receiver, &mut machine, &processes, pong) => error,
        never = report(sender, &processes, notifications, records, pongs) => never,
    };
    machine.shut_down().await;
    Err(error)
}

async fn handle_commands(
    receiver: &mut Receiver,
    machine: &mut LocalPeers,
    processes: &Processes,
    pong: mpsc::Sender<FromAgent>,
) -> io::Result<std::convert::Infallible> {
    loop {
        match receiver.recv().await? {
            ToAgent::Spawn(incarnation, peers) => {
                let failed = |error| io::Error::other(format!("cannot start a process: {error}"));
                let running = machine.spawn(incarnation, &peers).await.map_err(failed)?;
                lock(processes).entry(incarnation).or_default().running =
                    Some((running, peers.iter().map(|it| it.0).collect()));
            }
            ToAgent::Signal(incarnation, signal) => {
                let processes = lock(processes);
                let running = processes.get(&incarnation).and_then(|process| process.running.as_ref());
                if let Some(((running, _), signal)) = running.zip(Signal::from_named_raw(signal)) {
                    let _ = running.signals.try_send(signal);
                }
            }
            ToAgent::Command(incarnation, command) => {
                if let Some(commands) = lock(processes).get(&incarnation).and_then(|it| it.commands.as_ref()) {
                    let _ = commands.try_send(command);
                }
            }
            ToAgent::Wipe(peerid) => machine.folder.wipe(peerid)?,
            ToAgent::Record(bytes) => machine.tracker.insert(PeerRecord::decode(&bytes).map_err(io::Error::other)?),
            ToAgent::Ping(sent) => _ = pong.try_send(FromAgent::Pong(sent, monotonic_ns())),
            ToAgent::Provision(..) | ToAgent::Run(_) => {}
        }
    }
}

async fn report(
    sender: &Sender,
    processes: &Processes,
    mut notifications: mpsc::Receiver<(ProcessIncarnation, Notification)>,
    mut records: mpsc::UnboundedReceiver<PeerRecord>,
    mut pongs: mpsc::Receiver<FromAgent>,
) -> io::Error {
    let (mut meter, mut ticks) = (Meter::default(), tokio::time::interval(super::meter::EVERY / 10));
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        let message = tokio::select! {
            biased;
            Some(pong) = pongs.recv() => pong,
            Some(record) = records.recv() => {
                let mut bytes = Vec::new();
                record.encode(&mut bytes);
                FromAgent::Record(bytes)
            }
            _ = ticks.tick() => {
                let processes = lock(processes);
                let running = processes.values().filter_map(|process| process.running.as_ref());
                let samples = meter.sample(running.map(|(running, peers)| (running.pid, peers.as_slice())));
                if samples.is_empty() {
                    continue;
                }
                FromAgent::Measured(samples)
            }
            Some((incarnation, notifications)) = notifications.recv() => match notifications {
                Notification::Connected(commands) => {
                    lock(processes).entry(incarnation).or_default().commands = Some(commands);
                    FromAgent::Connected(incarnation)
                }
                Notification::Report(report) => FromAgent::Report(incarnation, report),
                Notification::Closed => FromAgent::Closed(incarnation),
                Notification::Exited(exit) => {
                    lock(processes).remove(&incarnation);
                    FromAgent::Exited(incarnation, exit)
                }
                Notification::Measured(_) | Notification::HostLost { .. } => continue,
            },
        };
        sender.send(&message).await;
    }
}
