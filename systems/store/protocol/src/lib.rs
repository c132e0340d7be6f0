//! The gossip store: lazy replication with causal, forced and immediate updates.
//!
//! Ladin, Liskov, Shrira and Ghemawat, "Providing High Availability Using Lazy Replication", ACM TOCS 10(4), 1992.
//! Replicas answer calls locally and propagate updates later by gossip. A front end keeps a label for each session: a
//! vector clock ([`Timestamp`]) of the updates that the session has seen. Every update or query carries the label as
//! its dependencies, and every answer is merged into it. A session therefore never sees an effect without its cause,
//! whichever replica it calls.
//!
//! An [`HlcTimestamp`] orders concurrent writes. Forced updates, immediate calls and membership changes go through a
//! Raft consensus group ([`LogCommand`]); immediate calls also need a barrier across all members.
//!
//! Debug assertions state the invariants of a single peer. They hold for any message, any disk and any injected bug.
//!
//! The replicated state is any [`Application`]. Peers 1 to `replicas` are replicas, and the next ones are front ends.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod admin;
mod application;
pub mod apps;
mod call;
mod client_history;
mod config;
mod encoded_record;
mod execution_history;
mod front;
mod hlc;
mod launch;
mod log_command;
mod message;
mod parameters;
mod properties;
mod replica;
mod request;
mod retired_incarnations;
mod session_map;
mod snapshot;
mod token;
mod vector_clock;

use rumormill_core::{Context, Link, PeerId, Protocol, Seat};
use serde::Serialize;

pub use admin::{AdminCommand, Role, Status};
pub use application::{Application, Changed, Op, OpOf, Operation, PartError, Workload};
pub use call::{Ack, CallId, Order, SessionId};
pub use config::{Config, InjectedBug, Load};
pub use encoded_record::Packed;
pub use execution_history::{Executed, ExecutionHistory};
pub use front::membership_changes::{Change, Verb};
pub use front::{End, Entry, FrontEnd};
pub use hlc::HlcTimestamp;
pub use log_command::{BarrierId, BarrierResult, LogCommand, Ordered};
pub use message::{
    Call, Calls, ClientMigration, Gossip, MAX_MESSAGE_BYTES, MAX_OPERATION_BYTES, Message, Record, Refusal, Replicas,
    Replies, Reply,
};
pub use parameters::consensus_config;
pub use replica::{Replica, SnapshotMetadata, restored_disk};
pub use request::{Answered, ClientCall, Failure, Indication, Request, Service};
pub use retired_incarnations::RetiredIncarnation;
pub use snapshot::{Content, Head, Place, SnapshotChunk};
pub use token::{MAX_TOKEN_BYTES, Token, TokenError};
pub use vector_clock::{MAX_SLOTS, Slot, Timestamp};

/// A peer of a store: a replica or a front end.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub enum Store<A: Application> {
    /// Holds the state and executes calls.
    Replica(Box<Replica<A>>),
    /// Issues calls on behalf of clients.
    FrontEnd(Box<FrontEnd<A>>),
}

/// A timer of either role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// A replica's timer.
    Replica(replica::Timer),
    /// A front end's timer.
    FrontEnd(front::Timer),
}

impl<A: Application> Store<A> {
    /// Creates a replica or a front end, depending on `seat.peerid`. The peer has not booted yet.
    #[must_use]
    pub fn new(config: &Config, seat: Seat) -> Self {
        let is_front_end = (config.replicas + 1..=config.replicas + config.front_ends).contains(&seat.peerid);
        if is_front_end {
            Self::FrontEnd(Box::new(FrontEnd::new(config, seat)))
        } else {
            Self::Replica(Box::new(Replica::new(config, seat)))
        }
    }
}

// A generic function that is never inlined is compiled only by the first crate that uses it, even in a build for speed. So
// the servers reuse the handlers of the simulation.
impl<A: Application> Protocol for Store<A> {
    type Config = Config;
    type Message = Message<A>;
    type Timer = Timer;
    type Request = Request<A>;
    type Indication = Indication<A>;

    #[inline(never)]
    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.refuse_bug_on_server(cx.config.flaw);
        let (role, requests) = match self {
            Self::Replica(_) => ("replica", launch::REPLICA_REQUESTS),
            Self::FrontEnd(_) => ("front end", A::REQUESTS),
        };
        cx.show_view(rumormill_core::view::View::Replicas);
        cx.show_role(role, "");
        cx.show_requests(requests);
        match self {
            Self::Replica(replica) => replica.on_start(cx),
            Self::FrontEnd(front) => front.on_start(cx),
        }
    }

    #[inline(never)]
    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message<A>) {
        match (self, message) {
            (Self::Replica(replica), Message::Calls(calls)) => replica.on_calls(cx, from, calls),
            (Self::Replica(replica), Message::Manage { ticket, errand }) => replica.on_manage(cx, from, ticket, errand),
            (Self::Replica(replica), _) if replica.service() == Service::Isolated => {}
            (Self::Replica(replica), Message::Gossip(gossip)) => replica.on_gossip(cx, from, *gossip),
            (Self::Replica(replica), Message::Pull { have }) => replica.on_pull(cx, from, &have),
            (Self::Replica(replica), Message::RequestSnapshotChunk { from: line, snapshot, place }) => {
                replica.on_chunk_request(cx, from, (line, snapshot), &place);
            }
            (Self::Replica(replica), Message::SnapshotChunk(chunk)) => replica.on_chunk(cx, from, chunk),
            (Self::Replica(replica), Message::Consensus(message)) => replica.on_consensus_message(cx, from, *message),
            (Self::Replica(replica), Message::BeginBarrier(round)) => replica.on_stop(cx, from, round),
            (Self::Replica(replica), Message::BarrierAck { barrier, incarnation, held, time }) => {
                replica.on_stopped(cx, from, barrier, replica::StopReport { slot: incarnation, held, time });
            }
            (Self::Replica(replica), Message::Dismissed { version }) => replica.on_dismissed(cx, from, version),
            (Self::Replica(replica), Message::Lease { at, is_answer }) => replica.on_alive(cx, from, at, is_answer),
            (Self::Replica(replica), Message::Behind) => replica.on_behind(cx, from),
            // A replica that wants to join sends its request to every peer, including front ends.
            (Self::FrontEnd(_), Message::Consensus(_)) => {}
            (Self::FrontEnd(front), Message::AdminResponse { ticket, result, status }) => {
                if front.on_admin_response(cx, (from, ticket), result, &status) {
                    return;
                }
                cx.indicate(Indication::AdminResponse { ticket, result, status });
            }
            (Self::FrontEnd(front), Message::Replies(replies)) => front.on_replies(cx, from, replies),
            (Self::FrontEnd(front), Message::ClientMigration(roam)) => front.on_migration(cx, from, roam),
            (Self::FrontEnd(front), Message::Arrived { client, moves }) => front.on_arrived(cx, client, moves),
            _ => cx.indicate(Indication::Misbehaved { peer: from, why: "a message for another role" }),
        }
    }

    #[inline(never)]
    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match (self, timer) {
            (Self::Replica(replica), Timer::Replica(timer)) => replica.on_timer(cx, timer),
            (Self::FrontEnd(front), Timer::FrontEnd(timer)) => front.on_timer(cx, timer),
            _ => {}
        }
    }

    #[inline(never)]
    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request<A>) {
        match self {
            Self::Replica(replica) => replica.on_request(cx, request),
            Self::FrontEnd(front) => front.on_request(cx, request),
        }
    }

    #[inline(never)]
    fn on_stop(&mut self, cx: &mut Context<'_, Self>) {
        if let Self::Replica(replica) = self {
            replica.on_shutdown(cx);
        }
    }

    #[inline(never)]
    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        if let (Self::FrontEnd(front), Link::Down) = (self, link) {
            front.on_lost(cx, peer);
        }
    }
}

/// Returns the ids of the peers numbered 1 to `count`. Relies on every peer being a neighbor of all others.
fn numbers<P: Protocol>(cx: &Context<'_, P>, seat: Seat, count: u32) -> Vec<PeerId> {
    let mut all = cx.neighbors.to_vec();
    let place = (seat.peerid as usize).saturating_sub(1).min(all.len());
    all.insert(place, cx.me);
    all.truncate(count as usize);
    all
}

#[cfg(debug_assertions)]
rumormill_core::compile_adapters!(Store<apps::Bundle>, Store<apps::KeyValue>);
