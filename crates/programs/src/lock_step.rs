//! The host's side of the lock-step protocol (`docs/reference/lock-step.md`).
//!
//! A [`ChildPool`] keeps a pool of child processes. Each run leases one child, which holds the state of all the run's peers.
//! [`Remote`] is the [`Protocol`](rumormill_core::Protocol) that forwards handler calls to that child. If the child
//! fails, the handler raises a `Complaint`.
//!
//! A round trip costs more than a handler, so the simulator announces the activations that are certain, and they travel
//! in batches. A search instead interleaves its runs as coroutines or, for a Rust child, runs in the child. Batching
//! does not change a run.

mod connection;
mod debugger;
mod extensions;
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), path = "lock_step/no_hosted.rs")]
mod hosted;
mod interleave;
pub(crate) mod packets;
mod properties;
mod remote;
mod values;
mod watch;

use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rumormill_check::jepsen::Checker;
use rumormill_core::facts::Complaint;
use rumormill_core::secrets::Masks;
use rumormill_fs::process::Watchdog;
use rumormill_search::SEARCH_VERSION;
use rumormill_search::lock_step::wire::{Command, Greeting, Handle, Hello, Reply};
use rumormill_sim::subject::Exchange;
use serde::Serialize;

use crate::Invocation;
use connection::Connection;
use extensions::{Extensions, ExtraCommand, Keyed};

pub use debugger::allow_breakpoints;
pub use remote::{Config, Remote};
pub use rumormill_supervisor::texts::intern;
pub use values::{Message, Timer, fuzz};

/// The default handler timeout.
pub const TIMEOUT: Duration = Duration::from_secs(10);

type Shared = Arc<Mutex<Connection>>;

/// The child processes of a lock-step program.
pub struct ChildPool {
    invocation: Invocation,
    masks: Masks,
    hello: Hello,
    extensions: Extensions,
    warnings: Vec<String>,
    reports_evidence: bool,
    /// Whether a child can run a whole search itself.
    searches: bool,
    /// The number of interleaved jobs that have finished.
    finished_jobs: AtomicUsize,
    workload: Option<Checker>,
    /// The handler timeout in milliseconds.
    timeout: Arc<AtomicU64>,
    /// The child processes. A child is idle if this list holds the only reference to it.
    pool: Mutex<Vec<Shared>>,
    /// What runs the peers, if they are hosts.
    supervisors: Option<hosted::Supervisors>,
    /// What removes the folder that confined children may change.
    _scratch: Option<Watchdog>,
}

impl ChildPool {
    /// Starts the first child. `masks` covers the secrets that it inherits.
    ///
    /// # Errors
    /// When the program cannot start, exits, or does not speak the protocol. The error includes its last output.
    pub fn start(invocation: Invocation, masks: Masks, timeout: Duration) -> Result<Arc<Self>, String> {
        let pool = Self::open(invocation, masks, timeout)?;
        if pool.extensions.machines {
            return Err("the program has asyncio hosts; name it with python(..) in the experiment".into());
        }
        Ok(Arc::new(pool))
    }

    /// Like [`ChildPool::start`], for a [Python program](crate::python::invocation). If it has hosts, each life of each
    /// is a process of its own, and the children are confined. Unless `expects_hosts`, a first child finds that out.
    ///
    /// # Errors
    /// Those of [`ChildPool::start`].
    pub fn start_python(
        mut invocation: Invocation,
        masks: Masks,
        timeout: Duration,
        snapshot_memory: usize,
        expects_hosts: bool,
    ) -> Result<Arc<Self>, String> {
        if !expects_hosts {
            let pool = Self::open(invocation.clone(), masks.clone(), timeout)?;
            if !pool.extensions.machines {
                return Ok(Arc::new(pool));
            }
        }
        // The name of the folder has a fixed length, since programs see it.
        let folder = rumormill_fs::temporary::folder_in(&std::env::temp_dir(), ".tmp");
        let folder = folder.map_err(|error| format!("cannot create a temporary folder: {error}"))?;
        let folder = folder.keep().display().to_string();
        let scratch = Watchdog::new(&["rm", "-rf", "--", &folder]).map_err(|error| error.to_string())?;
        invocation.command.push(folder);
        let host = Self::open(invocation, masks, timeout)?;
        let program = host.extensions.hosted.as_ref();
        let supervisors =
            program.map(|program| hosted::Supervisors::new(program, &host.masks, timeout, snapshot_memory));
        Ok(Arc::new(Self { supervisors, _scratch: Some(scratch), ..host }))
    }

    fn open(invocation: Invocation, masks: Masks, timeout: Duration) -> Result<Self, String> {
        let timeout = Arc::new(AtomicU64::new(timeout.as_millis().max(1) as u64));
        let (connection, Greeting { hello, warnings, reports_evidence, searches, .. }, extensions) =
            Connection::open(&invocation, Arc::clone(&timeout))?;
        let workload =
            hello.workload.as_deref().map(str::parse).transpose().map_err(|why| format!("workload: {why}"))?;
        let pool = Mutex::new(vec![Arc::new(Mutex::new(connection))]);
        let searches = searches.as_deref() == Some(SEARCH_VERSION);
        let finished_jobs = AtomicUsize::new(0);
        Ok(Self {
            invocation,
            masks,
            hello,
            extensions,
            warnings,
            reports_evidence,
            searches,
            finished_jobs,
            workload,
            timeout,
            pool,
            supervisors: None,
            _scratch: None,
        })
    }

    /// Returns the masks for all that comes from the program.
    #[must_use]
    pub fn masks(&self) -> &Masks {
        &self.masks
    }

    /// Returns the program's warnings about its own source.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Whether its workload allows stale reads until the final ones.
    #[must_use]
    pub fn is_eventual(&self) -> bool {
        self.workload.as_ref().is_some_and(|workload| workload.model.is_eventual())
    }

    /// Whether the peers are processes on simulated machines.
    #[must_use]
    pub fn has_machines(&self) -> bool {
        self.supervisors.is_some()
    }

    /// Says which of those processes have had to run again, because a snapshot was impossible, and why.
    #[must_use]
    pub fn snapshot_obstacles(&self) -> Vec<String> {
        self.supervisors.iter().flat_map(hosted::Supervisors::snapshot_obstacles).collect()
    }

    /// Whether the program has said that it handles the calls of clients.
    #[must_use]
    pub fn accepts_calls(&self) -> bool {
        self.extensions.accepts_calls
    }

    /// Whether the program has said that its peers are meant to finish.
    #[must_use]
    pub fn finishes(&self) -> bool {
        self.extensions.finishes
    }

    /// Whether the child can tell states apart, as an exhaustive check needs.
    #[must_use]
    pub fn has_keys(&self) -> bool {
        self.extensions.keys
    }

    /// Returns a line of code that replays a counterexample as a test. `file` is the saved path without its extension.
    #[must_use]
    pub fn test_line(&self, file: &str) -> String {
        self.hello.test.replace("{file}", &file.replace('\\', "\\\\").replace('"', "\\\""))
    }

    /// Leases a child that runs a search itself, if the program can do that. The child ends with the search.
    #[must_use]
    pub fn search_channel(&self) -> Option<Exchange<'static>> {
        let child = Arc::clone(&self.searches.then(|| self.lease().ok())??.child);
        lock(&self.pool).retain(|other| !Arc::ptr_eq(other, &child));
        Some(Box::new(move |line| lock(&child).exchange(&line)))
    }

    /// Allocates a handle in an idle child, starting a new child if none is idle. Interleaved runs share one.
    fn lease(&self) -> Result<Object, String> {
        if let Some(child) = interleave::shared_child() {
            return Ok(Object::new(&child));
        }
        let mut pool = lock(&self.pool);
        pool.retain(|child| Arc::strong_count(child) > 1 || !lock(child).is_broken());
        if let Some(idle) = pool.iter().find(|child| Arc::strong_count(child) == 1) {
            return Ok(Object::new(idle));
        }
        drop(pool);
        let (connection, greeting, extensions) = Connection::open(&self.invocation, Arc::clone(&self.timeout))?;
        if greeting.hello != self.hello || extensions != self.extensions {
            return Err("the program has changed since this command began; start it again".into());
        }
        let child = Arc::new(Mutex::new(connection));
        let object = Object::new(&child);
        lock(&self.pool).push(child);
        Ok(object)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An owned handle to an object in a child. Cloning copies the remote object, and dropping releases it.
struct Object {
    child: Shared,
    handle: Handle,
}

impl Object {
    fn new(child: &Shared) -> Self {
        Self { child: Arc::clone(child), handle: lock(child).new_handle() }
    }

    /// Queues a command that has no reply.
    fn push(&self, command: &Command<'_>) {
        lock(&self.child).push(command);
    }

    /// Queues a command that has a reply, and locks the child once that reply is the next one to read.
    fn submit(&self, command: &impl Serialize) -> MutexGuard<'_, Connection> {
        let mut child = lock(&self.child);
        child.drain_batch();
        child.push(command);
        if interleave::is_active() {
            let own = (child.watch.take(), std::mem::take(&mut child.answers));
            drop(child);
            interleave::pause();
            child = lock(&self.child);
            (child.watch, child.answers) = own;
        }
        child
    }

    /// Sends a command that is not an activation.
    fn call(&self, command: &impl Serialize) -> Result<Reply, Complaint> {
        self.submit(command).reply_to_call()
    }

    /// Returns the key of a peer or of a property's state.
    fn key(&self) -> Result<Keyed, String> {
        lock(&self.child).may_watch = false;
        match self.call(&ExtraCommand::Key(self.handle))? {
            Reply::State(keyed) => {
                serde_json::from_value(keyed).map_err(|error| format!("the reply to `key`: {error}"))
            }
            _ => Err("the program's reply to `key` is not a state".into()),
        }
    }
}

impl Clone for Object {
    fn clone(&self) -> Self {
        let copy = Self::new(&self.child);
        self.push(&Command::Copy(self.handle, copy.handle));
        copy
    }
}

impl Drop for Object {
    fn drop(&mut self) {
        lock(&self.child).release(self.handle);
    }
}
