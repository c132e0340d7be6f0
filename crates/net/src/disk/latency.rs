//! Tracks commit latency.

use std::time::Duration;

/// Commits that take less than this may run inline.
const FAST: Duration = Duration::from_millis(1);

/// Commits larger than this are assumed to be slow, and are excluded from the latency estimate.
const MAX_BYTES: usize = 256 << 10;

/// An estimate of the latency of small commits.
#[derive(Debug)]
pub(super) struct CommitLatency {
    estimate: Duration,
}

impl Default for CommitLatency {
    /// Assumes a slow disk until several commits have been fast.
    fn default() -> Self {
        Self { estimate: 10 * FAST }
    }
}

impl CommitLatency {
    #[cfg(test)]
    pub fn fast() -> Self {
        Self { estimate: Duration::ZERO }
    }

    pub fn is_fast(&self, bytes: usize) -> bool {
        bytes <= MAX_BYTES && self.estimate < FAST
    }

    /// Records a commit's latency. A slow commit raises the estimate at once, which then decays over dozens of commits.
    pub fn record(&mut self, bytes: usize, took: Duration) {
        if bytes <= MAX_BYTES {
            self.estimate = took.max((7 * self.estimate + took) / 8);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_counts_as_fast_only_after_several_fast_commits() {
        let (mut latency, fast, slow) = (CommitLatency::default(), FAST / 4, 30 * FAST);
        let until_fast = |latency: &mut CommitLatency| {
            (1..1_000).find(|_| {
                latency.record(100, fast);
                latency.is_fast(100)
            })
        };
        assert!((5..50).contains(&until_fast(&mut latency).unwrap()));
        assert!(!latency.is_fast(MAX_BYTES + 1));
        latency.record(MAX_BYTES + 1, slow);
        assert!(latency.is_fast(100), "large commits are not sampled");
        latency.record(100, slow);
        assert!((5..50).contains(&until_fast(&mut latency).unwrap()));
    }
}
