//! The receiving half of a link: accepts connections, exchanges hellos and reads frames.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use quinn::{Connection, ConnectionError, RecvStream};
use rumormill_core::trace::Kind;
use rumormill_core::{Link, PeerId};
use tokio::time::{sleep, timeout};

use super::connection_slot::{Established, Slot};
use super::frames::Frames;
use super::{CloseCode, HANDSHAKE, IDLE_AFTER, INBOX_FULL, Inner, Input, MAX_LINKS, Refusal};
use crate::capability::{CapabilityError, MAX_CHAIN_BYTES};
use crate::frame::{Frame, FrameError, Hello, PROTOCOL_VERSIONS, VERSION, encode_chain, limit};
use crate::tls::remote_key;
use crate::{Call, PeerKey};

/// How long a replaced connection stays open for data in flight.
const GRACE: Duration = Duration::from_millis(500);

/// Maximum lifetime of a connection in a closed network. Reconnecting checks the capability chain again.
const MAX_LIFETIME: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// Minimum interval between warnings about version mismatches.
const WARN_EVERY: Duration = Duration::from_secs(60);

/// Number of stream chunks that are read at once.
const CHUNKS: usize = 64;

#[derive(Debug, thiserror::Error)]
pub(super) enum EstablishError {
    #[error("cannot dial: {0}")]
    Dial(#[from] quinn::ConnectError),
    #[error("connection lost: {0}")]
    Lost(#[from] ConnectionError),
    #[error("the handshake timed out")]
    Silent,
    #[error("the remote peer did not authenticate")]
    NoKey,
    #[error("the stream did not begin with a hello of this protocol")]
    NoHello,
    #[error("it runs {} version of this protocol; upgrade the older of the two", if *.0 { "a newer" } else { "an older" })]
    Version(bool),
    #[error("more than {MAX_LINKS} links")]
    TooMany,
    #[error("this network is closed: {0}")]
    Pass(#[from] CapabilityError),
    #[error("the remote peer has no capability chain")]
    NoPass,
}

impl EstablishError {
    /// Returns the refusal reason, if the connection was rejected by TLS or by the remote peer.
    pub(super) fn refusal(&self) -> Option<Refusal> {
        if let Self::Lost(error) = self { Refusal::of(error) } else { None }
    }

    /// Returns the reason if this side refused the connection because of a missing or invalid capability chain.
    fn own_refusal(&self) -> Option<Refusal> {
        match self {
            Self::Pass(error) => Some(error.into()),
            Self::NoPass => Some(Refusal::NotInvited),
            _ => None,
        }
    }
}

/// Why a connection's read loop ended.
enum End {
    /// The other side finished its stream cleanly.
    Finished,
    /// The connection was closed or lost.
    Lost,
    /// The remote peer is in a closed network, and the local peer has no capability chain.
    NotInvited,
    /// An invalid frame arrived.
    Bad(FrameError),
}

/// Accepts connections until the endpoint closes.
pub(super) async fn accept(inner: Rc<Inner>) {
    while let Some(incoming) = inner.endpoint.accept().await {
        if inner.endpoint.open_connections() > 2 * MAX_LINKS {
            incoming.refuse();
            continue;
        }
        let from = incoming.remote_address();
        let (inner, limits) = (Rc::clone(&inner), inner.transport.server(from));
        tokio::task::spawn_local(async move {
            // The remote side is still unauthenticated here, so most failures are logged only at debug level.
            let connected = async { Ok::<_, EstablishError>(incoming.accept_with(limits)?.await?) };
            let established = match timeout(HANDSHAKE, connected).await {
                Ok(Ok(connection)) => establish(&inner, connection, None).await,
                Ok(Err(error)) => {
                    error.refusal().into_iter().for_each(|refusal| inner.refused.record(refusal, from, None));
                    Err(error)
                }
                Err(_) => Err(EstablishError::Silent),
            };
            if let Err(error) = established {
                tracing::debug!(me = %inner.me, %error, "refused a connection");
            }
        });
    }
}

/// Performs the hello exchange on a new connection, offers the connection to the link's slot, and starts reading.
/// `dialled` is the peer that this side dialled, or `None` for an incoming connection.
pub(super) async fn establish(
    inner: &Rc<Inner>,
    connection: Connection,
    dialled: Option<PeerId>,
) -> Result<(), EstablishError> {
    let key = remote_key(&connection).ok_or(EstablishError::NoKey)?;
    let remote = key.id();
    debug_assert!(dialled.is_none_or(|wanted| wanted == remote), "the handshake accepted the wrong key");
    let exchanged = timeout(HANDSHAKE, exchange(inner, &connection, key)).await.map_err(|_| EstablishError::Silent);
    // A peer that has no capability chain closes the connection with `NotInvited` when it receives this side's chain.
    let is_not_invited = connection.close_reason().and_then(|it| Refusal::of(&it)) == Some(Refusal::NotInvited);
    let exchanged = if is_not_invited && inner.trust.admission_policy().is_some() {
        Err(EstablishError::NoPass)
    } else {
        exchanged
    };
    let (sender, receiver, hello, valid_for) = match exchanged.flatten() {
        Ok(exchanged) => exchanged,
        Err(error) => {
            if let Some(refusal) = error.own_refusal() {
                inner.refused.record(refusal, connection.remote_address(), Some(key));
                refusal.close(&connection);
                return Err(error);
            }
            if let Some(reason) = connection.close_reason().filter(|reason| Refusal::of(reason).is_some()) {
                return Err(reason.into());
            }
            // Rate-limit the warning, because dials are retried.
            let is_due = inner.warned_at.get().is_none_or(|at| at.elapsed() > WARN_EVERY);
            if matches!(error, EstablishError::Version(_)) && is_due {
                inner.warned_at.set(Some(tokio::time::Instant::now()));
                tracing::warn!("refused the peer at {}: {error}", connection.remote_address());
            }
            // Give the other side time to read this side's hello, so that it detects the mismatch too.
            if matches!(error, EstablishError::Version(_)) {
                let _ = timeout(GRACE, connection.closed()).await;
            }
            CloseCode::OtherProtocol.close(&connection, &error.to_string());
            return Err(error);
        }
    };
    let Some(slot) = Inner::slot_or_new(inner, remote) else {
        CloseCode::Leaving.close(&connection, "too many links");
        return Err(EstablishError::TooMany);
    };
    let established = Rc::new(Established {
        connection,
        dialler: if dialled.is_some() { inner.me } else { remote },
        boot: hello.boot,
        stream: RefCell::new(Some(sender)),
        used: Cell::new(tokio::time::Instant::now()),
        received: Cell::new(0),
    });
    let before = slot.current();
    if slot.offer(&established, inner.me, remote) {
        inner.forget_sent_records(remote);
        // Close the old connection only if the remote peer has rebooted, which makes its messages stale. A connection
        // that lost a simultaneous open is drained instead.
        if let Some(before) = before.filter(|before| before.boot < hello.boot) {
            CloseCode::Replaced.close(&before.connection, "rebooted");
        }
    } else if let Some(mut stream) = established.stream.take() {
        let _ = stream.finish();
    }
    tokio::task::spawn_local(read(Rc::clone(inner), remote, established, receiver, valid_for));
    Ok(())
}

/// Exchanges hellos and, in a closed network, capability chains. Also returns how long the remote's chain stays valid.
async fn exchange(
    inner: &Inner,
    connection: &Connection,
    key: PeerKey,
) -> Result<(quinn::SendStream, RecvStream, Hello, Option<Duration>), EstablishError> {
    let (policy, mut hello) = (inner.trust.admission_policy(), inner.hello.encode());
    if let Some(policy) = policy {
        hello.extend(encode_chain(&policy.own().encode()));
    }
    let mut sender = connection.open_uni().await?;
    sender.write_all(&hello).await.map_err(|_| EstablishError::NoHello)?;
    let mut receiver = connection.accept_uni().await?;
    let Ok(Some(bytes)) = read_frame(&mut receiver, limit(0)).await else {
        return Err(EstablishError::NoHello);
    };
    let hello = match Frame::decode(&bytes, 0) {
        Ok(Frame::Hello(hello)) if hello.protocol == inner.hello.protocol => hello,
        Ok(Frame::Hello(hello)) if hello.protocol.abs_diff(inner.hello.protocol) < PROTOCOL_VERSIONS => {
            return Err(EstablishError::Version(hello.protocol > inner.hello.protocol));
        }
        Err(FrameError::Version(version)) => return Err(EstablishError::Version(version > VERSION)),
        _ => return Err(EstablishError::NoHello),
    };
    let Some(policy) = policy else { return Ok((sender, receiver, hello, None)) };
    let bytes = match (read_frame(&mut receiver, MAX_CHAIN_BYTES + 2).await, connection.close_reason()) {
        (Ok(Some(bytes)), _) => bytes,
        (_, Some(reason)) => return Err(reason.into()),
        _ => Vec::new(),
    };
    let Ok(Frame::CapabilityChain(chain)) = Frame::decode(&bytes, 0) else { return Err(EstablishError::NoPass) };
    let valid_for = policy.admit(key, chain)?;
    Ok((sender, receiver, hello, Some(valid_for)))
}

/// Closes a connection when the other side's capability chain expires.
async fn expire(link: &Established, valid_for: Option<Duration>) -> End {
    match valid_for {
        Some(valid_for) => sleep(valid_for.min(MAX_LIFETIME)).await,
        None => std::future::pending().await,
    }
    if valid_for.is_some_and(|valid_for| valid_for <= MAX_LIFETIME) {
        Refusal::Expired.close(&link.connection);
    } else {
        CloseCode::Expelled.close(&link.connection, "the capability chain must be shown again");
    }
    End::Lost
}

/// Reads a connection to its end.
async fn read(
    inner: Rc<Inner>,
    remote: PeerId,
    link: Rc<Established>,
    stream: RecvStream,
    valid_for: Option<Duration>,
) {
    let Some(slot) = inner.slot(remote) else { return };
    if slot.uses(&link) && slot.update_reported(Link::Up) {
        inner.inbox.put(Input::Link { peer: remote, link: Link::Up }).await;
    }
    let end = tokio::select! {
        end = read_stream(&inner, remote, &slot, &link, stream) => end,
        end = read_datagrams(&inner, remote, &slot, &link) => end,
        end = expire(&link, valid_for) => end,
        end = accept_calls(&inner, remote, &link) => end,
    };
    match end {
        End::Bad(error) => inner.bad_frame(remote, &link.connection, &error.to_string()),
        // The remote peer has switched connections. Allow a grace period for our in-flight data to reach it.
        End::Finished => {
            slot.lose(&link);
            let _ = timeout(GRACE, link.connection.closed()).await;
            CloseCode::Replaced.close(&link.connection, "stream finished");
        }
        End::NotInvited => {
            inner.note_refusal(remote, link.connection.remote_address(), Refusal::NotInvited);
            Refusal::NotInvited.close(&link.connection);
        }
        End::Lost => {
            if let Some(refusal) = link.connection.close_reason().and_then(|reason| Refusal::of(&reason)) {
                inner.note_refusal(remote, link.connection.remote_address(), refusal);
            }
        }
    }
    let closed_as_idle = matches!(
        link.connection.close_reason(),
        Some(ConnectionError::ApplicationClosed(closed))
            if closed.error_code == (CloseCode::Idle as u32).into()
    );
    let was_idle = closed_as_idle || matches!(link.connection.close_reason(), Some(ConnectionError::LocallyClosed));
    if slot.lose(&link) && !was_idle && slot.update_reported(Link::Down) {
        inner.inbox.put(Input::Link { peer: remote, link: Link::Down }).await;
    }
}

async fn read_stream(inner: &Inner, remote: PeerId, slot: &Slot, link: &Established, mut stream: RecvStream) -> End {
    let mut frames = Frames::new(limit(inner.body_limit));
    let mut chunks = [const { Bytes::new() }; CHUNKS];
    loop {
        let count = match stream.read_chunks(&mut chunks).await {
            Ok(Some(count)) => count,
            Ok(None) if frames.is_empty() => return End::Finished,
            Ok(None) => return End::Bad(FrameError::Truncated),
            Err(_) => return End::Lost,
        };
        link.touch();
        frames.push(&mut chunks[..count]);
        loop {
            let message = match frames.next() {
                Ok(Some(bytes)) => match open_frame(inner, remote, &bytes) {
                    Err(_) if is_unexpected_chain(inner, &bytes) => return End::NotInvited,
                    opened => opened,
                },
                Ok(None) => break,
                Err(error) => Err(error),
            };
            match message {
                // Waiting here applies back-pressure: flow control stops the sender while the stream is not read.
                Ok(message) => {
                    slot.refusal.set(None);
                    inner.inbox.put(message).await;
                }
                Err(error) => return End::Bad(error),
            }
        }
    }
}

/// Whether the frame carries a capability chain that this node, having no admission policy, does not expect.
fn is_unexpected_chain(inner: &Inner, bytes: &[u8]) -> bool {
    inner.trust.admission_policy().is_none() && matches!(Frame::decode(bytes, 0), Ok(Frame::CapabilityChain(_)))
}

async fn read_datagrams(inner: &Inner, remote: PeerId, slot: &Slot, link: &Established) -> End {
    loop {
        let Ok(bytes) = link.connection.read_datagram().await else {
            return End::Lost;
        };
        link.touch();
        match open_frame(inner, remote, &bytes) {
            Ok(message) => {
                slot.refusal.set(None);
                if let Err(message) = inner.inbox.try_put(message) {
                    inner.dropped_at_arrival(remote, &message);
                }
            }
            Err(error) => return End::Bad(error),
        }
    }
}

/// Forwards incoming [calls](crate::Call) to the application, or drops them if its queue is full.
async fn accept_calls(inner: &Inner, remote: PeerId, link: &Established) -> End {
    while let Ok((response, mut request)) = link.connection.accept_bi().await {
        let request = timeout(HANDSHAKE, request.read_to_end(Call::MAX_REQUEST_BYTES)).await;
        if let (Ok(Ok(request)), Some(calls)) = (request, &*inner.calls.borrow()) {
            let _ = calls.try_send(Call { from: remote, request, response: Box::new(response) });
        }
    }
    End::Lost
}

/// Decodes a message frame and stores its piggybacked records.
fn open_frame(inner: &Inner, remote: PeerId, bytes: &Bytes) -> Result<Input, FrameError> {
    match Frame::decode(bytes, inner.body_limit)? {
        Frame::Message { cause, records, body } => {
            inner.learn(records);
            Ok(Input::Message { from: remote, cause, body: bytes.slice_ref(body) })
        }
        Frame::Hello(_) | Frame::CapabilityChain(_) => Err(FrameError::Unknown),
    }
}

/// Reads a frame and strips its length prefix. Returns `None` at the stream's end. Never allocates more than `limit`.
async fn read_frame(stream: &mut RecvStream, limit: usize) -> Result<Option<Vec<u8>>, End> {
    let mut length = [0; 4];
    match stream.read_exact(&mut length).await {
        Ok(()) => {}
        Err(quinn::ReadExactError::FinishedEarly(0)) => return Ok(None),
        Err(quinn::ReadExactError::FinishedEarly(_)) => return Err(End::Bad(FrameError::Truncated)),
        Err(quinn::ReadExactError::ReadError(_)) => return Err(End::Lost),
    }
    let length = u32::from_be_bytes(length) as usize;
    if length > limit {
        return Err(End::Bad(FrameError::TooLong { bytes: length, limit }));
    }
    let mut bytes = vec![0; length];
    match stream.read_exact(&mut bytes).await {
        Ok(()) => Ok(Some(bytes)),
        Err(quinn::ReadExactError::FinishedEarly(_)) => Err(End::Bad(FrameError::Truncated)),
        Err(quinn::ReadExactError::ReadError(_)) => Err(End::Lost),
    }
}

impl Inner {
    /// Counts and traces a datagram that was dropped because the inbox is full.
    fn dropped_at_arrival(&self, from: PeerId, message: &Input) {
        let Input::Message { cause, body, .. } = message else { return };
        self.emitter.count(|counts| counts.dropped += 1);
        self.emitter.event(self.clock.borrow().now(), Kind::Dropped, |event| {
            event.other = self.emitter.number(from);
            event.cause = *cause;
            event.bytes = body.len() as u64;
            event.text = INBOX_FULL.into();
        });
    }

    /// Whether to close this connection as idle. Only the dialler does so. If no packet, not even a keep-alive, has
    /// arrived since the last check, the connection is left to time out, so that the protocol gets [`Link::Down`].
    pub(super) fn is_idle(&self, link: &Established) -> bool {
        let received = link.connection.stats().udp_rx.datagrams;
        let is_alive = link.received.replace(received) < received;
        is_alive && link.dialler == self.me && link.used.get().elapsed() >= IDLE_AFTER
    }
}
