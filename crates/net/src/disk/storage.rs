//! The storage engine, shared by readers and the committing thread.

use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode};
use rumormill_fs::{create_directories, sync_directory};

use super::commit_mark::Mark;
use super::compaction::{self, Garbage};
use super::{DiskError, Write};

/// The name of the database's folder in a peer's folder.
pub(super) const FOLDER: &str = "disk";

/// The name of the database's folder while it is being removed. Its contents are garbage.
const REMOVING: &str = "disk.scrap";

/// An empty marker file that exists while the database is being created.
const CREATING: &str = "disk.half";

const MEMTABLE_BYTES_MIN: usize = 4 << 20;

/// Maximum size of the journal on disk. The database accepts no lower limit.
const JOURNAL_BYTES: u64 = 64 << 20;

/// Maximum number of table files that the database keeps open.
const OPEN_FILES: usize = 48;

/// The key prefix of the commit counter. Each commit replaces the previous commit's counter key, so a gap in the
/// journal leaves two such keys.
const COUNTER: &[u8] = b"c";

/// A peer's database, which is created at the first write.
#[derive(Clone)]
pub(crate) struct StorageEngine {
    path: Arc<Path>,
    open: Arc<Mutex<Option<Open>>>,
    /// The number of commits so far, and the commit mark file that records this number outside the database.
    commits: Arc<Mutex<(u64, Option<Mark>)>>,
    cache_bytes: usize,
    /// The garbage counter that triggers compaction. Present only if key-value separation is enabled.
    pub(super) garbage: Option<Arc<Garbage>>,
    /// Whether the database has lost commits or was restored from a copy.
    pub is_rolled_back: bool,
}

#[derive(Clone)]
struct Open {
    database: Database,
    keys: Keyspace,
}

impl StorageEngine {
    /// Opens the database in `folder`, if an earlier incarnation created one.
    pub fn open(folder: &Path, cache_bytes: usize) -> Result<Self, DiskError> {
        let path: PathBuf = folder.join(FOLDER);
        let (open, commits) = (Arc::default(), Arc::default());
        let storage = Self { path: path.into(), open, commits, cache_bytes, garbage: None, is_rolled_back: false };
        if folder.join(CREATING).exists() {
            wipe(folder).map_err(|error| storage.failed(error))?;
        }
        if storage.path.exists() {
            storage.opened()?;
            storage.commits.lock().unwrap_or_else(PoisonError::into_inner).0 = storage.counters()?.pop().unwrap_or(0);
        }
        Ok(storage)
    }

    /// Returns the commit counters in ascending order. An intact database has at most one.
    pub(super) fn counters(&self) -> Result<Vec<u64>, DiskError> {
        let entries = self.keys().into_iter().flat_map(|keys| keys.prefix(COUNTER));
        let number = |key: &[u8]| key.last_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes));
        entries.map(|entry| entry.key().map(|key| number(&key)).map_err(|error| self.failed(error))).collect()
    }

    /// From now on, records the number of commits in `mark`.
    pub(super) fn attach_mark(&self, mark: Mark) {
        self.commits.lock().unwrap_or_else(PoisonError::into_inner).1 = Some(mark);
    }

    /// Converts an error into a `DiskError` with this database's path.
    pub fn failed(&self, source: impl Into<fjall::Error>) -> DiskError {
        DiskError::new(&self.path, &source.into())
    }

    fn opened(&self) -> Result<Open, DiskError> {
        let mut slot = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(open) = &*slot {
            return Ok(open.clone());
        }
        let is_new = !self.path.exists();
        let open = if is_new { self.create() } else { self.open_at(&self.path) };
        Ok(slot.insert(open.map_err(|error| self.failed(error))?).clone())
    }

    /// Creates an empty database. An interrupted creation leaves it unusable, so a marker file exists until it is done.
    fn create(&self) -> Result<Open, fjall::Error> {
        let marker = self.path.with_file_name(CREATING);
        let folder = self.path.parent().unwrap_or(&self.path);
        create_directories(folder)?;
        wipe(folder)?;
        std::fs::File::create(&marker)?;
        sync_directory(folder)?;
        let open = self.open_at(&self.path)?;
        // The engine does not sync the entry of a keyspace's folder, without which it ignores the journal.
        sync_directories(&self.path)?;
        std::fs::remove_file(&marker)?;
        // Make the marker's removal durable. If it reappeared after a power failure, the database would be wiped.
        sync_directory(folder)?;
        Ok(open)
    }

    fn open_at(&self, path: &Path) -> Result<Open, fjall::Error> {
        let builder = Database::builder(path).cache_size(self.cache_bytes as u64).max_cached_files(Some(OPEN_FILES));
        let database = builder.worker_threads(1).max_journaling_size(JOURNAL_BYTES).open()?;
        // Another user who could read the database would bypass a server's token. Some file systems have no permissions.
        _ = std::fs::set_permissions(path, PermissionsExt::from_mode(0o700));
        let memtable = self.cache_bytes.max(MEMTABLE_BYTES_MIN) as u64;
        let separation = self.garbage.as_ref().map(|_| compaction::separation());
        let options = KeyspaceCreateOptions::default().max_memtable_size(memtable).with_kv_separation(separation);
        let keys = database.keyspace("keys", || options)?;
        Ok(Open { database, keys })
    }

    /// Commits writes atomically and durably, with one sync of the journal.
    pub fn commit(&self, writes: Vec<Write>) -> Result<(), DiskError> {
        let Open { database, keys } = self.opened()?;
        let mut commits = self.commits.lock().unwrap_or_else(PoisonError::into_inner);
        let (count, mark) = &mut *commits;
        let counter = |count: u64| [COUNTER, &count.to_be_bytes()].concat();
        let mut batch = database.batch().durability(Some(PersistMode::SyncData));
        let mut replaced = 0;
        for (key, value) in last_of_each(writes) {
            if self.garbage.is_some() {
                replaced += keys.size_of(prefixed(&key)).map_err(|error| self.failed(error))?.map_or(0, u64::from);
            }
            match value {
                Some(value) => batch.insert(&keys, prefixed(&key), value),
                None => batch.remove(&keys, prefixed(&key)),
            }
        }
        batch.remove(&keys, counter(*count));
        batch.insert(&keys, counter(*count + 1), []);
        batch.commit().map_err(|error| self.failed(error))?;
        *count += 1;
        if let Some(garbage) = &self.garbage {
            garbage.add(replaced, self, &keys);
        }
        mark.as_ref().map_or(Ok(()), |mark| mark.record(*count)).map_err(|error| self.failed(error))
    }

    /// Returns the durable value of `key`.
    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        let Some(keys) = self.keys() else { return Ok(None) };
        let value = keys.get(prefixed(key)).map_err(|error| self.failed(error))?;
        Ok(value.map(|value| value.to_vec()))
    }

    /// Visits all keys that begin with `prefix`, in byte order, with their values.
    pub fn scan(&self, prefix: &[u8], visit: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), DiskError> {
        let Some(keys) = self.keys() else { return Ok(()) };
        for entry in keys.prefix(prefixed(prefix)) {
            let (key, value) = entry.into_inner().map_err(|error| self.failed(error))?;
            visit(&key[1..], &value);
        }
        Ok(())
    }

    /// Returns the keyspace, or `None` if nothing was ever written.
    fn keys(&self) -> Option<Keyspace> {
        let open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        open.as_ref().map(|open| open.keys.clone())
    }
}

impl std::fmt::Debug for StorageEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("StorageEngine").field(&self.path).finish()
    }
}

/// Adds a prefix to a user key: the database rejects empty keys, and the commit counter needs its own key range.
fn prefixed(key: &[u8]) -> Vec<u8> {
    [b"k", key].concat()
}

/// Keeps only the last write to each key.
fn last_of_each(mut writes: Vec<Write>) -> impl Iterator<Item = Write> {
    writes.sort_by(|(left, _), (right, _)| left.cmp(right));
    writes.reverse();
    // The sort is stable, so after the reversal the last write to each key comes first.
    writes.dedup_by(|(later, _), (kept, _)| later == kept);
    writes.into_iter()
}

/// Removes the database in `folder`, if there is one. It must not be open.
pub(crate) fn wipe(folder: &Path) -> io::Result<()> {
    let removing = folder.join(REMOVING);
    remove(&removing)?;
    // The rename is atomic, so a crash cannot leave a partly removed database.
    ignore_not_found(std::fs::rename(folder.join(FOLDER), &removing))?;
    remove(&removing)?;
    ignore_not_found(std::fs::remove_file(folder.join(CREATING)))
}

pub(super) fn remove(folder: &Path) -> io::Result<()> {
    ignore_not_found(std::fs::remove_dir_all(folder))
}

pub(super) fn ignore_not_found(done: io::Result<()>) -> io::Result<()> {
    match done {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        done => done,
    }
}

/// Syncs a directory and all those within it.
fn sync_directories(directory: &Path) -> std::io::Result<()> {
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        path.is_dir().then(|| sync_directories(&path)).transpose()?;
    }
    sync_directory(directory)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    type Content = BTreeMap<Vec<u8>, Vec<u8>>;

    /// Returns all keys and values, after checking that point reads agree with the scan.
    fn content(storage: &StorageEngine) -> Content {
        let mut content = Content::new();
        storage.scan(b"", &mut |key, value| assert!(content.insert(key.to_vec(), value.to_vec()).is_none())).unwrap();
        for key in [&[][..], &[0], &[1], &[2], &[1, 1]] {
            assert_eq!(storage.get(key).unwrap().as_ref(), content.get(key));
        }
        content
    }

    fn copy(from: &Path, to: &Path) {
        std::fs::create_dir_all(to).unwrap();
        for file in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
            let target = to.join(file.file_name());
            if file.file_type().unwrap().is_dir() {
                copy(&file.path(), &target);
            } else {
                std::fs::copy(file.path(), target).unwrap();
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]
        #[test]
        fn a_reopened_or_copied_database_has_all_committed_writes(
            commits in prop::collection::vec(
                (prop::collection::vec((prop::collection::vec(0..3_u8, 0..3), prop::option::of(0..9_u8)), 1..9), 0..3),
                1..12),
        ) {
            let folder = tempfile::tempdir().unwrap();
            let open = |folder: &Path| StorageEngine::open(folder, 1 << 20).unwrap();
            let (mut storage, mut expected) = (open(folder.path()), Content::new());
            for (writes, then) in commits {
                let writes: Vec<Write> =
                    writes.into_iter().map(|(key, value)| (key, value.map(|value| vec![value; 7]))).collect();
                for (key, value) in writes.iter().cloned() {
                    match value {
                        Some(value) => drop(expected.insert(key, value)),
                        None => drop(expected.remove(&key)),
                    }
                }
                storage.commit(writes).unwrap();
                prop_assert_eq!(&content(&storage), &expected);
                match then {
                    0 => {}
                    1 => {
                        drop(storage);
                        storage = open(folder.path());
                    }
                    _ => {
                        // Simulates a kill by copying the files while they are open.
                        let killed = tempfile::tempdir().unwrap();
                        copy(folder.path(), killed.path());
                        prop_assert_eq!(&content(&open(killed.path())), &expected);
                    }
                }
                prop_assert_eq!(&content(&storage), &expected);
            }
        }
    }

    #[test]
    fn a_truncated_commit_is_discarded() {
        let folder = tempfile::tempdir().unwrap();
        let write = |key: u8| vec![(vec![key], Some(vec![7; 300]))];
        let storage = StorageEngine::open(folder.path(), 1 << 20).unwrap();
        (0..3).for_each(|key| storage.commit(write(key)).unwrap());
        let killed = tempfile::tempdir().unwrap();
        copy(folder.path(), killed.path());
        let journals = std::fs::read_dir(killed.path().join(FOLDER)).unwrap().map(|file| file.unwrap().path());
        let journal = journals.filter(|path| path.extension().is_some_and(|it| it == "jnl")).max().unwrap();
        // The journal is preallocated with zeros, so the last commit ends at the last non-zero byte.
        let bytes = std::fs::read(&journal).unwrap();
        let end = bytes.iter().rposition(|&byte| byte != 0).unwrap();
        std::fs::write(&journal, &bytes[..end - 100]).unwrap();
        let after = StorageEngine::open(killed.path(), 1 << 20).unwrap();
        let found = (0..3).map(|key| after.get(&[key]).unwrap().is_some()).collect::<Vec<_>>();
        assert_eq!(found, [true, true, false]);
        after.commit(write(9)).unwrap();
        drop(after);
        assert!(StorageEngine::open(killed.path(), 1 << 20).unwrap().get(&[9]).unwrap().is_some());
    }

    /// Simulates a kill during creation and during a wipe, with each of the database's files missing in turn.
    #[test]
    fn a_partly_created_or_partly_wiped_database_is_recreated() {
        let made = tempfile::tempdir().unwrap();
        let write = || vec![(b"a".to_vec(), Some(vec![1]))];
        StorageEngine::open(made.path(), 1 << 20).unwrap().commit(write()).unwrap();
        let mut files: Vec<_> = std::fs::read_dir(made.path().join(FOLDER)).unwrap().map(Result::unwrap).collect();
        files.sort_by_key(std::fs::DirEntry::file_name);
        assert!(files.len() > 2);
        for (missing, left) in files.iter().flat_map(|file| [(file, FOLDER), (file, REMOVING)]) {
            let killed = tempfile::tempdir().unwrap();
            copy(&made.path().join(FOLDER), &killed.path().join(left));
            if left == FOLDER {
                std::fs::write(killed.path().join(CREATING), b"").unwrap();
            }
            let missing = killed.path().join(left).join(missing.file_name());
            std::fs::remove_file(&missing).or_else(|_| std::fs::remove_dir_all(&missing)).unwrap();
            let storage = StorageEngine::open(killed.path(), 1 << 20).unwrap();
            assert_eq!(storage.get(b"a").unwrap(), None);
            storage.commit(write()).unwrap();
            assert_eq!(storage.get(b"a").unwrap(), Some(vec![1]));
            let left: Vec<_> = std::fs::read_dir(killed.path()).unwrap().map(|it| it.unwrap().file_name()).collect();
            assert_eq!(left, [FOLDER]);
        }
    }

    #[test]
    fn database_is_locked_while_open_and_wipeable_after_close() {
        let folder = tempfile::tempdir().unwrap();
        let storage = StorageEngine::open(folder.path(), 1 << 20).unwrap();
        wipe(folder.path()).unwrap();
        storage.commit(vec![(b"a".to_vec(), Some(vec![1]))]).unwrap();
        assert!(StorageEngine::open(folder.path(), 1 << 20).unwrap_err().in_use());
        drop(storage);
        wipe(folder.path()).unwrap();
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
    }
}
