//! Appends records to the log and executes each once its dependencies are executed.

use std::sync::Arc;

use rumormill_core::Context;
use smallvec::SmallVec;

use super::Replica;
use super::dependencies::{Waiter, shortfall};
use super::log::{AppendError, Entry};
use super::outbox::Seen;
use crate::retired_incarnations::RetiredIncarnations;
use crate::{Application, InjectedBug, Packed, Record, RetiredIncarnation, Slot, Store, Timestamp};

impl<A: Application> Replica<A> {
    /// Appends the next record of a stream to the log and the disk, and executes it if possible. Returns its result if
    /// it was executed and is not a duplicate.
    pub(super) fn take(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        record: Arc<Packed<A>>,
    ) -> Result<Option<A::Answer>, AppendError> {
        self.fits(&record)?;
        let batch = self.disk.add(&record);
        Ok(self.put(cx, record, batch))
    }

    /// Like `take`, but for a record that is already on disk, and so is not written again.
    pub(super) fn enter(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        record: Arc<Packed<A>>,
        batch: u64,
    ) -> Result<Option<A::Answer>, AppendError> {
        match self.fits(&record) {
            // Ignore the limit on streams: since the checkpoint, there may have been more incarnations than fit in a
            // vector clock. Replaying the consensus log retires them again.
            Ok(()) | Err(AppendError::TooManyStreams) => Ok(self.put(cx, record, batch)),
            Err(error) => Err(error),
        }
    }

    /// Notes which updates are part of a state that comes from a checkpoint or a snapshot.
    pub(super) fn adopt(&mut self, value_timestamp: Timestamp, retirements: Vec<RetiredIncarnation>) {
        self.value_timestamp = value_timestamp.clone();
        self.adopted = value_timestamp;
        self.adopted_retirements = RetiredIncarnations::default();
        for retired in retirements {
            self.adopted_retirements.learn(retired);
            self.members.ended.learn(retired);
        }
    }

    /// Appends an already validated record to the log, and executes it if possible.
    fn put(&mut self, cx: &mut Context<'_, Store<A>>, record: Arc<Packed<A>>, batch: u64) -> Option<A::Answer> {
        let (slot, number) = (record.slot, record.number);
        self.latest_time = self.latest_time.max(record.stamp.time);
        // The application state may already include this update, from a checkpoint or a snapshot.
        let executed = number <= self.adopted.get(slot) && self.adopted_retirements.covers(&self.adopted, &record.ts());
        self.log.append(Entry { record: Arc::clone(&record), executed, batch });
        if executed {
            return None;
        }
        if !self.is_stable(cx, slot, number) {
            self.calls.log(record.stamp.call, (slot, number));
            return None;
        }
        let answer = self.offer(cx, &record);
        self.execute_ready(cx);
        answer
    }

    /// Checks that a record can be appended. Fails with `Known` if its incarnation is retired and fully executed.
    fn fits(&self, record: &Record<A>) -> Result<(), AppendError> {
        let is_retired_here =
            self.members.ended.get(record.slot).is_some_and(|ended| ended.nth <= self.executed_retirements());
        if is_retired_here { Err(AppendError::Known) } else { self.log.fits(record.slot, record.number) }
    }

    /// Executes a logged record, or registers it as waiting for its first missing dependency.
    pub(super) fn offer(&mut self, cx: &mut Context<'_, Store<A>>, record: &Arc<Packed<A>>) -> Option<A::Answer> {
        // Injected bug: the record does not wait for its dependencies.
        if let Some(lacking) = self.lacks(&record.prev).filter(|_| cx.config.flaw != Some(InjectedBug::NoPrev)) {
            debug_assert!(self.value_timestamp.get(lacking.0) < lacking.1, "a record waits only for a missing update");
            let (slot, number) = (record.slot, record.number);
            self.calls.log(record.stamp.call, (slot, number));
            self.waiting.wait(lacking, Waiter::Record { slot, number });
            return None;
        }
        self.execute(cx, record)
    }

    /// Executes a record unless its call is a duplicate. The value timestamp advances either way, because a label may
    /// refer to the duplicate record.
    fn execute(&mut self, cx: &mut Context<'_, Store<A>>, record: &Arc<Packed<A>>) -> Option<A::Answer> {
        let at = (record.slot, record.number);
        if !self.log.execute(at.0, at.1) {
            return None;
        }
        // Injected bug: duplicates are executed again.
        let executes_duplicates = cx.config.flaw == Some(InjectedBug::NoCallTable);
        let mut answer = None;
        if let Some(session) = self.calls.execute(record.stamp, executes_duplicates) {
            let returned = self.value.update(record.stamp, &record.update, &mut self.changed);
            session.keep(record.stamp.call.number, at, returned.clone());
            self.history.execute(record.stamp);
            self.counts.executed += 1;
            answer = Some(returned);
        } else {
            self.calls.unlog(record.stamp.call, at);
        }
        let is_duplicate = answer.is_none();
        // Injected bug: a call that depends on a duplicate's timestamp waits forever.
        if !(is_duplicate && cx.config.flaw == Some(InjectedBug::DuplicateNotMerged)) {
            self.raise_value(record);
        }
        self.send_deferred_answers(cx, record);
        answer
    }

    /// Merges an executed record into the value timestamp, and wakes the records and calls that depend on it.
    fn raise_value(&mut self, record: &Record<A>) {
        self.value_timestamp.raise(record.slot, record.number);
        if !self.waiting.is_empty() {
            self.wake(record.slot, record.number);
        }
        if !self.members.ended.is_empty() {
            self.advance_retired();
        }
    }

    /// Wakes the waiters that need at most the first `number` updates of stream `slot`.
    fn wake(&mut self, slot: Slot, number: u64) {
        for waiter in self.waiting.take_ready(slot, number) {
            match waiter {
                Waiter::Chain(number) => self.ready.chains.push_back(number),
                Waiter::Record { slot, number } => {
                    let hlc = self.log.get(slot, number).map(|entry| entry.record.stamp);
                    self.ready.records.extend(hlc.map(|hlc| (hlc, slot, number)));
                }
            }
        }
    }

    /// Retires an incarnation: all members agree on the final length of its update stream, so nothing waits for more.
    pub(super) fn retire_incarnation(&mut self, cx: &mut Context<'_, Store<A>>, slot: Slot, last: u64) {
        let nth = self.members.ended.count().saturating_add(1);
        self.members.ended.learn(RetiredIncarnation { slot, last, nth });
        // The log can hold updates beyond the stream's final length only if the disk was restored from a copy made
        // before an earlier rollback.
        if self.log.held().get(slot) > last && !std::mem::replace(&mut self.is_tainted, true) {
            cx.warn(
                "the disk holds updates that the store has since lost; this replica installs a snapshot \
                     from another one",
            );
            cx.persist(super::disk::TAINTED, &[]);
        }
        self.wake(slot, u64::MAX);
        self.advance_retired();
        self.execute_ready(cx);
    }

    /// Returns the greatest `n` such that all updates of the first `n` retired incarnations are executed here.
    pub(super) fn executed_retirements(&self) -> u64 {
        self.value_timestamp.get(Slot::RETIRED)
    }

    /// Advances the count of retired incarnations whose updates have all been executed, and wakes its waiters.
    pub(super) fn advance_retired(&mut self) {
        while let Some(ended) = self.executed_retirements().checked_add(1).and_then(|next| self.members.ended.nth(next))
            && self.log.executed().get(ended.slot) >= ended.last
        {
            self.value_timestamp.raise(Slot::RETIRED, ended.nth);
            self.log.mark_retired(ended.nth);
            self.wake(Slot::RETIRED, ended.nth);
        }
    }

    /// Drops the vector-clock entries of retired incarnations whose updates are all executed and truncated.
    pub(super) fn prune_retired(&mut self) {
        if self.members.ended.is_empty() {
            return;
        }
        self.members.shorten();
        let retired = self.executed_retirements();
        let is_retired_here = |slot: Slot| self.members.ended.get(slot).is_some_and(|ended| ended.nth <= retired);
        let held = self.log.held().parts().map(|(slot, _)| slot);
        for slot in held.filter(|&slot| is_retired_here(slot)).collect::<SmallVec<Slot, 4>>() {
            if self.log.drop_stream(slot) {
                self.value_timestamp.set(slot, 0);
                self.stable.set(slot, 0);
            }
        }
    }

    /// Executes all ready records, including those that become ready in the process. Call this before executing or
    /// answering anything else, which could otherwise overtake its dependencies.
    pub(super) fn execute_ready(&mut self, cx: &mut Context<'_, Store<A>>) {
        while let Some((_, slot, number)) = self.ready.records.pop_first() {
            if let Some(record) = self.log.get(slot, number).map(|entry| Arc::clone(&entry.record)) {
                self.offer(cx, &record);
            }
        }
    }

    /// Resumes the parked calls whose dependencies are now executed, unless the replica is stopped for a barrier.
    pub(super) fn answer_ready(&mut self, cx: &mut Context<'_, Store<A>>) {
        while !self.is_stopped()
            && let Some(number) = self.ready.chains.pop_front()
        {
            self.resume(cx, number);
        }
    }

    /// Returns the first entry of `label` that includes an update that is neither executed here nor permanently lost.
    pub(super) fn lacks(&self, label: &Timestamp) -> Option<(Slot, u64)> {
        let lacking = shortfall(label, &self.value_timestamp)?;
        let ended = &self.members.ended;
        if ended.is_empty() {
            return Some(lacking);
        }
        let (slot, count) =
            label.parts().find(|&(slot, count)| !ended.covers_entry(&self.value_timestamp, slot, count))?;
        // Do not wait for permanently lost updates.
        Some((slot, ended.get(slot).map_or(count, |ended| count.min(ended.last))))
    }

    /// Returns whether a record is on enough disks to be executed.
    pub(super) fn is_stable(&self, cx: &Context<'_, Store<A>>, slot: Slot, number: u64) -> bool {
        let quorum = cx.config.ack.write_quorum();
        // A committed Raft entry is on the disks of a majority.
        let is_agreed = slot == Slot::FORCED && quorum <= self.members.replicas.members.len() / 2 + 1;
        quorum == 1 || is_agreed || number <= self.stable.get(slot)
    }

    /// Executes the records that, according to the timestamp table, are now on enough members' disks.
    pub(super) fn stabilize(&mut self, cx: &mut Context<'_, Store<A>>) {
        let quorum = cx.config.ack.write_quorum();
        if quorum == 1 {
            return;
        }
        let held: Vec<(Slot, u64)> = self.log.held().parts().collect();
        for (slot, own) in held.into_iter().filter(|&(slot, _)| slot != Slot::RETIRED) {
            let (before, stable) = (self.stable.get(slot), self.members.held_by(quorum, slot, own));
            if stable <= before {
                continue;
            }
            self.stable.raise(slot, stable);
            let first = before.max(self.log.collected().get(slot)).saturating_add(1);
            let fresh: Vec<_> =
                self.log.range(slot, first, stable).filter(|entry| !entry.executed).map(|e| e.record.clone()).collect();
            for record in fresh {
                self.offer(cx, &record);
                self.execute_ready(cx);
                // A call that needs no result gets its reply once the record is on enough disks, even if unexecuted.
                for deferred in self.parked.due((slot, record.number), |deferred| !deferred.wait) {
                    self.reply(cx, deferred.front, (deferred.id, true), Seen::Exactly(&record.ts()), Ok(None));
                }
            }
        }
    }
}
