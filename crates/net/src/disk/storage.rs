//! The storage engine, shared by readers and the committing thread.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode};

use super::preallocation::Preallocation;
use super::{DiskError, Write};

/// The name of the database's folder in a peer's folder.
const FOLDER: &str = "disk";

/// What has this name beside it is half removed: nobody needs it.
const SCRAP: &str = "disk.scrap";

/// An empty file of this name beside it says that it is half made.
const HALF: &str = "disk.half";

/// The least that the database may keep in memory before it writes a table, in bytes.
const MEMTABLE_BYTES_MIN: usize = 4 << 20;

/// The database's log of commits takes at most so many bytes of the disk: the least that can be asked for.
const JOURNAL_BYTES: u64 = 64 << 20;

/// A peer's database, which is made at the first write.
#[derive(Clone)]
pub(crate) struct StorageEngine {
    path: Arc<Path>,
    open: Arc<Mutex<Option<Open>>>,
    preallocation: Arc<Mutex<Preallocation>>,
    cache_bytes: usize,
}

#[derive(Clone)]
struct Open {
    database: Database,
    keys: Keyspace,
}

impl StorageEngine {
    /// The database in `folder`, with what an earlier life wrote.
    pub fn open(folder: &Path, cache_bytes: usize) -> Result<Self, DiskError> {
        let path: PathBuf = folder.join(FOLDER);
        let storage = Self { path: path.into(), open: Arc::default(), preallocation: Arc::default(), cache_bytes };
        if folder.join(HALF).exists() {
            wipe(folder).map_err(|error| storage.failed(error))?;
        }
        if storage.path.exists() {
            storage.opened()?;
        }
        Ok(storage)
    }

    /// An error of this disk.
    pub fn failed(&self, source: impl Into<fjall::Error>) -> DiskError {
        DiskError { path: self.path.to_path_buf(), source: Box::new(source.into()) }
    }

    fn opened(&self) -> Result<Open, DiskError> {
        let mut slot = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(open) = &*slot {
            return Ok(open.clone());
        }
        let is_new = !self.path.exists();
        let open = if is_new { self.make() } else { self.open_at(&self.path) };
        Ok(slot.insert(open.map_err(|error| self.failed(error))?).clone())
    }

    /// Makes an empty database. Until it is whole, a file beside it says so: one that a kill left half made cannot be
    /// opened.
    fn make(&self) -> Result<Open, fjall::Error> {
        let half = self.path.with_file_name(HALF);
        let folder = self.path.parent().unwrap_or(&self.path);
        std::fs::create_dir_all(folder)?;
        wipe(folder)?;
        std::fs::File::create(&half)?;
        sync(folder)?;
        let open = self.open_at(&self.path)?;
        std::fs::remove_file(&half)?;
        // What is written from now on must not be taken for half made after a power cut.
        sync(folder)?;
        Ok(open)
    }

    fn open_at(&self, path: &Path) -> Result<Open, fjall::Error> {
        let builder = Database::builder(path).cache_size(self.cache_bytes as u64);
        let database = builder.worker_threads(1).max_journaling_size(JOURNAL_BYTES).open()?;
        let memtable = self.cache_bytes.max(MEMTABLE_BYTES_MIN) as u64;
        let keys = database.keyspace("keys", || KeyspaceCreateOptions::default().max_memtable_size(memtable))?;
        Ok(Open { database, keys })
    }

    /// Makes writes durable, all of them or none: one sync of the log of commits.
    pub fn commit(&self, writes: Vec<Write>) -> Result<(), DiskError> {
        let Open { database, keys } = self.opened()?;
        // Until the end, for whoever wrote to the log meanwhile would be overwritten.
        let mut preallocation = self.preallocation.lock().unwrap_or_else(PoisonError::into_inner);
        preallocation.expect(&self.path, &writes);
        let mut batch = database.batch().durability(Some(PersistMode::SyncData));
        for (key, value) in last_of_each(writes) {
            match value {
                Some(value) => batch.insert(&keys, marked(&key), value),
                None => batch.remove(&keys, marked(&key)),
            }
        }
        batch.commit().map_err(|error| self.failed(error))
    }

    /// What the disk durably holds under `key`.
    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, DiskError> {
        let Some(keys) = self.keys() else { return Ok(None) };
        let value = keys.get(marked(key)).map_err(|error| self.failed(error))?;
        Ok(value.map(|value| value.to_vec()))
    }

    /// All keys that begin with `prefix`, in byte order, with their values.
    pub fn scan(&self, prefix: &[u8], visit: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), DiskError> {
        let Some(keys) = self.keys() else { return Ok(()) };
        for entry in keys.prefix(marked(prefix)) {
            let (key, value) = entry.into_inner().map_err(|error| self.failed(error))?;
            visit(&key[1..], &value);
        }
        Ok(())
    }

    /// What is there, if anything was ever written.
    fn keys(&self) -> Option<Keyspace> {
        let open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        open.as_ref().map(|open| open.keys.clone())
    }
}

impl std::fmt::Debug for StorageEngine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Shelf").field(&self.path).finish()
    }
}

/// The database knows no empty key.
fn marked(key: &[u8]) -> Vec<u8> {
    [b"k", key].concat()
}

/// Of several writes to one key in a commit the last holds.
fn last_of_each(mut writes: Vec<Write>) -> impl Iterator<Item = Write> {
    writes.sort_by(|(left, _), (right, _)| left.cmp(right));
    writes.reverse();
    // The sort is stable: of equal keys, the last one now comes first.
    writes.dedup_by(|(later, _), (kept, _)| later == kept);
    writes.into_iter()
}

/// Removes everything that a disk in `folder` holds, if anything. Nobody may have it open.
pub(crate) fn wipe(folder: &Path) -> io::Result<()> {
    let scrap = folder.join(SCRAP);
    remove(&scrap)?;
    // At once: nobody finds half a database after a kill.
    absent_is_fine(std::fs::rename(folder.join(FOLDER), &scrap))?;
    remove(&scrap)?;
    absent_is_fine(std::fs::remove_file(folder.join(HALF)))
}

/// Makes the names in a folder durable.
fn sync(folder: &Path) -> io::Result<()> {
    std::fs::File::open(folder)?.sync_all()
}

fn remove(folder: &Path) -> io::Result<()> {
    absent_is_fine(std::fs::remove_dir_all(folder))
}

fn absent_is_fine(done: io::Result<()>) -> io::Result<()> {
    match done {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        done => done,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    type Content = BTreeMap<Vec<u8>, Vec<u8>>;

    /// All that a storage engine holds, and what single reads say of it.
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
        fn a_disk_that_is_copied_and_opened_again_holds_what_was_committed(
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
                        // As after a kill: its files as they are, and nobody has closed them.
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
    fn a_commit_that_was_cut_short_never_was() {
        let folder = tempfile::tempdir().unwrap();
        let write = |key: u8| vec![(vec![key], Some(vec![7; 300]))];
        let storage = StorageEngine::open(folder.path(), 1 << 20).unwrap();
        (0..3).for_each(|key| storage.commit(write(key)).unwrap());
        let killed = tempfile::tempdir().unwrap();
        copy(folder.path(), killed.path());
        let journals = std::fs::read_dir(killed.path().join(FOLDER)).unwrap().map(|file| file.unwrap().path());
        let journal = journals.filter(|path| path.extension().is_some_and(|it| it == "jnl")).max().unwrap();
        // The rest of the file is taken in advance: the last commit ends where something other than zeros does.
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

    /// Each file of a new database in turn is the last that a kill let through, when it was made and when it was wiped.
    #[test]
    fn a_disk_that_was_half_made_or_half_wiped_is_made_anew() {
        let made = tempfile::tempdir().unwrap();
        let write = || vec![(b"a".to_vec(), Some(vec![1]))];
        StorageEngine::open(made.path(), 1 << 20).unwrap().commit(write()).unwrap();
        let mut files: Vec<_> = std::fs::read_dir(made.path().join(FOLDER)).unwrap().map(Result::unwrap).collect();
        files.sort_by_key(std::fs::DirEntry::file_name);
        assert!(files.len() > 2);
        for (missing, left) in files.iter().flat_map(|file| [(file, FOLDER), (file, SCRAP)]) {
            let killed = tempfile::tempdir().unwrap();
            copy(&made.path().join(FOLDER), &killed.path().join(left));
            if left == FOLDER {
                std::fs::write(killed.path().join(HALF), b"").unwrap();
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

    /// Commits from several threads fill the log's first blocks, and those that are taken ahead.
    #[test]
    fn what_is_committed_where_blocks_were_taken_ahead_is_there_after_a_kill() {
        let folder = tempfile::tempdir().unwrap();
        let storage = StorageEngine::open(folder.path(), 1 << 20).unwrap();
        let content = |thread: u8, number: u32| (format!("{thread} {number}").into_bytes(), vec![number as u8; 600]);
        std::thread::scope(|threads| {
            for thread in 0..4 {
                let storage = storage.clone();
                threads.spawn(move || {
                    for number in 0..700 {
                        let (key, value) = content(thread, number);
                        storage.commit(vec![(key, Some(value))]).unwrap();
                    }
                });
            }
        });
        let killed = tempfile::tempdir().unwrap();
        copy(folder.path(), killed.path());
        let after = StorageEngine::open(killed.path(), 1 << 20).unwrap();
        for (key, value) in (0..4).flat_map(|thread| (0..700).map(move |number| content(thread, number))) {
            assert_eq!(after.get(&key).unwrap(), Some(value), "{}", key.escape_ascii());
        }
    }

    #[test]
    fn a_disk_has_one_owner_and_can_be_wiped() {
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
