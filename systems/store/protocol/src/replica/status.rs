//! A replica's status, progress and metrics.

use std::mem;

use rumormill_core::{Context, PeerId, Seat};
use serde::Serialize;

use super::Replica;
use crate::{Application, Role, Service, Slot, Status, Store, Timestamp, numbers};

/// Counters since the replica booted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct Counts {
    /// Updates accepted from front ends.
    pub(super) taken: u64,
    pub(super) executed: u64,
    pub(super) queries: u64,
    pub(super) gossip_sent: u64,
    pub(super) gossip_received: u64,
}

/// The last reported metrics, so that only changes are reported.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Measured {
    held: Timestamp,
    value: Timestamp,
    log: Option<usize>,
    calls: Option<usize>,
    /// Whether the replica was last reported as a non-member.
    outside: bool,
    /// Number of metric reports since the last gossip round.
    #[serde(rename = "told")]
    reports: u32,
    /// The last reported replication progress, as (fully replicated, total) update counts.
    spread: Option<(u64, u64)>,
}

/// Maximum number of metric changes per gossip round that are traced as they happen. Further changes wait for the next
/// round, so an idle store is traced exactly and a busy one does not flood its trace.
const MAX_REPORTS_PER_ROUND: u32 = 16;

/// The name of the progress target, which counts the updates that are executed here and held by all members.
const TARGET: &str = "spread";

/// Formats a vector-clock key with the replica's user-facing number, or with its peer ID if it has no number.
fn by_number<A: Application>(cx: &Context<'_, Store<A>>, seat: Seat, slot: Slot) -> String {
    let index = numbers(cx, seat, u32::MAX).iter().position(|&peer| peer == slot.replica);
    match index {
        Some(index) if slot != Slot::FORCED => format!("{:?}", Slot { replica: PeerId(index as u64 + 1), ..slot }),
        _ => format!("{slot:?}"),
    }
}

/// Returns a timestamp's per-stream update counts, omitting the `Slot::RETIRED` entry.
fn counted(timestamp: &Timestamp) -> impl Iterator<Item = (Slot, u64)> {
    timestamp.parts().filter(|&(slot, _)| slot != Slot::RETIRED)
}

impl<A: Application> Replica<A> {
    /// Returns the status, including whether the lease has expired.
    pub(super) fn status_now(&self, cx: &Context<'_, Store<A>>) -> Status {
        Status { out_of_touch: self.is_lease_expired(cx), ..self.status() }
    }

    /// Returns the part of the status that does not depend on the time.
    pub(super) fn status(&self) -> Status {
        Status {
            role: Role::Replica,
            replica_timestamp: counted(self.log.held()).collect(),
            value_timestamp: counted(&self.value_timestamp).collect(),
            log: self.log.len() as u64,
            calls: self.calls.len() as u64,
            waiting: (self.parked.len() + self.delayed()) as u64,
            gossip_sent: self.counts.gossip_sent,
            gossip_received: self.counts.gossip_received,
            executed: self.counts.executed,
            queries: self.counts.queries,
            service: self.service,
            members: self.members.replicas.members.clone(),
            version: self.members.replicas.version,
            fenced: self.is_fenced() || !self.unconfirmed.is_empty(),
            out_of_touch: false,
            stopped: self.is_stopped(),
            primary: self.consensus.primary(),
        }
    }

    /// Reports progress toward `TARGET`, which lets a run end once all replicas hold all updates.
    pub(super) fn report(&mut self, cx: &mut Context<'_, Store<A>>) {
        let held: u64 = counted(self.log.held()).map(|(_, count)| count).sum();
        let catches_up = u64::from(self.recovery.is_some() && self.is_member());
        let spread = (held - self.log.len() as u64, held + catches_up);
        if self.measured.spread.replace(spread) != Some(spread) {
            cx.progress(TARGET, spread.0, spread.1);
        }
    }

    /// Traces any changed metrics, unless `MAX_REPORTS_PER_ROUND` reports were already made in this gossip round.
    pub(super) fn measure_change(&mut self, cx: &mut Context<'_, Store<A>>) {
        if self.measured.reports < MAX_REPORTS_PER_ROUND && self.measure(cx) {
            self.measured.reports += 1;
        }
    }

    /// Traces a change of the service state.
    pub(super) fn measure_service(&self, cx: &mut Context<'_, Store<A>>, next: Service) {
        let gauges =
            [("offline", Service::Offline), ("overloaded", Service::Overloaded), ("isolated", Service::Isolated)];
        for (name, state) in gauges {
            if (self.service == state) != (next == state) {
                cx.measure(name, u64::from(next == state));
            }
        }
    }

    /// Called once per gossip round: records any changed metrics and resets the per-round report count.
    pub(super) fn measure_round(&mut self, cx: &mut Context<'_, Store<A>>) {
        self.measure(cx);
        self.measured.reports = 0;
    }

    /// Traces changed metrics and returns whether there were any.
    fn measure(&mut self, cx: &mut Context<'_, Store<A>>) -> bool {
        let held: Timestamp = counted(self.log.held()).collect();
        let value: Timestamp = counted(&self.value_timestamp).collect();
        let mut is_new = false;
        let outside = !self.is_member();
        let measured = &mut self.measured;
        if mem::replace(&mut measured.outside, outside) != outside {
            cx.measure("member", u64::from(!outside));
            is_new = true;
        }
        for (name, reported, now) in
            [("replica timestamp", &mut measured.held, &held), ("value timestamp", &mut measured.value, &value)]
        {
            // A retired stream no longer has a vector-clock entry, so report its count as 0.
            let gone = reported.parts().filter(|&(slot, _)| now.get(slot) == 0).map(|(slot, _)| (slot, 0));
            for (slot, count) in now.parts().filter(|&(slot, count)| reported.get(slot) != count).chain(gone) {
                cx.measure(&format!("{name} {}", by_number(cx, self.seat, slot)), count);
                is_new = true;
            }
            reported.clone_from(now);
        }
        for (name, reported, now) in
            [("log", &mut measured.log, self.log.len()), ("calls", &mut measured.calls, self.calls.len())]
        {
            if reported.replace(now) != Some(now) {
                cx.measure(name, now as u64);
                is_new = true;
            }
        }
        is_new
    }
}
