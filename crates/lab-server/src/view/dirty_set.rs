//! The dirty set: a FIFO queue of changed indices, without duplicates.

use std::collections::VecDeque;

/// A FIFO set of indices. Reinserting an index keeps its position, so frequent updates cannot starve other indices.
#[derive(Debug, Default)]
pub struct Dirty {
    queue: VecDeque<u32>,
    waiting: Vec<u64>,
}

impl Dirty {
    /// Queues an index, unless it is already queued.
    pub fn insert(&mut self, number: u32) {
        let (word, bit) = (number as usize / 64, 1_u64 << (number % 64));
        if self.waiting.len() <= word {
            self.waiting.resize(word + 1, 0);
        }
        if self.waiting[word] & bit == 0 {
            self.waiting[word] |= bit;
            self.queue.push_back(number);
        }
    }

    /// Removes the `count` oldest indices.
    pub fn remove_first(&mut self, count: usize) {
        for number in self.queue.drain(..count) {
            self.waiting[number as usize / 64] &= !(1 << (number % 64));
        }
    }

    /// Whether the set is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Iterates over the indices, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = u32> {
        self.queue.iter().copied()
    }

    /// Removes all indices.
    pub fn clear(&mut self) {
        self.remove_first(self.queue.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reinserting_a_dirty_index_preserves_queue_order() {
        let mut dirty = Dirty::default();
        [5, 900, 5, 2, 900].into_iter().for_each(|number| dirty.insert(number));
        assert!(dirty.iter().eq([5, 900, 2]));
        dirty.remove_first(1);
        dirty.insert(5);
        assert!(dirty.iter().eq([900, 2, 5]));
        dirty.clear();
        assert!(dirty.is_empty());
        dirty.insert(900);
        assert!(dirty.iter().eq([900]));
    }
}
