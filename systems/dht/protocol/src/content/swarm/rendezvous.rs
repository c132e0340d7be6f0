//! Peer discovery: a node acts as tracker for content that it does not hold, by remembering the peers that announced
//! it.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Instant, PeerId, Rng};
use serde::Serialize;

use super::{HOLDERS_MAX, OTHERS_MAX};
use crate::ring::Id;

/// An announcement expires after this time.
const REMEMBER: Duration = Duration::from_secs(90);

/// Maximum number of contents tracked.
const CONTENTS_MAX: usize = 4_096;

/// For each content, the peers that announced it and when.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Rendezvous(BTreeMap<Id, BTreeMap<PeerId, Instant>>);

impl Rendezvous {
    /// Records an announcement, and returns up to [`OTHERS_MAX`] other peers that recently announced the content.
    pub(super) fn greet(&mut self, root: Id, peer: PeerId, now: Instant, rng: &mut Rng) -> Vec<PeerId> {
        if self.0.len() >= CONTENTS_MAX && !self.0.contains_key(&root) {
            self.0.values_mut().for_each(|peers| peers.retain(|_, greeted| now.since(*greeted) < REMEMBER));
            self.0.retain(|_, peers| !peers.is_empty());
            if self.0.len() >= CONTENTS_MAX {
                return Vec::new();
            }
        }
        let peers = self.0.entry(root).or_default();
        peers.retain(|_, greeted| now.since(*greeted) < REMEMBER);
        let others: Vec<PeerId> = peers.keys().copied().filter(|&other| other != peer).collect();
        if peers.len() < HOLDERS_MAX || peers.contains_key(&peer) {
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
    fn who_comes_hears_of_those_who_came_lately() {
        let (mut meetings, mut rng, root) = (Rendezvous::default(), Rng::new(1), Id::of(b"root"));
        let mut greet = |peer, seconds| meetings.greet(root, PeerId(peer), at(seconds), &mut rng);
        assert_eq!(greet(1, 0), []);
        assert_eq!(greet(2, 60), [PeerId(1)]);
        assert_eq!(greet(2, 61), [PeerId(1)]);
        assert_eq!(greet(3, 100), [PeerId(2)]);
        assert_eq!(greet(1, 1_000), []);
    }

    #[test]
    fn there_is_an_end_to_what_it_remembers() {
        let (mut meetings, mut rng) = (Rendezvous::default(), Rng::new(1));
        for nth in 0..CONTENTS_MAX as u64 + 10 {
            meetings.greet(Id::of(&nth.to_be_bytes()), PeerId(nth), at(0), &mut rng);
        }
        for nth in 0..1_000 {
            let others = meetings.greet(Id::of(&0_u64.to_be_bytes()), PeerId(nth), at(1), &mut rng);
            assert!(others.len() <= OTHERS_MAX);
        }
        assert_eq!((meetings.0.len(), meetings.0.values().map(BTreeMap::len).max()), (CONTENTS_MAX, Some(HOLDERS_MAX)));
        meetings.greet(Id::of(b"new"), PeerId(1), at(1_000), &mut rng);
        assert_eq!(meetings.0.len(), 1);
    }
}
