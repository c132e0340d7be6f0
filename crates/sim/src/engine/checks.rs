//! Installs the invariant monitors and runs the final property checks of a run.

use rumormill_core::facts::Complaint;
use rumormill_core::property::{Peers, Violation, World};
use rumormill_core::trace::Event as TraceEvent;
use rumormill_core::{Instant, Outcome, Protocol};

use super::Engine;
use crate::event::{Layout, Simulable};
use crate::monitor::{Checks, InvariantMonitor};
use crate::peers::UP;
use crate::recording::{Kinds, Recording};
use crate::shard::Shard;

impl<P: Simulable, F: Layout<P>> Engine<P, F> {
    pub(crate) fn install_monitors(&mut self, checks: &Checks<P>) {
        let peers = self.settings.peers;
        for shard in &mut self.shards {
            shard.monitor = Some(Box::new(InvariantMonitor::new(checks, peers, shard.is_first())));
            shard.catches_panics = true;
        }
    }

    /// Switches the recorders to building only the trace events that a property reads.
    pub(crate) fn build_checked_events_only(&mut self) {
        let kinds = self.shards[0].monitor.as_ref().map_or(Kinds::NONE, |monitor| monitor.kinds());
        self.shards.iter_mut().for_each(|shard| shard.recorder.build_only(kinds));
    }

    /// Whether the run would pass if its plan ended now.
    pub fn could_pass_now(&self) -> bool {
        let shard = &self.shards[0];
        let all_peers = AllPeers(&self.shards);
        let world =
            World::new(Instant::from_nanos(self.scheduler.now()), self.settings.seed, &*shard.config, &all_peers);
        let meets_targets =
            self.settings.stop == crate::StopRule::TimeLimit || shard.tally.done == shard.tally.expected;
        meets_targets && shard.monitor.as_ref().is_none_or(|monitor| monitor.could_pass(&world))
    }

    pub(super) fn violations(&self) -> Vec<Violation> {
        self.shards[0].monitor.as_ref().map(|monitor| monitor.violations.clone()).unwrap_or_default()
    }

    pub(super) fn complaint_of(&self, violation: &Violation) -> Complaint {
        let mut monitors = self.shards.iter().filter_map(|shard| shard.monitor.as_ref());
        monitors.find_map(|monitor| monitor.complaint_of(violation)).expect("some shard has found it").clone()
    }

    /// Returns the violations that the run would have if it ended now, or `None` if a monitor cannot be copied.
    pub(crate) fn violations_if_ended(&self) -> Option<Vec<Violation>> {
        if self.scheduler.ended.is_some() {
            return Some(self.violations());
        }
        let mut monitor = self.shards[0].monitor.as_ref()?.fork()?;
        let time = Instant::from_nanos(self.scheduler.now());
        monitor.check_end(&World::new(time, self.settings.seed, &*self.shards[0].config, &AllPeers(&self.shards)));
        Some(monitor.violations)
    }

    /// Runs the final property checks. A violation overrides the outcome `Completed` or `TimeLimit`.
    pub fn check_end(&mut self, sink: &mut dyn FnMut(&TraceEvent)) {
        let Some(mut monitor) = self.shards[0].monitor.take() else { return };
        let known = monitor.violations.len();
        if let Some(Outcome::Completed | Outcome::TimeLimit) = self.scheduler.ended {
            let time = Instant::from_nanos(self.scheduler.ended_at.unwrap_or_else(|| self.scheduler.now()));
            let all_peers = AllPeers(&self.shards);
            monitor.check_end(&World::new(time, self.settings.seed, &*self.shards[0].config, &all_peers));
            if !monitor.violations.is_empty() {
                self.scheduler.ended = Some(Outcome::Violated);
                let at = monitor.end_of_trace(time);
                for violation in &monitor.violations[known..] {
                    self.shards[0].record_violation(at, violation).iter().for_each(&mut *sink);
                }
            }
        }
        self.shards[0].monitor = Some(monitor);
    }
}

/// The peers of all shards.
struct AllPeers<'a, P: Protocol, F: Layout<P>>(&'a [Shard<P, F>]);

impl<P: Simulable, F: Layout<P>> Peers<P> for AllPeers<'_, P, F> {
    fn count(&self) -> u32 {
        self.0[0].shared.peers
    }

    fn peer(&self, peerid: u32) -> (&P, bool) {
        let (shard, index) = ((peerid - 1) / self.0[0].shared.per_shard, (peerid - 1) % self.0[0].shared.per_shard);
        let cell = &self.0[shard as usize].cells[index as usize];
        (&cell.state, cell.meta.is(UP))
    }
}
