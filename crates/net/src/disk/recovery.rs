//! Opens a node's database and detects lost commits.
//!
//! Opening can truncate a damaged journal, so the database's top-level files are saved first. Then the database's
//! commit count is compared with the [mark](super::mark):
//!
//! | Finding | Result |
//! |-|-|
//! | all marked commits are present (a torn final commit was never acknowledged) | opens normally |
//! | the last commits are missing | opens as rolled back if loss is accepted, and keeps the saved files |
//! | anything else | fails and restores the saved files |

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use super::commit_mark::{MARK, Mark};
use super::storage::{FOLDER, ignore_not_found, remove};
use super::{DiskError, ErrorKind, StorageEngine};

/// The folder that holds a backup of the database's top-level files while the database is being opened.
const SAVED: &str = "disk.saved";

/// The temporary name of [`SAVED`] until the copy is complete.
const SAVING: &str = "disk.saving";

/// Opens the database in `folder`, which the caller has locked.
pub(super) fn open(folder: &Path, cache_bytes: usize, accepts_loss: bool) -> Result<StorageEngine, DiskError> {
    let (database, saved) = (folder.join(FOLDER), folder.join(SAVED));
    let failed = |error: io::Error| DiskError::new(&database, &error.into());
    let damaged = |why: String| DiskError { path: database.clone(), why, kind: ErrorKind::Damaged };
    let mut evidence = Mark::read(folder).map_err(failed)?;
    if database.exists() {
        // A failed backup is only a warning: a full disk must not keep an intact database from opening.
        if let Err(error) = save(folder) {
            tracing::warn!("{}: cannot save its journal before opening it: {error}", database.display());
        }
    } else {
        evidence = Default::default();
    }

    let attempt = || {
        let opened = catch_unwind(AssertUnwindSafe(|| StorageEngine::open(folder, cache_bytes)));
        opened.unwrap_or_else(|_| Err(damaged("its files cannot be decoded".into())))
    };
    let mut opened = attempt();
    let is_salvaged = opened.as_ref().is_err_and(|error| error.kind == ErrorKind::BadJournal) && saved.exists();
    if is_salvaged && salvage(&saved, &database, || attempt().is_ok()).map_err(failed)? {
        opened = attempt();
    }
    let checked = opened.and_then(|storage| {
        let counters = storage.counters()?;
        let commits = counters.last().copied().unwrap_or(0);
        match evidence.commits.saturating_sub(commits) {
            _ if counters.len() > 1 => Err(damaged("commits are missing from the middle of its journal".into())),
            lost if lost > 0 && !accepts_loss => Err(damaged(format!(
                "its last {lost} commits cannot be read; to continue without them, copy this folder, then delete {}",
                folder.join(MARK).display()
            ))),
            lost => Ok((storage, commits, lost)),
        }
    });
    let (mut storage, commits, lost) = match checked {
        Ok(checked) => checked,
        Err(error) => {
            if error.kind != ErrorKind::InUse && saved.exists() {
                put_back(&saved, &database).map_err(failed)?;
            }
            return Err(error);
        }
    };

    storage.is_rolled_back = evidence.is_copy || lost > 0;
    if (lost > 0 || is_salvaged) && saved.exists() {
        let kept = keep(folder, &saved).map_err(failed)?;
        let (database, kept) = (database.display(), kept.display());
        tracing::warn!(
            "{database}: the journal was damaged, and {lost} completed commits are lost; it is kept in {kept}"
        );
    }
    // `Mark::create` makes the removal durable, so that no old backup can replace later commits.
    remove(&saved).map_err(failed)?;
    storage.attach_mark(Mark::create(folder, commits).map_err(failed)?);
    Ok(storage)
}

/// Renames a stopped node's database so that the node starts without it, and returns the new path.
pub(crate) fn set_aside(folder: &Path) -> io::Result<PathBuf> {
    let kept = keep(folder, &folder.join(FOLDER))?;
    ignore_not_found(fs::remove_file(folder.join(MARK)))?;
    Ok(kept)
}

/// Renames damaged data to the first free name of the form `disk.damaged-N`.
fn keep(folder: &Path, damaged: &Path) -> io::Result<PathBuf> {
    let mut names = (1_u64..).map(|number| folder.join(format!("{FOLDER}.damaged-{number}")));
    let kept = names.find(|name| !name.exists()).ok_or(io::ErrorKind::AlreadyExists)?;
    fs::rename(damaged, &kept)?;
    rumormill_fs::sync_directory(folder)?;
    Ok(kept)
}

/// Lists the regular files in a directory, without recursing.
fn files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(directory)?.map(|entry| entry.map(|entry| entry.path()));
    Ok(paths.collect::<io::Result<Vec<_>>>()?.into_iter().filter(|path| path.is_file()).collect())
}

fn same_name_in(file: &Path, directory: &Path) -> PathBuf {
    directory.join(file.file_name().unwrap_or_default())
}

/// Backs up the database's top-level files, unless a backup from an interrupted start exists.
fn save(folder: &Path) -> io::Result<()> {
    let saving = folder.join(SAVING);
    remove(&saving)?;
    if folder.join(SAVED).exists() {
        return Ok(());
    }
    fs::create_dir(&saving)?;
    // A backup that a power cut has torn must not be taken for a complete one.
    let copied = files(&folder.join(FOLDER))?.iter().try_for_each(|file| copy(file, &same_name_in(file, &saving)));
    let copied = copied.and_then(|()| rumormill_fs::sync_directory(&saving));
    copied.and_then(|()| fs::rename(&saving, folder.join(SAVED))).inspect_err(|_| drop(remove(&saving)))
}

/// Copies a file durably. It leaves holes in place of zeros, of which a new journal has 64 MiB.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let (mut source, target, zeros) = (File::open(from)?, File::create(to)?, vec![0; 1 << 20]);
    let (mut chunk, mut offset) = (zeros.clone(), 0);
    while let length @ 1.. = source.read(&mut chunk)? {
        if chunk[..length] != zeros[..length] {
            target.write_all_at(&chunk[..length], offset)?;
        }
        offset += length as u64;
    }
    target.set_len(offset)?;
    target.set_permissions(source.metadata()?.permissions())?;
    target.sync_all()
}

/// Restores the backed-up files to the database's folder.
fn put_back(saved: &Path, database: &Path) -> io::Result<()> {
    for file in files(saved)? {
        File::open(&file)?.sync_all()?;
        fs::rename(&file, same_name_in(&file, database))?;
    }
    remove(saved)
}

/// Finds the file that prevents the database from opening, and truncates it to its longest usable prefix. Returns
/// whether that succeeded. The engine cannot stop at a bad checksum, so this bisects, which works for any format.
fn salvage(saved: &Path, database: &Path, opens: impl Fn() -> bool) -> io::Result<bool> {
    for file in files(saved)? {
        let whole = fs::read(&file)?;
        let cut = |length: usize| rumormill_fs::replace(&same_name_in(&file, database), &whole[..length]);
        cut(0)?;
        if opens() {
            let (mut good, mut bad) = (0, whole.len());
            while bad - good > 1 {
                let middle = good.midpoint(bad);
                cut(middle)?;
                *(if opens() { &mut good } else { &mut bad }) = middle;
            }
            return cut(good).map(|()| true);
        }
        cut(whole.len())?;
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMITS: u8 = 6;

    /// Creates a database with one key per commit. Returns its folder, and its journal's path and contents.
    fn written() -> (tempfile::TempDir, PathBuf, Vec<u8>) {
        let folder = tempfile::tempdir().unwrap();
        let storage = open(folder.path(), 1 << 20, false).unwrap();
        (0..COMMITS).for_each(|key| storage.commit(vec![(vec![key], Some(vec![0xAB; 40]))]).unwrap());
        drop(storage);
        assert!(!open(folder.path(), 1 << 20, false).unwrap().is_rolled_back);
        let all = files(&folder.path().join(FOLDER)).unwrap();
        let journal = all.into_iter().max_by_key(|file| file.metadata().unwrap().len()).unwrap();
        let bytes = fs::read(&journal).unwrap();
        (folder, journal, bytes)
    }

    fn keys(storage: &StorageEngine) -> Vec<u8> {
        let mut keys = Vec::new();
        storage.scan(b"", &mut |key, _| keys.push(key[0])).unwrap();
        keys
    }

    #[test]
    fn journal_bit_flips_never_cause_silent_data_loss() {
        let length = written().2.len();
        let mut rolled_back = 0;
        for place in (0..length).step_by(rumormill_test_kit::scaled(41, 1)) {
            let (folder, journal, mut bytes) = written();
            bytes[place] ^= 1 << (place % 8);
            fs::write(&journal, &bytes).unwrap();
            if let Ok(storage) = open(folder.path(), 1 << 20, false) {
                assert_eq!(keys(&storage), Vec::from_iter(0..COMMITS), "byte {place}");
                continue;
            }
            assert_eq!(fs::read(&journal).unwrap(), bytes, "byte {place}: a refusal changes nothing");
            let Ok(storage) = open(folder.path(), 1 << 20, true) else { continue };
            let keys = keys(&storage);
            assert!(storage.is_rolled_back && keys.iter().copied().eq(0..keys.len() as u8), "byte {place}: {keys:?}");
            assert_eq!(fs::read(same_name_in(&journal, &folder.path().join("disk.damaged-1"))).unwrap(), bytes);
            rolled_back += 1;
        }
        assert!(rolled_back > 5, "{rolled_back}");
    }

    #[test]
    fn a_torn_last_commit_is_not_reported_as_data_loss() {
        let (folder, journal, mut bytes) = written();
        // Power failed before the last commit was durable, so the mark does not count it.
        Mark::create(folder.path(), u64::from(COMMITS) - 1).unwrap();
        let value = bytes.windows(40).rposition(|window| window == [0xAB; 40]).unwrap();
        bytes[value..value + 40].fill(0);
        fs::write(&journal, &bytes).unwrap();
        assert_eq!(StorageEngine::open(folder.path(), 1 << 20).unwrap_err().kind, ErrorKind::BadJournal);
        let storage = open(folder.path(), 1 << 20, false).unwrap();
        assert_eq!((keys(&storage), storage.is_rolled_back), (Vec::from_iter(0..COMMITS - 1), false));
    }

    #[test]
    fn a_copied_database_reports_a_rollback_when_first_opened() {
        let (folder, ..) = written();
        let copy = folder.path().with_extension("copy");
        assert!(std::process::Command::new("cp").arg("-Rp").args([folder.path(), &copy]).status().unwrap().success());
        assert!(open(&copy, 1 << 20, false).unwrap().is_rolled_back);
        assert!(!open(&copy, 1 << 20, false).unwrap().is_rolled_back);
        fs::remove_dir_all(copy).unwrap();
    }

    #[test]
    fn deleting_the_commit_mark_lets_a_truncated_database_open() {
        let (folder, journal, bytes) = written();
        fs::write(&journal, &bytes[..bytes.len() / 2]).unwrap();
        let refusal = open(folder.path(), 1 << 20, false).unwrap_err().to_string();
        assert!(refusal.contains("last 3 commits") && refusal.contains(MARK), "{refusal}");
        fs::remove_file(folder.path().join(MARK)).unwrap();
        assert_eq!(keys(&open(folder.path(), 1 << 20, false).unwrap()), [0, 1, 2]);
    }
}
