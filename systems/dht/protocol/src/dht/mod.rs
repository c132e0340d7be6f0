//! A Dynamo-style distributed hash table on the ring: any node accepts reads and writes for any key.
//!
//! Each key has a position on the ring and is replicated on its preference list: the owner and its successors.
//! `coordinator` finds these replicas and collects quorums, and `replica` serves its requests. `anti_entropy` and
//! `hinted_handoff` repair and move data, and `coverage` tells a missing key from an unreachable one. [`Versions`] is a
//! replica's state for one key (a tombstone once it is deleted), and [`KeyStore`] stores it.
//!
//! **Bounds.** In-flight operations per node: [`CALLS_MAX`]; bytes per value: [`VALUE_MAX`]; concurrent versions
//! (siblings) per key: [`SIBLINGS_MAX`].

mod admission;
mod anti_entropy;
mod attack;
mod config;
mod coordinator;
mod coverage;
mod former_replicas;
mod garbage_collection;
mod hinted_handoff;
mod key_store;
pub mod load;
mod message;
mod owned_ranges;
mod preference_list;
mod properties;
mod range;
mod range_digest;
mod replica;
mod request;
mod signed_values;
#[cfg(test)]
mod tests;
mod version_vector;
mod visualization;

use std::collections::VecDeque;

use rumormill_core::property::Property;
use rumormill_core::{Context, Instant, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Seat, Stacks};
use serde::Serialize;

pub use attack::Attack;
pub use config::{Config, InjectedBug, REPLICATION_FACTOR_MAX};
pub use coordinator::CALLS_MAX;
pub use garbage_collection::Roots;
pub use key_store::KeyStore;
pub use message::{Message, ReplicaBatch, ReplicaState, Route};
pub use preference_list::PreferenceList;
pub use range::Range;
pub use range_digest::{Compared, RangeDigest};
pub use request::{Content, Failure, HELD_MAX, Held, Indication, Options, Request, Status};
pub use signed_values::signed_key;
pub use version_vector::{Actor, CallId, Dot, SIBLINGS_MAX, Sibling, Value, VersionVector, Versions, Write};

use crate::ring::{self, Id, Phase, Ring};
use coordinator::{Caller, Operation};

/// Maximum size of a value in bytes. Larger values are stored in blocks: see [`Request::PutBlock`].
pub const VALUE_MAX: usize = 4096;

/// The disk key that marks a former member, which serves by itself if it finds no peer. A restore must leave it out.
pub const MEMBER_RECORD: &[u8] = b"ring/member";

/// The name of the progress target, which counts the finished calls of the synthetic load.
pub const TARGET: &str = "operations";

/// A node of a distributed hash table.
#[derive(Clone, Debug, Serialize)]
pub struct Dht {
    seat: Seat,
    ring: Ring,
    member_since: Option<Instant>,
    #[serde(rename = "shelf")] // The released name in JSON.
    key_store: KeyStore,
    routes: preference_list::Routes,
    calls: coordinator::Calls,
    #[serde(rename = "charges")]
    owned_ranges: owned_ranges::OwnedRanges,
    coverage: coverage::Coverage,
    /// The successors beyond the replicas that may still cover keys of this node.
    former_replicas: Vec<PeerId>,
    sessions: anti_entropy::Sessions,
    #[serde(rename = "strays")]
    handoff: hinted_handoff::HintedHandoff,
    #[serde(rename = "allowances")]
    rate_limits: admission::RateLimits,
    collection: Option<garbage_collection::Collection>,
    load: load::Load,
    /// A hash of the replica set last written to the trace, for change detection.
    shown: u64,
}

/// The hash table's timers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// A timer of the underlying ring.
    Ring(ring::Timer),
    /// The timeout for replica responses to an operation.
    Late {
        /// The call's ticket.
        ticket: u64,
        /// The number of the attempt that set this timer.
        round: u32,
    },
    /// The timeout of the anti-entropy request with this ticket.
    Session(u64),
    /// Starts a round of anti-entropy and handoff. Carries the node's join time, so that stale timers can be ignored.
    Sync(Instant),
    /// Issues the next call of the synthetic load.
    Load,
}

impl Dht {
    /// Returns the underlying ring node.
    #[must_use]
    pub const fn ring(&self) -> &Ring {
        &self.ring
    }

    /// The keys that this node stores.
    #[must_use]
    pub const fn key_store(&self) -> &KeyStore {
        &self.key_store
    }

    /// Returns the state of the synthetic load.
    #[must_use]
    pub const fn load(&self) -> &load::Load {
        &self.load
    }

    /// Returns whether this node is a member of the ring.
    #[must_use]
    pub fn is_member(&self) -> bool {
        self.ring.phase() == Phase::Member
    }

    /// Returns a summary of the node's state.
    #[must_use]
    pub fn status(&self, config: &Config, now: Instant) -> Status {
        let neighbors = self.ring.neighbors();
        Status {
            node: self.ring.node(),
            is_member: self.is_member(),
            predecessor: neighbors.predecessor(),
            successors: neighbors.successors().to_vec(),
            keys: self.key_store.len(),
            handoff_backlog: self.handoff_count(now, config.sync_every * owned_ranges::LEASE_ROUNDS),
            bytes: self.key_store.bytes(),
            calls: self.calls.len(),
        }
    }

    /// Runs `activate` on the underlying ring node, and handles the indications that it produces.
    fn drive(&mut self, cx: &mut Context<'_, Self>, activate: impl FnOnce(&mut Ring, &mut Context<'_, Ring>)) {
        let mut heard: VecDeque<_> = cx.embed(|cx| activate(&mut self.ring, cx)).into();
        while let Some(indication) = heard.pop_front() {
            match indication {
                ring::Indication::Found { key, owners, .. } => {
                    if self.is_unknown_to(cx, &owners) {
                        // Calls waiting for this lookup retry when they time out.
                        continue;
                    }
                    let owners = preference_list::distinct(owners);
                    self.found_owners(cx, key, &owners);
                    self.hand_off(cx, key, &owners);
                }
                ring::Indication::Joined => self.joined(cx),
                ring::Indication::Left => {
                    self.member_since = None;
                    self.forget_owned_ranges();
                    self.clear_coverage(cx);
                    self.show_replicas(cx);
                    cx.indicate(Indication::Left { behind: self.key_store.len() });
                }
                ring::Indication::Moved => {
                    self.show_replicas(cx);
                    cx.indicate(Indication::Moved);
                    self.note_ring_size(cx, false);
                    self.reset_former_replicas(cx);
                    self.moved(cx);
                }
                ring::Indication::Misbehaved { peer, why } => cx.indicate(Indication::Misbehaved { peer, why }),
                // Calls waiting for this lookup retry when they time out.
                ring::Indication::NotFound { .. } => {}
            }
        }
    }

    /// Whether a lookup result predates this node's join, because `owners` is short enough to be the whole ring but
    /// omits this node. A write that used such a result would reach too few replicas.
    fn is_unknown_to(&self, cx: &Context<'_, Self>, owners: &[ring::Node]) -> bool {
        let are_all = owners.len() < cx.config.ring.successors.min(cx.config.replication_factor);
        are_all && self.is_member() && owners.iter().all(|node| node.peer() != cx.me)
    }

    /// Dispatches a message that has passed admission control. A node that is not a ring member ignores requests as if
    /// it were down, because others must not count it as a replica.
    fn dispatch(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        if (message.is_request() && !self.is_member()) || self.refuses_while_leaving(cx, &message) {
            return;
        }
        match message {
            Message::Ring(message) => {
                let has_left = matches!(message, ring::Message::Leaving { .. });
                self.drive(cx, |ring, cx| ring.on_message(cx, from, message));
                if has_left {
                    self.note_ring_size(cx, true);
                }
            }
            Message::Read { ticket, key, view } => self.read(cx, (from, ticket), key, view),
            Message::ReadResponse { ticket, copy, whole, route } => {
                let versions = copy.received(cx.now);
                self.handle_read_response(cx, (from, ticket), &versions, whole, route);
            }
            Message::Write { ticket, key, write, others } => self.write(cx, (from, ticket), key, write, &others),
            Message::ReplicateTo { ticket, key, to } => self.replicate(cx, (from, ticket), key, &to),
            Message::Replicate { call, key, copy } => self.keep(cx, call, key, copy),
            Message::ReplicateAck { ticket, seen } => self.handle_write_ack(cx, from, ticket, seen),
            Message::WriteRefused { ticket } => self.handle_write_refusal(cx, from, ticket),
            Message::OwnedRange { range, whole } => self.handle_replica_assignment(cx, from, range, whole),
            Message::Compare { ticket, range, sum } => {
                cx.send(from, Message::CompareResponse { ticket, answer: self.key_store.compare(range, sum) });
                if ticket & message::COVERS != 0 {
                    self.take_coverage(cx, range);
                }
            }
            Message::CompareResponse { ticket, answer } => self.handle_compared(cx, from, ticket, answer),
            Message::Pull { ticket, keys } => self.fetch(cx, from, ticket, keys),
            Message::PullResponse { ticket, keys, copies } => self.handle_fetched(cx, from, ticket, keys, copies),
            Message::Push { ticket: message::FORWARDED, copies } => self.handle_forwarded(cx, from, copies),
            Message::PushAck { ticket: message::FORWARDED } => self.former_replicas.retain(|&peer| peer != from),
            Message::Push { ticket, copies } => self.take(cx, from, ticket, copies),
            Message::PushAck { ticket } => self.handle_taken(cx, from, ticket),
        }
    }
}

impl Stacks<Ring> for Dht {
    const DISK_PREFIX: &'static str = "ring/";

    fn config(config: &Config) -> &ring::Config {
        &config.ring
    }

    fn message(inner: ring::Message) -> Message {
        Message::Ring(inner)
    }

    fn timer(inner: ring::Timer) -> Timer {
        Timer::Ring(inner)
    }
}

impl Launch for Dht {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Config::from_parameters(parameters)
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        Self {
            seat,
            ring: Ring::peer(&config.ring, seat),
            member_since: None,
            key_store: KeyStore::default(),
            routes: preference_list::Routes::default(),
            calls: coordinator::Calls::default(),
            owned_ranges: owned_ranges::OwnedRanges::default(),
            coverage: coverage::Coverage::default(),
            former_replicas: Vec::new(),
            sessions: anti_entropy::Sessions::default(),
            handoff: hinted_handoff::HintedHandoff::default(),
            rate_limits: admission::RateLimits::default(),
            collection: None,
            load: load::Load::default(),
            shown: 0,
        }
    }

    fn request(text: &str) -> Option<Request> {
        let (word, rest) = text.trim().split_once(' ').unwrap_or((text.trim(), ""));
        let key = |name: &str| name.parse().unwrap_or_else(|_| Id::of(name.as_bytes()));
        let (call, options) = (0, Options::default());
        match (word, rest.trim()) {
            ("status", "") => Some(Request::Status),
            ("join", "") => Some(Request::Join),
            ("leave", "") => Some(Request::Leave),
            (_, "") => None,
            ("get", name) => Some(Request::Get { call, key: key(name), options }),
            ("delete", name) => Some(Request::Delete { call, key: key(name), options }),
            ("locate", name) => Some(Request::Locate { call, key: key(name) }),
            ("sign", rest) => {
                let (name, value) = rest.split_once(' ')?;
                Some(Request::Sign { call, name: Id::of(name.as_bytes()), value: Some(Value::from(value)), options })
            }
            ("put", rest) => {
                let (name, value) = rest.split_once(' ')?;
                Some(Request::Put { call, key: key(name), value: Value::from(value), options })
            }
            _ => None,
        }
    }

    fn properties() -> Vec<Property<Self>> {
        properties::properties()
    }
}

impl Protocol for Dht {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.refuse_bug_on_server(cx.config.flaw);
        self.key_store = KeyStore::load(cx);
        self.load = load::Load::restored(cx);
        self.calls.set_first_ticket(cx.rng.next_u64() >> 8);
        self.sessions.set_first_ticket(cx.rng.next_u64() >> 8);
        let mut was_member = false;
        self.drive(cx, |ring, cx| {
            was_member = Ring::was_member(cx);
            ring.on_start(cx);
        });
        cx.show_requests(&visualization::REQUESTS);
        self.load_coverage(cx, was_member);
        // The bootstrap nodes cover only what they replicate.
        self.former_replicas.clear();
        self.note_ring_size(cx, false);
        self.moved(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let intake = cx.config.rate_limit;
        match admission::refusal(&message) {
            Some(why) => cx.indicate(Indication::Misbehaved { peer: from, why }),
            None if intake.is_some_and(|intake| !self.rate_limits.permit(from, &message, cx.now, intake)) => {}
            None if self.respond_as_attacker(cx, from, &message) => {}
            None => self.dispatch(cx, from, message),
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Ring(timer) => self.drive(cx, |ring, cx| ring.on_timer(cx, timer)),
            Timer::Late { ticket, round } => self.handle_replica_timeout(cx, ticket, round),
            Timer::Session(ticket) => self.handle_session_timeout(cx, ticket),
            Timer::Sync(since) => self.sync(cx, since),
            Timer::Load => self.next_call(cx),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Get { call, key, options } => self.call(cx, Caller::Above(call), key, Operation::Get, &options),
            Request::Put { call, key, value, options } => {
                let operation = Operation::Write(Some((value, options.ttl)), options.seen.clone());
                self.call(cx, Caller::Above(call), key, operation, &options);
            }
            Request::Delete { call, key, options } => {
                self.call(cx, Caller::Above(call), key, Operation::Write(None, options.seen.clone()), &options);
            }
            Request::PutBlock { call, block, options } => {
                let key = Id::of(&block);
                let until = options.ttl.map(|span| cx.now + span);
                self.call(cx, Caller::Above(call), key, Operation::Keep(Versions::of_block(block, until)), &options);
            }
            Request::Sign { call, name, value, options } => {
                let (key, keep_for) = (signed_key(&cx.public_key(), name), options.ttl);
                self.call(cx, Caller::Above(call), key, Operation::Sign { name, value, keep_for }, &options);
            }
            Request::GetBlock { call, hash, options } => {
                // A block is immutable, so this node's copy is as good as any.
                let own = self.key_store.read(cx, hash).and_then(|versions| versions.block().cloned());
                match own.filter(|block| Id::of(block) == hash) {
                    None => self.call(cx, Caller::Above(call), hash, Operation::GetBlock, &options),
                    block => cx.indicate(Indication::Block { call, hash, result: Ok(block) }),
                }
            }
            Request::Locate { call, key } => {
                self.call(cx, Caller::Above(call), key, Operation::Locate, &Options::default());
            }
            Request::Held { call, after } => {
                let held = self.held(cx, after);
                cx.indicate(Indication::Held { call, held });
            }
            Request::Status => cx.indicate(Indication::Status(Box::new(self.status(cx.config, cx.now)))),
            Request::Stabilize => self.drive(cx, |ring, cx| ring.on_request(cx, ring::Request::Stabilize)),
            Request::Join => self.drive(cx, |ring, cx| ring.on_request(cx, ring::Request::Join)),
            Request::Leave => self.leave(cx),
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        if link == Link::Down {
            self.routes.forget_peer(peer);
        }
        self.drive(cx, |ring, cx| ring.on_link(cx, peer, link));
    }
}
