//! Advances a run to just after a given event.

use rumormill_core::Outcome;
use rumormill_core::trace::EventId;

use super::Engine;
use super::scheduler::Step;
use crate::event::{Layout, Simulable};
use crate::recording::Recording;
use crate::shard::probe::Probe;

impl<P: Simulable, F: Layout<P>> Engine<P, F> {
    /// Advances to just after `event`, but not beyond `until`, and returns whether it occurred. The other shards
    /// process all their events up to and including that event's time.
    pub(super) fn advance_to_event(&mut self, event: EventId, until: u64) -> bool {
        let owner = if event.peerid() == 0 { 0 } else { self.locate(event.peerid()).0 };
        self.set_sought_event(Some(event));
        loop {
            let statuses: Vec<_> = self.shards.iter().map(|shard| shard.shard_status()).collect();
            let step = self.scheduler.step(&statuses, until);
            let (Step::Window { end, time_max } | Step::Part { end, time_max }) = step else { return false };
            self.shards[owner].run(end, time_max);
            let found_at = self.shards[owner].recorder.found().map(|event| event.time.as_nanos());
            let time_max = found_at.map_or(time_max, |time| time.min(time_max));
            let others = self.shards.iter_mut().enumerate().filter(|(index, _)| *index != owner);
            others.for_each(|(_, shard)| {
                shard.recorder.seek(None);
                shard.run(end, time_max);
            });
            self.deliver_outgoing();
            if let Some(time) = found_at {
                self.scheduler.stopped(end, time);
                return true;
            }
            if matches!(step, Step::Part { .. }) {
                return false;
            }
        }
    }

    /// Runs about `activations` more activations (at least one window), up to `until`. Returns the outcome, if any.
    pub(super) fn advance_activations(&mut self, until: u64, activations: u64) -> Option<Outcome> {
        self.set_sought_event(None);
        let enough = self.tally().events.saturating_add(activations);
        loop {
            let statuses: Vec<_> = self.shards.iter().map(|shard| shard.shard_status()).collect();
            let step = self.scheduler.step(&statuses, until);
            let (Step::Window { end, time_max } | Step::Part { end, time_max }) = step else { break };
            self.shards.iter_mut().for_each(|shard| shard.run(end, time_max));
            self.deliver_outgoing();
            if matches!(step, Step::Part { .. }) || self.tally().events >= enough {
                break;
            }
        }
        self.scheduler.ended
    }

    pub(super) fn set_sought_event(&mut self, event: Option<EventId>) {
        for shard in &mut self.shards {
            shard.recorder.seek(event);
            if let Some(probe) = &mut shard.probe {
                probe.message = None;
                if probe.after.take().is_some() {
                    probe.before = None;
                }
            }
        }
    }

    /// Installs probes that capture this peer's state and the message of the event that a seek stops at.
    pub(super) fn install_probe(&mut self, peerid: u32, clone: fn(&P) -> P) {
        let watched = (1..=self.settings.peers).contains(&peerid).then(|| self.locate(peerid));
        for (number, shard) in self.shards.iter_mut().enumerate() {
            shard.recorder.seek(None);
            let index = watched.filter(|(shard, _)| *shard == number).map(|(_, index)| index);
            shard.probe = Some(Box::new(Probe { index, clone, before: None, after: None, message: None }));
        }
    }
}
