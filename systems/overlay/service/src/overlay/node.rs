//! An overlay node and its operations.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, SystemTime};

use rumormill_core::PeerId;
use rumormill_net::{Indications, NodeHandle};
use rumormill_overlay_protocol::Router;
use rumormill_overlay_protocol::overlay;
use rumormill_overlay_protocol::router::{Indication, Neighbor, Request, StreamId, WiringReport};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::forward::{Forwarded, Forwards, connect_exposed};
use super::streams::{Endpoint, Endpoints};
use super::{Contact, OverlayError, Settings, discovery};
use rumormill_service::pending::PendingRequests;
use rumormill_service::{known, node};

/// The protocol's name in the handshake, with the version of its wire format.
const PROTOCOL: &str = "overlay 1";

/// The name of the contact list in which a node saves its neighbors.
const KNOWN: &str = "overlay";

/// Timeout for another node's response. It leaves time to detect a broken path and retry over another.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

/// The local node's view of one overlay node.
#[derive(Clone, Debug, PartialEq)]
pub struct Known {
    /// The node's links and the measured delay to it.
    pub neighbor: Neighbor,
    /// The node's public key and address, if known.
    pub contact: Option<Contact>,
}

/// A node of the overlay. It stops when its last clone is dropped.
#[derive(Clone)]
pub struct Node(Arc<Inner>);

struct Inner {
    net: NodeHandle<Router>,
    settings: Settings,
    endpoints: Arc<Endpoints>,
    forwards: Forwards,
    /// Pending requests. Their IDs are also stream numbers, and start at the current time to stay unique on restart.
    calls: PendingRequests<Indication>,
    discovery: Mutex<Option<JoinHandle<()>>>,
}

impl Node {
    /// Starts a node on its own thread. It keeps trying to reach other nodes in the background.
    ///
    /// # Errors
    /// If the settings are invalid, or the node cannot be started.
    pub async fn start(settings: Settings) -> Result<Self, OverlayError> {
        Self::start_with(settings, None).await
    }

    /// Like [`Node::start`], for a caller that may have bound the echo port already.
    pub(crate) async fn start_with(settings: Settings, echo: Option<TcpListener>) -> Result<Self, OverlayError> {
        let config = settings.config()?;
        let mut contacts = settings.join.clone();
        contacts.extend(known::load(&settings.folder, KNOWN));
        let node = node::settings(PROTOCOL, &settings.folder, settings.listen, settings.advertise, contacts);
        let next_member = node.members.len() as u32 + 2;
        let (net, indications) = rumormill_net::Node::<Router>::start_on_thread(node, config).await?;
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let inner = Inner {
            net,
            settings,
            endpoints: Arc::default(),
            forwards: Forwards::default(),
            calls: PendingRequests::new(now.as_nanos() as u64),
            discovery: Mutex::default(),
        };
        let node = Self(Arc::new(inner));
        tokio::spawn(dispatch(Arc::downgrade(&node.0), indications));
        if let Some(tracker) = discovery::TrackerClient::of(&node.0.settings) {
            let discovery = tokio::spawn(discovery::run(node.weak(), tracker, next_member, echo));
            *node.0.discovery.lock().unwrap_or_else(PoisonError::into_inner) = Some(discovery);
        }
        Ok(node)
    }

    pub(super) fn weak(&self) -> WeakNode {
        WeakNode(Arc::downgrade(&self.0))
    }

    pub(super) fn net(&self) -> &NodeHandle<Router> {
        &self.0.net
    }

    pub(super) fn settings(&self) -> &Settings {
        &self.0.settings
    }

    /// Returns the node's ID, which derives from its key.
    #[must_use]
    pub fn me(&self) -> PeerId {
        self.0.net.me()
    }

    /// Returns this node's public key and address, which other nodes use to join the overlay.
    #[must_use]
    pub fn contact(&self) -> Contact {
        let address = self.0.settings.advertise.unwrap_or_else(|| self.0.net.address());
        Contact { key: self.0.net.key(), address }
    }

    /// Returns all known nodes, including this one, ordered by ID.
    ///
    /// # Errors
    /// If the node has stopped or is overloaded.
    pub async fn nodes(&self) -> Result<Vec<Known>, OverlayError> {
        let Indication::Mapped { neighbors, .. } = self.ask(|call| Request::Map { call }).await? else {
            return Err(OverlayError::Stopped);
        };
        let contacts = self.0.net.contacts(neighbors.iter().map(|neighbor| neighbor.node).collect()).await?;
        let contacts = contacts.into_iter().map(node::contact);
        Ok(neighbors.into_iter().zip(contacts).map(|(neighbor, contact)| Known { neighbor, contact }).collect())
    }

    /// Asks a node for the utility of each of its links.
    ///
    /// # Errors
    /// If that node does not respond.
    pub async fn explain(&self, node: PeerId) -> Result<WiringReport, OverlayError> {
        match self.ask(|call| Request::Explain { node, call }).await? {
            Indication::Explained { account, .. } => Ok(account),
            _ => Err(OverlayError::Stopped),
        }
    }

    /// Forwards a local port to one that another node exposes; port 0 picks a free one. The port stays open until it is
    /// [closed](Self::unforward) or the node stops.
    ///
    /// # Errors
    /// If the port cannot be bound.
    pub async fn forward(&self, listen: SocketAddr, to: PeerId, port: u16) -> Result<Forwarded, OverlayError> {
        self.0.forwards.open(self.weak(), listen, to, port).await
    }

    /// Closes a forwarded port and its connections.
    ///
    /// # Errors
    /// If the address is not a forwarded port.
    pub fn unforward(&self, listen: SocketAddr) -> Result<(), OverlayError> {
        self.0.forwards.close(listen)
    }

    /// Returns the forwarded ports.
    #[must_use]
    pub fn forwards(&self) -> Vec<Forwarded> {
        self.0.forwards.all()
    }

    /// Returns the number of open streams that start or end at this node.
    #[must_use]
    pub fn streams(&self) -> usize {
        self.0.endpoints.count()
    }

    /// Requests a stream to a port that another node exposes.
    pub(super) async fn open(&self, to: PeerId, port: u16) -> Result<Endpoint<'_>, OverlayError> {
        let number = self.0.calls.next_id();
        let end = self.0.endpoints.begin(&self.0.net, StreamId { by: self.me(), number });
        self.0.net.request(Request::Open { to, number, service: port.to_string() }).await?;
        Ok(end)
    }

    /// Sends a request to the router and waits for its response.
    async fn ask(&self, request: impl FnOnce(u64) -> Request) -> Result<Indication, OverlayError> {
        let call = self.0.calls.begin();
        self.0.net.request(request(call.id)).await?;
        call.response(RESPONSE_TIMEOUT).await.ok_or(OverlayError::Late(RESPONSE_TIMEOUT))
    }

    /// Stops the node. Other nodes route around it.
    ///
    /// # Errors
    /// If the node had already failed.
    pub async fn stop(self) -> Result<(), OverlayError> {
        if let Some(discovery) = self.0.discovery.lock().unwrap_or_else(PoisonError::into_inner).take() {
            discovery.abort();
        }
        if let Some(tracker) = discovery::TrackerClient::of(&self.0.settings) {
            discovery::leave(&tracker, self.contact().address).await;
        }
        self.0.net.stop().await.map_err(OverlayError::Ended)
    }

    /// Waits until the node has stopped for any reason.
    ///
    /// # Errors
    /// Returns the failure that stopped the node, unless it was stopped on request.
    pub async fn ended(&self) -> Result<(), OverlayError> {
        self.0.net.ended().await.map_err(OverlayError::Ended)
    }

    /// Saves the contacts of the linked nodes, to rejoin through them after a restart.
    async fn save_contacts(&self, links: Vec<PeerId>) {
        let Ok(contacts) = self.0.net.contacts(links).await else { return };
        let contacts: Vec<Contact> = contacts.into_iter().filter_map(node::contact).collect();
        // Keep the saved contacts if this node has no neighbors left, because the former ones may return.
        if !contacts.is_empty()
            && let Err(error) = known::save(&self.0.settings.folder, KNOWN, &contacts)
        {
            tracing::warn!(%error, "cannot save the list of known nodes");
        }
    }

    /// Handles an incoming stream: relays it to an exposed port, or refuses it.
    async fn admit(&self, stream: StreamId, service: &str) {
        let answer = match connect_exposed(&self.0.settings.expose, service).await {
            Ok(connection) => {
                let end = self.0.endpoints.begin(&self.0.net, stream);
                if self.0.net.request(Request::Accept(stream)).await.is_ok()
                    && let Err(error) = end.relay(connection).await
                {
                    tracing::debug!(%error, "a connection was interrupted");
                }
                return;
            }
            Err(why) => Request::Refuse(stream, why),
        };
        // If this node has stopped, the response is dropped and the requester times out.
        let _ = self.0.net.request(answer).await;
    }
}

/// A reference that does not keep the node running.
#[derive(Clone)]
pub(super) struct WeakNode(Weak<Inner>);

impl WeakNode {
    pub fn get(&self) -> Option<Node> {
        self.0.upgrade().map(Node)
    }
}

/// Dispatches a node's indications until the node is dropped.
async fn dispatch(node: Weak<Inner>, mut indications: Indications<Router>) {
    while let Some(indication) = indications.recv().await {
        let Some(node) = node.upgrade().map(Node) else { return };
        match node.0.endpoints.dispatch(indication) {
            Some(Indication::Wanted { stream, service }) => {
                drop(tokio::spawn(async move { node.admit(stream, &service).await }));
            }
            Some(response @ (Indication::Explained { call, .. } | Indication::Mapped { call, .. })) => {
                node.0.calls.complete(call, response);
            }
            Some(Indication::Overlay(overlay::Indication::Rewired { links })) => {
                drop(tokio::spawn(async move { node.save_contacts(links).await }));
            }
            Some(Indication::Misbehaved { peer, why }) => tracing::warn!(%peer, why, "a peer misbehaved"),
            _ => {}
        }
    }
}
