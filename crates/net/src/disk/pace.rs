//! Tracks commit latency.

use std::time::Duration;

/// Commits that take less than this may run inline.
const QUICK: Duration = Duration::from_millis(1);

/// Larger commits are neither sampled nor expected to be fast.
const MAX_BYTES: usize = 256 << 10;

/// An estimate of the latency of small commits.
#[derive(Debug)]
pub(super) struct Pace {
    usual: Duration,
}

impl Default for Pace {
    /// Assumes a slow disk until several commits have been fast.
    fn default() -> Self {
        Self { usual: 10 * QUICK }
    }
}

impl Pace {
    #[cfg(test)]
    pub fn quick() -> Self {
        Self { usual: Duration::ZERO }
    }

    /// Whether a commit of this size is expected to be fast.
    pub fn is_quick(&self, bytes: usize) -> bool {
        bytes <= MAX_BYTES && self.usual < QUICK
    }

    /// Records a commit. A slow one raises the estimate at once, and its effect decays over dozens of commits.
    pub fn note(&mut self, bytes: usize, took: Duration) {
        if bytes <= MAX_BYTES {
            self.usual = took.max((7 * self.usual + took) / 8);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_quick_when_it_has_been_for_a_while() {
        let (mut pace, fast, slow) = (Pace::default(), QUICK / 4, 30 * QUICK);
        let until_quick = |pace: &mut Pace| {
            (1..1_000).find(|_| {
                pace.note(100, fast);
                pace.is_quick(100)
            })
        };
        assert!((5..50).contains(&until_quick(&mut pace).unwrap()));
        assert!(!pace.is_quick(MAX_BYTES + 1));
        pace.note(MAX_BYTES + 1, slow);
        assert!(pace.is_quick(100), "that a long one takes long says nothing of short ones");
        pace.note(100, slow);
        assert!((5..50).contains(&until_quick(&mut pace).unwrap()));
    }
}
