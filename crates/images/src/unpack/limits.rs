//! The sizes beyond which an image is refused.

use std::io;

pub const JSON: Limit = Limit::new(8 << 20, "8 MiB of JSON");
pub const ALL_JSON: Limit = Limit::new(256 << 20, "256 MiB of JSON in one archive");
pub const MANIFESTS: Limit = Limit::new(1_000, "1,000 manifests");
pub const NESTING: Limit = Limit::new(8, "8 levels of indexes");
pub const MEMBERS: Limit = Limit::new(100_000, "100,000 members in one archive");
pub const LAYERS: Limit = Limit::new(256, "256 layers");
pub const HEADER: Limit = Limit::new(1 << 20, "1 MiB of headers for one file");
pub const PATH: Limit = Limit::new(4_096, "4,096 bytes in a path");
pub const BYTES: Limit = Limit::new(32 << 30, "32 GiB");
const FILES: Limit = Limit::new(1_000_000, "1,000,000 files");
const ALL_PATHS: Limit = Limit::new(256 << 20, "256 MiB of paths");

/// A small layer may hold a large file of zeros, such as a database's empty log.
const FREE_EXPANSION: u64 = 1 << 30;
const EXPANSION_RATIO: u64 = 200;

/// What may come out of `stored` bytes. More is taken for a decompression bomb.
pub fn expansion(stored: u64) -> Limit {
    let most = stored.saturating_mul(EXPANSION_RATIO).saturating_add(FREE_EXPANSION);
    if most < BYTES.left { Limit::new(most, "1 GiB plus 200 times the compressed size") } else { BYTES }
}

/// An allowance that gets used up.
#[derive(Debug, Clone, Copy)]
pub struct Limit {
    left: u64,
    text: &'static str,
}

impl Limit {
    pub const fn new(left: u64, text: &'static str) -> Self {
        Self { left, text }
    }

    pub fn check(self, amount: u64) -> io::Result<()> {
        if amount <= self.left {
            return Ok(());
        }
        let message = format!("exceeds the limit of {}; use a smaller image", self.text);
        Err(io::Error::new(io::ErrorKind::FileTooLarge, message))
    }

    pub fn spend(&mut self, amount: u64) -> io::Result<()> {
        self.check(amount)?;
        self.left -= amount;
        Ok(())
    }
}

/// What all layers of an image may hold together.
pub struct Budget {
    pub files: Limit,
    pub paths: Limit,
    pub bytes: Limit,
}

impl Default for Budget {
    fn default() -> Self {
        Self { files: FILES, paths: ALL_PATHS, bytes: BYTES }
    }
}

impl Budget {
    pub fn spend_path(&mut self, path: &[u8]) -> io::Result<()> {
        PATH.check(path.len() as u64)?;
        self.paths.spend(path.len() as u64)
    }

    pub fn spend_entry(&mut self, path: &[u8]) -> io::Result<()> {
        self.files.spend(1)?;
        self.spend_path(path)
    }
}
