//! How a nemesis carries out [choices](crate::director::choices), and how it ends early in a branch.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::plan::{FaultKind, Strike};

use super::ActiveNemesis;
use crate::director::choices::{Capture, Choices, Command, Event, LEEWAY};
use crate::director::clients::Burst;
use crate::director::swarm::{Action, Injection};
use crate::director::{Style, Turn};
use crate::draws::{draw, part_of};
use crate::steering::{Decided, InFlight, RunView};

/// The ways in which peers go down, with their weights. A kill keeps what a power cut would undo, and `None` leaves
/// the way to the swarm configuration.
const WAYS_DOWN: [(Option<FaultKind>, u32); 4] =
    [(Some(FaultKind::PowerCut), 5), (Some(FaultKind::Sigkill), 2), (Some(FaultKind::Shutdown), 1), (None, 1)];

/// Whether a run of servers is certain to have a [`Blackout`], with the weight of each answer.
const HAS_BLACKOUT: [(bool, u32); 2] = [(true, 2), (false, 1)];

/// Whether all servers lose power at the end of the window. A blackout shows what their disks hold, but hides what
/// has gone wrong in their memory.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Blackout {
    Never,
    /// Only if there has been no fault by then, which happens if the sites of the choices are never visited.
    IfUntouched,
    Always,
}

impl ActiveNemesis {
    /// Draws the choices after a turn, and returns them with the strike at the turn's visit. The result depends only on
    /// the turn and the window, so the strike can be known before the turn is taken.
    pub(in crate::director) fn draw_choices(&self, turn: &Turn) -> (Choices, Option<Strike>) {
        let mut rng = Rng::new(hash(&("series", turn.seed)));
        let mut choices = Choices::new(Arc::clone(&self.scope), turn.seed, turn.timeout);
        // Only the first sequence has to begin with a fault of this family.
        let mut family = turn.lead;
        let mut sequences = draw(&mut rng, self.scope.load(turn.style).sequences);
        let mut strike = None;
        if let Some(peer) = turn.peer
            && self.is_active(turn.time)
            && self.scope.has_peer(peer)
        {
            let site = turn.visit.as_ref();
            let event = Event::new(turn.time, peer, site.map_or(Event::NO_EVENT, hash));
            strike = choices.add_sequence_at(event, site, family.take());
            sequences -= 1;
        }
        let mut window = self.window_after(turn);
        // As within a sequence, the strike gets time to take effect.
        if strike.is_some() {
            window.start = window.end.min(window.start + LEEWAY);
        }
        for _ in 0..sequences {
            choices.add_sequence(&window, family.take());
        }
        (choices, strike)
    }

    /// Draws the period of the faults after a turn.
    fn window_after(&self, turn: &Turn) -> Range<u64> {
        let rng = &mut Rng::new(hash(&("horizon", turn.seed)));
        let horizon = match turn.style {
            Style::Seed => self.scope.duration,
            style => part_of(rng, self.scope.duration, self.scope.load(style).horizon),
        };
        let start = self.window.start.max(turn.time + 1).min(self.scope.end);
        start..self.scope.end.min(start + horizon)
    }

    /// Replaces the faults of the swarm, which has just been reseeded, by choices.
    pub(in crate::director) fn take_turn(&mut self, turn: &Turn) {
        if self.is_over || self.window.is_empty() {
            return;
        }
        // The plain run of a protocol's seed must keep its digest, so it has only the swarm.
        if turn.style == Style::Seed && !self.scope.has_sites() {
            return;
        }
        let (choices, _) = self.draw_choices(turn);
        self.choices = Some(choices);
        self.window.end = self.window_after(turn).end.max(self.lasts_until).min(self.scope.end);
        self.deferred.deadline = self.window.end;
        self.swarm.reactivity = 0.0;
        self.next_random = u64::MAX;
        self.swarm.preferred_way = draw(&mut self.rng, &WAYS_DOWN);
        if self.scope.has_sites() && self.scope.may_crash() {
            let is_certain = !self.scope.has_outages && draw(&mut self.rng, &HAS_BLACKOUT);
            self.blackout = if is_certain { Blackout::Always } else { Blackout::IfUntouched };
        }
    }

    /// Records that a fault has happened, so that the run needs no blackout just to have one.
    pub(super) fn note_fault(&mut self) {
        if self.blackout == Blackout::IfUntouched {
            self.blackout = Blackout::Never;
        }
    }

    /// Records a strike whose effect lasts until `until`, and extends the window beyond that.
    pub(in crate::director) fn on_strike(&mut self, until: u64) {
        self.note_fault();
        self.lasts_until = self.lasts_until.max(until);
        self.window.end = self.window.end.max(until + 1).min(self.scope.end);
        self.deferred.deadline = self.window.end;
    }

    /// Defers a message that has just been sent, if a capture takes it.
    pub(super) fn offer_to_captures(&mut self, time: u64, flight: InFlight) {
        self.captures.retain(|capture| !capture.is_over(time));
        for capture in &mut self.captures {
            if capture.try_take(flight) {
                self.deferred.capture(&mut self.rng, flight, capture.is_duplicate, capture.release);
                return;
            }
        }
    }

    /// Returns when the next choice or the blackout is due.
    pub(super) fn choice_due(&self) -> Option<u64> {
        let due = self.choices.as_ref()?.due();
        if self.blackout == Blackout::Never {
            return due;
        }
        let blackout = self.window.end - 1;
        Some(due.map_or(blackout, |due| due.min(blackout)))
    }

    /// Carries out the commands of the choices that are due, and the blackout at the end of the window.
    pub(super) fn carry_out_choices(&mut self, time: u64, run_view: &dyn RunView, out: &mut Decided) {
        while let Some(choices) = &mut self.choices
            && let Some(command) = choices.take_command(time)
        {
            match command {
                Command::Inject { injection: Injection { action, length }, target } => {
                    let length = Duration::from_nanos(length.min(self.window.end - time));
                    self.inject(time, action, length, target, run_view, out);
                }
                Command::Calls { peer, calls } => self.bursts.push(Burst { peer, calls }),
                Command::Resolve => self.resolve(time),
                Command::Capture(capture) => self.begin_capture(time, capture),
            }
        }
        if time + 1 >= self.window.end && self.blackout != Blackout::Never {
            self.blackout = Blackout::Never;
            self.swarm.preferred_way = Some(FaultKind::PowerCut);
            for peer in self.scope.victims.clone() {
                self.inject(time, Action::Reboot, Duration::ZERO, peer, run_view, out);
            }
        }
    }

    /// Adds a capture, and offers it the message of its own event if that has not arrived yet.
    fn begin_capture(&mut self, time: u64, mut capture: Capture) {
        if let Some(flight) = capture.first
            && flight.arrives > time
            && capture.try_take(flight)
        {
            self.deferred.capture(&mut self.rng, flight, capture.is_duplicate, capture.release);
        }
        self.captures.push(capture);
    }
}
