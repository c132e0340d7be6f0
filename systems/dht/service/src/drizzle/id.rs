//! Ring identifiers: MD5 hashes, which BitDrizzle writes and compares as text.

use std::fmt;

use md5::{Digest as _, Md5};

const DIGITS: usize = 32;

/// Maximum length of a key in bytes.
pub(super) const KEY_BYTES_MAX: usize = 64;

/// A position on the ring of 2^128 identifiers, written as 32 upper-case hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Id(u128);

impl Id {
    /// Returns the MD5 hash of `text`.
    #[must_use]
    pub fn of(text: &str) -> Self {
        Self(u128::from_be_bytes(Md5::digest(text).into()))
    }

    /// Returns the next identifier clockwise.
    pub(super) fn next(self) -> Self {
        Self(self.0.wrapping_add(1))
    }

    /// Whether `self` lies in the clockwise interval `(from, to]`. Equal bounds denote the whole ring.
    pub(super) fn is_within(self, from: Self, to: Self) -> bool {
        let (here, end) = (self.0.wrapping_sub(from.0), to.0.wrapping_sub(from.0));
        end == 0 || (1..=end).contains(&here)
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032X}", self.0)
    }
}

/// The key of a value: normally its hash in BitDrizzle's format, but BitDrizzle's nodes accept any short text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key(Box<str>);

impl Key {
    /// Returns the key of a value, which is its hash.
    #[must_use]
    pub fn of(value: &str) -> Self {
        Id::of(value).into()
    }

    /// Parses a key from user input. A hash is converted to upper case.
    ///
    /// Returns `None` if the key is empty, has more than 64 bytes, or contains a `|`.
    #[must_use]
    pub fn typed(text: &str) -> Option<Self> {
        let key = Self::exact(text.trim())?;
        Some(if key.is_hash() { Self(key.0.to_ascii_uppercase().into()) } else { key })
    }

    /// Parses a key received from another node. Case is preserved, because nodes compare keys case-sensitively.
    pub(super) fn exact(text: &str) -> Option<Self> {
        let fits = !text.is_empty() && text.len() <= KEY_BYTES_MAX && !text.contains('|');
        fits.then(|| Self(text.into()))
    }

    /// Whether the key is a full-length hash rather than arbitrary text.
    pub(super) fn is_hash(&self) -> bool {
        self.0.len() == DIGITS && self.0.bytes().all(|byte| byte.is_ascii_hexdigit())
    }

    /// Whether this key is the hash of `value`.
    pub(super) fn is_of(&self, value: &str) -> bool {
        self.0.len() == DIGITS && *self == Self::of(value)
    }

    /// Returns the key's position on the ring: the first identifier whose hex form sorts at or after the key.
    pub(super) fn place(&self) -> Id {
        let mut place = 0;
        for (nth, byte) in self.0.bytes().take(DIGITS).enumerate() {
            let shift = 4 * (DIGITS - 1 - nth);
            let digit = match byte {
                b'0'..=b'9' => byte - b'0',
                b'A'..=b'F' => byte - b'A' + 10,
                ..b'0' => return Id(place),
                b':'..=b'@' => return Id(place | 10 << shift),
                // The key sorts after all hashes with this prefix. Beyond the last hash, it wraps around to 0.
                _ => return Id(place.wrapping_add(16 << shift)),
            };
            place |= u128::from(digit) << shift;
        }
        if self.0.len() > DIGITS { Id(place).next() } else { Id(place) }
    }
}

impl From<Id> for Key {
    fn from(id: Id) -> Self {
        Self(id.to_string().into())
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn hashes_are_compatible_with_bitdrizzle() {
        assert_eq!(Id::of("127.0.0.140000").to_string(), "453CD01E55EC344B11101BF96400F33A");
        assert_eq!(Key::of("").to_string(), "D41D8CD98F00B204E9800998ECF8427E");
    }

    #[test]
    fn key_parsing_accepts_lowercase_hashes() {
        assert_eq!(Key::typed("d41d8cd98f00b204e9800998ecf8427e\n"), Some(Key::of("")));
        assert_eq!(Key::typed("lh").unwrap().to_string(), "lh");
        assert_eq!([Key::typed(""), Key::typed("a|b"), Key::typed(&"a".repeat(65))], [None, None, None]);
    }

    #[test]
    fn ring_intervals_are_half_open_with_wraparound() {
        let [a, b, c] = [10, 20, 30].map(Id);
        assert!(b.is_within(a, b) && b.is_within(a, c) && a.is_within(c, b));
        assert!(!a.is_within(a, b) && !b.is_within(c, a));
        assert!(a.is_within(a, a) && b.is_within(a, a));
    }

    proptest! {
        /// BitDrizzle compares keys as strings, whereas this implementation compares them as numbers.
        #[test]
        fn string_and_numeric_comparison_give_the_same_owner(
            ids in proptest::collection::vec(any::<u128>(), 1..8),
            shared in 0..=32_usize,
            rest in "[ -{é]{0,34}",
        ) {
            let mut ids: Vec<Id> = ids.into_iter().map(Id).collect();
            ids.sort();
            // The key shares a prefix of random length with one of the nodes.
            let text = format!("{}{rest}", &ids[0].to_string()[..shared]);
            let Some(key) = Key::exact(&text) else { return Ok(()) };
            let by_text = ids.iter().find(|id| id.to_string().as_str() >= text.as_str()).unwrap_or(&ids[0]);
            let by_place = ids.iter().find(|id| **id >= key.place()).unwrap_or(&ids[0]);
            prop_assert_eq!(by_text, by_place);
        }
    }
}
