//! Writing the state to disk while calls go on: a slice at a time, so that none of them waits long.
//!
//! All parts of the application's state are written in order, then all rows of the call table. What changes meanwhile
//! of that which is written already is noted, and written again. When no more than a slice of this is left, it is the
//! last one, and what lies on the disk is the state of this moment.

use std::time::Duration;

use rumormill_core::Context;
use serde::Serialize;

use super::disk::{self, encode};
use super::slice::Slice;
use super::{Replica, Timer};
use crate::{Application, Config, SessionId, Store};

/// The most bytes of a slice, about: a millisecond's work.
const SLICE_BYTES: u64 = 64 << 10;

/// A state that has to be written after so many bytes of records is written in about so many slices.
const SLICES: u64 = 1 << 10;

/// Between two slices, others have their turn.
const PAUSE: Duration = Duration::from_millis(2);

/// After so many slices of changes, they are twice as long.
const PATIENCE: u32 = 16;

/// A decree since the last state weighs as much as so many bytes of records: the council keeps it, also in memory.
const DECREE_BYTES: u64 = 512;

/// How far the writing of a state is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Saving {
    /// The application's parts after this key come next, or the first.
    Parts(Option<Vec<u8>>),
    /// The rows of the call table after this one, or the first.
    Rows(Option<SessionId>),
    /// What has changed meanwhile; so many slices of that are written.
    Changes(u32),
}

/// About how many bytes a slice has.
fn slice_bytes(config: &Config) -> usize {
    (config.checkpoint_after / SLICES).clamp(1, SLICE_BYTES) as usize
}

impl<A: Application> Replica<A> {
    /// Begins to write the state when its records take more of the disk than it does itself, and more than a little; or
    /// when others are members, so that after a reboot nobody counts on those who were.
    pub(super) fn checkpoint(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.disk.remove_spent(cx);
        let decrees = self.council.cursor.index.saturating_sub(self.disk.decree);
        let log = self.disk.bytes + decrees * DECREE_BYTES;
        let is_long = log >= cx.config.checkpoint_after.max(self.disk.state.bytes);
        let is_changed = self.disk.members != self.council.cursor.replicas.version;
        if self.saving.is_none() && !self.is_empty_handed() && (is_long || is_changed) {
            self.disk.begin_state();
            self.saving = Some(Saving::Parts(None));
            self.save_on(cx);
        }
    }

    /// Writes the next slice.
    pub(super) fn save_on(&mut self, cx: &mut Context<'_, Store<A>>) {
        let Some(saving) = self.saving.take() else { return };
        let (mut slice, most) = (Slice::default(), slice_bytes(cx.config));
        let next = match saving {
            Saving::Parts(after) => self.save_parts(&mut slice, after, most),
            Saving::Rows(after) => self.save_rows(&mut slice, after, most),
            Saving::Changes(count) => {
                // If much is written meanwhile, slices grow: so it ends.
                self.save_changes(&mut slice, most << (count / PATIENCE).min(30));
                if self.changed.is_empty() && !self.calls.has_changed() {
                    self.end_saving(cx, slice);
                    return self.compact_council(cx);
                }
                Saving::Changes(count + 1)
            }
        };
        self.disk.write_slice(cx, &slice);
        self.saving = Some(next);
        cx.set_timer(PAUSE, crate::Timer::Replica(Timer::Save));
    }

    fn save_parts(&mut self, slice: &mut Slice, mut last: Option<Vec<u8>>, most: usize) -> Saving {
        while slice.bytes < most {
            let Some(key) = self.value.next_part(last.as_deref()) else {
                self.changed.note_all();
                return Saving::Rows(None);
            };
            slice.part(key.clone(), self.value.part(&key));
            last = Some(key);
        }
        self.changed.note_upto(last.clone().unwrap_or_default());
        Saving::Parts(last)
    }

    fn save_rows(&mut self, slice: &mut Slice, mut last: Option<SessionId>, most: usize) -> Saving {
        self.calls.note(true);
        for (id, session) in self.calls.rows(last) {
            if slice.bytes >= most {
                return Saving::Rows(last);
            }
            slice.row(id, Some(encode(session)));
            last = Some(id);
        }
        Saving::Changes(0)
    }

    fn save_changes(&mut self, slice: &mut Slice, most: usize) {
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

    fn end_saving(&mut self, cx: &mut Context<'_, Store<A>>, mut slice: Slice) {
        slice.trail = self.trail.steps().to_vec();
        self.disk.write_slice(cx, &slice);
        self.disk.end_state(cx, self.meta());
        self.stop_saving();
    }

    /// Nothing is noted any more.
    pub(super) fn stop_saving(&mut self) {
        self.saving = None;
        self.changed.note_nothing();
        self.calls.note(false);
    }

    /// Writes all of the state at once, in place of all that is there.
    pub(super) fn write_all(&mut self, cx: &mut Context<'_, Store<A>>) {
        cx.forget(disk::DISMISSED);
        disk::wipe(cx);
        self.disk.begin_state();
        let (mut place, most) = (Saving::Parts(None), SLICE_BYTES as usize);
        loop {
            let mut slice = Slice::default();
            place = match place {
                Saving::Parts(after) => self.save_parts(&mut slice, after, most),
                Saving::Rows(after) => self.save_rows(&mut slice, after, most),
                Saving::Changes(_) => {
                    cx.persist(disk::FLOOR, &self.floors.own().to_be_bytes());
                    self.write_life(cx);
                    return self.end_saving(cx, slice);
                }
            };
            self.disk.write_slice(cx, &slice);
        }
    }
}
