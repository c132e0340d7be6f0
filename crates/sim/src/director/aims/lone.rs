//! A *lone fault* is the only one of its run. It needs a cluster that is otherwise healthy for long: to fail over, to get
//! far ahead of one server, or to write old files. Among independent faults that is rare.

use std::ops::Range;

use rumormill_core::Rng;
use rumormill_core::plan::{FaultKind, Tactic};
use serde::{Deserialize, Serialize};

use super::{Aims, Bridge, Targets, may_crash};
use crate::director::campaign::{Aim, Campaign};
use crate::director::outage::{Outage, SERVERS_MIN};
use crate::director::swarm::{Action, Injection};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Lone {
    /// A server pauses for long.
    Pause,
    /// A server is down for long, and crashes again and again while it catches up.
    Outage,
    /// A server restarts late, and finds its files damaged.
    Damage,
    /// A server is the [bridge](super::bridge) of a partition, and reboots again and again right after it has sent.
    Bridge,
}

impl Lone {
    pub(crate) const ALL: [Self; 4] = [Self::Pause, Self::Outage, Self::Damage, Self::Bridge];
}

impl Targets {
    pub(in crate::director) fn allows(&self, lone: Lone, kinds: &[FaultKind]) -> bool {
        match lone {
            Lone::Pause => self.uses(Tactic::LonePause) && kinds.contains(&FaultKind::Pause) && self.victims.len() > 1,
            Lone::Outage => self.uses(Tactic::LoneOutage) && may_crash(kinds) && self.victims.len() >= SERVERS_MIN,
            Lone::Bridge => {
                let has_kinds = may_crash(kinds) && kinds.contains(&FaultKind::Partition);
                self.uses(Tactic::LoneBridge) && has_kinds && self.victims.len() >= SERVERS_MIN
            }
            Lone::Damage => {
                self.uses(Tactic::LoneDamage)
                    && self.uses(Tactic::Damage)
                    && may_crash(kinds)
                    && !self.fragile.is_empty()
            }
        }
    }
}

impl Aims {
    pub(in crate::director) fn plan_lone_outage(&mut self, rng: &mut Rng, window: &Range<u64>) {
        if let Some(outage) = Outage::draw_lone(rng, &self.victims, window) {
            self.plan_outage(rng, outage);
        }
    }

    pub(in crate::director) fn plan_lone_bridge(&mut self, rng: &mut Rng, window: &Range<u64>) {
        let Some(&server) = rng.choose(&self.victims) else { return };
        // The nemesis varies a length by half, and ends it with its window.
        self.planned.push((window.start, Injection { action: Action::Bridge, length: 2 * self.duration }, server));
        self.bridge = Some(Bridge::draw(rng, server));
    }

    /// Most files are opened only at a start. By the second half of a run, they have data that no log repeats.
    pub(in crate::director) fn plan_lone_damage(&mut self, rng: &mut Rng, window: &Range<u64>) {
        let Some(&server) = rng.choose(&self.fragile) else { return };
        let span = window.end - window.start;
        let at = window.start + span / 2 + rng.below(span.div_ceil(3));
        self.planned.push((at, Injection::REBOOT, server));
        self.campaigns.push(Campaign::draw(rng, Aim::Damage, vec![server], &(at..window.end), self.duration));
    }
}
