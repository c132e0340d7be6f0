//! Reads text files of bounded size.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use crate::error::{Error, Result};

/// A larger file is refused.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Reads a Compose file or an env file. CRLF stays, because the quoted values of an env file keep it.
pub(crate) fn read(path: &Path) -> Result<String> {
    let bytes = read_bounded(path).map_err(|error| {
        Error::new(None, format!("cannot read the file: {error}"), "check that the path is the right one").in_file(path)
    })?;
    let text = rumormill_table::decode(&bytes).map_err(|error| {
        Error::new(error.line as u32, "the line is not UTF-8 text", "save the file as UTF-8").in_file(path)
    })?;
    Ok(if text.contains('\n') { text } else { text.replace('\r', "\n") })
}

/// Reads a file that may hold a credential, unless it is binary, too large or unreadable.
///
/// Invalid bytes are replaced, so that a comment in another encoding does not hide a password.
pub(crate) fn read_lossy(path: &Path) -> Option<String> {
    let bytes = read_bounded(path).ok()?;
    let (text, ..) = encoding_rs::UTF_8.decode(&bytes);
    if text.contains('\0') {
        return None;
    }
    Some(text.replace("\r\n", "\n").replace('\r', "\n"))
}

fn read_bounded(path: &Path) -> io::Result<Vec<u8>> {
    // The kind of file is checked before opening it, which would wait for the writer of a pipe.
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    if metadata.len() > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it is larger than {} MiB", FILE_BYTES_MAX >> 20)));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(bytes)
}
