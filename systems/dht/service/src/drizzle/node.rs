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

/// Nodes that BitDrizzle looks for on one machine, in as many ports.
const PORTS: u16 = 24;

/// How far a node's local port is from its peer port, as BitDrizzle has it.
const LOCAL_PORT_AFTER: u16 = 10_000;

/// How a node is started.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Where other nodes reach it; the port decides its place on the ring. Port 0 takes a free one.
    pub listen: SocketAddr,
    /// Where programs on this machine reach it.
    pub local: SocketAddr,
    /// The ports in which it looks for a network.
    pub scan: RangeInclusive<u16>,
    /// About how many bytes of values it keeps; further ones are refused.
    pub bytes_max: usize,
}

impl Settings {
    /// The usual settings of a node that listens here: its local port is 10,000 further and for this machine only, and
    /// networks are looked for in the 24 ports with which its thousand begins.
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

/// A node of a BitDrizzle network: its own, or one that it joined.
///
/// The wire has no authentication: whoever reaches the peer port can read and write everything, and take the ring
/// apart. A node that listens on loopback has to do with nodes on loopback only.
pub struct Node {
    pub(super) peer: Rc<Peer>,
    address: SocketAddr,
    local: SocketAddr,
    tasks: [JoinHandle<()>; 3],
}

impl Node {
    /// Starts a node, which is a network of its own. Must run within a [`LocalSet`](tokio::task::LocalSet).
    ///
    /// # Errors
    /// When an address cannot be listened on, or is none by which others could reach the node.
    pub async fn start(settings: Settings) -> Result<Self, DrizzleError> {
        if settings.listen.ip().is_unspecified() {
            return Err(DrizzleError::Anywhere(settings.listen));
        }
        let (peers, address) = bind(settings.listen).await?;
        let (programs, local) = bind(settings.local).await?;
        let me = Contact::new(&address.ip().to_string(), address.port());
        let peer = Rc::new(Peer::new(State::new(me, settings.bytes_max), settings.scan));
        let [to_node, to_program] = [(); 2].map(|()| Rc::clone(&peer));
        let tasks = [
            spawn_local(listener::serve(peers, Message::parse, async move |message| {
                handlers::to_node(Rc::clone(&to_node), message).await
            })),
            spawn_local(listener::serve(programs, Command::parse, async move |command| {
                handlers::to_program(Rc::clone(&to_program), command).await
            })),
            spawn_local(Rc::clone(&peer).stabilize()),
        ];
        Ok(Self { peer, address, local, tasks })
    }

    /// The node itself.
    #[must_use]
    pub fn me(&self) -> Contact {
        self.peer.me()
    }

    /// Where other nodes reach it.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Where programs on this machine reach it, BitDrizzle's command line among them.
    #[must_use]
    pub fn local(&self) -> SocketAddr {
        self.local
    }

    /// The nodes before and after this one; the node itself when it is alone.
    #[must_use]
    pub fn neighbors(&self) -> (Contact, Contact) {
        let ring = self.peer.ring();
        (ring.pred().clone(), ring.succ().clone())
    }

    /// How many values are on their way to nodes that should have them too. At 0, all that lies here lies twice.
    #[must_use]
    pub fn owes(&self) -> usize {
        self.peer.with(|state| state.owes())
    }

    /// Joins the network of the node at this address; returns the node that comes next on the ring.
    ///
    /// # Errors
    /// When nobody answers there, the node is in a network already, or is not taken in within ten seconds.
    pub async fn join(&self, host: &str, port: u16) -> Result<Contact, DrizzleError> {
        let entry = self.peer.find_at(&Contact::new(host, port)).await;
        self.peer.join(entry.ok_or_else(|| DrizzleError::NoNetwork(format!("{host}:{port}")))?).await
    }

    /// Leaves the network; others get what lay here.
    ///
    /// # Errors
    /// When the node is in none, or others could not be given everything.
    pub async fn leave(&self) -> Result<(), DrizzleError> {
        self.peer.leave().await
    }

    /// The node that has this key.
    ///
    /// # Errors
    /// When nobody answers for it within ten seconds.
    pub async fn lookup(&self, key: &Key) -> Result<Contact, DrizzleError> {
        self.peer.owner(key).await
    }

    /// Writes a value of at most [`VALUE_BYTES_MAX`](super::VALUE_BYTES_MAX) bytes; returns its key.
    ///
    /// # Errors
    /// When it is longer, there is no room for it, or nobody answers for its key within ten seconds.
    pub async fn write(&self, value: &str) -> Result<Key, DrizzleError> {
        let key = Key::of(value);
        self.peer.write(&key, value).await.map(|()| key)
    }

    /// Reads the value of a key.
    ///
    /// # Errors
    /// When nobody answers for it within ten seconds.
    pub async fn read(&self, key: &Key) -> Result<Found, DrizzleError> {
        self.peer.read(key).await
    }

    /// Deletes the value of a key; returns the node that had it.
    ///
    /// # Errors
    /// When nobody answers for it within ten seconds.
    pub async fn delete(&self, key: &Key) -> Result<Contact, DrizzleError> {
        self.peer.delete(key).await
    }

    /// How many nodes the network has, this one included.
    ///
    /// # Errors
    /// When the node is in none, or one does not answer and the ring cannot be closed around it within ten seconds.
    pub async fn size(&self) -> Result<usize, DrizzleError> {
        self.peer.size().await
    }
}

/// Without a word to the others: they find out. Who wants to go in good order leaves first.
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
