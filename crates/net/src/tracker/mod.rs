//! The tracker, through which peers discover each other. Each peer registers its signed record and receives the records
//! of all current and future peers. Membership follows the rules of [`rumormill_core::membership`].
//!
//! ```text
//! batch   count u16, count times (length u16, signed peer record); at most 256 records
//! peer    one batch with its own record
//! tracker batches for as long as the connection lasts; the first may be empty
//! ```
//!
//! All numbers are big-endian. At most [`MAX_REGISTERED`] peers are registered; further peers are refused.

mod registry;
mod wire;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use quinn::{Connection, Endpoint, SendStream};
use rumormill_core::Instant;
use tokio::sync::{mpsc, watch};
use tokio::time::{MissedTickBehavior, interval};

use crate::link::Transport;
use crate::members::Trust;
use crate::tls::{Handshakes, remote_key};
use crate::{Identity, PeerRecord};
use registry::{Registry, SWEEP_EVERY};

pub use registry::MAX_REGISTERED;
pub(crate) use wire::{ConnectionFailure, read_records, write_records};

/// How long a peer may take to register.
const REGISTRATION: std::time::Duration = std::time::Duration::from_secs(5);

/// A running tracker; dropping it closes it.
#[derive(Debug)]
pub struct Tracker {
    endpoint: Endpoint,
    task: tokio::task::JoinHandle<()>,
    shared: Arc<Shared>,
}

/// An error that prevents a tracker from starting.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TrackerError {
    /// The socket cannot be opened.
    #[error("the tracker cannot open a UDP socket on {listen}: {source}")]
    Bind {
        /// The requested address.
        listen: IpAddr,
        /// The underlying error.
        source: io::Error,
    },
    /// Encryption cannot be set up.
    #[error("the tracker cannot set up encryption: {0}")]
    Tls(#[from] rustls::Error),
}

impl Tracker {
    /// Starts a tracker that accepts the peers that `trust` allows. Must run within a tokio runtime.
    ///
    /// # Errors
    /// When no socket can be opened or encryption cannot be set up.
    pub fn start(identity: &Identity, trust: &Trust, listen: IpAddr) -> Result<Self, TrackerError> {
        let transport = Transport::new(&Handshakes::new(identity, trust)?);
        let bind = |source| TrackerError::Bind { listen, source };
        let socket = std::net::UdpSocket::bind((listen, 0)).map_err(bind)?;
        let (endpoint, _) = crate::link::open_endpoint(socket, identity, &transport).map_err(bind)?;
        let (registrations, began) = (watch::Sender::new(0), tokio::time::Instant::now());
        let shared = Arc::new(Shared { registry: Mutex::default(), registrations, began, subscriber: OnceLock::new() });
        let task = tokio::spawn(serve(endpoint.clone(), Arc::clone(&shared)));
        Ok(Self { endpoint, task, shared })
    }

    /// Subscribes to the records of the peers that register from now on. Only the first subscriber gets them.
    pub(crate) fn subscribe(&self) -> mpsc::UnboundedReceiver<PeerRecord> {
        let (subscriber, records) = mpsc::unbounded_channel();
        let _ = self.shared.subscriber.set(subscriber);
        records
    }

    /// Distributes the record of a peer that has registered at another tracker.
    pub(crate) fn insert(&self, record: PeerRecord) {
        // No real connection has ID 0, so the peer is never marked as disconnected.
        self.shared.registry().register(record, 0, self.shared.now());
        self.shared.registrations.send_modify(|count| *count += 1);
    }

    /// Returns the tracker's address.
    ///
    /// # Errors
    /// When the socket's local address cannot be read.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.endpoint.local_addr()
    }
}

impl Drop for Tracker {
    fn drop(&mut self) {
        self.endpoint.close(0_u32.into(), b"closing");
        self.task.abort();
    }
}

#[derive(Debug)]
struct Shared {
    registry: Mutex<Registry>,
    /// The number of registrations. Each change wakes the tasks that send records to peers.
    registrations: watch::Sender<u64>,
    began: tokio::time::Instant,
    subscriber: OnceLock<mpsc::UnboundedSender<PeerRecord>>,
}

impl Shared {
    fn registry(&self) -> MutexGuard<'_, Registry> {
        self.registry.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Instant {
        Instant::ZERO + self.began.elapsed()
    }
}

async fn serve(endpoint: Endpoint, shared: Arc<Shared>) {
    let mut turns = interval(SWEEP_EVERY);
    turns.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let incoming = tokio::select! {
            incoming = endpoint.accept() => incoming,
            _ = turns.tick() => {
                shared.registry().sweep(shared.now());
                continue;
            }
        };
        let Some(incoming) = incoming else { return };
        if endpoint.open_connections() > MAX_REGISTERED {
            incoming.refuse();
            continue;
        }
        let shared = Arc::clone(&shared);
        tokio::spawn(async move {
            if let Err(error) = serve_peer(incoming, &shared).await {
                tracing::debug!(%error, "a peer left the tracker");
            }
        });
    }
}

/// Registers one peer, and sends it all records until it disconnects.
async fn serve_peer(incoming: quinn::Incoming, shared: &Shared) -> Result<(), ConnectionFailure> {
    let registration = async {
        let connection = incoming.await?;
        let (sender, mut receiver) = connection.accept_bi().await?;
        let records = read_records(&mut receiver, PeerRecord::decode).await?;
        Ok::<_, ConnectionFailure>((connection, sender, records))
    };
    let (connection, sender, records) =
        tokio::time::timeout(REGISTRATION, registration).await.map_err(|_| ConnectionFailure::Silent)??;
    let [record] = <[PeerRecord; 1]>::try_from(records).map_err(|_| ConnectionFailure::NotItsRecord)?;
    if remote_key(&connection) != Some(record.key()) {
        return Err(ConnectionFailure::NotItsRecord);
    }
    let (id, connection_id) = (record.id(), connection.stable_id());
    if let Some(subscriber) = shared.subscriber.get() {
        let _ = subscriber.send(record.clone());
    }
    if !shared.registry().register(record, connection_id, shared.now()) {
        return Err(ConnectionFailure::TooMany);
    }
    shared.registrations.send_modify(|count| *count += 1);
    let left = stream_records(&connection, sender, shared).await;
    shared.registry().lost(id, connection_id, shared.now());
    left
}

/// Streams all current and future records to a peer until its connection closes.
async fn stream_records(
    connection: &Connection,
    mut sender: SendStream,
    shared: &Shared,
) -> Result<(), ConnectionFailure> {
    let mut changes = shared.registrations.subscribe();
    let mut sent = None;
    loop {
        changes.mark_unchanged();
        let (batch, last) = shared.registry().after(sent.unwrap_or(0));
        if batch.is_empty() && sent.is_some() {
            tokio::select! {
                // This cannot fail, because the sender lives as long as the tracker.
                _ = changes.changed() => {}
                error = connection.closed() => return Err(error.into()),
            }
            continue;
        }
        write_records(&mut sender, &batch).await?;
        sent = Some(last);
    }
}
