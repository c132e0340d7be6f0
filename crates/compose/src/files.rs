//! Reads text files of bounded size.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use crate::error::{Error, Result};

/// A larger file is refused.
const FILE_BYTES_MAX: u64 = 1 << 20;

pub(crate) fn read(path: &Path) -> Result<String> {
    read_bounded(path).map_err(|error| {
        Error::new(None, format!("cannot read the file: {error}"), "check that the path is the right one").in_file(path)
    })
}

/// The same for an env file, whose values in quotes keep their CR LF.
pub(crate) fn read_with_line_ends(path: &Path) -> Result<String> {
    let text = read(path)?;
    let exact = std::fs::read_to_string(path).ok().filter(|exact| exact.contains("\r\n"));
    Ok(exact.map_or(text, |exact| exact.trim_start_matches('\u{feff}').into()))
}

fn read_bounded(path: &Path) -> io::Result<String> {
    // Before opening, which would wait for the writer of a pipe.
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    if metadata.len() > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it is larger than {} MiB", FILE_BYTES_MAX >> 20)));
    }
    let text = rumormill_table::read_text(File::open(path)?.take(FILE_BYTES_MAX))?;
    // The YAML parser would take a NUL for the end of the file.
    if text.contains('\0') {
        return Err(io::Error::other("it is not text"));
    }
    Ok(text)
}
