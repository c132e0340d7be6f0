//! Ends a run whose protocol panics, keeps virtual time from advancing, or sends messages without bound.
//!
//! The run ends after the current window. Meanwhile the peer is crashed, or its new timers or messages are discarded.

use rumormill_core::facts::{Complaint, Symptom};

use super::activate::Trigger;
use super::{CauseOf, Shard};
use crate::event::{Layout, Simulable};
use crate::limits::{PENDING_EVENTS, PENDING_EVENTS_PER_PEER, SHORT_TIMERS_PER_MILLISECOND};
use crate::recording::{Recording, text_of};

const NO_STORM: &str = "no_storm";

/// Timers shorter than this many nanoseconds count towards the livelock limit.
pub(super) const SHORT_TIMER: u64 = 1_000;

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Crashes a peer whose handler panicked, and discards the handler's effects.
    #[cold]
    pub(super) fn panicked(&mut self, trigger: &Trigger<CauseOf<P, F>>, complaint: Complaint) {
        self.notify_activation(trigger, true);
        self.effects.clear();
        self.crash(trigger.time, trigger.index, &complaint.to_string());
        self.abort(trigger, "no_panic", || complaint);
    }

    /// Counts a short timer, and returns whether the peer has set too many.
    pub(super) fn is_livelocked(&mut self, trigger: &Trigger<CauseOf<P, F>>, timer: &P::Timer) -> bool {
        let now = trigger.time / 1_000_000;
        if std::mem::replace(&mut self.short_timers_at, now) != now {
            self.short_timers.clear();
        }
        let count = self.short_timers.entry(trigger.index as u64).or_default();
        *count += 1;
        let is_livelocked = *count > SHORT_TIMERS_PER_MILLISECOND;
        if is_livelocked {
            self.abort(trigger, "no_livelock", || {
                let (limit, timer) = (SHORT_TIMERS_PER_MILLISECOND, text_of(timer));
                Complaint::failure(format!(
                    "it set more than {limit} timers with almost no delay, the last being {timer}; give that a delay"
                ))
            });
        }
        is_livelocked
    }

    /// Returns whether a checked run has had too many events, or has too many pending, to add a message or a timer.
    #[inline]
    pub(super) fn is_flooded(&mut self, trigger: &Trigger<CauseOf<P, F>>, last: &dyn std::fmt::Debug) -> bool {
        if !F::Recorder::ON || self.monitor.is_none() {
            return false;
        }
        if self.tally.events > self.event_limit {
            let limit = self.event_limit;
            self.abort(trigger, NO_STORM, || {
                let text = format!(
                    "the run has had more than {limit} events, and it adds {}; does each cause another?",
                    text_of(last)
                );
                Complaint::Failed(Symptom::EventLimit, text)
            });
            return true;
        }
        let limit = PENDING_EVENTS.max(PENDING_EVENTS_PER_PEER * u64::from(self.shared.peers));
        let pending = self.calendar.len() + self.outgoing.iter().map(Vec::len).sum::<usize>();
        let is_flooded = pending as u64 >= limit;
        if is_flooded {
            self.abort(trigger, NO_STORM, || {
                Complaint::failure(format!(
                    "{limit} messages and timers are pending, and it adds {}; does each cause several more?",
                    text_of(last)
                ))
            });
        }
        is_flooded
    }

    /// Ends the run: with a violation of the built-in `property` if the run is checked, and as failed otherwise.
    #[cold]
    fn abort(&mut self, trigger: &Trigger<CauseOf<P, F>>, property: &'static str, why: impl FnOnce() -> Complaint) {
        let peer = self.first + trigger.index as u32;
        match &mut self.monitor {
            Some(monitor) if monitor.has_found() => {}
            Some(monitor) => monitor.note(trigger.time, F::Recorder::id(trigger.cause), peer, property, why()),
            None => _ = self.failure.get_or_insert_with(|| why().blaming(format_args!("peer {peer}:"))),
        }
    }
}
