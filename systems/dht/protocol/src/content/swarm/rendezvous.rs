//! Peer discovery: a node acts as a tracker for torrents that it does not hold, recording who announced them.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Instant, PeerId, Rng};
use serde::Serialize;

use super::{OTHERS_MAX, PROVIDERS_MAX};
use crate::ring::Id;

/// An announcement expires after this time.
const ANNOUNCEMENT_TTL: Duration = Duration::from_secs(90);

const CONTENTS_MAX: usize = 4_096;

/// For each torrent's root hash, the time of each peer's latest announcement.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Rendezvous(BTreeMap<Id, BTreeMap<PeerId, Instant>>);

impl Rendezvous {
    /// Records an announcement, and returns up to [`OTHERS_MAX`] other peers that recently announced the content.
    pub(super) fn announce(&mut self, root: Id, peer: PeerId, now: Instant, rng: &mut Rng) -> Vec<PeerId> {
        if self.0.len() >= CONTENTS_MAX && !self.0.contains_key(&root) {
            self.0.values_mut().for_each(|peers| peers.retain(|_, announced| now.since(*announced) < ANNOUNCEMENT_TTL));
            self.0.retain(|_, peers| !peers.is_empty());
            if self.0.len() >= CONTENTS_MAX {
                return Vec::new();
            }
        }
        let peers = self.0.entry(root).or_default();
        peers.retain(|_, announced| now.since(*announced) < ANNOUNCEMENT_TTL);
        let others: Vec<PeerId> = peers.keys().copied().filter(|&other| other != peer).collect();
        if peers.len() < PROVIDERS_MAX || peers.contains_key(&peer) {
            peers.insert(peer, now);
        }
        rng.sample(&others, OTHERS_MAX).to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn tracker_returns_other_peers_with_unexpired_announcements() {
        let (mut tracker, mut rng, root) = (Rendezvous::default(), Rng::new(1), Id::of(b"root"));
        let mut announce = |peer, seconds| tracker.announce(root, PeerId(peer), at(seconds), &mut rng);
        assert_eq!(announce(1, 0), []);
        assert_eq!(announce(2, 60), [PeerId(1)]);
        assert_eq!(announce(2, 61), [PeerId(1)]);
        assert_eq!(announce(3, 100), [PeerId(2)]);
        assert_eq!(announce(1, 1_000), []);
    }

    #[test]
    fn tracker_limits_the_number_of_torrents_and_peers_it_stores() {
        let (mut tracker, mut rng) = (Rendezvous::default(), Rng::new(1));
        for nth in 0..CONTENTS_MAX as u64 + 10 {
            tracker.announce(Id::of(&nth.to_be_bytes()), PeerId(nth), at(0), &mut rng);
        }
        for nth in 0..1_000 {
            let others = tracker.announce(Id::of(&0_u64.to_be_bytes()), PeerId(nth), at(1), &mut rng);
            assert!(others.len() <= OTHERS_MAX);
        }
        assert_eq!((tracker.0.len(), tracker.0.values().map(BTreeMap::len).max()), (CONTENTS_MAX, Some(PROVIDERS_MAX)));
        tracker.announce(Id::of(b"new"), PeerId(1), at(1_000), &mut rng);
        assert_eq!(tracker.0.len(), 1);
    }
}
