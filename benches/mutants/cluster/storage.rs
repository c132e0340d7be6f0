//! Raft's durable state, in one file of checksummed records. A snapshot begins a new file.

use std::fs::{self, File};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{ErrorKind, Write};

use anyhow::Result;
use protobuf::Message;
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, StorageError};
use serde::{Deserialize, Serialize};

use crate::SERVERS;

const FILE: &str = "log";
const NEW_FILE: &str = "log.new";

/// One atomic change, in Protocol Buffers.
#[derive(Serialize, Deserialize)]
struct Record {
    snapshot: Option<Vec<u8>>,
    entries: Vec<Vec<u8>>,
    hard_state: Vec<u8>,
}

fn checksum(bytes: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(bytes)
}

#[derive(Default)]
pub struct Storage {
    pub hard_state: HardState,
    pub snapshot: Snapshot,
    /// Those after the snapshot.
    entries: Vec<Entry>,
    file: Option<File>,
}

impl Storage {
    pub fn open() -> Result<Self> {
        let mut storage = Self::default();
        storage.snapshot.mut_metadata().set_conf_state(ConfState::from((1..=SERVERS, [])));
        let content = match fs::read(FILE) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            content => content?,
        };
        let mut rest = &content[..];
        // A power cut can tear the records after the last sync.
        while let Ok(((sum, bytes), after)) = postcard::take_from_bytes::<(u64, &[u8])>(rest)
            && sum == checksum(bytes)
        {
            storage.replay(&postcard::from_bytes(bytes)?)?;
            rest = after;
        }
        storage.rewrite()?;
        Ok(storage)
    }

    fn replay(&mut self, record: &Record) -> Result<()> {
        if let Some(snapshot) = &record.snapshot {
            self.snapshot = Snapshot::parse_from_bytes(snapshot)?;
        }
        let entries: Result<Vec<_>, _> = record.entries.iter().map(|entry| Entry::parse_from_bytes(entry)).collect();
        self.extend(&entries?);
        self.hard_state = HardState::parse_from_bytes(&record.hard_state)?;
        Ok(())
    }

    fn first(&self) -> u64 {
        self.snapshot.get_metadata().index + 1
    }

    fn extend(&mut self, entries: &[Entry]) {
        if let Some(entry) = entries.first() {
            let kept = entry.index.checked_sub(self.first()).filter(|kept| *kept <= self.entries.len() as u64);
            self.entries.truncate(kept.expect("new entries continue the log") as usize);
            self.entries.extend_from_slice(entries);
        }
    }

    fn record(&self, snapshot: Option<&Snapshot>, entries: &[Entry]) -> Result<Vec<u8>> {
        let bytes = postcard::to_vec(&Record {
            snapshot: snapshot.map(Message::write_to_bytes).transpose()?,
            entries: entries.iter().map(Message::write_to_bytes).collect::<Result<_, _>>()?,
            hard_state: self.hard_state.write_to_bytes()?,
        })?;
        Ok(postcard::to_vec(&(checksum(&bytes), bytes))?)
    }

    fn rewrite(&mut self) -> Result<()> {
        let mut file = File::create(NEW_FILE)?;
        file.write_all(&self.record(Some(&self.snapshot), &self.entries)?)?;
        file.sync_data()?;
        fs::rename(NEW_FILE, FILE)?;
        File::open(".")?.sync_all()?;
        self.file = Some(file);
        Ok(())
    }

    /// Writes entries, and the hard state.
    pub fn append(&mut self, entries: &[Entry], must_sync: bool) -> Result<()> {
        self.extend(entries);
        let mut file = self.file.as_ref().expect("`open` has written it");
        file.write_all(&self.record(None, entries)?)?;
        if must_sync {
            file.sync_data()?;
        }
        Ok(())
    }

    /// Replaces the whole log by the leader's snapshot.
    pub fn install(&mut self, snapshot: Snapshot) -> Result<()> {
        self.hard_state.commit = snapshot.get_metadata().index;
        self.snapshot = snapshot;
        self.entries.clear();
        self.rewrite()
    }

    /// Replaces the entries up to `index` by the state after them.
    pub fn compact(&mut self, index: u64, state: Vec<u8>) -> Result<()> {
        let term = raft::Storage::term(self, index)?;
        self.entries.drain(..=(index - self.first()) as usize);
        self.snapshot.data = state.into();
        let metadata = self.snapshot.mut_metadata();
        (metadata.index, metadata.term) = (index, term);
        self.rewrite()
    }
}

impl raft::Storage for Storage {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.snapshot.get_metadata().get_conf_state().clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let start = low.checked_sub(self.first()).ok_or(StorageError::Compacted)?;
        let entries = self.entries.get(start as usize..(high - self.first()) as usize);
        let mut entries = entries.ok_or(StorageError::Unavailable)?.to_vec();
        raft::util::limit_size(&mut entries, max.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index + 1 == self.first() {
            return Ok(self.snapshot.get_metadata().term);
        }
        let place = index.checked_sub(self.first()).ok_or(StorageError::Compacted)?;
        Ok(self.entries.get(place as usize).ok_or(StorageError::Unavailable)?.term)
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.first())
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.first() + self.entries.len() as u64 - 1)
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        Ok(self.snapshot.clone())
    }
}
