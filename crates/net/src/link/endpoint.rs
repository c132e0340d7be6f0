//! The QUIC endpoint of a peer or a tracker, and its limits.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::{Arc, Weak};
use std::time::Duration;

use quinn::crypto::{CryptoError, HmacKey};
use quinn::{
    AsyncUdpSocket, ClientConfig, ConnectionId, ConnectionIdGenerator, Endpoint, EndpointConfig, IdleTimeout,
    MtuDiscoveryConfig, ServerConfig, TransportConfig, VarInt,
};

use super::socket::LinkSocket;
use crate::Identity;
use crate::tls::Handshakes;

/// The flow control window of a stream, and the size of each datagram buffer, in bytes.
const STREAM_WINDOW: u32 = 256 << 10;

/// The flow control window of a connection, in bytes.
const CONNECTION_WINDOW: u32 = 512 << 10;

/// The initial RTT estimate. A lost first packet is retransmitted after three RTTs.
const INITIAL_RTT: Duration = Duration::from_millis(100);

/// The QUIC idle timeout.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

const KEEP_ALIVE: Duration = Duration::from_secs(5);

/// Maximum packet size over loopback, where a large packet costs hardly more than a small one.
pub(super) const LOOPBACK_PACKET: u16 = 16 << 10;

/// A peer's QUIC configurations, for loopback and for remote addresses.
#[derive(Clone)]
pub(crate) struct Transport {
    loopback: Configs,
    remote: Configs,
}

#[derive(Clone)]
struct Configs {
    client: ClientConfig,
    server: Arc<ServerConfig>,
}

impl Transport {
    pub fn new(handshakes: &Handshakes) -> Self {
        let mut packets = MtuDiscoveryConfig::default();
        // MTU discovery sends a single large probe, because a full search would slow down short runs.
        packets.upper_bound(LOOPBACK_PACKET).minimum_change(LOOPBACK_PACKET / 2);
        let mut loopback = limits();
        // Disable GSO: a batch of several large packets would exceed the operating system's size limit for one send.
        loopback.mtu_discovery_config(Some(packets)).enable_segmentation_offload(false);
        Self { loopback: Configs::new(handshakes, loopback), remote: Configs::new(handshakes, limits()) }
    }

    fn with(&self, other: SocketAddr) -> &Configs {
        if other.ip().is_loopback() { &self.loopback } else { &self.remote }
    }

    /// Returns the configuration for dialling `to`.
    pub fn client(&self, to: SocketAddr) -> ClientConfig {
        self.with(to).client.clone()
    }

    /// Returns the configuration for accepting a connection from `from`.
    pub fn server(&self, from: SocketAddr) -> Arc<ServerConfig> {
        Arc::clone(&self.with(from).server)
    }
}

impl Configs {
    fn new(handshakes: &Handshakes, limits: TransportConfig) -> Self {
        let limits = Arc::new(limits);
        let mut client = ClientConfig::new(Arc::clone(&handshakes.client) as _);
        client.transport_config(Arc::clone(&limits));
        let mut server = ServerConfig::with_crypto(Arc::clone(&handshakes.server) as _);
        server.transport_config(limits).migration(false);
        Self { client, server: Arc::new(server) }
    }
}

fn limits() -> TransportConfig {
    let mut limits = TransportConfig::default();
    limits
        .max_concurrent_uni_streams(VarInt::from_u32(1))
        .max_concurrent_bidi_streams(VarInt::from_u32(4))
        .stream_receive_window(VarInt::from_u32(STREAM_WINDOW))
        .receive_window(VarInt::from_u32(CONNECTION_WINDOW))
        .send_window(CONNECTION_WINDOW.into())
        .datagram_receive_buffer_size(Some(STREAM_WINDOW as usize))
        .datagram_send_buffer_size(STREAM_WINDOW as usize)
        .initial_rtt(INITIAL_RTT)
        .keep_alive_interval(Some(KEEP_ALIVE))
        .max_idle_timeout(IdleTimeout::try_from(IDLE_TIMEOUT).ok());
    limits
}

/// A weak reference to an endpoint's socket, which is closed when its last strong reference is dropped.
pub(crate) type Socket = Weak<dyn AsyncUdpSocket>;

pub(crate) fn open(socket: UdpSocket, identity: &Identity, transport: &Transport) -> io::Result<(Endpoint, Socket)> {
    let mut config = EndpointConfig::new(Arc::new(ResetKey::of(identity)));
    config.cid_generator(|| Box::new(ConnectionIds));
    config.max_udp_payload_size(LOOPBACK_PACKET).map_err(io::Error::other)?;
    let socket: Arc<dyn AsyncUdpSocket> = Arc::new(LinkSocket::new(socket)?);
    let weak = Arc::downgrade(&socket);
    let server = ServerConfig::clone(&transport.remote.server);
    Ok((Endpoint::new_with_abstract_socket(config, Some(server), socket, Arc::new(quinn::TokioRuntime))?, weak))
}

/// The key for stateless resets (RFC 9000, section 10.3). It is the same across restarts, so a peer that restarts on
/// its old port resets a stale connection as soon as a packet arrives on it, instead of letting it time out.
struct ResetKey([u8; 32]);

impl ResetKey {
    fn of(identity: &Identity) -> Self {
        Self(blake3::derive_key("rumormill 1 QUIC stateless reset", identity.seed()))
    }
}

/// Generates random connection IDs. Quinn's default generator would reject the IDs of an earlier incarnation, and so
/// drop their packets without sending a stateless reset.
struct ConnectionIds;

const ID_BYTES: usize = 8;

impl ConnectionIdGenerator for ConnectionIds {
    fn generate_cid(&mut self) -> ConnectionId {
        let mut id = [0; ID_BYTES];
        // Unlikely: without randomness, key generation and the handshake would fail too.
        if let Err(error) = getrandom::fill(&mut id) {
            tracing::error!(%error, "no randomness for a connection id");
        }
        ConnectionId::new(&id)
    }

    fn cid_len(&self) -> usize {
        ID_BYTES
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

impl HmacKey for ResetKey {
    fn sign(&self, data: &[u8], signature_out: &mut [u8]) {
        let hash = blake3::keyed_hash(&self.0, data);
        signature_out.copy_from_slice(&hash.as_bytes()[..signature_out.len()]);
    }

    fn signature_len(&self) -> usize {
        blake3::OUT_LEN
    }

    fn verify(&self, data: &[u8], signature: &[u8]) -> Result<(), CryptoError> {
        // Comparing `blake3::Hash` values takes constant time.
        let claimed = <[u8; blake3::OUT_LEN]>::try_from(signature).map_err(|_| CryptoError)?;
        if blake3::keyed_hash(&self.0, data) == claimed { Ok(()) } else { Err(CryptoError) }
    }
}
