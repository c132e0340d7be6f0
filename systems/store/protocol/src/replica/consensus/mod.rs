//! The consensus group: a Raft group of all members, which orders forced updates, barriers and membership changes.
//!
//! Its leader is the primary. [`forced`] orders forced updates. [`barrier_coordinator`] runs the global barriers that
//! stop all members for immediate calls, for retiring incarnations and for removing members; [`barrier_participant`] is
//! a member's side of a barrier. [`membership`] admits members, and a member whose [`lease`] has expired fences itself.
//! Every member applies the committed commands in the same order ([`apply`]).

mod apply;
mod barrier_coordinator;
mod barrier_participant;
mod forced;
mod lease;
mod membership;

use std::collections::{BTreeMap, VecDeque};

use rumormill_core::{Context, Instant, PeerId, Protocol as _, Stacks};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::Replica;
use super::parked_calls::DeferredAnswer;
use crate::{Application, BarrierId, CallId, Config, Indication, LogCommand, Message, Refusal, Store};
use rumormill_raft_protocol::{self as raft, Member, Raft};

pub(super) use apply::AppliedState;
pub(crate) use barrier_coordinator::StopReport;
pub(super) use barrier_participant::is_barrier;

/// Prefix of Raft's keys on disk.
pub(super) const PREFIX: &str = "council/";

/// Number of applied entries retained in the Raft log, so that slightly lagging members need no snapshot.
const RETAINED_ENTRIES: u64 = 1_024;

/// The maximum number of pending join requests.
const MAX_JOIN_REQUESTS: usize = 64;

/// How a replica boots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum BootMode {
    /// Restart from the existing disk.
    Restart,
    /// Start empty, as a new replica or after losing the disk.
    Empty,
    /// Bootstrap the store with these initial members.
    Bootstrap(Vec<PeerId>),
}

/// This replica's view of the consensus group.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct ConsensusGroup<A: Application> {
    pub(super) raft: Raft<LogCommand<A>>,
    /// The state produced by the applied commands.
    pub(super) cursor: AppliedState,
    /// Deferred replies to the calls that this replica, as the primary, is still ordering.
    #[serde(rename = "owed")]
    deferred: BTreeMap<CallId, SmallVec<DeferredAnswer, 1>>,
    /// The time of the last message from each member.
    #[serde(rename = "heard")]
    last_heard: BTreeMap<PeerId, Instant>,
    /// Set while this member is stopped for a barrier.
    stop: Option<barrier_participant::Stop>,
    /// Calls that arrived while this member was stopped for a barrier.
    delayed: barrier_participant::Delayed<A>,
    /// The barrier coordinator, present while this member is the primary.
    #[serde(rename = "chair")]
    coordinator: Option<Box<barrier_coordinator::Coordinator<A>>>,
    /// Pending join requests.
    #[serde(rename = "knocking")]
    join_requests: BTreeMap<PeerId, Member>,
    /// The start of this member's lease, on its own clock.
    leased_at: Option<Instant>,
    /// Whether this incarnation is a member of the Raft group. Until it is, log commands that name this peer refer to
    /// one of its earlier incarnations.
    counts: bool,
    /// Whether this peer has been removed. It then discards its state after handling the current event.
    leaving: bool,
}

impl<A: Application> Default for ConsensusGroup<A> {
    fn default() -> Self {
        Self {
            raft: Raft::default(),
            cursor: AppliedState::default(),
            deferred: BTreeMap::new(),
            last_heard: BTreeMap::new(),
            stop: None,
            delayed: barrier_participant::Delayed::default(),
            coordinator: None,
            join_requests: BTreeMap::new(),
            leased_at: None,
            counts: false,
            leaving: false,
        }
    }
}

impl<A: Application> Stacks<Raft<LogCommand<A>>> for Store<A> {
    const DISK_PREFIX: &'static str = PREFIX;

    fn config(config: &Config) -> &raft::Config {
        &config.consensus
    }

    fn message(inner: raft::Message<LogCommand<A>>) -> Message<A> {
        Message::Consensus(Box::new(inner))
    }

    fn timer(inner: raft::Timer) -> crate::Timer {
        crate::Timer::Replica(super::Timer::Consensus(inner))
    }
}

impl<A: Application> ConsensusGroup<A> {
    pub(super) fn primary(&self) -> Option<PeerId> {
        self.raft.leader().map(|leader| leader.peer)
    }

    /// Succeeds if this member is the primary. Otherwise returns the primary, if one is known.
    pub(super) fn check_primary(&self) -> Result<(), Option<PeerId>> {
        if self.coordinator.is_some() { Ok(()) } else { Err(self.primary()) }
    }

    /// Returns whether a member has sent a message within the last two election timeouts.
    fn is_responsive(&self, peer: PeerId, cx: &Context<'_, Store<A>>) -> bool {
        self.last_heard.get(&peer).is_some_and(|&at| cx.now.since(at) < cx.config.consensus.timeout * 2)
    }
}

impl<A: Application> Replica<A> {
    /// Starts this replica's Raft instance.
    pub(super) fn boot_consensus(&mut self, cx: &mut Context<'_, Store<A>>, mode: BootMode) {
        if mode != BootMode::Empty {
            self.boot_stopped(cx);
        }
        self.drive_raft(cx, |raft, cx| {
            // After disk loss, Raft must not read its old keys, which are still being deleted.
            if mode == BootMode::Empty {
                raft.start_empty(cx)
            } else {
                raft.on_start(cx)
            }
            raft.guard_against_rollback(cx);
        });
        let request = match mode {
            BootMode::Restart => {
                // Start from the snapshot's membership. Raft replays the later membership changes from its log.
                self.consensus.counts = self.consensus.raft.compacted().members.contains(&self.as_member(cx));
                return;
            }
            BootMode::Bootstrap(members) => raft::Request::Found { members },
            BootMode::Empty => return,
        };
        self.drive_raft(cx, |raft, cx| raft.on_request(cx, request));
    }

    /// Returns whether the Raft state on disk can be decoded, or `None` if the disk has no Raft state.
    pub(super) fn consensus_is_readable(&self, cx: &mut Context<'_, Store<A>>) -> Option<bool> {
        let mut is_readable = None;
        cx.embed::<Raft<LogCommand<A>>>(|cx| is_readable = Raft::is_readable(cx));
        is_readable
    }

    pub(crate) fn on_consensus_message(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        from: PeerId,
        message: raft::Message<LogCommand<A>>,
    ) {
        if self.is_unreadable {
            return;
        }
        if self.consensus.cursor.replicas.members.contains(&from) {
            self.consensus.last_heard.insert(from, cx.now);
        }
        self.drive_raft(cx, |raft, cx| raft.on_message(cx, from, message));
        self.finish(cx);
    }

    pub(super) fn on_consensus_timer(&mut self, cx: &mut Context<'_, Store<A>>, timer: raft::Timer) {
        self.drive_raft(cx, |raft, cx| raft.on_timer(cx, timer));
    }

    /// Runs a Raft handler and processes its indications.
    pub(super) fn drive_raft(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        activate: impl FnOnce(&mut Raft<LogCommand<A>>, &mut Context<'_, Raft<LogCommand<A>>>),
    ) {
        let mut indications: VecDeque<_> = cx.embed(|cx| activate(&mut self.consensus.raft, cx)).into();
        while let Some(indication) = indications.pop_front() {
            if let Some(request) = self.on_raft_indication(cx, indication) {
                indications.extend(cx.embed(|cx| self.consensus.raft.on_request(cx, request)));
            }
        }
    }

    /// Handles an indication from Raft and returns the next request to it, if any.
    fn on_raft_indication(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        indication: raft::Indication<LogCommand<A>>,
    ) -> Option<raft::Request<LogCommand<A>>> {
        match indication {
            raft::Indication::Committed { index, command } => self.apply_command(cx, index, command),
            raft::Indication::LeaderIs { member, term } => {
                let is_me = member.is_some_and(|member| member.peer == cx.me);
                return self.on_leader_change(cx, is_me.then_some(term));
            }
            raft::Indication::Members { members, .. } => self.on_raft_members(cx, &members),
            raft::Indication::Knocks { member } => return self.on_join_request(member),
            raft::Indication::Unchanged { change, .. } => self.on_raft_change_refused(change),
            raft::Indication::NeedsSnapshot { member } => cx.send(member.peer, Message::Behind),
            raft::Indication::NotLeader { leader, command } => {
                return self.on_proposal_refused(cx, command, Refusal::NotPrimary(leader));
            }
            raft::Indication::Refused { command, .. } => {
                return self.on_proposal_refused(cx, command, Refusal::Overloaded);
            }
            raft::Indication::Misbehaved { peer, why } => cx.indicate(Indication::Misbehaved { peer, why }),
            // The store never requests a ReadIndex.
            raft::Indication::Confirmed { .. } | raft::Indication::Unconfirmed { .. } => {}
        }
        None
    }

    /// Periodic work: times out a barrier and advances membership changes.
    pub(super) fn consensus_tick(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.limit_low_watermark();
        self.ask_for_lease(cx);
        self.coordinator_tick(cx);
        self.look_for_dead_incarnations(cx);
        self.reconcile(cx);
    }

    /// Keeps the low watermark from passing any queued or uncommitted call, so that its duplicates are still detected.
    fn limit_low_watermark(&mut self) {
        let raft = &self.consensus.raft;
        let open = (raft.commit() + 1..=raft.last_index()).filter_map(|index| match &raft.entry(index)?.payload {
            raft::Payload::Command(command) => command.time(),
            _ => None,
        });
        let asked = self.consensus.coordinator.as_ref().and_then(|coordinator| coordinator.earliest());
        self.low_watermark_limit = open.chain(asked).min();
    }

    /// Compacts the Raft log after a checkpoint of the current state.
    pub(super) fn compact_raft_log(&mut self, cx: &mut Context<'_, Store<A>>) {
        let index = self.consensus.cursor.index;
        if index >= self.consensus.raft.compacted().index + 2 * RETAINED_ENTRIES {
            let upto = index - RETAINED_ENTRIES;
            self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::Compact { upto }));
        }
    }

    pub(super) fn snapshot_metadata(&self) -> SnapshotMetadata {
        let cursor = self.consensus.cursor.clone();
        let mark = self.consensus.raft.snapshot_metadata_at(cursor.index);
        let stopped = self.consensus.stop.as_ref().and_then(barrier_participant::Stop::undecided);
        SnapshotMetadata { cursor, mark, stopped }
    }

    /// Adopts a snapshot's applied state if it is newer, and pauses if the snapshot was taken during a barrier.
    pub(super) fn adopt_snapshot_metadata(&mut self, cx: &mut Context<'_, Store<A>>, metadata: &SnapshotMetadata) {
        if metadata.cursor.index > self.consensus.cursor.index {
            self.consensus.cursor = metadata.cursor.clone();
            self.adopt_members(cx, metadata.cursor.replicas.clone());
            self.on_barrier_decided();
        }
        // If a barrier was undecided when the snapshot was taken, pause for it: an earlier incarnation of this member
        // may have acknowledged it.
        if let Some(barrier) = metadata.stopped.filter(|&barrier| barrier > self.consensus.cursor.round) {
            self.stop(cx, barrier);
        }
    }

    /// Returns whether a committed membership includes this incarnation. Until then, a replica that lost its disk must
    /// refuse calls: it may have forgotten stopping for a barrier, which could be decided without its knowledge.
    /// Two-member stores are exempt, because the only other member has already reported any such barrier.
    pub(super) fn is_in_consensus_group(&self) -> bool {
        self.consensus.counts || self.members.replicas.members.len() <= 2
    }

    /// Returns this peer's current incarnation as a Raft member.
    pub(super) fn as_member(&self, cx: &Context<'_, Store<A>>) -> Member {
        Member { peer: cx.me, incarnation: self.consensus.raft.incarnation() }
    }

    /// Tells Raft that the snapshot is on disk, so that the Raft log continues from the snapshot's index.
    pub(super) fn install_raft_snapshot(&mut self, cx: &mut Context<'_, Store<A>>, metadata: SnapshotMetadata) {
        let is_further = |mark: &raft::SnapshotMetadata| mark.index > self.consensus.raft.commit() && mark.is_sound();
        if let Some(mark) = metadata.mark.filter(is_further) {
            self.drive_raft(cx, |raft, cx| raft.on_request(cx, raft::Request::Installed(mark)));
        }
    }

    /// Fetches the sender's snapshot, because the Raft entries that this member needs have been compacted.
    pub(crate) fn on_behind(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId) {
        if self.consensus.cursor.replicas.members.contains(&from) {
            self.fall_behind(cx, from);
        }
        self.finish(cx);
    }
}

/// Snapshot metadata: the snapshot's position in the Raft log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotMetadata {
    /// The state produced by the applied log commands.
    pub(super) cursor: AppliedState,
    /// Raft's snapshot metadata for the same index.
    pub(super) mark: Option<raft::SnapshotMetadata>,
    /// The undecided barrier that the sender has stopped for, if any.
    pub(super) stopped: Option<BarrierId>,
}
