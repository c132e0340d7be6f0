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
use super::restore::Origin;
use super::settings::CACHE_BYTES;
use super::sharing::Shares;
use super::uploads::Uploads;
use super::{Access, Contact, Invitation, RingError, Settings, Upload, access, revocation, rpc};
use rumormill_service::{known, node};

/// The protocol name by which nodes recognize each other. The number is the wire version.
const PROTOCOL: &str = "ring 2";

/// The version of the message format. Version 2 adds coverage: the key ranges for which a node has all data.
const VERSION: u8 = 2;

/// The on-disk format version.
pub(super) const FORMAT: u32 = 1;

/// The first peer number assigned to contacts added with [`Node::add_contact`].
const ADDED: u32 = 1_000;

/// The name of the contact list in which a node saves its neighbors.
pub(crate) const KNOWN: &str = "ring";

/// Maximum number of nodes in a listing of the ring.
pub const PEERS_MAX: usize = 10_000;

/// Maximum number of contacts in an invitation, in addition to the node that issues it.
const CONTACTS_MAX: usize = 3;

const JOIN_TIMEOUT: Duration = Duration::from_secs(20);

/// The timeout of a call. The protocol's own timeout is shorter, so that its more specific error arrives first.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

const LIST_TIMEOUT: Duration = Duration::from_secs(60);

/// The timeout for a leave, slightly longer than the protocol's own handoff deadline.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(35);

/// How long a leaving node waits for a successor. Rediscovery takes a few stabilization rounds, even on a busy machine.
const SUCCESSORS_TIMEOUT: Duration = Duration::from_secs(4);

/// The time for the leave notifications to reach the neighbors.
const LEAVE_GRACE: Duration = Duration::from_millis(200);

/// The delay between a change of neighbors and an extra stabilization round.
const STABILIZE_AFTER: Duration = Duration::from_millis(20);

/// A member of a ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// The member's ring identifier. The member owns the keys in `(predecessor, id]`.
    pub id: Id,
    /// The member's peer id, which derives from its public key.
    pub peer: PeerId,
    /// The member's public key and address, if known.
    pub contact: Option<Contact>,
}

/// A node of the hash table. It stops when its last clone is dropped, and its data stays on disk.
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
    /// The admission policy, if the ring is closed.
    admission: Option<AdmissionPolicy>,
    /// Whether the ring is closed or has an allow list.
    is_restricted: bool,
    /// Whether the node admits anyone, also beyond loopback.
    is_open_on_purpose: bool,
    /// The present and former neighbors, as recorded on disk.
    known: Mutex<Vec<Contact>>,
}

impl Node {
    /// Starts a node on its own thread, and returns once it is a member of a ring. A restarted member that reaches no
    /// peer starts its own ring, serves no calls until it finds a read quorum, and merges with peers as they return.
    ///
    /// # Errors
    /// If the node cannot be started, its [`Access`] must be chosen first, or no contact admits it.
    pub async fn start(mut settings: Settings) -> Result<Self, RingError> {
        let config = settings.config()?;
        settings.access = settings.check(!settings.join.is_empty())?;
        let identity = Identity::load_or_create(&settings.folder).map_err(NodeError::from)?;
        let mut contacts = settings.join.clone();
        if let Access::Invited(invitation) = &settings.access {
            // An invitation names its issuer's neighbors, which include this node if it has been a member.
            contacts.extend(invitation.contacts.iter().filter(|contact| contact.key != identity.key()));
        }
        let known = if settings.bootstrap { Vec::new() } else { known::load(&settings.folder, KNOWN) };
        // A former member starts even if no configured contact responds, since the contacts may have been replaced.
        let required = if known.is_empty() { contacts.clone() } else { Vec::new() };
        // Prefer a configured contact to a saved one with the same key, because its address may be newer.
        let remembered = known.iter().filter(|known| contacts.iter().all(|given| given.key != known.key));
        contacts.extend(remembered.copied().collect::<Vec<_>>());
        let admission = access::admission(&settings.access, &settings.folder, &identity)?;
        let mut node =
            node::settings(PROTOCOL, &settings.folder, settings.listen, settings.advertise, contacts.clone());
        node.admission_policy.clone_from(&admission);
        if let Access::Listed(keys) = &settings.access {
            node.allow = Some(keys.iter().copied().collect());
        }
        let is_restricted = node.allow.is_some() || admission.is_some();
        let has_replicas = !contacts.is_empty() && settings.replication_factor > 1;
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
            (settings.replication_factor, settings.advertise, settings.folder, Mutex::new(known));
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
            is_open_on_purpose: settings.access == Access::Open,
            known,
        };
        let node = Self(Arc::new(inner));
        tokio::spawn(dispatch_indications(
            Arc::downgrade(&node.0),
            (node.0.calls.clone(), node.0.shares.clone()),
            indications,
        ));
        // This call blocks until the node has loaded its disk, so that loading does not count against the join timeout.
        if let Ok(calls) = node.0.net.calls().await {
            tokio::spawn(rpc::serve(WeakNode(Arc::downgrade(&node.0)), calls, settings.allows_jobs));
        }
        let mut phase = node.0.calls.phase();
        let joined = tokio::select! {
            joined = timeout(JOIN_TIMEOUT, phase.wait_for(|phase| *phase == Phase::Member)) => match joined {
                Ok(_) => Ok(()),
                Err(_) => Err(RingError::NoRing { known: contacts.len(), within: JOIN_TIMEOUT }),
            },
            refused = node.refused_by_all(&required) => Err(refused),
            ended = node.ended() => return Err(ended.err().unwrap_or(RingError::Stopped)),
        };
        if let Err(error) = joined.and(node.check_admitted().await) {
            let refused = node.join_refusal(&contacts).await.map(|(refused, _)| refused);
            let _ = node.0.net.stop().await;
            return Err(refused.unwrap_or(error));
        }
        // Save the neighbors now: a node that restarts without any would bootstrap a new ring.
        node.save_neighbors().await;
        Origin::forget(node.folder());
        if node.admission().is_some() {
            tokio::spawn(revocation::watch(WeakNode(Arc::downgrade(&node.0))));
        }
        Ok(node)
    }

    /// Adds a contact, through which the node can rediscover the other side of a network partition.
    pub(crate) async fn add_contact(&self, nth: u32, contact: Contact) -> Result<(), RingError> {
        if contact.key != self.0.net.key() {
            self.0.net.admit(node::member(ADDED + nth, contact)).await?;
        }
        Ok(())
    }

    /// Protects the blocks that are written through this node from garbage collection, until the guard is dropped. Hold
    /// the guard from before the first block is written until a key refers to the content.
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

    /// This node's current and former neighbors.
    pub(super) fn known(&self) -> Vec<Contact> {
        self.0.known.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Removes the saved neighbors that are not in `peers`, in memory and on disk.
    pub(super) fn forget_all_but(&self, peers: &[PeerId]) -> std::io::Result<()> {
        let mut known = self.0.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.retain(|contact| peers.contains(&contact.key.id()));
        known::save(&self.0.folder, KNOWN, &known)
    }

    pub(super) async fn disk(&self) -> Result<DiskReader, RingError> {
        Ok(self.0.net.disk().await?)
    }

    /// Returns whether the ring admits only invited nodes.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.admission().is_some()
    }

    pub(super) fn is_restricted(&self) -> bool {
        self.0.is_restricted
    }

    pub(super) fn is_open_on_purpose(&self) -> bool {
        self.0.is_open_on_purpose
    }

    pub(super) fn folder(&self) -> &std::path::Path {
        &self.0.folder
    }

    /// The admission policy, on a closed ring.
    pub(super) fn admission(&self) -> Option<&AdmissionPolicy> {
        self.0.admission.as_ref()
    }

    pub(super) fn shares(&self) -> &Shares {
        &self.0.shares
    }

    pub(super) async fn send_request(&self, request: storage_node::Request) -> Result<(), RingError> {
        Ok(self.0.net.request(request).await?)
    }

    async fn send_table_request(&self, request: Request) -> Result<(), RingError> {
        self.send_request(storage_node::Request::Table(request)).await
    }

    /// Closes the connection to a node.
    pub(super) async fn expel(&self, key: PeerKey) -> Result<(), RingError> {
        self.0.net.expel(key).await?;
        Ok(())
    }

    /// Creates a bearer invitation to a closed ring, which grants `right` for the duration `keep_for`.
    ///
    /// # Errors
    /// If the ring is open, or this node may not invite others.
    pub fn invite(&self, right: Right, keep_for: Duration) -> Result<Invitation, RingError> {
        let admission = self.admission().ok_or(RingError::IsOpen)?;
        let identity = Identity::load_or_create(&self.0.folder).map_err(NodeError::from)?;
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
        let given = Granted { right, until: now.saturating_add(keep_for.as_secs()) };
        let mut contacts = vec![self.contact()];
        contacts.extend(self.0.known.lock().unwrap_or_else(PoisonError::into_inner).iter().take(CONTACTS_MAX));
        Ok(Invitation { right: rumormill_net::Invitation::new(admission.own(), &identity, given, now)?, contacts })
    }

    /// Returns this node's public key and address, which other nodes use to join the ring.
    #[must_use]
    pub fn contact(&self) -> Contact {
        Contact { key: self.0.net.key(), address: self.address() }
    }

    /// Returns the address advertised to other nodes.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.0.advertise.unwrap_or_else(|| self.0.net.address())
    }

    /// Returns the replication factor.
    #[must_use]
    pub fn copies(&self) -> usize {
        self.0.copies
    }

    /// Reads a key, with all its values if concurrent writes have left several.
    ///
    /// # Errors
    /// If too few of its replicas respond.
    pub async fn get(&self, key: Id) -> Result<Content, RingError> {
        let request = |call| Request::Get { call, key, options: Options::default() };
        self.ask(request, |answer| if let Indication::Got { result, .. } = answer { Some(result) } else { None }).await
    }

    /// Writes a value, which replaces all current ones. Write anything longer than 4,096 bytes as
    /// [content](Node::writing), and put it here as [`Value::Content`].
    ///
    /// # Errors
    /// If too few replicas store it in time. Some of them may have stored it.
    pub async fn put(&self, key: Id, value: Value) -> Result<(), RingError> {
        self.put_after(key, value, None).await
    }

    /// Like [`Node::put`], but replaces only the values in the causal context `seen`, if given.
    pub(super) async fn put_after(&self, key: Id, value: Value, seen: Option<VersionVector>) -> Result<(), RingError> {
        self.ask(|call| Request::Put { call, key, value, options: Options { seen, ..Options::default() } }, done).await
    }

    /// Deletes a key.
    ///
    /// # Errors
    /// As [`Node::put`].
    pub async fn delete(&self, key: Id) -> Result<(), RingError> {
        self.ask(|call| Request::Delete { call, key, options: Options::default() }, done).await
    }

    /// Writes or deletes a signed value, and returns its key, which derives from this node's public key and the hash
    /// `name`. No other node can write that key, so a reader knows the value's author.
    ///
    /// # Errors
    /// As [`Node::put`].
    pub async fn sign(&self, name: Id, value: Option<Value>) -> Result<Id, RingError> {
        self.ask(|call| Request::Sign { call, name, value, options: Options::default() }, done).await?;
        Ok(signed_key(&self.contact().key.0, name))
    }

    pub(super) async fn put_block(&self, block: Vec<u8>) -> Result<(), RingError> {
        let request = |call| Request::PutBlock { call, block: block.into(), options: Options::default() };
        self.ask(request, done).await
    }

    /// Returns a block from this node's shared content, or else from the ring.
    pub(super) async fn block(&self, hash: Id) -> Result<Option<Bytes>, RingError> {
        if let Some(block) = self.local_block(hash).await? {
            return Ok(Some(block));
        }
        self.ring_block(hash).await
    }

    pub(super) async fn ring_block(&self, hash: Id) -> Result<Option<Bytes>, RingError> {
        let request = |call| Request::GetBlock { call, hash, options: Options::default() };
        self.ask(request, |answer| if let Indication::Block { result, .. } = answer { Some(result) } else { None })
            .await
    }

    /// Returns a key's preference list: its replicas, starting with the owner, then the fallback nodes.
    ///
    /// # Errors
    /// If the lookup fails.
    pub async fn lookup(&self, key: Id) -> Result<Vec<Place>, RingError> {
        let owners = self.locate(key).await?;
        self.resolve_contacts(&owners).await
    }

    /// Returns all nodes in ring order, starting with this one.
    ///
    /// # Errors
    /// If a node on the way does not respond, or there are more than [`PEERS_MAX`].
    pub async fn peers(&self) -> Result<Vec<Place>, RingError> {
        let me = self.status().await?.node;
        let traversal = async {
            let mut nodes = vec![me];
            let mut last = me;
            while nodes.len() <= PEERS_MAX {
                // Looking up `last.id + 1` returns the successor that `last` reports.
                let next = self.locate(last.id().plus_power(0)).await?.first().copied();
                match next.filter(|next| next.id().is_between(last.id(), me.id())) {
                    Some(next) => nodes.push(next),
                    None => return Ok(nodes),
                }
                last = nodes[nodes.len() - 1];
            }
            Err(RingError::Large(PEERS_MAX))
        };
        let nodes = timeout(LIST_TIMEOUT, traversal).await.map_err(|_| RingError::Late(LIST_TIMEOUT))??;
        self.resolve_contacts(&nodes).await
    }

    /// Returns the node's status and neighbors.
    ///
    /// # Errors
    /// If the node has stopped, or is overloaded.
    pub async fn status(&self) -> Result<Status, RingError> {
        let answered = self.0.calls.ask_status();
        self.send_table_request(Request::Status).await?;
        let status = timeout(RESPONSE_TIMEOUT, answered).await.map_err(|_| RingError::Late(RESPONSE_TIMEOUT))?;
        status.map(|status| *status).map_err(|_| RingError::Stopped)
    }

    /// Looks up the contacts of these nodes.
    pub(super) async fn resolve_contacts(&self, nodes: &[ring::Node]) -> Result<Vec<Place>, RingError> {
        let contacts = self.0.net.contacts(nodes.iter().map(|node| node.peer()).collect()).await?;
        let place =
            |(at, entry): (&ring::Node, _)| Place { id: at.id(), peer: at.peer(), contact: node::contact(entry) };
        Ok(nodes.iter().zip(contacts).map(place).collect())
    }

    /// Hands off all keys, leaves the ring permanently and stops. A key is deleted locally only if a remaining node has
    /// it on disk. Returns the number of keys that could not be handed off.
    ///
    /// # Errors
    /// If the node has already stopped, or the handoff times out.
    pub async fn leave(self) -> Result<usize, RingError> {
        self.await_successors().await?;
        let mut phase = self.0.calls.phase();
        self.send_table_request(Request::Leave).await?;
        let left = timeout(LEAVE_TIMEOUT, phase.wait_for(|phase| matches!(phase, Phase::Left(_)))).await;
        let left = left.map(|phase| phase.map(|phase| *phase));
        if let Err(error) = known::save(&self.0.folder, KNOWN, &[]) {
            tracing::warn!(%error, "the node will try to rejoin the ring that it has left");
        }
        // Let the leave announcements go out before the socket is closed.
        sleep(LEAVE_GRACE).await;
        self.0.net.stop().await.map_err(RingError::Ended)?;
        match left {
            Ok(Ok(Phase::Left(behind))) => Ok(behind),
            Ok(_) => Err(RingError::Stopped),
            Err(_) => Err(RingError::Late(LEAVE_TIMEOUT)),
        }
    }

    /// Waits briefly if the node had successors but now has none to hand its keys to: on a busy machine they may have
    /// been wrongly declared dead.
    async fn await_successors(&self) -> Result<(), RingError> {
        let knew_some = !self.0.known.lock().unwrap_or_else(PoisonError::into_inner).is_empty();
        let until = Instant::now() + SUCCESSORS_TIMEOUT;
        while knew_some && Instant::now() < until && self.status().await?.successors.is_empty() {
            sleep(SUCCESSORS_TIMEOUT / 20).await;
        }
        Ok(())
    }

    /// Stops without leaving, so that the node can restart with its data. The others treat this as a crash.
    ///
    /// # Errors
    /// If the node had already failed.
    pub async fn stop(self) -> Result<(), RingError> {
        self.save_neighbors().await;
        self.0.net.stop().await.map_err(RingError::Ended)
    }

    /// Waits until the node has stopped, for any reason.
    ///
    /// # Errors
    /// If the node stopped because of a failure.
    pub async fn ended(&self) -> Result<(), RingError> {
        self.0.net.ended().await.map_err(RingError::Ended)
    }

    async fn save_neighbors(&self) {
        let Ok(status) = self.status().await else { return };
        let neighbors: Vec<ring::Node> = status.successors.iter().copied().chain(status.predecessor).collect();
        let Ok(resolved) = self.resolve_contacts(&neighbors).await else { return };
        let mut contacts: Vec<Contact> = resolved.into_iter().filter_map(|place| place.contact).collect();
        let is_member = *self.0.calls.phase().borrow() == Phase::Member;
        let mut known = self.0.known.lock().unwrap_or_else(PoisonError::into_inner);
        // Keep former neighbors at the end of the list, because they may come back.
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

    /// Returns a page of up to [`HELD_MAX`](rumormill_dht_protocol::dht::HELD_MAX) local keys, starting after `after`.
    ///
    /// # Errors
    /// If the node has stopped, or is overloaded.
    pub async fn held(&self, after: Option<Id>) -> Result<Vec<Held>, RingError> {
        let read = |answer| if let Indication::Held { held, .. } = answer { Some(Ok(held)) } else { None };
        self.ask(|call| Request::Held { call, after }, read).await
    }

    /// Sends a request to the DHT protocol, and waits for the response.
    async fn ask<T>(
        &self,
        request: impl FnOnce(u64) -> Request,
        read: impl FnOnce(Indication) -> Option<Result<T, Failure>>,
    ) -> Result<T, RingError> {
        self.check_admitted().await?;
        let call = self.0.calls.requests.begin();
        self.send_table_request(request(call.id)).await?;
        let answer = call.response(RESPONSE_TIMEOUT).await.ok_or(RingError::Late(RESPONSE_TIMEOUT))?;
        self.check_admitted().await?;
        Ok(read(answer).ok_or(RingError::Stopped)??)
    }
}

/// A reference that does not keep the node running.
pub(super) struct WeakNode(Weak<Inner>);

impl WeakNode {
    /// Returns the node, unless it has been dropped.
    pub(super) fn get(&self) -> Option<Node> {
        self.0.upgrade().map(Node)
    }
}

fn done(answer: Indication) -> Option<Result<(), Failure>> {
    if let Indication::Done { result, .. } = answer { Some(result.map(drop)) } else { None }
}

/// Dispatches a node's indications until it stops.
async fn dispatch_indications(
    node: Weak<Inner>,
    (calls, shares): (Arc<Calls>, Arc<Shares>),
    mut indications: Indications<StorageNode>,
) {
    while let Some(indication) = indications.recv().await {
        let indication = match indication {
            storage_node::Indication::Table(indication) => indication,
            storage_node::Indication::Swarm(indication) => {
                shares.handle_indication(indication);
                continue;
            }
        };
        match calls.handle_indication(indication) {
            // A neighbor has changed, so run an extra stabilization round to tell the predecessor about new nodes. Many
            // concurrent joins then converge within a second or two, instead of one join per round.
            Some(Indication::Moved) => {
                let node = Weak::clone(&node);
                tokio::spawn(async move {
                    sleep(STABILIZE_AFTER).await;
                    if let Some(node) = node.upgrade().map(Node) {
                        // An overloaded node skips this, and stabilizes in its next round.
                        let _ = node.0.net.try_request(storage_node::Request::Table(Request::Stabilize));
                        node.save_neighbors().await;
                    }
                });
            }
            Some(Indication::Misbehaved { peer, why }) => tracing::warn!(%peer, why, "a peer misbehaved"),
            _ => {}
        }
    }
}
