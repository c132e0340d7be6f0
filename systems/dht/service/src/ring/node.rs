//! A DHT node and its operations.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, SystemTime};

use rumormill_core::Bytes;
use rumormill_core::PeerId;
use rumormill_dht_protocol::dht::{
    Content, Failure, Held, Indication, Options, Request, Status, Value, VersionVector, signed_key,
};
use rumormill_dht_protocol::ring::{self, Id};
use rumormill_dht_protocol::storage_node::{self, StorageNode};
use rumormill_net::{
    AdmissionPolicy, DiskReader, Granted, Identity, Indications, NodeError, NodeHandle, OfflineDisk, PeerKey, Right,
};
use tokio::time::{Instant, sleep, timeout};

use super::calls::{Calls, Phase};
use super::settings::CACHE_BYTES;
use super::sharing::Shares;
use super::uploads::Uploads;
use super::{Access, Contact, Invitation, RingError, Settings, Upload, access, revoked, rpc};
use rumormill_service::{known, node};

/// The name by which nodes know each other's protocol. The number is of the wire.
const PROTOCOL: &str = "ring 2";

/// The version of the messages. Version 1 did not pass on which ranges a node has completely.
const VERSION: u8 = 2;

/// The version of a node's folder.
pub(crate) const FORMAT: u32 = 1;

/// The member number of the first contact that [`Node::add_contact`] adds.
const ADDED: u32 = 1_000;

/// Where a node writes down who is next to it.
pub(crate) const KNOWN: &str = "ring";

/// Nodes of a ring that are listed, at most.
pub const PEERS_MAX: usize = 10_000;

/// Members of a ring that an invitation names, at most, beside who invites.
const CONTACTS_MAX: usize = 3;

/// How long a node may look for its place on the ring.
const JOIN_WITHIN: Duration = Duration::from_secs(20);

/// The protocol's own timeout is shorter, so that the ring can say why it failed.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(15);

/// How long it may take to list the ring.
const LIST_WITHIN: Duration = Duration::from_secs(60);

/// How long a node that leaves may take to hand over its keys: somewhat longer than it tries to.
const LEAVE_WITHIN: Duration = Duration::from_secs(35);

/// Live successors are rediscovered within a few stabilization rounds, even on a busy machine.
const SUCCESSORS_WITHIN: Duration = Duration::from_secs(4);

/// The time for the leave notifications to reach the neighbors.
const LEAVE_GRACE: Duration = Duration::from_millis(200);

/// The delay between a change of neighbors and an extra stabilization round.
const STABILIZE_AFTER: Duration = Duration::from_millis(20);

/// A node of a ring, and where it is on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// Its place on the ring: it owns the keys from the node before it up to here.
    pub id: Id,
    /// Its name, which follows from its key.
    pub peer: PeerId,
    /// Where it can be reached, if that is known.
    pub contact: Option<Contact>,
}

/// A node of the hash table. It stops when its last clone is dropped, and keeps what it holds on its disk.
#[derive(Clone)]
pub struct Node(Arc<Inner>);

struct Inner {
    net: NodeHandle<StorageNode>,
    calls: Arc<Calls>,
    shares: Arc<Shares>,
    uploads: Uploads,
    folder: PathBuf,
    copies: usize,
    advertise: Option<SocketAddr>,
    /// Of a closed ring.
    admission: Option<AdmissionPolicy>,
    /// Whether the ring is closed or has an allow list.
    is_restricted: bool,
    /// Whom it has written down.
    known: Mutex<Vec<Contact>>,
}

impl Node {
    /// Starts a node on a thread of its own, and returns when it is a member of a ring. A former member that reaches no
    /// ring founds one, takes no calls until it has met a read quorum, and merges with the others as they return.
    ///
    /// # Errors
    /// When it cannot be started, or none of those whom it is to join by answers.
    pub async fn start(settings: Settings) -> Result<Self, RingError> {
        let config = settings.config()?;
        let mut contacts = settings.join.clone();
        if let Access::Invited(invitation) = &settings.access {
            contacts.extend(&invitation.contacts);
        }
        let known = if settings.found { Vec::new() } else { known::load(&settings.folder, KNOWN) };
        // A former member goes on without its contacts, which may have been replaced.
        let required = if known.is_empty() { contacts.clone() } else { Vec::new() };
        // A contact that was given may have a newer address.
        let remembered = known.iter().filter(|known| contacts.iter().all(|given| given.key != known.key));
        contacts.extend(remembered.copied().collect::<Vec<_>>());
        let identity = Identity::load_or_create(&settings.folder).map_err(NodeError::from)?;
        let admission = access::admission(&settings.access, &settings.folder, &identity)?;
        let mut node =
            node::settings(PROTOCOL, &settings.folder, settings.listen, settings.advertise, contacts.clone());
        node.gate.clone_from(&admission);
        if let Access::Listed(keys) = &settings.access {
            node.allow = Some(keys.iter().copied().collect());
        }
        let is_restricted = node.allow.is_some() || admission.is_some();
        let has_replicas = !contacts.is_empty() && settings.copies > 1;
        (node.version, node.format, node.accepts_lost_commits) = (VERSION, FORMAT, has_replicas);
        (node.cache_bytes, node.has_large_values) = (CACHE_BYTES, true);
        let start = || rumormill_net::Node::<StorageNode>::start_on_thread(node.clone(), config.clone());
        let (net, indications) = match start().await {
            Err(error @ NodeError::Damaged { .. }) if has_replicas => {
                let kept = OfflineDisk::set_aside(&settings.folder)?;
                tracing::error!("{error}; it is now {}, and this node recovers from the others", kept.display());
                start().await?
            }
            started => started?,
        };

        let (copies, advertise, folder, known) =
            (settings.copies, settings.advertise, settings.folder, Mutex::new(known));
        let (calls, shares) = (Arc::new(Calls::new()), Arc::new(Shares::default()));
        let inner = Inner {
            net,
            calls,
            shares,
            uploads: Uploads::default(),
            folder,
            copies,
            advertise,
            admission,
            is_restricted,
            known,
        };
        let node = Self(Arc::new(inner));
        tokio::spawn(hear(Arc::downgrade(&node.0), (node.0.calls.clone(), node.0.shares.clone()), indications));
        // This returns once the node has read its disk, which must not count against the time to join.
        if let Ok(calls) = node.0.net.calls().await {
            tokio::spawn(rpc::serve(WeakNode(Arc::downgrade(&node.0)), calls, settings.allows_jobs));
        }
        let mut phase = node.0.calls.phase();
        let joined = tokio::select! {
            joined = timeout(JOIN_WITHIN, phase.wait_for(|phase| *phase == Phase::Member)) => match joined {
                Ok(_) => Ok(()),
                Err(_) => Err(RingError::NoRing { known: contacts.len(), within: JOIN_WITHIN }),
            },
            refused = node.refused_by_all(&required) => Err(refused),
            ended = node.ended() => return Err(ended.err().unwrap_or(RingError::Stopped)),
        };
        if let Err(error) = joined.and(node.check_admitted().await) {
            let refused = node.join_refusal(&contacts).await.map(|(refused, _)| refused);
            let _ = node.0.net.stop().await;
            return Err(refused.unwrap_or(error));
        }
        // Killed before this, it would found a ring of its own at its next start.
        node.remember().await;
        if node.admission().is_some() {
            tokio::spawn(revoked::watch(WeakNode(Arc::downgrade(&node.0))));
        }
        Ok(node)
    }

    /// Adds a node through which this one looks for other parts of its ring.
    pub(crate) async fn add_contact(&self, nth: u32, contact: Contact) -> Result<(), RingError> {
        if contact.key != self.0.net.key() {
            self.0.net.admit(node::member(ADDED + nth, contact)).await?;
        }
        Ok(())
    }

    /// Protects the blocks that are written through this node from garbage collection, until the result is dropped. Hold it
    /// from the first block of some content until a key refers to that.
    #[must_use]
    pub fn begin_upload(&self) -> Upload {
        self.0.uploads.begin()
    }

    pub(super) fn uploads(&self) -> &Uploads {
        &self.0.uploads
    }

    pub(super) fn net(&self) -> &NodeHandle<StorageNode> {
        &self.0.net
    }

    /// The nodes that have been its neighbors.
    pub(super) fn known(&self) -> Vec<Contact> {
        self.0.known.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Forgets the former neighbors that are not among `peers`.
    pub(super) fn forget_all_but(&self, peers: &[PeerId]) -> std::io::Result<()> {
        let mut known = self.0.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.retain(|contact| peers.contains(&contact.key.id()));
        known::save(&self.0.folder, KNOWN, &known)
    }

    /// A reader of its disk.
    pub(super) async fn disk(&self) -> Result<DiskReader, RingError> {
        Ok(self.0.net.disk().await?)
    }

    /// Does its ring let in only who was invited?
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.admission().is_some()
    }

    pub(super) fn is_restricted(&self) -> bool {
        self.0.is_restricted
    }

    pub(super) fn folder(&self) -> &std::path::Path {
        &self.0.folder
    }

    /// The admission policy, on a closed ring.
    pub(super) fn admission(&self) -> Option<&AdmissionPolicy> {
        self.0.admission.as_ref()
    }

    /// What is known of what it shares.
    pub(super) fn shares(&self) -> &Shares {
        &self.0.shares
    }

    /// Asks the protocol for something.
    pub(super) async fn tell(&self, request: storage_node::Request) -> Result<(), RingError> {
        Ok(self.0.net.request(request).await?)
    }

    /// Asks the hash table for something.
    async fn tell_table(&self, request: Request) -> Result<(), RingError> {
        self.tell(storage_node::Request::Table(request)).await
    }

    /// Ends the connection to a node.
    pub(super) async fn expel(&self, key: PeerKey) -> Result<(), RingError> {
        self.0.net.expel(key).await?;
        Ok(())
    }

    /// Invites whoever gets this to a closed ring: to do this much, for so long.
    ///
    /// # Errors
    /// When the ring is open, or this node may not invite others.
    pub fn invite(&self, right: Right, keep_for: Duration) -> Result<Invitation, RingError> {
        let admission = self.admission().ok_or(RingError::IsOpen)?;
        let identity = Identity::load_or_create(&self.0.folder).map_err(NodeError::from)?;
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
        let given = Granted { right, until: now.saturating_add(keep_for.as_secs()) };
        let mut contacts = vec![self.contact()];
        contacts.extend(self.0.known.lock().unwrap_or_else(PoisonError::into_inner).iter().take(CONTACTS_MAX));
        Ok(Invitation { right: rumormill_net::Invitation::new(admission.own(), &identity, given, now)?, contacts })
    }

    /// What others need to join by this node.
    #[must_use]
    pub fn contact(&self) -> Contact {
        Contact { key: self.0.net.key(), address: self.address() }
    }

    /// Where other nodes reach it.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.0.advertise.unwrap_or_else(|| self.0.net.address())
    }

    /// So many nodes hold each key.
    #[must_use]
    pub fn copies(&self) -> usize {
        self.0.copies
    }

    /// What is there under a key.
    ///
    /// # Errors
    /// When too few of its holders answer.
    pub async fn get(&self, key: Id) -> Result<Content, RingError> {
        let request = |call| Request::Get { call, key, options: Options::default() };
        self.ask(request, |answer| if let Indication::Got { result, .. } = answer { Some(result) } else { None }).await
    }

    /// Writes a value in place of whatever is there. What is longer than 4,096 bytes is written as
    /// [content](Node::writing), and put here as [`Value::Content`].
    ///
    /// # Errors
    /// When too few nodes have it on disk in time; some may.
    pub async fn put(&self, key: Id, value: Value) -> Result<(), RingError> {
        self.put_after(key, value, None).await
    }

    /// Like [`Node::put`], but with `seen` it replaces only the values of that read.
    pub(super) async fn put_after(&self, key: Id, value: Value, seen: Option<VersionVector>) -> Result<(), RingError> {
        self.ask(|call| Request::Put { call, key, value, options: Options { seen, ..Options::default() } }, done).await
    }

    /// Deletes what is there.
    ///
    /// # Errors
    /// As [`Node::put`].
    pub async fn delete(&self, key: Id) -> Result<(), RingError> {
        self.ask(|call| Request::Delete { call, key, options: Options::default() }, done).await
    }

    /// Writes a value where nobody else can, or deletes it; returns the key, which follows from this node's own and the name
    /// of which this is the hash. Whoever reads there knows that this node has written it.
    ///
    /// # Errors
    /// As [`Node::put`].
    pub async fn sign(&self, name: Id, value: Option<Value>) -> Result<Id, RingError> {
        self.ask(|call| Request::Sign { call, name, value, options: Options::default() }, done).await?;
        Ok(signed_key(&self.contact().key.0, name))
    }

    /// Keeps a block under its hash.
    pub(super) async fn put_block(&self, block: Vec<u8>) -> Result<(), RingError> {
        let request = |call| Request::PutBlock { call, block: block.into(), options: Options::default() };
        self.ask(request, done).await
    }

    /// The block with this hash, if this node shares it or the ring keeps it.
    pub(super) async fn block(&self, hash: Id) -> Result<Option<Bytes>, RingError> {
        if let Some(block) = self.own_block(hash).await? {
            return Ok(Some(block));
        }
        self.ring_block(hash).await
    }

    /// The block with this hash, if the ring keeps it.
    pub(super) async fn ring_block(&self, hash: Id) -> Result<Option<Bytes>, RingError> {
        let request = |call| Request::GetBlock { call, hash, options: Options::default() };
        self.ask(request, |answer| if let Indication::Block { result, .. } = answer { Some(result) } else { None })
            .await
    }

    /// Who has a key: its owner first, and then those after it, of which the first ones keep copies.
    ///
    /// # Errors
    /// When nobody can tell.
    pub async fn lookup(&self, key: Id) -> Result<Vec<Place>, RingError> {
        let owners = self.locate(key).await?;
        self.places(&owners).await
    }

    /// All nodes of the ring, in the order of the circle, from this one on.
    ///
    /// # Errors
    /// When somebody on the way does not answer, or there are more than [`PEERS_MAX`].
    pub async fn peers(&self) -> Result<Vec<Place>, RingError> {
        let me = self.status().await?.node;
        let walk = async {
            let mut nodes = vec![me];
            let mut last = me;
            while nodes.len() <= PEERS_MAX {
                // Who owns the place right after a node comes next: that node itself says so.
                let next = self.locate(last.id().plus_power(0)).await?.first().copied();
                match next.filter(|next| next.id().is_between(last.id(), me.id())) {
                    Some(next) => nodes.push(next),
                    None => return Ok(nodes),
                }
                last = nodes[nodes.len() - 1];
            }
            Err(RingError::Large(PEERS_MAX))
        };
        let nodes = timeout(LIST_WITHIN, walk).await.map_err(|_| RingError::Late(LIST_WITHIN))??;
        self.places(&nodes).await
    }

    /// How it is, and who is next to it.
    ///
    /// # Errors
    /// When the node has stopped, or has too much to do.
    pub async fn status(&self) -> Result<Status, RingError> {
        let answered = self.0.calls.ask_status();
        self.tell_table(Request::Status).await?;
        let status = timeout(ANSWER_WITHIN, answered).await.map_err(|_| RingError::Late(ANSWER_WITHIN))?;
        status.map(|status| *status).map_err(|_| RingError::Stopped)
    }

    /// Where these nodes are.
    pub(super) async fn places(&self, nodes: &[ring::Node]) -> Result<Vec<Place>, RingError> {
        let contacts = self.0.net.contacts(nodes.iter().map(|node| node.peer()).collect()).await?;
        let place =
            |(at, entry): (&ring::Node, _)| Place { id: at.id(), peer: at.peer(), contact: node::contact(entry) };
        Ok(nodes.iter().zip(contacts).map(place).collect())
    }

    /// Hands over all that it holds, leaves the ring for good and stops. It deletes only keys that a staying node has on
    /// its disk, and returns the number of the others.
    ///
    /// # Errors
    /// When it has stopped already, or does not come to an end.
    pub async fn leave(self) -> Result<usize, RingError> {
        self.await_successors().await?;
        let mut phase = self.0.calls.phase();
        self.tell_table(Request::Leave).await?;
        let left = timeout(LEAVE_WITHIN, phase.wait_for(|phase| matches!(phase, Phase::Left(_)))).await;
        let left = left.map(|phase| phase.map(|phase| *phase));
        if let Err(error) = known::save(&self.0.folder, KNOWN, &[]) {
            tracing::warn!(%error, "the node will try to rejoin the ring that it has left");
        }
        // Its last words are on their way: a socket that is closed says nothing more.
        sleep(LEAVE_GRACE).await;
        self.0.net.stop().await.map_err(RingError::Ended)?;
        match left {
            Ok(Ok(Phase::Left(behind))) => Ok(behind),
            Ok(_) => Err(RingError::Stopped),
            Err(_) => Err(RingError::Late(LEAVE_WITHIN)),
        }
    }

    /// Waits briefly if the node had successors but now has none to hand its keys to: on a busy machine they may have
    /// been wrongly declared dead.
    async fn await_successors(&self) -> Result<(), RingError> {
        let knew_some = !self.0.known.lock().unwrap_or_else(PoisonError::into_inner).is_empty();
        let until = Instant::now() + SUCCESSORS_WITHIN;
        while knew_some && Instant::now() < until && self.status().await?.successors.is_empty() {
            sleep(SUCCESSORS_WITHIN / 20).await;
        }
        Ok(())
    }

    /// Stops without leaving: it can come back with what it has. Others take it for dead.
    ///
    /// # Errors
    /// When it had failed before.
    pub async fn stop(self) -> Result<(), RingError> {
        self.remember().await;
        self.0.net.stop().await.map_err(RingError::Ended)
    }

    /// Waits until the node has stopped, whyever.
    ///
    /// # Errors
    /// What made it stop, when nobody asked it to.
    pub async fn ended(&self) -> Result<(), RingError> {
        self.0.net.ended().await.map_err(RingError::Ended)
    }

    /// Writes down who is next to it, for its next life.
    async fn remember(&self) {
        let Ok(status) = self.status().await else { return };
        let neighbors: Vec<ring::Node> = status.successors.iter().copied().chain(status.predecessor).collect();
        let Ok(places) = self.places(&neighbors).await else { return };
        let mut contacts: Vec<Contact> = places.into_iter().filter_map(|place| place.contact).collect();
        let is_member = *self.0.calls.phase().borrow() == Phase::Member;
        let mut known = self.0.known.lock().unwrap_or_else(PoisonError::into_inner);
        // Nodes that are gone may come back, so they only move down the list.
        let mut keys = BTreeSet::new();
        contacts.extend(known.iter());
        contacts.retain(|contact| keys.len() < known::KNOWN_MAX && keys.insert(contact.key));
        if !is_member || *known == contacts {
            return;
        }
        match known::save(&self.0.folder, KNOWN, &contacts) {
            Ok(()) => *known = contacts,
            Err(error) => tracing::warn!(%error, "cannot save the list of known nodes"),
        }
    }

    async fn locate(&self, key: Id) -> Result<Vec<ring::Node>, RingError> {
        let read = |answer| if let Indication::Located { result, .. } = answer { Some(result) } else { None };
        self.ask(|call| Request::Locate { call, key }, read).await
    }

    /// What this node itself holds after a key, at most [`HELD_MAX`](rumormill_dht_protocol::dht::HELD_MAX) keys; none:
    /// from the first one on.
    ///
    /// # Errors
    /// When the node has stopped, or has too much to do.
    pub async fn held(&self, after: Option<Id>) -> Result<Vec<Held>, RingError> {
        let read = |answer| if let Indication::Held { held, .. } = answer { Some(Ok(held)) } else { None };
        self.ask(|call| Request::Held { call, after }, read).await
    }

    /// Makes a call, and waits for its answer.
    async fn ask<T>(
        &self,
        request: impl FnOnce(u64) -> Request,
        read: impl FnOnce(Indication) -> Option<Result<T, Failure>>,
    ) -> Result<T, RingError> {
        self.check_admitted().await?;
        let call = self.0.calls.requests.begin();
        self.tell_table(request(call.id)).await?;
        let answer = call.response(ANSWER_WITHIN).await.ok_or(RingError::Late(ANSWER_WITHIN))?;
        self.check_admitted().await?;
        Ok(read(answer).ok_or(RingError::Stopped)??)
    }
}

/// A reference that does not keep the node running.
pub(super) struct WeakNode(Weak<Inner>);

impl WeakNode {
    /// The node, while it lives.
    pub(super) fn get(&self) -> Option<Node> {
        self.0.upgrade().map(Node)
    }
}

fn done(answer: Indication) -> Option<Result<(), Failure>> {
    if let Indication::Done { result, .. } = answer { Some(result.map(drop)) } else { None }
}

/// Hears what a node reports, for as long as it lives.
async fn hear(
    node: Weak<Inner>,
    (calls, shares): (Arc<Calls>, Arc<Shares>),
    mut indications: Indications<StorageNode>,
) {
    while let Some(indication) = indications.recv().await {
        let indication = match indication {
            storage_node::Indication::Table(indication) => indication,
            storage_node::Indication::Swarm(indication) => {
                shares.hear(indication);
                continue;
            }
        };
        match calls.hear(indication) {
            // Where one has joined there may be more, and whoever is before this node wants to know: in a ring that many
            // join at once, all know their places within a second or two, and not after a round for each.
            Some(Indication::Moved) => {
                let node = Weak::clone(&node);
                tokio::spawn(async move {
                    sleep(STABILIZE_AFTER).await;
                    if let Some(node) = node.upgrade().map(Node) {
                        // A node with too much to do does so in the next round.
                        let _ = node.0.net.try_request(storage_node::Request::Table(Request::Stabilize));
                        node.remember().await;
                    }
                });
            }
            Some(Indication::Misbehaved { peer, why }) => tracing::warn!(%peer, why, "a peer misbehaved"),
            _ => {}
        }
    }
}
