//! The supervisor's end of the control connections.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rumormill_core::trace::Event;
use serde::{Deserialize, Serialize};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout;

use super::SharedStatus;
use super::meter::Sample;
use crate::IdentityError;
use crate::control::{Down, MAX_DOCUMENT_BYTES, MAX_HELLO_BYTES, Up, read, write};

/// How long a new control connection may take to authenticate.
const HELLO: Duration = Duration::from_secs(2);

/// Maximum number of unauthenticated connections.
const MAX_UNAUTHENTICATED: usize = 256;

/// Maximum number of commands queued for one process.
pub(super) const MAX_COMMANDS: usize = 1_024;

/// Identifies one incarnation of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct ProcessIncarnation {
    pub unit: u32,
    pub generation: u32,
}

/// A notification to the coordinator about a process or an agent.
#[derive(Debug)]
pub(super) enum Notification {
    /// The process has authenticated, and takes commands on this channel.
    Connected(mpsc::Sender<Down>),
    Report(Up),
    /// The process's control connection has closed.
    Closed,
    /// The process has exited.
    Exited(super::child::Exit),
    /// An agent has sampled the resource usage of its processes.
    Measured(Vec<Sample>),
    /// An agent's connection has ended.
    HostLost {
        host: usize,
        why: String,
    },
}

/// The channel that carries a run's trace events to their consumer.
#[derive(Clone, Debug)]
pub(super) struct TraceSink {
    pub events: mpsc::Sender<Vec<Event>>,
    pub shared_status: Arc<SharedStatus>,
}

impl TraceSink {
    /// Passes events to the consumer, or drops and counts them if its queue is full or closed.
    pub fn send(&self, events: Vec<Event>, dropped: u64) {
        let count = events.len() as u64;
        let lost = if events.is_empty() || self.events.try_send(events).is_ok() { 0 } else { count };
        self.shared_status.trace_dropped.fetch_add(dropped + lost, Ordering::Relaxed);
    }
}

/// Routes the messages of control connections to the coordinator and the trace.
#[derive(Clone, Debug)]
pub(super) struct Router {
    pub token: [u8; 32],
    pub notifications: mpsc::Sender<(ProcessIncarnation, Notification)>,
    /// The sink for trace events. If `None`, they go to `notifications`, which applies back-pressure to the processes.
    pub trace: Option<TraceSink>,
}

impl Router {
    /// Creates a router with a random token.
    pub fn new(
        notifications: mpsc::Sender<(ProcessIncarnation, Notification)>,
        trace: Option<TraceSink>,
    ) -> Result<Self, IdentityError> {
        let mut token = [0; 32];
        getrandom::fill(&mut token).map_err(IdentityError::Randomness)?;
        Ok(Self { token, notifications, trace })
    }

    /// Accepts connections until the task is aborted.
    pub async fn serve(self, listener: TcpListener) {
        let unauthenticated = Arc::new(Semaphore::new(MAX_UNAUTHENTICATED));
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                // The likely cause is file descriptor exhaustion, so back off and retry.
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            };
            let Ok(permit) = Arc::clone(&unauthenticated).try_acquire_owned() else { continue };
            let router = self.clone();
            tokio::spawn(async move {
                let authenticated = timeout(HELLO, router.authenticate(stream)).await;
                drop(permit);
                if let Ok(Ok(Some((incarnation, from, to)))) = authenticated {
                    router.serve_connection(incarnation, from, to).await;
                }
            });
        }
    }

    /// Waits for the hello. Returns `None` unless it carries this run's token.
    async fn authenticate(
        &self,
        stream: TcpStream,
    ) -> io::Result<Option<(ProcessIncarnation, OwnedReadHalf, OwnedWriteHalf)>> {
        stream.set_nodelay(true)?;
        let (mut from, to) = stream.into_split();
        let hello = read::<Up>(&mut from, MAX_HELLO_BYTES).await?;
        let Some(Up::Hello { token, unit, generation }) = hello else { return Ok(None) };
        // Comparing `blake3::Hash` values takes constant time.
        let ours = blake3::Hash::from_bytes(self.token) == blake3::Hash::from_bytes(token);
        Ok(ours.then_some((ProcessIncarnation { unit, generation }, from, to)))
    }

    /// Forwards reports and commands until the process closes its connection.
    async fn serve_connection(&self, incarnation: ProcessIncarnation, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) {
        let (commands, mut waiting) = mpsc::channel::<Down>(MAX_COMMANDS);
        if self.notifications.send((incarnation, Notification::Connected(commands))).await.is_err() {
            return;
        }
        let write_commands = async {
            while let Some(command) = waiting.recv().await {
                if write(&mut to, &command).await.is_err() {
                    break;
                }
            }
            // The coordinator has no more commands. Reports are still read until the connection closes.
            std::future::pending::<()>().await;
        };
        let listen = async {
            while let Ok(Some(up)) = read::<Up>(&mut from, MAX_DOCUMENT_BYTES).await {
                match (up, &self.trace) {
                    (Up::Trace { events, dropped }, Some(trace)) => trace.send(events, dropped),
                    (up, _) => {
                        if self.notifications.send((incarnation, Notification::Report(up))).await.is_err() {
                            return;
                        }
                    }
                }
            }
        };
        tokio::select! {
            () = listen => {}
            () = write_commands => {}
        }
        let _ = self.notifications.send((incarnation, Notification::Closed)).await;
    }
}
