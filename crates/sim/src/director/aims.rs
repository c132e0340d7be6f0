//! Aims a nemesis's faults at the [sites](rumormill_core::plan::SiteSet) of servers: draws a few
//! [campaigns](super::campaign), and plans the crashes that follow their strikes.
//!
//! A stall and a slow thread are the change points of PCT (Burckhardt et al., ASPLOS 2010). Unlike there, they last
//! for a time, because a server's other threads mostly wait for packets and timers, and cannot overtake at once.
//!
//! After a failed sync, the server often stops gracefully and then loses power. It believes that everything is on its
//! disk, and so repairs nothing from its log. Some runs end with a power cut of all servers, which shows what their
//! disks really hold.

mod bridge;
mod lone;

use std::ops::Range;
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::facts::Site;
use rumormill_core::plan::{FaultKind, Hazards, Nemesis, SiteSet, Strike, Tactic};
use rumormill_core::time::nanos;

use super::campaign::{
    Aim, CRASH_PARTS, CRASH_POINTS, Campaign, FREEZE_FOR_CRASH, LEEWAY, MILLISECOND, draw_around, draw_damage,
};
use super::outage::{Outage, SERVERS_MIN, draw_absence};
use super::survey::Chosen;
use super::swarm::{Action, Injection};
use crate::draws::{log_uniform, pick};
use crate::steering::Aimed;
use bridge::Bridge;

pub(crate) use lone::Lone;

/// The probabilities of the draws in this file.
mod odds {
    /// Another host goes down with the one that was struck. Each strike picks one.
    pub const OTHERS_CRASH: [f64; 5] = [0.0, 0.0, 0.0, 0.5, 1.0];
    /// Hung syncs spare one server.
    pub const SPARED_SERVER: f64 = 0.8;
    /// Stalls come on top of the other campaigns.
    pub const EXTRA_STALL: f64 = 0.3;
    /// The campaigns are a run's only faults.
    pub const ALONE: f64 = 0.6;
    /// The other threads go on before the crash at a crash point.
    pub const REPRIEVE: f64 = 0.3;
    /// A paused server gets no calls.
    pub const TURN_AWAY: f64 = 0.5;
    /// A restart follows the stall at a function.
    pub const RESTART_AFTER_STALL: f64 = 0.7;
    /// A server is switched off after a chosen sync has failed.
    pub const SWITCH_OFF_AT_POINT: f64 = 0.5;
    /// All servers crash once more, late in a branch.
    pub const LATE_BLACKOUT: f64 = 0.4;
    /// A server is switched off after a campaign has failed its sync.
    pub const SWITCH_OFF: f64 = 0.3;
    /// One server comes back late from a blackout.
    pub const LATE_RETURN: f64 = 0.8;
    /// A crashed server comes back at once.
    pub const REBOOT: f64 = 0.4;
    /// All servers crash late in a run with campaigns.
    pub const BLACKOUT: f64 = 0.15;
    /// The same with errors of the disk, which show only then.
    pub const BLACKOUT_AFTER_ERRORS: f64 = 0.8;
}

/// The wait at a late point lasts between these parts of the nemesis's duration, which is meant to be longer than a timeout or a batch.
const PAUSE_PARTS: (u64, u64) = (5, 2);

/// The campaigns of one run or branch.
#[derive(Clone, Default)]
pub(super) struct Aims {
    campaigns: Vec<Campaign>,
    bridge: Option<Bridge>,
    /// Whether the run has no other faults, which cost time and can mask these.
    pub(super) is_alone: bool,
    /// The faults that the nemesis has yet to take, with their times and targets.
    planned: Vec<(u64, Injection, u32)>,
    /// When all servers crash, unless some fault has happened by then. A campaign's sites may never be visited.
    pub(super) fallback: Option<u64>,
    /// The aims at which a search may choose crash points.
    surveyed: Vec<Aim>,
    /// Whether the nemesis has both graceful stops and power cuts.
    may_switch_off: bool,
    may_crash: bool,
    may_stall: bool,
    fragile: Vec<u32>,
    victims: Vec<u32>,
    duration: u64,
    end: u64,
    salt: u64,
}

/// The hosts that a nemesis can aim at. They are the same in all branches of a run.
#[derive(Clone)]
pub(super) struct Targets {
    hazards: Hazards,
    victims: Vec<u32>,
    /// The minority whose files may be damaged.
    fragile: Vec<u32>,
}

impl Targets {
    pub(super) fn new(hazards: Hazards, victims: &[u32], seed: u64) -> Self {
        let mut fragile = victims.to_vec();
        Rng::new(seed).shuffle(&mut fragile);
        fragile.truncate(if hazards.damaged_files { victims.len().saturating_sub(1) / 2 } else { 0 });
        Self { hazards, victims: victims.into(), fragile }
    }

    /// Returns the aims that a nemesis allows, each as often as it is to be drawn.
    fn aims(&self, kinds: &[FaultKind]) -> Vec<Aim> {
        let may_cut_power = has_way_down(kinds, FaultKind::PowerCut);
        let may_pause = kinds.contains(&FaultKind::Pause);
        let weights = [
            (Tactic::Crash, Aim::Crash, may_crash(kinds), 5),
            (Tactic::Pause, Aim::Pause, may_pause && self.victims.len() > 1, 2),
            (Tactic::StalledSync, Aim::StalledSync, may_pause, 1),
            (Tactic::StallAtCall, Aim::StallAtCall, may_pause, 3),
            (Tactic::StallAtFunction, Aim::StallAtFunction, may_pause, 2),
            (Tactic::SlowThread, Aim::SlowThread, may_pause, 2),
            (Tactic::HungSync, Aim::HungSync, may_pause && may_cut_power, 2),
            // What a failed sync has dropped stays readable until a crash.
            (Tactic::FailedSync, Aim::FailedSync, self.hazards.disk_errors && may_crash(kinds), 3),
            (Tactic::FullDisk, Aim::FullDisk, self.hazards.disk_errors, 1),
            (Tactic::Damage, Aim::Damage, !self.fragile.is_empty(), 4),
        ];
        let allowed = weights.into_iter().filter(|(tactic, _, is_allowed, _)| *is_allowed && self.uses(*tactic));
        allowed.flat_map(|(_, aim, _, weight)| std::iter::repeat_n(aim, weight)).collect()
    }

    const fn uses(&self, tactic: Tactic) -> bool {
        !self.hazards.without.contains(tactic)
    }

    /// Returns the aims of crash points, which need no campaign.
    fn aims_of_branches(&self, kinds: &[FaultKind]) -> impl Iterator<Item = Aim> {
        let may_split_broadcast = self.uses(Tactic::HastySend)
            && kinds.contains(&FaultKind::Loss)
            && has_way_down(kinds, FaultKind::PowerCut)
            && self.victims.len() >= SERVERS_MIN;
        [Aim::Crash].into_iter().chain(may_split_broadcast.then_some(Aim::HastySend))
    }

    fn draw_campaign(&self, rng: &mut Rng, aim: Aim, window: &Range<u64>, duration: u64) -> Campaign {
        let mut servers = if aim == Aim::Damage { self.fragile.clone() } else { self.victims.clone() };
        // One server then has on its disk what the others have only in their memories.
        if aim == Aim::HungSync && servers.len() > 1 && rng.chance(odds::SPARED_SERVER) {
            servers.remove(rng.below(servers.len() as u64) as usize);
        }
        Campaign::draw(rng, aim, servers, window, duration)
    }
}

pub(super) fn has_way_down(kinds: &[FaultKind], way: FaultKind) -> bool {
    kinds.contains(&FaultKind::Crash) || kinds.contains(&way)
}

fn may_crash(kinds: &[FaultKind]) -> bool {
    FaultKind::PARTS_OF_CRASH.into_iter().any(|way| has_way_down(kinds, way))
}

/// Draws a time in the last quarter.
fn late_in(rng: &mut Rng, window: &Range<u64>) -> u64 {
    window.end - 1 - rng.below((window.end - window.start).div_ceil(4))
}

impl Aims {
    /// Draws the campaigns for what is left of a nemesis's window.
    pub(super) fn draw(seed: u64, nemesis: &Nemesis, targets: &Targets, window: Range<u64>) -> Self {
        let rng = &mut Rng::new(hash(&("aims", seed)));
        let allowed = targets.aims(&nemesis.kinds);
        let count = if window.is_empty() { 0 } else { [0, 1, 1, 1, 2, 2, 3][rng.below(7) as usize] };
        let mut chosen: Vec<Aim> = (0..count).filter_map(|_| rng.choose(&allowed).copied()).collect();
        // Stalls hide no other fault, so they also come on top.
        let extra = pick(rng, [Aim::StallAtCall, Aim::StallAtFunction]);
        if count > 0 && allowed.contains(&extra) && rng.chance(odds::EXTRA_STALL) {
            chosen.push(extra);
        }
        let may_crash = may_crash(&nemesis.kinds);
        // Most files are opened and read only at a start.
        if may_crash && chosen.contains(&Aim::Damage) {
            chosen.push(Aim::Crash);
        }
        chosen.sort();
        chosen.dedup();
        let duration = nanos(nemesis.duration);
        let is_surveyed = |aim: &Aim| {
            if aim.is_late() {
                targets.uses(Tactic::LatePoints) && (may_crash || *aim != Aim::StalledSync)
            } else {
                may_crash && targets.uses(Tactic::CrashPoints)
            }
        };
        let mut aims = Self {
            campaigns: chosen.iter().map(|aim| targets.draw_campaign(rng, *aim, &window, duration)).collect(),
            bridge: None,
            is_alone: !chosen.is_empty() && rng.chance(odds::ALONE),
            planned: Vec::new(),
            fallback: None,
            surveyed: targets.aims_of_branches(&nemesis.kinds).chain(allowed).filter(is_surveyed).collect(),
            may_crash,
            may_stall: nemesis.kinds.contains(&FaultKind::Pause),
            may_switch_off: [FaultKind::Shutdown, FaultKind::PowerCut]
                .iter()
                .all(|way| has_way_down(&nemesis.kinds, *way)),
            victims: targets.victims.clone(),
            fragile: targets.fragile.clone(),
            duration,
            end: window.end,
            salt: rng.next_u64(),
        };
        let has_disk_errors = chosen.iter().any(|aim| matches!(aim, Aim::FailedSync | Aim::FullDisk));
        let blackout_chance = if has_disk_errors { odds::BLACKOUT_AFTER_ERRORS } else { odds::BLACKOUT };
        if may_crash && !chosen.is_empty() && rng.chance(blackout_chance) {
            aims.plan_blackout(late_in(rng, &window));
        } else if may_crash && !window.is_empty() {
            aims.fallback = Some(late_in(rng, &window));
        }
        if may_crash
            && targets.uses(Tactic::Outage)
            && let Some(outage) = Outage::draw(seed, &targets.victims, &window)
        {
            aims.plan_outage(rng, outage);
        } else if targets.uses(Tactic::Outage) {
            aims.planned.extend(draw_absence(seed, &nemesis.kinds, &targets.victims, &window));
        }
        aims
    }

    fn plan_outage(&mut self, rng: &mut Rng, outage: Outage) {
        self.planned.extend(outage.crashes);
        if outage.crashes_in_recovery {
            let aim = Aim::CrashInRecovery(outage.server);
            let recovery = outage.from..self.end;
            self.campaigns.push(Campaign::draw(rng, aim, vec![outage.server], &recovery, self.duration));
        }
    }

    pub(super) fn due(&self) -> Option<u64> {
        self.planned.iter().map(|(at, ..)| *at).chain(self.fallback).min()
    }

    /// Returns the faults that are due, with their targets.
    pub(super) fn take_planned(&mut self, time: u64) -> Vec<(Injection, u32)> {
        if self.fallback.take_if(|at| *at <= time).is_some() {
            self.plan_blackout(time);
        }
        self.planned.extract_if(.., |(at, ..)| *at <= time).map(|(_, injection, target)| (injection, target)).collect()
    }

    /// What has gone wrong on a disk shows only once no host has it in memory.
    fn plan_blackout(&mut self, time: u64) {
        self.planned.extend(self.victims.iter().map(|peer| (time, Injection::REBOOT, *peer)));
    }

    /// Returns the aims of a host's crash points, each with its sites.
    pub(super) fn surveyed(&self, time: u64, peer: u32) -> impl Iterator<Item = (Aim, SiteSet)> {
        let targets = |aim: Aim| if aim == Aim::Damage { &self.fragile } else { &self.victims };
        let allowed = CRASH_POINTS
            .into_iter()
            .filter(move |(aim, _)| self.surveyed.contains(aim) && targets(*aim).contains(&peer));
        let takes_long = |aim: Aim| aim.is_pause() || aim == Aim::HastySend;
        let possible = allowed.filter(move |(aim, _)| self.has_time_to_pause(time) || !takes_long(*aim));
        possible.map(|(aim, kinds)| (aim, SiteSet::new(kinds, u64::MAX)))
    }

    /// Whether a search may lengthen this strike. Functions are too dear to watch, so only those with a stall are points.
    pub(super) fn may_lengthen(&self, time: u64, aimed: Aimed) -> bool {
        let campaign =
            aimed.campaign.filter(|(salt, _)| *salt == self.salt).and_then(|(_, index)| self.campaigns.get(index));
        campaign.is_some_and(|campaign| campaign.aim == Aim::StallAtFunction && self.surveyed.contains(&campaign.aim))
            && self.has_time_to_pause(time)
    }

    const fn has_time_to_pause(&self, time: u64) -> bool {
        time + self.duration / PAUSE_PARTS.0 + 2 * LEEWAY < self.end
    }

    /// Returns for how long the other threads or hosts go on, and may overtake the one at a crash point.
    fn reprieve(&self, Chosen { point, variant }: &Chosen) -> u64 {
        let rng = &mut Rng::new(hash(&("reprieve", variant)));
        let (shortest, longest) = match point.aim {
            aim if aim.is_pause() => PAUSE_PARTS,
            Aim::Crash if self.may_stall && rng.chance(odds::REPRIEVE) => (20, 2),
            _ => return 0,
        };
        let time_left = self.end.saturating_sub(point.time + 2 * LEEWAY);
        log_uniform(rng, self.duration / shortest, self.duration / longest).min(time_left) / MILLISECOND * MILLISECOND
    }

    pub(super) fn strike_at(&self, chosen: &Chosen) -> Aimed {
        let strike = match self.reprieve(chosen) {
            _ if chosen.point.aim == Aim::FailedSync => Strike::Fail,
            // The disk has space again before the nemesis ends, since a crash point is at least this far from that.
            _ if chosen.point.aim == Aim::FullDisk => Strike::FillDisk(Duration::from_nanos(2 * LEEWAY)),
            _ if chosen.point.aim == Aim::Damage => draw_damage(&mut Rng::new(chosen.variant)),
            0 => FREEZE_FOR_CRASH,
            length if chosen.point.aim == Aim::Pause => Strike::Freeze(Duration::from_nanos(length)),
            length if matches!(chosen.point.aim, Aim::StalledSync | Aim::StallAtFunction) => {
                Strike::Stall(Duration::from_nanos(length))
            }
            reprieve => Strike::Stall(Duration::from_nanos(reprieve + 2 * LEEWAY)),
        };
        Aimed { strike, armed_at: chosen.point.armed_at, campaign: None }
    }

    /// Ends the campaigns, and drops the faults that they have planned.
    pub(super) fn cease(&mut self) {
        self.campaigns.clear();
        self.bridge = None;
        self.planned.clear();
        self.fallback = None;
    }

    /// Replaces the campaigns by what follows the strike at a crash point.
    pub(super) fn follow(&mut self, rng: &mut Rng, chosen: &Chosen) {
        let point = &chosen.point;
        let time = chosen.point.time + self.reprieve(chosen);
        self.cease();
        self.salt = rng.next_u64();
        self.is_alone = true;
        if point.aim == Aim::Pause && rng.chance(odds::TURN_AWAY) {
            // A backlog of calls would make the server ask the others, and so learn what it has missed.
            let cut = Injection { action: Action::TurnAway, length: time - point.time };
            self.planned.push((point.time + 1, cut, point.peer));
        }
        if matches!(point.aim, Aim::Pause | Aim::Damage) {
            return;
        }
        if point.aim == Aim::HastySend {
            let length = log_uniform(rng, self.duration / PAUSE_PARTS.0, self.duration / PAUSE_PARTS.1);
            self.planned.push((time + 1, Injection { action: Action::SplitBroadcast, length }, point.peer));
            return self.planned.push((time + LEEWAY, Injection::REBOOT, point.peer));
        }
        if point.aim == Aim::StallAtFunction {
            // A snapshot that a race has corrupted shows only if the server restarts before it writes the next.
            let at = (time + log_uniform(rng, self.duration / 100, self.duration / 4)).min(self.end - 1);
            let restarts = self.may_crash && rng.chance(odds::RESTART_AFTER_STALL);
            return self.planned.extend(restarts.then_some((at, Injection::REBOOT, point.peer)));
        }
        if point.aim == Aim::StalledSync {
            // The thread now works off a backlog, which it never has otherwise. This leaves time for a few syncs.
            return self.planned.push((time + rng.below(2 * LEEWAY), Injection::REBOOT, point.peer));
        }
        if matches!(point.aim, Aim::Crash | Aim::HungSync) {
            let length = log_uniform(rng, self.duration / CRASH_PARTS.0, self.duration / CRASH_PARTS.1);
            self.plan_crashes(rng, time, point.peer, length);
        } else if point.aim == Aim::FullDisk {
            // The next snapshot or compaction may replace the incomplete file.
            return self.plan_blackout(time + log_uniform(rng, LEEWAY, self.end - time - 1));
        } else if self.may_switch_off && rng.chance(odds::SWITCH_OFF_AT_POINT) {
            return self.plan_switching_off(rng, time, point.peer);
        }
        // A wrong recovery, such as one that leaves a torn record in a log, often shows only at the next.
        if point.aim == Aim::FailedSync || rng.chance(odds::LATE_BLACKOUT) {
            self.plan_blackout(late_in(rng, &(time..self.end)));
        }
    }

    pub(super) fn watched(&self, time: u64, peer: u32) -> SiteSet {
        let campaigns = self.campaigns.iter().filter(|campaign| campaign.concerns(time, peer));
        let sends = self.bridge.as_ref().and_then(|bridge| bridge.watched(peer));
        campaigns.map(|campaign| campaign.sites).chain(sends).fold(SiteSet::default(), SiteSet::union)
    }

    /// Decides whether to strike at a visit. No strike lasts beyond `end`.
    pub(super) fn decide(&self, time: u64, peer: u32, site: &Site, end: u64) -> Option<Aimed> {
        let rng = &mut Rng::new(hash(&(self.salt, time, peer, site)));
        self.campaigns.iter().enumerate().find_map(|(index, campaign)| {
            let (strike, armed_at) = campaign.decide(rng, time, peer, site, end)?;
            Some(Aimed { strike, armed_at, campaign: Some((self.salt, index)) })
        })
    }

    /// Counts a visit, and plans the crashes that follow the decision at it.
    pub(super) fn visited(&mut self, time: u64, peer: u32, site: &Site, aimed: Option<Aimed>) {
        self.campaigns.iter_mut().for_each(|campaign| campaign.count_visit(time, peer, site));
        if self.bridge.as_mut().is_some_and(|bridge| bridge.reboots_after(time, peer, site)) {
            // A freeze before the crash would swallow the rival's message.
            self.planned.push((time + 1, Injection::REBOOT, peer));
        }
        let Some(Aimed { strike, campaign: Some((salt, index)), .. }) = aimed else { return };
        let Some(campaign) = self.campaigns.get_mut(index).filter(|_| salt == self.salt) else { return };
        self.fallback = None;
        let power_cut = campaign.count_strike(time, site, strike);
        let length = campaign.length;
        let rng = &mut Rng::new(hash(&(self.salt, time, peer)));
        match campaign.aim {
            Aim::Crash => self.plan_crashes(rng, time, peer, length),
            Aim::CrashInRecovery(_) => self.planned.push((time + LEEWAY, Injection::REBOOT, peer)),
            Aim::FailedSync if self.may_switch_off && rng.chance(odds::SWITCH_OFF) => {
                self.plan_switching_off(rng, time, peer)
            }
            Aim::HungSync if let Some(at) = power_cut => self.plan_uneven_blackout(rng, at),
            _ => {}
        }
    }

    /// Stops a server gracefully, and then cuts its power. It believes that all is on its disk, and so repairs nothing
    /// from its log (Rebello et al., "Can Applications Recover from fsync Failures?", ATC 2020).
    fn plan_switching_off(&mut self, rng: &mut Rng, time: u64, peer: u32) {
        let at = time + log_uniform(rng, self.duration / 1000, self.duration / 20);
        // The nemesis varies a length by half, and ends it with its window.
        self.planned.push((at, Injection { action: Action::Stop, length: 2 * self.duration }, peer));
        self.planned.push((self.end - 1, Injection { action: Action::Unplug, length: 1 }, peer));
    }

    /// Takes all servers down. Mostly one comes back late, so that the others have to do without its data.
    fn plan_uneven_blackout(&mut self, rng: &mut Rng, time: u64) {
        let late =
            rng.choose(&self.victims).copied().filter(|_| self.victims.len() > 1 && rng.chance(odds::LATE_RETURN));
        let absence =
            Injection { action: Action::Crash, length: log_uniform(rng, self.duration / 8, self.duration / 3) };
        let crash = |&peer| (time, if late == Some(peer) { absence } else { Injection::REBOOT }, peer);
        self.planned.extend(self.victims.iter().map(crash));
    }

    /// Takes down a host that has just been frozen, and sometimes others, for about this long.
    fn plan_crashes(&mut self, rng: &mut Rng, time: u64, peer: u32, length: u64) {
        let share_of_others = pick(rng, odds::OTHERS_CRASH);
        for &victim in &self.victims {
            if victim == peer || rng.chance(share_of_others) {
                let action = if rng.chance(odds::REBOOT) { Action::Reboot } else { Action::Crash };
                let at = time + if victim == peer { LEEWAY } else { 1 };
                self.planned.push((at, Injection { action, length: draw_around(rng, length) }, victim));
            }
        }
    }
}

#[test]
fn a_late_point_waits_for_long_and_its_crash_comes_during_a_hung_sync_but_after_a_stalled_one() {
    let duration = 1000 * MILLISECOND;
    let late = [Aim::Pause, Aim::HungSync, Aim::StalledSync, Aim::StallAtFunction];
    for (variant, aim) in (0..20).zip(late.into_iter().cycle()) {
        let site = Site::parse("before fsync /host/log").unwrap();
        let point = super::CrashPoint { aim, peer: 1, site, context: 0, time: 0, armed_at: 0, nemesis: 0, after: None };
        let chosen = Chosen { point, variant };
        let mut aims = Aims { duration, end: duration, victims: vec![1], may_crash: true, ..Aims::default() };
        let strike = aims.strike_at(&chosen).strike;
        aims.follow(&mut Rng::new(variant), &chosen);
        match (aim, strike, aims.due()) {
            (Aim::StallAtFunction, Strike::Stall(length), crash) => {
                assert!((duration / 5..crash.unwrap_or(duration)).contains(&nanos(length)))
            }
            (Aim::Pause, Strike::Freeze(length), _) => {
                assert!(nanos(length) >= duration / 5);
                assert!(
                    aims.planned
                        .iter()
                        .all(|(_, injection, _)| (injection.action, injection.length)
                            == (Action::TurnAway, nanos(length)))
                );
            }
            (Aim::HungSync, Strike::Stall(length), Some(crash)) => {
                assert!((duration / 5..nanos(length)).contains(&crash))
            }
            (Aim::StalledSync, Strike::Stall(length), Some(crash)) => {
                assert!((duration / 5..=crash).contains(&nanos(length)))
            }
            other => panic!("{other:?}"),
        }
    }
}
