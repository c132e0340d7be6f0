//! BitDrizzle's defaults for writing and reading: its test file, that file's key, and the size of its pieces.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

use super::block_store::{self, Here, PIECES_MAX};
use crate::ring::Id;

/// The file that a bare `W` writes by default.
const NAME: &str = "test_file.txt";

/// The name that stands for the test file's key.
pub(super) const KEY_NAME: &str = "test_key";

const PIECE_BYTES: usize = 256;

/// Enough lines for several pieces, and few enough for one screen.
const SAMPLE_LINES: usize = 12;

pub(super) struct TestFile {
    pub(super) path: PathBuf,
    pub(super) piece_bytes: usize,
    /// The key that `config.py` gives for `test_key`.
    pub(super) key: Option<Id>,
}

impl Default for TestFile {
    fn default() -> Self {
        Self { path: NAME.into(), piece_bytes: PIECE_BYTES, key: None }
    }
}

impl TestFile {
    /// Whether a sample text stands in for the file. A file that the user has chosen must exist.
    pub(super) fn is_sample(&self) -> bool {
        self.path == Path::new(NAME) && !self.path.exists()
    }

    pub(super) fn read(&self) -> anyhow::Result<Vec<u8>> {
        if self.is_sample() {
            return Ok(sample().into_bytes());
        }
        fs::read(&self.path).with_context(|| format!("cannot read {}", self.path.display()))
    }

    /// Returns the default piece size, which grows for a file that would otherwise have too many pieces.
    pub(super) fn piece_size(&self, bytes: &[u8]) -> usize {
        self.piece_bytes.max(bytes.len().div_ceil(PIECES_MAX))
    }

    /// Returns the configured key, or else the one that a bare `W` prints. That one is computed, so that one prompt
    /// finds what another has written.
    pub(super) fn key(&self) -> anyhow::Result<Id> {
        if let Some(key) = self.key {
            return Ok(key);
        }
        let bytes = self.read()?;
        let (root, _) = block_store::store_in_pieces(&Here::default(), &bytes, self.piece_size(&bytes))?;
        Ok(root)
    }
}

fn sample() -> String {
    let line = |number| format!("This is line {number} of a sample text that stands in for {NAME}.\n");
    (1..=SAMPLE_LINES).map(line).collect()
}
