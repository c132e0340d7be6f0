//! Computes the length and hash of an encoded message without a buffer.

use std::convert::Infallible;

use postcard::ser_flavors::Flavor;
use serde::Serialize;

use crate::rng::mix;
use crate::wire::Measure;

/// A postcard flavour that computes only the length and a running hash over 8-byte words.
struct Meter {
    hash: u64,
    word: u64,
    bytes: u32,
}

impl Meter {
    #[inline]
    fn absorb(&mut self, word: u64) {
        self.hash = (self.hash ^ word).wrapping_mul(0x9fb2_1c65_1e98_df25).rotate_left(32);
    }
}

impl Flavor for Meter {
    type Output = Measure;
    type PushError = Infallible;
    type FinalizeError = Infallible;

    #[inline]
    fn try_push(&mut self, byte: u8) -> Result<(), Infallible> {
        self.word = (self.word << 8) | u64::from(byte);
        self.bytes += 1;
        if self.bytes.is_multiple_of(8) {
            self.absorb(self.word);
            self.word = 0;
        }
        Ok(())
    }

    /// Equivalent to pushing each byte, but absorbs whole words.
    #[inline]
    fn try_extend(&mut self, mut data: &[u8]) -> Result<(), Infallible> {
        while !self.bytes.is_multiple_of(8) && !data.is_empty() {
            self.try_push(data[0])?;
            data = &data[1..];
        }
        let (words, rest) = data.as_chunks();
        words.iter().for_each(|word| self.absorb(u64::from_be_bytes(*word)));
        self.bytes += 8 * words.len() as u32;
        rest.iter().try_for_each(|&byte| self.try_push(byte))
    }

    #[inline]
    fn finalize(mut self) -> Result<Measure, Infallible> {
        // Mix in the length, so that trailing zero bytes change the hash.
        self.absorb(self.word ^ (u64::from(self.bytes) << 56));
        Ok(Measure { bytes: self.bytes, hash: mix(self.hash) })
    }
}

#[inline]
pub(crate) fn measure<T: Serialize + ?Sized>(value: &T) -> Measure {
    let meter = Meter { hash: 0x243f_6a88_85a3_08d3, word: 0, bytes: 0 };
    match postcard::serialize_with_flavor(value, meter) {
        Ok(measure) => measure,
        // See `Wire::encode`: only a sequence of unknown length fails.
        Err(error) => unreachable!("message of unknown length: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::measure;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn measured_length_matches_postcard_encoding(value: (u8, u32, Vec<u16>, String, Option<u64>)) {
            let encoded = postcard::to_vec(&value).unwrap();
            prop_assert_eq!(measure(&value).bytes as usize, encoded.len());
        }

        #[test]
        fn bytewise_and_bulk_hashing_agree(before: Vec<u8>, value: Vec<u8>) {
            struct AtOnce<'a>(&'a [u8]);
            impl serde::Serialize for AtOnce<'_> {
                fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                    serializer.serialize_bytes(self.0)
                }
            }
            prop_assert_eq!(measure(&(&before, &value)), measure(&(&before, AtOnce(&value))));
        }

        #[test]
        fn different_bytes_have_different_hashes(left: Vec<u8>, right: Vec<u8>) {
            prop_assert_eq!(left == right, measure(&left) == measure(&right));
        }
    }
}
