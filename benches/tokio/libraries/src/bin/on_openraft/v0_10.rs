//! The types and traits of openraft 0.10.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;

use futures_util::{Stream, TryStreamExt};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError};
use openraft::network::RPCOption;
use openraft::network::v2::RaftNetworkV2;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, ConflictHint, SnapshotResponse, VoteResponse};
use openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::type_config::alias::{EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf};
use openraft::{EmptyNode, EntryPayload, LogState, RaftLogReader, RaftSnapshotBuilder};
use rumormill_tokio::workload::Workload;

use crate::Command;
use crate::network::{Connection, Request};
use crate::storage::{Log, Record, StateMachine};

openraft::declare_raft_types!(pub Types: D = Command, R = Option<u64>, Node = EmptyNode);

pub type Raft = openraft::Raft<Types, StateMachine>;
pub type Entry = EntryOf<Types>;
pub type LogId = LogIdOf<Types>;
pub type Membership = StoredMembershipOf<Types>;
pub type Vote = VoteOf<Types>;
pub type VoteRequest = openraft::raft::VoteRequest<Types>;

type Reply<T> = Result<T, RPCError<Types>>;
type Snapshot = SnapshotOf<Types, ()>;
type AppendReply = Result<Option<LogId>, Rejection>;

/// An `AppendError` in a form that can be serialized.
#[derive(serde::Serialize, serde::Deserialize)]
pub enum Rejection {
    Conflict(LogId, Option<Vec<LogId>>),
    HigherVote(Vote),
}

pub fn append_reply(result: AppendResult<Types>) -> AppendReply {
    result.map_err(|error| match error {
        AppendError::Conflict { log_id, hint } => Rejection::Conflict(log_id, hint.map(|hint| hint.log_ids)),
        AppendError::HigherVote(vote) => Rejection::HigherVote(vote),
    })
}

impl RaftNetworkV2<Types> for Connection {
    type SnapshotData = ();

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Reply<AppendResult<Types>> {
        let reply: AppendReply =
            self.call(Request::Append(request)).await.map_err(|error| NetworkError::new(&error))?;
        Ok(reply.map_err(|error| match error {
            Rejection::Conflict(log_id, hint) => AppendError::Conflict { log_id, hint: hint.map(ConflictHint::new) },
            Rejection::HigherVote(vote) => AppendError::HigherVote(vote),
        }))
    }

    async fn vote(&mut self, request: VoteRequest, _: RPCOption) -> Reply<VoteResponse<Types>> {
        self.call(Request::Vote(request)).await.map_err(|error| NetworkError::new(&error).into())
    }

    async fn full_snapshot(
        &mut self,
        _: Vote,
        _: Snapshot,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        unreachable!("the log is never compacted")
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        Ok(self.entries(range))
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.state().vote)
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(LogState { last_purged_log_id: None, last_log_id: self.state().entries.last().map(|entry| entry.log_id) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.save(Record::Vote(*vote)).await;
        Ok(())
    }

    async fn append<I: IntoIterator<Item = Entry>>(&mut self, entries: I, done: IOFlushed<Types>) -> io::Result<()> {
        self.write(Record::Append(entries.into_iter().collect())).flush(|| done.io_completed(Ok(())));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.save(Record::Truncate(last.map_or(0, |id| id.index + 1))).await;
        Ok(())
    }

    async fn purge(&mut self, _: LogId) -> io::Result<()> {
        unreachable!("the log is never compacted")
    }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    type SnapshotData = ();

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        unreachable!("the log is never compacted")
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = ();
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((Entry { log_id, payload }, responder)) = entries.try_next().await? {
            self.set_applied(log_id);
            let mut reply = None;
            match payload {
                EntryPayload::Normal(operation) => reply = self.register.apply(&operation.0),
                EntryPayload::Membership(members) => self.membership = Membership::new(Some(log_id), members),
                EntryPayload::Blank => {}
            }
            if let Some(responder) = responder {
                responder.send(reply);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        unreachable!("the log is never compacted")
    }

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<Types>, (): ()) -> io::Result<()> {
        unreachable!("the log is never compacted")
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(None)
    }
}
