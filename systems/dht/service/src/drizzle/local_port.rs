//! A client for a node's local port. It splits text of any length into pieces that fit a message.

use std::net::SocketAddr;
use std::time::Duration;

use super::error::DrizzleError;
use super::exchange::exchange;
use super::id::Key;
use super::message::{MISSING, WRITTEN};
use super::values::Found;

/// Maximum size of a value sent to BitDrizzle's local port, which does a single 2,048-byte read and discards the rest.
pub const PIECE_BYTES_MAX: usize = 2_004;

/// The response timeout. A Rumormill node always responds sooner, but a BitDrizzle node may never respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Splits `text` at character boundaries into pieces of at most [`PIECE_BYTES_MAX`] bytes. Empty text yields one piece.
pub fn pieces(text: &str) -> impl Iterator<Item = &str> {
    let (mut rest, mut is_first) = (text, true);
    std::iter::from_fn(move || {
        if rest.is_empty() && !is_first {
            return None;
        }
        is_first = false;
        let (piece, left) = rest.split_at(rest.floor_char_boundary(PIECE_BYTES_MAX));
        rest = left;
        Some(piece)
    })
}

/// The local port of a Rumormill or BitDrizzle node.
#[derive(Clone, Copy, Debug)]
pub struct LocalPort(pub SocketAddr);

impl LocalPort {
    /// Writes `text` in pieces, and returns their keys.
    ///
    /// # Errors
    /// If the node does not respond, or a piece does not read back unchanged: BitDrizzle acknowledges every write, but
    /// truncates a value at its first `|`.
    pub async fn write(&self, text: &str) -> Result<Vec<Key>, DrizzleError> {
        let mut keys = Vec::new();
        for piece in pieces(text) {
            let key = Key::of(piece);
            let answer = self.send_command(&format!("WRITE_DATA|{key}|{piece}"), |answer| answer == WRITTEN).await?;
            if answer != WRITTEN {
                return Err(DrizzleError::Refused(answer));
            }
            if piece.contains('|') && self.piece(&key).await? != Found::Value(piece.into()) {
                return Err(DrizzleError::Bar(self.0.to_string()));
            }
            keys.push(key);
        }
        Ok(keys)
    }

    /// Reads the pieces under `keys`, and concatenates them.
    ///
    /// # Errors
    /// If the node does not respond, or a piece is missing.
    pub async fn read(&self, keys: &[Key]) -> Result<String, DrizzleError> {
        let mut text = String::new();
        for key in keys {
            match self.piece(key).await? {
                Found::Value(piece) => text += &piece,
                Found::Deleted | Found::Missing => return Err(DrizzleError::Missing(key.clone())),
            }
        }
        Ok(text)
    }

    async fn piece(&self, key: &Key) -> Result<Found, DrizzleError> {
        if key.is_of("") {
            return Ok(Found::Value(String::new()));
        }
        let is_whole = |answer: &str| key.is_of(answer) || answer == MISSING;
        Ok(Found::answered(key, self.send_command(&format!("READ_DATA|{key}"), is_whole).await?))
    }

    async fn send_command(&self, command: &str, is_whole: impl Fn(&str) -> bool) -> Result<String, DrizzleError> {
        let answer = exchange(&self.0.ip().to_string(), self.0.port(), command, RESPONSE_TIMEOUT, is_whole).await;
        answer.map_err(|_| DrizzleError::NoNetwork(self.0.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_fit_the_limit_and_end_at_character_boundaries() {
        let text = "日本語é|".repeat(1_000);
        let all: Vec<&str> = pieces(&text).collect();
        assert!(all.len() > 5 && all.iter().all(|piece| (1..=PIECE_BYTES_MAX).contains(&piece.len())));
        assert_eq!(all.concat(), text);
        assert_eq!(pieces("").collect::<Vec<_>>(), [""]);
    }
}
