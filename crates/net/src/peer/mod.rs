//! One real peer: a protocol driven by sockets, timers and a disk.

pub(crate) mod activation;
mod driver;
mod effects;
pub(crate) mod host;
mod tracker_client;

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::dynamic::Hosted;
use rumormill_core::plan::Fault;
use rumormill_core::{Instant, PeerId, Protocol, Seat};
use tokio::sync::{Semaphore, mpsc, oneshot};

use crate::assignment::{AssignedSeat, Assignment};
use crate::book::{AddressBook, Contact};
use crate::clock::{PeerClock, RunClock, Skew};
use crate::disk::{CACHE_BYTES, Disk, DiskError, StorageEngine};
use crate::emitter::{Outbox, TraceEmitter};
use crate::frame::{Hello, protocol_id};
use crate::injector::FaultInjector;
use crate::link::{LinkError, Links, MAX_INBOX, Setup};
use crate::loopback::{Loopback, Port};
use crate::members::{Members, Trust};
use crate::node::NodeStatus;
use crate::queue::Queue;
use crate::record::RecordVerifier;
use crate::{Identity, IdentityError, PeerKey, PeerRecord};

use driver::Driver;

/// Maximum number of commands queued for one peer. They are rare: faults, user requests and membership changes.
const MAX_COMMANDS: usize = 256;

/// The state shared by all peers of a process. A standalone node has a private instance.
pub(crate) struct World<P: Hosted> {
    /// The seed of all peers' random numbers.
    pub seed: u64,
    pub config: P::Config,
    pub members: Arc<Members>,
    /// The fault injector, or `None` if no network conditions are emulated.
    pub injector: Option<Rc<RefCell<FaultInjector>>>,
    pub outbox: Rc<RefCell<Outbox>>,
    /// Limits the number of concurrent dials.
    pub dials: Arc<Semaphore>,
}

/// The state that the peers of a supervised process share.
pub(crate) struct Shared<P: Hosted> {
    pub assignment: Assignment,
    pub world: Rc<World<P>>,
    pub injector: Rc<RefCell<FaultInjector>>,
    pub verifier: Rc<RecordVerifier>,
    /// Limits the number of concurrent registrations with the tracker.
    pub registrations: Semaphore,
}

#[derive(Debug)]
pub(crate) enum Command {
    /// Boots the peer. Sent when the run starts.
    Go {
        clock: RunClock,
    },
    /// Adds a processing delay of `by` to every subsequent message and timer.
    Slow {
        by: Duration,
    },
    /// Skews the peer's clock.
    Clock {
        skew: Skew,
    },
    /// Pauses or resumes the peer.
    Pause(bool),
    /// A user's request.
    Request(String),
    /// Adds or updates a member, and replies once that has taken effect.
    Admit {
        number: u32,
        contact: Contact,
        answer: oneshot::Sender<()>,
    },
    /// Removes a member, and replies with `false` if the key was not a member.
    Expel {
        key: PeerKey,
        answer: oneshot::Sender<bool>,
    },
    Status {
        answer: oneshot::Sender<NodeStatus>,
    },
    /// Looks up these peers in the address book.
    Contacts {
        peers: Vec<PeerId>,
        answer: oneshot::Sender<Vec<Option<Contact>>>,
    },
    /// Runs a function between two activations.
    Inspect(Inspection),
    /// Runs a boxed [`Handler`] of the peer's protocol as an activation.
    Activate(Box<dyn std::any::Any + Send>),
    /// Stops the peer gracefully.
    Stop,
}

/// A closure that is run as an activation, with access to the protocol's state and context.
pub(crate) type Handler<P> = Box<dyn FnOnce(&mut P, &mut rumormill_core::Context<'_, P>) + Send>;

/// A callback with read-only access to a running peer.
pub(crate) struct Inspection(pub Box<dyn FnOnce(&Inspected<'_>) + Send>);

/// The parts of a peer that an [`Inspection`] can read.
pub(crate) struct Inspected<'a> {
    /// The protocol's state.
    pub state: &'a dyn std::any::Any,
    pub links: &'a Links,
    pub storage: &'a StorageEngine,
}

impl std::fmt::Debug for Inspection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Inspection")
    }
}

/// An error that stops a peer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PeerFailure {
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("this folder's key is not that of peer {peerid} of the run")]
    OtherKey { peerid: u32 },
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error(transparent)]
    Link(#[from] LinkError),
    #[error("no local address: {0}")]
    Address(std::io::Error),
    #[error("{0}")]
    Halted(String),
}

/// A peer that is ready and waits for [`Command::Go`].
pub(crate) struct Peer<P: Hosted> {
    driver: Driver<P>,
}

/// A handle for controlling a peer.
#[derive(Clone)]
pub(crate) struct Handle {
    pub commands: mpsc::Sender<Command>,
    pub links: Links,
}

/// The channels between a peer and its application.
pub(crate) struct RequestChannel<P: Protocol> {
    pub requests: mpsc::Receiver<P::Request>,
    pub indications: mpsc::Sender<P::Indication>,
}

/// The inputs for building a peer, either in a supervised run or as a standalone node.
pub(crate) struct PeerSetup<P: Hosted> {
    pub world: Rc<World<P>>,
    pub identity: Identity,
    pub seat: Seat,
    /// The number of earlier boots. For a standalone node, an arbitrary number that increases with each boot.
    pub incarnation: u64,
    pub disk: Disk,
    pub hello: Hello,
    pub trust: Trust,
    pub book: AddressBook,
    pub listen: SocketAddr,
    pub neighbors: Vec<PeerId>,
    pub peer_clock: PeerClock,
    pub channel: Option<RequestChannel<P>>,
    /// The nodes on this thread that are reachable by in-memory delivery.
    pub loopback: Loopback<P>,
}

impl<P: Hosted + 'static> Peer<P> {
    /// Opens a supervised peer's folder and socket, and registers the peer with the tracker.
    pub async fn prepare(shared: Rc<Shared<P>>, seat: &AssignedSeat) -> Result<(Self, Handle), PeerFailure> {
        let (world, tracker) = (&shared.world, &shared.assignment.tracker);
        let identity = Identity::load_or_create(&seat.folder)?;
        if world.members.number(identity.id()) != Some(seat.peerid) {
            return Err(PeerFailure::OtherKey { peerid: seat.peerid });
        }
        let sequence = u64::from(seat.incarnation) + 1;
        let book = AddressBook::default();
        let (peer, handle) = Self::assemble(PeerSetup {
            world: Rc::clone(world),
            identity: identity.clone(),
            seat: Seat { peerid: seat.peerid, peers: world.members.count() },
            incarnation: seat.incarnation.into(),
            disk: open_disk(|| Disk::open(&seat.folder, CACHE_BYTES)).await?,
            hello: Hello { protocol: protocol_id(&shared.assignment.protocol), boot: sequence },
            trust: Trust::Members { members: Arc::clone(&world.members), tracker: Some(tracker.key) },
            book: book.clone(),
            listen: (shared.assignment.listen, 0).into(),
            neighbors: neighbors(&shared, seat.peerid),
            peer_clock: PeerClock::Run(Skew::default()),
            channel: None,
            loopback: Loopback::default(),
        })?;
        let address = handle.links.address().map_err(PeerFailure::Address)?;
        let record = PeerRecord::new(&identity, sequence, &[address]);
        let turn = shared.registrations.acquire().await;
        tracker_client::register(&handle.links, tracker.clone(), record, book, Rc::clone(&shared.verifier)).await;
        drop(turn);
        Ok((peer, handle))
    }

    /// Opens the socket and builds the driver.
    pub fn assemble(setup: PeerSetup<P>) -> Result<(Self, Handle), PeerFailure> {
        let PeerSetup { world, identity, seat, incarnation, disk, hello, trust, book, listen, neighbors, .. } = setup;
        let (peer_clock, channel, port) = (setup.peer_clock, setup.channel, Port::open(identity.id(), setup.loopback));
        // Truncate a standalone node's boot number: its low bits suffice to distinguish incarnations in a trace.
        let emitter =
            TraceEmitter::new(Rc::clone(&world.outbox), Arc::clone(&world.members), seat.peerid, incarnation as u32);
        let inbox = Queue::new(MAX_INBOX);
        let (commands, command_queue) = mpsc::channel(MAX_COMMANDS);
        let links = Links::bind(Setup {
            identity: identity.clone(),
            trust,
            book: book.clone(),
            hello,
            body_limit: P::max_message_bytes(&world.config),
            listen,
            inbox: inbox.clone(),
            emitter: emitter.clone(),
            dials: Arc::clone(&world.dials),
        })?;
        // Only a standalone node has an application that makes requests.
        let is_server = channel.is_some();
        let driver = Driver::new(driver::Parts {
            state: P::new_peer(&world.config, rumormill_core::Init::new(seat, identity.id(), world.seed, incarnation)),
            me: identity.id(),
            peerid: seat.peerid,
            incarnation,
            neighbors,
            host: host::NodeHost::new(
                identity,
                Arc::clone(&world.members),
                book.clone(),
                disk.storage().clone(),
                is_server,
            ),
            world,
            book,
            disk,
            links: links.clone(),
            emitter,
            inbox,
            port,
            command_queue,
            peer_clock,
            channel,
        });
        Ok((Self { driver }, Handle { commands, links }))
    }

    /// Runs the peer until it is told to stop, or fails.
    pub async fn run(self) -> Result<(), PeerFailure> {
        self.driver.run().await
    }
}

/// Opens a disk, retrying while it is in use: an earlier incarnation in this process may be finishing its last commit.
pub(crate) async fn open_disk(open: impl Fn() -> Result<Disk, DiskError>) -> Result<Disk, DiskError> {
    for _ in 0..100 {
        match open() {
            Err(error) if error.in_use() => tokio::time::sleep(Duration::from_millis(20)).await,
            opened => return opened,
        }
    }
    open()
}

fn neighbors<P: Hosted>(shared: &Shared<P>, peerid: u32) -> Vec<PeerId> {
    let (assignment, members) = (&shared.assignment, &shared.world.members);
    let mut numbers = Vec::new();
    assignment.topology.neighbors(assignment.seed, members.count(), peerid, &mut numbers);
    numbers.into_iter().filter_map(|number| members.id(number)).collect()
}

impl Command {
    /// Converts a fault to a peer command, if the fault affects peer number `peerid`.
    pub fn of_fault(fault: &Fault, at: Instant, peerid: u32, seed: u64, peers: u32) -> Option<Self> {
        let concerns = |chosen: &rumormill_core::plan::Peers| chosen.resolve(seed, peers).contains(&peerid);
        match fault {
            Fault::Slow { peers, by } if concerns(peers) => Some(Self::Slow { by: *by }),
            Fault::Clock { peers, offset_ns, drift_ppm } if concerns(peers) => {
                Some(Self::Clock { skew: Skew::new(at, *offset_ns, *drift_ppm) })
            }
            _ => None,
        }
    }
}
