//! A node of the overlay, and what it can be asked.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, SystemTime};

use rumormill_core::PeerId;
use rumormill_net::{Indications, Member, NodeHandle, NodeSettings};
use rumormill_overlay_protocol::Router;
use rumormill_overlay_protocol::overlay;
use rumormill_overlay_protocol::router::{Indication, Neighbor, Request, StreamId, WiringReport};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::carry::{End, Ends};
use super::forward::{Forwarded, Forwards, reach};
use super::{Contact, OverlayError, Settings, meet};
use rumormill_service::known;

/// The name by which nodes know each other's protocol. The number is of the wire.
const PROTOCOL: &str = "overlay 1";

/// Where a node writes down whom it has links to.
const KNOWN: &str = "overlay";

/// How long another node may take to answer. A way that leads nowhere is noticed sooner, and another one tried.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(15);

/// A node of the overlay, as one knows it.
#[derive(Clone, Debug, PartialEq)]
pub struct Known {
    /// Its links, and how far it is.
    pub neighbor: Neighbor,
    /// Where it can be reached, if that is known.
    pub contact: Option<Contact>,
}

/// A node of the overlay. It stops when its last clone is dropped.
#[derive(Clone)]
pub struct Node(Arc<Inner>);

struct Inner {
    net: NodeHandle<Router>,
    settings: Settings,
    ends: Arc<Ends>,
    forwards: Forwards,
    calls: Calls,
    /// Numbers of streams and calls: they begin with the time, so that none comes again in another life.
    next: AtomicU64,
    meeting: Mutex<Option<JoinHandle<()>>>,
}

/// Questions that wait for their answers.
#[derive(Default)]
struct Calls(Mutex<BTreeMap<u64, oneshot::Sender<Indication>>>);

impl Calls {
    fn open(&self) -> MutexGuard<'_, BTreeMap<u64, oneshot::Sender<Indication>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Node {
    /// Starts a node on a thread of its own. It looks for others by itself, for as long as it takes.
    ///
    /// # Errors
    /// When it cannot be started.
    pub async fn start(settings: Settings) -> Result<Self, OverlayError> {
        let config = settings.config()?;
        let mut contacts = settings.join.clone();
        contacts.extend(known::load(&settings.folder, KNOWN));
        contacts.sort_unstable();
        contacts.dedup_by_key(|contact| contact.key);
        let mut node = NodeSettings::new(PROTOCOL, &settings.folder, 1, settings.listen);
        node.open = true;
        node.advertise = settings.advertise.into_iter().collect();
        node.members = (2..).zip(&contacts).map(|(number, contact)| member(number, *contact)).collect();
        let (net, indications) = rumormill_net::Node::<Router>::start_on_thread(node, config).await?;
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let inner = Inner {
            net,
            settings,
            ends: Arc::default(),
            forwards: Forwards::default(),
            calls: Calls::default(),
            next: AtomicU64::new(now.as_nanos() as u64),
            meeting: Mutex::default(),
        };
        let node = Self(Arc::new(inner));
        tokio::spawn(hear(Arc::downgrade(&node.0), indications));
        if let Some(tracker) = &node.0.settings.tracker {
            let meeting = tokio::spawn(meet::others(node.weakly(), tracker.clone(), contacts.len() as u32 + 2));
            *node.0.meeting.lock().unwrap_or_else(PoisonError::into_inner) = Some(meeting);
        }
        Ok(node)
    }

    pub(super) fn weakly(&self) -> Weakly {
        Weakly(Arc::downgrade(&self.0))
    }

    pub(super) fn net(&self) -> &NodeHandle<Router> {
        &self.0.net
    }

    pub(super) fn settings(&self) -> &Settings {
        &self.0.settings
    }

    /// Its name, which follows from its key.
    #[must_use]
    pub fn me(&self) -> PeerId {
        self.0.net.me()
    }

    /// What others need to join by this node.
    #[must_use]
    pub fn contact(&self) -> Contact {
        let address = self.0.settings.advertise.unwrap_or_else(|| self.0.net.address());
        Contact { key: self.0.net.key(), address }
    }

    /// All nodes of which it has heard, itself too, by name.
    ///
    /// # Errors
    /// When the node has stopped, or has too much to do.
    pub async fn nodes(&self) -> Result<Vec<Known>, OverlayError> {
        let Indication::Mapped { neighbors, .. } = self.ask(|call| Request::Map { call }).await? else {
            return Err(OverlayError::Stopped);
        };
        let contacts = self.0.net.contacts(neighbors.iter().map(|neighbor| neighbor.node).collect()).await?;
        let contact = |contact: rumormill_net::book::Contact| {
            Some(Contact { key: contact.key, address: *contact.addresses.first()? })
        };
        let contacts = contacts.into_iter().map(|known| known.and_then(contact));
        Ok(neighbors.into_iter().zip(contacts).map(|(neighbor, contact)| Known { neighbor, contact }).collect())
    }

    /// Why a node has the links that it has, as it says itself.
    ///
    /// # Errors
    /// When it does not answer.
    pub async fn explain(&self, node: PeerId) -> Result<WiringReport, OverlayError> {
        match self.ask(|call| Request::Explain { node, call }).await? {
            Indication::Explained { account, .. } => Ok(account),
            _ => Err(OverlayError::Stopped),
        }
    }

    /// Opens a port of this machine that leads to one which another node exposes; port 0 for any. It stays open until it is
    /// [closed](Self::unforward), or the node stops.
    ///
    /// # Errors
    /// When the port cannot be had.
    pub async fn forward(&self, listen: SocketAddr, to: PeerId, port: u16) -> Result<Forwarded, OverlayError> {
        self.0.forwards.open(self.weakly(), listen, to, port).await
    }

    /// Closes a port, and the connections that came by it.
    ///
    /// # Errors
    /// When nothing is forwarded from there.
    pub fn unforward(&self, listen: SocketAddr) -> Result<(), OverlayError> {
        self.0.forwards.close(listen)
    }

    /// The ports that lead to other nodes.
    #[must_use]
    pub fn forwards(&self) -> Vec<Forwarded> {
        self.0.forwards.all()
    }

    /// So many connections it carries at this moment, at either end.
    #[must_use]
    pub fn streams(&self) -> usize {
        self.0.ends.count()
    }

    /// Wants a stream to a port that another node exposes.
    pub(super) async fn open(&self, to: PeerId, port: u16) -> Result<End<'_>, OverlayError> {
        let number = self.0.next.fetch_add(1, Ordering::Relaxed);
        let end = self.0.ends.begin(&self.0.net, StreamId { by: self.me(), number });
        self.0.net.request(Request::Open { to, number, service: port.to_string() }).await?;
        Ok(end)
    }

    /// Makes a call, and waits for its answer.
    async fn ask(&self, request: impl FnOnce(u64) -> Request) -> Result<Indication, OverlayError> {
        let (answer, answered) = oneshot::channel();
        let call = self.0.next.fetch_add(1, Ordering::Relaxed);
        self.0.calls.open().insert(call, answer);
        self.0.net.request(request(call)).await?;
        let answer = timeout(ANSWER_WITHIN, answered).await;
        self.0.calls.open().remove(&call);
        answer.map_err(|_| OverlayError::Late(ANSWER_WITHIN))?.map_err(|_| OverlayError::Stopped)
    }

    /// Stops it; others find ways around it.
    ///
    /// # Errors
    /// When it had failed before.
    pub async fn stop(self) -> Result<(), OverlayError> {
        if let Some(meeting) = self.0.meeting.lock().unwrap_or_else(PoisonError::into_inner).take() {
            meeting.abort();
        }
        if let Some(tracker) = &self.0.settings.tracker {
            meet::leave(tracker, self.contact().address).await;
        }
        self.0.net.stop().await.map_err(OverlayError::Ended)
    }

    /// Waits until the node has stopped, whyever.
    ///
    /// # Errors
    /// What made it stop, when nobody asked it to.
    pub async fn ended(&self) -> Result<(), OverlayError> {
        self.0.net.ended().await.map_err(OverlayError::Ended)
    }

    /// Writes down whom it has links to, for its next life.
    async fn remember(&self, links: Vec<PeerId>) {
        let Ok(contacts) = self.0.net.contacts(links).await else { return };
        let address = |contact: rumormill_net::book::Contact| {
            Some(Contact { key: contact.key, address: *contact.addresses.first()? })
        };
        let contacts: Vec<Contact> = contacts.into_iter().flatten().filter_map(address).collect();
        // When all others are gone, they may come back.
        if !contacts.is_empty()
            && let Err(error) = known::save(&self.0.settings.folder, KNOWN, &contacts)
        {
            tracing::warn!(%error, "cannot write down who is in the overlay");
        }
    }

    /// Another node's program wants to connect to something here.
    async fn admit(&self, stream: StreamId, service: &str) {
        let answer = match reach(&self.0.settings.expose, service).await {
            Ok(connection) => {
                let end = self.0.ends.begin(&self.0.net, stream);
                if self.0.net.request(Request::Accept(stream)).await.is_ok()
                    && let Err(error) = end.carry(connection).await
                {
                    tracing::debug!(%error, "a connection broke off");
                }
                return;
            }
            Err(why) => Request::Refuse(stream, why),
        };
        // A node that has stopped refuses by its silence.
        let _ = self.0.net.request(answer).await;
    }
}

/// A node that does not live because of this.
#[derive(Clone)]
pub(super) struct Weakly(Weak<Inner>);

impl Weakly {
    /// The node, while it lives.
    pub fn get(&self) -> Option<Node> {
        self.0.upgrade().map(Node)
    }
}

pub(super) fn member(number: u32, contact: Contact) -> Member {
    Member { number, key: contact.key, addresses: vec![contact.address] }
}

/// Hears what a node reports, for as long as it lives.
async fn hear(node: Weak<Inner>, mut indications: Indications<Router>) {
    while let Some(indication) = indications.recv().await {
        let Some(node) = node.upgrade().map(Node) else { return };
        match node.0.ends.hear(indication) {
            Some(Indication::Wanted { stream, service }) => {
                drop(tokio::spawn(async move { node.admit(stream, &service).await }));
            }
            Some(heard @ (Indication::Explained { call, .. } | Indication::Mapped { call, .. })) => {
                let answer = node.0.calls.open().remove(&call);
                // Whoever no longer waits for an answer does not mind.
                drop(answer.map(|answer| answer.send(heard)));
            }
            Some(Indication::Overlay(overlay::Indication::Rewired { links })) => {
                drop(tokio::spawn(async move { node.remember(links).await }));
            }
            Some(Indication::Misbehaved { peer, why }) => tracing::warn!(%peer, why, "a peer misbehaved"),
            _ => {}
        }
    }
}
