//! A running nemesis: draws faults from its swarm configuration and schedules their recoveries.

mod choosing;
mod faults;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::plan::{Fault, Hazards, Intercept, Nemesis, Peers};
use rumormill_core::time::nanos;

use super::choices::{Capture, Choices, Event, Scope};
use super::clients::Burst;
use super::deferred::DeferredMessages;
use super::swarm::{Action, Injection, Reaction, SwarmConfig};
use crate::draws::log_uniform;
use crate::steering::{Decided, Deferral, InFlight, RunView, Signal};
use choosing::Blackout;

/// The probabilities of the draws in this file.
mod odds {
    /// A fault comes again soon.
    pub const REPEAT: f64 = 0.2;
    /// The next signal may trigger a reaction again.
    pub const NO_COOLDOWN: f64 = 0.5;
}

const MILLISECOND: u64 = 1_000_000;

/// A signal that has occurred, and how the swarm configuration reacts to it.
#[derive(Clone)]
struct KnownSignal {
    hash: u64,
    reaction: Option<Reaction>,
    /// The earliest time of the next reaction.
    cooldown_until: u64,
}

/// A fault of the swarm configuration that is to be injected at a later time.
#[derive(Clone, Copy)]
struct ScheduledInjection {
    at: u64,
    injection: Injection,
    target: u32,
}

/// The state of one [`Nemesis`] entry during a run.
#[derive(Clone)]
pub(super) struct ActiveNemesis {
    nemesis: Arc<Nemesis>,
    pub(super) scope: Arc<Scope>,
    /// The period in which faults happen. A branch may end it before the plan does.
    window: Range<u64>,
    /// The end of the faults that need no recovery. The window must not end before it.
    lasts_until: u64,
    peers: u32,
    has_sessions: bool,
    /// When a dropped message breaks the session from one peer to another.
    session_breaks: BTreeMap<(u32, u32), u64>,
    /// The peers that may lose their disks, in order.
    may_lose_disk: Vec<u32>,
    rng: Rng,
    swarm: SwarmConfig,
    /// The signals since the swarm configuration was drawn.
    known_signals: Vec<KnownSignal>,
    /// What decides the faults in place of the swarm configuration, in a branch or a run of servers.
    pub(super) choices: Option<Choices>,
    captures: Vec<Capture>,
    deferred: DeferredMessages,
    /// The calls that choices have asked for, until the director passes them on.
    pub(super) bursts: Vec<Burst>,
    blackout: Blackout,
    /// The time of the next spontaneous fault.
    next_random: u64,
    injections: Vec<ScheduledInjection>,
    /// The scheduled recovery for each active fault.
    recoveries: Decided,
    /// The peers that the nemesis has crashed and not restarted.
    down: Vec<u32>,
    /// The number of those peers that never restart.
    killed: usize,
    /// Whether the window has ended.
    is_over: bool,
    /// A program has asked for no faults before this time.
    quiet_until: u64,
}

impl ActiveNemesis {
    pub(super) fn new(
        nemesis: Nemesis,
        from: u64,
        seed: u64,
        peers: u32,
        has_sessions: bool,
        hazards: Option<Hazards>,
    ) -> Self {
        Self {
            scope: Scope::new(&nemesis, from, seed, peers, hazards).into(),
            lasts_until: 0,
            window: from.max(1)..from + nanos(nemesis.duration),
            deferred: DeferredMessages::until(from + nanos(nemesis.duration)),
            peers,
            has_sessions,
            session_breaks: BTreeMap::new(),
            may_lose_disk: nemesis.lose_disks.resolve(seed, peers),
            nemesis: nemesis.into(),
            rng: Rng::new(seed),
            swarm: SwarmConfig::default(),
            known_signals: Vec::new(),
            choices: None,
            captures: Vec::new(),
            bursts: Vec::new(),
            blackout: Blackout::Never,
            next_random: 0,
            injections: Vec::new(),
            recoveries: Vec::new(),
            down: Vec::new(),
            killed: 0,
            is_over: false,
            quiet_until: 0,
        }
    }

    pub(super) fn window(&self) -> Range<u64> {
        self.window.clone()
    }

    /// Draws a new swarm configuration that applies from `time` on, and reschedules some of the pending recoveries.
    pub(super) fn reseed(&mut self, seed: u64, time: u64) {
        let time = time.max(self.window.start);
        self.rng = Rng::new(seed);
        self.swarm = SwarmConfig::draw(&mut self.rng, &self.nemesis, self.scope.duration);
        self.known_signals.clear();
        self.injections.clear();
        self.next_random = time + self.rng.below(2 * self.swarm.gap);
        for (at, _) in &mut self.recoveries {
            match self.rng.below(4) {
                0 => *at = time,
                1 => *at = time + self.rng.below(2 * self.swarm.gap),
                _ => {}
            }
        }
    }

    pub(super) fn take_deferrals(&mut self) -> impl Iterator<Item = Deferral> {
        self.deferred.deferrals.drain(..)
    }

    /// Ends the faults that can be ended, and causes no new one before `until`.
    pub(super) fn suspend(&mut self, time: u64, until: u64) {
        if until > self.quiet_until.max(time) {
            self.quiet_until = until;
            self.resolve(time);
        }
    }

    /// Returns the start of the window, or the end of the latest suspension if that is later.
    pub(super) fn active_since(&self) -> u64 {
        self.window.start.max(self.quiet_until)
    }

    pub(super) fn is_active(&self, time: u64) -> bool {
        self.window.contains(&time) && time >= self.quiet_until
    }

    /// Whether the window has not ended, or a deferred message has not arrived.
    pub(super) fn is_busy(&self) -> bool {
        !self.is_over || !self.deferred.is_empty()
    }

    /// Returns the next time at which [`ActiveNemesis::wake`] has work to do.
    pub(super) fn due(&self) -> Option<u64> {
        if self.is_over {
            return self.deferred.due();
        }
        let injections = self.injections.iter().map(|scheduled| scheduled.at);
        let recoveries = self.recoveries.iter().map(|(at, _)| *at);
        let others = [self.choice_due(), self.deferred.due(), Some(self.next_random), Some(self.window.end)];
        injections.chain(recoveries).chain(others.into_iter().flatten()).min()
    }

    /// Returns the time until which the peers may settle after the faults.
    fn settled_at(&self) -> u64 {
        self.window.end + nanos(self.nemesis.settle)
    }

    /// Returns the pending recoveries, followed by a `Wait` for the end of the settling period.
    pub(super) fn outstanding(&self) -> Decided {
        let mut entries = Vec::new();
        for (at, fault) in &self.recoveries {
            entries.push(((*at).min(self.window.end), fault.clone()));
        }
        if self.is_busy() {
            entries.push((self.settled_at(), Fault::Wait));
        }
        entries
    }

    /// Adds the faults and recoveries that are due to `out`.
    pub(super) fn wake(&mut self, time: u64, run_view: &dyn RunView, out: &mut Decided) {
        if !self.is_busy() {
            return;
        }
        self.deferred.wake(&mut self.rng, time, run_view);
        if time >= self.window.end {
            self.finish(time, out);
            return;
        }
        self.apply_due_recoveries(time, out);
        if self.next_random <= time {
            self.schedule_spontaneous_fault(time);
        }
        self.apply_due_injections(time, run_view, out);
        self.carry_out_choices(time, run_view, out);
    }

    /// Ends all faults, and begins the settling period once no message is deferred any more.
    fn finish(&mut self, time: u64, out: &mut Decided) {
        for (at, fault) in self.recoveries.drain(..) {
            out.push((at.min(self.window.end), fault));
        }
        self.is_over = true;
        // The last deferred messages arrive just after the window, and the run must not complete without them.
        if self.deferred.is_empty() {
            out.push((time.max(self.settled_at()), Fault::Wait));
        }
    }

    fn apply_due_recoveries(&mut self, time: u64, out: &mut Decided) {
        for (_, fault) in self.recoveries.extract_if(.., |(at, _)| *at <= time) {
            if let Fault::Restart { peers: Peers::Numbers(peers), .. } = &fault {
                self.down.retain(|peer| !peers.contains(peer));
                for &peer in peers {
                    self.deferred.on_event(&mut self.rng, time, peer, None);
                }
            }
            out.push((time, fault));
        }
    }

    /// Draws a fault of the swarm configuration for `time`, and the time of the next such fault.
    fn schedule_spontaneous_fault(&mut self, time: u64) {
        self.next_random = time + 1 + self.rng.below(2 * self.swarm.gap);
        let target = self.any_peer();
        if let Some(injection) = self.swarm.draw_injection(&mut self.rng) {
            self.injections.push(ScheduledInjection { at: time, injection, target });
        }
    }

    fn apply_due_injections(&mut self, time: u64, run_view: &dyn RunView, out: &mut Decided) {
        while let Some(index) = self.injections.iter().position(|scheduled| scheduled.at <= time) {
            let ScheduledInjection { injection, target, .. } = self.injections.remove(index);
            let length = self.draw_length(time, injection);
            self.inject(time, injection.action, length, target, run_view, out);
            // Many bugs need the same fault twice in quick succession.
            if self.rng.chance(odds::REPEAT) {
                let at = time + log_uniform(&mut self.rng, injection.length / 100, injection.length);
                self.injections.push(ScheduledInjection { at, injection, target });
            }
        }
    }

    /// Brings all recoveries and deferred messages forward to just after a reboot at `time`.
    fn resolve(&mut self, time: u64) {
        for (at, _) in &mut self.recoveries {
            *at = (*at).min(time + 2);
        }
        self.deferred.release_all_after(time + 1);
    }

    /// Whether [`ActiveNemesis::on_signal`] can react at this time.
    pub(super) fn watches_signals(&self, time: u64) -> bool {
        let is_choosing = self.choices.as_ref().is_some_and(Choices::has_choices_left) || !self.captures.is_empty();
        self.is_active(time) && (self.swarm.reactivity > 0.0 || is_choosing || !self.deferred.is_empty())
    }

    /// Reacts to a peer's action. `flight` is the message that the peer sent, unless it is already lost.
    pub(super) fn on_signal(
        &mut self,
        time: u64,
        peer: u32,
        signal: Signal,
        flight: Option<InFlight>,
        out: &mut Decided,
    ) {
        if !self.watches_signals(time) {
            return;
        }
        let event = Event { time, peer, key: hash(&signal), flight };
        let must_reboot = self.deferred.on_event(&mut self.rng, time, peer, Some(event.key));
        if must_reboot {
            self.injections.push(ScheduledInjection { at: time + 1, injection: Injection::REBOOT, target: peer });
        }
        if let Some(choices) = &mut self.choices {
            choices.on_event(event);
            if let Some(flight) = flight {
                self.offer_to_captures(time, flight);
            }
        } else if let Some(reaction) = self.draw_reaction(event) {
            self.react(event, reaction, out);
        }
    }

    /// Returns the swarm configuration's reaction to an event, if it has one and that fires this time.
    fn draw_reaction(&mut self, event: Event) -> Option<Reaction> {
        let known = match self.known_signals.iter().position(|known| known.hash == event.key) {
            Some(index) => &mut self.known_signals[index],
            None => {
                let reaction = self.swarm.reaction(event.key);
                self.known_signals.push_mut(KnownSignal { hash: event.key, reaction, cooldown_until: 0 })
            }
        };
        let reaction = known.reaction?;
        if event.time < known.cooldown_until || !self.rng.chance(reaction.probability) {
            return None;
        }
        // Skip the cooldown half of the time, so that consecutive signals, as in a broadcast, can each trigger a fault.
        let cooldown = if self.rng.chance(odds::NO_COOLDOWN) { 0 } else { reaction.cooldown };
        known.cooldown_until = event.time + cooldown;
        Some(reaction)
    }

    /// Carries out a reaction. A fault of messages hits the event's own message, if there is one. Any other fault is
    /// scheduled for one of the event's peers.
    fn react(&mut self, event: Event, reaction: Reaction, out: &mut Decided) {
        let Event { time, peer, flight, .. } = event;
        let Reaction { injection, delay, at_receiver, .. } = reaction;
        if injection.action == Action::Drop
            && self.has_sessions
            && let Some(flight) = flight
            && !self.try_break_session(time, flight)
        {
            return;
        }
        // The draw happens even without a message. Skipping it would change the digests of seeds.
        let intercept = self.draw_intercept(event, injection);
        if let Some(flight) = flight
            && let Some(intercept) = intercept
        {
            out.push((flight.arrives, flight.intercept(intercept)));
            return;
        }
        let target = match flight {
            Some(flight) if at_receiver => flight.to,
            _ => peer,
        };
        let at = time + 1 + self.rng.below(delay + 1);
        self.injections.push(ScheduledInjection { at, injection, target });
    }

    /// Draws what an injection does to the message of an event. Returns `None` unless it can hit a single message.
    fn draw_intercept(&mut self, event: Event, injection: Injection) -> Option<Intercept> {
        match injection.action {
            Action::Drop => Some(Intercept::DropNext),
            // A session's messages arrive one by one, so their delays would add up and stall it long after the window.
            Action::Hold if self.has_sessions => {
                let start = event.flight.map_or(event.time, |flight| flight.arrives).min(self.window.end - 1);
                let length = self.draw_length(start, injection);
                self.lasts_until = self.lasts_until.max(start + nanos(length));
                Some(Intercept::HoldFor(length))
            }
            Action::Hold => Some(Intercept::DelayNext(self.draw_length(event.time, injection))),
            Action::Duplicate => Some(Intercept::DuplicateNext(self.draw_length(event.time, injection))),
            _ => None,
        }
    }

    /// Returns whether this message may be dropped, which breaks its session, and if so notes that it will be.
    ///
    /// The messages behind it are lost with the session. A drop that was meant for one of them would break the next
    /// session instead, and so on, long after the window.
    fn try_break_session(&mut self, time: u64, flight: InFlight) -> bool {
        let breaks_at = self.session_breaks.entry((flight.from, flight.to)).or_default();
        let may_break = *breaks_at <= time && flight.arrives < self.window.end;
        if may_break {
            *breaks_at = flight.arrives;
        }
        may_break
    }

    /// Returns whether the nemesis makes this fault point fire.
    pub(super) fn fires(&self, time: u64, peer: u32, point: &str) -> bool {
        // The window of a nemesis that starts with the run begins at 1 ns, but peers boot at time zero.
        self.is_active(time.max(1)) && self.swarm.fires(time, peer, point)
    }

    /// Samples a duration around `injection.length`, rounded up to milliseconds and capped at the fault window's end.
    fn draw_length(&mut self, time: u64, injection: Injection) -> Duration {
        let length = (injection.length / 2 + self.rng.below(injection.length + 1)).next_multiple_of(MILLISECOND);
        Duration::from_nanos(length.min(self.window.end - time))
    }

    fn any_peer(&mut self) -> u32 {
        1 + self.rng.below(self.peers.into()) as u32
    }
}
