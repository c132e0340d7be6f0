//! The secrets that this process has handed to programs, and their masking in what it stores.
//!
//! Files name a secret by a reference, and hold no value. Masking only changes texts for people, so no run depends on it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

/// What stands in place of a value.
pub const MASK: &str = "***";

/// A shorter value would mask unrelated text all the time, and its gaps would give it away.
const MASKED_BYTES_MIN: usize = 4;

struct Known {
    by_reference: BTreeMap<String, String>,
    /// The texts to mask, the longest first.
    masked: Vec<String>,
}

static KNOWN: RwLock<Known> = RwLock::new(Known { by_reference: BTreeMap::new(), masked: Vec::new() });

/// Returns the password in a text such as `postgres://app:PASSWORD@db/shop`.
#[must_use]
pub fn password_in_url(text: &str) -> Option<&str> {
    let (_, rest) = text.split_once("://")?;
    let (user, _) = rest.split('/').next()?.rsplit_once('@')?;
    user.split_once(':').map(|(_, password)| password).filter(|password| !password.is_empty())
}

/// Masks a value from now on. Programs print by lines, and may print the password of a URL alone.
pub fn remember(reference: &str, value: &str) {
    let mut known = KNOWN.write().unwrap_or_else(PoisonError::into_inner);
    known.by_reference.insert(reference.into(), value.into());
    let parts = value.lines().map(str::trim).chain(password_in_url(value));
    for part in parts.filter(|part| part.len() >= MASKED_BYTES_MIN) {
        let in_json = part.escape_debug().to_string();
        known.masked.extend([part.into(), in_json]);
    }
    known.masked.sort_by(|one, other| other.len().cmp(&one.len()).then(one.cmp(other)));
    known.masked.dedup();
}

/// Returns all remembered values by their references.
#[must_use]
pub fn remembered() -> BTreeMap<String, String> {
    KNOWN.read().unwrap_or_else(PoisonError::into_inner).by_reference.clone()
}

/// Replaces each remembered value in a text.
#[must_use]
pub fn mask(text: &str) -> Cow<'_, str> {
    match mask_bytes(text.as_bytes()) {
        Cow::Borrowed(_) => text.into(),
        Cow::Owned(masked) => String::from_utf8_lossy(&masked).into_owned().into(),
    }
}

/// The same for the data of a packet.
#[must_use]
pub fn mask_bytes(data: &[u8]) -> Cow<'_, [u8]> {
    let mut data = Cow::Borrowed(data);
    for secret in KNOWN.read().unwrap_or_else(PoisonError::into_inner).masked.iter().map(String::as_bytes) {
        let mut from = 0;
        while let Some(offset) = data[from..].windows(secret.len()).position(|window| window == secret) {
            data.to_mut().splice(from + offset..from + offset + secret.len(), MASK.bytes());
            from += offset + MASK.len();
        }
    }
    data
}
