//! The tracker's log, one input per line. The tracker recovers from it, and an operator can read what happened.
//!
//! The first line is a snapshot of the state when the file was created. A long file is compacted: it is replaced by a
//! file that starts with a new snapshot.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};

use rumormill_core::Instant;
use rumormill_overlay_protocol::tracker::{Config, Node, Reply, Tracker};
use serde::{Deserialize, Serialize};

/// The name of the journal in a tracker's folder.
pub const JOURNAL_FILE: &str = "tracker.jsonl";

/// A journal that has grown to so many bytes begins anew.
const MAX_BYTES: u64 = 64 << 20;

/// The longest line that is read: what a tracker of very many nodes knows.
const LINE_BYTES_MAX: u64 = 256 << 20;

/// Something that a tracker was told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// When, in nanoseconds since the Unix epoch.
    pub at: Instant,
    /// What.
    #[serde(flatten)]
    pub what: What,
}

/// What a tracker was told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum What {
    /// A node sent a line.
    Line {
        /// From this address.
        from: String,
        /// Without its end.
        line: String,
    },
    /// It was time to look for nodes that are gone.
    Sweep,
    /// A node was asked whether it lives.
    Probed {
        /// Which.
        node: Node,
        /// Did it answer?
        answered: bool,
    },
}

/// The file that is locked while a tracker uses the folder.
const LOCK_FILE: &str = "lock";

/// Why a journal cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JournalError {
    /// It cannot be read or written.
    #[error("{}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What went wrong.
        source: io::Error,
    },
    /// Another tracker writes it.
    #[error("another tracker uses {}; name another folder with --dir", folder.display())]
    InUse {
        /// The folder.
        folder: PathBuf,
    },
    /// It is no journal.
    #[error("{}, line {line}: {why}; move it away to begin anew", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// Where.
        line: u64,
        /// What is wrong there.
        why: String,
    },
}

/// A journal that is written.
pub(super) struct Journal {
    path: PathBuf,
    file: File,
    bytes: u64,
    /// The system frees it with the process, however that ends.
    _lock: File,
}

impl Entry {
    /// Tells a tracker the same again.
    pub fn replay(&self, tracker: &mut Tracker) -> Reply {
        match &self.what {
            What::Line { from, line } => tracker.hear(line, from, self.at),
            What::Sweep => {
                tracker.periodic_rmv(self.at);
                Reply { lines: Vec::new(), close: false }
            }
            What::Probed { node, answered } => {
                tracker.probed(node, *answered, self.at);
                Reply { lines: Vec::new(), close: false }
            }
        }
    }
}

/// Reads a journal: calls `each` with the tracker after each entry, and returns what it knows at the end. A last line that
/// breaks off is passed over, as its writer may have been killed.
///
/// # Errors
/// When the file cannot be read, or is no journal.
pub fn replay(path: &Path, config: Config, mut each: impl FnMut(&Entry, &Tracker)) -> Result<Tracker, JournalError> {
    let failed = |source| JournalError::File { path: path.into(), source };
    let wrong =
        |line, error: serde_json::Error| JournalError::Content { path: path.into(), line, why: error.to_string() };
    let mut lines = BufReader::new(File::open(path).map_err(failed)?);
    let mut next = || -> Result<Option<Vec<u8>>, JournalError> {
        let mut line = Vec::new();
        io::Read::take(&mut lines, LINE_BYTES_MAX).read_until(b'\n', &mut line).map_err(failed)?;
        Ok(line.ends_with(b"\n").then_some(line))
    };
    let Some(first) = next()? else { return Ok(Tracker::new(config)) };
    let mut tracker: Tracker = serde_json::from_slice(&first).map_err(|error| wrong(1, error))?;
    tracker = tracker.with(config);
    for number in 2.. {
        let Some(line) = next()? else { break };
        let entry: Entry = serde_json::from_slice(&line).map_err(|error| wrong(number, error))?;
        entry.replay(&mut tracker);
        each(&entry, &tracker);
    }
    Ok(tracker)
}

impl Journal {
    /// Goes on with the journal in this folder, or begins one.
    pub(super) fn open(folder: &Path, config: Config, now: Instant) -> Result<(Tracker, Self), JournalError> {
        let path = folder.join(JOURNAL_FILE);
        let failed = |source| JournalError::File { path: path.clone(), source };
        fs::create_dir_all(folder).map_err(failed)?;
        let lock = File::create(folder.join(LOCK_FILE)).map_err(failed)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(JournalError::InUse { folder: folder.into() }),
            Err(TryLockError::Error(source)) => return Err(failed(source)),
        }
        let tracker = match path.exists() {
            true => replay(&path, config, |_, _| {})?.resumed(now),
            false => Tracker::new(config),
        };
        let (file, bytes) = begin(&path, &tracker).map_err(failed)?;
        Ok((tracker, Self { path, file, bytes, _lock: lock }))
    }

    /// Writes an entry, after which the tracker knows this. Nodes announce themselves again and again, so a tracker whose
    /// disk is full goes on.
    pub(super) fn write(&mut self, entry: &Entry, tracker: &Tracker) {
        let written = serde_json::to_vec(entry).map_err(io::Error::from).and_then(|mut line| {
            line.push(b'\n');
            self.bytes += line.len() as u64;
            self.file.write_all(&line)?;
            if self.bytes > MAX_BYTES {
                (self.file, self.bytes) = begin(&self.path, tracker)?;
            }
            Ok(())
        });
        if let Err(error) = written {
            // A line may have broken off: the next one begins a new file.
            self.bytes = MAX_BYTES;
            tracing::warn!(%error, path = %self.path.display(), "the journal has a gap");
        }
    }
}

/// A file that begins with what a tracker knows: whole, or the old one stays.
fn begin(path: &Path, tracker: &Tracker) -> io::Result<(File, u64)> {
    let mut text = serde_json::to_vec(tracker)?;
    text.push(b'\n');
    rumormill_fs::replace(path, &text)?;
    Ok((OpenOptions::new().append(true).open(path)?, text.len() as u64))
}
