//! Key-based routing: finds the owner of a key among many peers under churn.
//!
//! [`Id`] is a position on the ring and [`Node`] a peer at such a position. Routing state is maintained either by
//! [`chord`], which keeps the ring connected under churn, or by [`kademlia`]. A [`Lookup`] finds a key's owner. `rpc`
//! tracks requests to other nodes, `stabilization` joins and maintains the ring, `refresh` updates fingers and
//! k-buckets, `next_hop` answers lookup queries, `pending_lookups` drives iterative lookups, and `recursive_lookup`
//! forwards recursive ones.
//!
//! **Bounds.** Successor list entries: [`SUCCESSORS_MAX`](chord::SUCCESSORS_MAX). In-flight lookups per node: 4,096;
//! further ones fail immediately. Pending RPCs: a few per lookup, one per stabilization purpose, and 8,192 for other
//! nodes' recursive lookups; further recursive lookups are not accepted.

pub mod chord;
mod config;
mod id;
pub mod kademlia;
mod load;
mod lookup;
mod message;
mod next_hop;
mod node;
mod pending_lookups;
mod properties;
mod recursive_lookup;
mod refresh;
mod request;
mod rpc;
mod stabilization;
#[cfg(test)]
mod tests;
mod virtual_nodes;
pub(crate) mod visualization;

use std::collections::BTreeMap;

use rumormill_core::property::Property;
use rumormill_core::{Context, Launch, Link, ParameterError, Parameters, PeerId, Protocol, Seat};
use serde::Serialize;

pub(crate) use config::share_from;
pub use config::{Config, Overlay, Routing, VIRTUAL_NODES_MAX};
pub use id::{BITS, Id, IdError};
pub use lookup::{Lookup, Next};
pub use message::{Message, RecursiveLookup, Step};
pub use node::Node;
pub use request::{Indication, Request};

use chord::{Fingers, Neighbors};
use kademlia::Buckets;
use rpc::Response;
use virtual_nodes::VirtualNodes;

/// The name of the progress target, which counts the finished synthetic lookups.
pub const TARGET: &str = "lookups";

/// A node of a Chord or Kademlia overlay.
#[derive(Clone, Debug, Serialize)]
pub struct Ring {
    seat: Seat,
    phase: Phase,
    #[serde(rename = "places")]
    virtual_nodes: VirtualNodes,
    /// A hash of the neighbors last reported to the layer above.
    reported: u64,
    shown: visualization::Shown,
    fingers: Fingers,
    buckets: Buckets,
    /// The index of the finger or k-bucket that was refreshed last.
    refreshed: u16,
    /// When this node restarted, if it was a ring member before. Recorded only if [`Config::reforms`] is set.
    restarted: Option<rumormill_core::Instant>,
    /// Whether this node belonged to the initial ring, but had to rejoin after being down.
    has_rejoined: bool,
    #[serde(rename = "questions")]
    rpcs: rpc::PendingRpcs,
    #[serde(rename = "seeking")]
    lookups: pending_lookups::PendingLookups,
    #[serde(rename = "errands")]
    recursive_lookups: recursive_lookup::RecursiveLookups,
    load: load::Load,
}

/// A node's membership state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub enum Phase {
    /// The peer has not started to join, or has left.
    #[default]
    Away,
    /// The peer is looking up its position.
    Joining,
    /// The peer is a member of the ring.
    Member,
}

/// The ring's timers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// Starts a round of stabilization and refresh.
    Stabilize,
    /// The timeout of the RPC with this request ID.
    Late(u64),
    /// Starts or retries the join.
    Join,
    /// Starts the next synthetic lookup.
    Think,
    /// The timeout of the recursive lookup with this number.
    Overdue(u64),
}

impl Ring {
    /// Returns the membership state.
    #[must_use]
    pub const fn phase(&self) -> Phase {
        self.phase
    }

    /// The successor list and predecessor of the first virtual node.
    #[must_use]
    pub const fn neighbors(&self) -> &Neighbors {
        self.virtual_nodes.first()
    }

    /// The successor list and predecessor of each virtual node, in index order.
    pub fn virtual_nodes(&self) -> impl Iterator<Item = &Neighbors> {
        self.virtual_nodes.iter()
    }

    /// Returns whether this peer believes that one of its virtual nodes owns a key.
    #[must_use]
    pub fn owns(&self, key: Id) -> bool {
        self.virtual_nodes.iter().any(|place| place.owns(key))
    }

    /// Returns Chord's finger table.
    #[must_use]
    pub const fn fingers(&self) -> &Fingers {
        &self.fingers
    }

    /// Returns Kademlia's k-buckets.
    #[must_use]
    pub const fn buckets(&self) -> &Buckets {
        &self.buckets
    }

    /// Returns the owner that each synthetic lookup found, by key.
    #[must_use]
    pub const fn found(&self) -> &BTreeMap<Id, Node> {
        self.load.found()
    }

    /// Returns this peer's first virtual node.
    #[must_use]
    pub const fn node(&self) -> Node {
        self.virtual_nodes.first().me()
    }
}

impl Launch for Ring {
    fn config(parameters: &Parameters) -> Result<Config, ParameterError> {
        Config::from_parameters(parameters)
    }

    fn peer(config: &Config, seat: Seat) -> Self {
        // A placeholder: the node learns its real peer id when it boots.
        let neighbors = Neighbors::alone(Node::new(PeerId(seat.peerid.into()), 0), config.successors);
        Self {
            seat,
            phase: Phase::Away,
            virtual_nodes: VirtualNodes::new(neighbors),
            reported: 0,
            shown: visualization::Shown::default(),
            fingers: Fingers::default(),
            buckets: Buckets::default(),
            refreshed: 0,
            restarted: None,
            has_rejoined: false,
            rpcs: rpc::PendingRpcs::default(),
            lookups: pending_lookups::PendingLookups::default(),
            recursive_lookups: recursive_lookup::RecursiveLookups::default(),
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
        cx.show_requests(&[
            ("lookup apple", "Find the owner of a key"),
            ("stabilize", "Run stabilization now"),
            ("leave", "Leave the ring"),
            ("join", "Join it again"),
        ]);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        // A non-member has no valid routing state, so it ignores requests as if it were down.
        let is_member = self.phase == Phase::Member;
        if cx.config.overlay == Overlay::Kademlia && !matches!(message, Message::Leaving { .. }) {
            self.buckets.hear(self.virtual_nodes.first().me(), Node::new(from, 0), cx.config.kademlia.bucket);
        }
        match message {
            Message::Stabilize { ticket, place } if is_member => self.handle_stabilize(cx, from, ticket, place),
            Message::Lookup { ticket, key } if is_member => self.handle_find(cx, from, ticket, key),
            Message::Ping { ticket } if is_member => cx.send(from, Message::Pong { ticket }),
            Message::RecursiveLookup { ticket, errand } if is_member => self.handle_recursive(cx, from, ticket, errand),
            Message::Notify { place, to } if is_member => self.handle_notify(cx, to, Node::new(from, place)),
            Message::Leaving { place, predecessor, successors } if is_member => {
                self.handle_leaving(cx, Node::new(from, place), predecessor, &successors);
            }
            Message::SuccessorList { ticket, predecessor, successors } => {
                self.handle_response(cx, from, ticket, Response::Neighbors(predecessor, successors));
            }
            Message::LookupResponse { ticket, place, step } => {
                self.handle_response(cx, from, ticket, Response::Step(place, step))
            }
            Message::Pong { ticket } => self.handle_response(cx, from, ticket, Response::Present),
            Message::RecursiveLookupResponse { errand, owners } => self.handle_arrived(cx, from, errand, owners),
            Message::Stabilize { .. }
            | Message::Lookup { .. }
            | Message::Ping { .. }
            | Message::RecursiveLookup { .. }
            | Message::Notify { .. }
            | Message::Leaving { .. } => {}
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Stabilize => self.tick(cx),
            Timer::Late(ticket) => self.handle_rpc_timeout(cx, ticket),
            Timer::Join => self.join(cx),
            Timer::Think => self.start_synthetic_lookup(cx),
            Timer::Overdue(number) => self.retry_recursive(cx, number),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Lookup(key) => self.start_lookup(cx, key, pending_lookups::Purpose::Asked),
            Request::Stabilize => self.stabilize_all(cx),
            Request::Leave => self.leave(cx),
            Request::Join => self.join(cx),
        }
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        if link == Link::Down {
            self.handle_link_down(cx, peer);
        }
    }
}
