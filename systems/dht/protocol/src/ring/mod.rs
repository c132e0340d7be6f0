//! The ring: who owns a key, of many peers that come and go.
//!
//! [`Id`] is the circle, [`Node`] who is where on it. Nodes know each other in one of two ways: by [`chord`], which keeps
//! the circle closed while nodes come and go, or by [`kademlia`]. A [`Lookup`] finds who owns a key. What a node asks
//! others stands in `questions`, how it keeps its places in `keep`, how it looks after those far away in `refresh`, what
//! it knows of a key in `step`, and what it looks up in `seek` and, handed on from node to node, in `relay`.
//!
//! **Bounds.** Entries of a list: [`SUCCESSORS_MAX`](chord::SUCCESSORS_MAX). Lookups under way at a node:
//! 4,096, beyond which they fail at once; questions: a few for each of them, one for each purpose in looking after
//! neighbors, and 8,192 for errands of others, beyond which it takes none.

pub mod chord;
mod config;
mod id;
pub mod kademlia;
mod keep;
mod load;
mod lookup;
mod message;
mod node;
mod places;
mod properties;
mod questions;
mod refresh;
mod relay;
mod request;
mod seek;
mod show;
mod step;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rumormill_core::property::Property;
use rumormill_core::{Context, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Seat};
use serde::Serialize;

pub(crate) use config::share_from;
pub use config::{Config, Overlay, PLACES_MAX, Routing};
pub use id::{BITS, Id, IdError};
pub use lookup::{Lookup, Next};
pub use message::{Errand, Message, Step};
pub use node::Node;
pub use request::{Indication, Request};

use chord::{Fingers, Surroundings};
use kademlia::Buckets;
use places::Places;
use questions::Answer;

/// The name of the target: made-up lookups that are answered.
pub const TARGET: &str = "lookups";

/// A node of a ring.
#[derive(Clone, Debug, Serialize)]
pub struct Ring {
    seat: Seat,
    phase: Phase,
    places: Places,
    /// A sum of those next to it, as last reported.
    reported: u64,
    shown: show::Shown,
    fingers: Fingers,
    buckets: Buckets,
    /// The power of the finger or bucket that was looked after last.
    refreshed: u16,
    questions: questions::Questions,
    seeking: seek::Seeking,
    errands: relay::Errands,
    load: load::Load,
}

/// What a node is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub enum Phase {
    /// It has not begun to join, or has left.
    #[default]
    Away,
    /// It looks for its place.
    Joining,
    /// It is a member.
    Member,
}

/// What a timer hands back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// Look after successors and fingers.
    Stabilize,
    /// A question is not answered.
    Late(u64),
    /// Join, or try again to.
    Join,
    /// Make the next lookup.
    Think,
    /// An errand that others run should be done.
    Overdue(u64),
}

impl Ring {
    /// What it is.
    #[must_use]
    pub const fn phase(&self) -> Phase {
        self.phase
    }

    /// Those next to its first place.
    #[must_use]
    pub const fn surroundings(&self) -> &Surroundings {
        self.places.first()
    }

    /// Those next to each of its places, the first one first.
    pub fn places(&self) -> impl Iterator<Item = &Surroundings> {
        self.places.iter()
    }

    /// Is a key this peer's to answer for, at any of its places, as far as it knows?
    #[must_use]
    pub fn owns(&self, key: Id) -> bool {
        self.places.iter().any(|place| place.owns(key))
    }

    /// Those far away, in a ring of Chord's kind.
    #[must_use]
    pub const fn fingers(&self) -> &Fingers {
        &self.fingers
    }

    /// All that it knows, in a ring of Kademlia's kind.
    #[must_use]
    pub const fn buckets(&self) -> &Buckets {
        &self.buckets
    }

    /// What its made-up lookups found, by key.
    #[must_use]
    pub const fn found(&self) -> &BTreeMap<Id, Node> {
        self.load.found()
    }

    /// Itself, at its first place.
    #[must_use]
    pub const fn node(&self) -> Node {
        self.places.first().me()
    }
}

impl Launch for Ring {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Config::from_parameters(parameters)
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        // Whose node it is, it learns when it boots.
        let surroundings = Surroundings::alone(Node::new(PeerId(seat.peerid.into()), 0), config.successors);
        Self {
            seat,
            phase: Phase::Away,
            places: Places::new(surroundings),
            reported: 0,
            shown: show::Shown::default(),
            fingers: Fingers::default(),
            buckets: Buckets::default(),
            refreshed: 0,
            questions: questions::Questions::default(),
            seeking: seek::Seeking::default(),
            errands: relay::Errands::default(),
            load: load::Load::default(),
        }
    }

    fn request(text: &str) -> Option<Request> {
        match *text.split_whitespace().collect::<Vec<_>>() {
            ["lookup", key] => Some(Request::Lookup(key.parse().unwrap_or_else(|_| Id::of(key.as_bytes())))),
            ["stabilize"] => Some(Request::Stabilize),
            ["leave"] => Some(Request::Leave),
            ["join"] => Some(Request::Join),
            _ => None,
        }
    }

    fn properties() -> Vec<Property<Self>> {
        properties::properties()
    }
}

impl Protocol for Ring {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.boot(cx);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        // Whoever is no member knows nothing that others should believe: it is silent, as though it were dead.
        let is_member = self.phase == Phase::Member;
        if cx.config.overlay == Overlay::Kademlia && !matches!(message, Message::Leaving { .. }) {
            self.buckets.hear(self.places.first().me(), Node::new(from, 0), cx.config.kademlia.bucket);
        }
        match message {
            Message::Ask { ticket, place } if is_member => self.tell(cx, from, ticket, place),
            Message::Find { ticket, key } if is_member => self.point(cx, from, ticket, key),
            Message::Ping { ticket } if is_member => cx.send(from, Message::Pong { ticket }),
            Message::Relay { ticket, errand } if is_member => self.take_errand(cx, from, ticket, errand),
            Message::Before { place, to } if is_member => self.hear_before(cx, to, Node::new(from, place)),
            Message::Leaving { place, predecessor, successors } if is_member => {
                self.hear_leaving(cx, Node::new(from, place), predecessor, &successors);
            }
            Message::Tell { ticket, predecessor, successors } => {
                self.hear_answer(cx, from, ticket, Answer::Neighbors(predecessor, successors));
            }
            Message::Found { ticket, place, step } => self.hear_answer(cx, from, ticket, Answer::Step(place, step)),
            Message::Pong { ticket } => self.hear_answer(cx, from, ticket, Answer::Present),
            Message::Arrived { errand, owners } => self.hear_arrived(cx, from, errand, owners),
            Message::Ask { .. }
            | Message::Find { .. }
            | Message::Ping { .. }
            | Message::Relay { .. }
            | Message::Before { .. }
            | Message::Leaving { .. } => {}
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Stabilize => self.tick(cx),
            Timer::Late(ticket) => self.late(cx, ticket),
            Timer::Join => self.join(cx),
            Timer::Think => self.think(cx),
            Timer::Overdue(number) => self.try_errand(cx, number),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Lookup(key) => self.seek(cx, key, seek::Purpose::Asked),
            Request::Stabilize => self.stabilize_all(cx),
            Request::Leave => self.leave(cx),
            Request::Join => self.join(cx),
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        if link == Link::Down {
            self.lost(cx, peer);
        }
    }
}
