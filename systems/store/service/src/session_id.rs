//! Random, globally unique session ids.

use std::io;

use rumormill_store_protocol::SessionId;

/// Generates a session id from 128 bits of the operating system's randomness.
///
/// # Errors
/// If that randomness is unavailable.
pub(crate) fn session() -> io::Result<SessionId> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(io::Error::other)?;
    Ok(SessionId(u128::from_le_bytes(bytes)))
}
