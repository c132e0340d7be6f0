//! The peers' progress towards each target: minimum, median, maximum and total.

use std::collections::BTreeMap;

use rumormill_core::{Instant, PeerId};

use super::tracks::{Fold, TrackId, Tracks};
use crate::peer_table::PeerTable;

/// Each peer's progress towards one target.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) name: String,
    peers: PeerTable<Option<Progress>>,
    /// The number of peers that have reported this target.
    pub(super) peers_known: u64,
    /// A histogram that maps each progress value to the number of peers that have it.
    values: BTreeMap<u64, u64>,
    /// When a peer's value last changed, or `None` if the statistics for that time bucket are already written.
    moved: Option<Instant>,
    pub(super) least: TrackId,
    pub(super) median: TrackId,
    pub(super) most: TrackId,
    /// The change in the sum of all peers' values, per time bucket.
    pub(super) sum: TrackId,
    /// The change in the number of peers that have met the target, per time bucket.
    pub(super) met: TrackId,
}

#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    value: u64,
    is_met: bool,
}

/// The result of updating a peer's progress value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moved {
    /// The peer was already tracked.
    Known { was_met: bool },
    /// The peer is newly tracked.
    New,
    /// The update was ignored, because the limit on tracked peers was reached.
    Untracked,
}

impl Target {
    pub(super) fn new(name: &str, tracks: &mut Tracks) -> Self {
        let [least, median, most] = [Fold::Last; 3].map(|fold| tracks.open(fold));
        let [sum, met] = [Fold::Sum; 2].map(|fold| tracks.open(fold));
        let (peers, values) = (PeerTable::default(), BTreeMap::new());
        Self { name: name.into(), peers, peers_known: 0, values, moved: None, least, median, most, sum, met }
    }

    /// Sets a peer's progress value and goal. A new peer is added only if `has_room` is true.
    pub(super) fn move_to(
        &mut self,
        tracks: &mut Tracks,
        time: Instant,
        peer: PeerId,
        (value, goal): (u64, u64),
        has_room: bool,
    ) -> Moved {
        let column = tracks.column(time);
        // A time bucket stores the statistics as of its end, so flush them when a change falls into a later bucket.
        if let Some(moved) = self.moved
            && tracks.column(moved) < column
        {
            self.flush(tracks);
        }
        let now = Progress { value, is_met: value >= goal };
        if !has_room && self.peers.get(peer).is_none_or(Option::is_none) {
            return Moved::Untracked;
        }
        let (before, moved) = match self.peers.entry(peer).replace(now) {
            Some(known) => (known, Moved::Known { was_met: known.is_met }),
            None => {
                self.peers_known += 1;
                (Progress::default(), Moved::New)
            }
        };
        if moved != Moved::New {
            remove_value(&mut self.values, before.value);
        }
        *self.values.entry(value).or_default() += 1;
        tracks.add(self.sum, column, value as f64 - before.value as f64);
        tracks.add(self.met, column, f64::from(u8::from(now.is_met)) - f64::from(u8::from(before.is_met)));
        self.moved = self.moved.max(Some(time));
        moved
    }

    pub(super) fn touch(&self, peer: PeerId) {
        self.peers.touch(peer);
    }

    /// Writes the minimum, median and maximum for the time bucket of the last change.
    pub(super) fn flush(&mut self, tracks: &mut Tracks) {
        let Some(moved) = self.moved.take() else { return };
        let column = tracks.column(moved);
        let (first, last) = (self.values.first_key_value(), self.values.last_key_value());
        for (track, value) in [(self.least, first), (self.most, last)] {
            tracks.set(track, column, value.map_or(f64::NAN, |(&value, _)| value as f64));
        }
        tracks.set(self.median, column, self.middle());
    }

    /// Frees the per-peer state after the last event.
    pub(super) fn close(&mut self, tracks: &mut Tracks) {
        self.flush(tracks);
        (self.peers, self.values) = (PeerTable::default(), BTreeMap::new());
    }

    /// Returns the lower median of the peers' values.
    fn middle(&self) -> f64 {
        let mut before = 0;
        let half = self.peers_known.div_ceil(2);
        let middle = self.values.iter().find(|&(_, count)| {
            before += count;
            before >= half
        });
        middle.map_or(f64::NAN, |(&value, _)| value as f64)
    }
}

fn remove_value(values: &mut BTreeMap<u64, u64>, value: u64) {
    if let Some(count) = values.get_mut(&value) {
        *count -= 1;
        if *count == 0 {
            values.remove(&value);
        }
    }
}
