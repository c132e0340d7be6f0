//! Persistence and crash recovery: writes accepted updates to disk and restores the replica from it at boot.
//!
//! A disk may have been silently rolled back, by a restore or a truncated journal. Every start therefore begins a new
//! incarnation, so that no update number is reused. Missing updates are recovered by gossip or from a snapshot.

use rumormill_core::Context;
use std::time::Duration;

use super::consensus::BootMode;
use super::disk::{self, Image, Incarnation, Meta};
use super::log::{AppendError, Log};
use super::low_watermark::LowWatermarks;
use super::timestamp_table::Members;
use super::{Replica, Timer};
use crate::{Ack, Application, ExecutionHistory, InjectedBug, Slot, Store, Timestamp, numbers};

/// Interval between disk writes with [`Ack::Memory`], where updates are acknowledged before they are written.
pub(super) const FLUSH_EVERY: Duration = Duration::from_secs(1);

impl<A: Application> Replica<A> {
    /// Boots the replica: as an initial member, from its disk, or empty after disk loss.
    pub(super) fn boot(&mut self, cx: &mut Context<'_, Store<A>>) {
        let founders = numbers(cx, self.seat, cx.config.replicas);
        let was_removed = cx.stored(disk::DISMISSED).is_some();
        let is_founder = founders.contains(&cx.me) && cx.now < cx.config.bootstrap_until && !was_removed;
        let mut mode = BootMode::Restart;
        self.consensus.cursor.replicas.members.clone_from(&founders);
        if founders.contains(&cx.me) && !was_removed {
            self.members = Members::founders(cx.me, founders.clone());
        }
        self.own_slot = Slot { replica: cx.me, incarnation: 0 };
        self.history = ExecutionHistory::of(cx.config.load.is_some(), Vec::new());
        let consensus = self.consensus_is_readable(cx);
        let image = if consensus == Some(false) { Err("its Raft log is malformed") } else { disk::read::<A>(cx) };
        let members =
            image.as_ref().ok().and_then(Option::as_ref).map(|image| image.meta.cursor.replicas.members.len());
        match image.and_then(|image| image.map(|image| self.restore(cx, image)).transpose()) {
            Ok(Some(())) => {
                if cx.config.ack == Ack::Memory || cx.config.flaw != Some(InjectedBug::ReusedIncarnation) {
                    self.begin_incarnation(cx);
                    self.write_incarnation(cx);
                }
                if cx.is_rolled_back() && self.members.replicas.members.len() > 1 {
                    cx.warn("the disk is a copy or has lost commits; this replica catches up from the others");
                }
                // A replica restored from a backup has application state but no consensus group yet.
                if is_founder && consensus.is_none() {
                    mode = BootMode::Bootstrap(founders);
                }
            }
            // Skip recovery in a single-replica store, or under the injected bug `ReusedIncarnation`.
            Ok(None)
                if is_founder
                    || self.members.replicas.members == [cx.me]
                    || cx.config.flaw == Some(InjectedBug::ReusedIncarnation) =>
            {
                self.write_incarnation(cx);
                cx.persist(disk::META, &disk::encode(&self.meta()));
                if is_founder || cx.config.flaw != Some(InjectedBug::ReusedIncarnation) {
                    mode = BootMode::Bootstrap(founders);
                }
            }
            Ok(None) => {
                self.start_over(cx);
                mode = BootMode::Empty;
            }
            Err(why) if members.unwrap_or(founders.len()) == 1 => {
                return cx.halt(format_args!(
                    "the disk cannot be decoded ({why}) and may be the only copy; it is unchanged: restore a backup"
                ));
            }
            Err(why) => {
                cx.warn(format_args!(
                    "the disk cannot be decoded ({why}); it stays unchanged, and this replica accepts no calls, \
                     until another replica offers a snapshot"
                ));
                *self = Self { is_unreadable: true, ..Self::new(cx.config, self.seat) };
                return self.recover(cx);
            }
        }
        self.run(cx, mode);
    }

    /// Starts the flush timer and the consensus group once the disk is usable.
    fn run(&mut self, cx: &mut Context<'_, Store<A>>, mode: BootMode) {
        if cx.config.ack == Ack::Memory {
            cx.set_timer(FLUSH_EVERY, crate::Timer::Replica(Timer::Flush));
        }
        self.boot_consensus(cx, mode);
    }

    /// Quarantines the undecodable records and recovers as after disk loss. Called once a peer is known to have data.
    pub(super) fn replace_unreadable_disk(&mut self, cx: &mut Context<'_, Store<A>>) {
        cx.warn("the undecodable records are set aside, and this replica recovers from the others");
        let founders = numbers(cx, self.seat, cx.config.replicas);
        if founders.contains(&cx.me) {
            self.members = Members::founders(cx.me, founders);
        }
        disk::set_aside(cx);
        self.start_over(cx);
        self.run(cx, BootMode::Empty);
        self.schedule_gossip(cx);
        self.announce(cx);
    }

    /// Requests a snapshot if the local state includes updates that the members have declared permanently lost.
    pub(super) fn replace_tainted_state(&mut self, cx: &mut Context<'_, Store<A>>) {
        if self.is_tainted
            && !self.is_receiving()
            && let Some(&from) = cx.rng.choose(&self.members.others())
        {
            self.fall_behind(cx, from);
        }
    }

    /// Wipes the disk and starts recovery. Nothing is saved until a snapshot arrives, so a reboot restarts recovery.
    pub(super) fn start_over(&mut self, cx: &mut Context<'_, Store<A>>) {
        disk::wipe(cx);
        disk::wipe_consensus(cx);
        *self = Self {
            seat: self.seat,
            members: std::mem::take(&mut self.members),
            history: ExecutionHistory::of(cx.config.load.is_some(), Vec::new()),
            ..Self::new(cx.config, self.seat)
        };
        self.consensus.cursor.replicas.members = numbers(cx, self.seat, cx.config.replicas);
        self.begin_incarnation(cx);
        self.recover(cx);
    }

    /// Restores the replica from the contents of its disk.
    fn restore(&mut self, cx: &mut Context<'_, Store<A>>, mut image: Image<A>) -> Result<(), &'static str> {
        self.disk = image.disk();
        let stale = std::mem::take(&mut image.stale);
        let Image { meta, incarnation: stored, low_watermark, parts, rows, history, records, .. } = image;
        self.history = ExecutionHistory::of(cx.config.load.is_some(), history);
        for (key, part) in parts {
            self.value.restore(&key, &part).map_err(|_| "a part of the state is malformed")?;
        }
        for (id, row) in rows {
            self.calls.restore(id, &row)?;
        }
        self.own_slot.incarnation = stored.incarnation;
        self.is_tainted = cx.stored(disk::TAINTED).is_some();
        if stored.fenced {
            self.stay_fenced();
        }
        self.consensus.cursor = meta.cursor;
        self.adopt_members(cx, self.consensus.cursor.replicas.clone());
        self.adopt(meta.value, meta.ended);
        self.low_watermarks = LowWatermarks::restored(low_watermark, meta.store_low_watermark);
        self.latest_time = meta.latest_time;
        self.log = Log::after(meta.collected);
        for (record, batch) in records {
            match self.enter(cx, record, batch) {
                Ok(_) => self.disk.kept(batch),
                Err(AppendError::Gap) => return Err("records are missing from its log"),
                Err(AppendError::Known | AppendError::TooManyStreams) => {}
            }
        }
        let is_unexecuted = |&(slot, count): &(Slot, u64)| self.log.executed().get(slot) < count;
        self.unconfirmed = self.log.held().parts().filter(is_unexecuted).collect();
        self.confirm_restored(cx);
        stale.into_iter().for_each(|key| cx.write(key, None));
        self.answer_ready(cx);
        Ok(())
    }

    /// Lets the replica serve calls once the updates from its disk are stable. The disk does not say which of them were
    /// acknowledged, and without them the replica would answer from its last checkpoint.
    pub(super) fn confirm_restored(&mut self, cx: &Context<'_, Store<A>>) {
        let is_stable = |(slot, count): (Slot, u64)| {
            slot == Slot::RETIRED || self.is_stable(cx, slot, count.min(self.log.held().get(slot)))
        };
        if self.unconfirmed.parts().all(is_stable) {
            self.unconfirmed = Timestamp::new();
        }
    }

    /// Begins a new incarnation if another member, which holds `held`, knows a later state of this one. That happens
    /// when a virtual machine is restored with its memory. The state is replaced, because update numbers may be reused.
    pub(super) fn check_incarnation(&mut self, cx: &mut Context<'_, Store<A>>, held: &Timestamp) {
        let own = self.own_slot;
        let is_outdated = held.get(own) > self.log.held().get(own) || self.members.ended.get(own).is_some();
        if !is_outdated || cx.config.flaw == Some(InjectedBug::ReusedIncarnation) {
            return;
        }
        cx.warn("this replica has resumed from an earlier state; it installs a snapshot from another one");
        self.is_tainted = true;
        cx.persist(disk::TAINTED, &[]);
        self.parked.clear_deferred();
        self.begin_incarnation(cx);
        self.write_incarnation(cx);
    }

    /// Persists the newly accepted records. Call this before sending any message that reports them as held.
    pub(super) fn write(&mut self, cx: &mut Context<'_, Store<A>>) {
        if cx.config.ack != Ack::Memory {
            self.disk.write(cx);
        } else if self.disk.is_long() {
            self.disk.write_behind(cx);
        }
    }

    /// Flushes buffered records. Every member waits for the updates reported to a barrier, so they must be durable.
    pub(super) fn write_for_barrier(&mut self, cx: &mut Context<'_, Store<A>>) {
        if cx.config.ack == Ack::Memory {
            self.disk.write(cx);
        }
    }

    /// Writes the buffered records and rearms the flush timer.
    pub(super) fn flush(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.disk.write_behind(cx);
        cx.set_timer(FLUSH_EVERY, crate::Timer::Replica(Timer::Flush));
    }

    pub(super) fn write_incarnation(&self, cx: &mut Context<'_, Store<A>>) {
        cx.persist(disk::INCARNATION, &disk::encode(&self.incarnation()));
    }

    fn incarnation(&self) -> Incarnation {
        Incarnation { incarnation: self.own_slot.incarnation, fenced: self.is_fenced() }
    }

    /// Returns the checkpoint metadata of the current state. It must be written together with that state.
    pub(super) fn meta(&self) -> Meta {
        Meta {
            value: self.value_timestamp.clone(),
            collected: self.log.collected().clone(),
            latest_time: self.latest_time,
            store_low_watermark: self.low_watermarks.store(),
            cursor: self.consensus.cursor.clone(),
            ended: self.members.ended.iter().collect(),
            slices: self.disk.state,
        }
    }
}
