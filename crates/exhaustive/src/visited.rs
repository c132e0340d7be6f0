//! The set of visited fingerprints: a lock-free table with linear probing, which grows only between rounds of work.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The table has this many segments. They grow one at a time, so that growing needs little extra memory.
const SEGMENTS: usize = 64;

pub(crate) struct Visited {
    pub segments: Vec<Segment>,
    /// The number of fingerprints, and of those for which room is reserved.
    used: AtomicU64,
}

/// Its length is a power of two, and 0 marks a free slot.
pub(crate) struct Segment(Box<[AtomicU64]>);

impl Segment {
    fn new(slots: usize) -> Self {
        Self((0..slots).map(|_| AtomicU64::new(0)).collect())
    }

    /// Uses the highest bits, so that growing reads and writes in order.
    #[inline]
    fn home(&self, fingerprint: u64) -> usize {
        (fingerprint >> (64 - self.0.len().trailing_zeros())) as usize
    }

    pub fn grow(&mut self) {
        let mut old = std::mem::replace(self, Self::new(2 * self.0.len()));
        for fingerprint in old.0.iter_mut().map(|slot| *slot.get_mut()).filter(|fingerprint| *fingerprint != 0) {
            let mut slot = self.home(fingerprint);
            while *self.0[slot].get_mut() != 0 {
                slot = (slot + 1) & (self.0.len() - 1);
            }
            *self.0[slot].get_mut() = fingerprint;
        }
    }
}

impl Visited {
    pub fn new() -> Self {
        Self { segments: (0..SEGMENTS).map(|_| Segment::new(1024)).collect(), used: AtomicU64::new(0) }
    }

    pub fn bytes(&self) -> u64 {
        (8 * SEGMENTS * self.segments[0].0.len()) as u64
    }

    /// Reserves room for this many insertions, unless the table would then be more than three quarters full.
    pub fn reserve(&self, count: u64) -> bool {
        let add = |used| Some(used + count).filter(|used| *used <= self.bytes() / 8 / 4 * 3);
        self.used.try_update(Relaxed, Relaxed, add).is_ok()
    }

    /// Gives back room that was not needed.
    pub fn release(&self, count: u64) {
        self.used.fetch_sub(count, Relaxed);
    }

    /// Reads a fingerprint's slot. A loop of such reads overlaps their cache misses, which insertions cannot.
    #[inline]
    pub fn touch(&self, fingerprint: u64) -> u64 {
        let segment = &self.segments[fingerprint as usize % SEGMENTS];
        segment.0[segment.home(fingerprint)].load(Relaxed)
    }

    /// Returns whether the fingerprint is new.
    #[inline]
    pub fn insert(&self, fingerprint: u64) -> bool {
        let segment = &self.segments[fingerprint as usize % SEGMENTS];
        let fingerprint = fingerprint.max(1);
        let mut slot = segment.home(fingerprint);
        loop {
            let known = match segment.0[slot].load(Relaxed) {
                0 => segment.0[slot].compare_exchange(0, fingerprint, Relaxed, Relaxed).unwrap_or_else(|known| known),
                known => known,
            };
            if known == 0 || known == fingerprint {
                return known == 0;
            }
            slot = (slot + 1) & (segment.0.len() - 1);
        }
    }
}
