//! The reporter's TCP listener: accepts clients, reassembles their records, and replies `OK` once all peers have ended.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::Outcome;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;

use super::live_session::LiveSession;
use super::parser::{BadRecord, Parser, Record};
use super::session::Client;
use crate::run_manager::RunManager;

/// Maximum number of concurrent clients; further ones are refused.
pub const CLIENTS_MAX: usize = 1_000;

const CHUNK_BYTES: usize = 8 * 1024;

/// The interval at which the run's clock advances.
const TICK: Duration = Duration::from_millis(200);

/// The delay after a failed `accept`, for example because of too many open files.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// The timeout for each step of closing a connection: writing `OK`, shutting down and draining.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The listener that programs report to. Dropping it closes the socket and all client connections.
pub(crate) struct Reporter {
    address: SocketAddr,
    task: JoinHandle<()>,
    _closing: watch::Sender<()>,
}

struct Shared {
    manager: Arc<RunManager>,
    is_recorded: bool,
    live_session: tokio::sync::Mutex<Option<Arc<LiveSession>>>,
}

impl Reporter {
    /// Starts accepting clients. Their runs are registered with `manager`, and optionally recorded.
    pub fn start(listener: TcpListener, manager: Arc<RunManager>, is_recorded: bool) -> io::Result<Self> {
        let address = listener.local_addr()?;
        let shared = Arc::new(Shared { manager, is_recorded, live_session: tokio::sync::Mutex::default() });
        let (closing, closed) = watch::channel(());
        let task = tokio::spawn(accept(listener, shared, closed));
        Ok(Self { address, task, _closing: closing })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn accept(listener: TcpListener, shared: Arc<Shared>, closed: watch::Receiver<()>) {
    let permits = Arc::new(Semaphore::new(CLIENTS_MAX));
    let mut tick = tokio::time::interval(TICK);
    let mut clients: Client = 0;
    loop {
        let socket = tokio::select! {
            _ = tick.tick() => {
                shared.live_session.lock().await.iter().for_each(|live_session| live_session.tick());
                continue;
            }
            socket = listener.accept() => socket,
        };
        let Ok((socket, _)) = socket else {
            tokio::time::sleep(ACCEPT_BACKOFF).await;
            continue;
        };
        let Ok(permit) = Arc::clone(&permits).try_acquire_owned() else {
            tracing::warn!("refused a reporting program: {CLIENTS_MAX} are connected");
            continue;
        };
        clients += 1;
        let connection =
            Connection { client: clients, shared: Arc::clone(&shared), live_session: None, has_ended: false };
        let mut closed = closed.clone();
        tokio::spawn(async move {
            tokio::select! {
                _ = connection.serve(socket) => {}
                _ = closed.changed() => {}
            }
            drop(permit);
        });
    }
}

impl Shared {
    /// Returns the current session, or starts a new one.
    async fn live_session(self: &Arc<Self>) -> io::Result<Arc<LiveSession>> {
        let mut current = self.live_session.lock().await;
        if let Some(live_session) = current.as_ref().filter(|live_session| !live_session.is_ended()) {
            return Ok(Arc::clone(live_session));
        }
        let shared = Arc::clone(self);
        let started = crate::blocking::run(move || LiveSession::begin(&shared.manager, shared.is_recorded)).await;
        let live_session = started.map_err(io::Error::other)?.map_err(io::Error::other);
        let live_session = live_session.inspect_err(|error| tracing::warn!("refused a reporting program: {error}"))?;
        *current = Some(Arc::clone(&live_session));
        Ok(live_session)
    }
}

struct Connection {
    client: Client,
    shared: Arc<Shared>,
    /// The session that the client belongs to. It joins one when its first record arrives.
    live_session: Option<Arc<LiveSession>>,
    /// Whether the client has sent END.
    has_ended: bool,
}

impl Connection {
    async fn serve(mut self, mut socket: TcpStream) -> io::Result<()> {
        let mut parser = Parser::default();
        let mut chunk = vec![0; CHUNK_BYTES];
        // Until the client joins a session, wait on a placeholder channel. Keep its sender alive so that `end` blocks.
        let (_placeholder, mut ended) = watch::channel(None);
        loop {
            tokio::select! {
                biased;
                () = end(&mut ended) => return self.close(socket).await,
                read = socket.read(&mut chunk) => {
                    let read = read?;
                    if read == 0 {
                        return Ok(());
                    }
                    for parsed in parser.push(&chunk[..read]) {
                        self.on_record(&parsed).await?;
                    }
                    if let Some(live_session) = &self.live_session {
                        ended = live_session.ended();
                    }
                }
            }
        }
    }

    async fn on_record(&mut self, parsed: &Result<Record, BadRecord>) -> io::Result<()> {
        self.has_ended |= matches!(parsed, Ok(Record::End { .. }));
        loop {
            let is_new = self.live_session.is_none();
            let live_session = match &self.live_session {
                Some(live_session) => Arc::clone(live_session),
                None => self.shared.live_session().await?,
            };
            if live_session.handle_record(self.client, parsed).is_ok() {
                self.live_session = Some(live_session);
                return Ok(());
            }
            if !is_new {
                return Ok(());
            }
            // The session ended in the meantime, so the client joins the next one.
        }
    }

    /// Closes the connection at the end of the run, after sending `OK` if the client has sent END.
    async fn close(self, mut socket: TcpStream) -> io::Result<()> {
        if self.has_ended {
            tokio::time::timeout(CLOSE_TIMEOUT, socket.write_all(b"OK")).await??;
        }
        tokio::time::timeout(CLOSE_TIMEOUT, socket.shutdown()).await??;
        // Drain the socket: closing it with unread data resets the connection, which can discard the `OK`.
        let mut rest = [0; 1024];
        let drained = async {
            while socket.read(&mut rest).await? > 0 {}
            io::Result::Ok(())
        };
        tokio::time::timeout(CLOSE_TIMEOUT, drained).await?
    }
}

async fn end(ended: &mut watch::Receiver<Option<Outcome>>) {
    let _ = ended.wait_for(Option::is_some).await;
}

impl Drop for Connection {
    fn drop(&mut self) {
        if let Some(live_session) = &self.live_session {
            live_session.disconnect(self.client);
        }
    }
}
