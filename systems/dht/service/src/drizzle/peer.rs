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

/// How long another node may take to answer.
const ASK_WITHIN: Duration = Duration::from_secs(2);

/// How long it may take to take a newcomer in: it hands keys over first.
const INSERT_WITHIN: Duration = Duration::from_secs(8);

/// How long anything may take that a person asked for, whoever is down.
pub(super) const DONE_WITHIN: Duration = Duration::from_secs(10);

/// The pause before something is tried again.
pub(super) const PAUSE: Duration = Duration::from_millis(100);

/// How long others wait for a node that is just joining.
const PLACED_WITHIN: Duration = Duration::from_millis(300);

/// A node, shared by its listeners and its rounds; all of them run on one thread.
pub(super) struct Peer {
    state: RefCell<State>,
    /// Held while the place of this node or of one before it changes.
    pub placing: Mutex<()>,
    /// Told when the ring may not be as it should, or when there is something to bring.
    pub doubt: Notify,
    /// Told when the node has joined.
    placed: Notify,
    /// The node by which to join, once one was found.
    pub entry: RefCell<Option<Contact>>,
    /// Nodes that did not answer when they were to keep a value with a `|`: those of BitDrizzle cannot.
    without_bars: RefCell<BTreeSet<Id>>,
    /// The ports in which networks are looked for.
    pub scan: RangeInclusive<u16>,
}

impl Peer {
    pub fn new(state: State, scan: RangeInclusive<u16>) -> Self {
        let (placing, doubt, placed) = (Mutex::new(()), Notify::new(), Notify::new());
        let (entry, without_bars) = (RefCell::default(), RefCell::default());
        Self { state: RefCell::new(state), placing, doubt, placed, entry, without_bars, scan }
    }

    pub fn me(&self) -> Contact {
        self.ring().me.clone()
    }

    pub fn ring(&self) -> Ref<'_, Ring> {
        Ref::map(self.state.borrow(), State::ring)
    }

    /// Looks at what the node knows, or changes it, all at once.
    pub fn with<T>(&self, look: impl FnOnce(&mut State) -> T) -> T {
        look(&mut self.state.borrow_mut())
    }

    /// Changes the node's place; what others should have now is brought to them soon.
    pub fn change(&self, change: impl FnOnce(&mut Ring)) {
        self.with(|state| state.change(change));
        self.placed.notify_waiters();
        self.doubt.notify_one();
    }

    /// Whether the node takes part; while it joins, that takes a moment to know.
    pub async fn is_in(&self) -> bool {
        if self.ring().phase == Phase::Joining {
            let _ = timeout(PLACED_WITHIN, async {
                while self.ring().phase == Phase::Joining {
                    self.placed.notified().await;
                }
            })
            .await;
        }
        matches!(self.ring().phase, Phase::In | Phase::Leaving)
    }

    /// Whether this node has to do with that one: nobody from elsewhere can have a node that is only for this machine
    /// connect to others.
    pub fn trusts(&self, node: &Contact) -> bool {
        node.is_loopback() || !self.ring().me.is_loopback()
    }

    /// Sends a message to another node, and returns its answer.
    pub async fn ask(&self, to: &Contact, message: &Message) -> Result<String, ExchangeError> {
        if !self.trusts(to) {
            return Err(ExchangeError::Gone);
        }
        let within = if matches!(message, Message::Insert(_)) { INSERT_WITHIN } else { ASK_WITHIN };
        let text = message.text(&self.me());
        let answer = exchange(&to.host, to.port, &text, within, |answer| message.is_answered(answer)).await;
        if answer == Err(ExchangeError::Silent)
            && let Message::Write { value, .. } = message
            && value.contains('|')
        {
            let mut nodes = self.without_bars.borrow_mut();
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

    /// Whether this value cannot be kept by that node, as far as is known.
    pub fn lacks_bars(&self, node: &Contact, value: &str) -> bool {
        value.contains('|') && self.without_bars.borrow().contains(&node.id)
    }

    /// Asks another node something that is answered by naming a node.
    pub async fn ask_node(&self, to: &Contact, message: &Message) -> Result<Contact, ExchangeError> {
        let answer = self.ask(to, message).await?;
        Contact::answered(&answer).filter(|node| self.trusts(node)).ok_or(ExchangeError::Silent)
    }

    /// The node that has this key, asked for from here; a step at a time, as everybody does on this wire.
    pub async fn owner(&self, key: &Key) -> Result<Contact, DrizzleError> {
        let found = async {
            loop {
                // Before it joins, a node asks the one by which it will.
                let entry = self.entry.borrow().clone().filter(|_| self.ring().is_alone());
                match self.owner_from(entry.unwrap_or_else(|| self.me()), key).await {
                    Ok(owner) => return owner,
                    Err(_) => {
                        self.doubt.notify_one();
                        sleep(PAUSE).await;
                    }
                }
            }
        };
        timeout(DONE_WITHIN, found).await.map_err(|_| DrizzleError::Unanswered(key.clone()))
    }

    /// The node that has this key, beginning with that one: asked is who is named, until one names itself.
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
