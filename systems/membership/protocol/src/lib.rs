//! Group membership and failure detection, reported to the embedding protocol.
//!
//! SWIM (Das, Gupta and Motivala, DSN 2002): once per protocol period a member pings another, in randomized round-robin
//! order. Without an ack it asks other members to ping the target indirectly, and if that fails too it suspects the
//! target. Membership updates are piggybacked on these messages. Neither the load per member nor the time to first
//! detect a crash depends on the group size. A suspected member refutes the suspicion with a higher incarnation number,
//! or is declared failed when the suspicion times out. With Lifeguard (Dadgar, Phillips and Currey, DSN Workshops
//! 2018), a slow member accounts for its own health before it suspects others. Phi accrual ([`phi`]) can replace
//! probing.
//!
//! A member joins through any known contact, receives the contact's full state, and announces when it leaves. Members
//! periodically try to reach failed members and synchronize their full state in pairs, so a partitioned group recovers.
//!
//! The protocol does not tolerate Byzantine members. Messages that no correct member sends are reported and ignored.
//!
//! [`Swim`] runs it standalone, for experiments.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod config;
mod dissemination;
mod heartbeat;
mod join;
mod local_health;
mod member_state;
mod message;
pub mod phi;
mod probe;
mod probe_order;
mod suspicion;
mod swim;
mod table;
mod updates;

use std::collections::BTreeMap;

use rumormill_core::{Context, Instant, PeerId, Protocol};
use serde::{Deserialize, Serialize};

pub use config::{Config, ConfigError, Detector, Lifeguard};
pub use member_state::{MemberState, Status};
pub use message::{Body, MembershipUpdate, Message, PAGE_MAX, PIGGYBACK_MAX};
pub use phi::PhiConfig;
pub use suspicion::SuspicionTime;
pub use swim::{Swim, SwimConfig, TARGET};

use dissemination::DisseminationQueue;
use heartbeat::Heartbeats;
use local_health::Health;
use probe::{Probe, Relays};
use probe_order::ProbeOrder;
use suspicion::Suspicion;
use table::Table;

/// The disk key of the incarnation number.
const KEY: &[u8] = b"incarnation";

const CONTACTS_MAX: usize = 64;

/// Number of periods for which a member counts as new after joining.
const NEW_MEMBER_PERIODS: u32 = 4;

/// Maximum number of full state transfers that a member sends per protocol period. A joiner that gets none retries.
const STATES_PER_PERIOD: u32 = 64;

/// The membership state of one peer.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Membership {
    stage: Stage,
    incarnation: u32,
    /// Incremented at each join and leave, which invalidates earlier periodic timers.
    epoch: u32,
    /// The sequence number of the last ping.
    number: u32,
    table: Table,
    order: ProbeOrder,
    rumors: DisseminationQueue,
    /// One entry for each member that the table lists as suspect.
    suspicions: BTreeMap<PeerId, Suspicion>,
    probe: Option<Probe>,
    relays: Relays,
    health: Health,
    heartbeats: Heartbeats,
    /// The peers to join through, at most [`CONTACTS_MAX`].
    contacts: Vec<PeerId>,
    /// Number of full state transfers sent in the current protocol period.
    states: u32,
    /// Until this time, the member counts as new: it syncs only with its contacts and does not gossip received state.
    fresh_until: Instant,
}

/// The lifecycle stage of a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The member has not been asked to join yet.
    #[default]
    Outside,
    /// The member is waiting for a contact to send its membership table.
    Joining,
    /// The member has joined the group.
    Inside,
    /// The member has left the group.
    Left,
}

/// The timers of a member. Periodic timers carry an epoch number, so that any set before a leave are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Timer {
    /// Start of a protocol period.
    Period(u32),
    /// Timeout of the direct ping with this sequence number.
    Unanswered(u32),
    /// Nack timeout of the indirect ping with this sequence number.
    Relay(u32),
    /// Suspicion timeout.
    Suspicion {
        /// The suspected member.
        peer: PeerId,
        /// The suspected incarnation.
        incarnation: u32,
    },
    /// Check for late heartbeats.
    Watch(u32),
    /// Full state synchronization.
    Sync(u32),
    /// Partition recovery: an attempt to reach a failed member.
    Reconnect(u32),
}

/// A request from the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Joins the group, or rejoins it after a leave.
    Join {
        /// The peers to join through, of which the first 64 are kept. Empty for the first member of a group.
        contacts: Vec<PeerId>,
    },
    /// Leaves the group and announces the departure.
    Leave,
}

/// An event that a member reports to the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// A peer joined or rejoined. A member also reports its own join.
    Joined {
        /// The peer.
        peer: PeerId,
    },
    /// A member is suspected of having failed. It still counts as a member.
    Suspected {
        /// The member.
        peer: PeerId,
    },
    /// A suspected member refuted the suspicion.
    Alive {
        /// The member.
        peer: PeerId,
    },
    /// A member was declared failed and removed from the group.
    Failed {
        /// The former member.
        peer: PeerId,
    },
    /// A member announced that it left. A member also reports its own leave.
    Left {
        /// The former member.
        peer: PeerId,
    },
    /// A peer sent a message that violates the protocol. It was ignored.
    Misbehaved {
        /// The sender.
        peer: PeerId,
        /// A description of the violation.
        why: &'static str,
    },
}

type Cx<'a, 'b> = &'a mut Context<'b, Membership>;

impl Protocol for Membership {
    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Indication = Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        // A new incarnation number overrides whatever others recorded before the restart.
        if let Some(last) = cx.stored(KEY).and_then(|bytes| postcard::from_bytes::<u32>(&bytes).ok()) {
            self.incarnation = last.saturating_add(1);
        }
        self.save_incarnation(cx);
        self.health = Health::new(cx.config.lifeguard.health_max);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        if from == cx.me {
            return;
        }
        if let Err(why) = message.validate() {
            return cx.indicate(Indication::Misbehaved { peer: from, why });
        }
        match self.stage {
            Stage::Outside => return,
            Stage::Left => return self.reply_after_leave(cx, from, message.body),
            Stage::Joining | Stage::Inside => {}
        }
        if let Some(incarnation) = message.incarnation {
            self.handle_update(cx, from, MembershipUpdate::new(from, MemberState::alive(incarnation)));
        }
        match message.body {
            Body::State { .. } => self.handle_state_update(cx, from, message.updates),
            _ => {
                for update in message.updates {
                    self.handle_update(cx, from, update);
                }
            }
        }
        match message.body {
            Body::Ping { number } => self.send(cx, from, Body::Ack { number, of: cx.me }),
            Body::Ack { number, of } => self.on_ack(cx, from, number, of),
            Body::PingReq { number, target } => self.relay(cx, from, number, target),
            Body::Nack { number } => self.on_nack(from, number),
            Body::Join => self.send_state(cx, from, true),
            Body::State { wants } => self.on_state_page(cx, from, wants),
            Body::Heartbeat { again } => self.heartbeat(cx, from, again),
            Body::Gossip => {}
        }
        // Heartbeats, acks and nacks get no reply that could carry an update. If their sender is listed as failed or
        // left, send it a separate message so that it can refute the claim.
        let is_silent = matches!(message.body, Body::Heartbeat { .. } | Body::Ack { .. } | Body::Nack { .. });
        if is_silent && self.table.get(from).is_some_and(|state| !state.status.is_live()) {
            self.send(cx, from, Body::Gossip);
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Period(epoch) if epoch == self.epoch => self.period(cx),
            Timer::Watch(epoch) if epoch == self.epoch => self.check_heartbeats(cx),
            Timer::Sync(epoch) if epoch == self.epoch => self.sync(cx),
            Timer::Reconnect(epoch) if epoch == self.epoch => self.reconnect(cx),
            Timer::Period(_) | Timer::Watch(_) | Timer::Sync(_) | Timer::Reconnect(_) => {}
            Timer::Unanswered(number) => self.on_ping_timeout(cx, number),
            Timer::Relay(number) => self.on_nack_timeout(cx, number),
            Timer::Suspicion { peer, incarnation } => self.on_suspicion_timeout(cx, peer, incarnation),
        }
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        match request {
            Request::Join { contacts } => self.join(cx, contacts),
            Request::Leave => self.leave(cx),
        }
    }
}

impl Membership {
    /// Returns this peer's lifecycle stage.
    #[must_use]
    pub fn stage(&self) -> Stage {
        self.stage
    }

    /// Returns this peer's incarnation number.
    #[must_use]
    pub fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// Returns the other known members, including suspected ones, in ascending order.
    pub fn members(&self) -> impl Iterator<Item = PeerId> {
        self.table.members()
    }

    /// Returns the number of other known members, including suspected ones.
    #[must_use]
    pub fn count(&self) -> usize {
        self.table.live()
    }

    /// Returns whether another peer is a known member, suspected or not.
    #[must_use]
    pub fn is_alive(&self, peer: PeerId) -> bool {
        self.table.is_live(peer)
    }

    /// The known state of another peer, or `None` if the peer is unknown or was forgotten.
    #[must_use]
    pub fn member_state(&self, peer: PeerId) -> Option<MemberState> {
        self.table.get(peer)
    }

    /// Returns the suspected members in ascending order.
    pub fn suspects(&self) -> impl Iterator<Item = PeerId> {
        self.suspicions.keys().copied()
    }

    /// Returns Lifeguard's local health score, from 0 (healthy) to [`Lifeguard::health_max`].
    #[must_use]
    pub fn health(&self) -> u32 {
        self.health.score()
    }

    fn is_active(&self) -> bool {
        matches!(self.stage, Stage::Joining | Stage::Inside)
    }

    /// Returns the group size, including this member.
    fn group(&self) -> usize {
        self.table.live() + 1
    }

    /// Sends a message with piggybacked updates.
    fn send(&mut self, cx: Cx<'_, '_>, to: PeerId, body: Body) {
        let updates = self.piggyback(cx, to);
        self.send_with(cx, to, body, updates);
    }

    fn send_with(&self, cx: Cx<'_, '_>, to: PeerId, body: Body, updates: Vec<MembershipUpdate>) {
        let incarnation = self.is_active().then_some(self.incarnation);
        cx.send(to, Message { incarnation, body, updates });
    }

    /// Returns the next ping's sequence number, which wraps around.
    fn next_number(&mut self) -> u32 {
        self.number = self.number.wrapping_add(1);
        self.number
    }

    fn save_incarnation(&self, cx: Cx<'_, '_>) {
        // Encoding an integer cannot fail.
        let bytes = postcard::to_vec(&self.incarnation).unwrap_or_default();
        cx.persist(KEY, &bytes);
    }
}

#[cfg(debug_assertions)]
rumormill_core::compile_adapters!(Swim);

#[cfg(test)]
mod tests;
