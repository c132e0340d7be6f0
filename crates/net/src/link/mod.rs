//! Links: one encrypted QUIC connection to each peer that this peer communicates with. A link is opened on demand,
//! closed when idle, and reopened after a failure.
//!
//! Each side has one stream, which starts with a hello, and sends datagrams for messages that may be lost. At most
//! [`MAX_QUEUED`] messages are queued for a link; newer ones are dropped (tail drop, traced as "link queue full"). A
//! reader pauses while the peer's inbox is full, which applies back-pressure to the sender's queue.

mod connection_slot;
mod endpoint;
mod frames;
mod reader;
pub(crate) mod refusal;
mod socket;
#[cfg(test)]
mod tests;
mod writer;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rumormill_core::trace::{EventId, Kind};
use rumormill_core::{Instant, Link, PeerId};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::AbortHandle;

use crate::book::{AddressBook, Origin};
use crate::clock::RunClock;
use crate::emitter::TraceEmitter;
use crate::frame::{Hello, encode_message};
use crate::members::Trust;
use crate::queue::Queue;
use crate::tls::Handshakes;
use crate::{Call, Identity, PeerRecord};

use connection_slot::Slot;
use endpoint::Socket;
pub(crate) use endpoint::{Transport, open as open_endpoint};
pub(crate) use frames::fuzz_stream;
use refusal::{Refusal, RefusalLog};

/// Maximum number of messages queued for one link.
pub const MAX_QUEUED: usize = 1_024;

/// Maximum number of messages queued for one peer's protocol.
pub const MAX_INBOX: usize = 1_024;

/// The drop reason when a link's queue is full.
pub(crate) const QUEUE_FULL: &str = "link queue full";

/// The drop reason when the receiver's inbox is full.
pub(crate) const INBOX_FULL: &str = "receiver queue full";

/// Maximum number of links of one peer.
pub const MAX_LINKS: usize = 4_096;

/// How long a message waits for an unreachable peer before it is dropped.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// A connection that has carried no message for this long is closed.
pub(crate) const IDLE_AFTER: Duration = Duration::from_secs(20);

/// The timeout of a handshake or a dial.
pub(crate) const HANDSHAKE: Duration = Duration::from_secs(3);

/// Maximum size of a link's set of already sent peer records. At the limit, the set is cleared.
const MAX_SENT_RECORDS: usize = 4_096;

/// The application error code with which a connection is closed. [`Refusal`] has further codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CloseCode {
    /// The peer is stopping.
    Leaving = 0,
    /// The connection was idle for [`IDLE_AFTER`].
    Idle = 1,
    /// Another connection between the same peers replaced it.
    Replaced = 2,
    /// The other side sent an invalid frame or message.
    Misbehaved = 3,
    /// The other side runs another protocol.
    OtherProtocol = 4,
    /// The other side is no longer a member.
    Expelled = 5,
}

impl CloseCode {
    fn close(self, connection: &quinn::Connection, reason: &str) {
        connection.close((self as u32).into(), reason.as_bytes());
    }
}

#[derive(Debug)]
pub(crate) struct Outgoing {
    pub to: PeerId,
    /// The whole frame, with its length prefix.
    pub frame: Bytes,
    /// Whether the message may be sent as an unreliable datagram.
    pub may_be_lost: bool,
    /// The message's `Sent` event.
    pub sent: Option<EventId>,
    /// The kind of message.
    pub name: &'static str,
    /// The length of the message's body.
    pub bytes: usize,
    /// When the protocol sent the message.
    pub at: Instant,
}

/// An input from the links to the peer.
#[derive(Debug)]
pub(crate) enum Input {
    Message {
        from: PeerId,
        cause: Option<EventId>,
        body: Bytes,
    },
    /// A link came up or went down.
    Link {
        peer: PeerId,
        link: Link,
    },
}

/// The links of one incarnation of a peer.
#[derive(Clone)]
pub(crate) struct Links(Rc<Inner>);

/// The state that the readers and writers of all links share.
struct Inner {
    me: PeerId,
    endpoint: quinn::Endpoint,
    socket: Socket,
    transport: Transport,
    trust: Trust,
    book: AddressBook,
    hello: Hello,
    body_limit: usize,
    inbox: Queue<Input>,
    emitter: TraceEmitter,
    /// Limits the number of concurrent dials in this process.
    dials: Arc<Semaphore>,
    clock: RefCell<RunClock>,
    links: RefCell<BTreeMap<PeerId, Entry>>,
    closed: Cell<bool>,
    /// Whether this peer piggybacks its own peer record on the first message of each connection.
    introduces: Cell<bool>,
    /// The total length of all link queues when it was last traced.
    waiting: Cell<usize>,
    /// When a version mismatch was last logged.
    warned_at: Cell<Option<tokio::time::Instant>>,
    refused: RefusalLog,
    /// The channel for application-level calls from other nodes, if the application accepts them.
    calls: RefCell<Option<mpsc::Sender<Call>>>,
}

struct Entry {
    queue: Queue<Outgoing>,
    slot: Rc<Slot>,
    writer: AbortHandle,
    /// The peer records already sent over this link, as (peer id, sequence number).
    sent_records: BTreeSet<(PeerId, u64)>,
    /// Whether this peer has sent its own peer record over this link.
    introduced: bool,
}

pub(crate) struct Setup {
    pub identity: Identity,
    pub trust: Trust,
    pub book: AddressBook,
    pub hello: Hello,
    pub body_limit: usize,
    pub listen: SocketAddr,
    pub inbox: Queue<Input>,
    pub emitter: TraceEmitter,
    pub dials: Arc<Semaphore>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum LinkError {
    #[error("cannot open a UDP socket on {listen}: {source}")]
    Bind { listen: SocketAddr, source: std::io::Error },
    #[error("cannot set up encryption: {0}")]
    Tls(#[from] rustls::Error),
}

impl Links {
    /// Opens the peer's socket. Must run within a `LocalSet`. No connection is accepted before [`Links::open`].
    pub fn bind(setup: Setup) -> Result<Self, LinkError> {
        let Setup { identity, trust, book, hello, body_limit, listen, inbox, emitter, dials } = setup;
        let transport = Transport::new(&Handshakes::new(&identity, &trust)?);
        let bind = |source| LinkError::Bind { listen, source };
        let socket = std::net::UdpSocket::bind(listen).map_err(bind)?;
        let (endpoint, socket) = endpoint::open(socket, &identity, &transport).map_err(bind)?;
        Ok(Self(Rc::new(Inner {
            me: identity.id(),
            endpoint,
            socket,
            transport,
            trust,
            book,
            hello,
            body_limit,
            inbox,
            emitter,
            dials,
            clock: RefCell::new(RunClock::new(crate::clock::monotonic_ns())),
            links: RefCell::default(),
            closed: Cell::new(false),
            introduces: Cell::new(false),
            waiting: Cell::new(0),
            warned_at: Cell::new(None),
            refused: RefusalLog::default(),
            calls: RefCell::default(),
        })))
    }

    pub fn address(&self) -> std::io::Result<SocketAddr> {
        self.0.endpoint.local_addr()
    }

    /// Returns the endpoint and its configuration, for dialling the tracker from the peer's own socket.
    pub fn endpoint(&self) -> (&quinn::Endpoint, &Transport) {
        (&self.0.endpoint, &self.0.transport)
    }

    /// Sets the run's clock and starts accepting connections.
    pub fn open(&self, clock: RunClock) {
        *self.0.clock.borrow_mut() = clock;
        tokio::task::spawn_local(reader::accept(Rc::clone(&self.0)));
    }

    /// Enables piggybacking of this peer's own record, for networks without a tracker.
    pub fn introduce(&self, record: PeerRecord) {
        self.0.book.learn(record, Origin::Peer);
        self.0.introduces.set(true);
    }

    /// Keeps a connection to `peer` open: dials at once, redials after a disconnect, and never closes it as idle.
    pub fn keep(&self, peer: PeerId) {
        if let Some(slot) = Inner::slot_or_new(&self.0, peer) {
            slot.kept.set(true);
            slot.changed.notify_one();
        }
    }

    pub fn connection(&self, peer: PeerId) -> Option<quinn::Connection> {
        Some(self.0.slot(peer)?.current()?.connection.clone())
    }

    /// Starts forwarding incoming calls to `calls`.
    pub fn accept_calls(&self, calls: mpsc::Sender<Call>) {
        self.0.calls.replace(Some(calls));
    }

    /// Passes a call to the application, or drops it if the call queue is full.
    pub fn deliver_call(&self, call: Call) {
        if let Some(calls) = &*self.0.calls.borrow() {
            _ = calls.try_send(call);
        }
    }

    /// Closes the link to a peer that is no longer a member, and drops its queued messages.
    pub fn expel(&self, peer: PeerId) {
        self.0.book.forget(peer);
        let Some(entry) = self.0.links.borrow_mut().remove(&peer) else { return };
        entry.writer.abort();
        match (entry.slot.current(), self.0.trust.admission_policy()) {
            (Some(current), Some(_)) => Refusal::Revoked.close(&current.connection),
            (Some(current), None) => CloseCode::Expelled.close(&current.connection, "no longer a member"),
            (None, _) => {}
        }
    }

    /// Returns why the last connection with `peer` was refused. Receiving a message from `peer` clears this.
    pub fn refusal(&self, peer: PeerId) -> Option<Refusal> {
        self.0.slot(peer)?.refusal.get()
    }

    /// Returns the number of refused incoming connections, by reason.
    pub fn refused(&self) -> BTreeMap<Refusal, u64> {
        self.0.refused.counts()
    }

    /// Encodes a message frame, piggybacking the peer records for `mentions` that `to` may not have yet.
    pub fn frame(&self, to: PeerId, cause: Option<EventId>, mentions: &[PeerId], body: &[u8]) -> Bytes {
        let mut links = self.0.links.borrow_mut();
        let mut entry = links.get_mut(&to);
        let introduced = entry.as_mut().is_some_and(|entry| std::mem::replace(&mut entry.introduced, true));
        let own = (self.0.introduces.get() && !introduced).then_some(&self.0.me);
        let mentioned = mentions.iter().filter(|&&peer| peer != to).chain(own);
        let mut records: Vec<Rc<PeerRecord>> = mentioned.filter_map(|&peer| self.0.book.gossip(peer)).collect();
        if let Some(sent_records) = entry.map(|entry| &mut entry.sent_records).filter(|_| !records.is_empty()) {
            records.retain(|record| !sent_records.contains(&(record.id(), record.sequence())));
            records.truncate(crate::frame::MAX_RECORDS);
            if sent_records.len() + records.len() > MAX_SENT_RECORDS {
                sent_records.clear();
            }
            sent_records.extend(records.iter().map(|record| (record.id(), record.sequence())));
        }
        encode_message(cause, records.iter().map(Rc::as_ref), body).into()
    }

    /// Queues a message on its link, or drops it if there is no room.
    pub fn send(&self, message: Outgoing) {
        let to = message.to;
        let mut links = self.0.links.borrow_mut();
        if !links.contains_key(&to) {
            if links.len() >= MAX_LINKS {
                drop(links);
                return self.0.dropped(&message, "too many links");
            }
            links.insert(to, Inner::entry(&self.0, to));
        }
        let Some(entry) = links.get(&to) else { return };
        if let Err(message) = entry.queue.try_put(message) {
            drop(links);
            self.0.dropped(&message, QUEUE_FULL);
        }
    }

    /// Emits a trace event with the total length of all link queues, if that has changed.
    pub fn measure(&self) {
        let links = self.0.links.borrow();
        let waiting = links.values().map(|entry| entry.queue.len()).sum();
        if self.0.waiting.replace(waiting) != waiting {
            self.0.emitter.event(self.0.clock.borrow().now(), Kind::Measured, |event| {
                event.name = "queue".into();
                event.value = waiting as u64;
            });
        }
    }

    /// Disconnects a peer that sent an undecodable message.
    pub fn misbehaved(&self, peer: PeerId, why: &str) {
        let connection = self.0.slot(peer).and_then(|slot| slot.current());
        if let Some(current) = connection {
            self.0.bad_frame(peer, &current.connection, why);
        }
    }

    /// Closes the endpoint and all connections, notifying the remote peers.
    pub fn close(&self) {
        self.0.closed.set(true);
        self.0.inbox.close();
        for (_, entry) in std::mem::take(&mut *self.0.links.borrow_mut()) {
            entry.writer.abort();
        }
        self.0.endpoint.close((CloseCode::Leaving as u32).into(), b"leaving");
    }

    pub fn are_closed(&self) -> bool {
        self.0.closed.get()
    }

    /// Waits briefly until the close notifications have been sent.
    pub async fn closed(&self) {
        let _ = tokio::time::timeout(Duration::from_millis(200), self.0.endpoint.wait_idle()).await;
    }

    /// Closes the links and waits for the port to be freed. The wait is bounded because dead connections linger.
    pub async fn shut_down(self) {
        self.close();
        self.closed().await;
        let socket = self.0.socket.clone();
        drop(self);
        for _ in 0..1_000 {
            if socket.strong_count() == 0 {
                return;
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// Returns each link's peer, whether it is connected, and its queue length.
    pub fn states(&self) -> Vec<(PeerId, bool, usize)> {
        let links = self.0.links.borrow();
        links.iter().map(|(&peer, entry)| (peer, entry.slot.current().is_some(), entry.queue.len())).collect()
    }
}

impl Inner {
    /// Creates a link and spawns its writer.
    fn entry(inner: &Rc<Self>, remote: PeerId) -> Entry {
        let (queue, slot) = (Queue::new(MAX_QUEUED), Rc::new(Slot::default()));
        let writer = writer::run(Rc::clone(inner), remote, queue.clone(), Rc::clone(&slot));
        let writer = tokio::task::spawn_local(writer).abort_handle();
        Entry { queue, slot, writer, sent_records: BTreeSet::new(), introduced: false }
    }

    fn slot(&self, remote: PeerId) -> Option<Rc<Slot>> {
        self.links.borrow().get(&remote).map(|entry| Rc::clone(&entry.slot))
    }

    /// Returns the slot for `remote`, creating the link if necessary. Returns `None` at the link limit.
    fn slot_or_new(inner: &Rc<Self>, remote: PeerId) -> Option<Rc<Slot>> {
        let mut links = inner.links.borrow_mut();
        if !links.contains_key(&remote) && links.len() < MAX_LINKS {
            links.insert(remote, Self::entry(inner, remote));
        }
        links.get(&remote).map(|entry| Rc::clone(&entry.slot))
    }

    /// Records that a connection with `remote` was refused, and logs it if the reason is new.
    fn note_refusal(&self, remote: PeerId, address: SocketAddr, refusal: Refusal) {
        if self.slot(remote).is_some_and(|slot| slot.refusal.replace(Some(refusal)) != Some(refusal)) {
            tracing::info!("cannot connect to {address}: {refusal}");
        }
    }

    /// Forgets which peer records were sent to `remote`, because they may have been lost with the old connection.
    fn forget_sent_records(&self, remote: PeerId) {
        if let Some(entry) = self.links.borrow_mut().get_mut(&remote) {
            entry.sent_records.clear();
            entry.introduced = false;
        }
    }

    /// Stores the records that were piggybacked on a message.
    fn learn(&self, records: Vec<PeerRecord>) {
        for record in records {
            if record.id() != self.me && self.trust.allows(&record.key()) {
                self.book.learn(record, Origin::Peer);
            }
        }
    }

    fn dropped(&self, message: &Outgoing, why: &str) {
        drop_message(&self.emitter, *self.clock.borrow(), message, why);
    }

    /// Counts and traces a protocol violation, and disconnects the sender.
    fn bad_frame(&self, from: PeerId, connection: &quinn::Connection, why: &str) {
        self.emitter.count(|counts| counts.bad_frames += 1);
        let now = self.clock.borrow().now();
        self.emitter.event(now, Kind::Note, |event| {
            event.other = self.emitter.number(from);
            event.name = "misbehaved".into();
            event.text = format!("disconnected: {why}");
        });
        CloseCode::Misbehaved.close(connection, why);
    }
}

/// Counts and traces a dropped message.
pub(crate) fn drop_message(emitter: &TraceEmitter, clock: RunClock, message: &Outgoing, why: &str) {
    emitter.count(|counts| counts.dropped += 1);
    emitter.event(clock.now(), Kind::Dropped, |event| {
        event.other = emitter.number(message.to);
        event.cause = message.sent;
        event.name = message.name.into();
        event.bytes = message.bytes as u64;
        event.text = why.to_string();
    });
}
