//! The host's side of the lock-step protocol (`docs/lock-step.md`).
//!
//! A [`Host`] keeps a pool of child processes. Each run leases one child, which holds the state of all the run's peers.
//! [`Remote`] is the [`Protocol`](rumormill_core::Protocol) that forwards handler calls to that child. If the child
//! fails, the handler unwinds as in a panic, with the error message as the payload.

mod connection;
mod debugger;
mod extensions;
mod properties;
mod remote;
mod values;
mod watch;

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rumormill_check::jepsen::Checker;
use rumormill_sim::lock_step::wire::{Command, Greeting, Handle, Hello, Reply};

use crate::Invocation;
use connection::Connection;
pub use debugger::allow_breakpoints;
use extensions::Extensions;
pub use remote::{Config, Remote};
pub use values::{Message, Timer, fuzz, intern};

/// The default handler timeout.
pub const TIMEOUT: Duration = Duration::from_secs(10);

type Shared = Arc<Mutex<Connection>>;

/// A lock-step program.
pub struct Host {
    invocation: Invocation,
    hello: Hello,
    extensions: Extensions,
    warnings: Vec<String>,
    reports_evidence: bool,
    workload: Option<Checker>,
    /// The handler timeout in milliseconds.
    timeout: Arc<AtomicU64>,
    /// The child processes. A child is idle if this list holds the only reference to it.
    pool: Mutex<Vec<Shared>>,
}

impl Host {
    /// Starts the first child.
    ///
    /// # Errors
    /// When the program cannot start, exits, or does not speak the protocol. The error includes its last output.
    pub fn start(invocation: Invocation, timeout: Duration) -> Result<Arc<Self>, String> {
        let timeout = Arc::new(AtomicU64::new(timeout.as_millis().max(1) as u64));
        let (connection, Greeting { hello, warnings, reports_evidence, .. }, extensions) =
            Connection::open(&invocation, Arc::clone(&timeout))?;
        let workload =
            hello.workload.as_deref().map(str::parse).transpose().map_err(|why| format!("workload: {why}"))?;
        let pool = Mutex::new(vec![Arc::new(Mutex::new(connection))]);
        Ok(Arc::new(Self { invocation, hello, extensions, warnings, reports_evidence, workload, timeout, pool }))
    }

    /// Returns the program's warnings about its own source.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Returns a line of code that replays a counterexample as a test. `file` is the saved path without its extension.
    #[must_use]
    pub fn test_line(&self, file: &str) -> String {
        self.hello.test.replace("{file}", &file.replace('\\', "\\\\").replace('"', "\\\""))
    }

    /// Allocates a handle in an idle child, starting a new child if none is idle.
    fn lease(&self) -> Result<Object, String> {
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

    /// Sends a command that is not an activation.
    fn call(&self, command: &Command<'_>) -> Result<Reply, String> {
        lock(&self.child).call(command)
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
