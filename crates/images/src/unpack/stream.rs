//! Reads compressed data and tar files within limits.

use std::cell::Cell;
use std::io::{self, BufRead as _, BufReader, Read, Seek, SeekFrom};

use super::ImageError;
use super::limits::{self, Limit};
use crate::tree::{names, split};

pub const BLOCK_BYTES: u64 = 512;
pub const BUFFER_BYTES: usize = 128 << 10;
const TAR_MAGIC_OFFSET: usize = 257;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Tar,
    Gzip,
    Zstd,
}

impl Format {
    /// Goes by the first block, since Docker's archives have no media types.
    pub fn of(start: &[u8]) -> Option<Self> {
        match start {
            [0x1f, 0x8b, 0x08, ..] => Some(Self::Gzip),
            // The second is a skippable frame (RFC 8878, section 3.1.2).
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Some(Self::Zstd),
            _ => start.get(TAR_MAGIC_OFFSET..)?.starts_with(b"ustar").then_some(Self::Tar),
        }
    }
}

pub fn first_block(input: impl Read) -> io::Result<Vec<u8>> {
    let mut block = Vec::new();
    input.take(BLOCK_BYTES).read_to_end(&mut block)?;
    Ok(block)
}

/// The data of a stream that may be compressed.
pub struct Decompressed<'a> {
    decoder: Box<dyn Read + 'a>,
    limit: Limit,
}

impl<'a> Decompressed<'a> {
    pub fn new(input: impl Read + 'a, limit: Limit) -> io::Result<Self> {
        let mut input = BufReader::with_capacity(BUFFER_BYTES, input);
        let decoder: Box<dyn Read> = match Format::of(input.fill_buf()?) {
            Some(Format::Gzip) => Box::new(flate2::bufread::MultiGzDecoder::new(input)),
            Some(Format::Zstd) => Box::new(zstd::Decoder::with_buffer(input)?),
            Some(Format::Tar) | None => Box::new(input),
        };
        Ok(Self { decoder, limit })
    }
}

impl Read for Decompressed<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.decoder.read(buffer).map_err(unreadable)?;
        self.limit.spend(count as u64)?;
        Ok(count)
    }
}

/// Explains a decoder's error, unless it passes on one of ours.
fn unreadable(error: io::Error) -> io::Error {
    use io::ErrorKind::{FileTooLarge, Interrupted, InvalidData};
    if matches!(error.kind(), FileTooLarge | Interrupted | InvalidData) {
        return error;
    }
    let cause = error.to_string();
    io::Error::new(InvalidData, ImageError::damage(format!("truncated or damaged ({})", cause.escape_debug())))
}

/// Bounds the headers of a tar file, which the `tar` crate would read into memory whatever their size.
#[derive(Default)]
pub struct HeaderGuard {
    /// Present while headers are being read.
    limit: Cell<Option<Limit>>,
}

impl HeaderGuard {
    pub fn archive<R: Read>(&self, input: R) -> tar::Archive<Guarded<'_, R>> {
        tar::Archive::new(Guarded { input, position: 0, guard: self })
    }

    pub fn next<'a, R: Read>(&self, entries: &mut tar::Entries<'a, R>) -> io::Result<Option<tar::Entry<'a, R>>> {
        self.limit.set(Some(limits::HEADER));
        let entry = entries.next().transpose();
        self.limit.set(None);
        entry.map_err(unreadable)
    }
}

pub struct Guarded<'a, R> {
    input: R,
    position: u64,
    guard: &'a HeaderGuard,
}

impl<R: Read> Read for Guarded<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut count = self.input.read(buffer)?;
        if let Some(mut limit) = self.guard.limit.get() {
            limit.spend(count as u64)?;
            self.guard.limit.set(Some(limit));
            // `umoci insert` does not pad its last file.
            if count == 0 {
                let padding = self.position.next_multiple_of(BLOCK_BYTES) - self.position;
                count = io::repeat(0).take(padding).read(buffer)?;
            }
        }
        self.position += count as u64;
        Ok(count)
    }
}

impl<R: Seek> Seek for Guarded<'_, R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.position = self.input.seek(to)?;
        Ok(self.position)
    }
}

/// Spells a path of a tar file with a slash before each name. `..` stops at the root, whose path is empty.
pub fn clean(path: &[u8]) -> Vec<u8> {
    let mut cleaned = Vec::with_capacity(path.len() + 1);
    for name in names(path) {
        if name == b".." {
            cleaned.truncate(split(&cleaned).0.len());
        } else {
            cleaned.push(b'/');
            cleaned.extend(name);
        }
    }
    cleaned
}
