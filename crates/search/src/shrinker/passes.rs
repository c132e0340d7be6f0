//! The basic passes, which are repeated until none succeeds. Each returns whether it has shrunk the best run.

use std::time::Duration;

use rumormill_core::plan::{Latency, Peers, Plan};
use rumormill_sim::Settings;
use rumormill_sim::recoveries::{is_input, is_recovery};

use super::entries::{has_command, is_command, nemeses, ready_at, weaker_variants};
use super::{MILLISECOND, NAMED_MAX, Shrinker};
use crate::lighter_plans;

impl Shrinker<'_> {
    /// Delta debugging (Zeller and Hildebrandt, TSE 2002): removes ever smaller chunks of faults and calls, along with
    /// their recoveries, starting from the end.
    pub(super) fn remove_faults(&mut self) -> bool {
        let mut has_shrunk = false;
        let mut chunk_size = removable_indices(&self.best.plan, false).len().max(1);
        while chunk_size > 0 {
            has_shrunk |= self.remove_chunks(chunk_size);
            chunk_size /= 2;
        }
        has_shrunk
    }

    /// Tries to remove each chunk of this size, from the last to the first.
    fn remove_chunks(&mut self, size: usize) -> bool {
        let with_recoveries = size == 1 && !self.is_liveness;
        let mut has_shrunk = false;
        let mut start = usize::MAX;
        while start > 0 && !self.is_exhausted() {
            let indices = removable_indices(&self.best.plan, with_recoveries);
            let end = start.min(indices.len());
            start = end.saturating_sub(size);
            has_shrunk |= self.attempt_plan(|plan| {
                for &index in indices[start..end].iter().rev() {
                    plan.faults.remove(index);
                }
            });
        }
        has_shrunk
    }

    /// Moves the best plan to ever smaller settings, such as fewer peers.
    pub(super) fn reduce_size(&mut self) -> bool {
        let mut has_shrunk = false;
        while (self.search.smaller)(&self.best).into_iter().any(|smaller| self.attempt_size(smaller)) {
            has_shrunk = true;
        }
        self.name_peers();
        has_shrunk
    }

    /// Attempts the best plan with the other settings of `smaller`.
    fn attempt_size(&mut self, smaller: Settings) -> bool {
        // Existing faults may exceed a smaller cluster's fault model, for example by wiping one of only two disks.
        let mut adaptive = Settings { peers: smaller.peers, ..self.adaptive.clone() };
        adaptive.restrict();
        if smaller.plan.is_adaptive() && nemeses(&smaller.plan).ne(nemeses(&adaptive.plan)) {
            return false;
        }
        let mut candidate = Settings { plan: self.best.plan.clone(), ..smaller };
        let with_calls_moved = self.with_calls_moved(&candidate);
        candidate.restrict();
        if self.attempt(candidate) {
            return true;
        }
        with_calls_moved.is_some_and(|candidate| self.attempt(candidate))
    }

    /// Replaces random and fractional peer selections with explicit peer numbers.
    fn name_peers(&mut self) {
        let seed = self.best.seed;
        let count = self.best.peers;
        self.attempt_plan(|plan| {
            for peers in plan.faults.iter_mut().flat_map(|timed| timed.fault.peers_mut()) {
                let numbers = peers.resolve(seed, count);
                if *peers != Peers::All && numbers.len() <= NAMED_MAX {
                    *peers = Peers::Numbers(numbers);
                }
            }
        });
    }

    /// Tries to remove churn, remove default link conditions, or make the latency constant.
    pub(super) fn simplify_network(&mut self) -> bool {
        for mut lighter in lighter_plans(&Plan { faults: Vec::new(), ..self.best.plan.clone() }) {
            // The timeouts of hosts are set for the declared latency, so even correct ones may fail with a higher one.
            if self.has_hosts()
                && let Latency::Uniform { max, .. } | Latency::Constant(max) = self.best.plan.network.latency
                && let Latency::Constant(latency) = &mut lighter.network.latency
            {
                *latency = max.min(*latency);
            }
            let is_accepted = self.attempt_plan(|plan| {
                plan.network = lighter.network;
                plan.churn = lighter.churn;
            });
            if is_accepted {
                return true;
            }
        }
        false
    }

    /// Replaces each fault with a weaker one, for as long as that keeps the failure.
    pub(super) fn weaken_faults(&mut self) -> bool {
        let mut has_shrunk = false;
        let mut index = 0;
        while index < self.best.plan.faults.len() {
            if self.weaken_fault(index) {
                has_shrunk = true;
            } else {
                index += 1;
            }
        }
        has_shrunk
    }

    fn weaken_fault(&mut self, index: usize) -> bool {
        for variant in weaker_variants(&self.best.plan.faults[index].fault, self.best.peers) {
            if self.attempt_plan(|plan| plan.faults[index].fault = variant) {
                return true;
            }
        }
        false
    }

    /// Shortens the gaps between entries, except for the settling time before a wait.
    pub(super) fn shorten_gaps(&mut self) -> bool {
        // A command needs the time that the plan has given it.
        if has_command(&self.best.plan) {
            return false;
        }
        let earliest = self.earliest_fault_time();
        let mut has_shrunk = false;
        let mut index = 0;
        while index < self.best.plan.faults.len() {
            if self.shorten_gap_before(index, earliest) {
                has_shrunk = true;
            } else {
                index += 1;
            }
        }
        has_shrunk
    }

    /// Returns the time of the adaptive plan's first fault, plus any delay with which the hosts were ready. No entry
    /// moves before that time, so that the protocol keeps its time to start up.
    fn earliest_fault_time(&self) -> Duration {
        let faults = self.adaptive.plan.faults.iter().filter(|timed| !is_input(&timed.fault));
        let first_fault = faults.map(|timed| timed.at).min().unwrap_or_default();
        let ready = ready_at(&self.best.plan).unwrap_or_default();
        let planned_ready = ready_at(&self.adaptive.plan).unwrap_or_default();
        first_fault + ready.saturating_sub(planned_ready)
    }

    /// Tries to shorten the gap before an entry to a millisecond, or else to half its length.
    fn shorten_gap_before(&mut self, index: usize, earliest: Duration) -> bool {
        let entries = &self.best.plan.faults;
        let gap_start = if index == 0 { earliest } else { entries[index - 1].at.max(earliest) };
        let gap = entries[index].at.saturating_sub(gap_start);
        if entries[index].fault.is_scaffolding() || gap < 2 * MILLISECOND {
            return false;
        }
        self.shift_earlier(index, gap - MILLISECOND) || self.shift_earlier(index, gap / 2)
    }

    /// Tries to move all entries from `index` on earlier by `shift`. The run must not get longer.
    fn shift_earlier(&mut self, index: usize, shift: Duration) -> bool {
        let before = self.checkpoint();
        let is_accepted = self.attempt_plan(|plan| {
            for timed in &mut plan.faults[index..] {
                timed.at -= shift;
            }
        });
        if self.report.virtual_time > before.report.virtual_time {
            self.restore(before);
            return false;
        }
        is_accepted
    }
}

/// Returns the indices of the entries that delta debugging may remove.
fn removable_indices(plan: &Plan, with_recoveries: bool) -> Vec<usize> {
    let mut indices = Vec::new();
    for (index, timed) in plan.faults.iter().enumerate() {
        let fault = &timed.fault;
        if !fault.is_scaffolding() && !is_command(fault) && (with_recoveries || !is_recovery(fault)) {
            indices.push(index);
        }
    }
    indices
}
