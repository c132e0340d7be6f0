//! HyParView, the membership protocol under `plumtree` (Leitão, Pereira, Rodrigues, DSN 2007).
//!
//! A peer keeps a small symmetric active view, and a larger passive view from which it replaces failed neighbors. The
//! paper detects failures with TCP. Here the layer above sends heartbeats and calls [`HyParView::heard`].

use std::collections::BTreeMap;

use rumormill::prelude::*;

const ACTIVE_MAX: usize = 5;
const PASSIVE_MAX: usize = 30;
/// The initial TTL of a random walk.
const WALK: u8 = 4;
/// The TTL at which a random walk adds the joining peer to a passive view.
const PASSIVE_STEP: u8 = 2;
const FAILURE_TICKS: u32 = 5;

/// Membership messages, which identify peers by number.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Join,
    ForwardJoin {
        joiner: u32,
        ttl: u8,
    },
    /// Requests a place in the recipient's active view. An urgent request is never refused.
    Neighbor {
        is_urgent: bool,
    },
    Accept,
    Disconnect,
    Shuffle {
        origin: u32,
        sample: Vec<u32>,
        ttl: u8,
    },
    ShuffleReply(Vec<u32>),
}

/// One peer's views. Its methods append the messages to send to `outbox`.
#[derive(Clone, Default, Serialize)]
pub struct HyParView {
    me: u32,
    /// The active view: for each neighbor, the ticks since its last heartbeat.
    active: BTreeMap<u32, u32>,
    passive: Vec<u32>,
    /// The contact that has yet to accept a join.
    contact: Option<u32>,
    #[serde(skip)]
    pub outbox: Vec<(u32, Message)>,
}

impl HyParView {
    pub fn new(me: u32) -> Self {
        Self { me, ..Self::default() }
    }

    pub fn neighbors(&self) -> Vec<u32> {
        self.active.keys().copied().collect()
    }

    pub fn join(&mut self, contact: u32) {
        if contact != self.me {
            self.contact = Some(contact);
            self.outbox.push((contact, Message::Join));
        }
    }

    /// Records a heartbeat. If the sender is not a neighbor, the link is half-open, so it is sent a `Disconnect`.
    pub fn heard(&mut self, from: u32) {
        match self.active.get_mut(&from) {
            Some(silent_ticks) => *silent_ticks = 0,
            None => self.outbox.push((from, Message::Disconnect)),
        }
    }

    pub fn tick(&mut self, rng: &mut Rng) {
        self.active.values_mut().for_each(|silent_ticks| *silent_ticks += 1);
        let failed: Vec<_> = self.active.extract_if(.., |_, silent_ticks| *silent_ticks > FAILURE_TICKS).collect();
        failed.into_iter().for_each(|(peer, _)| self.add_passive(rng, peer));
        if let Some(&candidate) = rng.choose(&self.passive).filter(|_| self.active.len() < ACTIVE_MAX) {
            self.outbox.push((candidate, Message::Neighbor { is_urgent: self.active.is_empty() }));
        }
        if let Some(&first) = rng.choose(&self.neighbors()).filter(|_| rng.chance(0.2)) {
            let sample = [rng.sample(&self.neighbors(), 3), rng.sample(&self.passive, 4)].concat();
            self.outbox.push((first, Message::Shuffle { origin: self.me, sample, ttl: WALK }));
        }
    }

    pub fn receive(&mut self, rng: &mut Rng, from: u32, message: Message) {
        let others: Vec<u32> = self.active.keys().copied().filter(|peer| *peer != from).collect();
        let next_step = rng.choose(&others).copied();
        match (message, next_step) {
            (Message::Join, _) => {
                self.outbox.extend(others.iter().map(|&peer| (peer, Message::ForwardJoin { joiner: from, ttl: WALK })));
                self.accept(rng, from);
            }
            (Message::ForwardJoin { joiner, ttl: ttl @ 1.. }, Some(next)) => {
                if ttl == PASSIVE_STEP {
                    self.add_passive(rng, joiner);
                }
                self.outbox.push((next, Message::ForwardJoin { joiner, ttl: ttl - 1 }));
            }
            (Message::ForwardJoin { joiner, .. }, _) => self.accept(rng, joiner),
            (Message::Neighbor { is_urgent }, _) if is_urgent || self.active.len() < ACTIVE_MAX => {
                self.accept(rng, from)
            }
            (Message::Neighbor { .. }, _) => self.add_passive(rng, from),
            // A part of the overlay whose views are all full could otherwise never rejoin the rest.
            (Message::Accept, _) if self.contact == Some(from) => {
                self.contact = None;
                self.add_active(rng, from);
            }
            // Check the size again, because the active view may have filled up since the `Neighbor` request.
            (Message::Accept, _) if self.active.len() < ACTIVE_MAX => self.add_active(rng, from),
            (Message::Accept, _) => self.heard(from),
            (Message::Disconnect, _) => {
                self.active.remove(&from);
                self.add_passive(rng, from);
            }
            (Message::Shuffle { origin, sample, ttl: ttl @ 1.. }, Some(next)) => {
                self.outbox.push((next, Message::Shuffle { origin, sample, ttl: ttl - 1 }));
            }
            (Message::Shuffle { origin, sample, .. }, _) => {
                self.outbox.push((origin, Message::ShuffleReply(rng.sample(&self.passive, sample.len()).to_vec())));
                sample.into_iter().chain([origin]).for_each(|peer| self.add_passive(rng, peer));
            }
            (Message::ShuffleReply(sample), _) => sample.into_iter().for_each(|peer| self.add_passive(rng, peer)),
        }
    }

    fn accept(&mut self, rng: &mut Rng, peer: u32) {
        if peer != self.me {
            self.add_active(rng, peer);
            self.outbox.push((peer, Message::Accept));
        }
    }

    /// Adds a neighbor, and drops a random one if the view is full.
    fn add_active(&mut self, rng: &mut Rng, peer: u32) {
        let is_full = self.active.len() >= ACTIVE_MAX && !self.active.contains_key(&peer);
        if let Some(&dropped) = rng.choose(&self.neighbors()).filter(|_| is_full) {
            self.active.remove(&dropped);
            self.add_passive(rng, dropped);
            self.outbox.push((dropped, Message::Disconnect));
        }
        self.passive.retain(|other| *other != peer);
        self.active.insert(peer, 0);
    }

    fn add_passive(&mut self, rng: &mut Rng, peer: u32) {
        if peer != self.me && !self.active.contains_key(&peer) && !self.passive.contains(&peer) {
            if self.passive.len() >= PASSIVE_MAX {
                self.passive.swap_remove(rng.below(PASSIVE_MAX as u64) as usize);
            }
            self.passive.push(peer);
        }
    }
}
