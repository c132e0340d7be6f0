//! A node's shared state, and its requests to other nodes.

use std::cell::{Ref, RefCell};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use tokio::sync::{Mutex, Notify};
use tokio::time::{sleep, timeout};

use super::contact::Contact;
use super::error::DrizzleError;
use super::exchange::{ExchangeError, exchange};
use super::id::{Id, Key};
use super::message::Message;
use super::ring::{MEMBERS_MAX, Phase, Ring};
use super::state::State;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The timeout of an insertion, which includes a transfer of keys.
const INSERT_TIMEOUT: Duration = Duration::from_secs(8);

/// The timeout of a whole client operation, including retries.
pub(super) const OPERATION_TIMEOUT: Duration = Duration::from_secs(10);

/// The delay before a retry.
pub(super) const PAUSE: Duration = Duration::from_millis(100);

/// How long a request waits for this node's join to complete.
const JOIN_WAIT: Duration = Duration::from_millis(300);

/// A node's state, shared by its listeners and its stabilization task, which all run on one thread.
pub(super) struct Peer {
    state: RefCell<State>,
    /// Held while this node joins, leaves or inserts a predecessor.
    pub membership_lock: Mutex<()>,
    /// Wakes stabilization when the ring may be broken, or values await replication.
    pub wake_stabilization: Notify,
    /// Notified when the node has joined.
    joined_signal: Notify,
    /// The bootstrap node that discovery found, if any.
    pub entry: RefCell<Option<Contact>>,
    /// Nodes that ignored a write containing `|`, presumably BitDrizzle nodes, which cannot store that character.
    pipe_intolerant: RefCell<BTreeSet<Id>>,
    /// The ports scanned to discover a network.
    pub scan: RangeInclusive<u16>,
}

impl Peer {
    pub fn new(state: State, scan: RangeInclusive<u16>) -> Self {
        let (membership_lock, wake_stabilization, joined_signal) = (Mutex::new(()), Notify::new(), Notify::new());
        let (entry, pipe_intolerant) = (RefCell::default(), RefCell::default());
        Self {
            state: RefCell::new(state),
            membership_lock,
            wake_stabilization,
            joined_signal,
            entry,
            pipe_intolerant,
            scan,
        }
    }

    pub fn me(&self) -> Contact {
        self.ring().me.clone()
    }

    pub fn ring(&self) -> Ref<'_, Ring> {
        Ref::map(self.state.borrow(), State::ring)
    }

    pub fn with<T>(&self, serve_read: impl FnOnce(&mut State) -> T) -> T {
        serve_read(&mut self.state.borrow_mut())
    }

    /// Changes the routing state, and wakes stabilization to replicate the affected values.
    pub fn change(&self, change: impl FnOnce(&mut Ring)) {
        self.with(|state| state.change(change));
        self.joined_signal.notify_waiters();
        self.wake_stabilization.notify_one();
    }

    /// Whether the node is a ring member. If a join is in progress, waits briefly for it to finish.
    pub async fn is_in(&self) -> bool {
        if self.ring().phase == Phase::Joining {
            let _ = timeout(JOIN_WAIT, async {
                while self.ring().phase == Phase::Joining {
                    self.joined_signal.notified().await;
                }
            })
            .await;
        }
        matches!(self.ring().phase, Phase::In | Phase::Leaving)
    }

    /// Whether this node may contact `node`. A node on loopback contacts only others on loopback, so that no message
    /// can make it connect to another host.
    pub fn trusts(&self, node: &Contact) -> bool {
        node.is_loopback() || !self.ring().me.is_loopback()
    }

    /// Sends a message to another node, and returns its response.
    pub async fn ask(&self, to: &Contact, message: &Message) -> Result<String, ExchangeError> {
        if !self.trusts(to) {
            return Err(ExchangeError::Gone);
        }
        let within = if matches!(message, Message::Insert(_)) { INSERT_TIMEOUT } else { REQUEST_TIMEOUT };
        let text = message.text(&self.me());
        let answer = exchange(&to.host, to.port, &text, within, |answer| message.is_answered(answer)).await;
        if answer == Err(ExchangeError::Silent)
            && let Message::Write { value, .. } = message
            && value.contains('|')
        {
            let mut nodes = self.pipe_intolerant.borrow_mut();
            if nodes.len() == MEMBERS_MAX {
                nodes.clear();
            }
            nodes.insert(to.id);
        } else if answer.is_err() {
            tracing::debug!(%to, ?message, ?answer, "no answer");
            self.with(|state| state.forget(to));
        }
        answer
    }

    /// Whether `node` is known to be unable to store this value, because it contains a `|`.
    pub fn cannot_store(&self, node: &Contact, value: &str) -> bool {
        value.contains('|') && self.pipe_intolerant.borrow().contains(&node.id)
    }

    /// Sends a request whose response names a node.
    pub async fn ask_node(&self, to: &Contact, message: &Message) -> Result<Contact, ExchangeError> {
        let answer = self.ask(to, message).await?;
        Contact::answered(&answer).filter(|node| self.trusts(node)).ok_or(ExchangeError::Silent)
    }

    /// Finds a key's owner by an iterative lookup, the only kind in this protocol. Retries until the timeout.
    pub async fn owner(&self, key: &Key) -> Result<Contact, DrizzleError> {
        let found = async {
            loop {
                // A node that has not joined yet starts the lookup at its bootstrap node.
                let entry = self.entry.borrow().clone().filter(|_| self.ring().is_alone());
                match self.owner_from(entry.unwrap_or_else(|| self.me()), key).await {
                    Ok(owner) => return owner,
                    Err(_) => {
                        self.wake_stabilization.notify_one();
                        sleep(PAUSE).await;
                    }
                }
            }
        };
        timeout(OPERATION_TIMEOUT, found).await.map_err(|_| DrizzleError::Unanswered(key.clone()))
    }

    /// Follows next hops from `start` until a node responds that it owns the key.
    pub async fn owner_from(&self, start: Contact, key: &Key) -> Result<Contact, ExchangeError> {
        let (me, mut at) = (self.me(), start);
        for _ in 0..MEMBERS_MAX {
            let next = if at == me {
                self.ring().toward(key).clone()
            } else {
                self.ask_node(&at, &Message::Lookup(key.clone())).await?
            };
            if next == at {
                return Ok(at);
            }
            at = next;
        }
        Err(ExchangeError::Silent)
    }
}
