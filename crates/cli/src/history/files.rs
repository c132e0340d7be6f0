//! Finds the histories in a Jepsen store directory, and reads them within a memory limit.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use rumormill_check::jepsen::{BYTES_MAX, History, Order};
use rustix::process::{Resource, getrlimit};

use crate::output;

/// The names of a test's history file, in order of preference.
const NAMES: [&str; 5] = ["history.edn", "history.json", "history.jsonl", "history.txt", "jepsen.log"];

/// Jepsen's binary files, which identify a test's folder but cannot be read here.
const BINARY: [&str; 2] = ["test.jepsen", "test.fressian"];

/// The memory reserved for the program itself and for the checker's search.
const RESERVE: u64 = 400 << 20;

/// Returns `path` if it is a file, or else the history file of each Jepsen test under that directory.
pub(crate) fn find(path: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.into()]);
    }
    let mut found = Vec::new();
    let mut folders = vec![path.to_path_buf()];
    while let Some(folder) = folders.pop() {
        if let Some(file) = NAMES.iter().map(|name| folder.join(name)).find(|file| file.is_file()) {
            found.push(file);
        } else if BINARY.iter().any(|name| folder.join(name).is_file()) {
            // List the nonexistent `history.edn`, so that this test is reported as unreadable rather than skipped.
            found.push(folder.join(NAMES[0]));
        } else {
            for entry in fs::read_dir(&folder).with_context(|| format!("cannot read {}", folder.display()))? {
                // Do not follow symbolic links: `latest` and `current` point to tests that are found anyway.
                let entry = entry?;
                if entry.file_type()?.is_dir() {
                    folders.push(entry.path());
                }
            }
        }
    }
    ensure!(!found.is_empty(), "{} has no {}; name the files to check", path.display(), NAMES.join(", "));
    found.sort();
    Ok(found)
}

/// Reads a history from a file, or from standard input for `-`.
pub(super) fn read(path: &Path, order: Option<Order>, limit_scale: u64) -> anyhow::Result<History> {
    let memory = memory().saturating_mul(limit_scale);
    let too_large = format!("it is larger than {} GiB; split it by key", BYTES_MAX >> 30);
    let mut bytes = Vec::new();
    if path == Path::new("-") {
        std::io::stdin().take(BYTES_MAX + 1).read_to_end(&mut bytes)?;
    } else {
        let file = fs::File::open(path)?;
        let length = file.metadata()?.len();
        ensure!(length <= BYTES_MAX, too_large);
        bytes.try_reserve_exact(length as usize).context("there is not enough memory to read it")?;
        file.take(BYTES_MAX + 1).read_to_end(&mut bytes)?;
    }
    ensure!(bytes.len() as u64 <= BYTES_MAX, too_large);
    if bytes.len() as u64 * History::MEMORY_PER_BYTE_MAX > memory {
        let needed = History::memory_needed(&bytes) + bytes.capacity() as u64;
        ensure!(
            needed <= memory,
            "checking it may take {} of memory, and {} are available; split it by key, or try anyway with \
             --scale-limits",
            output::bytes(needed),
            output::bytes(memory)
        );
    }
    Ok(History::read(&bytes, order)?)
}

/// Returns the memory budget for a history, in bytes.
fn memory() -> u64 {
    let limits = [getrlimit(Resource::As).current, getrlimit(Resource::Data).current];
    let least = limits.into_iter().flatten().chain(rumormill_run::available_memory_bytes()).min().unwrap_or(u64::MAX);
    least - RESERVE.min(least / 2)
}
