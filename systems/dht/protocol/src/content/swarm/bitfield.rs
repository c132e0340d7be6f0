//! The bitfield: one bit for each block, set if the peer has it.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A set of block numbers, packed eight per byte, least significant bit first. The block count is not encoded.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bitfield(#[serde(with = "serde_bytes")] Vec<u8>);

impl Bitfield {
    pub(super) fn none(count: usize) -> Self {
        Self(vec![0; count.div_ceil(8)])
    }

    /// Returns whether the bitfield is sized for `count` blocks and has no padding bits set.
    pub(super) fn fits(&self, count: usize) -> bool {
        let spare = count.wrapping_neg() % 8;
        self.0.len() == count.div_ceil(8) && self.0.last().is_none_or(|last| last.leading_zeros() as usize >= spare)
    }

    /// Returns whether the set contains `number`, which may be out of range.
    pub(super) fn has(&self, number: u32) -> bool {
        self.0.get(number as usize / 8).is_some_and(|byte| byte >> (number % 8) & 1 == 1)
    }

    /// Inserts `number`, which must be in range. Returns whether it was absent.
    pub(super) fn add(&mut self, number: u32) -> bool {
        let (byte, bit) = (&mut self.0[number as usize / 8], 1 << (number % 8));
        let was_missing = *byte & bit == 0;
        *byte |= bit;
        was_missing
    }

    pub(super) fn count(&self) -> usize {
        self.0.iter().map(|byte| byte.count_ones() as usize).sum()
    }

    /// Returns the block numbers in the set, in ascending order.
    pub(super) fn iter(&self) -> impl Iterator<Item = u32> + '_ {
        let bits = |(place, &byte): (usize, &u8)| {
            (0..8).filter(move |bit| byte >> bit & 1 == 1).map(move |bit| place as u32 * 8 + bit)
        };
        self.0.iter().enumerate().flat_map(bits)
    }
}

/// Prints only the number of blocks.
impl fmt::Debug for Bitfield {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} blocks", self.count())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::Bitfield;

    proptest! {
        #[test]
        fn a_bitfield_behaves_as_a_set(numbers: BTreeSet<u8>, count in 256..300_usize) {
            let mut bits = Bitfield::none(count);
            for &number in &numbers {
                prop_assert!(!bits.has(number.into()) && bits.add(number.into()) && !bits.add(number.into()));
            }
            prop_assert!(bits.iter().eq(numbers.iter().map(|&number| u32::from(number))));
            prop_assert!(bits.count() == numbers.len() && bits.fits(count) && !bits.has(count as u32) && !bits.has(9_999));
        }

        #[test]
        fn a_bitfield_with_a_bit_beyond_the_block_count_is_invalid(count in 0..70_usize) {
            let mut bits = Bitfield::none(count + 1);
            bits.add(count as u32);
            prop_assert!(bits.fits(count + 1) && !bits.fits(count));
        }
    }
}
