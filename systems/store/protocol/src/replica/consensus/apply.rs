//! Applies committed log commands. Every member applies them in the same order.

use rumormill_core::Context;
use serde::{Deserialize, Serialize};

use super::super::Replica;
use crate::{Application, BarrierId, BarrierResult, LogCommand, Order, Replicas, Slot, Store, Timestamp};

/// The state produced by the applied log commands. Members at the same log index have the same state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppliedState {
    /// Raft log index of the last applied command.
    pub(crate) index: u64,
    /// Number of forced and immediate updates that consensus has ordered so far.
    pub(crate) forced: u64,
    /// HLC time of the last update ordered by consensus.
    pub(crate) time: u64,
    /// The HLC time of the last barrier. New updates with this or an earlier time are refused.
    pub(crate) fence: u64,
    /// The value of `forced` after the last barrier. Every newly accepted update depends on that many ordered updates.
    pub(crate) fenced: u64,
    /// The last barrier that was decided or aborted.
    pub(crate) round: BarrierId,
    /// The updates that a member must execute before it accepts calls again after the last barrier.
    pub(crate) found: Timestamp,
    /// The members of the store.
    pub(crate) replicas: Replicas,
}

impl<A: Application> Replica<A> {
    /// Applies a committed log command.
    pub(in crate::replica) fn apply_command(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        index: u64,
        command: LogCommand<A>,
    ) {
        // After a restart, Raft replays commands that the checkpoint already includes.
        if index <= self.consensus.cursor.index {
            return;
        }
        self.consensus.cursor.index = index;
        match command {
            LogCommand::Forced(ordered) => self.order(cx, *ordered, Order::Forced, None),
            LogCommand::Round(result) => self.apply_barrier(cx, *result),
            LogCommand::Over(barrier) => {
                let last = &mut self.consensus.cursor.round;
                *last = barrier.max(*last);
                self.release_barriers(barrier);
            }
            LogCommand::Admit(peer) => {
                let mut members = self.consensus.cursor.replicas.members.clone();
                if !members.contains(&peer) {
                    members.push(peer);
                    self.set_members(cx, members);
                }
                self.on_admitted(peer);
            }
        }
    }

    fn apply_barrier(&mut self, cx: &mut Context<'_, Store<A>>, result: BarrierResult<A>) {
        let BarrierResult { round: barrier, mut held, time, updates, ended, dismissed } = result;
        if barrier <= self.consensus.cursor.round {
            return;
        }
        self.consensus.cursor.round = barrier;
        for slot in ended {
            self.retire_incarnation(cx, slot, held.get(slot));
        }
        for update in updates {
            self.order(cx, update, Order::Immediate, Some((&held, time)));
        }
        let cursor = &mut self.consensus.cursor;
        cursor.time = cursor.time.max(time);
        cursor.fence = cursor.time;
        cursor.fenced = cursor.forced;
        self.latest_time = self.latest_time.max(self.consensus.cursor.fence);
        held.raise(Slot::FORCED, self.consensus.cursor.forced);
        self.consensus.cursor.found = held;
        self.on_barrier_decided();
        // The removal may have been requested twice.
        if let Some(peer) = dismissed.filter(|peer| self.consensus.cursor.replicas.members.contains(peer)) {
            let mut members = self.consensus.cursor.replicas.members.clone();
            members.retain(|&member| member != peer);
            self.set_members(cx, members);
            self.consensus.leaving |= peer == cx.me && self.consensus.counts;
        }
    }

    fn set_members(&mut self, cx: &mut Context<'_, Store<A>>, members: Vec<rumormill_core::PeerId>) {
        let replicas = Replicas { version: self.consensus.cursor.replicas.version + 1, members };
        self.consensus.cursor.replicas = replicas.clone();
        self.adopt_members(cx, replicas);
    }

    /// Adopts this membership, unless the replica knows a later one.
    pub(in crate::replica) fn adopt_members(&mut self, cx: &mut Context<'_, Store<A>>, replicas: Replicas) {
        let is_new = self.members.replicas.members.is_empty() || replicas.version > self.members.replicas.version;
        if !is_new || !replicas.members.contains(&cx.me) {
            return;
        }
        cx.note(format_args!("the members are {:?}", replicas.members));
        self.members.change(cx.me, replicas);
        if self.has_no_state() && !self.is_receiving() {
            // A newly admitted replica has no state yet, so it fetches a snapshot.
            self.recover(cx);
        } else if self.is_fenced() {
            self.announce(cx);
        }
    }
}
