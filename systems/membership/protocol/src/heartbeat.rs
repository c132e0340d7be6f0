//! The alternative failure detector: heartbeats, with timeouts set by phi accrual.
//!
//! Members form a ring ordered by id, and each sends heartbeats to its next few successors, so the load per member is
//! constant, as with probing. Views of the ring differ briefly after a join or leave. A new monitor therefore allows a
//! grace period in which the sender can learn that it should send heartbeats.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::{Duration, Instant, PeerId};
use serde::Serialize;

use super::phi::{Arrivals, PhiConfig};
use super::{Body, Config, Cx, Detector, Membership, Timer};

/// Number of checks for late heartbeats per protocol period.
const CHECKS_PER_PERIOD: u32 = 4;

#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub(super) struct Heartbeats {
    /// The successors that expect this member's heartbeats.
    #[serde(rename = "watchers")]
    monitors: BTreeSet<PeerId>,
    /// The heartbeat history of each monitored predecessor.
    arrivals: BTreeMap<PeerId, Arrivals>,
}

impl Heartbeats {
    pub(super) fn forget(&mut self, peer: PeerId) {
        self.monitors.remove(&peer);
        self.arrivals.remove(&peer);
    }
}

impl Membership {
    /// Sends heartbeats to this member's successors, and a final one to each former successor.
    pub(super) fn send_heartbeats(&mut self, cx: Cx<'_, '_>, watchers: usize) {
        let next: BTreeSet<PeerId> = self.table.after(cx.me).take(watchers).collect();
        let before = std::mem::replace(&mut self.heartbeats.monitors, next.clone());
        for peer in before.difference(&next) {
            self.send(cx, *peer, Body::Heartbeat { again: false });
        }
        for peer in next {
            self.send(cx, peer, Body::Heartbeat { again: true });
        }
        // Heartbeats alone would spread updates around the ring in linear time, so also gossip to a random member.
        if let Some(peer) = cx.rng.choose(self.order.all()).copied() {
            self.send(cx, peer, Body::Gossip);
        }
    }

    /// Records a heartbeat from a monitored peer. If `again` is false, resets its history and starts a grace period.
    pub(super) fn heartbeat(&mut self, cx: Cx<'_, '_>, from: PeerId, again: bool) {
        let Detector::Heartbeats { phi, .. } = cx.config.detector else { return };
        let grace = self.grace(cx.config);
        let Some(arrivals) = self.heartbeats.arrivals.get_mut(&from) else { return };
        if again { arrivals.beat(cx.now, &phi) } else { *arrivals = Arrivals::new(cx.now + grace, cx.config.period) }
    }

    /// Updates the set of monitored predecessors, and suspects those whose heartbeats are late.
    pub(super) fn check_heartbeats(&mut self, cx: Cx<'_, '_>) {
        let Detector::Heartbeats { watchers, phi } = cx.config.detector else { return };
        let expected: BTreeSet<PeerId> = self.table.before(cx.me).take(watchers).collect();
        self.heartbeats.arrivals.retain(|peer, _| expected.contains(peer));
        let first = cx.now + self.grace(cx.config);
        for peer in expected {
            if self.suspicions.contains_key(&peer) {
                continue;
            }
            let arrivals = self.heartbeats.arrivals.entry(peer);
            if is_late(arrivals.or_insert_with(|| Arrivals::new(first, cx.config.period)), cx.now, &phi) {
                self.suspect_unresponsive(cx, peer);
            }
        }
        self.schedule_heartbeat_check(cx);
    }

    pub(super) fn schedule_heartbeat_check(&self, cx: Cx<'_, '_>) {
        cx.set_timer(cx.config.period / CHECKS_PER_PERIOD, Timer::Watch(self.epoch));
    }

    /// Returns the grace period before heartbeats are due. It equals the dissemination time, 2·log2(N + 1) periods.
    fn grace(&self, config: &Config) -> Duration {
        config.period * 2 * (config.times(self.group()) / config.retransmit_multiplier)
    }
}

fn is_late(arrivals: &Arrivals, now: Instant, phi: &PhiConfig) -> bool {
    arrivals.is_suspect(now, phi)
}
