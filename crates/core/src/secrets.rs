//! Masks the secrets of programs in the texts that are shown or stored.
//!
//! Files name a secret by a reference, and hold no value. Masking only changes texts for people, so no run depends on it.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// What stands in place of a value.
pub const MASK: &str = "***";

/// The words after which a value is a password, in lower case.
const LABELS: [&[u8]; 7] = [b"password", b"passwd", b"pass", b"pwd", b"secret", b"token", b"key"];

/// A shorter text occurs by chance, for example as a length or a tag of a protocol.
pub const RARE_BYTES_MIN: usize = 4;

/// Where a text is masked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Wherever it occurs.
    Anywhere,
    /// Where it is no part of a longer word.
    AsWord,
    /// Only as the password of a URL, or after a label such as `password=`.
    AsPassword,
}

/// A text to mask.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Masked {
    /// One form of a secret.
    pub text: String,
    /// Where it is masked.
    pub scope: Scope,
}

impl Masked {
    /// Whether it is to be masked at this position.
    #[must_use]
    pub fn is_at(&self, data: &[u8], start: usize) -> bool {
        self.is_at_within(self.scope, data, start)
    }

    fn is_at_within(&self, scope: Scope, data: &[u8], start: usize) -> bool {
        let (before, rest) = data.split_at(start);
        let Some(after) = rest.strip_prefix(self.text.as_bytes()) else { return false };
        let is_letter = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_';
        let is_word = !before.last().is_some_and(is_letter) && !after.first().is_some_and(is_letter);
        match scope {
            Scope::Anywhere => true,
            Scope::AsWord => is_word,
            Scope::AsPassword => {
                before.ends_with(b":") && after.starts_with(b"@") || is_word && ends_with_label(before)
            }
        }
    }
}

/// Whether a text ends as `password=` or `"token": "` does.
fn ends_with_label(text: &[u8]) -> bool {
    let length = text.iter().rposition(|byte| !b":= \"'\\".contains(byte)).map_or(0, |last| last + 1);
    let (name, separator) = text.split_at(length);
    let is_label = |label: &&[u8]| name[name.len().saturating_sub(label.len())..].eq_ignore_ascii_case(label);
    separator.iter().any(|byte| b":=".contains(byte)) && LABELS.iter().any(is_label)
}

/// The texts to mask in all that comes from the programs of one experiment. Clones share the texts.
#[derive(Clone, PartialEq, Eq)]
pub struct Masks {
    /// The texts by their first bytes, since every line of output is searched for them. `None` if there are no texts.
    by_first_byte: Option<Arc<[Vec<Masked>; 256]>>,
}

impl Masks {
    /// The masks of programs that have no secrets.
    pub const NONE: Self = Self { by_first_byte: None };

    /// Returns the masks for these texts.
    #[must_use]
    pub fn new(texts: Vec<Masked>) -> Self {
        if texts.is_empty() {
            return Self::NONE;
        }
        let mut by_first_byte = [const { Vec::new() }; 256];
        for masked in texts {
            let Some(first) = masked.text.bytes().next() else { continue };
            let alike = &mut by_first_byte[usize::from(first)];
            if !alike.contains(&masked) {
                alike.push(masked);
            }
        }
        Self { by_first_byte: Some(Arc::new(by_first_byte)) }
    }

    /// Replaces each secret in a text.
    #[must_use]
    pub fn mask<'a>(&self, text: &'a str) -> Cow<'a, str> {
        match replaced(text.as_bytes(), self.ranges_in(text.as_bytes(), |masked| masked.scope)) {
            Cow::Borrowed(_) => text.into(),
            Cow::Owned(masked) => String::from_utf8_lossy(&masked).into_owned().into(),
        }
    }

    /// Replaces each secret in a piece of a stream, such as a packet, and the part of one at which the piece is cut.
    #[must_use]
    pub fn mask_bytes<'a>(&self, data: &'a [u8]) -> Cow<'a, [u8]> {
        let Some(by_first_byte) = &self.by_first_byte else { return data.into() };
        let mut ranges = self.ranges_in(data, |masked| masked.scope);
        for masked in by_first_byte.iter().flatten().filter(|masked| masked.scope == Scope::Anywhere) {
            let secret = masked.text.as_bytes();
            for length in RARE_BYTES_MIN..secret.len() {
                if data.starts_with(&secret[secret.len() - length..]) {
                    ranges.push(0..length);
                }
                if data.ends_with(&secret[..length]) {
                    ranges.push(data.len() - length..data.len());
                }
            }
        }
        replaced(data, ranges)
    }

    /// Overwrites each byte of a secret with a star, so that the lengths in a captured stream stay right.
    pub fn overwrite(&self, stream: &mut [u8]) {
        // A binary protocol has no label before a password.
        fn scope_of(masked: &Masked) -> Scope {
            match masked.scope {
                Scope::AsPassword if masked.text.len() >= RARE_BYTES_MIN => Scope::AsWord,
                scope => scope,
            }
        }
        for range in self.ranges_in(stream, scope_of) {
            stream[range].fill(b'*');
        }
    }

    /// Returns the ranges of the secrets in some data. They can overlap.
    fn ranges_in(&self, data: &[u8], scope_of: fn(&Masked) -> Scope) -> Vec<Range<usize>> {
        let Some(by_first_byte) = &self.by_first_byte else { return Vec::new() };
        let mut ranges = Vec::new();
        for (start, first) in data.iter().enumerate() {
            for masked in &by_first_byte[usize::from(*first)] {
                if masked.is_at_within(scope_of(masked), data, start) {
                    ranges.push(start..start + masked.text.len());
                }
            }
        }
        ranges
    }
}

/// Leaves out the texts, which are secrets.
impl fmt::Debug for Masks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Masks").finish_non_exhaustive()
    }
}

/// Puts one mask in place of the ranges that overlap.
fn replaced(data: &[u8], mut ranges: Vec<Range<usize>>) -> Cow<'_, [u8]> {
    if ranges.is_empty() {
        return data.into();
    }
    ranges.sort_by_key(|range| range.start);
    let (mut masked, mut end) = (Vec::new(), 0);
    for range in ranges {
        if range.start >= end {
            masked.extend_from_slice(&data[end..range.start]);
            masked.extend_from_slice(MASK.as_bytes());
        }
        end = end.max(range.end);
    }
    masked.extend_from_slice(&data[end..]);
    masked.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_text_is_masked_within_its_scope() {
        let texts = [("hush-one", Scope::Anywhere), ("one-two", Scope::Anywhere), ("hush", Scope::AsWord)];
        let texts = texts.into_iter().chain([("shop", Scope::AsPassword)]);
        let masks = Masks::new(texts.map(|(text, scope)| Masked { text: text.into(), scope }).collect());
        assert_eq!(masks.mask("xhush-one-twox, hush, hushed"), "x***x, ***, hushed");
        assert_eq!(masks.mask("db://shop:shop@db/shop PASSWORD=shop"), "db://shop:***@db/shop PASSWORD=***");
        assert_eq!(*masks.mask_bytes(b"-two, then hush-o"), *b"***, then ***");
        let mut stream = *b"AUTH\r\n$4\r\nshop\r\n";
        masks.overwrite(&mut stream);
        assert_eq!(&stream, b"AUTH\r\n$4\r\n****\r\n");
        assert_eq!(format!("{masks:?}"), "Masks { .. }");
    }
}
