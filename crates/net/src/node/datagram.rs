//! A node on a plain UDP socket, for protocols that have a wire format of their own or that traverse NATs.
//!
//! A peer's id is its IPv4 address and port ([`peer_id`]). Nothing is encrypted, and any sender can claim any address,
//! so the [`Codec`] or the protocol must authenticate. The folder, key and disk work as in a [`Node`](super::Node).

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::sync::Arc;

use futures_util::FutureExt as _;
use rumormill_core::facts::Complaint;
use rumormill_core::{Activation, Context, Instant, PeerId, Protocol, Rng, Signature};
use tokio::net::UdpSocket;
use tokio::sync::{mpsc, oneshot, watch};

use super::folder::Folder;
use super::handle::End;
use super::{Indications, MAX_INDICATIONS, MAX_REQUESTS, NodeError, Stopped};
use crate::clock::{PeerClock, RunClock, monotonic_ns};
use crate::deadline_queue::DeadlineQueue;
use crate::disk::{CACHE_BYTES, Disk};
use crate::peer::activation::{Effect, EffectBuffer};
use crate::peer::host::NodeHost;
use crate::peer::open_disk;
use crate::{Identity, PeerKey};

/// Maximum number of datagrams, or of application calls, that are handled between two disk commits.
const BATCH: usize = 64;

/// Returns the id of the peer at this address.
#[must_use]
pub fn peer_id(address: SocketAddrV4) -> PeerId {
    PeerId(u64::from(address.ip().to_bits()) << 16 | u64::from(address.port()))
}

/// The inverse of [`peer_id`].
#[must_use]
pub fn address(peer: PeerId) -> SocketAddrV4 {
    SocketAddrV4::new(Ipv4Addr::from_bits((peer.0 >> 16) as u32), peer.0 as u16)
}

/// The wire format of a protocol's messages.
pub trait Codec<P: Protocol>: Send + 'static {
    /// Encodes a message as a datagram.
    fn encode(&mut self, state: &P, identity: &Identity, to: SocketAddrV4, message: P::Message) -> Vec<u8>;

    /// Decodes a datagram. Returning `None` drops it.
    fn decode(&mut self, state: &mut P, from: SocketAddrV4, datagram: &[u8]) -> Option<P::Message>;

    /// Extracts a datagram's key, signed bytes and signature, so that they can be verified in a batch before the
    /// protocol calls [`Context::verify_key`]. A malicious signer can craft a signature that is accepted in some
    /// batches and rejected in others, so return `None` if all peers must agree on a signature's validity.
    fn batchable<'a>(&self, datagram: &'a [u8]) -> Option<(PeerKey, &'a [u8], Signature)> {
        let _ = datagram;
        None
    }
}

/// The folder and address of a [`DatagramNode`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DatagramSettings {
    /// The folder for the node's key and database. It is created if missing.
    pub folder: PathBuf,
    /// The address to listen on.
    pub listen: SocketAddrV4,
    /// The on-disk format version. A folder with a newer format is refused.
    pub format: u32,
}

impl DatagramSettings {
    /// Creates settings with format 1.
    pub fn new(folder: impl Into<PathBuf>, listen: SocketAddrV4) -> Self {
        Self { folder: folder.into(), listen, format: 1 }
    }
}

/// Sends a call's result to the caller. Runs once the call's writes are durable.
type Reply = Box<dyn FnOnce() + Send>;

/// A handler to run on the node's thread, or `None` to stop the node.
type Call<P> = Option<Box<dyn FnOnce(&mut P, &mut Context<'_, P>) -> Reply + Send>>;

/// A handle to a running node. The node stops when its last handle is dropped.
pub struct DatagramNode<P: Protocol> {
    key: PeerKey,
    address: SocketAddrV4,
    calls: mpsc::Sender<Call<P>>,
    ended: watch::Receiver<End>,
}

impl<P: Protocol> Clone for DatagramNode<P> {
    fn clone(&self) -> Self {
        Self { key: self.key, address: self.address, calls: self.calls.clone(), ended: self.ended.clone() }
    }
}

impl<P: Protocol<Config: Send, Indication: Send> + Send + 'static> DatagramNode<P> {
    /// Starts a node on its own thread. Read or drop the indications: the node blocks at [`MAX_INDICATIONS`] unread.
    ///
    /// # Errors
    /// When the folder cannot be used or is in use, or the socket cannot be opened.
    pub async fn start(
        settings: DatagramSettings,
        config: P::Config,
        state: P,
        codec: impl Codec<P>,
    ) -> Result<(Self, Indications<P>), NodeError> {
        let folder = Folder::open(&settings.folder)?;
        folder.check_format(settings.format)?;
        let identity = Identity::load_or_create(&settings.folder)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(NodeError::Thread)?;
        let (key, (calls, requested), (indications, unread)) =
            (identity.key(), mpsc::channel(MAX_REQUESTS), mpsc::channel(MAX_INDICATIONS));
        let ((bound, is_bound), (end, ended)) = (oneshot::channel(), watch::channel(None));
        let body = async move || {
            let failed = |error| NodeError::Socket(format!("cannot listen on UDP {}: {error}", settings.listen));
            let socket = UdpSocket::bind(settings.listen).await.map_err(failed)?;
            let address = SocketAddrV4::new(*settings.listen.ip(), socket.local_addr().map_err(failed)?.port());
            let disk =
                open_disk(|| Disk::open_checked(&settings.folder, CACHE_BYTES, false)).await?.with_inline_commits();
            let mut driver = Driver {
                host: NodeHost::new(identity.clone(), Arc::default(), Default::default(), disk.storage().clone(), true),
                me: peer_id(address),
                seed: super::random()?,
                activations: 0,
                clock: RunClock::new(monotonic_ns()),
                peer_clock: PeerClock::epoch(),
                timers: DeadlineQueue::default(),
                effects: EffectBuffer::new(false),
                replies: Vec::new(),
                identity,
                state,
                config,
                codec,
                socket,
                disk,
                indications,
            };
            driver.activate(P::on_start)?;
            let _ = bound.send(address);
            driver.run(requested).await
        };
        let thread = move || {
            let result = runtime.block_on(AssertUnwindSafe(body()).catch_unwind());
            drop((runtime, folder));
            let result =
                result.unwrap_or_else(|panic| Err(NodeError::Panicked(Complaint::of_unwinding(&*panic).into())));
            let _ = end.send(Some(result.map_err(Arc::new)));
        };
        std::thread::Builder::new().name("node".into()).spawn(thread).map_err(NodeError::Thread)?;
        match is_bound.await {
            Ok(address) => Ok((Self { key, address, calls, ended }, unread)),
            Err(_) => Err(startup_error(ended).await),
        }
    }

    /// Returns the node's public key.
    #[must_use]
    pub fn key(&self) -> PeerKey {
        self.key
    }

    /// Returns the address of the node's socket.
    #[must_use]
    pub fn address(&self) -> SocketAddrV4 {
        self.address
    }

    /// Runs `handler` as an activation of the protocol, and returns its result when its writes are durable.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn call<T: Send + 'static>(
        &self,
        handler: impl FnOnce(&mut P, &mut Context<'_, P>) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        let (reply, replied) = oneshot::channel();
        let call: Call<P> = Some(Box::new(move |state, cx| {
            let result = handler(state, cx);
            Box::new(move || drop(reply.send(result)))
        }));
        self.calls.send(call).await.map_err(|_| Stopped)?;
        replied.await.map_err(|_| Stopped)
    }

    /// Stops the node, and waits until its folder and socket are free.
    ///
    /// # Errors
    /// As [`DatagramNode::ended`].
    pub async fn stop(&self) -> Result<(), Arc<NodeError>> {
        let _ = self.calls.send(None).await;
        self.ended().await
    }

    /// Waits until the node has stopped.
    ///
    /// # Errors
    /// When the node stopped because of a failure.
    pub async fn ended(&self) -> Result<(), Arc<NodeError>> {
        let end = self.ended.clone().wait_for(Option::is_some).await.ok().and_then(|end| end.clone());
        end.unwrap_or_else(|| Err(Arc::new(NodeError::Stopped)))
    }
}

/// Waits for the node's thread to exit, and returns its error.
async fn startup_error(mut ended: watch::Receiver<End>) -> NodeError {
    while ended.changed().await.is_ok() {}
    let error = ended.borrow().clone().and_then(Result::err);
    drop(ended);
    error.map_or(NodeError::Stopped, |error| {
        Arc::try_unwrap(error).unwrap_or_else(|shared| NodeError::Halted(shared.to_string()))
    })
}

struct Driver<P: Protocol, C> {
    state: P,
    config: P::Config,
    codec: C,
    identity: Identity,
    host: NodeHost,
    socket: UdpSocket,
    disk: Disk,
    me: PeerId,
    seed: u64,
    activations: u64,
    clock: RunClock,
    peer_clock: PeerClock,
    timers: DeadlineQueue<P::Timer>,
    /// The buffered effects of the current batch of activations.
    effects: EffectBuffer<P>,
    replies: Vec<Reply>,
    indications: mpsc::Sender<P::Indication>,
}

impl<P: Protocol, C: Codec<P>> Driver<P, C> {
    async fn run(&mut self, mut calls: mpsc::Receiver<Call<P>>) -> Result<(), NodeError> {
        let (mut buffer, mut batch) = (vec![0; 1 << 16], Vec::new());
        loop {
            self.flush().await?;
            let timer = self.timers.next().map(|moment| self.clock.deadline(moment));
            tokio::select! {
                _ = self.socket.readable() => {}
                () = tokio::time::sleep_until(timer.unwrap_or_else(tokio::time::Instant::now)), if timer.is_some() => {}
                count = calls.recv_many(&mut batch, BATCH) => batch.extend((count == 0).then_some(None)),
            }
            for call in batch.drain(..) {
                let Some(call) = call else {
                    self.activate(P::on_stop)?;
                    return self.flush().await;
                };
                let reply = self.activate(call)?;
                self.replies.push(reply);
            }
            let now = self.clock.now();
            while let Some(timer) = self.timers.due(now) {
                self.activate(|state, cx| state.on_timer(cx, timer))?;
            }
            let receive = || match self.socket.try_recv_from(&mut buffer) {
                Ok((length, SocketAddr::V4(from))) => Some((from, buffer[..length].to_vec())),
                _ => None,
            };
            let datagrams: Vec<_> = std::iter::from_fn(receive).take(BATCH).collect();
            self.host
                .verify_batch(&datagrams.iter().filter_map(|(_, it)| self.codec.batchable(it)).collect::<Vec<_>>());
            for (from, datagram) in datagrams {
                if let Some(message) = self.codec.decode(&mut self.state, from, &datagram) {
                    self.activate(|state, cx| state.on_message(cx, peer_id(from), message))?;
                }
            }
            // Yield so that timers fire even if the socket is always readable.
            tokio::task::yield_now().await;
        }
    }

    fn activate<T>(&mut self, handler: impl FnOnce(&mut P, &mut Context<'_, P>) -> T) -> Result<T, NodeError> {
        let now: Instant = self.clock.now();
        self.activations += 1;
        let activation = Activation {
            me: self.me,
            now: self.peer_clock.read(now),
            neighbors: &[],
            rng: Rng::for_activation(self.seed, self.me, self.activations),
            config: &self.config,
            host: &self.host,
        };
        let result = handler(&mut self.state, &mut Context::new(activation, &mut self.effects));
        if let Some(failure) = self.host.failure() {
            return Err(failure.into());
        }
        for (after, timer) in self.effects.timers.drain(..) {
            if self.timers.push(now + after, timer).is_some() {
                return Err(NodeError::Halted("the protocol has set too many timers".into()));
            }
        }
        self.effects.halted.take().map_or(Ok(result), |why| Err(NodeError::Halted(why)))
    }

    /// Commits the batch's writes, and then applies its other effects.
    async fn flush(&mut self) -> Result<(), NodeError> {
        if !self.effects.writes.is_empty() {
            self.disk.write(self.effects.writes.drain(..));
            self.disk.committed().await?;
        }
        self.replies.drain(..).for_each(|reply| reply());
        for effect in self.effects.rest.drain(..) {
            match effect {
                Effect::Send { to, message } => {
                    let datagram = self.codec.encode(&self.state, &self.identity, address(to), message);
                    if let Err(error) = self.socket.send_to(&datagram, address(to)).await {
                        tracing::debug!("cannot send to {}: {error}", address(to));
                    }
                }
                Effect::Indicate(indication) => drop(self.indications.send(indication).await),
                _ => {}
            }
        }
        Ok(())
    }
}
