//! When a choice happens: at a time, at a rare event, or at a rare site of a server.
//!
//! An event is rare if its peer has not had one like it for a long time. So a vote is preferred to a heartbeat, and a
//! rename to a commit, and the consequences of one fault trigger the next.

use std::ops::Range;

use rumormill_core::Rng;
use rumormill_core::facts::SiteKind;
use rumormill_core::plan::SiteSet;

use super::{Context, Event, Family};
use crate::draws::{draw, part_of, pick, toss};

/// What a trigger waits for. An event is a message, a write, a change of state, or a client's reply.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Awaited {
    Nothing,
    AnyEvent,
    /// An event like that of the previous choice.
    SameEvent,
    /// An event that is no message.
    Change,
}

const AWAITED: [(Awaited, u32); 4] =
    [(Awaited::Change, 2), (Awaited::Nothing, 1), (Awaited::AnyEvent, 2), (Awaited::SameEvent, 1)];

/// The point of the previous fault at which the wait for the event begins.
#[derive(Clone, Copy)]
enum Anchor {
    /// At the start of the previous fault, so that both overlap.
    Start,
    /// At any time of that fault.
    During,
    End,
}

/// The values among which [`Trigger::eagerness`] is picked.
const EAGERNESS: [f64; 4] = [0.05, 0.1, 0.3, 0.8];

/// [`Trigger::rare_after`] lies between 1/300 and 1/3 of the nemesis's duration.
const RARITY: [u64; 2] = [300, 3];

/// A choice waits for its event for the nemesis's duration divided by this number.
const TIMEOUT_PART: u64 = 2;

/// The rule for when a choice happens.
#[derive(Clone, Copy)]
pub(super) struct Trigger {
    awaited: Awaited,
    /// The sites whose visits count as events. If the set is empty, all events other than visits count.
    sites: SiteSet,
    anchor: Anchor,
    /// Whether a random pause follows the anchor.
    has_pause: bool,
    /// The chance that a rare event triggers the choice.
    eagerness: f64,
    /// An event is rare if its peer has not had one like it for this many nanoseconds.
    rare_after: u64,
}

impl Trigger {
    /// Draws a trigger that suits the context's fault.
    pub(super) fn draw(rng: &mut Rng, context: &Context<'_>) -> Self {
        let Context { scope, fault, .. } = *context;
        let sites = scope.draw_sites(rng, fault);
        let awaits_visit = sites != SiteSet::default();
        let mut awaited = draw(rng, &AWAITED);
        if awaits_visit && awaited == Awaited::Nothing {
            awaited = Awaited::AnyEvent;
        }
        // Only a site names a step of a server well enough for shrinking to keep the crash there.
        if !awaits_visit && scope.has_sites() && fault.family() == Family::Restarts {
            awaited = Awaited::Nothing;
        }
        // A host reports only the first visits of a function, and opens most files only at its start. So every visit
        // of such a site counts as rare.
        let is_always_rare = sites.groups(SiteKind::Function) != 0 || sites.groups(SiteKind::Open) != 0;
        Self {
            awaited,
            sites,
            anchor: pick(rng, [Anchor::Start, Anchor::During, Anchor::End]),
            has_pause: toss(rng),
            eagerness: pick(rng, EAGERNESS),
            rare_after: if is_always_rare { 0 } else { part_of(rng, scope.duration, RARITY) },
        }
    }

    pub(super) const fn sites(&self) -> SiteSet {
        self.sites
    }

    pub(super) fn awaits_event(&self) -> bool {
        self.awaited != Awaited::Nothing
    }

    /// Whether the trigger awaits an event other than a visit.
    pub(super) fn awaits_signal(&self) -> bool {
        self.awaits_event() && self.sites == SiteSet::default()
    }

    /// Returns how long the trigger waits for its event, given the nemesis's duration.
    pub(super) fn timeout(&self, duration: u64) -> u64 {
        if self.awaits_event() { duration / TIMEOUT_PART } else { 0 }
    }

    /// Draws the time from which the trigger may fire. `previous` is the period of the previous fault.
    pub(super) fn draw_earliest_time(&self, rng: &mut Rng, previous: Range<u64>, mean_pause: u64) -> u64 {
        let anchor = match self.anchor {
            Anchor::Start => previous.start,
            Anchor::During => previous.start + rng.below(previous.end - previous.start + 1),
            Anchor::End => previous.end,
        };
        let pause = if self.has_pause { rng.below(2 * mean_pause + 1) } else { 0 };
        anchor + 1 + pause
    }

    /// Draws whether the trigger fires at an event that has not happened for the time `silence`. `previous` is the key
    /// of the event at which the previous choice has happened.
    pub(super) fn fires(&self, rng: &mut Rng, event: Event, previous: Option<u64>, silence: u64) -> bool {
        let is_awaited = match self.awaited {
            Awaited::Nothing | Awaited::AnyEvent => true,
            Awaited::SameEvent => previous.is_none_or(|key| key == event.key || key == Event::NO_EVENT),
            Awaited::Change => event.flight.is_none(),
        };
        let rarity = if silence < self.rare_after { silence as f64 / self.rare_after as f64 } else { 1.0 };
        // Without the square, a frequent event would make up for its low chance by its number.
        is_awaited && rng.chance(self.eagerness * rarity * rarity)
    }
}
