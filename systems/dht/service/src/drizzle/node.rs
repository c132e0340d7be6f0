//! The public handle of a node that speaks BitDrizzle's wire protocol.

use std::net::{IpAddr, SocketAddr};
use std::ops::RangeInclusive;
use std::rc::Rc;

use tokio::net::TcpListener;
use tokio::task::{JoinHandle, spawn_local};

use super::command::Command;
use super::contact::Contact;
use super::error::DrizzleError;
use super::id::Key;
use super::message::Message;
use super::peer::Peer;
use super::state::State;
use super::values::Found;
use super::{handlers, listener};

/// The number of consecutive ports that BitDrizzle scans on a machine.
const PORTS: u16 = 24;

/// The offset of the local port from the peer port, as in BitDrizzle.
const LOCAL_PORT_AFTER: u16 = 10_000;

/// A node's settings.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The address for other nodes, which determines the node's identifier. Port 0 selects a free port.
    pub listen: SocketAddr,
    /// The address for local clients.
    pub local: SocketAddr,
    /// The ports scanned to discover a network.
    pub scan: RangeInclusive<u16>,
    /// The approximate storage limit in bytes. Writes beyond it are refused.
    pub bytes_max: usize,
}

impl Settings {
    /// Returns the defaults for a listen address. The local port is 10,000 higher and on loopback, and discovery scans
    /// 24 ports, starting at the listen port rounded down to a multiple of 1,000.
    #[must_use]
    pub fn new(listen: SocketAddr) -> Self {
        let loopback: IpAddr = if listen.is_ipv4() { [127, 0, 0, 1].into() } else { [0, 0, 0, 0, 0, 0, 0, 1].into() };
        let host = if listen.ip().is_loopback() { listen.ip() } else { loopback };
        let local = if listen.port() == 0 { 0 } else { listen.port().checked_add(LOCAL_PORT_AFTER).unwrap_or(0) };
        let first = (listen.port() / 1_000 * 1_000).max(1);
        let scan = first..=first.saturating_add(PORTS - 1);
        Self { listen, local: SocketAddr::new(host, local), scan, bytes_max: 256 << 20 }
    }
}

/// A node of a BitDrizzle network.
///
/// The protocol has no authentication: any client that reaches the peer port can read and write everything, and
/// break the ring. A node that listens on loopback talks only to nodes on loopback.
pub struct Node {
    pub(super) peer: Rc<Peer>,
    address: SocketAddr,
    local: SocketAddr,
    tasks: [JoinHandle<()>; 3],
}

impl Node {
    /// Starts a node as a single-node ring. Must run within a [`LocalSet`](tokio::task::LocalSet).
    ///
    /// # Errors
    /// If an address cannot be bound, or the listen address is a wildcard.
    pub async fn start(settings: Settings) -> Result<Self, DrizzleError> {
        if settings.listen.ip().is_unspecified() {
            return Err(DrizzleError::Anywhere(settings.listen));
        }
        let (peers, address) = bind(settings.listen).await?;
        let (programs, local) = bind(settings.local).await?;
        let me = Contact::new(&address.ip().to_string(), address.port());
        let peer = Rc::new(Peer::new(State::new(me, settings.bytes_max), settings.scan));
        let [for_messages, for_commands] = [(); 2].map(|()| Rc::clone(&peer));
        let tasks = [
            spawn_local(listener::serve(peers, Message::parse, async move |message| {
                handlers::handle_message(Rc::clone(&for_messages), message).await
            })),
            spawn_local(listener::serve(programs, Command::parse, async move |command| {
                handlers::handle_command(Rc::clone(&for_commands), command).await
            })),
            spawn_local(Rc::clone(&peer).stabilize()),
        ];
        Ok(Self { peer, address, local, tasks })
    }

    /// Returns this node's contact.
    #[must_use]
    pub fn me(&self) -> Contact {
        self.peer.me()
    }

    /// Returns the address at which other nodes reach this one.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the address for local clients, such as BitDrizzle's command line.
    #[must_use]
    pub fn local(&self) -> SocketAddr {
        self.local
    }

    /// Returns the predecessor and successor. A lone node returns itself for both.
    #[must_use]
    pub fn neighbors(&self) -> (Contact, Contact) {
        let ring = self.peer.ring();
        (ring.pred().clone(), ring.succ().clone())
    }

    /// Returns the number of values that await replication. At 0, every local value has a second copy.
    #[must_use]
    pub fn owes(&self) -> usize {
        self.peer.with(|state| state.owes())
    }

    /// Joins the network of the node at this address, and returns the successor.
    ///
    /// # Errors
    /// If no node responds there, this node is already in a network, or the join takes more than ten seconds.
    pub async fn join(&self, host: &str, port: u16) -> Result<Contact, DrizzleError> {
        let entry = self.peer.find_at(&Contact::new(host, port)).await;
        self.peer.join(entry.ok_or_else(|| DrizzleError::NoNetwork(format!("{host}:{port}")))?).await
    }

    /// Hands off all values, and leaves the network.
    ///
    /// # Errors
    /// If the node is not a member of a ring, or some values could not be handed off.
    pub async fn leave(&self) -> Result<(), DrizzleError> {
        self.peer.leave().await
    }

    /// Returns the owner of a key.
    ///
    /// # Errors
    /// If no owner responds within ten seconds.
    pub async fn lookup(&self, key: &Key) -> Result<Contact, DrizzleError> {
        self.peer.owner(key).await
    }

    /// Writes a value of at most [`VALUE_BYTES_MAX`](super::VALUE_BYTES_MAX) bytes, and returns its key.
    ///
    /// # Errors
    /// If the value is too long, the owner has no room for it, or no owner responds within ten seconds.
    pub async fn write(&self, value: &str) -> Result<Key, DrizzleError> {
        let key = Key::of(value);
        self.peer.write(&key, value).await.map(|()| key)
    }

    /// Reads the value of a key.
    ///
    /// # Errors
    /// If no owner responds within ten seconds.
    pub async fn read(&self, key: &Key) -> Result<Found, DrizzleError> {
        self.peer.read(key).await
    }

    /// Deletes the value of a key, and returns the key's owner.
    ///
    /// # Errors
    /// If no owner responds within ten seconds.
    pub async fn delete(&self, key: &Key) -> Result<Contact, DrizzleError> {
        self.peer.delete(key).await
    }

    /// Counts the network's nodes, including this one.
    ///
    /// # Errors
    /// If the node is not in a ring, or the ring cannot be repaired around an unresponsive node within ten seconds.
    pub async fn size(&self) -> Result<usize, DrizzleError> {
        self.peer.size().await
    }
}

/// Stops the node without notice, like a crash. For a graceful exit, call `leave` first.
impl Drop for Node {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

async fn bind(address: SocketAddr) -> Result<(TcpListener, SocketAddr), DrizzleError> {
    let failed = |source| DrizzleError::Listen { address, source };
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    let bound = listener.local_addr().map_err(failed)?;
    Ok((listener, bound))
}
