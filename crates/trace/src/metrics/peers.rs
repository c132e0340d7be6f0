//! Tracks which peers are up and which have finished.

use rumormill_core::trace::Kind;
use rumormill_core::{Instant, PeerId};

use super::tracks::{Fold, TrackId, Tracks};
use crate::completion::Done;
use crate::peer_table::PeerTable;

/// Maximum number of tracked peers, and of tracked (peer, target) pairs.
pub(super) const PEERS_MAX: usize = 2_000_000;

/// Counts the peers that are up and those that are done.
#[derive(Clone, Debug)]
pub(super) struct Peers {
    states: PeerTable<Option<Condition>>,
    tracked: usize,
    up: u64,
    done: u64,
    /// The change in the number of peers that are up, per time bucket.
    pub(super) up_track: TrackId,
    pub(super) done_track: TrackId,
    /// The number of peers that are not tracked because `PEERS_MAX` was reached.
    pub(super) untracked: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Condition {
    up: bool,
    done: Done,
}

impl Peers {
    pub(super) fn new(tracks: &mut Tracks) -> Self {
        let [up_track, done_track] = [Fold::Sum; 2].map(|fold| tracks.open(fold));
        Self { states: PeerTable::default(), tracked: 0, up: 0, done: 0, up_track, done_track, untracked: 0 }
    }

    pub(super) fn up(&self) -> u64 {
        self.up
    }

    pub(super) fn done(&self) -> u64 {
        self.done
    }

    /// Frees the per-peer state after the last event.
    pub(super) fn close(&mut self) {
        self.states = PeerTable::default();
    }

    pub(super) fn change(&mut self, tracks: &mut Tracks, time: Instant, peer: PeerId, kind: Kind) {
        let is_tracked = self.update(tracks, time, peer, |Condition { up, done }| {
            let up = matches!(kind, Kind::Started | Kind::Restarted) || up && kind == Kind::Done;
            Condition { up, done: done.after(kind) }
        });
        self.untracked += u64::from(!is_tracked && kind == Kind::Started);
    }

    /// Records that one of the peer's targets has changed between met and unmet.
    pub(super) fn target(&mut self, tracks: &mut Tracks, time: Instant, peer: PeerId, is_unmet: bool) {
        self.update(tracks, time, peer, |old| Condition { done: old.done.with_target(!is_unmet, is_unmet), ..old });
    }

    pub(super) fn touch(&self, peer: PeerId) {
        self.states.touch(peer);
    }

    /// Applies `change` to a peer's state. Returns false if the peer is new and the limit on tracked peers is reached.
    fn update(
        &mut self,
        tracks: &mut Tracks,
        time: Instant,
        peer: PeerId,
        change: impl FnOnce(Condition) -> Condition,
    ) -> bool {
        if self.tracked >= PEERS_MAX && self.states.get(peer).is_none_or(Option::is_none) {
            return false;
        }
        let state = self.states.entry(peer);
        self.tracked += usize::from(state.is_none());
        let before = state.unwrap_or_default();
        let now = *state.insert(change(before));
        for (total, track, was, is) in [
            (&mut self.up, self.up_track, before.up, now.up),
            (&mut self.done, self.done_track, before.done.holds(), now.done.holds()),
        ] {
            if was != is {
                *total = *total + u64::from(is) - u64::from(was);
                let column = tracks.column(time);
                tracks.add(track, column, if is { 1.0 } else { -1.0 });
            }
        }
        true
    }
}
