//! Flood: epidemic broadcast. Each peer creates some of the messages, and every peer eventually receives them all.
//!
//! A peer pushes a message to a few neighbors when it first receives it (rumor mongering; Demers et al., PODC 1987,
//! section 1.4), and once a second reconciles with one random neighbor (anti-entropy, section 1.3). All messages
//! therefore reach all peers despite loss, partitions, late joins and restarts from disk.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod anti_entropy;
mod config;
mod id_set;
mod message;
mod properties;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::property::Property;
use rumormill_core::{Context, Launch, ParameterError, Parameters, PeerId, Protocol, Seat};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

pub use anti_entropy::{DigestBucket, Summary};
pub use config::Config;
pub use id_set::Held;
pub use message::{Item, ItemId, Message};

/// The name of the progress target that counts the messages a peer has received or created.
pub const TARGET: &str = "messages";

/// A member of a flood.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Flood {
    /// This peer's number in the experiment, which it writes into the body of each message that it creates.
    peerid: u32,
    /// The number of messages that this peer creates.
    share: u32,
    /// The ids of the messages that this peer has.
    held: Held,
    /// The messages' contents, if they are signed (see [`Config::signed`]).
    items: Option<Box<Items>>,
}

type Items = BTreeMap<ItemId, Arc<Item>>;

/// The flood's timers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Timer {
    /// Creates the next message.
    Create,
    /// Runs anti-entropy with a random neighbor.
    Sync,
}

/// A request to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// Runs anti-entropy with every neighbor immediately. Its text form is `sync`.
    Sync,
}

/// An indication from a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// This peer has all messages.
    Complete,
    /// A peer violated the protocol.
    Misbehaved {
        /// The sender.
        peer: PeerId,
        /// The violation.
        why: &'static str,
    },
}

impl Launch for Flood {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Config::from_parameters(parameters)
    }

    fn properties() -> Vec<Property<Self>> {
        properties::properties()
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        Self { peerid: seat.peerid, share: config.share(seat.peerid), ..Self::default() }
    }

    fn request(text: &str) -> Option<Request> {
        (text.trim() == "sync").then_some(Request::Sync)
    }
}

impl Protocol for Flood {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.recover(cx);
        self.report(cx);
        cx.show_requests(&[("sync", "Run anti-entropy with a random neighbor now")]);
        if self.created(cx.me) < self.share {
            cx.set_timer(Duration::ZERO, Timer::Create);
        }
        if cx.config.anti_entropy {
            // A random first delay keeps the peers from running anti-entropy in lockstep.
            let first = cx.rng.between(Duration::ZERO, cx.config.sync_every);
            cx.set_timer(first, Timer::Sync);
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        match message {
            Message::Push { author, number } => self.receive_bare(cx, from, &[ItemId { author, number }]),
            Message::PushSigned(item) => self.receive_signed(cx, from, &[item]),
            Message::Compare(summary) => self.compare(cx, from, &summary),
            Message::Bare(ids) => self.receive_bare(cx, from, &ids),
            Message::Signed(items) => self.receive_signed(cx, from, &items),
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Create => self.create(cx),
            Timer::Sync => {
                if let Some(&neighbor) = cx.rng.choose(cx.neighbors) {
                    let summary = Summary::of(&self.held, &mut cx.rng, true);
                    cx.send(neighbor, Message::Compare(Arc::new(summary)));
                }
                let every = cx.config.sync_every;
                let next = cx.rng.between(every.mul_f64(0.9), every.mul_f64(1.1));
                cx.set_timer(next, Timer::Sync);
            }
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, Request::Sync: Request) {
        let summary = Arc::new(Summary::of(&self.held, &mut cx.rng, true));
        cx.send_all(cx.neighbors.iter().copied(), &Message::Compare(summary));
    }
}

impl Flood {
    /// Returns the ids of the messages that this peer has.
    #[must_use]
    pub fn held(&self) -> &Held {
        &self.held
    }

    /// Returns how many messages this peer has created, which is also its highest sequence number.
    fn created(&self, me: PeerId) -> u32 {
        self.held.prefix(me)
    }

    fn item(&self, id: &ItemId) -> Option<&Arc<Item>> {
        self.items.as_ref()?.get(id)
    }

    /// Creates this peer's next message, and sets the timer for the one after it.
    fn create(&mut self, cx: &mut Context<'_, Self>) {
        let id = ItemId { author: cx.me, number: self.created(cx.me) + 1 };
        if id.number > self.share {
            return;
        }
        if cx.config.signed {
            let body = format!("message {} of peer {}", id.number, self.peerid).into_bytes();
            let signature = cx.sign(&Item::signed_bytes(id, &body));
            self.store_signed(cx, &Arc::new(Item { id, body, signature }));
        } else {
            self.store_bare(cx, id);
        }
        self.push(cx, None, SmallVec::from([id]));
        self.report(cx);
        if id.number < self.share {
            cx.set_timer(cx.config.create_every, Timer::Create);
        }
    }

    /// Handles unsigned messages, which consist only of an id and are used in large simulations.
    fn receive_bare(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ids: &[ItemId]) {
        if cx.config.signed {
            cx.indicate(Indication::Misbehaved {
                peer: from,
                why: "an unsigned message, although signatures are required",
            });
            return;
        }
        let mut fresh: SmallVec<ItemId, 1> = SmallVec::new();
        for &id in ids {
            if self.in_range(cx, from, id) && !self.held.contains(id) {
                self.store_bare(cx, id);
                fresh.push(id);
            }
        }
        self.spread(cx, from, fresh);
    }

    /// Receives signed messages, and verifies each signature.
    fn receive_signed(&mut self, cx: &mut Context<'_, Self>, from: PeerId, items: &[Arc<Item>]) {
        if !cx.config.signed {
            cx.indicate(Indication::Misbehaved { peer: from, why: "a signed message, although signatures are off" });
            return;
        }
        let mut fresh: SmallVec<ItemId, 1> = SmallVec::new();
        for item in items {
            if !self.in_range(cx, from, item.id) || self.held.contains(item.id) {
                continue;
            }
            if cx.verify(item.id.author, &Item::signed_bytes(item.id, &item.body), &item.signature) {
                self.store_signed(cx, item);
                fresh.push(item.id);
            } else {
                cx.indicate(Indication::Misbehaved { peer: from, why: "a message with an invalid signature" });
            }
        }
        self.spread(cx, from, fresh);
    }

    fn in_range(&self, cx: &mut Context<'_, Self>, from: PeerId, id: ItemId) -> bool {
        let allowed = (1..=cx.config.share_max).contains(&id.number);
        if !allowed {
            cx.indicate(Indication::Misbehaved { peer: from, why: "a message with an invalid sequence number" });
        }
        allowed
    }

    fn store_bare(&mut self, cx: &mut Context<'_, Self>, id: ItemId) {
        self.held.insert(id);
        if cx.config.durable {
            cx.persist(&id.to_key(), &[]);
        }
    }

    fn store_signed(&mut self, cx: &mut Context<'_, Self>, item: &Arc<Item>) {
        self.held.insert(item.id);
        self.items.get_or_insert_default().insert(item.id, Arc::clone(item));
        if cx.config.durable {
            cx.persist(&item.id.to_key(), &item.to_value());
        }
    }

    /// Pushes newly received messages to neighbors other than the sender, and reports this peer's progress.
    fn spread(&mut self, cx: &mut Context<'_, Self>, from: PeerId, fresh: SmallVec<ItemId, 1>) {
        if !fresh.is_empty() {
            self.push(cx, Some(from), fresh);
            self.report(cx);
        }
    }

    /// Sends messages to at most [`Config::fanout`] neighbors, excluding their sender.
    fn push(&self, cx: &mut Context<'_, Self>, from: Option<PeerId>, fresh: SmallVec<ItemId, 1>) {
        let neighbors = cx.neighbors;
        let (fanout, signed) = (cx.config.fanout, cx.config.signed);
        let batches: SmallVec<Message, 1> = match fresh.as_slice() {
            &[ItemId { author, number }] if !signed => SmallVec::from([Message::Push { author, number }]),
            [id] => self.item(id).map(|item| Message::PushSigned(Arc::clone(item))).into_iter().collect(),
            many => self.batches(signed, many.iter().copied()).into_iter().collect(),
        };
        for message in &batches {
            if neighbors.len() <= fanout {
                cx.send_all(neighbors.iter().copied().filter(|&peer| Some(peer) != from), message);
            } else {
                let chosen = cx.rng.sample(neighbors, fanout);
                cx.send_all(chosen.into_iter().filter(|&peer| Some(peer) != from), message);
            }
        }
    }

    /// Reports progress, and signals completion once this peer has all messages.
    fn report(&self, cx: &mut Context<'_, Self>) {
        let (held, total) = (self.held.len(), cx.config.total);
        cx.progress(TARGET, held, total);
        if held >= total {
            cx.indicate(Indication::Complete);
            cx.done();
        }
    }

    fn recover(&mut self, cx: &mut Context<'_, Self>) {
        if !cx.config.durable {
            return;
        }
        let (held, items) = (&mut self.held, &mut self.items);
        cx.scan(ItemId::KEY_PREFIX, |key, value| {
            let Some(id) = ItemId::from_key(key) else { return };
            held.insert(id);
            if let Some(item) = Item::from_value(id, value) {
                items.get_or_insert_default().insert(id, Arc::new(item));
            }
        });
    }
}

#[cfg(debug_assertions)]
rumormill_core::compile_adapters!(Flood);

#[cfg(test)]
mod tests;
