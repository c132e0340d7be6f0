//! A running nemesis: draws faults from its swarm configuration and schedules their recoveries.

mod faults;
mod split_broadcast;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::plan::{Fault, FaultKind, Hazards, Intercept, Nemesis, Peers, SiteKind};
use rumormill_core::time::nanos;

use super::aims::{Aims, Lone, Targets, has_way_down};
use super::campaign::{Aim, draw_around};
use super::clients::{Burst, Ration};
use super::episodes::{Episodes, Step};
use super::ghosts::Ghosts;
use super::outage::draw_lone_pause;
use super::schedulers::draw_scheduler;
use super::survey::Chosen;
use super::swarm::{Action, Injection, Reaction, SwarmConfig};
use crate::draws::log_uniform;
use crate::steering::{Decided, GhostCommand, InFlight, RunView, Signal};

/// The probabilities of the draws in this file.
mod odds {
    /// A branch draws a new configuration.
    pub const FRESH_SWARM: f64 = 0.7;
    /// A branch has no faults after its first ones.
    pub const CALM_BRANCH: f64 = 0.5;
    /// A branch begins with one more fault.
    pub const FURTHER_FAULT: f64 = 0.3;
    /// Such a fault hits the peer at which the run branches.
    pub const FOCUS: f64 = 0.6;
    /// It comes without a delay.
    pub const PROMPT_FAULT: f64 = 0.4;
    /// Episodes begin with the window.
    pub const PROMPT_EPISODES: f64 = 0.3;
    /// Episodes are the only faults.
    pub const ONLY_EPISODES: f64 = 0.3;
    /// A fault comes again soon.
    pub const REPEAT: f64 = 0.2;
    /// The next signal may trigger a reaction again.
    pub const NO_COOLDOWN: f64 = 0.5;
    /// A branch at a change of a file has a kill, which keeps that change, and not a power cut.
    pub const KEEP_CHANGES: f64 = 0.7;
}

/// The share of kills, as against power cuts, among the runs that have only aimed faults.
const KILL_CHANCE: f64 = 0.25;

/// So many calls have no pauses between them once there is a bridge. Its halves compete only if their calls overlap.
const RIVAL_CALLS: u32 = 200;

#[derive(Clone)]
pub(super) struct ActiveNemesis {
    nemesis: std::sync::Arc<Nemesis>,
    window: Range<u64>,
    peers: u32,
    has_sessions: bool,
    /// When a dropped message breaks the session from one peer to another.
    session_breaks: BTreeMap<(u32, u32), u64>,
    /// The peers that may crash, and those that may lose their disks. Both are sorted.
    victims: Vec<u32>,
    may_lose_disk: Vec<u32>,
    rng: Rng,
    swarm: SwarmConfig,
    /// For each signal seen so far: its hash, its reaction, and the earliest time of the next reaction.
    reactions: Vec<(u64, Option<Reaction>, u64)>,
    episodes: Option<Episodes>,
    ghosts: Ghosts,
    /// The calls that episodes and bridges have asked for, until the director passes them on.
    pub(super) bursts: Vec<Burst>,
    /// Likewise, those that a split broadcast has asked for.
    pub(super) ration: Option<Ration>,
    /// Set if the peers are servers, which have sites.
    targets: Option<Targets>,
    pub(super) aims: Aims,
    /// The time of the next spontaneous fault.
    next_random: u64,
    /// Scheduled faults, with their times and targets.
    injections: Vec<(u64, Injection, u32)>,
    /// The scheduled recovery for each active fault.
    recoveries: Decided,
    /// The peers that the nemesis has crashed and not restarted. `killed` counts those that never restart.
    down: Vec<u32>,
    killed: usize,
    is_over: bool,
    /// A program has asked for no faults before this time.
    quiet_until: u64,
}

impl ActiveNemesis {
    pub(super) fn new(nemesis: Nemesis, from: u64, seed: u64, peers: u32, has_sessions: bool) -> Self {
        Self {
            window: from.max(1)..from + nanos(nemesis.duration),
            ghosts: Ghosts::until(from + nanos(nemesis.duration)),
            peers,
            has_sessions,
            session_breaks: BTreeMap::new(),
            victims: nemesis.peers.resolve(seed, peers),
            may_lose_disk: nemesis.lose_disks.resolve(seed, peers),
            nemesis: nemesis.into(),
            rng: Rng::new(seed),
            swarm: SwarmConfig::default(),
            reactions: Vec::new(),
            episodes: None,
            bursts: Vec::new(),
            ration: None,
            targets: None,
            aims: Aims::default(),
            next_random: 0,
            injections: Vec::new(),
            recoveries: Vec::new(),
            down: Vec::new(),
            killed: 0,
            is_over: false,
            quiet_until: 0,
        }
    }

    /// Lets it aim at the sites of servers, from its next reseeding on.
    pub(super) fn aiming(self, hazards: Option<Hazards>, seed: u64) -> Self {
        Self { targets: hazards.map(|hazards| Targets::new(hazards, &self.victims, seed)), ..self }
    }

    pub(super) fn window(&self) -> Range<u64> {
        self.window.clone()
    }

    /// Draws a new swarm configuration that applies from `time` on, and reschedules some of the pending recoveries.
    pub(super) fn reseed(&mut self, seed: u64, time: u64, focus: Option<u32>) {
        let time = time.max(self.window.start);
        self.rng = Rng::new(seed);
        let fresh = SwarmConfig::draw(&mut self.rng, &self.nemesis, nanos(self.nemesis.duration));
        // When branching, sometimes keep the configuration that reached this rare state, as it may reach others.
        if focus.is_none() || self.rng.chance(odds::FRESH_SWARM) {
            self.swarm = fresh.clone();
        }
        self.reactions.clear();
        self.injections.clear();
        self.episodes = None;
        self.next_random = time + self.rng.below(2 * self.swarm.gap);
        if let Some(targets) = &self.targets {
            self.aims = Aims::draw(seed, &self.nemesis, targets, time..self.window.end);
            // In a graceful stop, a server would finish the step at which it was struck.
            self.swarm.preferred_way = self.aims.is_alone.then(|| self.draw_sudden_way(KILL_CHANCE));
        }
        // In half of the branches, inject nothing after the initial faults, so the protocol runs on undisturbed.
        if focus.is_some() && self.rng.chance(odds::CALM_BRANCH) || self.aims.is_alone {
            self.stop_independent_faults();
        }
        for (at, _) in &mut self.recoveries {
            match self.rng.below(4) {
                0 => *at = time,
                1 => *at = time + self.rng.below(2 * self.swarm.gap),
                _ => {}
            }
        }
        while let Some(focus) = focus.filter(|_| self.injections.is_empty() || self.rng.chance(odds::FURTHER_FAULT)) {
            let target = if self.rng.chance(odds::FOCUS) { focus } else { self.any_peer() };
            let duration = nanos(self.nemesis.duration);
            let delay = if self.rng.chance(odds::PROMPT_FAULT) {
                0
            } else {
                log_uniform(&mut self.rng, duration / 5000, duration / 50)
            };
            let Some(injection) = fresh.draw_injection(&mut self.rng) else { break };
            self.injections.push((time + delay, injection, target));
        }
    }

    /// Adds episodes of correlated faults from `time` on. A run that has them from its start may also get a scheduler.
    pub(super) fn start_episodes(&mut self, time: u64) {
        if time <= self.window.start && self.nemesis.kinds.contains(&FaultKind::Delay) {
            self.injections.extend(draw_scheduler(&mut self.rng, &self.window, self.peers));
        }
        let is_immediate = time > self.window.start || self.rng.chance(odds::PROMPT_EPISODES);
        let wait = if is_immediate { 0 } else { self.rng.below(nanos(self.nemesis.duration) / 2 + 1) };
        let earliest = time.max(self.window.start) + wait;
        let episodes = self.episodes.insert(Episodes::draw(&mut self.rng, &self.nemesis, earliest, self.peers));
        if episodes.is_schism {
            self.injections.clear();
        }
        // Sometimes leave out the independent faults, which can mask the effect of an episode.
        if self.rng.chance(odds::ONLY_EPISODES) || episodes.is_schism {
            self.stop_independent_faults();
        }
    }

    /// Replaces all faults by one partition. It shows whether some group of peers can contradict the present state.
    pub(super) fn start_schism(&mut self, time: u64) {
        if !self.is_active(time) || !self.nemesis.kinds.contains(&FaultKind::Partition) {
            return;
        }
        self.stop_independent_faults();
        self.aims.cease();
        let healed = self.resolve(time, 0);
        let action = if self.peers > 3 { Action::Split } else { Action::Isolate };
        let target = self.any_peer();
        self.injections = vec![(healed, Injection { action, length: nanos(self.nemesis.duration) }, target)];
    }

    pub(super) fn allows(&self, lone: Lone) -> bool {
        !self.window.is_empty()
            && self.targets.as_ref().is_some_and(|targets| targets.allows(lone, &self.nemesis.kinds))
    }

    /// Replaces all faults by this one, if it is allowed.
    pub(super) fn start_lone(&mut self, lone: Lone) {
        if !self.allows(lone) {
            return;
        }
        self.stop_independent_faults();
        self.injections.clear();
        self.aims.cease();
        self.aims.is_alone = true;
        match lone {
            Lone::Pause => {
                let pause = draw_lone_pause(&mut self.rng, &self.nemesis.kinds, &self.victims, &self.window);
                self.injections.extend(pause);
            }
            Lone::Outage => {
                self.swarm.preferred_way = Some(self.draw_sudden_way(KILL_CHANCE));
                self.aims.plan_lone_outage(&mut self.rng, &self.window);
            }
            Lone::Bridge => {
                self.swarm.preferred_way = Some(self.draw_sudden_way(0.0));
                self.aims.plan_lone_bridge(&mut self.rng, &self.window);
            }
            Lone::Damage => self.aims.plan_lone_damage(&mut self.rng, &self.window),
        }
    }

    fn stop_independent_faults(&mut self) {
        self.swarm.reactivity = 0.0;
        self.next_random = self.window.end;
    }

    /// Lets the strike at a crash point take its course. Other faults would cost time, and could mask its effect.
    pub(super) fn follow(&mut self, chosen: &Chosen) {
        self.rng = Rng::new(chosen.variant);
        self.injections.clear();
        self.stop_independent_faults();
        // A power cut would mostly undo the change that has just been made, and so repeat an earlier point.
        let follows_change = matches!(chosen.point.site.kind(), SiteKind::Write | SiteKind::Metadata);
        let keeps_changes = match chosen.point.aim {
            Aim::StalledSync => true,
            Aim::HastySend => false,
            _ => follows_change,
        };
        self.swarm.preferred_way = Some(self.draw_sudden_way(if keeps_changes { odds::KEEP_CHANGES } else { 0.0 }));
        self.aims.follow(&mut self.rng, chosen);
    }

    /// Draws between a kill and a power cut, as far as the nemesis has them.
    fn draw_sudden_way(&mut self, kill_chance: f64) -> FaultKind {
        let has_power_cuts = has_way_down(&self.nemesis.kinds, FaultKind::PowerCut);
        if has_power_cuts && !self.rng.chance(kill_chance) { FaultKind::PowerCut } else { FaultKind::Sigkill }
    }

    pub(super) fn take_ghost_commands(&mut self) -> impl Iterator<Item = GhostCommand> {
        self.ghosts.commands.drain(..)
    }

    pub(super) fn heal_by(&mut self, time: u64) {
        self.window.end = self.window.end.min(time);
        self.ghosts.deadline = self.window.end;
    }

    /// Heals all that it can, and causes no fault before `until`.
    pub(super) fn suspend(&mut self, time: u64, until: u64) {
        if until > self.quiet_until.max(time) {
            self.quiet_until = until;
            self.resolve(time, 0);
        }
    }

    pub(super) fn active_since(&self) -> u64 {
        self.window.start.max(self.quiet_until)
    }

    pub(super) fn is_active(&self, time: u64) -> bool {
        self.window.contains(&time) && time >= self.quiet_until
    }

    pub(super) fn is_busy(&self) -> bool {
        !self.is_over || !self.ghosts.is_empty()
    }

    pub(super) fn due(&self) -> Option<u64> {
        let pending = self.injections.iter().map(|(at, ..)| *at).chain(self.recoveries.iter().map(|(at, _)| *at));
        let pending = pending.chain(self.episodes.as_ref().and_then(Episodes::due));
        let pending = pending.chain(self.aims.due());
        let faults = (!self.is_over).then(|| pending.fold(self.next_random.min(self.window.end), u64::min));
        faults.into_iter().chain(self.ghosts.due()).min()
    }

    /// Returns the pending recoveries, followed by a `Wait` for the end of the settling period.
    pub(super) fn outstanding(&self) -> Decided {
        let recoveries = self.recoveries.iter().map(|(at, fault)| ((*at).min(self.window.end), fault.clone()));
        let wait = self.due().map(|_| (self.window.end + nanos(self.nemesis.settle), Fault::Wait));
        recoveries.chain(wait).collect()
    }

    pub(super) fn wake(&mut self, time: u64, run_view: &dyn RunView, out: &mut Decided) {
        if self.due().is_none() {
            return;
        }
        self.ghosts.wake(&mut self.rng, time, run_view);
        if time >= self.window.end {
            out.extend(self.recoveries.drain(..).map(|(at, fault)| (at.min(self.window.end), fault)));
            self.is_over = true;
            // The last ghosts arrive just after the window, and the run must not complete without them.
            let end = time.max(self.window.end + nanos(self.nemesis.settle));
            return out.extend(self.due().is_none().then_some((end, Fault::Wait)));
        }
        for (_, fault) in self.recoveries.extract_if(.., |(at, _)| *at <= time) {
            if let Fault::Restart { peers: Peers::Numbers(peers), .. } = &fault {
                self.down.retain(|peer| !peers.contains(peer));
                peers.iter().for_each(|&peer| _ = self.ghosts.signal(&mut self.rng, time, peer, None));
            }
            out.push((time, fault));
        }
        for (injection, target) in self.aims.take_planned(time) {
            let length = self.length(time, injection);
            self.inject(time, injection.action, length, target, run_view, out);
        }
        if self.next_random <= time {
            self.next_random = time + 1 + self.rng.below(2 * self.swarm.gap);
            let target = self.any_peer();
            self.injections.extend(self.swarm.draw_injection(&mut self.rng).map(|injection| (time, injection, target)));
        }
        while let Some(place) = self.injections.iter().position(|(at, ..)| *at <= time) {
            let (_, injection, target) = self.injections.remove(place);
            let length = self.length(time, injection);
            self.inject(time, injection.action, length, target, run_view, out);
            // Many bugs need the same fault twice in quick succession.
            if !matches!(injection.action, Action::Shuffle | Action::Demote) && self.rng.chance(odds::REPEAT) {
                let again = time + log_uniform(&mut self.rng, injection.length / 100, injection.length);
                self.injections.push((again, injection, target));
            }
        }
        while let Some(step) = self.episodes.as_mut().and_then(|episodes| episodes.take_due(time)) {
            match step {
                Step::Inject(Injection { action, length }, target) => {
                    let length = Duration::from_nanos(length.min(self.window.end - time));
                    self.inject(time, action, length, target, run_view, out);
                }
                Step::Call(burst) => self.bursts.push(burst),
                Step::Resolve(spread) => _ = self.resolve(time, spread),
            }
        }
    }

    /// Brings all recoveries and ghosts forward to within `spread` nanoseconds of `time`, but after a reboot at that time.
    /// Returns the time by which that is over.
    fn resolve(&mut self, time: u64, spread: u64) -> u64 {
        let time = time + 1;
        for (at, _) in &mut self.recoveries {
            *at = (*at).min(time + 1 + self.rng.below(spread + 1));
        }
        self.ghosts.hasten(&mut self.rng, time, spread);
        time + 1 + spread
    }

    pub(super) fn watches_signals(&self, time: u64) -> bool {
        self.is_active(time) && (self.swarm.reactivity > 0.0 || self.episodes.is_some() || !self.ghosts.is_empty())
    }

    pub(super) fn signal(&mut self, time: u64, peer: u32, signal: Signal, flight: Option<InFlight>, out: &mut Decided) {
        if !self.watches_signals(time) {
            return;
        }
        let signal = hash(&signal);
        if self.ghosts.signal(&mut self.rng, time, peer, Some(signal)) {
            self.injections.push((time + 1, Injection::REBOOT, peer));
        }
        if let Some(episodes) = &mut self.episodes {
            episodes.signal(&mut self.rng, time, peer, signal, flight);
            if flight.is_some_and(|flight| episodes.capture(&mut self.rng, time, flight, &mut self.ghosts)) {
                return;
            }
        }
        let place = self.reactions.iter().position(|(known, ..)| *known == signal).unwrap_or_else(|| {
            self.reactions.push((signal, self.swarm.reaction(signal), 0));
            self.reactions.len() - 1
        });
        let (_, Some(reaction), earliest) = &mut self.reactions[place] else { return };
        if time < *earliest || !self.rng.chance(reaction.probability) {
            return;
        }
        // Skip the cooldown half of the time, so that consecutive signals, as in a broadcast, can each trigger a fault.
        *earliest = time + if self.rng.chance(odds::NO_COOLDOWN) { 0 } else { reaction.pause };
        let Reaction { injection, delay, at_receiver, .. } = *reaction;
        let action = match injection.action {
            Action::Drop if self.has_sessions && flight.is_some_and(|flight| !self.break_session(time, flight)) => {
                return;
            }
            Action::Drop => Some(Intercept::DropNext),
            // A session's messages arrive one by one, so their delays would add up and stall it long after the window.
            Action::Hold if self.has_sessions => {
                let start = flight.map_or(time, |flight| flight.arrives).min(self.window.end - 1);
                Some(Intercept::HoldFor(self.length(start, injection)))
            }
            Action::Hold => Some(Intercept::DelayNext(self.length(time, injection))),
            Action::Duplicate => Some(Intercept::DuplicateNext(self.length(time, injection))),
            _ => None,
        };
        if let Some((flight, action)) = flight.zip(action) {
            return out.push((flight.arrives, flight.intercept(action)));
        }
        let target = flight.filter(|_| at_receiver).map_or(peer, |flight| flight.to);
        self.injections.push((time + 1 + self.rng.below(delay + 1), injection, target));
    }

    /// Returns whether this message may be dropped, which breaks its session, and if so notes that it will be.
    ///
    /// The messages behind it are lost with the session. A drop that was meant for one of them would break the next
    /// session instead, and so on, long after the window.
    fn break_session(&mut self, time: u64, flight: InFlight) -> bool {
        let breaks_at = self.session_breaks.entry((flight.from, flight.to)).or_default();
        let may_break = *breaks_at <= time && flight.arrives < self.window.end;
        if may_break {
            *breaks_at = flight.arrives;
        }
        may_break
    }

    pub(super) fn fires(&self, time: u64, peer: u32, point: &str) -> bool {
        // The window of a nemesis that starts with the run begins at 1 ns, but peers boot at time zero.
        self.is_active(time.max(1)) && !self.aims.is_alone && self.swarm.fires(time, peer, point)
    }

    /// Samples a duration around `injection.length`, rounded up to milliseconds and capped at the fault window's end.
    fn length(&mut self, time: u64, injection: Injection) -> Duration {
        let length = match injection.action {
            Action::TurnAway | Action::KeepDown => injection.length,
            _ => draw_around(&mut self.rng, injection.length),
        };
        Duration::from_nanos(length.min(self.window.end - time))
    }

    fn any_peer(&mut self) -> u32 {
        1 + self.rng.below(self.peers.into()) as u32
    }
}
