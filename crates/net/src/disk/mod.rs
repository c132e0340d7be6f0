//! A peer's disk: an embedded database that appends commits to a log and syncs once for each commit. Writes that arrive
//! before the peer next polls for durability, or during a commit, are batched into the next commit (group commit).
//!
//! Commits run on separate threads, so that many peers on one thread can wait for the disk concurrently and a slow disk
//! blocks no peer. However, two thread switches take about as long as a sync on a fast disk. A thread that serves few
//! peers therefore commits inline while commits are [fast](CommitLatency).

mod commit_mark;
mod compaction;
mod held_effects;
mod latency;
mod recovery;
mod storage;

use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tokio::task::JoinHandle;

pub(crate) use commit_mark::forget_origin;
pub(crate) use held_effects::Held;
use latency::CommitLatency;
pub(crate) use recovery::set_aside;
pub(crate) use storage::{StorageEngine, wipe};

/// The size of the database's cache for each peer of a run. It is small because the operating system caches the files.
pub(crate) const CACHE_BYTES: usize = 1 << 20;

/// Backpressure threshold: a peer stops taking input while more than this many bytes await a commit.
pub(crate) const MAX_WAITING_BYTES: usize = 8 << 20;

/// A key and its new value, or `None` to remove the key.
pub(crate) type Write = (Vec<u8>, Option<Vec<u8>>);

fn length((key, value): &Write) -> usize {
    key.len() + value.as_ref().map_or(0, Vec::len)
}

/// A disk failure, after which the peer cannot continue.
#[derive(Debug, thiserror::Error)]
#[error("disk {}: {why}", path.display())]
pub(crate) struct DiskError {
    pub path: PathBuf,
    pub why: String,
    pub kind: ErrorKind,
}

/// The category of a [`DiskError`], which indicates whether the stored data is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorKind {
    /// Another handle to the database exists.
    InUse,
    /// The journal has a commit with a wrong checksum.
    BadJournal,
    /// The database files are corrupt.
    Damaged,
    /// Any other error, such as a full disk. The stored data may be intact.
    Other,
}

impl DiskError {
    fn new(path: &Path, error: &fjall::Error) -> Self {
        use io::ErrorKind::{InvalidData, NotFound, QuotaExceeded, StorageFull, UnexpectedEof};
        let mut causes = std::iter::successors(Some(error as &dyn std::error::Error), |cause| cause.source());
        let (kind, why) = match (error, causes.find_map(|cause| cause.downcast_ref::<io::Error>())) {
            (_, Some(io)) if matches!(io.kind(), StorageFull | QuotaExceeded) => {
                (ErrorKind::Other, format!("{io}; acknowledged data is safe: free some space and start again"))
            }
            (_, Some(io)) if !matches!(io.kind(), NotFound | UnexpectedEof | InvalidData) => {
                (ErrorKind::Other, io.to_string())
            }
            (fjall::Error::Locked, _) => (ErrorKind::InUse, "another process has it open".into()),
            (fjall::Error::Poisoned, _) => {
                let why = "a write failed; acknowledged data is safe: check the free space and start again";
                (ErrorKind::Other, why.into())
            }
            (fjall::Error::JournalRecovery(_), _) => (ErrorKind::BadJournal, "its journal has a bad checksum".into()),
            _ => (ErrorKind::Damaged, format!("its files cannot be decoded ({error:?})")),
        };
        Self { path: path.to_path_buf(), why, kind }
    }

    pub fn in_use(&self) -> bool {
        self.kind == ErrorKind::InUse
    }
}

#[derive(Debug)]
pub(crate) struct Disk {
    storage: StorageEngine,
    waiting: Vec<Write>,
    waiting_bytes: usize,
    /// The ticket (sequence number) of the latest write that effects must wait for.
    newest: u64,
    /// Whether any held effect depends on a write in `waiting`.
    is_awaited: bool,
    running: Option<Running>,
    /// Recent commit latency. Present only if fast commits may run inline.
    latency: Option<CommitLatency>,
    commits: u64,
    /// The number of writes in all commits so far.
    writes: u64,
}

/// A commit in progress on a blocking thread.
#[derive(Debug)]
struct Running {
    ticket: u64,
    bytes: usize,
    task: JoinHandle<(Result<(), DiskError>, Duration)>,
}

impl Disk {
    /// Opens the disk in `folder`, with the data of earlier incarnations.
    pub fn open(folder: &Path, cache_bytes: usize) -> Result<Self, DiskError> {
        StorageEngine::open(folder, cache_bytes).map(Self::of)
    }

    /// Like [`Disk::open`], but checks for lost commits: see [`recovery`].
    pub fn open_checked(folder: &Path, cache_bytes: usize, accepts_loss: bool) -> Result<Self, DiskError> {
        recovery::open(folder, cache_bytes, accepts_loss).map(Self::of)
    }

    fn of(storage: StorageEngine) -> Self {
        let (waiting, waiting_bytes, newest) = (Vec::new(), 0, 0);
        let (running, latency, is_awaited) = (None, None, false);
        Self { storage, waiting, waiting_bytes, newest, is_awaited, running, latency, commits: 0, writes: 0 }
    }

    /// Lets fast commits block the calling thread. Use this only if few other peers share that thread.
    pub fn with_inline_commits(self) -> Self {
        Self { latency: Some(CommitLatency::default()), ..self }
    }

    /// Enables key-value separation and [`compaction`]. Must be called before the first write.
    pub fn with_large_values(mut self, enabled: bool) -> Self {
        self.storage.garbage = enabled.then(Default::default);
        self
    }

    pub fn storage(&self) -> &StorageEngine {
        &self.storage
    }

    /// Queues writes and returns a ticket. The writes are durable once [`Disk::committed`] reaches that ticket.
    pub fn write(&mut self, writes: impl IntoIterator<Item = Write>) -> u64 {
        self.newest += 1;
        self.is_awaited = true;
        self.write_behind(writes);
        self.newest
    }

    /// Queues writes without making any effects wait for their durability.
    pub fn write_behind(&mut self, writes: impl IntoIterator<Item = Write>) {
        let waiting_bytes = &mut self.waiting_bytes;
        self.waiting.extend(writes.into_iter().inspect(|write| *waiting_bytes += length(write)));
    }

    /// Whether the write backlog is so large that the peer must stop taking input.
    pub fn full(&self) -> bool {
        self.waiting_bytes > MAX_WAITING_BYTES
    }

    /// Returns the number of commits and the number of writes in them.
    pub fn counts(&self) -> (u64, u64) {
        (self.commits, self.writes)
    }

    /// Whether any write is not durable yet.
    pub fn busy(&self) -> bool {
        self.running.is_some() || !self.waiting.is_empty()
    }

    /// Whether to commit the queued writes on this thread. False if all are write-behind, which must never block.
    fn is_fast(&self) -> bool {
        self.is_awaited && self.latency.as_ref().is_some_and(|latency| latency.is_fast(self.waiting_bytes))
    }

    /// Takes the waiting writes, and returns a closure that commits them and measures its own duration.
    fn commit(&mut self) -> impl FnOnce() -> (Result<(), DiskError>, Duration) + use<> {
        let (storage, writes) = (self.storage.clone(), std::mem::take(&mut self.waiting));
        (self.waiting_bytes, self.is_awaited) = (0, false);
        self.commits += 1;
        self.writes += writes.len() as u64;
        move || {
            let begun = Instant::now();
            (storage.commit(writes), begun.elapsed())
        }
    }

    /// Starts committing the queued writes unless a commit is in progress, waits for the commit, and returns the ticket
    /// of its last write. Never returns if there is nothing to commit. It is cancel safe.
    pub async fn committed(&mut self) -> Result<u64, DiskError> {
        if self.running.is_none() && !self.waiting.is_empty() {
            let (ticket, bytes, is_fast) = (self.newest, self.waiting_bytes, self.is_fast());
            let commit = self.commit();
            if is_fast {
                return self.ended(ticket, bytes, commit());
            }
            self.running = Some(Running { ticket, bytes, task: tokio::task::spawn_blocking(commit) });
        }
        let Some(Running { ticket, bytes, task }) = &mut self.running else { return std::future::pending().await };
        let (ticket, bytes, done) = (*ticket, *bytes, task.await);
        self.running = None;
        let done = done.map_err(|panic| self.storage.failed(io::Error::other(panic)))?;
        self.ended(ticket, bytes, done)
    }

    /// Records the latency of a finished commit and returns its ticket.
    fn ended(&mut self, ticket: u64, bytes: usize, done: (Result<(), DiskError>, Duration)) -> Result<u64, DiskError> {
        let (result, took) = done;
        if let Some(latency) = &mut self.latency {
            latency.record(bytes, took);
        }
        result.map(|()| ticket)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn write(key: &[u8], value: &[u8]) -> Write {
        (key.to_vec(), Some(value.to_vec()))
    }

    /// Returns the ticket of a commit's last write. Awaits the commit if its first poll, `begun`, gave no result.
    async fn first(disk: &mut Disk, begun: Option<Result<u64, DiskError>>) -> u64 {
        match begun {
            Some(ended) => ended.unwrap(),
            None => disk.committed().await.unwrap(),
        }
    }

    fn all(disk: &Disk, prefix: &[u8]) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut found = Vec::new();
        disk.storage().scan(prefix, &mut |key, value| found.push((key.to_vec(), value.to_vec()))).unwrap();
        found
    }

    #[tokio::test]
    async fn committed_writes_survive_a_restart() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path(), CACHE_BYTES).unwrap();
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "a peer that never writes needs no file");
        assert_eq!(disk.storage().get(b"a").unwrap(), None);
        let ticket = disk.write(vec![write(b"a1", b"x"), write(b"a2", b"y"), write(b"b", b"z")]);
        assert_eq!(disk.committed().await.unwrap(), ticket);
        disk.write(vec![(b"a1".to_vec(), None)]);
        disk.committed().await.unwrap();
        drop(disk);
        let disk = Disk::open(folder.path(), CACHE_BYTES).unwrap();
        assert_eq!(all(&disk, b"a"), [(b"a2".to_vec(), b"y".to_vec())]);
        assert_eq!(disk.storage().get(b"b").unwrap(), Some(b"z".to_vec()));
    }

    #[tokio::test]
    async fn the_last_write_to_a_key_wins() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path(), CACHE_BYTES).unwrap();
        let removal = |key: &[u8]| (key.to_vec(), None);
        disk.write([
            write(b"b", b"1"),
            write(b"a", b"1"),
            removal(b"b"),
            write(b"c", b"1"),
            removal(b"c"),
            write(b"a", b"2"),
        ]);
        let last = disk.write([write(b"c", b"2")]);
        assert_eq!(disk.committed().await.unwrap(), last);
        assert_eq!(all(&disk, b""), [(b"a".to_vec(), b"2".to_vec()), (b"c".to_vec(), b"2".to_vec())]);
    }

    #[tokio::test]
    async fn a_fast_disk_commits_queued_writes_on_the_calling_thread() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path(), CACHE_BYTES).unwrap().with_inline_commits();
        disk.latency = Some(CommitLatency::fast());
        let tickets: Vec<u64> = (0_u8..100).map(|number| disk.write(vec![write(&[number], b"")])).collect();
        assert!(disk.busy() && disk.running.is_none());
        assert_eq!((disk.committed().await.unwrap(), disk.counts()), (tickets[99], (1, 100)));
        assert!(!disk.busy());
        let long = vec![0; 1 << 20];
        disk.write(vec![write(b"long", &long)]);
        assert!(!disk.is_fast(), "a large commit runs on a thread");
        disk.committed().await.unwrap();
        assert_eq!(all(&disk, b"").len(), 101);
    }

    #[tokio::test]
    async fn write_behind_preserves_commit_order() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path(), CACHE_BYTES).unwrap().with_inline_commits();
        disk.latency = Some(CommitLatency::fast());
        disk.write_behind([write(b"a", b"1"), write(b"b", b"1")]);
        assert!(!disk.is_fast(), "write-behind must not block the peer");
        let begun = disk.committed().now_or_never();
        let ticket = disk.write([write(b"b", b"2")]);
        assert!(first(&mut disk, begun).await < ticket);
        assert_eq!(disk.committed().await.unwrap(), ticket);
        assert_eq!(all(&disk, b""), [(b"a".to_vec(), b"1".to_vec()), (b"b".to_vec(), b"2".to_vec())]);
    }

    #[tokio::test]
    async fn writes_queued_during_a_commit_are_batched() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path(), CACHE_BYTES).unwrap();
        let mut writes = (0_u8..100).map(|number| vec![write(&[number], b"")]);
        let alone = disk.write(writes.next().unwrap());
        let begun = disk.committed().now_or_never();
        let last = writes.map(|write| disk.write(write)).last();
        assert_eq!(first(&mut disk, begun).await, alone);
        assert_eq!(disk.committed().await.ok(), last);
        assert_eq!(all(&disk, b"").len(), 100);
    }
}
