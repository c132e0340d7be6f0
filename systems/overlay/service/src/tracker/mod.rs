//! The tracker server: overlay nodes discover each other over its line protocol, and its status is served over HTTP.
//!
//! This module adds sockets and a [`journal`] to the sans-I/O [`rumormill_overlay_protocol::tracker`].

mod clock;
pub mod journal;
mod line_protocol;
mod probe;
mod status;
mod syntax_log;

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rumormill_core::Instant;
use rumormill_overlay_protocol::tracker::{Config, Node, Reply, Tracker};
use rumormill_service::auth::AccessToken;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use clock::Clock;
use journal::{Entry, Journal, What};
use syntax_log::SyntaxLog;

/// The prefix of the line that carries the access token. A valid token gets no reply.
pub(crate) const AUTH: &str = "AUTH@";

/// The reply to a node that has not sent the token.
pub(crate) const UNAUTHORIZED: &str = "NACK@AUTH";

/// The settings of a tracker.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The address for nodes.
    pub listen: SocketAddr,
    /// The address of the HTTP server.
    pub http: SocketAddr,
    /// The folder for the journal. Without one, the state is lost when the tracker stops.
    pub folder: Option<PathBuf>,
    /// The configuration of the tracker's state machine.
    pub config: Config,
}

/// Why a tracker failed to start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TrackerError {
    /// An address cannot be bound.
    #[error("cannot listen on {address}: {source}; is something else using it?")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The cause.
        source: io::Error,
    },
    /// The journal cannot be opened.
    #[error(transparent)]
    Journal(#[from] journal::JournalError),
}

/// A running tracker, which stops when this is dropped.
pub struct Server {
    address: SocketAddr,
    http: SocketAddr,
    tasks: Vec<JoinHandle<()>>,
}

struct Shared {
    tracker: Mutex<(Tracker, Option<Journal>)>,
    clock: Clock,
    syntax_log: SyntaxLog,
    token: Option<AccessToken>,
}

impl Server {
    /// Starts a tracker, recovering its state from its folder. Must be called within a Tokio runtime.
    ///
    /// # Errors
    /// If an address is in use, or the folder cannot be used.
    pub async fn start(settings: Settings) -> Result<Self, TrackerError> {
        Self::start_with_token(settings, None).await
    }

    /// Like [`Server::start`]. With a token, nodes and HTTP clients must send it.
    ///
    /// # Errors
    /// As [`Server::start`].
    pub async fn start_with_token(settings: Settings, token: Option<AccessToken>) -> Result<Self, TrackerError> {
        let clock = Clock::start();
        // Bind first, so that a tracker whose address is in use leaves the journal untouched.
        let (nodes, address) = bind(settings.listen).await?;
        let (programs, http) = bind(settings.http).await?;
        let (tracker, journal) = match &settings.folder {
            Some(folder) => {
                let (tracker, journal) = Journal::open(folder, settings.config, clock.now())?;
                (tracker, Some(journal))
            }
            None => (Tracker::new(settings.config), None),
        };
        let syntax_log = SyntaxLog::default();
        let shared = Arc::new(Shared { tracker: Mutex::new((tracker, journal)), clock, syntax_log, token });
        let tasks = vec![
            tokio::spawn(line_protocol::serve(nodes, Arc::clone(&shared))),
            tokio::spawn(probe::sweep(Arc::clone(&shared))),
            tokio::spawn(status::serve(programs, shared)),
        ];
        Ok(Self { address, http, tasks })
    }

    /// Returns the address for nodes.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the address of the HTTP server.
    #[must_use]
    pub const fn http(&self) -> SocketAddr {
        self.http
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, (Tracker, Option<Journal>)> {
        self.tracker.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies an input to the tracker and appends it to the journal.
    fn apply(&self, what: What) -> Reply {
        let mut both = self.lock();
        let (tracker, journal) = &mut *both;
        let entry = Entry { at: self.clock.now(), what };
        let reply = entry.replay(tracker);
        if let Some(journal) = journal {
            journal.write(&entry, tracker);
        }
        reply
    }

    fn suspects(&self) -> Vec<Node> {
        self.apply(What::Sweep);
        self.lock().0.suspects()
    }

    fn now(&self) -> Instant {
        self.clock.now()
    }
}

async fn bind(address: SocketAddr) -> Result<(TcpListener, SocketAddr), TrackerError> {
    let failed = |source| TrackerError::Listen { address, source };
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    let bound = listener.local_addr().map_err(failed)?;
    Ok((listener, bound))
}

#[cfg(test)]
mod tests;
