//! Rarest-first piece selection: request the block that the fewest neighbors have, breaking ties at random.
//!
//! Legout, Urvoy-Keller, Michiardi, "Rarest First and Choke Algorithms Are Enough", IMC 2006: rare blocks would
//! otherwise disappear with the peers that have them, and a peer with a rare block has something to trade.

use rumormill_core::Rng;
use serde::Serialize;

/// Availability cap: blocks held by at least this many neighbors rank as equally common.
const COMMON: usize = 30;

/// A torrent's blocks, bucketed into classes by availability: rarest first, stored or requested blocks last. An update
/// costs one swap for each class boundary that the block crosses.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Picker {
    order: Vec<u32>,
    /// Each block's index in `order`.
    #[serde(rename = "place")]
    position: Vec<u32>,
    /// Each block's availability: the number of neighbors that have it, excluding seeders.
    #[serde(rename = "holders")]
    availability: Vec<u16>,
    /// The end index in `order` of each availability class.
    ends: [u32; COMMON + 2],
}

/// The index of the last availability class, which holds the blocks that are stored or already requested.
const TAKEN: usize = COMMON + 1;

impl Picker {
    /// Creates a picker for `count` blocks with zero availability, in random order.
    pub(super) fn new(count: usize, rng: &mut Rng) -> Self {
        let mut order: Vec<u32> = (0..count as u32).collect();
        rng.shuffle(&mut order);
        let mut position = vec![0; count];
        order.iter().zip(0..).for_each(|(&block, at)| position[block as usize] = at);
        Self { order, position, availability: vec![0; count], ends: [count as u32; COMMON + 2] }
    }

    /// Returns the number of blocks still to be requested.
    pub(super) const fn left(&self) -> usize {
        self.ends[COMMON] as usize
    }

    /// Returns the rarest block that is neither stored nor requested, and that satisfies `wanted`.
    pub(super) fn pick(&self, mut wanted: impl FnMut(u32) -> bool) -> Option<u32> {
        self.order[..self.left()].iter().copied().find(|&block| wanted(block))
    }

    pub(super) fn add_provider(&mut self, block: u32, rng: &mut Rng) {
        let from = self.class(block);
        self.availability[block as usize] = self.availability[block as usize].saturating_add(1);
        self.reclass(block, from, rng);
    }

    pub(super) fn remove_provider(&mut self, block: u32, rng: &mut Rng) {
        let from = self.class(block);
        self.availability[block as usize] = self.availability[block as usize].saturating_sub(1);
        self.reclass(block, from, rng);
    }

    /// Excludes a block from selection.
    pub(super) fn take(&mut self, block: u32) {
        self.shift(block, self.class(block), TAKEN);
    }

    /// Makes a block selectable again.
    pub(super) fn put_back(&mut self, block: u32, rng: &mut Rng) {
        if self.class(block) == TAKEN {
            let to = self.rarity(block);
            self.shift(block, TAKEN, to);
            self.shuffle_within_class(block, to, rng);
        }
    }

    fn rarity(&self, block: u32) -> usize {
        usize::from(self.availability[block as usize]).min(COMMON)
    }

    fn class(&self, block: u32) -> usize {
        if self.position[block as usize] >= self.ends[COMMON] { TAKEN } else { self.rarity(block) }
    }

    fn reclass(&mut self, block: u32, from: usize, rng: &mut Rng) {
        let to = self.rarity(block);
        if from != TAKEN && from != to {
            self.shift(block, from, to);
            self.shuffle_within_class(block, to, rng);
        }
    }

    /// Moves a block to another availability class, by swapping it across each class boundary in between.
    fn shift(&mut self, block: u32, from: usize, to: usize) {
        for class in from..to {
            self.ends[class] -= 1;
            self.swap(block, self.ends[class]);
        }
        for class in (to..from).rev() {
            self.swap(block, self.ends[class]);
            self.ends[class] += 1;
        }
    }

    /// Moves a block to a random position in its availability class, so that peers do not all request it next.
    fn shuffle_within_class(&mut self, block: u32, class: usize, rng: &mut Rng) {
        let start = class.checked_sub(1).map_or(0, |before| self.ends[before]);
        self.swap(block, start + rng.below(u64::from(self.ends[class] - start)) as u32);
    }

    fn swap(&mut self, block: u32, at: u32) {
        let (from, other) = (self.position[block as usize], self.order[at as usize]);
        self.order.swap(from as usize, at as usize);
        (self.position[block as usize], self.position[other as usize]) = (at, from);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_core::Rng;

    use super::{COMMON, Picker};

    proptest! {
        #[test]
        fn blocks_are_picked_rarest_first(steps in prop::collection::vec((0..4_u8, 0..12_u32), 0..300), seed: u64) {
            let mut rng = Rng::new(seed);
            let mut picker = Picker::new(12, &mut rng);
            let (mut availability, mut taken) = ([0_u16; 12], [false; 12]);
            for (step, block) in steps {
                let (count, taken) = (&mut availability[block as usize], &mut taken[block as usize]);
                match step {
                    0 => (*count, _) = (*count + 1, picker.add_provider(block, &mut rng)),
                    1 if *count > 0 => (*count, _) = (*count - 1, picker.remove_provider(block, &mut rng)),
                    2 => (*taken, _) = (true, picker.take(block)),
                    3 => (*taken, _) = (false, picker.put_back(block, &mut rng)),
                    _ => {}
                }
            }
            let mut order = Vec::new();
            while let Some(block) = picker.pick(|block| !order.contains(&block)) {
                order.push(block);
            }
            let rarity: Vec<u16> = order.iter().map(|&block| availability[block as usize].min(COMMON as u16)).collect();
            prop_assert!(rarity.is_sorted(), "{rarity:?}");
            order.sort_unstable();
            prop_assert!(order.iter().copied().eq((0..12).filter(|&block| !taken[block as usize])));
        }
    }

    #[test]
    fn equally_rare_blocks_are_picked_at_random() {
        let first = |seed| {
            let mut rng = Rng::new(seed);
            let mut picker = Picker::new(100, &mut rng);
            (0..100).for_each(|block| picker.add_provider(block, &mut rng));
            picker.pick(|_| true).unwrap()
        };
        let firsts: std::collections::BTreeSet<u32> = (0..100).map(first).collect();
        assert!(firsts.len() > 40, "{}", firsts.len());
    }
}
