//! The window scheduler: tracks virtual time and decides the next step. Every thread computes the same decision.

use rumormill_core::{Outcome, time::nanos};
use serde::{Deserialize, Serialize};

use super::ShardStatus;
use crate::calendar::BUCKET_BITS;
use crate::network::Model;
use crate::settings::{Settings, StopRule};

/// The virtual time, current window and outcome of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scheduler {
    /// The width of a window in buckets.
    width: u64,
    time_limit: u64,
    stop: StopRule,
    /// The current virtual time. All events up to and including this time have been processed.
    time: u64,
    /// If the run was paused mid-window, the bucket at which that window ends (exclusive). Termination is checked only
    /// between windows; otherwise the outcome would depend on where the run was paused.
    window: Option<u64>,
    pub ended: Option<Outcome>,
    pub ended_at: Option<u64>,
    /// Whether all peers are permanently down.
    #[serde(rename = "deserted")]
    all_down: bool,
}

/// The next step of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Process the calendar buckets before `end`, but no event after `time_max`.
    Window { end: u64, time_max: u64 },
    /// Like `Window`, but then pause, because the rest of the window lies beyond the requested time.
    Part { end: u64, time_max: u64 },
    /// Pause: the next event is after the requested time.
    Pause,
    /// The run is over.
    End,
}

impl Scheduler {
    pub(crate) fn new(settings: &Settings, latency_least: u64) -> Self {
        Self {
            width: (latency_least >> BUCKET_BITS).max(1),
            time_limit: nanos(settings.time_limit),
            stop: settings.stop,
            time: 0,
            window: None,
            ended: None,
            ended_at: None,
            all_down: false,
        }
    }

    /// Returns whether a scheduler loaded from a snapshot is consistent with `settings`.
    pub(crate) fn is_consistent_with(&self, settings: &Settings) -> bool {
        let fresh = Self::new(settings, Model::new(&settings.plan.network.latency).minimum());
        let time_fits = self.time <= u64::MAX >> 1;
        let bucket = self.time >> BUCKET_BITS;
        let holds_now = |end: u64| end.is_multiple_of(self.width) && end > bucket && end - self.width <= bucket;
        (self.width, self.time_limit, self.stop) == (fresh.width, fresh.time_limit, fresh.stop)
            && time_fits
            && self.window.is_none_or(holds_now)
    }

    /// Returns the current virtual time. All events up to it have been processed, and no later ones.
    pub(crate) fn now(&self) -> u64 {
        self.time
    }

    /// Returns an error message if the run failed because all peers are permanently down.
    pub(crate) fn failure(&self) -> Option<String> {
        self.all_down.then(|| "all peers are permanently down".into())
    }

    /// Decides the next step from the statuses of all shards, without passing `until`.
    pub(crate) fn step(&mut self, shards: &[ShardStatus], until: u64) -> Step {
        if self.ended.is_some() {
            return Step::End;
        }
        let limit = self.time_limit.max(shards[0].overtime).max(shards[0].delayed_end);
        if let Some(end) = self.window {
            return self.window(end, until, limit);
        }
        // The exclusive end of the previous window.
        let over = self.time + 1;
        if let Some(at) = shards.iter().find_map(|shard| shard.violated) {
            return self.end(Outcome::Violated, at);
        }
        if shards.iter().any(|shard| shard.failed) {
            return self.end(Outcome::Failed, over);
        }
        let expected: u32 = shards.iter().map(|shard| shard.expected).sum();
        let done: u32 = shards.iter().map(|shard| shard.done).sum();
        let next = shards.iter().filter_map(|shard| shard.next_bucket).min();
        let is_delayed = next.is_some_and(|next| next << BUCKET_BITS < shards[0].delayed_end);
        if self.stop == StopRule::TargetsMet && done == expected && !shards[0].waits && !is_delayed {
            self.all_down = expected == 0;
            let outcome = if self.all_down { Outcome::Failed } else { Outcome::Completed };
            let done_at = shards.iter().map(|shard| shard.done_at).max().unwrap_or(0);
            return self.end(outcome, if self.all_down { over } else { done_at });
        }
        match next.filter(|next| next << BUCKET_BITS <= limit) {
            Some(next) if next << BUCKET_BITS <= until => {
                self.window((next / self.width + 1) * self.width, until, limit)
            }
            None if until >= limit => self.time_is_up(limit),
            _ => self.pause(until.min(limit)),
        }
    }

    /// Returns the step for the window that ends before bucket `end`, truncated at `until`.
    fn window(&mut self, end: u64, until: u64, limit: u64) -> Step {
        let over = end << BUCKET_BITS;
        if until < over.min(limit) {
            self.window = Some(end);
            self.time = self.time.max(until);
            return Step::Part { end, time_max: until };
        }
        self.window = None;
        self.time = over - 1;
        Step::Window { end, time_max: if over > limit { limit } else { u64::MAX } }
    }

    /// Records that the run was paused at `time`, inside the window that ends before bucket `end`.
    pub(crate) fn stopped(&mut self, end: u64, time: u64) {
        (self.window, self.time) = (Some(end), time);
    }

    /// Advances the clock to `until` when no event is due by then.
    fn pause(&mut self, until: u64) -> Step {
        self.time = self.time.max(until);
        Step::Pause
    }

    fn time_is_up(&mut self, limit: u64) -> Step {
        let outcome = if self.stop == StopRule::TimeLimit { Outcome::Completed } else { Outcome::TimeLimit };
        self.end(outcome, limit)
    }

    fn end(&mut self, outcome: Outcome, at: u64) -> Step {
        self.ended = Some(outcome);
        self.ended_at = Some(at);
        Step::End
    }
}
