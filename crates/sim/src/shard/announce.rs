//! Announces activations in advance, so that an out-of-process protocol can handle a batch in one round trip.
//!
//! No message arrives in the bucket in which it was sent. Until the next fault, only a peer's own events can affect it,
//! so its next event in the open bucket is known in advance.

use std::collections::BTreeSet;

use rumormill_core::{Announced, Announcement, Instant, PeerId};

use super::Shard;
use crate::event::{Hold, Input, Layout, Simulable};
use crate::peers::{BACKLOGGED, CRASHED, INTERCEPTED, SKEWED, UP};

/// The maximum number of activations in one batch.
pub(super) const BATCH: usize = 256;

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Whether activations may be batched. An observer prevents this, as it needs each state before its activation.
    /// So does an armed fault point, whose answer the protocol must wait for.
    #[inline]
    pub(super) fn may_announce(&self) -> bool {
        P::takes_announcements(&self.config) && self.observer.is_none() && self.fault_points.is_idle()
    }

    /// Sends the next messages and timers to the protocol in advance. Returns how many events that covers (at least 1).
    pub(super) fn announce(&mut self, time_max: u64) -> usize {
        // Do not batch, because the director may inject a fault after any activation.
        if self.director.is_some() {
            return usize::MAX;
        }
        let (mut seen, mut count) = (BTreeSet::new(), 0);
        for (time, event) in self.calendar.upcoming().take(BATCH).take_while(|(time, _)| *time <= time_max) {
            let input = match &event.input {
                Input::Message(message) => Some(Announced::Message(PeerId(event.from.into()), message.value())),
                Input::Timer(timer) => Some(Announced::Timer(timer.value())),
                Input::Flush | Input::Wake | Input::Leave | Input::Return(_) => None,
                Input::Link { .. } | Input::Poll(_) => None,
                Input::Begin | Input::Fault(_) | Input::Direct => break,
            };
            count += 1;
            let index = (event.to - self.first) as usize;
            let (rng, cell) = (self.rng(time, index), &mut self.cells[index]);
            let is_stale = matches!(input, Some(Announced::Timer(_))) && u32::from(cell.meta.incarnation) != event.from;
            let is_healthy = cell.meta.flags & (UP | BACKLOGGED | INTERCEPTED | SKEWED) == UP;
            if seen.insert(event.to)
                && let Some(input) = input.filter(|_| is_healthy && !is_stale)
            {
                cell.state.announce_next(&self.config, Announcement { now: Instant::from_nanos(time), rng, input });
            }
        }
        count.max(1)
    }

    /// Sends the first `on_start` calls to the protocol in advance, for a batch of peers with empty disks.
    pub(super) fn announce_starts(&mut self, time: u64, first: usize) {
        for index in (first..self.cells.len()).take(BATCH) {
            let meta = self.cells[index].meta;
            let is_fresh = !meta.is(UP | CRASHED | SKEWED) && !self.disks.contains_key(&(index as u64));
            if self.director.is_none() && is_fresh && !self.joins_later(index) {
                let rng = self.rng(time, index);
                let input = Announced::Start { neighbors: self.neighbors.of(index, meta) };
                let next = Announcement { now: Instant::from_nanos(time), rng, input };
                self.cells[index].state.announce_next(&self.config, next);
            }
        }
    }
}
