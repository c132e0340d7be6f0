//! Joining a ring, inserting a new node, and leaving.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};

use super::contact::Contact;
use super::error::DrizzleError;
use super::id::Key;
use super::message::{Message, UPDATED_SUCC};
use super::peer::{OPERATION_TIMEOUT, PAUSE, Peer};
use super::ring::Phase;

/// The time limit for handing keys to a neighbor before a join or a leave. After a join, any remaining keys follow later.
const HANDOFF_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum number of attempts when a neighbor is down or busy.
const ATTEMPTS_MAX: usize = 3;

impl Peer {
    /// Joins the ring through the bootstrap node `entry`, and returns this node's successor.
    pub async fn join(&self, entry: Contact) -> Result<Contact, DrizzleError> {
        let _placing = self.membership_lock.lock().await;
        if !self.ring().is_alone() {
            return Err(DrizzleError::Member);
        }
        let before = self.ring().phase;
        self.with(|state| state.change(|ring| ring.phase = Phase::Joining));
        let Ok((pred, succ)) = timeout(OPERATION_TIMEOUT, self.find_neighbors(&entry)).await else {
            self.change(|ring| ring.phase = before);
            return Err(DrizzleError::NotPlaced("a required node does not respond"));
        };
        let next = succ.clone();
        self.change(|ring| ring.join(pred, succ));
        self.entry.replace(None);
        Ok(next)
    }

    /// Retries until this node has been inserted, and returns its predecessor and successor.
    async fn find_neighbors(&self, entry: &Contact) -> (Contact, Contact) {
        let (me, mut tries) = (self.me(), 0);
        loop {
            match self.owner_from(entry.clone(), &me.id.into()).await {
                Ok(succ) if succ != me => {
                    if let Ok(pred) = self.ask_node(&succ, &Message::Insert(me.clone())).await {
                        return (pred, succ);
                    }
                }
                // The ring still lists a crashed node at this address. BitDrizzle nodes never detect such a crash.
                Ok(_) if tries >= ATTEMPTS_MAX => {
                    if let Some(neighbors) = self.find_former_neighbors(entry).await {
                        return neighbors;
                    }
                }
                _ => {}
            }
            tries += 1;
            sleep(PAUSE * 3).await;
        }
    }

    /// Finds the neighbors of the node that previously ran at this address and stopped without leaving the ring.
    async fn find_former_neighbors(&self, entry: &Contact) -> Option<(Contact, Contact)> {
        let me = self.me();
        let (mut pred, mut succ) = (None, None);
        for node in self.find(&entry.host).await.into_iter().chain([entry.clone()]) {
            if self.ask_node(&node, &Message::Lookup(me.id.next().into())).await.as_ref() == Ok(&node) {
                succ = Some(node.clone());
            }
            if self.ask_node(&node, &Message::Lookup(node.id.next().into())).await.as_ref() == Ok(&me) {
                pred = Some(node);
            }
        }
        pred.zip(succ)
    }

    /// Inserts `new` as this node's predecessor, and returns the previous one.
    pub async fn insert(self: &Rc<Self>, new: Contact) -> Option<Contact> {
        let me = self.me();
        if new == me {
            // Stabilization queries a node's predecessor by asking the node to insert itself.
            return Some(self.ring().pred().clone());
        }
        if !self.trusts(&new) {
            return None;
        }
        let membership_lock = self.membership_lock.lock().await;
        for _ in 0..ATTEMPTS_MAX {
            let (pred, is_alone) = (self.ring().pred().clone(), self.ring().is_alone());
            if new != pred && !new.id.is_within(pred.id, me.id) {
                drop(membership_lock);
                return self.forward_insert(new).await;
            }
            if new != pred {
                // Transfer the keys first, because the new node receives reads as soon as others know it.
                let transferred = self.hand_over(&new).await;
                let is_linked =
                    is_alone || self.ask(&pred, &Message::UpdateSucc(new.clone())).await.as_deref() == Ok(UPDATED_SUCC);
                if is_linked {
                    self.change(|ring| {
                        if is_alone {
                            ring.set_succ(new.clone());
                        }
                        ring.set_pred(new);
                    });
                    self.with(|state| transferred.iter().for_each(|(key, value)| state.mark_replicated(key, value)));
                    return Some(pred);
                }
            }
            // The predecessor has failed, or has restarted without its neighbors.
            self.round().await;
        }
        None
    }

    /// Forwards an insertion to the actual successor of `new`, if another node has joined between `new` and this node
    /// since the lookup. Then sends that successor to `new`, which still assumes that it is this node.
    async fn forward_insert(self: &Rc<Self>, new: Contact) -> Option<Contact> {
        let succ = self.owner(&new.id.into()).await.ok()?;
        let pred = self.ask_node(&succ, &Message::Insert(new.clone())).await.ok()?;
        let this = Rc::clone(self);
        spawn_local(async move {
            sleep(PAUSE).await;
            let _ = this.ask(&new, &Message::UpdateSucc(succ)).await;
        });
        Some(pred)
    }

    /// Sends a joining node the values that it will own, and returns those that it acknowledged.
    async fn hand_over(&self, new: &Contact) -> Vec<(Key, Arc<str>)> {
        let keys = self.with(|state| state.keys_of(new.id));
        self.transfer_all(new, keys, HANDOFF_TIMEOUT).await
    }

    /// Sends the successor all values that this node owns. It may have lost its copies in a restart, or dropped them as
    /// surplus. They are not marked for replication, since a large store could then never leave in time.
    async fn refresh_copies(&self) {
        let (me, succ) = (self.me(), self.ring().succ().clone());
        let keys = self.with(|state| state.keys_of(me.id));
        self.transfer_all(&succ, keys, HANDOFF_TIMEOUT).await;
    }

    /// Hands off all values, and leaves the network.
    pub async fn leave(&self) -> Result<(), DrizzleError> {
        let _placing = self.membership_lock.lock().await;
        if self.ring().phase != Phase::In {
            return Err(DrizzleError::Out);
        }
        let mut kept = 0;
        if !self.ring().is_alone() {
            self.with(|state| state.change(|ring| ring.phase = Phase::Leaving));
            self.refresh_copies().await;
            let replication = async {
                for _ in 0..ATTEMPTS_MAX {
                    self.replicate_all().await;
                    if self.with(|state| state.owes()) == 0 {
                        break;
                    }
                    sleep(PAUSE).await;
                }
            };
            let _ = timeout(OPERATION_TIMEOUT / 2, replication).await;
            let (pred, succ) = (self.ring().pred().clone(), self.ring().succ().clone());
            // Errors are ignored: if a neighbor has failed, stabilization removes both it and this node.
            let _ = self.ask(&succ, &Message::UpdatePred(pred.clone())).await;
            let _ = self.ask(&pred, &Message::UpdateSucc(succ.clone())).await;
            *self.entry.borrow_mut() = Some(succ);
            kept = self.with(|state| state.owes());
        }
        self.with(|state| state.leave());
        if kept == 0 { Ok(()) } else { Err(DrizzleError::Kept(kept)) }
    }
}
