//! Selects the messages that a choice [defers](crate::director::deferred).

use rumormill_core::Rng;
use rumormill_core::plan::FaultKind;

use super::{Event, Scope};
use crate::director::deferred::{Release, WaitsFor};
use crate::draws::{draw, part_of, pick, toss, weighted};
use crate::steering::InFlight;

/// Which messages a capture takes.
#[derive(Clone, Copy)]
enum Selection {
    /// The message of the event.
    One,
    /// All messages of the same kind as that of the event.
    Kind,
    FromTarget,
    ToTarget,
    /// One message of each kind to each peer, so that heartbeats do not crowd out votes.
    Sample,
}

const SELECTIONS: [(Selection, u32); 5] = [
    (Selection::One, 4),
    (Selection::Kind, 2),
    (Selection::FromTarget, 1),
    (Selection::ToTarget, 1),
    (Selection::Sample, 12),
];

/// The most messages of one capture.
const MESSAGES_MAX: u32 = 24;

/// A capture takes messages for between 1/50 and the whole of the nemesis's duration.
const PERIOD: [u64; 2] = [50, 1];

/// [`Release::spread`] is zero, or lies between 1/2000 and 1/10 of that duration.
const SPREAD: [u64; 2] = [2000, 10];

/// The values of [`Release::repeats`], with their weights.
const REPEATS: [(u32, u32); 3] = [(0, 1), (3, 3), (8, 1)];

/// A filter that takes some of the messages that are sent for a while, and the rule for delivering them later.
#[derive(Clone)]
pub(in crate::director) struct Capture {
    /// The sender, the receiver and the kind that a message must have. `None` matches any.
    from: Option<u32>,
    to: Option<u32>,
    kind: Option<&'static str>,
    /// For [`Selection::Sample`], the kind and the receiver of each message that has been taken.
    sampled: Option<Vec<(&'static str, u32)>>,
    until: u64,
    /// The number of messages that may still be taken.
    remaining: u32,
    /// The message of the event, which was sent before the capture began.
    pub(in crate::director) first: Option<InFlight>,
    /// Whether a copy is deferred, while the message itself arrives on time.
    pub(in crate::director) is_duplicate: bool,
    pub(in crate::director) release: Release,
}

impl Capture {
    /// Draws a capture whose messages arrive no earlier than `length` after the event.
    pub(super) fn draw(rng: &mut Rng, scope: &Scope, event: Event, target: u32, length: u64) -> Self {
        let selection = draw(rng, &SELECTIONS);
        let release = draw_release(rng, scope, event.time + length);
        let until = event.time + part_of(rng, scope.duration, PERIOD);
        let delay_weight = u32::from(scope.has(FaultKind::Delay));
        let duplicate_weight = 2 * u32::from(scope.has(FaultKind::Duplicate));
        let is_duplicate = weighted(rng, &[(false, delay_weight), (true, duplicate_weight)]) == Some(true);
        let mut capture = Self {
            from: None,
            to: None,
            kind: None,
            sampled: None,
            until,
            remaining: MESSAGES_MAX,
            first: event.flight,
            is_duplicate,
            release,
        };
        match selection {
            Selection::One => {
                capture.from = Some(event.peer);
                capture.to = event.flight.map(|flight| flight.to);
                capture.kind = event.flight.map(|flight| flight.kind);
                capture.remaining = 1;
            }
            Selection::Kind => capture.kind = event.flight.map(|flight| flight.kind),
            Selection::FromTarget => capture.from = Some(target),
            Selection::ToTarget => capture.to = Some(target),
            Selection::Sample => capture.sampled = Some(Vec::new()),
        }
        capture
    }

    pub(in crate::director) const fn is_over(&self, time: u64) -> bool {
        self.remaining == 0 || time > self.until
    }

    /// Returns whether the capture takes this message, and if so counts it.
    pub(in crate::director) fn try_take(&mut self, flight: InFlight) -> bool {
        let is_selected = self.from.is_none_or(|from| from == flight.from)
            && self.to.is_none_or(|to| to == flight.to)
            && self.kind.is_none_or(|kind| kind == flight.kind)
            && self.sampled.as_ref().is_none_or(|sampled| !sampled.contains(&(flight.kind, flight.to)));
        if !is_selected {
            return false;
        }
        self.remaining -= 1;
        if let Some(sampled) = &mut self.sampled {
            sampled.push((flight.kind, flight.to));
        }
        true
    }
}

/// Draws the rule for delivering captured messages, none of which arrives before `ready`.
fn draw_release(rng: &mut Rng, scope: &Scope, ready: u64) -> Release {
    let awaited = [WaitsFor::Nothing, WaitsFor::Signal(rng.next_u64()), WaitsFor::RareEvent];
    let is_at_once = toss(rng);
    Release {
        ready,
        waits_for: pick(rng, awaited),
        reboots: scope.may_crash() && toss(rng),
        spread: if is_at_once { 0 } else { part_of(rng, scope.duration, SPREAD) },
        repeats: if scope.has(FaultKind::Duplicate) { draw(rng, &REPEATS) } else { 0 },
        pause: scope.duration / 10,
    }
}
