//! A byte string for keys and values, which stores short contents without an allocation.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The maximum number of bytes stored inline.
const SHORT: usize = 22;

/// A byte string, usually text. Up to 22 bytes are stored inline, and clones share a longer one.
///
/// Human-readable formats serialize it as a string, in which invalid UTF-8 is replaced.
#[derive(Clone, PartialEq, Eq)]
pub struct Bytes(Repr);

/// Each byte string has exactly one representation, so short ones can be copied and compared as a few machine words.
#[derive(Clone, PartialEq, Eq)]
enum Repr {
    /// The zero-padded bytes and their length.
    Short([u8; SHORT], u8),
    Long(Arc<[u8]>),
}

// Keep `Bytes` small, because every request and stored record contains some.
const _: () = assert!(size_of::<Option<Bytes>>() == 24);

impl Default for Bytes {
    fn default() -> Self {
        Self(Repr::Short([0; SHORT], 0))
    }
}

impl Ord for Bytes {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let (Repr::Short(left, _), Repr::Short(right, _)) = (&self.0, &other.0) else { return self[..].cmp(other) };
        // The two words overlap, which is harmless: the second is compared only if the first words are equal.
        let words = |bytes: &[u8; SHORT]| {
            (bytes.first_chunk().copied().map(u128::from_be_bytes), bytes.last_chunk().copied().map(u64::from_be_bytes))
        };
        words(left).cmp(&words(right)).then_with(|| self.len().cmp(&other.len()))
    }
}

impl PartialOrd for Bytes {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for Bytes {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self[..].hash(state);
    }
}

impl Bytes {
    /// Creates an empty byte string.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }
}

impl Deref for Bytes {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match &self.0 {
            Repr::Short(bytes, length) => &bytes[..usize::from(*length)],
            Repr::Long(bytes) => bytes,
        }
    }
}

/// Ordering, equality and hashing match those of the slice, so maps can be queried with a slice.
impl Borrow<[u8]> for Bytes {
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl AsRef<[u8]> for Bytes {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl From<&[u8]> for Bytes {
    #[inline]
    fn from(bytes: &[u8]) -> Self {
        if bytes.len() > SHORT {
            return Self(Repr::Long(bytes.into()));
        }
        let mut short = [0; SHORT];
        short[..bytes.len()].copy_from_slice(bytes);
        Self(Repr::Short(short, bytes.len() as u8))
    }
}

impl From<Vec<u8>> for Bytes {
    fn from(bytes: Vec<u8>) -> Self {
        Self::from(bytes.as_slice())
    }
}

impl From<&str> for Bytes {
    fn from(text: &str) -> Self {
        Self::from(text.as_bytes())
    }
}

impl From<String> for Bytes {
    fn from(text: String) -> Self {
        Self::from(text.into_bytes())
    }
}

/// Formats the number in decimal.
impl From<i64> for Bytes {
    fn from(number: i64) -> Self {
        let (mut digits, mut first, mut rest) = ([0; 20], 20, number.unsigned_abs());
        loop {
            first -= 1;
            digits[first] = b'0' + (rest % 10) as u8;
            rest /= 10;
            if rest == 0 {
                break;
            }
        }
        if number < 0 {
            first -= 1;
            digits[first] = b'-';
        }
        Self::from(&digits[first..])
    }
}

impl fmt::Display for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(self))
    }
}

impl fmt::Debug for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\"", self.escape_ascii())
    }
}

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() { serializer.collect_str(self) } else { serializer.serialize_bytes(self) }
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            deserializer.deserialize_str(BytesVisitor)
        } else {
            deserializer.deserialize_bytes(BytesVisitor)
        }
    }
}

struct BytesVisitor;

impl Visitor<'_> for BytesVisitor {
    type Value = Bytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("bytes or text")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
        Ok(bytes.into())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Bytes, E> {
        Ok(text.into())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::Bytes;

    proptest! {
        #[test]
        fn bytes_round_trip_and_compare_like_slices(one: Vec<u8>, other: Vec<u8>) {
            let bytes = Bytes::from(one.as_slice());
            let sent = postcard::to_vec(&bytes).unwrap();
            prop_assert_eq!(postcard::from_bytes::<Bytes>(&sent).unwrap(), bytes.clone());
            prop_assert_eq!(bytes.cmp(&Bytes::from(other.clone())), one.cmp(&other));
        }

        #[test]
        fn comparison_handles_long_prefixes_and_trailing_zeros(
            same in prop::collection::vec(0..2_u8, 0..24),
            ends in prop::array::uniform2(prop::collection::vec(0..2_u8, 0..3)),
        ) {
            let [one, other] = ends.map(|end| [same.clone(), end].concat());
            let (left, right) = (Bytes::from(one.as_slice()), Bytes::from(other.clone()));
            prop_assert_eq!((left.cmp(&right), left == right), (one.cmp(&other), one == other));
        }

        #[test]
        fn an_integer_converts_to_its_decimal_digits(number: i64) {
            let text = number.to_string();
            prop_assert_eq!(&*Bytes::from(number), text.as_bytes());
        }
    }
}
