//! Turns, the points at which a search makes a run branch off, and the visits of sites at which they can happen.

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::facts::Site;
use rumormill_core::plan::SiteSet;
use rumormill_core::rng::mix;
use rumormill_core::time::nanos;
use serde::{Deserialize, Serialize};

use super::choices::{Event, Family, arming_time};
use super::{ActiveNemesis, Director};
use crate::steering::Aimed;

/// How a run goes on after a turn.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Style {
    /// Like the plain run of a seed, which has not branched.
    #[default]
    Seed,
    /// With many faults, which may be all that a bug needs.
    Long,
    /// With a few faults, for a short time. The corpus keeps what they reach, so a deep bug can be found step by step.
    Short,
}

/// A branch point: the moment from which a run draws its faults and calls from a new seed.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Turn {
    /// The time of the turn. A turn without a `visit` follows all events of this time.
    pub time: u64,
    /// The seed of all random decisions after the turn.
    pub seed: u64,
    /// The peer that has just done something rare. The first choice happens there and then.
    pub peer: Option<u32>,
    /// The site that `peer` visits at `time`, if the turn happens at that visit.
    pub visit: Option<Site>,
    /// The family of the first fault.
    pub lead: Option<Family>,
    /// A timeout that the program has set, in nanoseconds.
    pub timeout: Option<u64>,
    /// How the run goes on after the turn.
    pub style: Style,
}

impl Turn {
    /// Returns the time up to which a run is simulated before its director gets the turn. The director must know a
    /// turn at a visit before that visit happens.
    pub fn due(&self) -> u64 {
        if self.visit.is_some() { self.time.saturating_sub(1) } else { self.time }
    }

    fn is_at_visit(&self, time: u64, peer: u32, site: &Site) -> bool {
        self.time == time && self.peer == Some(peer) && self.visit.as_ref() == Some(site)
    }
}

impl Director {
    /// Takes a turn now, or keeps it until its visit if it has one.
    pub fn expect(&mut self, turn: &Turn) {
        if turn.visit.is_some() {
            self.next_turn = Some(turn.clone());
        } else {
            self.take_turn(turn);
        }
    }

    /// Reseeds the generators, and gives the nemeses new choices.
    pub(super) fn take_turn(&mut self, turn: &Turn) {
        self.last_turn = turn.clone();
        self.reseed(turn.seed, turn.time + 1);
        if turn.style != Style::Seed {
            for clients in &mut self.clients {
                clients.draw_think_time_of_branch(turn.time + 1);
            }
        }
        for nemesis in &mut self.nemeses {
            nemesis.take_turn(turn);
        }
    }

    /// Gives each generator a seed of its own, which applies from `time` on.
    fn reseed(&mut self, seed: u64, time: u64) {
        let mut seeds = Rng::new(mix(seed ^ 0x6e65_6d65_7369_7321));
        for nemesis in &mut self.nemeses {
            nemesis.reseed(seeds.next_u64(), time);
        }
        for clients in &mut self.clients {
            clients.reseed(seeds.next_u64(), time);
        }
        if let Some(drivers) = &mut self.drivers {
            drivers.reseed(seeds.next_u64(), time);
        }
    }

    /// Returns the candidates for [`Turn::lead`], each with a weight. A family can come several times.
    pub fn leads(&self) -> Vec<(Family, u32)> {
        self.nemeses.iter().flat_map(|nemesis| nemesis.scope.families()).collect()
    }

    fn active_nemeses(&self, time: u64) -> impl Iterator<Item = &ActiveNemesis> {
        self.nemeses.iter().filter(move |nemesis| nemesis.is_active(time))
    }

    fn active_nemeses_mut(&mut self, time: u64) -> impl Iterator<Item = &mut ActiveNemesis> {
        self.nemeses.iter_mut().filter(move |nemesis| nemesis.is_active(time))
    }

    /// Returns the sites of a host whose visits the survey records.
    fn surveyed_sites(&self, time: u64, peer: u32) -> SiteSet {
        let mut sites = SiteSet::default();
        if self.survey.is_none() {
            return sites;
        }
        for nemesis in self.active_nemeses(time) {
            if nemesis.scope.has_time_to_strike(time) {
                sites = sites.union(nemesis.scope.surveyed_sites(peer));
            }
        }
        sites
    }

    /// Returns the sites of a host that the survey or a choice watches.
    pub(super) fn sites_to_watch(&self, time: u64, peer: u32) -> SiteSet {
        let mut sites = self.surveyed_sites(time, peer);
        for nemesis in self.active_nemeses(time) {
            if let Some(choices) = &nemesis.choices {
                sites = sites.union(choices.watched_sites(time, peer));
            }
        }
        sites
    }

    /// Decides whether a fault strikes at a visit.
    pub(super) fn strike_at(&self, time: u64, peer: u32, site: &Site) -> Option<Aimed> {
        if let Some(turn) = &self.next_turn
            && turn.is_at_visit(time, peer, site)
        {
            return self.first_strike_of(turn, peer, site);
        }
        for nemesis in self.active_nemeses(time) {
            if let Some(choices) = &nemesis.choices
                && let Some(aimed) = choices.aim_at(Event::new(time, peer, hash(site)), site)
            {
                return Some(aimed);
            }
        }
        None
    }

    /// Returns the strike with which a turn begins at its visit, without taking the turn.
    fn first_strike_of(&self, turn: &Turn, peer: u32, site: &Site) -> Option<Aimed> {
        let last_visit = self.survey.as_ref()?.last_visit(peer, site);
        for nemesis in self.active_nemeses(turn.time) {
            if let (_, Some(strike)) = nemesis.draw_choices(turn) {
                let armed_at = arming_time(turn.time, last_visit, nemesis.active_since());
                return Some(Aimed { strike, armed_at, choice: 0 });
            }
        }
        None
    }

    /// Makes the choices that the end of a call triggers.
    pub(super) fn on_reply(&mut self, time: u64, peer: u32, is_success: Option<bool>) {
        for nemesis in self.active_nemeses_mut(time) {
            if let Some(choices) = &mut nemesis.choices {
                choices.on_event(Event::new(time, peer, hash(&is_success)));
            }
        }
    }

    /// Reports a visit to the survey and the choices, and takes the turn that waits for it. `aimed` is the strike that
    /// has hit the visit, if any.
    pub(super) fn on_visit(&mut self, time: u64, peer: u32, site: &Site, aimed: Option<Aimed>) {
        if self.surveyed_sites(time, peer).contains(site)
            && let Some(survey) = &mut self.survey
        {
            survey.add(time, peer, site);
        }
        for nemesis in self.active_nemeses_mut(time) {
            if let Some(choices) = &mut nemesis.choices {
                choices.on_visit(Event::new(time, peer, hash(site)), site, aimed);
            }
        }
        if let Some(turn) = self.next_turn.take_if(|turn| turn.is_at_visit(time, peer, site)) {
            self.take_turn(&turn);
        }
        if let Some(aimed) = aimed {
            let end = time + aimed.strike.length().map_or(0, nanos);
            for nemesis in self.active_nemeses_mut(time) {
                nemesis.on_strike(end);
            }
        }
    }
}
