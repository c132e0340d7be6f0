//! Bounds on the texts that come from a program.

use std::collections::BTreeSet;
use std::sync::{PoisonError, RwLock};

/// Limits on the number and length of interned names: message kinds, targets, points and properties.
const NAMES_MAX: usize = 1 << 16;
const NAME_BYTES_MAX: usize = 1 << 10;

/// Interns a name, because protocols need `'static` names.
///
/// # Errors
/// When the name is too long, or there are too many.
pub fn intern(name: &str) -> Result<&'static str, String> {
    static NAMES: RwLock<BTreeSet<&'static str>> = RwLock::new(BTreeSet::new());
    if let Some(known) = NAMES.read().unwrap_or_else(PoisonError::into_inner).get(name) {
        return Ok(known);
    }
    let mut names = NAMES.write().unwrap_or_else(PoisonError::into_inner);
    if names.len() >= NAMES_MAX || name.len() > NAME_BYTES_MAX {
        let name = excerpt(name);
        return Err(format!(
            "{name:?} exceeds the limit of {NAMES_MAX} names of {NAME_BYTES_MAX} bytes; use fixed names"
        ));
    }
    let name = String::from(name).leak();
    names.insert(name);
    Ok(name)
}

/// Truncates a text for a trace or an error message.
pub fn excerpt(text: &str) -> String {
    match text.char_indices().nth(rumormill_sim::limits::TRACE_TEXT) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.into(),
    }
}
