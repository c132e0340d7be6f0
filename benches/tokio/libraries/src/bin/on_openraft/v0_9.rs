//! The types and traits of openraft 0.9.

use std::fmt::Debug;
use std::io::Cursor;
use std::ops::RangeBounds;

use openraft::error::{InstallSnapshotError, NetworkError, RPCError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteResponse,
};
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    EmptyNode, EntryPayload, LogState, RaftLogReader, RaftNetwork, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    StorageError,
};
use rumormill_tokio::workload::Workload;

use crate::Command;
use crate::network::{Connection, Request};
use crate::storage::{Log, Record, StateMachine};

openraft::declare_raft_types!(pub Types: D = Command, R = Option<u64>, Node = EmptyNode);

pub type Raft = openraft::Raft<Types>;
pub type Entry = openraft::Entry<Types>;
pub type LogId = openraft::LogId<u64>;
pub type Membership = openraft::StoredMembership<u64, EmptyNode>;
pub type Vote = openraft::Vote<u64>;
pub type VoteRequest = openraft::raft::VoteRequest<u64>;

pub use std::convert::identity as append_reply;

type Reply<T, E = RaftError<u64>> = Result<T, RPCError<u64, EmptyNode, E>>;
type Stored<T> = Result<T, StorageError<u64>>;

impl RaftNetwork<Types> for Connection {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Reply<AppendEntriesResponse<u64>> {
        self.call(Request::Append(request)).await.map_err(|error| NetworkError::new(&error).into())
    }

    async fn vote(&mut self, request: VoteRequest, _: RPCOption) -> Reply<VoteResponse<u64>> {
        self.call(Request::Vote(request)).await.map_err(|error| NetworkError::new(&error).into())
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Reply<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        unreachable!("the log is never compacted")
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry>> {
        Ok(self.entries(range))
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

    async fn save_vote(&mut self, vote: &Vote) -> Stored<()> {
        self.save(Record::Vote(*vote)).await;
        Ok(())
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote>> {
        Ok(self.state().vote)
    }

    async fn append<I: IntoIterator<Item = Entry>>(&mut self, entries: I, done: LogFlushed<Types>) -> Stored<()> {
        self.write(Record::Append(entries.into_iter().collect())).flush(|| done.log_io_completed(Ok(())));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId) -> Stored<()> {
        self.save(Record::Truncate(from.index)).await;
        Ok(())
    }

    async fn purge(&mut self, _: LogId) -> Stored<()> {
        unreachable!("the log is never compacted")
    }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        unreachable!("the log is never compacted")
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Stored<(Option<LogId>, Membership)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I: IntoIterator<Item = Entry>>(&mut self, entries: I) -> Stored<Vec<Option<u64>>> {
        let apply = |Entry { log_id, payload }: Entry| {
            self.set_applied(log_id);
            match payload {
                EntryPayload::Normal(operation) => return self.register.apply(&operation.0),
                EntryPayload::Membership(members) => self.membership = Membership::new(Some(log_id), members),
                EntryPayload::Blank => {}
            }
            None
        };
        Ok(entries.into_iter().map(apply).collect())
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
