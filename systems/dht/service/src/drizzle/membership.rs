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
use super::peer::{DONE_WITHIN, PAUSE, Peer};
use super::ring::Phase;

/// How long keys may take to a newcomer before it is told its place; the rest follows.
const HAND_OVER_WITHIN: Duration = Duration::from_secs(3);

/// How often something is tried while a neighbor is down or busy.
const TRIES: usize = 3;

impl Peer {
    /// Joins the network of this node; returns the one that comes next on the ring.
    pub async fn join(&self, entry: Contact) -> Result<Contact, DrizzleError> {
        let _placing = self.placing.lock().await;
        if !self.ring().is_alone() {
            return Err(DrizzleError::Member);
        }
        let before = self.ring().phase;
        self.with(|state| state.change(|ring| ring.phase = Phase::Joining));
        let Ok((pred, succ)) = timeout(DONE_WITHIN, self.find_place(&entry)).await else {
            self.change(|ring| ring.phase = before);
            return Err(DrizzleError::NotPlaced("a required node does not respond"));
        };
        let next = succ.clone();
        self.change(|ring| ring.join(pred, succ));
        self.entry.replace(None);
        Ok(next)
    }

    /// The neighbors between which this node has its place now.
    async fn find_place(&self, entry: &Contact) -> (Contact, Contact) {
        let (me, mut tries) = (self.me(), 0);
        loop {
            match self.owner_from(entry.clone(), &me.id.into()).await {
                Ok(succ) if succ != me => {
                    if let Ok(pred) = self.ask_node(&succ, &Message::Insert(me.clone())).await {
                        return (pred, succ);
                    }
                }
                // The ring still counts on who was at this address before. Our own nodes notice; others never do.
                Ok(_) if tries >= TRIES => {
                    if let Some(neighbors) = self.find_old_place(entry).await {
                        return neighbors;
                    }
                }
                _ => {}
            }
            tries += 1;
            sleep(PAUSE * 3).await;
        }
    }

    /// The neighbors of a node that was at this address before and went without a word.
    async fn find_old_place(&self, entry: &Contact) -> Option<(Contact, Contact)> {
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

    /// Takes in a node that comes right before this one; returns the one that did so far.
    pub async fn insert(self: &Rc<Self>, new: Contact) -> Option<Contact> {
        let me = self.me();
        if new == me {
            // Somebody mends the ring, and only wants to know: see `rounds.rs`.
            return Some(self.ring().pred().clone());
        }
        if !self.trusts(&new) {
            return None;
        }
        let placing = self.placing.lock().await;
        for _ in 0..TRIES {
            let (pred, is_alone) = (self.ring().pred().clone(), self.ring().is_alone());
            if new != pred && !new.id.is_within(pred.id, me.id) {
                drop(placing);
                return self.pass_on(new).await;
            }
            if new != pred {
                // The keys go first: from the moment on that others know of it, it is asked for them.
                let given = self.hand_over(&new).await;
                let told =
                    is_alone || self.ask(&pred, &Message::UpdateSucc(new.clone())).await.as_deref() == Ok(UPDATED_SUCC);
                if told {
                    self.change(|ring| {
                        if is_alone {
                            ring.set_succ(new.clone());
                        }
                        ring.set_pred(new);
                    });
                    self.with(|state| given.iter().for_each(|(key, value)| state.brought(key, value)));
                    return Some(pred);
                }
            }
            // Who was before this one is gone, or has come back without knowing its neighbors.
            self.round().await;
        }
        None
    }

    /// Another node came between since the newcomer was sent here: that one takes it in. The newcomer believes that it
    /// comes right before this node, until it is told better.
    async fn pass_on(self: &Rc<Self>, new: Contact) -> Option<Contact> {
        let succ = self.owner(&new.id.into()).await.ok()?;
        let pred = self.ask_node(&succ, &Message::Insert(new.clone())).await.ok()?;
        let this = Rc::clone(self);
        spawn_local(async move {
            sleep(PAUSE).await;
            let _ = this.ask(&new, &Message::UpdateSucc(succ)).await;
        });
        Some(pred)
    }

    /// Gives a newcomer the values that will be its own; returns those that it has.
    async fn hand_over(&self, new: &Contact) -> Vec<(Key, Arc<str>)> {
        let keys = self.with(|state| state.keys_of(new.id));
        self.give_all(new, keys, HAND_OVER_WITHIN).await
    }

    /// Leaves the network, when others have what was here.
    pub async fn leave(&self) -> Result<(), DrizzleError> {
        let _placing = self.placing.lock().await;
        if self.ring().phase != Phase::In {
            return Err(DrizzleError::Out);
        }
        let mut kept = 0;
        if !self.ring().is_alone() {
            self.with(|state| state.change(|ring| ring.phase = Phase::Leaving));
            let bringing = async {
                for _ in 0..TRIES {
                    self.bring_all().await;
                    if self.with(|state| state.owes()) == 0 {
                        break;
                    }
                    sleep(PAUSE).await;
                }
            };
            let _ = timeout(DONE_WITHIN / 2, bringing).await;
            let (pred, succ) = (self.ring().pred().clone(), self.ring().succ().clone());
            // Who does not answer is gone itself; the others close the ring around both.
            let _ = self.ask(&succ, &Message::UpdatePred(pred.clone())).await;
            let _ = self.ask(&pred, &Message::UpdateSucc(succ.clone())).await;
            *self.entry.borrow_mut() = Some(succ);
            kept = self.with(|state| state.owes());
        }
        self.with(|state| state.leave());
        if kept == 0 { Ok(()) } else { Err(DrizzleError::Kept(kept)) }
    }
}
