//! Keeps the messages that a director has turned into ghosts, until it decides when they arrive.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::plan::{Fault, Intercept};
use rumormill_core::time::nanos;

use super::Shard;
use crate::event::{EventOf, Layout, Simulable};
use crate::faults::ScheduledFault;
use crate::steering::GhostCommand;

/// A delay or duplication whose length is not decided yet.
#[derive(Clone)]
pub(super) struct Ghost<E> {
    id: u64,
    /// The timeline index of its fault.
    rule: u32,
    /// The message and its original time of arrival, once the fault has affected one.
    message: Option<(u64, E)>,
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    pub(super) fn apply_ghost_command(&mut self, command: GhostCommand) {
        let (seed, peers) = (self.shared.seed, self.shared.peers);
        match command {
            GhostCommand::Capture { id, at, fault } => {
                self.ghosts.push(Ghost { id, rule: self.timeline.len() as u32, message: None });
                self.add_fault(Arc::new(ScheduledFault::new(at, fault, seed, peers)));
            }
            GhostCommand::Release { id, time } => {
                let Some(place) = self.ghosts.iter().position(|ghost| ghost.id == id) else { return };
                let Ghost { rule, message, .. } = self.ghosts.swap_remove(place);
                let scheduled = &mut self.timeline[rule as usize];
                let mut fault = scheduled.fault.clone();
                if let Fault::Intercept { action: Intercept::DelayNext(by) | Intercept::DuplicateNext(by), .. } =
                    &mut fault
                {
                    // Another fault may have taken the intended message. This one then barely affects the next.
                    *by = Duration::from_nanos(message.as_ref().map_or(1_000, |(arrived, _)| time - arrived));
                }
                *scheduled = Arc::new(ScheduledFault::new(scheduled.at, fault, seed, peers));
                message.into_iter().for_each(|(_, event)| self.calendar.push(time, event));
            }
        }
    }

    /// Schedules a message that the fault at the timeline index `rule` delays or duplicates.
    pub(super) fn deliver_later(&mut self, rule: u32, time: u64, delay: Duration, event: EventOf<P, F>) {
        match self.ghosts.iter_mut().find(|ghost| ghost.rule == rule) {
            Some(ghost) => ghost.message = Some((time, event)),
            None => self.calendar.push(time + nanos(delay), event),
        }
    }
}
