//! A *bridge* is the only server that both halves of a cluster can reach, as in Jepsen's partition of that name.
//!
//! The halves' quorums then intersect in it alone, so nobody else makes up for a vote or a promise that it forgets.

use rumormill_core::Rng;
use rumormill_core::facts::Site;
use rumormill_core::plan::SiteKind::{BeforeSync, Metadata, Send, Write};
use rumormill_core::plan::SiteSet;

use crate::draws::pick;

/// Each start of a large server costs as much as many calls.
const REBOOTS_MAX: u32 = 24;

/// The share of hasty sends after which it reboots. It must also live long enough to contradict itself.
const HASTY_CHANCE: f64 = 0.6;

/// The share of other sends after which it reboots. A run picks one.
const SEND_CHANCES: [f64; 3] = [0.01, 0.05, 0.2];

#[derive(Clone)]
pub(super) struct Bridge {
    server: u32,
    /// The share of all sends after which it reboots. A server may store a vote much later, or never.
    chance: f64,
    /// The time of its last send, until a file changes.
    sent_at: Option<u64>,
    last_reboot: Option<u64>,
    reboots_left: u32,
    rng: Rng,
}

impl Bridge {
    pub(super) fn draw(rng: &mut Rng, server: u32) -> Self {
        let chance = pick(rng, SEND_CHANCES);
        Self {
            server,
            chance,
            sent_at: None,
            last_reboot: None,
            reboots_left: REBOOTS_MAX,
            rng: Rng::new(rng.next_u64()),
        }
    }

    pub(super) fn watched(&self, peer: u32) -> Option<SiteSet> {
        (peer == self.server && self.reboots_left > 0)
            .then(|| SiteSet::new(&[Send, Write, Metadata, BeforeSync], u64::MAX))
    }

    pub(super) fn reboots_after(&mut self, time: u64, peer: u32, site: &Site) -> bool {
        if self.last_reboot == Some(time) || !self.watched(peer).is_some_and(|sites| sites.contains(site)) {
            return false;
        }
        let reboots = if site.kind() == Send {
            self.sent_at = Some(time);
            self.rng.chance(self.chance)
        } else {
            self.sent_at.take() == Some(time) && self.rng.chance(HASTY_CHANCE)
        };
        if reboots {
            self.reboots_left -= 1;
            self.last_reboot = Some(time);
        }
        reboots
    }
}

#[test]
fn a_bridge_prefers_the_sends_that_a_write_follows() {
    let reboots = |sites: [&str; 2]| {
        let reboots_with = |&seed: &u64| {
            let mut bridge = Bridge::draw(&mut Rng::new(seed), 1);
            sites.iter().any(|site| bridge.reboots_after(1, 1, &Site::parse(site).unwrap()))
        };
        (0..200).filter(reboots_with).count()
    };
    let send = "after send to port 7000";
    let write = "after write /host/vote";
    assert!(reboots([send, write]) > 3 * reboots([write, send]));
}
