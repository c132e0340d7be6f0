//! Incremental checkpoints: writes the state one slice at a time while calls continue, so that no call waits long.
//!
//! All parts of the application's state are written in order, then all rows of the call table. Parts and rows that
//! change after they were written are tracked and written again. When at most one slice of changes remains, that slice
//! is the last, and the checkpoint on disk is the state at that moment.

use std::time::Duration;

use rumormill_core::Context;
use serde::Serialize;

use super::checkpoint_slice::Slice;
use super::disk::{self, encode};
use super::{Replica, Timer};
use crate::{Application, Config, SessionId, Store};

/// Approximate maximum size of a slice, which is about a millisecond of work.
const SLICE_BYTES: u64 = 64 << 10;

/// The target size of a checkpoint slice is `checkpoint_after` divided by this number.
const SLICES: u64 = 1 << 10;

/// Pause between two slices, in which the replica does other work.
const PAUSE: Duration = Duration::from_millis(2);

/// While changed parts are being rewritten, the slice size doubles after this many slices.
const SLICES_PER_DOUBLING: u32 = 16;

/// Estimated size of a Raft log entry. Entries count toward the checkpoint threshold because only a checkpoint allows
/// them to be compacted.
const LOG_COMMAND_BYTES: u64 = 512;

/// A checkpoint starts once this many incarnations have retired since the last one. This keeps the incarnations that
/// are replayed after a restart few enough to fit in one vector clock.
const RETIRED_MAX: u64 = 32;

/// The progress of a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Checkpoint {
    /// Writing the parts of the application state. Holds the last key written, if any.
    Parts(Option<Vec<u8>>),
    /// Writing the rows of the call table. Holds the last session written, if any.
    Rows(Option<SessionId>),
    /// Rewriting the parts and rows that changed during the checkpoint. Contains the number of such slices so far.
    Changes(u32),
}

fn slice_bytes(config: &Config) -> usize {
    (config.checkpoint_after / SLICES).clamp(1, SLICE_BYTES) as usize
}

impl<A: Application> Replica<A> {
    /// Starts a checkpoint if the log on disk exceeds both the state's size and `checkpoint_after`, if many
    /// incarnations have retired, or if the membership has changed (a restart must not rely on former members).
    pub(super) fn checkpoint(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.disk.remove_obsolete_batches(cx);
        let commands = self.consensus.cursor.index.saturating_sub(self.disk.applied_index);
        let log = self.disk.bytes + commands * LOG_COMMAND_BYTES;
        let is_long = log >= cx.config.checkpoint_after.max(self.disk.state.bytes);
        let is_changed = self.disk.members != self.consensus.cursor.replicas.version;
        let has_retired = self.members.ended.count() >= self.disk.retired + RETIRED_MAX;
        if self.active_checkpoint.is_none() && !self.has_no_state() && (is_long || is_changed || has_retired) {
            self.disk.begin_checkpoint();
            self.active_checkpoint = Some(Checkpoint::Parts(None));
            self.continue_checkpoint(cx);
        }
    }

    /// Writes the next slice of the checkpoint.
    pub(super) fn continue_checkpoint(&mut self, cx: &mut Context<'_, Store<A>>) {
        let Some(progress) = self.active_checkpoint.take() else { return };
        let (mut slice, most) = (Slice::default(), slice_bytes(cx.config));
        let next = match progress {
            Checkpoint::Parts(after) => self.checkpoint_parts(&mut slice, after, most),
            Checkpoint::Rows(after) => self.checkpoint_rows(&mut slice, after, most),
            Checkpoint::Changes(count) => {
                // The slice size keeps doubling, so that the checkpoint finishes even under a heavy write load.
                self.checkpoint_changes(&mut slice, most << (count / SLICES_PER_DOUBLING).min(30));
                if self.changed.is_empty() && !self.calls.has_changed() {
                    self.commit_checkpoint(cx, slice);
                    return self.compact_raft_log(cx);
                }
                Checkpoint::Changes(count + 1)
            }
        };
        self.disk.write_slice(cx, &slice);
        self.active_checkpoint = Some(next);
        cx.set_timer(PAUSE, crate::Timer::Replica(Timer::Checkpoint));
    }

    fn checkpoint_parts(&mut self, slice: &mut Slice, mut last: Option<Vec<u8>>, most: usize) -> Checkpoint {
        while slice.bytes < most {
            let Some(key) = self.value.next_part(last.as_deref()) else {
                self.changed.track_all();
                return Checkpoint::Rows(None);
            };
            slice.part(key.clone(), self.value.part(&key));
            last = Some(key);
        }
        self.changed.track_upto(last.clone().unwrap_or_default());
        Checkpoint::Parts(last)
    }

    fn checkpoint_rows(&mut self, slice: &mut Slice, mut last: Option<SessionId>, most: usize) -> Checkpoint {
        self.calls.track_changes(true);
        for (id, session) in self.calls.rows(last) {
            if slice.bytes >= most {
                return Checkpoint::Rows(last);
            }
            slice.row(id, Some(encode(session)));
            last = Some(id);
        }
        Checkpoint::Changes(0)
    }

    /// Adds to `slice` the state parts and call table rows that changed after the checkpoint wrote them.
    fn checkpoint_changes(&mut self, slice: &mut Slice, most: usize) {
        while slice.bytes < most
            && let Some(key) = self.changed.pop()
        {
            let part = self.value.part(&key);
            slice.part(key, part);
        }
        while slice.bytes < most
            && let Some((id, row)) = self.calls.pop_changed()
        {
            slice.row(id, row);
        }
    }

    /// Makes the finished checkpoint the current one.
    fn commit_checkpoint(&mut self, cx: &mut Context<'_, Store<A>>, mut slice: Slice) {
        slice.history = self.history.steps().to_vec();
        self.disk.write_slice(cx, &slice);
        self.disk.end_checkpoint(cx, self.meta());
        self.stop_checkpoint();
    }

    pub(super) fn stop_checkpoint(&mut self) {
        self.active_checkpoint = None;
        self.changed.track_nothing();
        self.calls.track_changes(false);
    }

    /// Writes a whole checkpoint at once, replacing the log and the checkpoint on disk.
    pub(super) fn write_all(&mut self, cx: &mut Context<'_, Store<A>>) {
        cx.forget(disk::DISMISSED);
        disk::wipe(cx);
        self.disk.begin_checkpoint();
        let (mut place, most) = (Checkpoint::Parts(None), SLICE_BYTES as usize);
        loop {
            let mut slice = Slice::default();
            place = match place {
                Checkpoint::Parts(after) => self.checkpoint_parts(&mut slice, after, most),
                Checkpoint::Rows(after) => self.checkpoint_rows(&mut slice, after, most),
                Checkpoint::Changes(_) => {
                    cx.persist(disk::LOW_WATERMARK, &self.low_watermarks.own().to_be_bytes());
                    self.write_incarnation(cx);
                    return self.commit_checkpoint(cx, slice);
                }
            };
            self.disk.write_slice(cx, &slice);
        }
    }
}
