//! Journal preallocation: allocates blocks for the database's log before they are needed.
//!
//! The database creates its log as a large sparse file. A sync after a write to new blocks must also persist their
//! allocation, and takes 1.5 times as long as a sync after a write to allocated blocks. This module therefore writes
//! zeros ahead of the end of the log, which readers of the file cannot distinguish from a hole.
//!
//! A reopened database appends at the end of its existing file, without a hole, until it starts a new log.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use super::{Write, length};

/// Bytes that are written in advance at a time. The commit that takes them along is slower than others.
const AT_ONCE: usize = 256 << 10;

/// A log that is shorter, in bytes, gets none in advance: many peers write little.
const SHORT: u64 = 64 << 10;

/// What the database writes beside a key and its value, in bytes, at most.
const FRAMING: usize = 64;

/// What is known of the blocks ahead.
#[derive(Debug)]
pub(super) struct Preallocation {
    /// Bytes that can be written before it is time to look again.
    room: u64,
}

impl Default for Preallocation {
    fn default() -> Self {
        Self { room: SHORT }
    }
}

impl Preallocation {
    /// The next commit writes this to the log in `folder`. Nobody else may write there until it has.
    pub fn expect(&mut self, folder: &Path, writes: &[Write]) {
        let bytes = (FRAMING + writes.iter().map(|write| length(write) + FRAMING).sum::<usize>()) as u64;
        if let Some(room) = self.room.checked_sub(bytes) {
            self.room = room;
            return;
        }
        if bytes > AT_ONCE as u64 {
            // It has more new blocks than are taken at a time.
            self.room = 0;
            return;
        }
        // When there is no hole, look again as seldom as if there were one.
        self.room = AT_ONCE as u64;
        // Without, the log is slower, and no worse: whether a commit succeeds, its own sync tells.
        let _ = take_blocks(folder);
    }
}

/// Writes zeros to the log's first hole, if it has one.
fn take_blocks(folder: &Path) -> io::Result<()> {
    match newest_log(folder)? {
        Some(log) => fill(&OpenOptions::new().read(true).write(true).open(log)?),
        None => Ok(()),
    }
}

/// The log that the database writes to: those before it have lower numbers.
fn newest_log(folder: &Path) -> io::Result<Option<PathBuf>> {
    let mut newest = None;
    for file in std::fs::read_dir(folder)? {
        let path = file?.path();
        let is_log = path.extension().is_some_and(|extension| extension == "jnl");
        let number = path.file_stem().and_then(|stem| stem.to_str()?.parse::<u64>().ok());
        newest = newest.max(number.filter(|_| is_log).map(|number| (number, path)));
    }
    Ok(newest.map(|(_, path)| path))
}

/// Writes zeros to the first hole of a file, and nothing where there is none.
#[cfg(target_os = "linux")]
fn fill(file: &File) -> io::Result<()> {
    use std::os::unix::fs::FileExt as _;

    let length = file.metadata()?.len();
    let hole = rustix::fs::seek(file, rustix::fs::SeekFrom::Hole(0))?;
    let zeros = vec![0; AT_ONCE.min(length.saturating_sub(hole) as usize)];
    let mut found = zeros.clone();
    file.read_exact_at(&mut found, hole)?;
    // There have been file systems that took what was just written for a hole.
    if found == zeros { file.write_all_at(&zeros, hole) } else { Ok(()) }
}

/// Where nobody tells where a file has holes, its log is a little slower.
#[cfg(not(target_os = "linux"))]
fn fill(_: &File) -> io::Result<()> {
    Ok(())
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    const LENGTH: u64 = 8 << 20;

    /// The bytes of blocks that a file has.
    fn taken(file: &File) -> u64 {
        file.metadata().unwrap().blocks() * 512
    }

    #[test]
    fn a_log_gets_blocks_where_it_has_none_and_says_the_same() {
        let folder = tempfile::tempdir().unwrap();
        let make = |name: &str, content: &[u8]| {
            let path = folder.path().join(name);
            std::fs::write(&path, content).unwrap();
            let file = OpenOptions::new().write(true).open(path).unwrap();
            file.set_len(LENGTH).unwrap();
            file
        };
        let content = vec![7; 100_000];
        let (log, older) = (make("10.jnl", &content), make("9.jnl", &content));
        make("11.txt", &content);
        let mut preallocation = Preallocation::default();
        let writes = vec![(vec![1], Some(vec![7; 100])); 10];
        preallocation.expect(folder.path(), &writes);
        log.sync_all().unwrap();
        assert!(taken(&log) < AT_ONCE as u64, "short logs get none");
        for _ in 0..100 {
            preallocation.expect(folder.path(), &writes);
        }
        log.sync_all().unwrap();
        let least = content.len() + AT_ONCE;
        assert!((least..least + AT_ONCE).contains(&(taken(&log) as usize)), "{}", taken(&log));
        assert!(taken(&older) < AT_ONCE as u64);
        let after = std::fs::read(folder.path().join("10.jnl")).unwrap();
        assert_eq!(after.len() as u64, LENGTH);
        assert!(after.starts_with(&content) && after[content.len()..].iter().all(|&byte| byte == 0));
    }

    #[test]
    fn a_log_without_holes_stays_as_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let content = vec![7; 100_000];
        std::fs::write(folder.path().join("0.jnl"), &content).unwrap();
        take_blocks(folder.path()).unwrap();
        assert!(std::fs::read(folder.path().join("0.jnl")).unwrap() == content);
    }
}
