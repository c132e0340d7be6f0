//! The tracker's journal: one input per line, for crash recovery and for operators to read.
//!
//! The first line is a snapshot of the state when the file was created, and a line such as
//! `{"format":2,"restarted":NANOSECONDS}` marks each later start. Compaction replaces a long file with a new snapshot.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};

use rumormill_core::Instant;
use rumormill_overlay_protocol::tracker::{Config, Node, Reply, Tracker};
use serde::{Deserialize, Serialize};

/// The name of the journal in a tracker's folder.
pub const JOURNAL_FILE: &str = "tracker.jsonl";

/// The version of the format. Version 1 had no restart lines.
const FORMAT: u32 = 2;

/// The size at which the journal is compacted.
const MAX_BYTES: u64 = 64 << 20;

/// Maximum length of a line. It must be large enough for the snapshot of a very large overlay.
const LINE_BYTES_MAX: u64 = 256 << 20;

/// A journal entry: one input of the tracker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The time, in nanoseconds since the Unix epoch.
    pub at: Instant,
    /// The input.
    #[serde(flatten)]
    pub what: What,
}

/// An input of the tracker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum What {
    /// A node sent a line.
    Line {
        /// The sender's address.
        from: String,
        /// The line, without its terminator.
        line: String,
    },
    /// A periodic sweep for failed nodes.
    Sweep,
    /// The result of probing a node.
    Probed {
        /// The node.
        node: Node,
        /// Whether it responded.
        answered: bool,
    },
}

/// The line that marks a restart. Future formats must keep the `format` field.
#[derive(Serialize, Deserialize)]
struct Restart {
    format: u32,
    restarted: Option<Instant>,
}

const LOCK_FILE: &str = "lock";

/// An error that occurred while opening or reading a journal.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JournalError {
    /// The file cannot be read or written.
    #[error("{}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// Another tracker has locked the folder.
    #[error("another tracker uses {}; choose another folder with --dir", folder.display())]
    InUse {
        /// The folder.
        folder: PathBuf,
    },
    /// The journal was written in a newer format.
    #[error("{} has format {found}, and this program reads up to {FORMAT}; upgrade it", path.display())]
    NewerFormat {
        /// The file.
        path: PathBuf,
        /// Its format.
        found: u32,
    },
    /// The file is not a journal.
    #[error("{}, line {line}: {why}; move the file away to start from scratch", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// The line number.
        line: u64,
        /// A description of the problem.
        why: String,
    },
}

pub(super) struct Journal {
    path: PathBuf,
    file: File,
    /// The file's length in bytes, excluding any partial last line.
    bytes: u64,
    /// Whether the last write failed. Suppresses repeated warnings.
    is_failing: bool,
    /// The folder's lock file. The operating system releases the lock when the process ends, even by a crash.
    _lock: File,
}

impl Entry {
    /// Applies this entry to a tracker.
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

/// Replays a journal, calling `each` after every entry, and returns the final state. A truncated last line is ignored,
/// as its writer may have been killed. Any other damaged entry is skipped with a warning.
///
/// # Errors
/// If the file cannot be read, is not a journal, or has a newer format.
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
        match (serde_json::from_slice::<Entry>(&line), serde_json::from_slice::<Restart>(&line)) {
            (_, Ok(Restart { format, .. })) if format > FORMAT => {
                return Err(JournalError::NewerFormat { path: path.into(), found: format });
            }
            (_, Ok(Restart { restarted: Some(at), .. })) => tracker = tracker.resumed(at),
            (Ok(entry), _) => {
                entry.replay(&mut tracker);
                each(&entry, &tracker);
            }
            (Err(error), _) => tracing::warn!("{}, line {number} is skipped: {error}", path.display()),
        }
    }
    Ok(tracker)
}

impl Journal {
    /// Recovers a tracker from the journal in this folder, or creates the journal.
    pub(super) fn open(folder: &Path, config: Config, now: Instant) -> Result<(Tracker, Self), JournalError> {
        let path = folder.join(JOURNAL_FILE);
        let failed = |source| JournalError::File { path: path.clone(), source };
        rumormill_fs::create_directories(folder).map_err(failed)?;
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
        let content = if path.exists() { fs::read(&path).map_err(failed)? } else { Vec::new() };
        let (file, bytes) = match content.iter().rposition(|&byte| byte == b'\n') {
            Some(last) => (OpenOptions::new().append(true).open(&path).map_err(failed)?, last as u64 + 1),
            None => begin(&path, &tracker).map_err(failed)?,
        };
        file.set_len(bytes).map_err(failed)?;
        let mut journal = Self { path, file, bytes, is_failing: false, _lock: lock };
        journal.write(&Restart { format: FORMAT, restarted: Some(now) }, &tracker);
        Ok((tracker, journal))
    }

    /// Appends a line that `tracker` has already applied. A failed write (a full disk, for example) is not fatal,
    /// because nodes announce themselves periodically.
    pub(super) fn write(&mut self, line: &impl Serialize, tracker: &Tracker) {
        let written = self.append(line, tracker);
        if let (Err(error), false) = (&written, self.is_failing) {
            tracing::warn!("{}: {error}; the journal has a gap until it can be written again", self.path.display());
        }
        self.is_failing = written.is_err();
    }

    fn append(&mut self, line: &impl Serialize, tracker: &Tracker) -> io::Result<()> {
        if self.is_failing {
            // The failed write may have left part of a line.
            self.file.set_len(self.bytes)?;
        }
        let mut line = serde_json::to_vec(line)?;
        line.push(b'\n');
        self.file.write_all(&line)?;
        self.bytes += line.len() as u64;
        if self.bytes > MAX_BYTES {
            (self.file, self.bytes) = begin(&self.path, tracker)?;
        }
        Ok(())
    }
}

/// Atomically replaces the journal with a snapshot of the tracker.
fn begin(path: &Path, tracker: &Tracker) -> io::Result<(File, u64)> {
    let mut text = serde_json::to_vec(tracker)?;
    text.push(b'\n');
    rumormill_fs::replace(path, &text)?;
    Ok((OpenOptions::new().append(true).open(path)?, text.len() as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts a tracker in a folder, and registers a node.
    fn register(folder: &Path, port: u16) -> Result<(), JournalError> {
        let (mut tracker, mut journal) = Journal::open(folder, Config::default(), Instant::ZERO)?;
        let what = What::Line { from: "127.0.0.1".into(), line: format!("REG@127.0.0.1:{port}") };
        let entry = Entry { at: Instant::ZERO, what };
        entry.replay(&mut tracker);
        journal.write(&entry, &tracker);
        Ok(())
    }

    #[test]
    fn recovery_skips_torn_lines_and_rejects_a_newer_format() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(JOURNAL_FILE);
        let append =
            |text: &str| OpenOptions::new().append(true).open(&path).unwrap().write_all(text.as_bytes()).unwrap();
        for (port, torn) in [(7000, "{\"at\":1"), (7002, "{\"at\":1{\"at\":2}\n"), (7004, "")] {
            register(folder.path(), port).unwrap();
            append(torn);
        }
        let mut members = Vec::new();
        replay(&path, Config::default(), |_, tracker| members.push(tracker.members().len())).unwrap();
        assert_eq!(members, [1, 2, 3]);

        append("{\"format\":3}\n");
        let before = fs::read(&path).unwrap();
        assert!(matches!(register(folder.path(), 7006), Err(JournalError::NewerFormat { found: 3, .. })));
        assert_eq!(fs::read(&path).unwrap(), before);
    }
}
