//! Streams the view's state and changes to each [subscribed](super::SharedView::watch) browser client at its own pace.

use super::cursor::{Cursor, EDGES_WAIT_MAX};
use super::playhead::Playhead;
use super::{View, frame};

/// Maximum number of groups that a browser client can expand at once.
pub const FOCUS_MAX: usize = 16;

impl View {
    /// Subscribes a browser client and returns the index of its cursor.
    pub(crate) fn open(&mut self) -> usize {
        self.broadcast_changes();
        let cursor = Some(Cursor::new(self));
        match self.cursors.iter().position(Option::is_none) {
            Some(free) => {
                self.cursors[free] = cursor;
                free
            }
            None => {
                self.cursors.push(cursor);
                self.cursors.len() - 1
            }
        }
    }

    /// Unsubscribes a browser client.
    pub(super) fn close(&mut self, cursor: usize) {
        self.broadcast_changes();
        self.cursors[cursor] = None;
        if self.cursors.iter().all(Option::is_none) {
            self.cursors.clear();
        }
        self.note_focus();
    }

    /// Expands these groups, so that the browser client receives their individual peers. Unknown groups and those
    /// beyond [`FOCUS_MAX`] are ignored.
    pub(crate) fn focus(&mut self, cursor: usize, groups: &[u32]) {
        self.broadcast_changes();
        let known = |group: &&u32| self.groups.as_ref().is_some_and(|all| **group < all.count());
        let mut focus: Vec<u32> = groups.iter().filter(known).copied().take(FOCUS_MAX).collect();
        focus.sort_unstable();
        focus.dedup();
        if let (Some(page), Some(all)) = (&mut self.cursors[cursor], &self.groups) {
            page.waiting.members.clear();
            focus.iter().flat_map(|&group| all.members(group)).for_each(|peerid| page.waiting.members.insert(peerid));
            page.focus = focus;
        }
        self.note_focus();
    }

    /// Transfers the subscribers of `other` to this view, and makes each of them start again from the full state.
    pub(crate) fn take_pages(&mut self, other: &mut Self) {
        let mut cursors = std::mem::take(&mut other.cursors);
        for page in cursors.iter_mut().flatten() {
            let focus = std::mem::take(&mut page.focus);
            *page = Cursor { focus, ..Cursor::new(self) };
        }
        self.cursors = cursors;
        self.epoch = other.epoch + 1;
        self.version = self.version.max(other.version) + 1;
        self.note_focus();
    }

    /// Returns the counter that increases whenever browser clients must reset.
    pub(crate) const fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Queues the busiest links for every browser client. Called after loading, during which links are not sent.
    pub(super) fn queue_links(&mut self) {
        if self.cursors.is_empty() {
            return;
        }
        let busiest = self.links.busiest(EDGES_WAIT_MAX);
        for page in self.cursors.iter_mut().flatten() {
            page.add_links(self.links.len(), &busiest);
        }
    }

    fn note_focus(&mut self) {
        self.focused = self.cursors.iter().flatten().flat_map(|page| page.focus.iter().copied()).collect();
    }

    /// Returns the `hello` message, which precedes a browser client's first frame.
    pub(crate) fn hello(&self) -> String {
        frame::hello(self)
    }

    /// Returns a browser client's next frame, including the playback position if one is given. Returns `None` if the
    /// client is up to date and has not moved.
    pub(crate) fn frame(&mut self, cursor: usize, playhead: Option<&Playhead>, has_moved: bool) -> Option<String> {
        self.broadcast_changes();
        let mut page = self.cursors[cursor].take()?;
        let has_changes = has_moved || !page.is_current(self);
        let json = has_changes.then(|| frame::frame(self, &mut page, playhead));
        self.cursors[cursor] = Some(page);
        json
    }

    /// Adds the pending changes to every browser client's cursor.
    fn broadcast_changes(&mut self) {
        let mut pages = self.cursors.iter_mut().flatten();
        let first = pages.next();
        for page in pages {
            self.pending.units.iter().for_each(|unit| page.waiting.units.insert(unit));
            self.pending.links.iter().for_each(|(link, traffic)| page.waiting.links.add(link, traffic));
            self.pending.deliveries.iter().for_each(|(link, traffic)| page.waiting.deliveries.add(link, traffic));
        }
        if let Some(page) = first {
            self.pending.units.iter().for_each(|unit| page.waiting.units.insert(unit));
            self.pending.links.drain_into(&mut page.waiting.links);
            self.pending.deliveries.drain_into(&mut page.waiting.deliveries);
        }
        self.pending.units.clear();
        let Some(groups) = &self.groups else { return };
        for page in self.cursors.iter_mut().flatten().filter(|page| !page.focus.is_empty()) {
            let expanded = self.pending.members.iter().filter(|&peerid| page.focus.contains(&groups.of(peerid)));
            expanded.for_each(|peerid| page.waiting.members.insert(peerid));
        }
        self.pending.members.clear();
    }
}
