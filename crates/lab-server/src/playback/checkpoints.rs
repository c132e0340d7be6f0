//! Periodic snapshots of a run's view, so that a seek replays only a few events.

use std::sync::Arc;

use rumormill_core::Instant;
use rumormill_core::trace::EventId;
use rumormill_trace::EventPosition;

use crate::view::View;

/// Maximum number of checkpoints per recording.
const COUNT_MAX: usize = 96;

/// Approximate memory limit for the checkpoints of one recording.
const BYTES_MAX: usize = 320 << 20;

/// Initial number of events between checkpoints.
const SPACING: u64 = 4_000;

/// A snapshot of the view at one position in the recording.
#[derive(Debug)]
pub(super) struct Checkpoint {
    /// The position at which reading resumes.
    pub position: EventPosition,
    /// The time of the last event that the snapshot includes.
    pub time: Instant,
    pub view: View,
}

impl Checkpoint {
    /// Snapshots the view; the two share their unchanged parts.
    pub fn new(position: EventPosition, view: &mut View) -> Self {
        view.share();
        Self { position, time: view.clock(), view: view.snapshot() }
    }
}

/// A checkpoint and its approximate size, excluding memory shared with the previous checkpoint.
#[derive(Debug)]
struct Entry {
    checkpoint: Arc<Checkpoint>,
    bytes: usize,
}

/// A recording's checkpoints, at roughly even intervals. When they exceed the count or memory limit, every other
/// checkpoint is dropped and the spacing doubles.
#[derive(Debug)]
pub(super) struct Checkpoints {
    entries: Vec<Entry>,
    spacing: u64,
}

impl Checkpoints {
    /// Creates an empty list for a recording of about `events` events.
    pub fn new(events: u64) -> Self {
        let mut spacing = SPACING;
        // Choose an initial spacing that keeps the number of checkpoints within `COUNT_MAX`.
        while events / spacing > COUNT_MAX as u64 {
            spacing *= 2;
        }
        Self { entries: Vec::new(), spacing }
    }

    /// Whether a checkpoint is due after `events` events.
    pub fn is_due(&self, events: u64) -> bool {
        events >= self.entries.last().map_or(0, |last| last.checkpoint.position.count()) + self.spacing
    }

    /// Appends a checkpoint, which must be later than all others.
    pub fn add(&mut self, checkpoint: Checkpoint) {
        let last = self.entries.last().map(|last| &last.checkpoint);
        debug_assert!(last.is_none_or(|last| last.position.count() < checkpoint.position.count()));
        let bytes = checkpoint.view.bytes(last.map(|last| &last.view));
        self.entries.push(Entry { checkpoint: Arc::new(checkpoint), bytes });
        while self.entries.len() > COUNT_MAX || self.bytes() > BYTES_MAX {
            self.thin();
        }
    }

    /// Drops every other checkpoint and doubles the spacing.
    fn thin(&mut self) {
        self.spacing = self.spacing.saturating_mul(2);
        let mut before: Option<Arc<Checkpoint>> = None;
        let stay = std::mem::take(&mut self.entries).into_iter().skip(1).step_by(2);
        self.entries = stay
            .map(|Entry { checkpoint, .. }| {
                let bytes = checkpoint.view.bytes(before.as_ref().map(|before| &before.view));
                before = Some(Arc::clone(&checkpoint));
                Entry { checkpoint, bytes }
            })
            .collect();
    }

    fn bytes(&self) -> usize {
        self.entries.iter().map(|one| one.bytes).sum()
    }

    /// Returns the last checkpoint that covers at most `events` events.
    pub fn before_count(&self, events: u64) -> Option<Arc<Checkpoint>> {
        self.last_of(self.entries.partition_point(|one| one.checkpoint.position.count() <= events))
    }

    /// Returns the last checkpoint that covers no event after `time`.
    pub fn before_time(&self, time: Instant) -> Option<Arc<Checkpoint>> {
        self.last_of(self.entries.partition_point(|one| one.checkpoint.time <= time))
    }

    /// Locates an event between two checkpoints. Returns the last checkpoint before the event, and the number of events
    /// that the next checkpoint covers, if there is one.
    pub fn before_event(&self, id: EventId) -> (Option<Arc<Checkpoint>>, Option<u64>) {
        let index = self.entries.partition_point(|one| !one.checkpoint.view.has_seen(id));
        (self.last_of(index), self.entries.get(index).map(|next| next.checkpoint.position.count()))
    }

    /// Drops the checkpoints at or after `time`. Used when an out-of-order event invalidates them.
    pub fn truncate_at(&mut self, time: Instant) {
        self.entries.retain(|one| one.checkpoint.time < time);
    }

    fn last_of(&self, count: usize) -> Option<Arc<Checkpoint>> {
        let last = self.entries.get(count.checked_sub(1)?)?;
        Some(Arc::clone(&last.checkpoint))
    }

    #[cfg(test)]
    pub fn counts(&self) -> Vec<u64> {
        self.entries.iter().map(|one| one.checkpoint.position.count()).collect()
    }
}
