//! Draws an *outage*: one server of a cluster is away for about half of a nemesis's time, and returns before its end.
//!
//! Independent crashes are mostly over before a failure detector notices them. An outage leads to a failover, and then
//! to a transfer of state, while the nemesis can still strike.

use std::ops::Range;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::plan::FaultKind;

use super::swarm::{Action, Injection};
use crate::draws::pick;

/// The probabilities of the draws in this file.
mod odds {
    /// The other servers reboot during an outage.
    pub const OTHERS_REBOOT: f64 = 0.5;
    /// The server crashes again while it catches up.
    pub const CRASH_IN_RECOVERY: f64 = 0.7;
    /// The other servers reboot during a lone outage.
    pub const OTHERS_REBOOT_IN_LONE: f64 = 0.7;
    /// An absent server is paused, and not cut off.
    pub const PAUSE: f64 = 0.7;
}

/// The smallest cluster that has a majority without one of its servers.
pub(super) const SERVERS_MIN: usize = 3;

/// The share of runs that have an outage.
const CHANCE: f64 = 0.4;

pub(super) struct Outage {
    pub(super) server: u32,
    pub(super) from: u64,
    /// Its crash and the reboots of other servers, each with its time and target.
    pub(super) crashes: Vec<(u64, Injection, u32)>,
    /// Whether the server goes down again and again while it recovers and catches up.
    pub(super) crashes_in_recovery: bool,
}

impl Outage {
    pub(super) fn draw(seed: u64, servers: &[u32], window: &Range<u64>) -> Option<Self> {
        let rng = &mut Rng::new(hash(&("outage", seed)));
        if servers.len() < SERVERS_MIN || window.is_empty() || !rng.chance(CHANCE) {
            return None;
        }
        let eighth = (window.end - window.start).div_ceil(8);
        let server = *rng.choose(servers)?;
        let from = window.start + rng.below(2 * eighth);
        // The nemesis varies a length by half, so the server is down for at least two eighths.
        let mut crashes = vec![(from, Injection { action: Action::Crash, length: 4 * eighth }, server)];
        // After a restart, the others no longer have in memory what it has missed.
        if rng.chance(odds::OTHERS_REBOOT) {
            let others = servers.iter().filter(|other| **other != server);
            crashes.extend(others.map(|other| (from + eighth + rng.below(eighth), Injection::REBOOT, *other)));
        }
        Some(Self { server, from, crashes, crashes_in_recovery: rng.chance(odds::CRASH_IN_RECOVERY) })
    }

    /// Draws one for a run without other faults. The others restart only near its end, when they are furthest ahead.
    pub(super) fn draw_lone(rng: &mut Rng, servers: &[u32], window: &Range<u64>) -> Option<Self> {
        let eighth = (window.end - window.start).div_ceil(8);
        let server = *rng.choose(servers)?;
        let from = window.start + rng.below(eighth);
        let length = 3 * eighth + rng.below(2 * eighth);
        let mut crashes = vec![(from, Injection { action: Action::KeepDown, length }, server)];
        if rng.chance(odds::OTHERS_REBOOT_IN_LONE) {
            let others = servers.iter().filter(|other| **other != server);
            crashes.extend(others.map(|other| (from + length - rng.below(eighth), Injection::REBOOT, *other)));
        }
        Some(Self { server, from, crashes, crashes_in_recovery: true })
    }
}

/// Draws an outage in which the server is paused or cut off. It returns with all that it believed, such as a lease.
pub(super) fn draw_absence(
    seed: u64,
    kinds: &[FaultKind],
    servers: &[u32],
    window: &Range<u64>,
) -> Option<(u64, Injection, u32)> {
    let rng = &mut Rng::new(hash(&("absence", seed)));
    if servers.len() < 2 || window.is_empty() || !rng.chance(CHANCE) {
        return None;
    }
    let (kind, action) = if rng.chance(odds::PAUSE) {
        (FaultKind::Pause, Action::Pause)
    } else {
        (FaultKind::Partition, Action::Isolate)
    };
    let eighth = (window.end - window.start).div_ceil(8);
    let from = window.start + rng.below(3 * eighth);
    kinds.contains(&kind).then_some((from, Injection { action, length: 3 * eighth }, *rng.choose(servers)?))
}

/// Draws the only fault of a run: a pause that begins early, and leaves time for a failover and for calls after it.
///
/// The kernel of a paused process queues what arrives, and that backlog may tell it what it has missed. So most of these
/// pauses keep the other servers away from it, or the clients too.
pub(super) fn draw_lone_pause(
    rng: &mut Rng,
    kinds: &[FaultKind],
    servers: &[u32],
    window: &Range<u64>,
) -> Option<(u64, Injection, u32)> {
    let action = if kinds.contains(&FaultKind::Partition) {
        pick(rng, [Action::Pause, Action::Suspend, Action::Suspend, Action::PauseApart, Action::PauseApart])
    } else {
        Action::Pause
    };
    let eighth = (window.end - window.start).div_ceil(8);
    let from = window.start + eighth + rng.below(2 * eighth);
    Some((from, Injection { action, length: 4 * eighth }, *rng.choose(servers)?))
}
