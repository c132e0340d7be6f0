//! The replica: holds the log and the value, answers calls, and gossips.
//!
//! An accepted update ([`handle_calls`]) is appended to the replica's own stream in the [`log`] and written to disk
//! ([`disk`], [`recovery`], [`checkpoint`]). The replica executes it after its [`dependencies`] ([`execute`]) and
//! spreads it by [`gossip`]. Records that all members hold are truncated, and the [`low_watermark`] expires entries of
//! the [`call_table`]. A replica that is too far behind for gossip installs a snapshot ([`snapshot_send`],
//! [`snapshot_install`]). Global decisions go through the [`consensus`] group.

mod backup;
mod call_table;
mod checkpoint;
mod checkpoint_slice;
mod consensus;
mod dependencies;
mod disk;
mod execute;
mod gossip;
mod handle_calls;
mod log;
mod low_watermark;
mod outbox;
mod parked_calls;
mod range_set;
mod recovery;
mod snapshot_install;
mod snapshot_send;
mod status;
mod timestamp_table;

pub use backup::restored_disk;
pub use consensus::SnapshotMetadata;
pub(super) use consensus::StopReport;
use rumormill_core::{Context, PeerId, Seat};
use rumormill_raft_protocol as raft;
use serde::Serialize;

use super::{
    AdminCommand, Application, Calls, Changed, Config, Executed, ExecutionHistory, Gossip, Indication, Message, Place,
    Refusal, Request, Service, Slot, SnapshotChunk, Store, Timestamp,
};
use crate::retired_incarnations::RetiredIncarnations;

/// A replica, which holds a copy of the application state and executes calls.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub struct Replica<A: Application> {
    seat: Seat,
    /// The update stream of this incarnation. Every start begins a new one.
    #[serde(rename = "line")]
    own_slot: Slot,
    members: timestamp_table::Members,
    log: log::Log<A>,
    /// A vector clock of the updates that this replica has executed.
    value_timestamp: Timestamp,
    /// The application state that the executed updates produce.
    value: A,
    /// The parts of the application state that were modified after the current checkpoint wrote them.
    changed: Changed,
    calls: call_table::CallTable<A>,
    /// The value timestamp of the state that was loaded from a checkpoint or a snapshot.
    adopted: Timestamp,
    /// The retirements that were known where and when that state was saved. A record that depends on a lost update is
    /// part of the state only if one of these had released it.
    #[serde(skip)]
    adopted_retirements: RetiredIncarnations,
    /// A vector clock of the updates that are on enough members' disks to be executed.
    stable: Timestamp,
    /// The updates that were read from disk at boot and left unexecuted. Empty once all are stable.
    unconfirmed: Timestamp,
    waiting: dependencies::Waiting,
    /// Records and calls that were woken and must be rechecked. Always empty once an event has been handled.
    ready: dependencies::Ready,
    parked: parked_calls::Parked<A>,
    #[serde(skip)]
    outbox: outbox::Outbox<A>,
    relay: gossip::Relay,
    #[serde(rename = "floors")]
    low_watermarks: low_watermark::LowWatermarks,
    /// The time of the earliest call that still awaits ordering by consensus. The low watermark must not pass it.
    #[serde(rename = "floor_limit")]
    low_watermark_limit: Option<u64>,
    /// The greatest HLC time seen.
    #[serde(rename = "heard")]
    latest_time: u64,
    disk: disk::Disk,
    /// The progress of the current checkpoint, if one is being written.
    #[serde(rename = "saving")]
    active_checkpoint: Option<checkpoint::Checkpoint>,
    service: Service,
    /// Whether the data on disk cannot be decoded. It is left untouched until another replica is known to have data.
    is_unreadable: bool,
    /// Whether the state must be replaced because it includes updates that the consensus group has declared lost.
    is_tainted: bool,
    recovery: Option<snapshot_install::Recovery<A>>,
    #[serde(rename = "giving")]
    outgoing_snapshot: Option<Box<snapshot_send::OutgoingSnapshot<A>>>,
    consensus: consensus::ConsensusGroup<A>,
    /// The number of accepted updates (`counts.taken`) at the time of the last gossip to the other members.
    #[serde(rename = "told_of")]
    accepted_at_last_gossip: u64,
    /// The execution history, for the checkers.
    #[serde(rename = "trail")]
    history: ExecutionHistory,
    counts: status::Counts,
    measured: status::Measured,
}

/// A replica's timer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// Run a gossip round and other periodic work.
    Gossip,
    /// Flush buffered records to disk (`Ack::Memory` only).
    Flush,
    /// Write the next slice of the checkpoint.
    Checkpoint,
    /// Repeat an unanswered request for a snapshot chunk.
    Recover,
    /// A Raft timer.
    Consensus(raft::Timer),
}

impl<A: Application> Replica<A> {
    pub(super) fn new(_config: &Config, seat: Seat) -> Self {
        let mut changed = Changed::default();
        changed.track_nothing();
        Self {
            seat,
            own_slot: Slot { replica: PeerId(u64::from(seat.peerid)), incarnation: 0 },
            members: timestamp_table::Members::default(),
            log: log::Log::default(),
            value_timestamp: Timestamp::new(),
            value: A::default(),
            changed,
            calls: call_table::CallTable::default(),
            adopted: Timestamp::new(),
            adopted_retirements: RetiredIncarnations::default(),
            stable: Timestamp::new(),
            unconfirmed: Timestamp::new(),
            waiting: dependencies::Waiting::default(),
            ready: dependencies::Ready::default(),
            parked: parked_calls::Parked::default(),
            outbox: outbox::Outbox::default(),
            relay: gossip::Relay::default(),
            low_watermarks: low_watermark::LowWatermarks::default(),
            low_watermark_limit: None,
            latest_time: 0,
            disk: disk::Disk::default(),
            active_checkpoint: None,
            service: Service::default(),
            is_unreadable: false,
            is_tainted: false,
            recovery: None,
            outgoing_snapshot: None,
            consensus: consensus::ConsensusGroup::default(),
            accepted_at_last_gossip: 0,
            history: ExecutionHistory::default(),
            counts: status::Counts::default(),
            measured: status::Measured::default(),
        }
    }

    /// Returns the application state.
    #[must_use]
    pub fn value(&self) -> &A {
        &self.value
    }

    /// Returns the updates that this replica has executed.
    #[must_use]
    pub fn value_timestamp(&self) -> &Timestamp {
        &self.value_timestamp
    }

    /// Returns the updates that are in the log or have been truncated from it.
    #[must_use]
    pub fn replica_timestamp(&self) -> &Timestamp {
        self.log.held()
    }

    /// Returns the retired incarnations that this replica knows of.
    pub(super) fn retired(&self) -> &RetiredIncarnations {
        &self.members.ended
    }

    /// Returns the number of updates in the log.
    #[must_use]
    pub fn log_len(&self) -> usize {
        self.log.len()
    }

    /// Returns the number of sessions in the call table.
    #[must_use]
    pub fn sessions(&self) -> usize {
        self.calls.len()
    }

    /// Returns whether the replica is set to serve calls.
    #[must_use]
    pub fn service(&self) -> Service {
        self.service
    }

    /// Returns whether this replica considers itself a member of the store.
    #[must_use]
    pub fn is_member(&self) -> bool {
        self.members.replicas.members.contains(&self.own_slot.replica)
    }

    /// Returns the execution history of the current state. It is recorded only under a synthetic load.
    #[must_use]
    pub fn executed(&self) -> &[Executed] {
        self.history.steps()
    }

    /// Returns whether the replica has lost its disk and not caught up yet.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        self.is_fenced()
    }

    pub(super) fn on_start(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.boot(cx);
        if !self.is_unreadable {
            self.schedule_gossip(cx);
            self.announce(cx);
        }
        self.finish(cx);
        // A replica has no work of its own to finish, so only the progress targets decide when a run is complete.
        cx.done();
    }

    /// Flushes the updates that are only in memory to disk, before a graceful shutdown.
    pub(super) fn on_shutdown(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.disk.write(cx);
    }

    pub(super) fn on_calls(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, calls: Calls<A>) {
        self.take_calls(cx, from, calls);
        self.finish(cx);
    }

    pub(super) fn on_gossip(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, gossip: Gossip<A>) {
        if !self.is_unreadable {
            self.handle_gossip(cx, from, gossip);
        } else if !gossip.held.is_empty() {
            self.replace_unreadable_disk(cx);
        }
        self.finish(cx);
    }

    pub(super) fn on_pull(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, have: &Timestamp) {
        self.handle_pull(cx, from, have);
    }

    pub(super) fn on_chunk_request(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        from: PeerId,
        snapshot: (Slot, u64),
        place: &Place,
    ) {
        self.send_chunk(cx, from, snapshot, place);
    }

    pub(super) fn on_chunk(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, chunk: SnapshotChunk<A>) {
        self.receive_chunk(cx, from, chunk);
        self.finish(cx);
    }

    pub(super) fn on_timer(&mut self, cx: &mut Context<'_, Store<A>>, timer: Timer) {
        match timer {
            Timer::Gossip => self.tick(cx),
            Timer::Flush => self.flush(cx),
            Timer::Checkpoint => self.continue_checkpoint(cx),
            Timer::Recover => self.retry_snapshot(cx),
            Timer::Consensus(timer) => self.on_consensus_timer(cx, timer),
        }
        self.finish(cx);
    }

    pub(super) fn on_request(&mut self, cx: &mut Context<'_, Store<A>>, request: Request<A>) {
        match request {
            Request::Switch(service) => drop(self.manage(cx, AdminCommand::Switch(service))),
            Request::Gossip => drop(self.manage(cx, AdminCommand::Gossip)),
            Request::Status => cx.indicate(Indication::Status(Box::new(self.status_now(cx)))),
            Request::Change(command) => {
                let result = self.manage(cx, command);
                cx.indicate(Indication::Changed { errand: command, result });
            }
            // These requests are for front ends.
            Request::Calls(_) | Request::Close(_) | Request::Manage { .. } => {}
        }
        self.finish(cx);
    }

    /// Executes or starts an administrative command.
    ///
    /// # Errors
    /// If this replica refuses the command. Another one may accept it.
    pub(super) fn manage(&mut self, cx: &mut Context<'_, Store<A>>, command: AdminCommand) -> Result<(), Refusal> {
        match command {
            AdminCommand::Status => {}
            AdminCommand::Switch(service) => {
                self.measure_service(cx, service);
                self.service = service;
                if matches!(service, Service::Offline | Service::Isolated) {
                    // Such a replica cannot act as the primary.
                    self.transfer_leadership(cx);
                }
                cx.indicate(Indication::Switched(service));
            }
            AdminCommand::Gossip => self.gossip_now(cx),
            AdminCommand::Add(_) | AdminCommand::Remove(_) | AdminCommand::Evict(_) => {
                return self.change_members(cx, command);
            }
        }
        Ok(())
    }

    /// Handles an administrative command that a front end forwards.
    pub(super) fn on_manage(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        from: PeerId,
        ticket: u64,
        command: AdminCommand,
    ) {
        let result = self.manage(cx, command);
        let status = Box::new(self.status_now(cx));
        cx.send(from, Message::AdminResponse { ticket, result, status });
        self.finish(cx);
    }

    /// Runs a gossip round and all other periodic work.
    fn tick(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.schedule_gossip(cx);
        self.collect();
        self.consensus_tick(cx);
        self.raise_low_watermark(cx);
        self.compact_state();
        self.expire(cx, self.low_watermarks.own());
        self.gossip_round(cx);
        self.expire_snapshot(cx.now);
        self.replace_tainted_state(cx);
        self.checkpoint(cx);
        self.measure_round(cx);
    }

    /// Finishes handling an event: processes ready work, persists accepted records, and sends replies and gossip.
    fn finish(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.answer_ready(cx);
        while self.advance_barriers(cx) || self.try_resume(cx) || self.leave(cx) {
            self.answer_ready(cx);
        }
        self.write(cx);
        self.pull(cx);
        self.outbox.send(cx, &self.value_timestamp, self.latest_time);
        self.gossip_eagerly(cx);
        self.report(cx);
        self.measure_change(cx);
    }
}

#[cfg(test)]
mod tests;
