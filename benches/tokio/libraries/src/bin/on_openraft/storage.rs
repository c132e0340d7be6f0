//! The log and the vote in a journal file, and a register in memory. An append is flushed in the background.

use std::fmt::Debug;
use std::io::{self, Cursor, Write};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    EmptyNode, Entry, EntryPayload, LogId, LogState, RaftLogReader, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    StorageError, StoredMembership, Vote,
};
use rumormill_tokio::workload::{Register, Workload};
use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;

use crate::Types;

type Stored<T> = Result<T, StorageError<u64>>;

/// What a node publishes.
#[derive(Default, Serialize, Deserialize)]
pub struct Shown {
    pub durable_terms: Vec<(u64, u64)>,
    /// The index and the term of the last applied entry. openraft's terms include the leader.
    pub applied: Option<(u64, (u64, u64))>,
}

fn term(id: &LogId<u64>) -> (u64, u64) {
    (id.leader_id.term, id.leader_id.node_id)
}

#[derive(Serialize, Deserialize)]
enum Record {
    Vote(Vote<u64>),
    Append(Vec<Entry<Types>>),
    Truncate(u64),
}

#[derive(Default)]
struct State {
    vote: Option<Vote<u64>>,
    entries: Vec<Entry<Types>>,
    shown: Shown,
}

#[derive(Clone)]
pub struct Log(Arc<Mutex<State>>, Arc<std::fs::File>);

impl Log {
    pub async fn open() -> io::Result<Self> {
        let file = std::fs::File::options().create(true).append(true).open("/journal")?;
        let (log, text, mut length) = (Self(Arc::default(), file.into()), std::fs::read("/journal")?, 0);
        for line in text.split_inclusive(|byte| *byte == b'\n').take_while(|line| line.ends_with(b"\n")) {
            let Ok(record) = serde_json::from_slice(line) else { break };
            log.apply(record);
            length += line.len() as u64;
        }
        log.1.set_len(length).and(std::fs::File::open("/")?.sync_all())?;
        log.flush(|| ()).await?;
        Ok(log)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("a panic ends the run")
    }

    fn apply(&self, record: Record) {
        match record {
            Record::Vote(vote) => self.state().vote = Some(vote),
            Record::Append(entries) => self.state().entries.extend(entries),
            Record::Truncate(index) => self.state().entries.truncate(index as usize),
        }
    }

    fn write(&self, record: Record) -> &Self {
        let line = serde_json::to_string(&record).expect("a record has a JSON form") + "\n";
        (&*self.1).write_all(line.as_bytes()).expect("the disk has no errors");
        self.apply(record);
        self
    }

    fn flush(&self, then: impl FnOnce() + Send + 'static) -> JoinHandle<()> {
        let (log, terms) = (self.clone(), self.state().entries.iter().map(|entry| term(&entry.log_id)).collect());
        tokio::task::spawn_blocking(move || {
            log.1.sync_data().expect("the disk has no errors");
            log.show(|shown| shown.durable_terms = terms);
            then();
        })
    }

    fn show(&self, change: impl FnOnce(&mut Shown)) {
        let shown = &mut self.state().shown;
        change(shown);
        rumormill_tokio::publish(shown);
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry<Types>>> {
        Ok(self.state().entries.iter().filter(|entry| range.contains(&entry.log_id.index)).cloned().collect())
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        Ok(LogState { last_purged_log_id: None, last_log_id: self.state().entries.last().map(|entry| entry.log_id) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.write(Record::Vote(*vote)).flush(|| ()).await.expect("a panic ends the run");
        Ok(())
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.state().vote)
    }

    async fn append<I: IntoIterator<Item = Entry<Types>>>(
        &mut self,
        entries: I,
        done: LogFlushed<Types>,
    ) -> Stored<()> {
        self.write(Record::Append(entries.into_iter().collect())).flush(|| done.log_io_completed(Ok(())));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId<u64>) -> Stored<()> {
        self.write(Record::Truncate(from.index)).flush(|| ()).await.expect("a panic ends the run");
        Ok(())
    }

    async fn purge(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("the log is never compacted")
    }
}

pub struct StateMachine {
    log: Log,
    register: Register,
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, EmptyNode>,
}

impl StateMachine {
    pub fn new(log: Log) -> Self {
        Self { log, register: Register::default(), applied: None, membership: StoredMembership::default() }
    }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        unreachable!("the log is never compacted")
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, EmptyNode>)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I: IntoIterator<Item = Entry<Types>>>(&mut self, entries: I) -> Stored<Vec<Option<u64>>> {
        let apply = |Entry { log_id, payload }: Entry<Types>| {
            self.applied = Some(log_id);
            match payload {
                EntryPayload::Normal(operation) => return self.register.apply(&operation),
                EntryPayload::Membership(members) => self.membership = StoredMembership::new(Some(log_id), members),
                EntryPayload::Blank => {}
            }
            None
        };
        let replies = entries.into_iter().map(apply).collect();
        self.log.show(|shown| shown.applied = self.applied.map(|id| (id.index, term(&id))));
        Ok(replies)
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        unreachable!("the log is never compacted")
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        unreachable!("the log is never compacted")
    }

    async fn install_snapshot(&mut self, _: &SnapshotMeta<u64, EmptyNode>, _: Box<Cursor<Vec<u8>>>) -> Stored<()> {
        unreachable!("the log is never compacted")
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        Ok(None)
    }
}
