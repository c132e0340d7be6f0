//! Low watermarks of the replica and of the store, state compaction, and log truncation.

use std::time::Duration;

use rumormill_core::time::nanos;
use rumormill_core::{Context, PeerId};
use serde::Serialize;

use super::timestamp_table::Members;
use super::{Replica, disk};
use crate::{Application, InjectedBug, Store, Timestamp};

/// Number of steps in which the low watermark advances per deduplication window δ. Each step costs a disk write.
const STEPS: u32 = 16;

/// Low watermarks: the times before which no more updates will arrive.
///
/// A replica accepts a call until δ after the call's time. At local time T it therefore rejects calls older than T − δ,
/// and gossips that low watermark with its replica timestamp. A replica that has executed everything in that timestamp
/// has executed all of the sender's updates before the watermark. The minimum over all members is the store's low
/// watermark: no older update will be executed here. Clock skew does not affect this.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct LowWatermarks {
    /// This replica accepts no update before this time.
    own: u64,
    /// The highest past value of `own` such that all earlier updates accepted by this replica have been executed.
    #[serde(rename = "settled")]
    own_executed: u64,
    /// The pending next value of `own_executed`, and the updates that must be executed before it takes effect.
    next: Option<(u64, Timestamp)>,
    /// The store's low watermark: no earlier update will be executed here.
    store: u64,
}

impl LowWatermarks {
    /// Returns the time before which this replica accepts no updates.
    pub(super) fn own(&self) -> u64 {
        self.own
    }

    /// Returns the time before which no more updates will be executed here.
    pub(super) fn store(&self) -> u64 {
        self.store
    }

    /// Restores the watermarks of an earlier incarnation of this replica.
    pub(super) fn restored(own: u64, store: u64) -> Self {
        Self { own: own.max(store), store, ..Self::default() }
    }

    /// Adopts a snapshot's low watermark, below which the snapshot's updates have been compacted.
    pub(super) fn adopt(&mut self, store: u64) {
        self.store = self.store.max(store);
        self.own = self.own.max(store);
        (self.own_executed, self.next) = (0, None);
    }
}

/// Raises `low_watermark` to the reported time if the reported updates are executed. Otherwise the report is kept in
/// `next` until they are.
fn advance(
    low_watermark: &mut u64,
    next: &mut Option<(u64, Timestamp)>,
    reported: Option<(u64, &Timestamp)>,
    covers: impl Fn(&Timestamp) -> bool,
) {
    if let Some((time, needs)) = next
        && covers(needs)
    {
        *low_watermark = (*low_watermark).max(*time);
        *next = None;
    }
    let Some((time, needs)) = reported.filter(|(time, _)| time > low_watermark) else { return };
    if covers(needs) {
        *low_watermark = time;
        *next = None;
    } else if next.is_none() {
        *next = Some((time, needs.clone()));
    }
}

impl<A: Application> Replica<A> {
    /// Handles a member's low watermark and the replica timestamp that came with it.
    pub(super) fn on_low_watermark(&mut self, from: PeerId, low_watermark: u64, holds: &Timestamp) {
        let executed = self.log.executed();
        let Members { ended, rows, .. } = &mut self.members;
        if let Some(row) = rows.get_mut(&from) {
            let covers = |needs: &Timestamp| ended.covers(executed, needs);
            advance(&mut row.low_watermark, &mut row.next_low_watermark, Some((low_watermark, holds)), covers);
        }
    }

    /// Raises this replica's low watermark towards `now - δ`, if it would advance by more than `δ / STEPS`.
    pub(super) fn raise_low_watermark(&mut self, cx: &mut Context<'_, Store<A>>) {
        // Injected bug: calls are forgotten almost at once.
        let short = cx.config.flaw == Some(InjectedBug::DeltaTooShort);
        let delta = if short { Duration::ZERO } else { cx.config.delta };
        let low_watermark =
            cx.now.as_nanos().saturating_sub(nanos(delta)).min(self.low_watermark_limit.unwrap_or(u64::MAX));
        if low_watermark > self.low_watermarks.own.saturating_add(nanos(delta / STEPS)) {
            self.low_watermarks.own = low_watermark;
            cx.persist(disk::LOW_WATERMARK, &low_watermark.to_be_bytes());
        }
    }

    /// Compacts the state that was kept only in case an update older than the low watermark arrived.
    pub(super) fn compact_state(&mut self) {
        let executed = self.log.executed();
        let LowWatermarks { own, own_executed, next, store } = &mut self.low_watermarks;
        let ended = &self.members.ended;
        let covers = |needs: &Timestamp| ended.covers(executed, needs);
        advance(own_executed, next, Some((*own, self.log.held())), covers);
        for row in self.members.rows.values_mut() {
            advance(&mut row.low_watermark, &mut row.next_low_watermark, None, covers);
        }
        *store = (*store).max(self.members.low_watermark(*own_executed));
        debug_assert!(*store <= *own, "the store's low watermark never exceeds this replica's");
        self.calls.compact(*store);
        self.value.compact(*store, &mut self.changed);
    }

    /// Truncates the records that are executed here and held by all members.
    pub(super) fn collect(&mut self) {
        let (members, disk) = (&self.members, &mut self.disk);
        self.log.collect(|slot| members.known(slot), |entry| disk.collected(entry.batch));
        self.prune_retired();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Slot;

    #[test]
    fn low_watermark_advances_only_after_older_updates_execute() {
        let clock = |count| -> Timestamp { [(Slot::FORCED, count)].into_iter().collect() };
        let (mut low_watermark, mut next) = (0, None);
        advance(&mut low_watermark, &mut next, Some((10, &clock(5))), |needs| clock(4).covers(needs));
        assert_eq!(low_watermark, 0, "an update older than 10 may still be in flight");
        advance(&mut low_watermark, &mut next, Some((20, &clock(9))), |needs| clock(4).covers(needs));
        advance(&mut low_watermark, &mut next, None, |needs| clock(5).covers(needs));
        assert_eq!(low_watermark, 10, "a later pending watermark does not displace the earlier one");
        advance(&mut low_watermark, &mut next, Some((20, &clock(9))), |needs| clock(9).covers(needs));
        assert_eq!((low_watermark, next.is_none()), (20, true));
        advance(&mut low_watermark, &mut next, Some((15, &clock(1))), |needs| clock(9).covers(needs));
        assert_eq!(low_watermark, 20, "an old message does no harm");
    }
}
