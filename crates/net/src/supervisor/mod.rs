//! The supervisor: starts the processes of a run, applies the plan's faults, collects trace and progress, and stops all
//! processes together.
//!
//! A peer that the plan crashes, pauses, starts late or churns gets a dedicated process, so that a crash is a kill -9,
//! a pause is a SIGSTOP and a join is a new process. The other peers are grouped `peers_per_process` to a process.
//! Faults on those peers are emulated inside the shared process. That happens for manually injected faults, and for
//! plans that would need more than [`MAX_LONE`] dedicated processes. An emulated crash drops the peer and its
//! uncommitted writes, but closes its links gracefully.

mod agent;
pub(crate) mod child;
mod clock_offset;
mod control;
mod coordinator;
mod faults;
mod folder;
mod hosts;
mod incarnations;
mod machine;
mod meter;
mod placement;
mod progress;
mod shutdown;
mod start;
mod timeline;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rumormill_core::plan::{Fault, Plan};
use rumormill_core::trace::Event;
use rumormill_core::{Instant, Outcome, Parameters, Topology};
use serde::Serialize;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use crate::IdentityError;
use crate::cluster::Agent;
use crate::tracker::TrackerError;

pub use agent::serve_peers;
pub use folder::ScratchFolder;
pub use placement::{MAX_LONE, MAX_PROCESSES};

/// Maximum number of event batches queued for [`Supervisor::next_events`]. Further ones are dropped and counted.
const MAX_BATCHES: usize = 4_096;

/// Maximum number of external commands queued for the coordinator.
const MAX_CONTROL_REQUESTS: usize = 64;

/// The configuration of a run of real processes.
#[derive(Clone, Debug)]
pub struct LaunchConfig {
    /// The program to start for each process.
    pub binary: PathBuf,
    /// The arguments that make the program read an [`Assignment`](crate::Assignment) and call
    /// [`peer_main`](crate::peer_main).
    pub args: Vec<String>,
    /// The name of the protocol.
    pub protocol: String,
    /// The run's parameters.
    pub parameters: Parameters,
    /// The run's seed.
    pub seed: u64,
    /// The number of peers.
    pub peers: u32,
    /// The number of peers per process.
    pub peers_per_process: u32,
    /// The topology, which determines each peer's neighbors.
    pub topology: Topology,
    /// The network conditions and faults.
    pub plan: Plan,
    /// The run's folder, whose subfolder `peers/` holds the peers' keys and disks. If `None`, they are kept in a
    /// temporary folder that is removed at the end.
    pub folder: Option<PathBuf>,
    /// How long the run may take, once all peers have started.
    pub time_limit: Duration,
    /// Whether to keep running after all peers are done. If set, reaching the time limit counts as completion.
    pub until_time_limit: bool,
    /// Whether to send the trace to [`Supervisor::next_events`].
    pub recording: bool,
    /// Whether to restart an externally killed process from its disk, after one second.
    pub restart_killed: bool,
    /// The address to bind sockets to. Loopback keeps all traffic on this machine.
    pub listen: IpAddr,
}

impl LaunchConfig {
    /// Creates a configuration with the defaults: `peer` as the only argument, one peer per process, a full mesh, no
    /// faults, and a time limit of one minute.
    #[must_use]
    pub fn new(binary: PathBuf, protocol: &str, parameters: Parameters, peers: u32) -> Self {
        Self {
            binary,
            args: vec!["peer".into()],
            protocol: protocol.into(),
            parameters,
            seed: 0,
            peers,
            peers_per_process: 1,
            topology: Topology::Full,
            plan: Plan::default(),
            folder: None,
            time_limit: Duration::from_secs(60),
            until_time_limit: false,
            recording: true,
            restart_killed: true,
            listen: IpAddr::V4(Ipv4Addr::LOCALHOST),
        }
    }
}

/// An error that prevents a run from starting.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The run has no peers.
    #[error("0 peers: a run needs at least 1")]
    NoPeers,
    /// The run needs too many processes for one machine.
    #[error(
        "{peers} peers with {peers_per_process} in each process make {processes} processes, and at most {MAX_PROCESSES} \
         are allowed; put more peers in each process, or run this in the simulator"
    )]
    TooMany {
        /// The requested number of peers.
        peers: u32,
        /// The number of peers in each process.
        peers_per_process: u32,
        /// The resulting number of processes.
        processes: usize,
    },
    /// The peers' folder cannot be created.
    #[error("cannot write to {}: {source}; choose another folder for runs", path.display())]
    Folder {
        /// The folder.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// A peer's key cannot be generated.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A socket cannot be opened.
    #[error("cannot open a socket on {listen}: {source}")]
    Bind {
        /// The requested address.
        listen: IpAddr,
        /// The underlying error.
        source: io::Error,
    },
    /// The tracker cannot be started.
    #[error(transparent)]
    Tracker(#[from] TrackerError),
    /// The thread that spawns the processes cannot be started.
    #[error("cannot start a thread: {0}; are there too many processes on this machine?")]
    Thread(io::Error),
    /// The program cannot be started.
    #[error("cannot start {}: {source}; check that it exists, and this user's process limit", binary.display())]
    Spawn {
        /// The program.
        binary: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// A process exited before all peers had started.
    #[error("the process of {peers} exited during startup ({how}){}", stderr_suffix(stderr))]
    Died {
        /// The peers that the process was running, formatted for display.
        peers: String,
        /// The exit code or signal.
        how: String,
        /// The last lines of the process's standard error.
        stderr: String,
    },
    /// The startup timed out.
    #[error("only {ready} of {processes} processes were ready after {seconds} s; use fewer peers, or more per process")]
    Slow {
        /// The number of processes whose peers were ready.
        ready: usize,
        /// The total number of processes.
        processes: usize,
        /// The time waited.
        seconds: u64,
    },
    /// A host's agent has failed or was lost.
    #[error("host {host} failed during startup: {why}")]
    Host {
        /// The host's name.
        host: String,
        /// The cause.
        why: String,
    },
    /// The run was stopped before all peers had started.
    #[error("stopped before all peers had started")]
    Stopped,
}

fn stderr_suffix(stderr: &str) -> String {
    if stderr.is_empty() { String::new() } else { format!("; its last output:\n{stderr}") }
}

/// Message counters, summed over all peers and incarnations. A killed process may lose its last 20 ms of counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Messages {
    /// Messages that protocols sent.
    pub sent: u64,
    /// Messages delivered to protocols.
    pub delivered: u64,
    /// Messages known to be lost.
    pub dropped: u64,
    /// The total size of the sent messages' bodies.
    pub bytes: u64,
}

/// How many peers have met one of the protocol's progress targets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TargetReport {
    /// The number of peers that have met the target.
    pub met: u32,
    /// The number of peers that have reported progress towards the target.
    pub peers: u32,
}

/// The status of a run, in progress or finished.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct NetReport {
    /// The outcome, or `None` while the run is in progress.
    pub outcome: Option<Outcome>,
    /// The cause of a failure.
    pub error: Option<String>,
    /// The wall-clock time since the run's clock started.
    pub wall: Duration,
    /// The number of messages, timers, boots and requests that protocols handled.
    pub events: u64,
    /// The message counters.
    pub messages: Messages,
    /// Targets by name.
    pub targets: BTreeMap<String, TargetReport>,
    /// The number of peers that are booting or running, or were when the run ended.
    pub up: u32,
    /// The number of peers whose protocol has called `done`.
    pub done: u32,
    /// The number of events dropped because the supervisor or the trace's consumer did not keep up.
    pub trace_dropped: u64,
    /// The number of times that a peer was disconnected for sending an invalid frame or message.
    pub bad_frames: u64,
    /// The ids of all processes that were started.
    pub pids: Vec<u32>,
    /// The number of restarts of externally killed processes.
    pub restarts: u32,
    /// A description of each host failure.
    pub lost_hosts: Vec<String>,
}

/// A run of real processes. Dropping it kills them all.
#[derive(Debug)]
pub struct Supervisor {
    remote: Remote,
    events: mpsc::Receiver<Vec<Event>>,
    coordinator: JoinHandle<()>,
    report: watch::Receiver<Option<NetReport>>,
}

/// A cloneable handle for observing and controlling a run.
#[derive(Clone, Debug)]
pub struct Remote {
    control_requests: mpsc::Sender<ControlRequest>,
    shared_status: Arc<SharedStatus>,
}

/// The status that the coordinator publishes to all handles.
#[derive(Debug)]
struct SharedStatus {
    /// The PID and the peer numbers of each running process.
    processes: Mutex<Vec<(u32, Vec<u32>)>>,
    report: Mutex<NetReport>,
    trace_dropped: AtomicU64,
}

/// An external command to the coordinator.
#[derive(Debug)]
enum ControlRequest {
    /// Injects a fault and replies with its time.
    Inject(Fault, oneshot::Sender<Instant>),
    Request {
        peerid: u32,
        text: String,
    },
    Stop,
}

impl Supervisor {
    /// Starts the processes, and returns once all initial peers have registered and the run's clock has started.
    /// Dropping this future kills all processes. Must run within a tokio runtime.
    ///
    /// The peers run on the agents' hosts, or locally if `agents` is empty. Each agent must call [`serve_peers`] and
    /// gets a block of consecutive peers; `binary`, `folder` and `listen` are then ignored. Agents block if events are
    /// not consumed. Timestamps are corrected by each host's estimated clock offset, but an event may still appear to
    /// precede its cause on another host.
    ///
    /// # Errors
    /// When a folder, key, socket or process cannot be created, a process exits early or starts too slowly, or a host
    /// is lost.
    pub async fn start(launch: LaunchConfig, agents: Vec<Agent>) -> Result<Self, StartError> {
        let (control_requests, inbox) = mpsc::channel(MAX_CONTROL_REQUESTS);
        let (sink, events) = mpsc::channel(MAX_BATCHES);
        let (tell, report) = watch::channel(None);
        let shared_status = Arc::new(SharedStatus::default());
        let remote = Remote { control_requests, shared_status: Arc::clone(&shared_status) };
        let coordinator = coordinator::Coordinator::start(launch, agents, shared_status, inbox, sink).await?;
        let coordinator = tokio::spawn(async move {
            let report = coordinator.run().await;
            tell.send_replace(Some(report));
        });
        Ok(Self { remote, events, coordinator, report })
    }

    /// Returns the next batch of events. Each peer's events are in order, and peers are identified by number. Returns
    /// `None` once the run is over and all events have been returned.
    pub async fn next_events(&mut self) -> Option<Vec<Event>> {
        self.events.recv().await
    }

    /// Returns a handle that can be used while another task waits for events.
    #[must_use]
    pub fn remote(&self) -> Remote {
        self.remote.clone()
    }

    /// Returns the ids of the running processes.
    #[must_use]
    pub fn pids(&self) -> Vec<u32> {
        self.remote.pids()
    }

    /// Injects a fault now: see [`Remote::inject`].
    pub async fn inject(&self, fault: Fault) -> Option<Instant> {
        self.remote.inject(fault).await
    }

    /// Asks the run to stop. [`Supervisor::wait`] returns once it has.
    pub async fn stop(&self) {
        self.remote.stop().await;
    }

    /// Waits until the run has ended and all processes have exited. Can be called repeatedly.
    pub async fn wait(&mut self) -> NetReport {
        if let Ok(report) = self.report.wait_for(Option::is_some).await
            && let Some(report) = report.clone()
        {
            return report;
        }
        // The coordinator exited without a report, so it must have panicked.
        let mut report = self.remote.report();
        report.outcome = Some(Outcome::Failed);
        report.error = Some("the run's coordinator ended without a report".into());
        report
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        // Aborting the coordinator drops its child processes, which kills them.
        self.coordinator.abort();
    }
}

impl Remote {
    /// Injects a fault now. Returns the time of its event in the trace, or `None` if the run is over.
    pub async fn inject(&self, fault: Fault) -> Option<Instant> {
        let (answer, happened) = oneshot::channel();
        self.control_requests.send(ControlRequest::Inject(fault, answer)).await.ok()?;
        happened.await.ok()
    }

    /// Sends a user's request to one peer's protocol: see [`rumormill_core::Launch::request`].
    pub async fn request(&self, peerid: u32, text: String) {
        let _ = self.control_requests.send(ControlRequest::Request { peerid, text }).await;
    }

    /// Stops the run.
    pub async fn stop(&self) {
        let _ = self.control_requests.send(ControlRequest::Stop).await;
    }

    /// Returns the ids of the running processes.
    #[must_use]
    pub fn pids(&self) -> Vec<u32> {
        self.processes().into_iter().map(|(pid, _)| pid).collect()
    }

    /// Returns the PID and the peer numbers of each running process.
    #[must_use]
    pub fn processes(&self) -> Vec<(u32, Vec<u32>)> {
        lock(&self.shared_status.processes).clone()
    }

    /// Returns the state of the run, which is at most 100 ms old.
    #[must_use]
    pub fn report(&self) -> NetReport {
        lock(&self.shared_status.report).clone()
    }
}

impl Default for SharedStatus {
    fn default() -> Self {
        let report = NetReport {
            outcome: None,
            error: None,
            wall: Duration::ZERO,
            events: 0,
            messages: Messages::default(),
            targets: BTreeMap::new(),
            up: 0,
            done: 0,
            trace_dropped: 0,
            bad_frames: 0,
            pids: Vec::new(),
            restarts: 0,
            lost_hosts: Vec::new(),
        };
        Self { processes: Mutex::default(), report: Mutex::new(report), trace_dropped: AtomicU64::default() }
    }
}

/// Locks a mutex and ignores poisoning, because a panic cannot leave this plain data inconsistent.
fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
