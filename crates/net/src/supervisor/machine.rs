//! One machine's peer processes, folders, tracker and control connections. Used by local runs and by cluster agents.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use rumormill_core::plan::Network;
use rumormill_core::{Parameters, Topology};
use serde::{Deserialize, Serialize};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::child::{Running, Spawner};
use super::control::{Notification, ProcessIncarnation, Router};
use super::folder::PeersFolder;
use super::{LaunchConfig, StartError};
use crate::assignment::{AssignedSeat, Assignment, ControlAddress, TrackerAddress};
use crate::members::{Members, Trust};
use crate::tracker::Tracker;
use crate::{Identity, PeerKey};

/// The configuration that all processes of a run share.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct RunSpec {
    pub args: Vec<String>,
    pub protocol: String,
    pub parameters: Parameters,
    pub seed: u64,
    pub topology: Topology,
    pub network: Network,
    pub recording: bool,
    /// The public keys of all peers, indexed by peer number minus 1.
    pub members: Vec<PeerKey>,
}

impl RunSpec {
    pub fn new(launch: &LaunchConfig, members: Vec<PeerKey>) -> Self {
        let LaunchConfig { args, protocol, parameters, seed, topology, plan, recording, .. } = launch.clone();
        Self { args, protocol, parameters, seed, topology, network: plan.network, recording, members }
    }
}

/// The peer processes of this machine. Dropping it kills them all.
pub(super) struct LocalPeers {
    /// The tasks that wait for the children, and the control server.
    tasks: JoinSet<()>,
    binary: PathBuf,
    run: RunSpec,
    listen: IpAddr,
    router: Router,
    control: SocketAddr,
    tracker_address: TrackerAddress,
    spawner: Spawner,
    pub tracker: Tracker,
    pub folder: PeersFolder,
}

impl LocalPeers {
    pub async fn open(
        binary: PathBuf,
        run: RunSpec,
        folder: PeersFolder,
        listen: IpAddr,
        router: Router,
    ) -> Result<Self, StartError> {
        let bind = |source| StartError::Bind { listen, source };
        let identity = Identity::random()?;
        let trust =
            Trust::Members { members: Arc::new(Members::new(run.members.clone())), tracker: Some(identity.key()) };
        let tracker = Tracker::start(&identity, &trust, listen)?;
        let tracker_address = TrackerAddress { address: tracker.address().map_err(bind)?, key: identity.key() };
        let spawner = Spawner::open().map_err(StartError::Thread)?;
        let local = if listen.is_loopback() { listen } else { Ipv4Addr::LOCALHOST.into() };
        let listener = TcpListener::bind((local, 0)).await.map_err(bind)?;
        let control = listener.local_addr().map_err(bind)?;
        let mut tasks = JoinSet::new();
        tasks.spawn(router.clone().serve(listener));
        Ok(Self { tasks, binary, run, listen, router, control, tracker_address, spawner, tracker, folder })
    }

    /// Starts a process for these (peer, incarnation) pairs. Its exit is reported as `Notification::Exited`.
    pub async fn spawn(&mut self, incarnation: ProcessIncarnation, peers: &[(u32, u32)]) -> io::Result<Running> {
        let RunSpec { args, protocol, parameters, seed, topology, network, recording, members } = self.run.clone();
        let seat =
            |&(peerid, incarnation): &(u32, u32)| AssignedSeat { peerid, incarnation, folder: self.folder.of(peerid) };
        let ProcessIncarnation { unit, generation } = incarnation;
        let assignment = Assignment {
            protocol,
            parameters,
            seed,
            topology,
            network,
            members,
            seats: peers.iter().map(seat).collect(),
            listen: self.listen,
            tracker: self.tracker_address.clone(),
            control: ControlAddress { address: self.control, token: self.router.token, unit, generation },
            recording,
            parent: std::process::id(),
        };
        let (running, monitor) = self.spawner.start(&self.binary, &args, assignment.to_bytes()).await?;
        while self.tasks.try_join_next().is_some() {}
        let notifications = self.router.notifications.clone();
        self.tasks.spawn(async move {
            let exit = monitor.await;
            let _ = notifications.send((incarnation, Notification::Exited(exit))).await;
        });
        Ok(running)
    }

    /// Kills all remaining peer processes.
    pub async fn shut_down(&mut self) {
        self.tasks.shutdown().await;
    }
}
