//! Admission control: rejects messages that violate the protocol, and rate-limits each peer's writes.
//!
//! Peer authorization happens at link setup, not here.

use std::collections::BTreeMap;

use rumormill_core::{Instant, PeerId};
use serde::Serialize;

use super::config::REPLICATION_FACTOR_MAX;
use super::message::Route;
use super::range_digest::LISTED_KEYS_MAX;
use super::{Message, VALUE_MAX, Write};

/// The burst allowance, in seconds' worth of traffic at the rate limit.
const BURST_SECONDS: u64 = 10;

/// Maximum number of peers whose write rate is tracked. At the limit, peers whose leaky buckets have drained are
/// evicted. If no bucket has drained, writes from untracked peers are dropped.
const TRACKED_PEERS_MAX: usize = 4096;

/// The write rate limit of each peer.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct RateLimits(BTreeMap<PeerId, RateLimit>);

/// A leaky bucket, which held `used` bytes at time `at`.
#[derive(Clone, Copy, Debug, Serialize)]
struct RateLimit {
    used: u64,
    at: Instant,
}

impl RateLimit {
    /// Returns the bucket's level at `now`, after draining at `bytes_per_second`.
    fn used_at(self, now: Instant, bytes_per_second: u64) -> u64 {
        let back = now.since(self.at).as_micros().saturating_mul(bytes_per_second.into()) / 1_000_000;
        self.used.saturating_sub(u64::try_from(back).unwrap_or(u64::MAX))
    }
}

impl RateLimits {
    /// Counts a message against its sender's rate limit. Returns false if it exceeds the limit and must be dropped.
    pub(super) fn permit(&mut self, from: PeerId, message: &Message, now: Instant, bytes_per_second: u64) -> bool {
        let bytes = bytes_to_store(message);
        if bytes == 0 {
            return true;
        }
        if self.0.len() >= TRACKED_PEERS_MAX && !self.0.contains_key(&from) {
            self.0.retain(|_, limit| limit.used_at(now, bytes_per_second) > 0);
            if self.0.len() >= TRACKED_PEERS_MAX {
                return false;
            }
        }
        let used = self.0.get(&from).map_or(0, |limit| limit.used_at(now, bytes_per_second));
        // A peer whose leaky bucket has fully drained may send one message of any size.
        let is_permitted = used == 0 || used + bytes <= bytes_per_second.saturating_mul(BURST_SECONDS);
        let used = if is_permitted { used + bytes } else { used };
        self.0.insert(from, RateLimit { used, at: now });
        is_permitted
    }
}

/// Returns the bytes that the message asks this node to store. Data that this node requested does not count.
fn bytes_to_store(message: &Message) -> u64 {
    let size = match message {
        Message::Write { write, .. } => 64 + write.value.as_ref().map_or(0, |(value, _)| value.len()),
        Message::Replicate { copy, .. } => copy.versions.size(),
        Message::Push { copies, .. } => copies.copies.iter().map(|(_, versions)| versions.size()).sum(),
        _ => 0,
    };
    size as u64
}

/// Returns the reason for rejecting the message, or `None` if it is valid.
pub(super) fn refusal(message: &Message) -> Option<&'static str> {
    match message {
        Message::Write { write: Write { value: Some((value, _)), .. }, .. } if value.len() > VALUE_MAX => {
            Some("a value that is too large")
        }
        Message::Write { write: Write { seen, .. }, .. } | Message::ReplicateAck { seen: Some(seen), .. }
            if !seen.is_sound() =>
        {
            Some("an invalid version vector")
        }
        Message::Write { key, .. } if key.is_an_authors() => Some("an unsigned write to a signed key"),
        Message::Write { others: to, .. } | Message::ReplicateTo { to, .. } if to.len() > REPLICATION_FACTOR_MAX => {
            Some("more replicas than the maximum replication factor")
        }
        Message::ReadResponse { route: Route::Changed(preference_list), .. } if !preference_list.is_sound() => {
            Some("a range that its owner does not own")
        }
        Message::ReadResponse { copy, .. } | Message::Replicate { copy, .. } if !copy.versions.is_sound() => {
            Some("invalid versions")
        }
        Message::PullResponse { copies, .. } | Message::Push { copies, .. }
            if !copies.copies.iter().all(|(_, versions)| versions.is_sound()) =>
        {
            Some("invalid versions")
        }
        Message::Pull { keys, .. } if keys.len() > LISTED_KEYS_MAX => Some("too many keys in one request"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::dht::message::ReplicaState;
    use crate::dht::{VersionVector, Versions};
    use crate::ring::Id;

    #[test]
    fn rate_limits_are_enforced_per_peer() {
        let mut limits = RateLimits::default();
        let versions = Versions::of_block(vec![0; 1_000].into(), None);
        let size = versions.size() as u64;
        let copy = ReplicaState { versions, now: Instant::ZERO };
        let keep = Message::Replicate { call: (PeerId(1), 0), key: Id::default(), copy };
        let permits = |limits: &mut RateLimits, peer, seconds| {
            let now = Instant::ZERO + Duration::from_secs(seconds);
            (0..100).take_while(|_| limits.permit(PeerId(peer), &keep, now, size)).count()
        };
        assert_eq!([permits(&mut limits, 1, 0), permits(&mut limits, 2, 0)], [10, 10]);
        assert_eq!([permits(&mut limits, 1, 3), permits(&mut limits, 1, 3)], [3, 0]);
        let kept = Message::ReplicateAck { ticket: 1, seen: Some(VersionVector::default()) };
        assert!(limits.permit(PeerId(1), &kept, Instant::ZERO + Duration::from_secs(3), size), "answers are free");
        assert_eq!(permits(&mut limits, 1, 1_000), 10);
        let many = (0..9_000).filter(|&peer| permits(&mut limits, peer, 1_000) > 0).count();
        assert!(many <= TRACKED_PEERS_MAX && limits.0.len() <= TRACKED_PEERS_MAX, "{many}");
    }
}
