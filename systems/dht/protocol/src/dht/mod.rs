//! A distributed hash table on the ring: any node takes values and gives them back, wherever on the circle they are.
//!
//! Each key has a place on the circle, and is held by its owner and those who follow it. `calls` finds them and sees to
//! quorums, `hold` is what they do, [`Versions`] is what they have of a key, and [`Shelf`] where they keep it.
//!
//! **Bounds.** Calls under way at a node: [`CALLS_MAX`]; bytes of a value: [`VALUE_MAX`]; values of a key that stand beside
//! each other: [`SIBLINGS_MAX`].

mod attack;
mod calls;
mod charge;
mod compare;
mod config;
mod guard;
mod hold;
pub mod load;
mod message;
mod properties;
mod range;
mod request;
mod route;
mod sessions;
mod shelf;
mod show;
mod signed;
mod strays;
#[cfg(test)]
mod tests;
mod version;

use std::collections::VecDeque;

use rumormill_core::property::Property;
use rumormill_core::{Context, Instant, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Seat, Stacks};
use serde::Serialize;

pub use attack::Attack;
pub use calls::CALLS_MAX;
pub use compare::{Compared, Sum};
pub use config::{COPIES_MAX, Config, Flaw};
pub use message::{Copies, Copy, Message, Route};
pub use range::Range;
pub use request::{Content, Failure, HELD_MAX, Held, Indication, Options, Request, Status};
pub use route::Territory;
pub use shelf::Shelf;
pub use signed::signed_key;
pub use version::{Actor, CallId, Dot, SIBLINGS_MAX, Seen, Sibling, Value, Versions, Write};

use crate::ring::{self, Id, Phase, Ring};
use calls::{Asker, Deed};

/// Bytes of a value under one key, at most. What is longer is kept in blocks: see [`Request::PutBlock`].
pub const VALUE_MAX: usize = 4096;

/// The name of the target: made-up calls that are over.
pub const TARGET: &str = "operations";

/// A node of a distributed hash table.
#[derive(Clone, Debug, Serialize)]
pub struct Dht {
    seat: Seat,
    ring: Ring,
    /// Since when it has been a member.
    member_since: Option<Instant>,
    shelf: Shelf,
    routes: route::Routes,
    calls: calls::Calls,
    charges: charge::Charges,
    sessions: sessions::Sessions,
    strays: strays::Strays,
    allowances: guard::Allowances,
    load: load::Load,
    /// A sum of who holds copies of what it owns, as last said.
    shown: u64,
}

/// What a timer hands back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// The ring's.
    Ring(ring::Timer),
    /// Some did not answer in time.
    Late {
        /// Which call.
        ticket: u64,
        /// How often others had been asked.
        round: u32,
    },
    /// A question of this session was not answered in time.
    Session(u64),
    /// Go through the own range with successors, and look for strays: as a member since then.
    Sync(Instant),
    /// Make the next call of the load.
    Load,
}

impl Dht {
    /// Its place on the ring.
    #[must_use]
    pub const fn ring(&self) -> &Ring {
        &self.ring
    }

    /// What it holds.
    #[must_use]
    pub const fn shelf(&self) -> &Shelf {
        &self.shelf
    }

    /// What it did by itself.
    #[must_use]
    pub const fn load(&self) -> &load::Load {
        &self.load
    }

    /// Is it a member of the ring?
    #[must_use]
    pub fn is_member(&self) -> bool {
        self.ring.phase() == Phase::Member
    }

    /// How it is.
    #[must_use]
    pub fn status(&self, config: &Config, now: Instant) -> Status {
        let surroundings = self.ring.surroundings();
        Status {
            node: self.ring.node(),
            is_member: self.is_member(),
            predecessor: surroundings.predecessor(),
            successors: surroundings.successors().to_vec(),
            keys: self.shelf.len(),
            strays: self.strays(now, config.sync_every * charge::PATIENCE),
            bytes: self.shelf.bytes(),
            calls: self.calls.len(),
        }
    }

    /// Activates the ring, and does what follows from what it reports.
    fn drive(&mut self, cx: &mut Context<'_, Self>, activate: impl FnOnce(&mut Ring, &mut Context<'_, Ring>)) {
        let mut heard: VecDeque<_> = cx.embed(|cx| activate(&mut self.ring, cx)).into();
        while let Some(indication) = heard.pop_front() {
            match indication {
                ring::Indication::Found { key, owners, .. } => {
                    if self.is_unknown_to(cx, &owners) {
                        // Calls that wait for it ask again.
                        continue;
                    }
                    let owners = route::distinct(owners);
                    self.found_owners(cx, key, &owners);
                    self.hand_over(cx, key, &owners);
                }
                ring::Indication::Joined => self.joined(cx),
                ring::Indication::Left => {
                    self.member_since = None;
                    self.forget_charges();
                    self.show_copies(cx);
                    cx.indicate(Indication::Left { behind: self.shelf.len() });
                }
                ring::Indication::Moved => {
                    self.show_copies(cx);
                    cx.indicate(Indication::Moved);
                    self.moved(cx);
                }
                ring::Indication::Misbehaved { peer, why } => cx.indicate(Indication::Misbehaved { peer, why }),
                // Calls that wait for it ask again.
                ring::Indication::NotFound { .. } => {}
            }
        }
    }

    /// Whoever names fewer nodes than its list can hold means all that there are. When this one is missing, it has only just
    /// joined: to write to those few would be to write too few copies.
    fn is_unknown_to(&self, cx: &Context<'_, Self>, owners: &[ring::Node]) -> bool {
        let are_all = owners.len() < cx.config.ring.successors.min(cx.config.copies);
        are_all && self.is_member() && owners.iter().all(|node| node.peer() != cx.me)
    }

    /// Hears a message that may be heard. Whoever is no member holds nothing that others could count on: it is silent, as
    /// though it were dead.
    fn hear(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        if message.is_question() && !self.is_member() {
            return;
        }
        match message {
            Message::Ring(message) => self.drive(cx, |ring, cx| ring.on_message(cx, from, message)),
            Message::Read { ticket, key, view } => self.read(cx, (from, ticket), key, view),
            Message::Have { ticket, copy, whole, route } => {
                let versions = copy.received(cx.now);
                self.hear_have(cx, (from, ticket), &versions, whole, route);
            }
            Message::Write { ticket, key, write, others } => self.write(cx, (from, ticket), key, write, &others),
            Message::Spread { ticket, key, to } => self.spread(cx, (from, ticket), key, &to),
            Message::Keep { call, key, copy } => self.keep(cx, call, key, copy),
            Message::Kept { ticket, seen } => self.hear_kept(cx, from, ticket, seen),
            Message::Crowded { ticket } => self.hear_crowded(cx, from, ticket),
            Message::Charge { range, whole } => self.hear_charge(cx, range, whole),
            Message::Compare { ticket, range, sum } => {
                cx.send(from, Message::Compared { ticket, answer: self.shelf.compare(range, sum) });
            }
            Message::Compared { ticket, answer } => self.hear_compared(cx, from, ticket, answer),
            Message::Fetch { ticket, keys } => self.fetch(cx, from, ticket, keys),
            Message::Fetched { ticket, keys, copies } => self.hear_fetched(cx, from, ticket, keys, copies),
            Message::Take { ticket, copies } => self.take(cx, from, ticket, copies),
            Message::Taken { ticket } => self.hear_taken(cx, from, ticket),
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
            shelf: Shelf::default(),
            routes: route::Routes::default(),
            calls: calls::Calls::default(),
            charges: charge::Charges::default(),
            sessions: sessions::Sessions::default(),
            strays: strays::Strays::default(),
            allowances: guard::Allowances::default(),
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
        self.shelf = Shelf::load(cx);
        self.load = load::Load::restored(cx);
        self.calls.begin_at(cx.rng.next_u64() >> 8);
        self.sessions.begin_at(cx.rng.next_u64() >> 8);
        self.drive(cx, |ring, cx| ring.on_start(cx));
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let intake = cx.config.intake;
        match guard::refusal(&message) {
            Some(why) => cx.indicate(Indication::Misbehaved { peer: from, why }),
            None if intake.is_some_and(|intake| !self.allowances.permit(from, &message, cx.now, intake)) => {}
            None if self.betray(cx, from, &message) => {}
            None => self.hear(cx, from, message),
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Ring(timer) => self.drive(cx, |ring, cx| ring.on_timer(cx, timer)),
            Timer::Late { ticket, round } => self.late(cx, ticket, round),
            Timer::Session(ticket) => self.session_late(cx, ticket),
            Timer::Sync(since) => self.sync(cx, since),
            Timer::Load => self.next_call(cx),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Get { call, key, options } => self.call(cx, Asker::Above(call), key, Deed::Get, &options),
            Request::Put { call, key, value, options } => {
                let deed = Deed::Write(Some((value, options.keep_for)), options.seen.clone());
                self.call(cx, Asker::Above(call), key, deed, &options);
            }
            Request::Delete { call, key, options } => {
                self.call(cx, Asker::Above(call), key, Deed::Write(None, options.seen.clone()), &options);
            }
            Request::PutBlock { call, block, options } => {
                let key = Id::of(&block);
                let until = options.keep_for.map(|span| cx.now + span);
                self.call(cx, Asker::Above(call), key, Deed::Keep(Versions::of_block(block, until)), &options);
            }
            Request::Sign { call, name, value, options } => {
                let (key, keep_for) = (signed_key(&cx.public_key(), name), options.keep_for);
                self.call(cx, Asker::Above(call), key, Deed::Sign { name, value, keep_for }, &options);
            }
            Request::GetBlock { call, hash, options } => {
                self.call(cx, Asker::Above(call), hash, Deed::GetBlock, &options);
            }
            Request::Locate { call, key } => {
                self.call(cx, Asker::Above(call), key, Deed::Locate, &Options::default());
            }
            Request::Held { call, after } => {
                let held = self.held(cx.now, after);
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
            self.routes.lose(peer);
        }
        self.drive(cx, |ring, cx| ring.on_link(cx, peer, link));
    }
}
