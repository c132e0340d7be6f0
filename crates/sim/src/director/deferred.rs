//! Deferred messages: delayed or duplicated messages whose time of delivery depends on what happens later in the run.
//!
//! A deferred message enters the timeline as an ordinary `DelayNext` or `DuplicateNext` with a provisional delay. The
//! shard keeps the message, and corrects that delay at the release. So a concrete plan needs no other kind of fault.

use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::plan::Intercept;
use rumormill_core::rng::mix;

use crate::peers::Sparse;
use crate::steering::{Deferral, InFlight, RunView};

/// The chance that a restart of the receiver releases a message that waits for a rare event.
const RELEASE_AT_RESTART: f64 = 0.5;

/// The chance that a rare signal of the receiver releases such a message.
const RELEASE_AT_RARE_SIGNAL: f64 = 0.25;

/// The interval between messages that are due at the same time, in nanoseconds.
const SPACING: u64 = 1_000;

/// The due time of a message whose awaited event has not occurred.
const UNSCHEDULED: u64 = u64::MAX;

/// What a deferred message waits for once it is ready.
#[derive(Clone, Copy)]
pub(super) enum WaitsFor {
    Nothing,
    /// A signal of its receiver. A stale reply then arrives just after a new request. The number seeds the choice of
    /// one third of the kinds of signal.
    Signal(u64),
    /// A restart of its receiver, or a signal that is rare there, such as a change of role.
    RareEvent,
}

/// The rule for when a deferred message is delivered.
#[derive(Clone, Copy)]
pub(super) struct Release {
    /// The earliest time of delivery.
    pub(super) ready: u64,
    pub(super) waits_for: WaitsFor,
    /// Whether the awaited signal makes the receiver restart, so that the message meets only durable state.
    pub(super) reboots: bool,
    /// The longest time from the awaited event to the delivery.
    pub(super) spread: u64,
    /// The number of further deliveries.
    pub(super) repeats: u32,
    /// The longest time from one delivery until the next is ready.
    pub(super) pause: u64,
}

#[derive(Clone)]
struct DeferredMessage {
    id: u64,
    flight: InFlight,
    release: Release,
    /// The time of delivery, or [`UNSCHEDULED`].
    due: u64,
}

/// The deferred messages of one nemesis that have not been released.
#[derive(Clone)]
pub(super) struct DeferredMessages {
    waiting: Vec<DeferredMessage>,
    /// The minimum of `due` over all waiting messages.
    first_due: u64,
    /// The time at which all remaining messages are released.
    pub(super) deadline: u64,
    /// The latest time to which a turn can move the deadline.
    deadline_max: u64,
    /// No message is released before this time.
    not_before: u64,
    /// How often each peer has given each signal while messages were waiting.
    occurrences: Sparse<f64>,
    /// The instructions that the shard has not taken yet.
    pub(super) deferrals: Vec<Deferral>,
}

impl DeferredMessages {
    pub(super) fn until(deadline: u64) -> Self {
        Self {
            waiting: Vec::new(),
            first_due: UNSCHEDULED,
            deadline,
            deadline_max: deadline,
            not_before: 0,
            occurrences: Sparse::default(),
            deferrals: Vec::new(),
        }
    }

    /// Defers a message, or a copy of it if `is_duplicate`.
    pub(super) fn capture(&mut self, rng: &mut Rng, flight: InFlight, is_duplicate: bool, mut release: Release) {
        release.ready = release.ready.max(flight.arrives + 1);
        // This delay stays in the plan only if the run ends first, so it must not end before the message's release.
        let delay = Duration::from_nanos(self.deadline_max.saturating_sub(flight.arrives)) + Duration::from_millis(10);
        let action = if is_duplicate { Intercept::DuplicateNext(delay) } else { Intercept::DelayNext(delay) };
        let id = rng.next_u64();
        self.deferrals.push(Deferral::Capture { id, at: flight.arrives, fault: flight.intercept(action) });
        let due = match release.waits_for {
            WaitsFor::Nothing => release.ready + rng.below(release.spread + 1),
            _ => UNSCHEDULED,
        };
        self.first_due = self.first_due.min(due);
        self.waiting.push(DeferredMessage { id, flight, release, due });
    }

    /// Schedules the messages that wait for an event of `peer`. `signal` is the hash of a signal, or `None` for a
    /// restart. Returns whether the peer is to reboot at once.
    pub(super) fn on_event(&mut self, rng: &mut Rng, time: u64, peer: u32, signal: Option<u64>) -> bool {
        if self.waiting.is_empty() {
            return false;
        }
        let chance_if_rare = match signal {
            None => RELEASE_AT_RESTART,
            Some(signal) if self.draw_is_rare(rng, peer, signal) => RELEASE_AT_RARE_SIGNAL,
            Some(_) => 0.0,
        };
        let mut reboots = false;
        for DeferredMessage { flight, release, due, .. } in &mut self.waiting {
            if peer != flight.to || *due != UNSCHEDULED || time < release.ready {
                continue;
            }
            let is_awaited = match release.waits_for {
                WaitsFor::Nothing => false,
                WaitsFor::Signal(salt) => mix(salt ^ signal.unwrap_or(0)).is_multiple_of(3),
                WaitsFor::RareEvent => chance_if_rare > 0.0 && rng.chance(chance_if_rare),
            };
            if !is_awaited {
                continue;
            }
            reboots |= release.reboots && signal.is_some();
            // The repeats of the message cause no further reboot.
            release.reboots = false;
            let wait = if reboots { SPACING } else { 1 };
            *due = time + wait + rng.below(release.spread + 1);
            self.first_due = self.first_due.min(*due);
        }
        reboots
    }

    /// Counts a peer's signal, and draws whether it is rare. The nth occurrence is rare with the chance 1/n.
    fn draw_is_rare(&mut self, rng: &mut Rng, peer: u32, signal: u64) -> bool {
        let count = self.occurrences.entry(signal ^ mix(peer.into())).or_default();
        *count += 1.0;
        rng.chance(1.0 / *count)
    }

    /// Schedules all messages for just after `time`, whatever they wait for.
    pub(super) fn release_all_after(&mut self, time: u64) {
        for DeferredMessage { flight, due, .. } in &mut self.waiting {
            *due = (*due).min(time.max(flight.arrives) + 1);
            self.first_due = self.first_due.min(*due);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns the time of the next release.
    pub(super) fn due(&self) -> Option<u64> {
        if self.waiting.is_empty() { None } else { Some(self.release_time(self.first_due)) }
    }

    /// Returns when a message with this due time is really released.
    fn release_time(&self, due: u64) -> u64 {
        due.min(self.deadline).max(self.not_before)
    }

    /// Releases the oldest message that is due, and defers a copy if the message is to be repeated.
    pub(super) fn wake(&mut self, rng: &mut Rng, time: u64, run_view: &dyn RunView) {
        let Some(index) = self.waiting.iter().position(|message| self.release_time(message.due) <= time) else {
            return;
        };
        self.not_before = time + SPACING;
        // Simultaneous events of one source run in the order of their scheduling, and the concrete plan schedules the
        // message earlier than this run does. So the release waits, or the two runs could have different orders.
        if run_view.is_pending(time, self.waiting[index].flight.from) {
            return;
        }
        let DeferredMessage { id, flight, release, .. } = self.waiting.remove(index);
        self.first_due = self.waiting.iter().map(|message| message.due).min().unwrap_or(UNSCHEDULED);
        self.deferrals.push(Deferral::Release { id, time });
        if release.repeats > 0 && time < self.deadline {
            let ready = time + rng.below(release.pause + 1);
            let repeats = release.repeats - 1;
            self.capture(rng, InFlight { arrives: time, ..flight }, true, Release { ready, repeats, ..release });
        }
    }
}
