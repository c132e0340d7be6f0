//! Lets a thread read the clocks without a call, for as long as the scheduler would have let it go on anyway.
//!
//! The draws that would follow each reading are made in advance. So threads still switch at readings, and timers still fire.

use rumormill_core::behaviour::Behaviour;

use super::CALL_CPU_TIME;
use crate::linux::prelude::*;
use crate::linux::{CLOCK_READ_MAX, Call, ClockPage, Completion, Step};

/// The most draws that are made in advance.
const DRAWS_MAX: u64 = 32;

/// Servers read the clock more often than they do anything else, so at most one reading in five ends a turn.
const STICKINESS_MIN: f64 = 0.8;

/// By how many nanoseconds readings may delay a timer. This is Linux's default: see `PR_SET_TIMERSLACK`.
const SLACK: u64 = 50_000;

/// The most time that readings of the cycle counter take in one step. They move the page's clocks too.
const COUNTER_TIME_MAX: u64 = crate::SECOND;

pub(super) const READINGS: [i64; 3] = [libc::SYS_clock_gettime, libc::SYS_gettimeofday, libc::SYS_time];

impl Kernel {
    /// Returns how many readings need no call, and whether the next one ends the thread's turn.
    fn draw_readings(&mut self) -> (u64, bool) {
        let scheduler = &mut self.scheduler;
        let before_review = scheduler.next_review.saturating_sub(self.clocks.monotonic) / CLOCK_READ_MAX;
        let limit = (before_review + SLACK / CLOCK_READ_MAX).min(scheduler.steps_left.into());
        // A test's own code has switch points, or Python's lock, so a switch at a reading would add nothing.
        if scheduler.jitter.is_some() || self.threads.values().filter(|thread| thread.can_run()).nth(1).is_none() {
            return (limit, false);
        }
        let limit = limit.min(DRAWS_MAX);
        let switch = (0..limit).find(|_| !scheduler.rng.chance(scheduler.stickiness.max(STICKINESS_MIN)));
        (switch.unwrap_or(limit), switch.is_some())
    }
}

impl Context<'_> {
    /// Whether this call reads a clock, and the host is about to stand still for being busy. A loop that calibrates the
    /// cycle counter would otherwise pair a time from before that pause with a count from after it.
    pub(super) fn would_be_stale(&self, call: Call) -> bool {
        self.kernel.scheduler.steps_left == 0 && READINGS.contains(&call.0) && self.kernel.has(Behaviour::FreshReadings)
    }

    pub(super) fn resume_with_clocks(&mut self, completion: Completion) -> Step {
        let Some(page) = self.guest.clock_page().filter(|_| self.kernel.has(Behaviour::ClockPage)) else {
            return self.guest.resume(self.tid, completion);
        };
        let (granted, ends_turn) = self.kernel.draw_readings();
        let [realtime, monotonic] = self.kernel.shown_clocks();
        *page = ClockPage { realtime, monotonic, noise: self.kernel.scheduler.rng.next_u64(), readings_left: granted };
        let step = self.guest.resume(self.tid, completion);

        // A program can write to the page, so its values are bounded.
        let page = self.guest.clock_page().copied().unwrap_or_default();
        let readings = granted.saturating_sub(page.readings_left);
        self.kernel.spend(page.monotonic.saturating_sub(monotonic).min(readings * CLOCK_READ_MAX + COUNTER_TIME_MAX));
        self.kernel.charge(self.tid, readings * CALL_CPU_TIME);
        self.kernel.scheduler.steps_left -= readings as u32;
        if ends_turn && readings == granted && matches!(step, Step::Call(call) if READINGS.contains(&call.0)) {
            self.kernel.scheduler.last = None;
        }
        step
    }
}
