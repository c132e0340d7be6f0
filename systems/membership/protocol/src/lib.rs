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
mod deprecated;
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
pub use deprecated::*;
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

/// Where the incarnation is on disk.
const KEY: &[u8] = b"incarnation";

/// Peers to join through that are remembered.
const CONTACTS_MAX: usize = 64;

/// A member is a newcomer for so many periods.
const FRESH_PERIODS: u32 = 4;

/// Full states that a member sends in one period, at most. Whoever gets none asks again.
const STATES_PER_PERIOD: u32 = 64;

/// One member.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Membership {
    stage: Stage,
    incarnation: u32,
    /// Timers of earlier stages have lower ones.
    epoch: u32,
    /// The number of the last ping.
    number: u32,
    table: Table,
    order: ProbeOrder,
    rumors: DisseminationQueue,
    /// Of every member that is suspect in the table.
    suspicions: BTreeMap<PeerId, Suspicion>,
    probe: Option<Probe>,
    relays: Relays,
    health: Health,
    heartbeats: Heartbeats,
    /// Through whom it joined. At most [`CONTACTS_MAX`].
    contacts: Vec<PeerId>,
    /// Full states sent in this period.
    states: u32,
    /// Until then it is a newcomer, who has most to hear from its contacts and nothing to tell.
    fresh_until: Instant,
}

/// How far a member is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// It was not yet asked to join.
    #[default]
    Outside,
    /// It asks others what they know.
    Joining,
    /// It is a member.
    Inside,
    /// It left.
    Left,
}

/// What a timer hands back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Timer {
    /// A protocol period begins.
    Period(u32),
    /// The ping of this number should have been answered.
    Unanswered(u32),
    /// A ping of this number for somebody else should have been answered.
    Relay(u32),
    /// A suspicion may have had its time.
    Suspicion {
        /// Of this peer.
        peer: PeerId,
        /// In this incarnation.
        incarnation: u32,
    },
    /// Are there heartbeats that did not come?
    Watch(u32),
    /// Exchange all that is known with some member.
    Sync(u32),
    /// Look for somebody who failed.
    Reconnect(u32),
}

/// What the layer above may ask of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Join, also again after leaving.
    Join {
        /// Through any of these; the first 64 of them are remembered. Who founds a group knows nobody.
        contacts: Vec<PeerId>,
    },
    /// Leave, and say so.
    Leave,
}

/// What a member reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// A peer is a member from now on, for the first time or again. This peer itself: it has joined.
    Joined {
        /// Who.
        peer: PeerId,
    },
    /// A member does not answer somebody. It still counts as one.
    Suspected {
        /// Who.
        peer: PeerId,
    },
    /// A member that was suspected is up after all.
    Alive {
        /// Who.
        peer: PeerId,
    },
    /// A member did not refute a suspicion: it is none any more.
    Failed {
        /// Who.
        peer: PeerId,
    },
    /// A member said that it leaves. This peer itself: it has left.
    Left {
        /// Who.
        peer: PeerId,
    },
    /// A peer sent something that no correct peer sends; it was ignored.
    Misbehaved {
        /// Who sent it.
        peer: PeerId,
        /// What was wrong.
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
        // Whoever knew it in its last life must hear that this is another one.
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
        if let Err(why) = message.is_sound() {
            return cx.indicate(Indication::Misbehaved { peer: from, why });
        }
        match self.stage {
            Stage::Outside => return,
            Stage::Left => return self.reply_after_leave(cx, from, message.body),
            Stage::Joining | Stage::Inside => {}
        }
        if let Some(incarnation) = message.incarnation {
            self.hear(cx, from, MembershipUpdate::new(from, MemberState::alive(incarnation)));
        }
        match message.body {
            Body::State { .. } => self.handle_state_update(cx, from, message.rumors),
            _ => message.rumors.into_iter().for_each(|rumor| self.hear(cx, from, rumor)),
        }
        match message.body {
            Body::Ping { number } => self.send(cx, from, Body::Ack { number, of: cx.me }),
            Body::Ack { number, of } => self.acknowledged(cx, from, number, of),
            Body::PingReq { number, target } => self.relay(cx, from, number, target),
            Body::Nack { number } => self.no_answer_elsewhere(from, number),
            Body::Join => self.send_state(cx, from, true),
            Body::State { wants } => self.synchronized(cx, from, wants),
            Body::Heartbeat { again } => self.heartbeat(cx, from, again),
            Body::Gossip => {}
        }
        // Pings and joins are answered, and the answers say so too.
        let is_silent = matches!(message.body, Body::Heartbeat { .. } | Body::Ack { .. } | Body::Nack { .. });
        if is_silent && self.table.get(from).is_some_and(|standing| !standing.status.is_live()) {
            self.send(cx, from, Body::Gossip);
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Period(epoch) if epoch == self.epoch => self.period(cx),
            Timer::Watch(epoch) if epoch == self.epoch => self.watch(cx),
            Timer::Sync(epoch) if epoch == self.epoch => self.sync(cx),
            Timer::Reconnect(epoch) if epoch == self.epoch => self.reconnect(cx),
            Timer::Period(_) | Timer::Watch(_) | Timer::Sync(_) | Timer::Reconnect(_) => {}
            Timer::Unanswered(number) => self.unanswered(cx, number),
            Timer::Relay(number) => self.relay_unanswered(cx, number),
            Timer::Suspicion { peer, incarnation } => self.suspicion_over(cx, peer, incarnation),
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
    /// How far this peer is.
    #[must_use]
    pub fn stage(&self) -> Stage {
        self.stage
    }

    /// Its own incarnation.
    #[must_use]
    pub fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// The other members as far as it knows, suspected ones too, ascending.
    pub fn members(&self) -> impl Iterator<Item = PeerId> {
        self.table.members()
    }

    /// How many these are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.table.live()
    }

    /// Is another peer a member as far as it knows, suspected or not?
    #[must_use]
    pub fn is_alive(&self, peer: PeerId) -> bool {
        self.table.is_live(peer)
    }

    /// The known state of another peer, or `None` if the peer is unknown or was forgotten.
    #[must_use]
    pub fn member_state(&self, peer: PeerId) -> Option<MemberState> {
        self.table.get(peer)
    }

    /// The members that are suspected, ascending.
    pub fn suspects(&self) -> impl Iterator<Item = PeerId> {
        self.suspicions.keys().copied()
    }

    /// Lifeguard's local health score: 0 when all is well, up to [`Lifeguard::health_max`].
    #[must_use]
    pub fn health(&self) -> u32 {
        self.health.score()
    }

    /// Does it take part, or try to?
    fn is_active(&self) -> bool {
        matches!(self.stage, Stage::Joining | Stage::Inside)
    }

    /// All members with this one.
    fn group(&self) -> usize {
        self.table.live() + 1
    }

    /// Sends something, with news on it.
    fn send(&mut self, cx: Cx<'_, '_>, to: PeerId, body: Body) {
        let rumors = self.piggyback(cx, to);
        self.send_with(cx, to, body, rumors);
    }

    fn send_with(&self, cx: Cx<'_, '_>, to: PeerId, body: Body, rumors: Vec<MembershipUpdate>) {
        let incarnation = self.is_active().then_some(self.incarnation);
        cx.send(to, Message { incarnation, body, rumors });
    }

    /// The number of the next ping. After four thousand million they begin again.
    fn next_number(&mut self) -> u32 {
        self.number = self.number.wrapping_add(1);
        self.number
    }

    fn save_incarnation(&self, cx: Cx<'_, '_>) {
        // A number is always written.
        let bytes = postcard::to_stdvec(&self.incarnation).unwrap_or_default();
        cx.persist(KEY, &bytes);
    }
}

#[cfg(test)]
mod tests;
