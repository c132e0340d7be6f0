//! Turns the bytes of a file that is not a table into text.

use std::io::{self, Read};

use encoding_rs::UTF_8;

/// Why a file is not text.
#[derive(Debug, thiserror::Error)]
#[error("line {line} is not UTF-8 text; save the file as UTF-8")]
pub struct NotText {
    /// The 1-based number of the first line that has a NUL or an invalid byte.
    pub line: usize,
}

/// Decodes UTF-8, or UTF-16 that starts with a byte-order mark. Removes the mark, and keeps line endings as they are.
///
/// # Errors
/// When the bytes are in another encoding, or contain a NUL.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let (text, _, is_malformed) = UTF_8.decode(bytes);
    match text.split_once(|next| next == '\0' || is_malformed && next == char::REPLACEMENT_CHARACTER) {
        Some((before, _)) => Err(NotText { line: 1 + before.matches('\n').count() }),
        None => Ok(text.into_owned()),
    }
}

/// Reads a whole file with [`decode`], and turns its CRLF and CR line endings into LF.
///
/// # Errors
/// When reading fails, or the file is not text.
pub fn read_text(mut reader: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes)?;
    let text = decode(&bytes).map_err(io::Error::other)?;
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}
