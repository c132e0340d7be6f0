//! Reclaims the space of large values that were overwritten or removed.
//!
//! The database compacts only as it grows, so removals alone would free nothing. With key-value separation (Lu et al.,
//! "WiscKey", FAST 2016), a major compaction rewrites only the index and the value files above a garbage threshold.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};

use fjall::{Keyspace, KvSeparationOptions};

use super::{DiskError, StorageEngine};

/// Minimum amount of garbage that triggers a compaction.
const MIN_BYTES: u64 = 4 << 20;

/// A database or a value file is compacted when the fraction of garbage reaches `1 / GARBAGE_DIVISOR`.
const GARBAGE_DIVISOR: u8 = 5;

/// Returns the key-value separation options for a new database.
pub(super) fn separation() -> KvSeparationOptions {
    KvSeparationOptions::default().staleness_threshold(1.0 / f32::from(GARBAGE_DIVISOR)).age_cutoff(1.0)
}

/// Counts the bytes that were overwritten or removed since the last compaction began.
#[derive(Default)]
pub(super) struct Garbage {
    bytes: AtomicU64,
    is_compacting: AtomicBool,
}

impl Garbage {
    /// Records `bytes` of new garbage, and starts a background compaction once the threshold is reached.
    pub fn add(self: &Arc<Self>, bytes: u64, storage: &StorageEngine, keys: &Keyspace) {
        let bytes = self.bytes.fetch_add(bytes, SeqCst) + bytes;
        let is_due = bytes >= MIN_BYTES && bytes >= keys.disk_space() / u64::from(GARBAGE_DIVISOR);
        if !is_due || self.is_compacting.swap(true, SeqCst) {
            return;
        }
        self.bytes.fetch_sub(bytes, SeqCst);
        let (garbage, storage, keys) = (Arc::clone(self), storage.clone(), keys.clone());
        let started = std::thread::Builder::new().name("compaction".into()).spawn(move || {
            if let Err(error) = compact(&storage, &keys) {
                tracing::warn!("cannot reclaim space: {error}");
            }
            garbage.is_compacting.store(false, SeqCst);
            garbage.add(0, &storage, &keys);
        });
        if let Err(error) = started {
            tracing::warn!(%error, "cannot start a compaction");
            self.is_compacting.store(false, SeqCst);
        }
    }
}

/// Compacts twice: the first pass finds the garbage in the value files, and the second rewrites them. Replaced files
/// are deleted at the next flush, and an empty commit ensures that the flush has something to write.
fn compact(storage: &StorageEngine, keys: &Keyspace) -> Result<(), DiskError> {
    let flush = || {
        storage.commit(Vec::new())?;
        keys.rotate_memtable_and_wait().map_err(|error| storage.failed(error))
    };
    for _ in 0..2 {
        flush()?;
        flush()?;
        keys.major_compact().map_err(|error| storage.failed(error))?;
    }
    flush()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn size(path: &Path) -> u64 {
        match std::fs::read_dir(path) {
            Ok(entries) => entries.map(|entry| size(&entry.unwrap().path())).sum(),
            Err(_) => path.metadata().unwrap().len(),
        }
    }

    #[test]
    fn compaction_reclaims_only_deleted_values() {
        let folder = tempfile::tempdir().unwrap();
        let mut storage = StorageEngine::open(folder.path(), 1 << 20).unwrap();
        let garbage = Arc::clone(storage.garbage.insert(Arc::default()));
        let value = |key: u8| vec![key; 100_000];
        (0..200).for_each(|key| storage.commit(vec![(vec![key], Some(value(key)))]).unwrap());
        storage.commit((0..200).filter(|key| key % 10 != 0).map(|key| (vec![key], None)).collect()).unwrap();
        while garbage.is_compacting.load(SeqCst) {
            std::thread::sleep(std::time::Duration::from_millis(10));
        }
        let left = size(&folder.path().join("disk/keyspaces"));
        assert!((2_000_000..2_500_000).contains(&left), "{left} bytes remain of 20 MB, of which 2 MB are live");
        for key in 0..200 {
            assert_eq!(storage.get(&[key]).unwrap(), (key % 10 == 0).then(|| value(key)));
        }
    }
}
