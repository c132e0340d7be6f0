//! The secrets that this process has handed to programs, and their masking in what it stores.
//!
//! Files name a secret by a reference, and hold no value. Masking only changes texts for people, so no run depends on it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{PoisonError, RwLock};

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

struct Known {
    by_reference: BTreeMap<String, String>,
    /// The texts to mask by their first bytes, since every line of output is searched for them.
    masked: [Vec<Masked>; 256],
    masks_any: bool,
}

static KNOWN: RwLock<Known> =
    RwLock::new(Known { by_reference: BTreeMap::new(), masked: [const { Vec::new() }; 256], masks_any: false });

/// Keeps the value of a reference that no file has, because the command line or a cluster's job has brought it.
pub fn remember(reference: &str, value: &str) {
    KNOWN.write().unwrap_or_else(PoisonError::into_inner).by_reference.insert(reference.into(), value.into());
}

/// Returns all remembered values by their references.
#[must_use]
pub fn remembered() -> BTreeMap<String, String> {
    KNOWN.read().unwrap_or_else(PoisonError::into_inner).by_reference.clone()
}

/// Adds texts to those that [`mask`] replaces.
pub fn mask_from_now_on(texts: Vec<Masked>) {
    let mut known = KNOWN.write().unwrap_or_else(PoisonError::into_inner);
    for masked in texts {
        let Some(first) = masked.text.bytes().next() else { continue };
        known.masks_any = true;
        let alike = &mut known.masked[usize::from(first)];
        if !alike.contains(&masked) {
            alike.push(masked);
        }
    }
}

/// Returns the ranges of the secrets in some data. They can overlap.
fn ranges_in(data: &[u8], scope_of: fn(&Masked) -> Scope) -> Vec<Range<usize>> {
    let known = KNOWN.read().unwrap_or_else(PoisonError::into_inner);
    let mut ranges = Vec::new();
    if !known.masks_any {
        return ranges;
    }
    for (start, first) in data.iter().enumerate() {
        for masked in &known.masked[usize::from(*first)] {
            if masked.is_at_within(scope_of(masked), data, start) {
                ranges.push(start..start + masked.text.len());
            }
        }
    }
    ranges
}

/// Replaces each secret in a text.
#[must_use]
pub fn mask(text: &str) -> Cow<'_, str> {
    match replaced(text.as_bytes(), ranges_in(text.as_bytes(), |masked| masked.scope)) {
        Cow::Borrowed(_) => text.into(),
        Cow::Owned(masked) => String::from_utf8_lossy(&masked).into_owned().into(),
    }
}

/// Replaces each secret in a piece of a stream, such as a packet, and the part of one at which the piece is cut.
#[must_use]
pub fn mask_bytes(data: &[u8]) -> Cow<'_, [u8]> {
    let mut ranges = ranges_in(data, |masked| masked.scope);
    let known = KNOWN.read().unwrap_or_else(PoisonError::into_inner);
    for masked in known.masked.iter().flatten().filter(|masked| masked.scope == Scope::Anywhere) {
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

/// Overwrites each byte of a secret with a star, so that the lengths in a captured stream stay right.
pub fn overwrite(stream: &mut [u8]) {
    // A binary protocol has no label before a password.
    fn scope_of(masked: &Masked) -> Scope {
        match masked.scope {
            Scope::AsPassword if masked.text.len() >= RARE_BYTES_MIN => Scope::AsWord,
            scope => scope,
        }
    }
    for range in ranges_in(stream, scope_of) {
        stream[range].fill(b'*');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_text_is_masked_within_its_scope() {
        let texts = [("hush-one", Scope::Anywhere), ("one-two", Scope::Anywhere), ("hush", Scope::AsWord)];
        let texts = texts.into_iter().chain([("shop", Scope::AsPassword)]);
        mask_from_now_on(texts.map(|(text, scope)| Masked { text: text.into(), scope }).collect());
        assert_eq!(mask("xhush-one-twox, hush, hushed"), "x***x, ***, hushed");
        assert_eq!(mask("db://shop:shop@db/shop PASSWORD=shop"), "db://shop:***@db/shop PASSWORD=***");
        assert_eq!(*mask_bytes(b"-two, then hush-o"), *b"***, then ***");
        let mut stream = *b"AUTH\r\n$4\r\nshop\r\n";
        overwrite(&mut stream);
        assert_eq!(&stream, b"AUTH\r\n$4\r\n****\r\n");
    }
}
