//! One-shot and periodic time events. There is no clock: the caller supplies the current time.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::Instant;
use serde::{Deserialize, Serialize};

use crate::Event;
use crate::context::{Full, QUEUE_MAX};

/// A handle for canceling a timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TimerId(pub(crate) u64);

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Timer<P> {
    pub(crate) event: Event<P>,
    /// The period, or `None` for a one-shot timer.
    pub(crate) every: Option<Duration>,
}

impl<P> Timer<P> {
    /// Creates a timer. A zero period is rounded up to 1 ns, or the timer would fire forever at the same instant.
    pub(crate) fn new(event: Event<P>, every: Option<Duration>) -> Self {
        Self { event, every: every.map(|every| every.max(Duration::from_nanos(1))) }
    }
}

/// A machine's timers, ordered by due time.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Timers<P> {
    pub(crate) now: Instant,
    pub(crate) last: u64,
    #[serde(skip)]
    pub(crate) ahead: BTreeMap<(Instant, TimerId), Timer<P>>,
}

impl<P> Timers<P> {
    pub(crate) const fn new(now: Instant) -> Self {
        Self { now, last: 0, ahead: BTreeMap::new() }
    }

    /// Starts a timer that fires after `first`, and then periodically if `every` is set.
    pub(crate) fn add(&mut self, first: Duration, every: Option<Duration>, event: Event<P>) -> Result<TimerId, Full> {
        if self.ahead.len() >= QUEUE_MAX {
            return Err(Full);
        }
        self.last = self.last.wrapping_add(1);
        let id = TimerId(self.last);
        self.ahead.insert((self.now + first, id), Timer::new(event, every));
        Ok(id)
    }

    /// Cancels all matching timers, and returns how many there were.
    pub(crate) fn end(&mut self, which: impl Fn(TimerId, &Event<P>) -> bool) -> usize {
        let before = self.ahead.len();
        self.ahead.retain(|(_, id), timer| !which(*id, &timer.event));
        before - self.ahead.len()
    }

    pub(crate) fn due(&self) -> Option<Instant> {
        self.ahead.keys().next().map(|(due, _)| *due)
    }
}

impl<P: Clone> Timers<P> {
    /// Fires the next timer that is due by `until`, and advances the clock to its due time.
    pub(crate) fn next(&mut self, until: Instant) -> Option<Event<P>> {
        let first = self.ahead.first_entry().filter(|first| first.key().0 <= until)?;
        let ((due, id), timer) = first.remove_entry();
        self.now = self.now.max(due);
        // Stop repeating when the next due time would overflow.
        if let Some(every) = timer.every.filter(|every| due + *every > due) {
            self.ahead.insert((due + every, id), timer.clone());
        }
        Some(timer.event)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_shot_and_periodic_timers_fire_in_order() {
        let (second, mut timers) = (Duration::from_secs(1), Timers::<()>::new(Instant::ZERO));
        timers.add(second * 3, None, "ONCE".into()).unwrap();
        let often = timers.add(second, Some(second * 2), "OFTEN".into()).unwrap();
        timers.add(second * 3, None, "AFTER".into()).unwrap();
        let mut come = Vec::new();
        while let Some(event) = timers.next(Instant::ZERO + second * 5) {
            come.push((timers.now.as_secs_f64() as u64, event.signal));
        }
        // Timers that are due together fire in the order in which they were started.
        let order = [(1, "OFTEN"), (3, "ONCE"), (3, "OFTEN"), (3, "AFTER"), (5, "OFTEN")];
        assert_eq!(come, order.map(|(at, signal)| (at, signal.into())));
        assert_eq!((timers.end(|id, _| id == often), timers.due()), (1, None));
    }

    #[test]
    fn the_number_of_timers_is_bounded() {
        let mut timers = Timers::<()>::new(Instant::ZERO);
        let added = (0..2 * QUEUE_MAX).filter(|_| timers.add(Duration::ZERO, None, "X".into()).is_ok()).count();
        assert_eq!((added, timers.end(|_, event| event.signal == "X")), (QUEUE_MAX, QUEUE_MAX));
    }
}
