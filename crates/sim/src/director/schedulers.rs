//! Schedulers: orders of delivery that hold for a whole run, and that the network's latency would almost never produce.
//!
//! A scheduler is expressed as delays on links, so its runs have ordinary plans. One delivers messages in a nearly
//! uniform random order. The other gives each sender's links a priority, and draws new ones at a few points, like PCT
//! (Burckhardt et al., ASPLOS 2010).

use std::ops::Range;
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::plan::Conditions;

use super::swarm::{Action, Injection};
use crate::draws::log_uniform;

/// The chance that only some messages are reordered.
const PARTIAL_SHUFFLE_CHANCE: f64 = 0.5;

/// The share of messages that such a shuffle delays.
const PARTIAL_SHUFFLE_SHARE: f64 = 0.3;

/// The most senders that get a priority at one point.
const SENDERS_MAX: usize = 8;

/// Draws a scheduler or none, and returns its faults with their times and targets.
pub(super) fn draw_scheduler(rng: &mut Rng, window: &Range<u64>, peers: u32) -> Vec<(u64, Injection, u32)> {
    let duration = window.end.saturating_sub(window.start);
    // A fault lasts at least half of its typical length, so these last until the window ends.
    let injection = |action| Injection { action, length: 2 * duration };
    let mut faults = Vec::new();
    let all = Vec::from_iter(1..=peers);
    match rng.below(8) {
        0 => faults.push((window.start, injection(Action::Shuffle), 1)),
        1..=3 => {
            for point in 0..=rng.below(4) {
                let at = window.start + if point == 0 { 0 } else { log_uniform(rng, duration / 50, duration) };
                faults.extend(
                    rng.sample(&all, SENDERS_MAX).into_iter().map(|peer| (at, injection(Action::Demote), peer)),
                );
            }
        }
        _ => {}
    }
    faults
}

/// Draws the conditions for a scheduler's fault, given the duration of the nemesis.
pub(super) fn scheduler_conditions(rng: &mut Rng, action: Action, duration: u64) -> Conditions {
    if action == Action::Demote {
        let delay = Duration::from_nanos(log_uniform(rng, duration / 100, duration / 2));
        return Conditions { delay, ..Conditions::default() };
    }
    let reordering_by = Duration::from_nanos(log_uniform(rng, duration / 50, duration / 3));
    Conditions {
        reordering: if rng.chance(PARTIAL_SHUFFLE_CHANCE) { PARTIAL_SHUFFLE_SHARE } else { 1.0 },
        reordering_by,
        ..Conditions::default()
    }
}
