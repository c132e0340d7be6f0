//! Tracks each peer's progress targets, and whether the peer is done.

use std::collections::BTreeMap;

use rumormill_core::trace::Kind;
use rumormill_core::{Instant, PeerId};

use super::{Slow, TargetCount};
use crate::batch::EventRef;
use crate::completion::Done;
use crate::peer_table::PeerTable;

/// Maximum number of tracked (peer, progress target) pairs.
const TARGETS_MAX: usize = 2_000_000;

#[derive(Default)]
pub(super) struct Progress {
    /// Whether each peer has any events. Every event accesses this table, so it is kept small to fit in the CPU cache.
    seen: PeerTable<bool>,
    peers: PeerTable<Done>,
    /// When each peer most recently finished.
    done_at: PeerTable<Instant>,
    targets: Vec<(String, PeerTable<Option<PeerTarget>>)>,
    tracked: usize,
    /// The number of updates ignored because [`TARGETS_MAX`] was reached.
    pub(super) untracked: u64,
}

#[derive(Clone, Copy)]
struct PeerTarget {
    value: u64,
    goal: u64,
    /// When the peer's value last reached its goal. Meaningless while the target is unmet.
    met_at: Instant,
}

impl PeerTarget {
    const fn is_met(&self) -> bool {
        self.value >= self.goal
    }
}

impl Progress {
    /// Applies an event, and returns the change in the number of peers that are done.
    #[inline]
    pub(super) fn add(&mut self, event: &EventRef<'_>) -> i64 {
        if event.peer == PeerId(0) {
            return 0;
        }
        *self.seen.entry(event.peer) = true;
        if !matches!(event.kind, Kind::Progress | Kind::Done | Kind::Started | Kind::Restarted | Kind::Crashed) {
            return 0;
        }
        let (was_unmet, is_unmet) =
            if event.kind == Kind::Progress { self.update_target(event) } else { (false, false) };
        let peer = self.peers.entry(event.peer);
        let now = peer.after(event.kind).with_target(was_unmet, is_unmet);
        let before = std::mem::replace(peer, now);
        if now.holds() && !before.holds() {
            *self.done_at.entry(event.peer) = event.time;
        }
        i64::from(now.holds()) - i64::from(before.holds())
    }

    /// Prefetches the table entries that `event` will update. See [`PeerTable::touch`].
    pub(super) fn touch(&self, event: &EventRef<'_>) {
        if event.kind == Kind::Progress {
            self.peers.touch(event.peer);
            self.done_at.touch(event.peer);
            for (_, peers) in self.targets.iter().take(2) {
                peers.touch(event.peer);
            }
        }
    }

    /// Updates one of a peer's progress targets. Returns `(was_unmet, is_unmet)`.
    fn update_target(&mut self, event: &EventRef<'_>) -> (bool, bool) {
        let index = self.targets.iter().position(|(name, _)| name == event.name);
        let known = index.and_then(|index| *self.targets[index].1.get(event.peer)?);
        if known.is_none() && self.tracked >= TARGETS_MAX {
            self.untracked += 1;
            return (false, false);
        }
        self.tracked += usize::from(known.is_none());
        let index = index.unwrap_or_else(|| {
            self.targets.push((event.name.into(), PeerTable::default()));
            self.targets.len() - 1
        });
        let met_at = known.filter(PeerTarget::is_met).map_or(event.time, |known| known.met_at);
        let now = PeerTarget { value: event.value, goal: event.goal, met_at };
        *self.targets[index].1.entry(event.peer) = Some(now);
        (known.is_some_and(|known| !known.is_met()), !now.is_met())
    }

    /// Yields `(peer, is_done)` for each peer that has events.
    fn seen(&self) -> impl Iterator<Item = (PeerId, bool)> {
        let is_done = |peer| self.peers.get(peer).is_some_and(|done| done.holds());
        self.seen.iter().filter(|(_, is_seen)| **is_seen).map(move |(peer, _)| (peer, is_done(peer)))
    }

    pub(super) fn peers(&self) -> u64 {
        self.seen().count() as u64
    }

    pub(super) fn done(&self) -> u64 {
        self.seen().filter(|&(_, is_done)| is_done).count() as u64
    }

    pub(super) fn targets(&self) -> BTreeMap<String, TargetCount> {
        let count = |peers: &PeerTable<Option<PeerTarget>>| {
            let mut count = TargetCount::default();
            for target in peers.iter().filter_map(|(_, target)| *target) {
                count.peers += 1;
                count.value = count.value.saturating_add(target.value);
                count.goal = count.goal.saturating_add(target.goal);
                if target.is_met() {
                    let met = target.met_at.as_secs_f64();
                    count.met += 1;
                    count.first_met_s = Some(count.first_met_s.map_or(met, |first| first.min(met)));
                    count.last_met_s = Some(count.last_met_s.map_or(met, |last| last.max(met)));
                }
            }
            count
        };
        self.targets.iter().map(|(name, peers)| (name.clone(), count(peers))).collect()
    }

    /// Returns the `count` slowest peers, unfinished peers first. The list is empty if no peer is done.
    pub(super) fn slowest(&self, count: usize) -> Vec<Slow> {
        if self.done() == 0 {
            return Vec::new();
        }
        let done_at = |(peer, is_done): (PeerId, bool)| (self.done_at.get(peer).copied().filter(|_| is_done), peer);
        let mut peers: Vec<(Option<Instant>, PeerId)> = self.seen().map(done_at).collect();
        let sort_key =
            |&(done, peer): &(Option<Instant>, PeerId)| (std::cmp::Reverse(done.unwrap_or(Instant::MAX)), peer);
        if peers.len() > count {
            peers.select_nth_unstable_by_key(count, sort_key);
            peers.truncate(count);
        }
        peers.sort_unstable_by_key(sort_key);
        peers.into_iter().map(|(done, peer)| Slow { peer: peer.0, done_s: done.map(Instant::as_secs_f64) }).collect()
    }
}
