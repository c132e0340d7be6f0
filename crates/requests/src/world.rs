//! What the client's tasks share with the simulator: the clock, the sockets, and the events that they report.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{self, Poll, Waker};

use rumormill_core::time::nanos;
use rumormill_core::{Bytes, Duration, Instant, Rng};
use rumormill_kernel::net::{Network, Packet, SocketId};
use rumormill_supervisor::Rehearsed;

use super::client::Outcome;
use super::lock;

/// How long a socket waits for anything from its peer.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// The most bytes of one read from a socket.
const READ_BYTES: usize = 1 << 20;

/// What a task tells the role.
pub(super) enum Event {
    /// A line for the host's log.
    Line(String),
    /// The first attempt of a create has ended.
    FirstAttempt {
        has_failed: bool,
    },
    /// A service that has worked has failed a request.
    Error(String),
    /// The call with this id has ended.
    Completed(u64, Outcome),
    Rehearsed(Result<Rehearsed, String>),
    /// The host with this number is to be killed, and started again.
    Restart(u32),
}

/// What the tasks have done in one turn.
pub(super) struct Effects {
    pub packets: Vec<(u32, Packet)>,
    pub events: Vec<Event>,
    /// The time of the next turn, unless a packet comes first.
    pub deadline: Option<u64>,
}

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// The tasks of a role, which polls all of them whenever a packet has come or a deadline has passed. The mutex only
/// makes them `Sync`.
#[derive(Default)]
pub(super) struct Tasks(Mutex<Vec<Task>>);

impl Tasks {
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        lock(&self.0).push(Box::pin(task));
    }

    /// Polls the tasks until none of them gets any further.
    pub fn run(&self, world: &World, now: Instant) -> Effects {
        let mut context = task::Context::from_waker(Waker::noop());
        world.lock().advance(now);
        loop {
            world.lock().begin_round();
            lock(&self.0).retain_mut(|task| task.as_mut().poll(&mut context).is_pending());
            if !world.lock().has_progressed {
                return world.lock().take_effects();
            }
        }
    }
}

/// A handle of the shared state.
#[derive(Clone)]
pub(super) struct World(Arc<Mutex<State>>);

/// The shared state. Its times are the monotonic ones of the host, in nanoseconds.
pub(super) struct State {
    network: Network,
    names: Arc<[(IpAddr, String)]>,
    /// The addresses of the services that are down.
    pub absent: Vec<IpAddr>,
    rng: Rng,
    now: u64,
    /// The earliest deadline of the tasks that wait.
    deadline: Option<u64>,
    /// Whether a wait has ended in this round of polls.
    has_progressed: bool,
    events: Vec<Event>,
}

impl State {
    fn advance(&mut self, now: Instant) {
        self.now = self.now.max(now.as_nanos());
        self.network.advance(self.now);
    }

    fn begin_round(&mut self) {
        self.deadline = None;
        self.has_progressed = false;
    }

    fn take_effects(&mut self) -> Effects {
        self.network.flush(&mut || false);
        Effects {
            packets: std::mem::take(&mut self.network.outbox),
            events: std::mem::take(&mut self.events),
            deadline: self.deadline.into_iter().chain(self.network.deadline()).min(),
        }
    }
}

impl World {
    pub fn new(network: Network, names: Arc<[(IpAddr, String)]>, seed: u64) -> Self {
        let state = State {
            network,
            names,
            absent: Vec::new(),
            rng: Rng::new(seed),
            now: 0,
            deadline: None,
            has_progressed: false,
            events: Vec::new(),
        };
        Self(Arc::new(Mutex::new(state)))
    }

    pub fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.0)
    }

    pub fn receive(&self, now: Instant, from: u32, packet: &Packet) {
        let mut state = self.lock();
        state.advance(now);
        state.network.receive(from, packet.clone());
    }

    /// Returns the time since the run's start.
    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.lock().now)
    }

    pub fn report(&self, event: Event) {
        self.lock().events.push(event);
    }

    pub fn log(&self, line: String) {
        self.report(Event::Line(line));
    }

    /// Waits until `check` has a result, or returns `None` after the timeout.
    pub async fn wait<T>(&self, timeout: Duration, mut check: impl FnMut(&mut State) -> Option<T>) -> Option<T> {
        let deadline = nanos(self.now() + timeout);
        poll_fn(|_| {
            let mut state = self.lock();
            let result = check(&mut state);
            if result.is_some() || state.now >= deadline {
                state.has_progressed = true;
                return Poll::Ready(result);
            }
            state.deadline = Some(state.deadline.unwrap_or(deadline).min(deadline));
            Poll::Pending
        })
        .await
    }

    pub async fn sleep(&self, time: Duration) {
        self.wait(time, |_| None::<()>).await;
    }

    /// Returns the addresses of a name in a random order, as Docker's name server does.
    fn resolve(&self, name: &str) -> Vec<IpAddr> {
        if let Ok(address) = name.trim_matches(['[', ']']).parse() {
            return vec![address];
        }
        let mut state = self.lock();
        let known = state.names.iter().filter(|(_, known)| known.eq_ignore_ascii_case(name));
        let mut addresses = Vec::from_iter(known.map(|(address, _)| *address));
        addresses.retain(|address| !state.absent.contains(address));
        state.rng.shuffle(&mut addresses);
        addresses
    }
}

/// A TCP connection, which closes when it is dropped.
pub(super) struct Socket {
    world: World,
    id: SocketId,
}

impl Socket {
    /// Tries each address of a name in turn.
    pub async fn connect(world: &World, name: &str, port: u16) -> io::Result<Self> {
        let mut last_error = io::Error::other(format!("no running service has the name {name}"));
        for address in world.resolve(name) {
            let id = world.lock().network.client_socket(address.is_ipv6());
            let socket = Self { world: world.clone(), id };
            match socket.retry(|network| network.connect(id, SocketAddr::new(address, port))).await {
                Ok(()) => return Ok(socket),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }

    pub async fn write_all(&self, mut data: &[u8]) -> io::Result<()> {
        while !data.is_empty() {
            let written = self.retry(|network| network.send(self.id, data, None)).await?;
            data = &data[written..];
        }
        Ok(())
    }

    /// Returns the next bytes, or none once the peer has closed the connection.
    pub async fn read(&self) -> io::Result<Bytes> {
        let (data, _) = self.retry(|network| network.recv(self.id, READ_BYTES, false)).await?;
        Ok(data)
    }

    /// Repeats a call until it would no longer block.
    async fn retry<T>(&self, mut call: impl FnMut(&mut Network) -> Result<T, i32>) -> io::Result<T> {
        let attempt = |state: &mut State| match call(&mut state.network) {
            Err(libc::EAGAIN | libc::EINPROGRESS | libc::EALREADY) => None,
            result => Some(result),
        };
        match self.world.wait(SILENCE_MAX, attempt).await {
            Some(result) => result.map_err(|errno| io::Error::from_raw_os_error(errno).kind().into()),
            None => Err(io::ErrorKind::TimedOut.into()),
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.world.lock().network.close(self.id);
    }
}
