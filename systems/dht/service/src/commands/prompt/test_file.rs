//! BitDrizzle's defaults for writing and reading: its test file, that file's key, and the size of its pieces.

use std::{fs, io};

use anyhow::Context as _;

use super::block_store::{self, Here, PIECES_MAX};
use crate::ring::Id;

/// The file that a bare `W` writes.
pub(super) const NAME: &str = "test_file.txt";

/// The name that stands for the test file's key.
pub(super) const KEY_NAME: &str = "test_key";

const PIECE_BYTES: usize = 256;

/// Enough lines for several pieces, and few enough for one screen.
const SAMPLE_LINES: usize = 12;

/// Reads the test file, or returns a sample text if the working directory has none.
pub(super) fn read() -> anyhow::Result<Vec<u8>> {
    match fs::read(NAME) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(sample().into_bytes()),
        result => result.with_context(|| format!("cannot read {NAME}")),
    }
}

fn sample() -> String {
    let line = |number| format!("This is line {number} of a sample text that stands in for {NAME}.\n");
    (1..=SAMPLE_LINES).map(line).collect()
}

/// Returns the default piece size, which grows for a file that would otherwise have too many pieces.
pub(super) fn piece_size(bytes: &[u8]) -> usize {
    PIECE_BYTES.max(bytes.len().div_ceil(PIECES_MAX))
}

/// Returns the key that a bare `W` prints. It is computed, so that one prompt finds what another has written.
pub(super) fn key() -> anyhow::Result<Id> {
    let bytes = read()?;
    let (root, _) = block_store::store_in_pieces(&Here::default(), &bytes, piece_size(&bytes))?;
    Ok(root)
}
