//! The event queue: a two-level calendar queue (Brown, CACM 1988).
//!
//! Time is divided into buckets of 65.5 µs. The buckets of the current and the next epoch (67 ms each) form a ring and
//! take entries directly. Each later epoch, up to 69 s ahead, is one list that is distributed into buckets when it
//! approaches. Still later entries wait in a map of such lists. A bucket is sorted when it is opened.
//!
//! Entries are returned in (time, source) order, and ties in insertion order. This needs no sequence number, because
//! lists, distribution and the stable sort all preserve order. Nothing can be inserted before the open bucket.

use std::collections::BTreeMap;

use pool::{List, Place, Pool};
use sorted::Sorted;

mod pool;
mod sorted;

/// Log2 of a bucket's width in nanoseconds.
pub const BUCKET_BITS: u32 = 16;
/// Log2 of the number of buckets in an epoch.
const EPOCH_BUCKET_BITS: u32 = 10;
const EPOCH_BITS: u32 = BUCKET_BITS + EPOCH_BUCKET_BITS;
const OFFSET_MASK: u64 = (1 << EPOCH_BITS) - 1;
/// The number of buckets in the ring buffer, which covers the current and the next epoch.
const NEAR: usize = 2 << EPOCH_BUCKET_BITS;
/// The number of future epochs that have their own list in `far`.
const FAR: usize = 1024;

/// An item that a [`Calendar`] can schedule.
pub trait Entry {
    /// Returns the source id, which breaks ties between simultaneous entries. Must be below 2^24.
    fn source(&self) -> u32;
}

/// The pending events of a shard.
#[derive(Clone)]
pub struct Calendar<E> {
    pool: Pool<E>,
    near: Vec<List>,
    near_used: Bits<{ NEAR / 64 }>,
    far: Vec<FarList>,
    far_used: Bits<{ FAR / 64 }>,
    beyond: BTreeMap<u64, FarList>,
    /// The epoch of the most recently opened bucket.
    epoch: u64,
    /// The first bucket that has not been opened yet.
    next: u64,
    open: Option<u64>,
    sorted: Sorted,
    /// Entries pushed into the open bucket after it was sorted, keyed by time, source and insertion order.
    late: BTreeMap<(u64, u32, u32), E>,
    late_count: u32,
    len: usize,
}

/// The location of the next entry.
#[derive(Clone, Copy)]
pub(crate) enum Next {
    /// The entry is one of those that were sorted when the bucket was opened.
    Sorted(Place),
    /// The entry was pushed after the bucket was opened.
    Late,
}

/// The entries of one epoch, and the earliest time offset among them.
#[derive(Clone, Copy)]
struct FarList {
    list: List,
    offset_min: u32,
}

impl FarList {
    const EMPTY: Self = Self { list: List::EMPTY, offset_min: u32::MAX };
}

impl<E: Entry> Default for Calendar<E> {
    fn default() -> Self {
        Self::new()
    }
}

impl<E: Entry> Calendar<E> {
    /// Creates an empty calendar.
    pub fn new() -> Self {
        Self {
            pool: Pool::new(),
            near: vec![List::EMPTY; NEAR],
            near_used: Bits::EMPTY,
            far: vec![FarList::EMPTY; FAR],
            far_used: Bits::EMPTY,
            beyond: BTreeMap::new(),
            epoch: 0,
            next: 0,
            open: None,
            sorted: Sorted::default(),
            late: BTreeMap::new(),
            late_count: 0,
            len: 0,
        }
    }

    /// Adds an entry. Its time must not precede the open bucket, or the next bucket if none is open.
    #[inline]
    pub fn push(&mut self, time: u64, entry: E) {
        let (bucket, epoch) = (time >> BUCKET_BITS, time >> EPOCH_BITS);
        let offset = (time & OFFSET_MASK) as u32;
        self.len += 1;
        if bucket < self.next {
            debug_assert_eq!(self.open, Some(bucket), "an entry in the past");
            self.late_count += 1;
            self.late.insert((time, entry.source(), self.late_count), entry);
        } else if epoch <= self.epoch + 1 {
            let slot = bucket as usize % NEAR;
            self.near_used.set(slot);
            self.pool.push(&mut self.near[slot], offset, entry);
        } else {
            self.push_far(epoch, offset, entry);
        }
    }

    fn push_far(&mut self, epoch: u64, offset: u32, entry: E) {
        let far = if epoch < self.epoch + FAR as u64 {
            let slot = epoch as usize % FAR;
            self.far_used.set(slot);
            &mut self.far[slot]
        } else {
            self.beyond.entry(epoch).or_insert(FarList::EMPTY)
        };
        far.offset_min = far.offset_min.min(offset);
        self.pool.push(&mut far.list, offset, entry);
    }

    /// Returns the first non-empty bucket that has not been opened.
    pub fn next_bucket(&self) -> Option<u64> {
        if let Some(ahead) = self.near_used.first_from(self.next as usize % NEAR) {
            return Some(self.next + ahead as u64);
        }
        let bucket =
            |epoch: u64, far: &FarList| (epoch << EPOCH_BUCKET_BITS) + u64::from(far.offset_min >> BUCKET_BITS);
        if let Some(ahead) = self.far_used.first_from(self.epoch as usize % FAR) {
            let epoch = self.epoch + ahead as u64;
            return Some(bucket(epoch, &self.far[epoch as usize % FAR]));
        }
        self.beyond.first_key_value().map(|(&epoch, far)| bucket(epoch, far))
    }

    /// Opens and sorts a bucket. All earlier buckets must be empty.
    pub(crate) fn open(&mut self, bucket: u64) {
        debug_assert!(self.open.is_none() && self.next_bucket().is_none_or(|next| next >= bucket));
        if bucket >> EPOCH_BUCKET_BITS > self.epoch {
            self.enter(bucket >> EPOCH_BUCKET_BITS);
        }
        let slot = bucket as usize % NEAR;
        self.near_used.clear(slot);
        let list = std::mem::replace(&mut self.near[slot], List::EMPTY);
        self.sorted.fill(&self.pool, list);
        (self.open, self.next) = (Some(bucket), bucket + 1);
    }

    /// Returns the time and location of the next entry in the open bucket.
    #[inline]
    pub(crate) fn peek(&self) -> Option<(u64, Next)> {
        let base = self.open? << BUCKET_BITS;
        let sorted = self.sorted.first();
        if !self.late.is_empty()
            && let Some((&(time, source, _), _)) = self.late.first_key_value()
            && sorted.is_none_or(|(within, place)| (time, source) < (base + within, self.source_at(place)))
        {
            return Some((time, Next::Late));
        }
        sorted.map(|(within, place)| (base + within, Next::Sorted(place)))
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    fn source_at(&self, place: Place) -> u32 {
        self.pool.get(place).map_or(0, |(_, entry)| entry.source())
    }

    /// Removes the entry that `peek` returned.
    #[inline]
    pub(crate) fn take(&mut self, next: Next) -> Option<E> {
        self.len -= 1;
        match next {
            Next::Sorted(place) => {
                self.sorted.advance();
                self.pool.take(place)
            }
            Next::Late => self.late.pop_first().map(|(_, entry)| entry),
        }
    }

    /// Returns the next `count` entries of the open bucket, ignoring those pushed after it was opened.
    #[inline]
    pub(crate) fn ahead(&self, count: usize) -> impl Iterator<Item = &E> {
        self.sorted.ahead(count).filter_map(|place| self.pool.get(place).map(|(_, entry)| entry))
    }

    /// Returns the open bucket's remaining entries in order, with their times. Empty while `late` has entries.
    pub(crate) fn upcoming(&self) -> impl Iterator<Item = (u64, &E)> {
        let base = self.open.filter(|_| self.late.is_empty()).map(|bucket| bucket << BUCKET_BITS);
        self.sorted.rest().map_while(move |(within, place)| Some((base? + within, self.pool.get(place)?.1)))
    }

    /// Returns whether the open bucket has an entry with this time and source.
    pub(crate) fn has_open(&self, time: u64, source: u32) -> bool {
        let offset = time % (1 << BUCKET_BITS);
        self.sorted.rest().any(|(within, place)| within == offset && self.source_at(place) == source)
            || self.late.keys().any(|key| (key.0, key.1) == (time, source))
    }

    pub(crate) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Returns whether the bucket that contains `time` is open.
    pub(crate) fn is_open_at(&self, time: u64) -> bool {
        self.open == Some(time >> BUCKET_BITS)
    }

    /// Closes the open bucket, which must be empty.
    pub(crate) fn close(&mut self) {
        debug_assert!(self.peek().is_none());
        self.sorted.release(&mut self.pool);
        self.open = None;
    }

    /// Distributes the entries of `epoch` and the next epoch into buckets. All earlier epochs must be empty.
    fn enter(&mut self, epoch: u64) {
        let before = std::mem::replace(&mut self.epoch, epoch);
        while let Some(first) = self.beyond.first_entry().filter(|first| *first.key() < epoch + FAR as u64) {
            let slot = *first.key() as usize % FAR;
            debug_assert_eq!(self.far[slot].list.len(), 0);
            self.far_used.set(slot);
            self.far[slot] = first.remove();
        }
        for near in (epoch..=epoch + 1).filter(|&near| near > before + 1) {
            let slot = near as usize % FAR;
            self.far_used.clear(slot);
            let far = std::mem::replace(&mut self.far[slot], FarList::EMPTY);
            self.distribute(near, far.list);
        }
    }

    fn distribute(&mut self, epoch: u64, list: List) {
        let first = (epoch << EPOCH_BUCKET_BITS) as usize % NEAR;
        for chunk in self.pool.chunks(list) {
            for place in self.pool.places(list, chunk) {
                if let Some((offset, entry)) = self.pool.remove(place) {
                    let slot = first + (offset >> BUCKET_BITS) as usize;
                    self.near_used.set(slot);
                    self.pool.push(&mut self.near[slot], offset, entry);
                }
            }
            self.pool.free(chunk.id);
        }
    }

    /// Returns all entries with their times, for a snapshot. Entries of equal time and source keep their order.
    pub(crate) fn entries(&self) -> Vec<(u64, &E)> {
        let mut entries = Vec::new();
        let base = self.open.unwrap_or(0) << BUCKET_BITS;
        let open = self.sorted.rest().filter_map(|(within, place)| Some((base + within, self.pool.get(place)?.1)));
        entries.extend(open);
        entries.extend(self.late.iter().map(|(key, entry)| (key.0, entry)));
        let near = self.next..(self.epoch + 2) << EPOCH_BUCKET_BITS;
        let near = near.map(|bucket| (bucket >> EPOCH_BUCKET_BITS, self.near[bucket as usize % NEAR]));
        let far = (self.epoch + 2..self.epoch + FAR as u64).map(|epoch| (epoch, self.far[epoch as usize % FAR].list));
        let beyond = self.beyond.iter().map(|(&epoch, far)| (epoch, far.list));
        for (epoch, list) in near.chain(far).chain(beyond) {
            for chunk in self.pool.chunks(list) {
                let stored = self.pool.places(list, chunk).filter_map(|place| self.pool.get(place));
                entries.extend(stored.map(|(offset, entry)| ((epoch << EPOCH_BITS) + u64::from(offset), entry)));
            }
        }
        entries
    }
}

/// A circular bit set.
#[derive(Clone)]
struct Bits<const WORDS: usize>([u64; WORDS]);

impl<const WORDS: usize> Bits<WORDS> {
    const EMPTY: Self = Self([0; WORDS]);

    #[inline]
    fn set(&mut self, bit: usize) {
        self.0[bit / 64] |= 1 << (bit % 64);
    }

    #[inline]
    fn clear(&mut self, bit: usize) {
        self.0[bit / 64] &= !(1 << (bit % 64));
    }

    /// Returns the distance from `start` to the next set bit, wrapping around.
    fn first_from(&self, start: usize) -> Option<usize> {
        let (word, shift) = (start / 64, start % 64);
        let rest = self.0[word] >> shift;
        if rest != 0 {
            return Some(rest.trailing_zeros() as usize);
        }
        for step in 1..=WORDS {
            let bits = self.0[(word + step) % WORDS];
            if bits != 0 {
                return Some(step * 64 + bits.trailing_zeros() as usize - shift);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use std::cmp::Reverse;
    use std::collections::BinaryHeap;

    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug, PartialEq, Eq)]
    struct Item {
        source: u32,
        count: u32,
    }

    impl Entry for Item {
        fn source(&self) -> u32 {
            self.source
        }
    }

    /// A calendar, and a binary heap as its reference model.
    struct Pair {
        calendar: Calendar<Item>,
        heap: BinaryHeap<Reverse<(u64, u32, u32)>>,
        count: u32,
    }

    impl Pair {
        fn new() -> Self {
            Self { calendar: Calendar::new(), heap: BinaryHeap::new(), count: 0 }
        }

        fn push(&mut self, time: u64, source: u32) {
            self.count += 1;
            self.calendar.push(time, Item { source, count: self.count });
            self.heap.push(Reverse((time, source, self.count)));
        }

        /// Pops all entries and compares them with the heap's. After each pop, `more` may supply an entry to push.
        fn drain(&mut self, mut more: impl FnMut(u64) -> Option<(u64, u32)>) {
            while let Some(bucket) = self.calendar.next_bucket() {
                assert_eq!(self.heap.peek().unwrap().0.0 >> BUCKET_BITS, bucket);
                self.calendar.open(bucket);
                while let Some((time, next)) = self.calendar.peek() {
                    let item = self.calendar.take(next).unwrap();
                    assert_eq!(self.heap.pop().unwrap().0, (time, item.source, item.count));
                    if let Some((after, source)) = more(time) {
                        self.push(time + after, source);
                    }
                }
                self.calendar.close();
            }
            assert!(self.heap.is_empty() && self.calendar.entries().is_empty());
        }
    }

    /// Generates delays that reach every level: the open bucket, the ring, the epoch lists and the overflow map.
    fn span() -> impl Strategy<Value = u64> {
        prop_oneof![
            3 => Just(0_u64),
            3 => 0_u64..70_000,
            5 => 0_u64..200_000_000,
            3 => 0_u64..70_000_000_000,
            1 => 0_u64..20_000_000_000_000,
        ]
    }

    proptest! {
        #[test]
        fn pop_order_matches_binary_heap(
            first in proptest::collection::vec((span(), 0_u32..4), 0..300),
            later in proptest::collection::vec(proptest::option::of((span(), 0_u32..4)), 0..300),
        ) {
            let mut pair = Pair::new();
            first.into_iter().for_each(|(time, source)| pair.push(time, source));
            let mut later = later.into_iter();
            pair.drain(|_| later.next().flatten());
        }

        #[test]
        fn dense_buckets_are_sorted(times in proptest::collection::vec((0_u64..1 << BUCKET_BITS, 0_u32..9), 0..3_000)) {
            let mut pair = Pair::new();
            times.into_iter().for_each(|(time, source)| pair.push(time, source));
            pair.drain(|_| None);
        }

        #[test]
        fn rebuilt_calendar_preserves_pop_order(times in proptest::collection::vec((span(), 0_u32..4), 1..200)) {
            let mut pair = Pair::new();
            times.iter().for_each(|&(time, source)| pair.push(time, source));
            let mut copy = Calendar::new();
            for (time, item) in pair.calendar.entries() {
                copy.push(time, item.clone());
            }
            pair.calendar = copy;
            pair.drain(|_| None);
        }
    }

    #[test]
    fn entries_can_be_pushed_into_a_partly_processed_bucket() {
        let mut pair = Pair::new();
        pair.push(10, 1);
        pair.push(20, 1);
        pair.calendar.open(0);
        let take = |calendar: &mut Calendar<Item>| {
            let (time, next) = calendar.peek().unwrap();
            (time, calendar.take(next).unwrap().source)
        };
        assert_eq!(take(&mut pair.calendar), (10, 1));
        pair.calendar.push(12, Item { source: 5, count: 0 });
        pair.calendar.push(20, Item { source: 0, count: 0 });
        pair.calendar.push(20, Item { source: 1, count: 0 });
        assert_eq!(pair.calendar.entries().len(), 4);
        let rest: Vec<(u64, u32)> = (0..4).map(|_| take(&mut pair.calendar)).collect();
        assert_eq!(rest, [(12, 5), (20, 0), (20, 1), (20, 1)]);
        assert!(pair.calendar.entries().is_empty() && pair.calendar.peek().is_none());
    }

    #[test]
    fn freed_chunks_are_reused() {
        let mut pair = Pair::new();
        for round in 0..50 {
            for step in 0..1_000 {
                pair.push(round * 1_000_000_000 + step * 50_000, step as u32 % 7);
            }
            pair.drain(|_| None);
        }
        assert!(pair.calendar.pool.capacity() < 2_000, "{}", pair.calendar.pool.capacity());
    }
}
