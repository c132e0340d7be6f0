//! Applications: a key-value store, movie ratings, and the bundle of both that servers run.

pub mod bundle;
pub mod kv;
pub mod ratings;
pub mod text;

use serde::Deserialize;

use super::{Application, PartError};

pub use bundle::Bundle;
pub use kv::KeyValue;
pub use ratings::Ratings;
pub use rumormill_core::Bytes;

/// Decodes one part of the application state, rejecting trailing bytes.
fn decode_part<'a, T: Deserialize<'a>>(value: &'a [u8]) -> Result<T, PartError> {
    match postcard::take_from_bytes(value) {
        Ok((part, [])) => Ok(part),
        Ok((_, rest)) => Err(PartError { why: format!("{} trailing bytes", rest.len()) }),
        Err(error) => Err(PartError { why: error.to_string() }),
    }
}

/// Returns the first part key that sorts after the malformed key `bytes`. This is rare, so it scans linearly.
fn part_after_invalid_name<A: Application>(state: &A, bytes: &[u8]) -> Option<Vec<u8>> {
    let mut next = state.next_part(None);
    while let Some(key) = next.take_if(|key| key.as_slice() <= bytes) {
        next = state.next_part(Some(&key));
    }
    next
}
