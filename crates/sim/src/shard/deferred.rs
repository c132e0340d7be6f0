//! Keeps the messages that a director has deferred, until the director decides when they arrive.

use std::sync::Arc;
use std::time::Duration;

use rumormill_core::plan::{Fault, Intercept};
use rumormill_core::time::nanos;

use super::Shard;
use crate::event::{EventOf, Layout, Simulable};
use crate::faults::ScheduledFault;
use crate::steering::Deferral;

/// The final delay of a fault that has affected no message, in nanoseconds. Another fault may have taken the intended
/// message, and this delay then barely affects the next one.
const NEGLIGIBLE_DELAY: u64 = 1_000;

/// A delay or duplication whose length is not decided yet.
#[derive(Clone)]
pub(super) struct OpenDelay<E> {
    id: u64,
    /// The timeline index of the fault.
    rule: u32,
    /// The message, once the fault has affected one.
    message: Option<KeptMessage<E>>,
}

#[derive(Clone)]
struct KeptMessage<E> {
    /// The time at which the message would have arrived.
    arrived: u64,
    event: E,
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    pub(super) fn apply_deferral(&mut self, deferral: Deferral) {
        match deferral {
            Deferral::Capture { id, at, fault } => {
                self.open_delays.push(OpenDelay { id, rule: self.timeline.len() as u32, message: None });
                self.add_fault(Arc::new(ScheduledFault::new(at, fault, self.shared.seed, self.shared.peers)));
            }
            Deferral::Release { id, time } => self.release_deferred(id, time),
        }
    }

    /// Delivers a kept message at `time`, and writes the delay that it has really had into its fault.
    fn release_deferred(&mut self, id: u64, time: u64) {
        let Some(index) = self.open_delays.iter().position(|open| open.id == id) else { return };
        let OpenDelay { rule, message, .. } = self.open_delays.swap_remove(index);
        let scheduled = &mut self.timeline[rule as usize];
        let mut fault = scheduled.fault.clone();
        if let Fault::Intercept { action: Intercept::DelayNext(by) | Intercept::DuplicateNext(by), .. } = &mut fault {
            *by = Duration::from_nanos(message.as_ref().map_or(NEGLIGIBLE_DELAY, |message| time - message.arrived));
        }
        *scheduled = Arc::new(ScheduledFault::new(scheduled.at, fault, self.shared.seed, self.shared.peers));
        if let Some(message) = message {
            self.calendar.push(time, message.event);
        }
    }

    /// Schedules a message that the fault at the timeline index `rule` delays or duplicates, or keeps the message if
    /// that delay is still open.
    pub(super) fn deliver_later(&mut self, rule: u32, time: u64, delay: Duration, event: EventOf<P, F>) {
        match self.open_delays.iter_mut().find(|open| open.rule == rule) {
            Some(open) => open.message = Some(KeptMessage { arrived: time, event }),
            None => self.calendar.push(time + nanos(delay), event),
        }
    }
}
