//! Checks the properties after each activation, and records a violation.

use std::borrow::Cow;

use rumormill_core::facts::Complaint;
use rumormill_core::property::{Peer, Rule, Violation, World};
use rumormill_core::trace::{Event as TraceEvent, Kind};
use rumormill_core::{Instant, PeerId, Seat};

use super::activate::Trigger;
use super::{CauseOf, Shard};
use crate::event::{Layout, Simulable};
use crate::monitor::{Cells, InvariantMonitor, checked};
use crate::recording::Recording;

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Checks the per-peer and global invariants after an activation.
    pub(crate) fn check_activation(&mut self, trigger: &Trigger<CauseOf<P, F>>) {
        let Some(mut monitor) = self.monitor.take() else { return };
        let &Trigger { time, index, cause } = trigger;
        if monitor.found_at.is_none_or(|found_at| time <= found_at)
            && let Some((property, complaint)) = self.find_violation(&mut monitor, time, index)
        {
            let number = self.first + index as u32;
            monitor.note(time, F::Recorder::id(cause), number, property, complaint);
        }
        self.monitor = Some(monitor);
    }

    /// Returns the first property that is violated after an activation of this peer, and the reason.
    fn find_violation(
        &self,
        monitor: &mut InvariantMonitor<P>,
        time: u64,
        index: usize,
    ) -> Option<(&'static str, Complaint)> {
        let time = Instant::from_nanos(time);
        let seat = Seat { peerid: self.first + index as u32, peers: self.shared.peers };
        let peer = Peer { seat, is_up: true, state: &self.cells[index].state, config: &*self.config, time };
        let activations = self.tally.events;
        let is_due = activations >= monitor.from && activations.is_multiple_of(monitor.every);
        let cells = Cells(&self.cells);
        let world = World::new(time, self.shared.seed, &*self.config, &cells);
        let mut current = "";
        let result = checked(|| {
            for property in &monitor.properties {
                current = property.name;
                match &property.rule {
                    Rule::Each(check) => check(&peer)?,
                    Rule::Reported(complaint) => complaint(&peer).map_or(Ok(()), Err)?,
                    Rule::Always(check) if is_due => check(&world)?,
                    _ => {}
                }
            }
            monitor.invariants.iter_mut().try_for_each(|(name, invariant)| {
                current = name;
                invariant.check(&peer, &world).map_err(Complaint::parse)
            })
        });
        if let Err(complaint) = result {
            return Some((current, complaint));
        }
        if is_due {
            monitor.last_held_at = activations;
        }
        None
    }

    /// Takes the trace events and violations since the last call.
    pub(crate) fn take_record(&mut self) -> Vec<TraceEvent> {
        let mut record = self.recorder.take();
        if let Some(monitor) = &mut self.monitor {
            record.append(&mut monitor.take());
        }
        record
    }

    /// Checks the trace events of all shards. Called only on the first shard. The trace keeps only the earliest
    /// violation, timestamped 1 ns after the event that exposed it so that it sorts after that event.
    pub(crate) fn read(&mut self, record: &mut Vec<TraceEvent>) {
        let Some(monitor) = &mut self.monitor else { return };
        record.sort_by_key(|event| (event.time, event.id));
        let violation = if monitor.violations.is_empty() { monitor.first(record) } else { None };
        record.retain(|event| event.kind != Kind::Violated);
        monitor.read_to = record.last().map_or(monitor.read_to, |event| event.time.max(monitor.read_to));
        if let Some(violation) = violation {
            monitor.violations.push(violation.clone());
            record.append(&mut self.record_violation(violation.time.as_nanos() + 1, &violation));
        }
    }

    /// Records a violation and returns its trace event.
    pub(crate) fn record_violation(&mut self, time: u64, violation: &Violation) -> Vec<TraceEvent> {
        self.recorder.write(time, 0, Kind::Violated, CauseOf::<P, F>::default(), |event| {
            event.other = (violation.peer > 0).then(|| PeerId(violation.peer.into()));
            event.cause = violation.event;
            event.name = Cow::Owned(violation.property.clone());
            event.text.clone_from(&violation.text);
        });
        self.recorder.take()
    }
}
