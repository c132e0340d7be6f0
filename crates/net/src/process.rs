//! A peer process: runs its peers, reports to the supervisor and shuts down.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::panic::AssertUnwindSafe;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use rumormill_core::dynamic::{Config, Dynamic, Local};
use rumormill_core::facts::Complaint;
use rumormill_core::{Launch, ParameterError, Parameters};
use rumormill_fs::process::tie_to_parent;
use tokio::net::TcpStream;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::{JoinHandle, LocalSet, spawn_local};
use tokio::time::{MissedTickBehavior, interval, timeout};

use crate::assignment::{AssignedSeat, Assignment};
use crate::clock::RunClock;
use crate::control::{Down, MAX_DOCUMENT_BYTES, REPORT_EVERY, TimedFault, Up, read, write};
use crate::emitter::Outbox;
use crate::injector::FaultInjector;
use crate::members::Members;
use crate::peer::{Command, Handle, Peer, Shared, World};

/// Maximum number of events in one report to the supervisor. A report is normally far below [`MAX_DOCUMENT_BYTES`].
const MAX_BATCH: usize = 4_096;

/// The sampling interval of link queue lengths.
const MEASURE_EVERY: Duration = Duration::from_millis(250);

/// Maximum number of reports queued for the supervisor.
const MAX_REPORTS: usize = 64;

/// Maximum number of concurrent dials per process. A higher limit causes timeouts when all peers dial each other.
const MAX_DIALS: usize = 16;

/// Maximum number of concurrent tracker registrations per process. Hundreds at once would overflow the tracker's socket
/// buffer and force retransmissions.
const MAX_REGISTRATIONS: usize = 4;

/// How long a process may take to exit after it is told to stop.
pub(crate) const EXIT_TIMEOUT: Duration = STOP_TIMEOUT.saturating_add(FLUSH_TIMEOUT);

/// How long the peers may take to stop gracefully.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// The timeout for flushing the trace to the supervisor, which may be busy with the traces of many other processes.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(20);

/// An error that ends a peer process.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PeerError {
    /// The parent process has exited.
    #[error("the parent process has exited")]
    Orphaned,
    /// The protocol does not accept the parameters.
    #[error(transparent)]
    Parameters(#[from] ParameterError),
    /// The connection to the supervisor failed.
    #[error("lost the connection to the supervisor: {0}")]
    Control(#[from] io::Error),
    /// A peer cannot be set up.
    #[error("peer {peerid}: {error}")]
    Setup {
        /// The peer's number.
        peerid: u32,
        /// The cause.
        error: String,
    },
}

/// The main function of a peer process: runs the peers of `assignment` until the supervisor stops them. The process
/// does not outlive its parent. `configure` is usually [`Launch::config`].
///
/// # Errors
/// When the peers cannot be set up, or the supervisor is lost.
pub fn peer_main<P: Launch + 'static>(
    assignment: Assignment,
    configure: impl Fn(&Parameters) -> Result<P::Config, ParameterError>,
) -> Result<(), PeerError> {
    run_process(assignment, &|parameters| configure(parameters).map(Config::new::<P>))
}

/// Builds the type-erased configuration. Its underlying type determines which protocol runs.
type Configure<'a> = &'a dyn Fn(&Parameters) -> Result<Config<Local>, ParameterError>;

/// Runs a peer process. Not generic and never inlined, so that the runtime is compiled once for all protocols.
#[inline(never)]
fn run_process(assignment: Assignment, configure: Configure<'_>) -> Result<(), PeerError> {
    tie_to_parent(assignment.parent)
        .map_err(|error| if error.raw_os_error().is_some() { error.into() } else { PeerError::Orphaned })?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().max_blocking_threads(8).build()?;
    let result = LocalSet::new().block_on(&runtime, Process::run(assignment, configure));
    runtime.shutdown_timeout(Duration::from_millis(200));
    result
}

struct Process {
    shared: Rc<Shared<Dynamic<Local>>>,
    peers: Rc<RefCell<BTreeMap<u32, Running>>>,
    reports: mpsc::Sender<Up>,
    clock: RunClock,
    past: Vec<TimedFault>,
}

struct Running {
    handle: Handle,
    task: JoinHandle<()>,
}

impl Process {
    async fn run(assignment: Assignment, configure: Configure<'_>) -> Result<(), PeerError> {
        let stream = TcpStream::connect(assignment.control.address).await?;
        stream.set_nodelay(true)?;
        let (mut commands_in, mut control) = stream.into_split();
        let hello = &assignment.control;
        let (token, unit, generation) = (hello.token, hello.unit, hello.generation);
        write(&mut control, &Up::Hello { token, unit, generation }).await?;

        let outbox = Rc::new(RefCell::new(Outbox::new(assignment.recording, &assignment.protocol)));
        let (reports, waiting) = mpsc::channel(MAX_REPORTS);
        let reporter = spawn_local(report(control, Rc::clone(&outbox), waiting));
        let mut process = Self::new(assignment, configure, outbox, reports)?;
        tokio::select! {
            prepared = process.prepare_all() => prepared?,
            // The supervisor sends nothing before the peers are ready, so this read ends only on a disconnect.
            _ = read::<Down>(&mut commands_in, MAX_DOCUMENT_BYTES) => return Err(PeerError::Orphaned),
        }
        process.report(Up::Ready).await;
        loop {
            match read::<Down>(&mut commands_in, MAX_DOCUMENT_BYTES).await? {
                Some(Down::Stop) => break,
                Some(command) => process.handle_command(command),
                // The supervisor has closed the connection.
                None => return Err(PeerError::Orphaned),
            }
        }
        process.stop_peers().await;
        drop(process);
        // A flush timeout is an error, so that the exit code tells the supervisor that the trace is incomplete.
        timeout(FLUSH_TIMEOUT, reporter).await.map(drop).map_err(|_| io::Error::from(io::ErrorKind::TimedOut).into())
    }

    fn new(
        assignment: Assignment,
        configure: Configure<'_>,
        outbox: Rc<RefCell<Outbox>>,
        reports: mpsc::Sender<Up>,
    ) -> Result<Self, PeerError> {
        let members = Arc::new(Members::new(assignment.members.clone()));
        let salt = u64::from(assignment.control.unit) << 32 | u64::from(assignment.control.generation);
        let injector = FaultInjector::new(
            assignment.network.clone(),
            assignment.seed,
            members.count(),
            rumormill_core::rng::mix(salt),
        );
        let config = configure(&assignment.parameters)?;
        let injector = Rc::new(RefCell::new(injector));
        let world = World {
            seed: assignment.seed,
            config,
            members,
            injector: Some(Rc::clone(&injector)),
            outbox,
            dials: Arc::new(Semaphore::new(MAX_DIALS)),
        };
        let (world, verifier) = (Rc::new(world), Rc::default());
        let shared = Shared { assignment, world, injector, verifier, registrations: Semaphore::new(MAX_REGISTRATIONS) };
        let peers = Rc::default();
        Ok(Self { shared: Rc::new(shared), peers, reports, clock: RunClock::new(0), past: Vec::new() })
    }

    async fn report(&self, up: Up) {
        let _ = self.reports.send(up).await;
    }

    /// Sets up all peers, which then wait for the start of the run.
    async fn prepare_all(&self) -> Result<(), PeerError> {
        let seats = self.shared.assignment.seats.clone();
        let setups = seats.into_iter().map(|seat| {
            let starting = Starting::of(self);
            async move { (seat.peerid, starting.start(&seat).await) }
        });
        for (peerid, started) in join_all(setups).await {
            started.map_err(|error| PeerError::Setup { peerid, error })?;
        }
        Ok(())
    }

    fn handle_command(&mut self, command: Down) {
        match command {
            Down::Go { start_ns, past } => self.go(RunClock::new(start_ns), past),
            Down::Fault(timed) => self.fault(timed),
            Down::Crash { peerid } => {
                if let Some(peer) = self.peers.borrow_mut().remove(&peerid) {
                    peer.task.abort();
                    peer.handle.links.close();
                }
            }
            Down::Boot { peerid, incarnation } => self.boot(peerid, incarnation),
            Down::Pause { peerid, paused } => self.command(peerid, Command::Pause(paused)),
            Down::Request { peerid, text } => self.command(peerid, Command::Request(text)),
            Down::Stop => {}
        }
    }

    /// Sends a command to a peer, or drops the command if the peer's queue is full.
    fn command(&self, peerid: u32, command: Command) {
        if let Some(peer) = self.peers.borrow().get(&peerid) {
            let _ = peer.handle.commands.try_send(command);
        }
    }

    /// Applies the faults that predate this process, and boots its peers. The run may already be in progress.
    fn go(&mut self, clock: RunClock, past: Vec<TimedFault>) {
        self.clock = clock;
        for timed in past {
            self.fault(timed);
        }
        let peerids: Vec<u32> = self.peers.borrow().keys().copied().collect();
        for peerid in peerids {
            self.command(peerid, Command::Go { clock });
        }
        spawn_local(measure(Rc::clone(&self.peers)));
    }

    fn fault(&mut self, timed: TimedFault) {
        self.shared.injector.borrow_mut().apply(&timed.fault);
        for &peerid in self.peers.borrow().keys() {
            if let Some(command) = self.command_of(&timed, peerid) {
                self.command(peerid, command);
            }
        }
        self.past.push(timed);
    }

    fn command_of(&self, timed: &TimedFault, peerid: u32) -> Option<Command> {
        let (seed, peers) = (self.shared.world.seed, self.shared.world.members.count());
        Command::of_fault(&timed.fault, timed.at, peerid, seed, peers)
    }

    /// Boots a peer in the middle of the run.
    fn boot(&self, peerid: u32, incarnation: u32) {
        let Some(folder) = self.folder(peerid) else { return };
        let mut commands: Vec<Command> = self.past.iter().filter_map(|timed| self.command_of(timed, peerid)).collect();
        commands.push(Command::Go { clock: self.clock });
        let (starting, peers, reports) = (Starting::of(self), Rc::clone(&self.peers), self.reports.clone());
        spawn_local(async move {
            match starting.start(&AssignedSeat { peerid, incarnation, folder }).await {
                Ok(()) => {
                    let handle = peers.borrow().get(&peerid).map(|peer| peer.handle.clone());
                    for command in commands {
                        if let Some(handle) = &handle {
                            let _ = handle.commands.send(command).await;
                        }
                    }
                }
                Err(error) => drop(reports.send(Up::Failed { peerid, error: Complaint::failure(error) }).await),
            }
        });
    }

    /// Returns a peer's folder, which is a sibling of the other peers' folders.
    fn folder(&self, peerid: u32) -> Option<std::path::PathBuf> {
        let seat = self.shared.assignment.seats.first()?;
        Some(seat.folder.parent()?.join(peerid.to_string()))
    }

    /// Stops all peers gracefully.
    async fn stop_peers(&self) {
        let peers = std::mem::take(&mut *self.peers.borrow_mut());
        let stopping = peers.into_values().map(|peer| async move {
            let _ = peer.handle.commands.send(Command::Pause(false)).await;
            let _ = peer.handle.commands.send(Command::Stop).await;
            let _ = peer.task.await;
            peer.handle.links.closed().await;
        });
        let _ = timeout(STOP_TIMEOUT, join_all(stopping)).await;
    }
}

/// Periodically traces the length of each peer's link queues, until the process exits.
async fn measure(peers: Rc<RefCell<BTreeMap<u32, Running>>>) {
    let mut ticks = interval(MEASURE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        peers.borrow().values().for_each(|peer| peer.handle.links.measure());
    }
}

/// The shared state that is needed to start a peer.
struct Starting {
    shared: Rc<Shared<Dynamic<Local>>>,
    peers: Rc<RefCell<BTreeMap<u32, Running>>>,
    reports: mpsc::Sender<Up>,
}

impl Starting {
    fn of(process: &Process) -> Self {
        Self { shared: Rc::clone(&process.shared), peers: Rc::clone(&process.peers), reports: process.reports.clone() }
    }

    /// Sets up the peer and spawns its task, which waits for the start of the run.
    async fn start(self, seat: &AssignedSeat) -> Result<(), String> {
        let Self { shared, peers, reports } = self;
        let (peer, handle) = Peer::prepare(shared, seat).await.map_err(|error| error.to_string())?;
        let peerid = seat.peerid;
        let task = spawn_local(async move {
            let error = match AssertUnwindSafe(peer.run()).catch_unwind().await {
                Ok(Ok(())) => return,
                Ok(Err(error)) => Complaint::failure(error.to_string()),
                // The protocol's state may be inconsistent, but it is never used again.
                Err(panic) => Complaint::of_unwinding(&*panic).blaming("its protocol panicked:"),
            };
            let _ = reports.send(Up::Failed { peerid, error }).await;
        });
        if let Some(before) = peers.borrow_mut().insert(peerid, Running { handle, task }) {
            before.task.abort();
            before.handle.links.close();
        }
        Ok(())
    }
}

/// Sends reports as they arrive, and trace events and statuses every [`REPORT_EVERY`], until `reports` is closed.
async fn report(mut control: OwnedWriteHalf, outbox: Rc<RefCell<Outbox>>, mut reports: mpsc::Receiver<Up>) {
    let mut ticks = interval(REPORT_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let report = tokio::select! {
            _ = ticks.tick() => None,
            report = reports.recv() => match report {
                Some(report) => Some(report),
                None => {
                    let _ = flush(&mut control, &outbox).await;
                    return;
                }
            },
        };
        let written = async {
            flush(&mut control, &outbox).await?;
            match &report {
                Some(report) => write(&mut control, report).await,
                None => Ok(()),
            }
        };
        // The task that reads this connection sees the error too, and exits the process.
        if written.await.is_err() {
            return;
        }
    }
}

async fn flush(control: &mut OwnedWriteHalf, outbox: &RefCell<Outbox>) -> io::Result<()> {
    loop {
        let Some((events, dropped)) = outbox.borrow_mut().take_events(MAX_BATCH) else { break };
        write(control, &Up::Trace { events, dropped }).await?;
    }
    let statuses = outbox.borrow_mut().take_statuses();
    match statuses {
        Some(statuses) => write(control, &Up::Status(statuses)).await,
        None => Ok(()),
    }
}
