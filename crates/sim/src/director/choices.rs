//! Draws the faults of a search's branches, and the faults that are aimed at servers. `search::planner` has the
//! overview of the search.
//!
//! A *choice* is a [trigger](triggers), a [fault](moves), its [targets] and a [duration](durations). A [`Sequence`]
//! makes one choice after another, and each keeps some parts of the one before it. A run has a few sequences at once.
//! Well-known failure scenarios are short sequences:
//!
//! | Sequence | Scenario |
//! |-|-|
//! | a reboot at a rare event, again at the same event | a restart of each new leader |
//! | a long crash, then reboots of the same peer at its sites | an outage with crashes during the recovery |
//! | a long partition, then calls, then old messages | a stale leader |
//! | a stalled sync, then a power cut before it ends | an acknowledgement before the sync |

mod captures;
mod durations;
mod moves;
mod scope;
mod targets;
#[cfg(test)]
mod tests;
mod triggers;

use std::ops::Range;
use std::sync::Arc;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::facts::Site;
use rumormill_core::plan::{SiteSet, Strike};

use super::swarm::Injection;
use crate::draws::{draw, part_of, toss};
use crate::peers::Sparse;
use crate::steering::{Aimed, InFlight};
use moves::Move;
use scope::Place;
use targets::Targets;
use triggers::Trigger;

pub(super) use captures::Capture;
pub use moves::Family;
pub(super) use moves::LEEWAY;
pub(super) use scope::Scope;

/// The values of [`Sequence::mutation_chance`], with their weights.
const MUTATION_CHANCES: [(f64, u32); 4] = [(0.0, 2), (0.25, 2), (0.6, 3), (1.0, 4)];

/// The mean pause between two choices lies between 1/150 and 1/2 of the nemesis's duration.
const MEAN_PAUSE: [u64; 2] = [150, 2];

/// Returns the time at which a concrete plan arms the strike that is to hit the visit at the time `visit`.
///
/// An armed strike hits the next visit, so the time must follow the host's `last_visit` of the site. Visits before
/// `watched_since` are unknown, so the time must not precede that either.
pub(super) fn arming_time(visit: u64, last_visit: Option<u64>, watched_since: u64) -> u64 {
    let after_last_visit = last_visit.map_or(0, |time| time + 1);
    visit.saturating_sub(LEEWAY).max(after_last_visit).max(watched_since)
}

/// The inputs for drawing the parts of a choice.
struct Context<'a> {
    scope: &'a Scope,
    /// A timeout that the program has set, in nanoseconds.
    timeout: Option<u64>,
    fault: Move,
}

/// A fault, with when it happens, whom it hits and how long it lasts.
#[derive(Clone, Copy)]
struct Choice {
    trigger: Trigger,
    fault: Move,
    targets: Targets,
    /// The duration of the fault, in nanoseconds.
    length: u64,
}

impl Choice {
    /// Draws a trigger, targets and a duration that suit the fault of the context.
    fn draw(rng: &mut Rng, context: &Context<'_>) -> Self {
        Self {
            trigger: Trigger::draw(rng, context),
            fault: context.fault,
            targets: Targets::draw(rng, context),
            length: durations::draw_length(rng, context),
        }
    }

    /// Returns the period of this choice's fault if it happens at `time`. The next choice is timed from that period.
    fn period(&self, time: u64, has_struck: bool) -> Range<u64> {
        // A crash in the very instant of a strike would not need the strike, and shrinking would leave a plan without
        // the site. So the period starts a little after a strike.
        let lag = if !has_struck || self.fault.is_stall() {
            0
        } else if self.fault.is_instant() {
            LEEWAY
        } else {
            LEEWAY.min(self.length / 2)
        };
        let start = time + lag;
        let end = if self.fault.is_instant() { start + 1 } else { time + self.length };
        start..end
    }
}

/// Something that a peer has just done.
#[derive(Clone, Copy)]
pub(super) struct Event {
    pub(super) time: u64,
    pub(super) peer: u32,
    /// A hash of what has happened, which is the same for all peers.
    pub(super) key: u64,
    /// The message that the peer has sent, unless it is already lost.
    pub(super) flight: Option<InFlight>,
}

impl Event {
    /// The key of a moment at which nothing has happened.
    pub(super) const NO_EVENT: u64 = 0;

    /// Creates an event without a message.
    pub(super) const fn new(time: u64, peer: u32, key: u64) -> Self {
        Self { time, peer, key, flight: None }
    }

    /// Returns a hash of what has happened and at which peer.
    fn key_with_peer(&self) -> u64 {
        hash(&(self.peer, self.key))
    }
}

/// What the nemesis is to do for a choice.
#[derive(Clone)]
pub(super) enum Command {
    /// Injects a fault at the peer `target`.
    Inject { injection: Injection, target: u32 },
    /// Makes clients call this peer, without pauses.
    Calls { peer: u32, calls: u32 },
    /// Ends all faults, and delivers all deferred messages.
    Resolve,
    /// Begins to defer some messages.
    Capture(Capture),
}

#[derive(Clone)]
struct ScheduledCommand {
    at: u64,
    command: Command,
}

/// A chain of choices, each of which is a mutation of the one before it.
#[derive(Clone)]
struct Sequence {
    /// The choice that waits for its trigger.
    next: Choice,
    /// The number of choices so far. It is part of a choice's id, so that a strike is not credited to the next choice.
    choices_made: u64,
    /// The time before which the sequence watches no site.
    starts_at: u64,
    /// The time since which the sites of `next` are watched.
    watched_since: u64,
    /// The earliest time at which `next` may happen.
    armed_at: u64,
    /// The first target of the previous choice.
    previous_target: Option<u32>,
    /// The key of the event at which the previous choice has happened, if that choice had a target.
    previous_key: Option<u64>,
    /// The sum of the [prices](Move::price) that the sequence may still spend.
    budget: u32,
    /// The chance that a part of a choice is drawn anew for the next choice.
    mutation_chance: f64,
    /// The mean pause between two choices, in nanoseconds.
    mean_pause: u64,
}

impl Sequence {
    /// Whether the sequence may make another choice.
    const fn is_live(&self) -> bool {
        self.budget > 0
    }

    /// Returns the time at which the next choice happens even if its event has not come.
    fn deadline(&self, scope: &Scope) -> u64 {
        self.armed_at + self.next.trigger.timeout(scope.duration)
    }

    /// Returns the sites of a host whose visit can trigger the next choice.
    fn watched_sites(&self, time: u64, peer: u32, scope: &Scope) -> SiteSet {
        let Choice { trigger, fault, targets, .. } = self.next;
        let is_watched = self.is_live()
            && time >= self.starts_at
            && scope.may_strike(fault, peer)
            && targets.may_trigger(peer, self.previous_target);
        if is_watched { trigger.sites() } else { SiteSet::default() }
    }
}

/// The choices of one nemesis, since the run's latest turn.
#[derive(Clone)]
pub(super) struct Choices {
    scope: Arc<Scope>,
    /// A timeout that the program has set, in nanoseconds.
    timeout: Option<u64>,
    sequences: Vec<Sequence>,
    /// When each event has last happened, by [`Event::key_with_peer`].
    last_seen: Sparse<u64>,
    /// The commands that the nemesis has not taken yet.
    commands: Vec<ScheduledCommand>,
    /// The earliest command or deadline of a sequence. It is cached because the engine asks after every event.
    due: Option<u64>,
    rng: Rng,
    /// Seeds the draws that must not advance `rng`.
    salt: u64,
}

impl Choices {
    pub(super) fn new(scope: Arc<Scope>, seed: u64, timeout: Option<u64>) -> Self {
        let salt = hash(&("choices", seed));
        Self {
            scope,
            timeout,
            sequences: Vec::new(),
            last_seen: Sparse::default(),
            commands: Vec::new(),
            due: None,
            rng: Rng::new(salt),
            salt,
        }
    }

    /// Adds a sequence that begins in the first half of the window. Its first fault is of `family`, if possible.
    pub(super) fn add_sequence(&mut self, window: &Range<u64>, family: Option<Family>) {
        let Some(fault) = self.scope.draw_move(&mut self.rng, family, Place::Anywhere) else { return };
        let is_prompt = toss(&mut self.rng);
        let wait = if is_prompt { 0 } else { self.rng.below((window.end - window.start) / 2 + 1) };
        let index = self.push_sequence(window.start + wait, fault);
        self.schedule_reboot_for_damage(index);
        self.update_due();
    }

    /// Adds a sequence whose first choice happens at once, at `event`. If the event is the visit of a `site`, returns
    /// the strike there.
    pub(super) fn add_sequence_at(
        &mut self,
        event: Event,
        site: Option<&Site>,
        family: Option<Family>,
    ) -> Option<Strike> {
        let place = match site {
            Some(site) => Place::Visit { peer: event.peer, site },
            None => Place::Event,
        };
        let fault = self.scope.draw_move(&mut self.rng, family, place)?;
        let index = self.push_sequence(event.time, fault);
        let strike = if site.is_some() { self.strike_of(index, event.time) } else { None };
        self.make_choice(index, event, strike.is_some());
        strike
    }

    /// Draws a sequence that starts at `time` with `fault`, and returns its index.
    fn push_sequence(&mut self, time: u64, fault: Move) -> usize {
        let rng = &mut self.rng;
        self.sequences.push(Sequence {
            next: Choice::draw(rng, &Context { scope: &self.scope, timeout: self.timeout, fault }),
            choices_made: 0,
            starts_at: time,
            armed_at: time,
            watched_since: time,
            previous_target: None,
            previous_key: None,
            budget: Move::PRICE * draw(rng, self.scope.sequence_lengths()),
            mutation_chance: draw(rng, &MUTATION_CHANCES),
            mean_pause: part_of(rng, self.scope.duration, MEAN_PAUSE),
        });
        self.sequences.len() - 1
    }

    /// Returns the next time at which [`Choices::take_command`] has work to do.
    pub(super) const fn due(&self) -> Option<u64> {
        self.due
    }

    fn update_due(&mut self) {
        let live = self.sequences.iter().filter(|sequence| sequence.is_live());
        let deadlines = live.map(|sequence| sequence.deadline(&self.scope));
        self.due = self.commands.iter().map(|scheduled| scheduled.at).chain(deadlines).min();
    }

    /// Makes the choices whose events have not come by their deadlines, then takes one command that is due.
    pub(super) fn take_command(&mut self, time: u64) -> Option<Command> {
        if self.due? > time {
            return None;
        }
        for index in 0..self.sequences.len() {
            let sequence = &self.sequences[index];
            if sequence.is_live() && sequence.deadline(&self.scope) <= time {
                self.replace_fault_that_needs_event(index);
                let peer = self.scope.any_target(&mut self.rng);
                self.make_choice(index, Event::new(time, peer, Event::NO_EVENT), false);
            }
        }
        let position = self.commands.iter().position(|scheduled| scheduled.at <= time)?;
        let scheduled = self.commands.remove(position);
        self.update_due();
        Some(scheduled.command)
    }

    /// Replaces a choice that has waited in vain for an event of a server by one whose fault needs no event. An idle
    /// server has no site to strike and no message to defer.
    fn replace_fault_that_needs_event(&mut self, index: usize) {
        let next = &mut self.sequences[index].next;
        let needs_event = next.trigger.awaits_event() && !matches!(next.fault, Move::Inject(_));
        if self.scope.has_sites()
            && needs_event
            && let Some(fault) = self.scope.draw_injection(&mut self.rng)
        {
            *next = Choice::draw(&mut self.rng, &Context { scope: &self.scope, timeout: self.timeout, fault });
        }
    }

    /// Whether some sequence has choices left.
    pub(super) fn has_choices_left(&self) -> bool {
        self.sequences.iter().any(Sequence::is_live)
    }

    /// Makes the choices that an event triggers. Visits go to [`Choices::on_visit`] instead.
    pub(super) fn on_event(&mut self, event: Event) {
        let last_seen = self.last_seen.insert(event.key_with_peer(), event.time);
        for index in 0..self.sequences.len() {
            if self.sequences[index].next.trigger.awaits_signal() && self.is_triggered(index, event, last_seen) {
                self.make_choice(index, event, false);
            }
        }
    }

    /// Whether an event triggers a sequence's next choice. `last_seen` is the time of the peer's last such event.
    ///
    /// The draw depends on nothing that changes within an activation, so [`Choices::aim_at`] and
    /// [`Choices::on_visit`] get the same answer.
    fn is_triggered(&self, index: usize, event: Event, last_seen: Option<u64>) -> bool {
        let sequence = &self.sequences[index];
        if !sequence.is_live() || event.time < sequence.armed_at {
            return false;
        }
        let mut rng = Rng::new(hash(&(self.salt, index, event.time, event.peer, event.key)));
        let silence = event.time.saturating_sub(last_seen.unwrap_or(sequence.starts_at));
        sequence.next.trigger.fires(&mut rng, event, sequence.previous_key, silence)
    }

    /// Returns the sites of a host whose visit can trigger some choice.
    pub(super) fn watched_sites(&self, time: u64, peer: u32) -> SiteSet {
        let mut sites = SiteSet::default();
        for sequence in &self.sequences {
            sites = sites.union(sequence.watched_sites(time, peer, &self.scope));
        }
        sites
    }

    /// Returns the index of the first sequence that a visit triggers.
    fn triggered_by_visit(&self, event: Event, site: &Site) -> Option<usize> {
        let last_visit = self.last_seen.get(&event.key_with_peer()).copied();
        // A plan has no way to name the second visit at one instant.
        if last_visit == Some(event.time) || !self.scope.has_time_to_strike(event.time) {
            return None;
        }
        for (index, sequence) in self.sequences.iter().enumerate() {
            let is_watched = sequence.watched_sites(event.time, event.peer, &self.scope).contains(site);
            if is_watched && self.is_triggered(index, event, last_visit) {
                return Some(index);
            }
        }
        None
    }

    /// Decides whether a fault strikes at a visit.
    pub(super) fn aim_at(&self, event: Event, site: &Site) -> Option<Aimed> {
        let index = self.triggered_by_visit(event, site)?;
        let last_visit = self.last_seen.get(&event.key_with_peer()).copied();
        Some(Aimed {
            strike: self.strike_of(index, event.time)?,
            armed_at: arming_time(event.time, last_visit, self.sequences[index].watched_since),
            choice: self.choice_id(index),
        })
    }

    /// Returns a number that identifies the next choice of a sequence.
    fn choice_id(&self, index: usize) -> u64 {
        hash(&(self.salt, index, self.sequences[index].choices_made))
    }

    /// Returns what the next choice of a sequence does to a host at a site, if its fault can strike at one.
    fn strike_of(&self, index: usize, time: u64) -> Option<Strike> {
        let Choice { fault, length, .. } = self.sequences[index].next;
        fault.strike(&mut Rng::new(self.choice_id(index)), length.min(self.scope.end - time))
    }

    /// Makes the choice that a visit has triggered. `aimed` is the strike that has hit the visit, if any.
    pub(super) fn on_visit(&mut self, event: Event, site: &Site, aimed: Option<Aimed>) {
        let triggered = match aimed {
            Some(aimed) => (0..self.sequences.len()).find(|&index| self.choice_id(index) == aimed.choice),
            // Nothing has struck, so only a choice that needs no strike can happen here.
            None => self.triggered_by_visit(event, site).filter(|&index| self.strike_of(index, event.time).is_none()),
        };
        // A visit that only a survey watches must not change the run.
        if self.watched_sites(event.time, event.peer).contains(site) {
            self.last_seen.insert(event.key_with_peer(), event.time);
        }
        if let Some(index) = triggered {
            self.make_choice(index, event, aimed.is_some());
        }
    }

    /// Makes a sequence's next choice at `event`: schedules its commands, and draws the choice after it.
    /// `has_struck` says whether the choice has struck the event's peer at a site.
    fn make_choice(&mut self, index: usize, event: Event, has_struck: bool) {
        let Sequence { next: choice, previous_target, .. } = self.sequences[index];
        let targets = if has_struck {
            choice.targets.resolve_at_site(event.peer, &self.scope)
        } else {
            choice.targets.resolve(&mut self.rng, event, previous_target, &self.scope)
        };
        for &target in &targets {
            // The host at the site is frozen, and goes down in the middle of the freeze.
            let delay = if has_struck && target == event.peer { LEEWAY } else { 1 };
            if let Some(command) = choice.fault.command(&mut self.rng, &self.scope, event, target, choice.length) {
                self.commands.push(ScheduledCommand { at: event.time + delay, command });
            }
        }

        let sequence = &mut self.sequences[index];
        sequence.previous_target = targets.first().copied();
        sequence.previous_key = if targets.is_empty() { None } else { Some(event.key) };
        sequence.budget = sequence.budget.saturating_sub(choice.fault.price());
        sequence.choices_made += 1;
        sequence.watched_since = event.time + 1;
        if sequence.is_live() {
            self.draw_next_choice(index, choice.period(event.time, has_struck));
        }
        self.update_due();
    }

    /// Mutates the choice that a sequence has just made, and arms the result. `previous` is the period of the fault.
    fn draw_next_choice(&mut self, index: usize, previous: Range<u64>) {
        let sequence = &self.sequences[index];
        // After a cheap choice, the next one is more alike and comes sooner.
        let share = f64::from(sequence.next.fault.price()) / f64::from(Move::PRICE);
        let mutation_chance = sequence.mutation_chance * share;
        let mean_pause = (sequence.mean_pause as f64 * share) as u64;
        self.mutate_choice(index, mutation_chance);
        let sequence = &mut self.sequences[index];
        sequence.armed_at = sequence.next.trigger.draw_earliest_time(&mut self.rng, previous, mean_pause);
        self.schedule_reboot_for_damage(index);
    }

    /// Draws each part of a sequence's next choice anew with this chance. A new fault gets all other parts anew too.
    fn mutate_choice(&mut self, index: usize, chance: f64) {
        let rng = &mut self.rng;
        let next = &mut self.sequences[index].next;
        let context = Context { scope: &self.scope, timeout: self.timeout, fault: next.fault };
        if rng.chance(chance)
            && let Some(fault) = self.scope.draw_move(rng, None, Place::Anywhere)
        {
            *next = Choice::draw(rng, &Context { fault, ..context });
            return;
        }
        if rng.chance(chance) {
            next.trigger = Trigger::draw(rng, &context);
        }
        if rng.chance(chance) {
            next.targets = Targets::draw(rng, &context);
        }
        if rng.chance(chance) {
            next.length = durations::draw_length(rng, &context);
        }
    }

    /// Schedules a reboot if a sequence's next choice damages a file. Damage strikes when a file is opened, and a
    /// server opens most files only at its start.
    fn schedule_reboot_for_damage(&mut self, index: usize) {
        let Sequence { next, armed_at, .. } = self.sequences[index];
        if let Some(target) = self.scope.draw_host_to_reboot(&mut self.rng, next.fault) {
            let command = Command::Inject { injection: Injection::REBOOT, target };
            self.commands.push(ScheduledCommand { at: armed_at, command });
        }
    }
}
