//! SWIM's failure detector: one direct ping per protocol period, then indirect pings (ping-req) if it times out.

use std::collections::BTreeMap;

use rumormill_core::{Duration, Instant, PeerId};
use serde::Serialize;
use smallvec::SmallVec;

use super::local_health::HealthEvent;
use super::{Body, Config, Cx, Detector, Indication, Membership, Stage, Timer};

/// Maximum number of pending pings on behalf of other members. The oldest is dropped first.
const RELAYS_MAX: usize = 256;

/// Number of contacts to which a joining member repeats its request in each period.
const JOIN_FANOUT: usize = 2;

/// The current protocol period's probe, which is kept until it is acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Probe {
    number: u32,
    target: PeerId,
    /// The members that were sent a ping-req. At most [`Config::indirect`].
    asked: SmallVec<PeerId, 4>,
    /// The members in `asked` that responded with a nack.
    nacks: SmallVec<PeerId, 4>,
}

/// Pending pings on behalf of other members, by sequence number. At most [`RELAYS_MAX`].
pub(super) type Relays = BTreeMap<u32, Relay>;

/// An indirect ping that this member sent in response to another member's ping-req.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Relay {
    /// The sender of the ping-req.
    origin: PeerId,
    /// The sequence number of the ping-req.
    number: u32,
    target: PeerId,
    since: Instant,
}

impl Membership {
    /// Ends a protocol period and starts the next.
    pub(super) fn period(&mut self, cx: Cx<'_, '_>) {
        self.finish_probe(cx);
        self.states = 0;
        let period = self.health.stretch(cx.config.period);
        self.relays.retain(|_, relay| cx.now.since(relay.since) < period);
        self.table.forget_before(Instant::ZERO + cx.now.since(Instant::ZERO + cx.config.remember));
        if self.stage == Stage::Joining {
            self.request_join(cx, JOIN_FANOUT);
        }
        match cx.config.detector {
            Detector::Probes => self.probe_next(cx),
            Detector::Heartbeats { watchers, .. } => self.send_heartbeats(cx, watchers),
        }
        cx.set_timer(period, Timer::Period(self.epoch));
    }

    fn probe_next(&mut self, cx: Cx<'_, '_>) {
        let Some(target) = self.order.next(&mut cx.rng) else { return };
        let number = self.next_number();
        self.probe = Some(Probe { number, target, asked: SmallVec::new(), nacks: SmallVec::new() });
        self.send(cx, target, Body::Ping { number });
        cx.set_timer(self.health.stretch(cx.config.ping_timeout), Timer::Unanswered(number));
    }

    /// Handles the timeout of a direct ping by sending ping-reqs.
    pub(super) fn on_ping_timeout(&mut self, cx: Cx<'_, '_>, number: u32) {
        let Some(probe) = self.probe.as_mut().filter(|probe| probe.number == number) else { return };
        let target = probe.target;
        // Sample one extra member, because the sample may include the target.
        let drawn = cx.rng.sample(self.order.all(), cx.config.indirect + 1);
        probe.asked = drawn.into_iter().filter(|peer| *peer != target).take(cx.config.indirect).collect();
        for relay in probe.asked.clone() {
            self.send(cx, relay, Body::PingReq { number, target });
        }
    }

    /// Handles an ack: completes this member's own probe, or relays the ack to the sender of a ping-req.
    pub(super) fn on_ack(&mut self, cx: Cx<'_, '_>, from: PeerId, number: u32, of: PeerId) {
        let is_answer =
            |probe: &Probe| probe.number == number && probe.target == of && (from == of || probe.asked.contains(&from));
        if self.probe.as_ref().is_some_and(is_answer) {
            self.probe = None;
            return self.health.note(HealthEvent::Answered);
        }
        let relay = self.relays.get(&number).copied().filter(|relay| relay.target == of && from == of);
        if let Some(relay) = relay {
            self.relays.remove(&number);
            self.send(cx, relay.origin, Body::Ack { number: relay.number, of });
        }
    }

    /// Handles a nack: its sender is alive, but has no ack from the target.
    pub(super) fn on_nack(&mut self, from: PeerId, number: u32) {
        let Some(probe) = self.probe.as_mut().filter(|probe| probe.number == number) else { return };
        if probe.asked.contains(&from) && !probe.nacks.contains(&from) {
            probe.nacks.push(from);
        }
    }

    /// Ends the period's probe, and suspects the target if no ack has arrived.
    fn finish_probe(&mut self, cx: Cx<'_, '_>) {
        let Some(probe) = self.probe.take() else { return };
        self.health.note(HealthEvent::Unanswered);
        if cx.config.has_nacks() {
            self.health.note(HealthEvent::MissedNacks((probe.asked.len() - probe.nacks.len()) as u32));
        }
        self.suspect_unresponsive(cx, probe.target);
    }

    /// Handles a ping-req.
    pub(super) fn relay(&mut self, cx: Cx<'_, '_>, origin: PeerId, number: u32, target: PeerId) {
        if target == origin {
            return cx.indicate(Indication::Misbehaved { peer: origin, why: "a ping-req whose target is its sender" });
        }
        if target == cx.me {
            return self.send(cx, origin, Body::Ack { number, of: cx.me });
        }
        // A ping-req must not make this member send to an unknown peer.
        if self.table.get(target).is_none() {
            if cx.config.has_nacks() {
                self.send(cx, origin, Body::Nack { number });
            }
            return;
        }
        if self.relays.len() == RELAYS_MAX {
            self.relays.pop_first();
        }
        let own = self.next_number();
        self.relays.insert(own, Relay { origin, number, target, since: cx.now });
        self.send(cx, target, Body::Ping { number: own });
        if cx.config.has_nacks() {
            cx.set_timer(nack_after(cx.config), Timer::Relay(own));
        }
    }

    /// Sends a nack for an indirect ping that is still unanswered. A late ack is forwarded anyway.
    pub(super) fn on_nack_timeout(&mut self, cx: Cx<'_, '_>, number: u32) {
        if let Some(relay) = self.relays.get(&number).copied().filter(|_| self.is_active()) {
            self.send(cx, relay.origin, Body::Nack { number: relay.number });
        }
    }
}

/// Returns the nack timeout. As in Lifeguard it is 80 % of the ping timeout, so that the nack arrives before even the
/// shortest period ends.
fn nack_after(config: &Config) -> Duration {
    config.ping_timeout * 4 / 5
}
