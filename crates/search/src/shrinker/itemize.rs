//! Replaces the network's random behaviour with one fault for each affected message, so that these can be shrunk too.

use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::plan::{Conditions, Latency, Plan, Timed};

use super::Shrinker;
use super::entries::{has_rates, is_rate};

/// The maximum number of per-message faults that may replace the random losses, delays and duplicates.
const ITEMIZED_MAX: usize = 5_000;

/// Per-message delays that replace random latencies are abandoned if more than this many survive the first pass.
const DELAYS_MAX: usize = 100;

/// The maximum number of per-message delays that stay in a plan which had random conditions.
const KEPT_DELAYS_MAX: usize = DELAYS_MAX / 5;

impl Shrinker<'_> {
    /// Replaces random losses, delays and duplicates with per-message faults, then shrinks them. If `latency` is given,
    /// random latencies also become per-message delays, so they stay fixed when other messages are removed.
    pub(super) fn itemize(&mut self, latency: Option<Duration>) {
        let before = self.checkpoint();
        let message_faults = self.record_message_faults(latency);
        if message_faults.is_empty() || message_faults.len() > ITEMIZED_MAX {
            return;
        }
        let is_accepted = self.attempt_plan(|plan| {
            plan.network.conditions = Conditions::default();
            if let Some(latency) = latency {
                plan.network.latency = Latency::Constant(latency);
            }
            plan.faults.retain(|timed| !is_rate(timed));
            plan.faults.extend(message_faults);
        });
        if !is_accepted {
            return;
        }
        self.remove_faults();
        if latency.is_none() {
            return;
        }

        if self.entries_added_to(&before.settings.plan) <= DELAYS_MAX {
            self.repeat_passes();
        }
        // Keep a few delays if the plan still had random conditions. Some of their effects, such as a duplicate that
        // overtakes its original, can be reproduced only with fixed latencies.
        let added_max = if has_rates(&before.settings.plan) { KEPT_DELAYS_MAX } else { 0 };
        if self.entries_added_to(&before.settings.plan) > added_max {
            self.restore(before);
        }
    }

    /// Repeats the best run, and returns what the network did at random as per-message faults. Any transit time beyond
    /// `latency` counts as a delay.
    fn record_message_faults(&mut self, latency: Option<Duration>) -> Vec<Timed> {
        let best = self.best.clone();
        let run = self.run(&best, Instant::MAX, |run| run.shards[0].itemized = Some((Vec::new(), latency)));
        let Some(mut run) = run else { return Vec::new() };
        let (faults, _) = run.shards[0].itemized.take().unwrap_or_default();
        faults
    }

    /// Returns how many more entries the best plan has than an earlier one.
    fn entries_added_to(&self, earlier: &Plan) -> usize {
        self.best.plan.faults.len().saturating_sub(earlier.faults.len())
    }
}
