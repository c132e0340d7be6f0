//! Ring identifiers: 256-bit integers modulo 2^256.

use std::fmt;
use std::str::FromStr;

use rumormill_core::Rng;
use serde::{Deserialize, Serialize};

/// The number of bits in an identifier.
pub const BITS: u32 = 256;

/// The suffix that marks the keys of signed values.
const SIGNED_KEY_SUFFIX: u64 = u64::from_be_bytes(*b"signed\0\x01");

/// The position of a node or key on the ring. Identifiers are ordered as unsigned integers.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Id([u64; 4]);

/// The error for text that is not a valid identifier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("an identifier has 64 hexadecimal digits")]
pub struct IdError;

impl Id {
    /// Returns the identifier of a name: its BLAKE3 hash.
    #[must_use]
    pub fn of(name: &[u8]) -> Self {
        Self::from_bytes(*blake3::hash(name).as_bytes())
    }

    /// Returns a uniformly random identifier.
    #[must_use]
    pub fn random(rng: &mut Rng) -> Self {
        Self(std::array::from_fn(|_| rng.next_u64()))
    }

    /// Converts from big-endian bytes.
    #[must_use]
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        let word = |index: usize| u64::from_be_bytes(std::array::from_fn(|byte| bytes[index * 8 + byte]));
        Self(std::array::from_fn(word))
    }

    /// Converts to big-endian bytes.
    #[must_use]
    pub fn to_bytes(self) -> [u8; 32] {
        std::array::from_fn(|index| self.0[index / 8].to_be_bytes()[index % 8])
    }

    /// Replaces the last 64 bits with the suffix that marks a signed key. Other keys are very unlikely to end in it.
    #[must_use]
    pub(crate) const fn into_signed_key(self) -> Self {
        let Self([first, second, third, _]) = self;
        Self([first, second, third, SIGNED_KEY_SUFFIX])
    }

    /// Returns whether this is the key of a signed value.
    #[must_use]
    pub const fn is_an_authors(self) -> bool {
        self.0[3] == SIGNED_KEY_SUFFIX
    }

    /// Returns the first 64 bits, which serve as a hash of the identifier.
    pub(crate) const fn digest(self) -> u64 {
        self.0[0]
    }

    /// Returns the clockwise distance to `to`.
    #[must_use]
    pub fn distance(self, to: Self) -> Self {
        let (mut result, mut borrowed) = ([0; 4], false);
        for index in (0..4).rev() {
            let (less, first) = to.0[index].overflowing_sub(self.0[index]);
            let (less, second) = less.overflowing_sub(u64::from(borrowed));
            (result[index], borrowed) = (less, first || second);
        }
        Self(result)
    }

    /// Adds 2^`power`, with `power` below [`BITS`].
    #[must_use]
    pub fn plus_power(self, power: u32) -> Self {
        let (mut result, mut carried) = (self.0, false);
        let at = 3 - (power / 64) as usize;
        for index in (0..=at).rev() {
            let add = if index == at { 1 << (power % 64) } else { 0 };
            let (more, first) = result[index].overflowing_add(add);
            let (more, second) = more.overflowing_add(u64::from(carried));
            (result[index], carried) = (more, first || second);
        }
        Self(result)
    }

    /// Returns Kademlia's XOR distance to `other`.
    #[must_use]
    pub fn xor(self, other: Self) -> Self {
        Self(std::array::from_fn(|index| self.0[index] ^ other.0[index]))
    }

    /// Keeps the lowest `bits` bits, up to [`BITS`], and clears the others.
    #[must_use]
    pub fn low_bits(self, bits: u32) -> Self {
        let keep = |index: usize| match bits.saturating_sub((3 - index as u32) * 64) {
            0 => 0,
            kept @ 1..=63 => self.0[index] & ((1 << kept) - 1),
            _ => self.0[index],
        };
        Self(std::array::from_fn(keep))
    }

    /// Returns whether `self` is in the open clockwise interval `(after, before)`. `(x, x)` contains every id but `x`.
    #[must_use]
    pub fn is_between(self, after: Self, before: Self) -> bool {
        let (here, end) = (after.distance(self), after.distance(before));
        here != Self::default() && (end == Self::default() || here < end)
    }

    /// Returns the base-2 logarithm, rounded down, or `None` for 0.
    #[must_use]
    pub fn power(self) -> Option<u32> {
        let index = self.0.iter().position(|&word| word != 0)?;
        Some((3 - index as u32) * 64 + 63 - self.0[index].leading_zeros())
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|word| write!(f, "{word:016x}"))
    }
}

/// Prints only the first eight hex digits.
impl fmt::Debug for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}…", self.0[0] >> 32)
    }
}

impl FromStr for Id {
    type Err = IdError;

    fn from_str(text: &str) -> Result<Self, IdError> {
        if text.len() != 64 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(IdError);
        }
        let mut id = Self::default();
        for (index, word) in id.0.iter_mut().enumerate() {
            *word = u64::from_str_radix(&text[index * 16..][..16], 16).map_err(|_| IdError)?;
        }
        Ok(id)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Generates both nearby and distant identifiers.
    fn ids() -> impl Strategy<Value = Id> {
        let word = || prop_oneof![Just(0), Just(u64::MAX), 0..4_u64, any::<u64>()];
        (word(), word(), word(), word()).prop_map(|(a, b, c, d)| Id([a, b, c, d]))
    }

    /// Adds modulo 2^256.
    fn sum(one: Id, other: Id) -> Id {
        let negative = other.distance(Id::default());
        negative.distance(one)
    }

    proptest! {
        #[test]
        fn clockwise_distance_is_additive(a in ids(), b in ids(), c in ids()) {
            prop_assert_eq!(sum(a.distance(b), b.distance(c)), a.distance(c));
            prop_assert_eq!(sum(a, a.distance(b)), b);
        }

        #[test]
        fn is_between_is_a_cyclic_order(a in ids(), b in ids(), c in ids()) {
            if a != b && b != c && a != c {
                prop_assert!(b.is_between(a, c) != c.is_between(a, b));
                prop_assert_eq!(b.is_between(a, c), c.is_between(b, a));
            }
            prop_assert!(!a.is_between(a, c) && !c.is_between(a, c));
            prop_assert_eq!(b.is_between(a, a), a != b);
        }

        #[test]
        fn plus_power_adds_a_power_of_two(a in ids(), power in 0..BITS) {
            let step = Id::default().plus_power(power);
            prop_assert_eq!(step.power(), Some(power));
            prop_assert_eq!(a.plus_power(power), sum(a, step));
            prop_assert_eq!(a.distance(a.plus_power(power)), step);
        }

        #[test]
        fn xor_is_a_metric(a in ids(), b in ids(), c in ids(), bits in 0..=BITS) {
            prop_assert_eq!(a.xor(b), b.xor(a));
            prop_assert_eq!(a.xor(b).xor(b.xor(c)), a.xor(c));
            prop_assert_eq!(a.xor(b) == Id::default(), a == b);
            let low = a.low_bits(bits);
            prop_assert!(low.power().is_none_or(|power| power < bits));
            prop_assert!(a.xor(low).power().is_none_or(|power| power >= bits));
        }

        #[test]
        fn an_id_round_trips_as_bytes_and_text(a in ids()) {
            prop_assert_eq!(Id::from_bytes(a.to_bytes()), a);
            prop_assert_eq!(a.to_string().parse(), Ok(a));
            prop_assert_eq!(a.to_string().to_uppercase().parse(), Ok(a));
        }

        #[test]
        fn parsing_arbitrary_text_does_not_panic(text in ".{0,70}") {
            let _ = text.parse::<Id>();
        }
    }
}
