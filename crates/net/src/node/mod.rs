//! A node: a standalone real peer for long-running services.
//!
//! The peers of a run are started by a supervisor, discover each other through a tracker and stop together. A node
//! instead has a directory with its identity and data, and a list of members. It redials its members for as long as it
//! runs, so an unreachable member is not an error and reconnects automatically.
//!
//! The application submits requests through a [`NodeHandle`] and receives the protocol's indications:
//!
//! ```no_run
//! # use rumormill_net::{Member, Node, NodeError, NodeSettings};
//! # use rumormill_core::Launch;
//! # async fn example<P: Launch + 'static>(config: P::Config, request: P::Request, other: Member) -> Result<(), NodeError> {
//! let mut settings = NodeSettings::new("ping", "/var/lib/ping", 1, ([127, 0, 0, 1], 7001).into());
//! settings.members.push(other);
//! // Within a `tokio::task::LocalSet`; `Node::start_on_thread` needs none.
//! let (node, mut indications) = Node::<P>::start(settings, config).await?;
//! node.request(request).await?;
//! while let Some(indication) = indications.recv().await {
//!     println!("{indication:?}");
//! }
//! # Ok(())
//! # }
//! ```
//!
//! A protocol on a node reads the time of day ([`cx.now`](rumormill_core::Clock::now) is nanoseconds since the
//! Unix epoch), so times of different nodes are comparable to the extent that their machines' clocks agree. The time is
//! monotonic within an incarnation; across incarnations it goes backwards only if the machine's clock does.

mod admin;
pub mod datagram;
mod folder;
mod handle;
mod offline_access;
mod settings;
mod status;

use std::marker::PhantomData;
use std::panic::AssertUnwindSafe;
use std::rc::Rc;
use std::sync::Arc;
use std::thread;

use futures_util::FutureExt as _;
use rumormill_core::facts::Complaint;
use rumormill_core::{Launch, Seat};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::task::{LocalSet, spawn_local};

use crate::book::AddressBook;
use crate::clock::{PeerClock, RunClock, monotonic_ns};
use crate::disk::Disk;
use crate::frame::{Hello, protocol_id};
use crate::members::{Members, Trust};
use crate::peer::{Command, Handle, Peer, PeerSetup, RequestChannel, World, open_disk};
use crate::{Identity, Loopback, PeerKey, PeerRecord};
use folder::Folder;

pub use admin::{Call, DiskReader};
pub use handle::{Indications, MAX_INDICATIONS, MAX_REQUESTS, NodeHandle, RequestError, Stopped};
pub use offline_access::OfflineDisk;
pub use settings::{MAX_MEMBERS, Member, NodeError, NodeSettings};
pub use status::{LinkStatus, NodeStatus};

/// Maximum number of concurrent dials of a node.
const MAX_DIALS: usize = 64;

/// Starts nodes of a protocol.
pub struct Node<P>(PhantomData<P>);

impl<P: Launch + 'static> Node<P> {
    /// Starts a node on this thread and returns when its socket is open. Must run within a [`LocalSet`] of a runtime
    /// with I/O and timers. `config` can come from [`Launch::config`] or be built directly.
    ///
    /// The node stops on [`NodeHandle::stop`] or when its last handle is dropped.
    ///
    /// # Errors
    /// When the folder cannot be used or is in use, the member list contradicts the node's number or key, or the socket
    /// cannot be opened. An unreachable member is not an error.
    pub async fn start(
        settings: NodeSettings,
        config: P::Config,
    ) -> Result<(NodeHandle<P>, Indications<P>), NodeError> {
        Self::start_beside(&Loopback::default(), settings, config).await
    }

    /// Like [`Node::start`], but uses in-memory delivery between nodes in `loopback` that list each other as members. A
    /// node with open membership always uses QUIC links, because those also carry peer records.
    ///
    /// # Errors
    /// As [`Node::start`].
    pub async fn start_beside(
        loopback: &Loopback<P>,
        settings: NodeSettings,
        config: P::Config,
    ) -> Result<(NodeHandle<P>, Indications<P>), NodeError> {
        let folder = Folder::open(&settings.folder)?;
        folder.check_format(settings.format)?;
        let identity = Identity::load_or_create(&settings.folder)?;
        let boot = folder.boot()?;
        let members = Arc::new(members(&settings, identity.key())?);
        let book = AddressBook::default();
        for member in settings.members.iter().filter(|member| member.key != identity.key()) {
            book.place(member.contact());
        }

        let (requests, requested) = mpsc::channel(MAX_REQUESTS);
        let (indications, unread) = mpsc::channel(settings.indications.max(1));
        let me = identity.id();
        let world = World::<P> {
            seed: settings.seed.map_or_else(random, Ok)?,
            config,
            members: Arc::clone(&members),
            injector: None,
            outbox: Rc::default(),
            dials: Arc::new(Semaphore::new(MAX_DIALS)),
        };
        let trust = match (&settings.admission_policy, &settings.allow) {
            _ if !settings.open => Trust::Members { members: Arc::clone(&members), tracker: None },
            (Some(policy), _) => Trust::Invited(policy.clone()),
            (None, Some(keys)) => Trust::Listed(Arc::new(keys.clone())),
            (None, None) => Trust::Anyone,
        };
        let open = || Disk::open_checked(&settings.folder, settings.cache_bytes, settings.accepts_lost_commits);
        let protocol = protocol_id(&settings.protocol).wrapping_add(settings.version.saturating_sub(1).into());
        let setup = PeerSetup {
            world: Rc::new(world),
            identity: identity.clone(),
            seat: Seat { peerid: settings.number, peers: members.highest().max(members.count()) },
            incarnation: boot,
            disk: open_disk(open).await?.with_inline_commits().with_large_values(settings.has_large_values),
            hello: Hello { protocol, boot },
            trust,
            book,
            listen: settings.listen,
            neighbors: members.ids().into_iter().filter(|&id| id != me).collect(),
            peer_clock: PeerClock::epoch(),
            channel: Some(RequestChannel { requests: requested, indications }),
            loopback: if settings.open { Loopback::default() } else { loopback.clone() },
        };
        let (peer, inner) = Peer::assemble(setup)?;
        let address = inner.links.address().map_err(crate::peer::PeerFailure::Address)?;
        inner.links.introduce(PeerRecord::new(&identity, boot, &settings.advertised(address)));
        for member in settings.members.iter().filter(|member| member.key != identity.key()) {
            if !member.addresses.is_empty() {
                inner.links.keep(member.key.id());
            }
        }
        let (end, ended) = watch::channel(None);
        let handle = NodeHandle::new(identity.key(), address, requests, inner.commands.clone(), members, ended);
        spawn_local(run_to_end(peer, inner, folder, end));
        Ok((handle, unread))
    }

    /// Like [`Node::start`], on a dedicated thread with its own runtime.
    ///
    /// # Errors
    /// As [`Node::start`], and when the thread cannot be started.
    pub async fn start_on_thread(
        settings: NodeSettings,
        config: P::Config,
    ) -> Result<(NodeHandle<P>, Indications<P>), NodeError>
    where
        P::Config: Send,
        P::Request: Send,
        P::Indication: Send,
    {
        let (answer, started) = oneshot::channel();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(NodeError::Thread)?;
        let name = format!("node {}", settings.number);
        let body = move || {
            LocalSet::new().block_on(&runtime, async move {
                let result = Self::start(settings, config).await;
                // Subscribe to the exit result instead of holding a handle, which would keep the node alive.
                let ended = result.as_ref().ok().map(|(handle, _)| handle.watch());
                let _ = answer.send(result);
                if let Some(mut ended) = ended {
                    let _ = ended.wait_for(Option::is_some).await;
                }
            });
        };
        thread::Builder::new().name(name).spawn(body).map_err(NodeError::Thread)?;
        started.await.unwrap_or_else(|_| Err(NodeError::Panicked("during startup".into())))
    }
}

/// Runs the node until it stops, then frees its socket and folder and publishes the result.
async fn run_to_end<P: Launch + 'static>(
    peer: Peer<P>,
    inner: Handle,
    folder: Folder,
    end: watch::Sender<handle::End>,
) {
    let Handle { commands, links } = inner;
    let _ = commands.try_send(Command::Go { clock: RunClock::new(monotonic_ns()) });
    // Drop this sender, so that the node stops when the last handle is dropped.
    drop(commands);
    let result = match AssertUnwindSafe(peer.run()).catch_unwind().await {
        Ok(result) => result.map_err(NodeError::from),
        // The protocol's state may be inconsistent, but it is never used again.
        Err(panic) => Err(NodeError::Panicked(Complaint::of_unwinding(&*panic).to_string())),
    };
    links.shut_down().await;
    drop(folder);
    let _ = end.send(Some(result.map_err(Arc::new)));
}

/// Builds the membership table from the settings and the node itself.
fn members(settings: &NodeSettings, key: PeerKey) -> Result<Members, NodeError> {
    if settings.members.len() > MAX_MEMBERS {
        return Err(NodeError::TooManyMembers(settings.members.len()));
    }
    let members = Members::default();
    let own = Member { number: settings.number, key, addresses: Vec::new() };
    for member in settings.members.iter().chain([&own]) {
        let (number, id) = (member.number, member.key.id());
        let before = (members.id(number), members.number(id));
        match before {
            (None, None) => drop(members.admit(number, member.key)),
            (Some(same), Some(_)) if same == id => {}
            _ if member.key == key => return Err(NodeError::OtherNumber { number: settings.number, key }),
            _ => return Err(NodeError::Twice { number, key: member.key }),
        }
    }
    Ok(members)
}

fn random() -> Result<u64, NodeError> {
    getrandom::u64().map_err(|error| crate::IdentityError::Randomness(error).into())
}
