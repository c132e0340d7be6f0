//! The leader's view of one follower's log, and flow control with an in-flight window as in etcd's implementation.

use std::collections::VecDeque;
use std::time::Duration;

use rumormill_core::Instant;
use serde::Serialize;

/// The leader's view of one follower's replication progress.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Progress {
    /// The match index: the follower's log is known to match the leader's up to here.
    pub matched: u64,
    /// The heartbeat round in which `matched` last increased.
    matched_in: u64,
    /// The index of the next entry to send.
    pub next: u64,
    mode: Mode,
    /// The last index of each AppendEntries in flight.
    #[serde(rename = "under_way")]
    in_flight: VecDeque<u64>,
    /// The highest heartbeat round that the follower has acknowledged.
    pub round: u64,
    /// When the follower last responded, on the leader's clock.
    pub heard_at: Instant,
    /// The highest commit index sent to the follower.
    #[serde(rename = "told_commit")]
    pub sent_commit: u64,
    /// The heartbeat round in which `sent_commit` was first sent.
    #[serde(rename = "told_round")]
    pub sent_commit_round: u64,
    /// When the layer above was last told that this follower needs a snapshot.
    snapshot_at: Option<Instant>,
}

/// How entries are sent to a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Mode {
    /// Sends one AppendEntries at a time, to find where the logs diverge.
    Probe {
        /// Whether a probe is in flight.
        #[serde(rename = "waits")]
        is_pending: bool,
    },
    /// Pipelines AppendEntries, up to the in-flight window.
    Stream,
}

impl Progress {
    /// Creates a follower's progress in probe mode, with the next index just after `last`, the leader's last index.
    pub fn new(last: u64, now: Instant) -> Self {
        Self {
            matched: 0,
            matched_in: 0,
            next: last + 1,
            mode: Mode::Probe { is_pending: false },
            in_flight: VecDeque::new(),
            round: 0,
            heard_at: now,
            sent_commit: 0,
            sent_commit_round: 0,
            snapshot_at: None,
        }
    }

    /// Whether flow control allows sending more entries.
    pub fn can_send(&self, window: usize) -> bool {
        match self.mode {
            Mode::Probe { is_pending } => !is_pending,
            Mode::Stream => self.in_flight.len() < window.max(1),
        }
    }

    /// Whether the follower has acknowledged all entries sent to it.
    pub fn is_idle(&self) -> bool {
        self.in_flight.is_empty() && self.mode == Mode::Stream
    }

    /// Records that the entries up to `last` were sent.
    pub fn sent(&mut self, last: u64) {
        match &mut self.mode {
            Mode::Probe { is_pending } => *is_pending = true,
            Mode::Stream => {
                debug_assert!(self.in_flight.back() < Some(&last), "the messages in flight are in log order");
                self.in_flight.push_back(last);
                self.next = last + 1;
            }
        }
    }

    /// Records a response to a message sent in heartbeat round `round`.
    pub fn record_response(&mut self, round: u64, now: Instant) {
        self.round = self.round.max(round);
        self.heard_at = now;
    }

    /// Records that the follower's log matches up to `index`.
    pub fn record_match(&mut self, index: u64, current_round: u64) {
        if index > self.matched {
            (self.matched, self.matched_in) = (index, current_round);
        }
        while self.in_flight.front().is_some_and(|&last| last <= index) {
            self.in_flight.pop_front();
        }
        // Start pipelining only if this is the response to the current probe, not to an earlier message.
        if index + 1 >= self.next {
            self.next = index + 1;
            self.mode = Mode::Stream;
        }
    }

    /// Detects a disk rollback: resets the match index if the follower rejects a `prev_index` that it had acknowledged
    /// before `round` began.
    pub fn check_rollback(&mut self, round: u64, prev_index: u64) {
        if prev_index <= self.matched && round > self.matched_in {
            self.matched = 0;
        }
    }

    /// Handles a rejected AppendEntries: resumes sending after `common`, the highest index that may match. Returns
    /// `false` if the rejection is stale.
    pub fn record_rejection(&mut self, prev_index: u64, common: u64) -> bool {
        let is_old = match self.mode {
            Mode::Probe { .. } => prev_index != self.next - 1,
            Mode::Stream => prev_index >= self.next,
        };
        if is_old || prev_index <= self.matched {
            return false;
        }
        self.next = common.max(self.matched) + 1;
        self.in_flight.clear();
        self.mode = Mode::Probe { is_pending: false };
        true
    }

    /// Rate-limits snapshot requests: returns `true` at most once per `again_after`.
    pub fn needs_snapshot(&mut self, now: Instant, again_after: Duration) -> bool {
        let is_reported = self.snapshot_at.is_some_and(|told| now.since(told) < again_after);
        if !is_reported {
            self.snapshot_at = Some(now);
        }
        !is_reported
    }
}
