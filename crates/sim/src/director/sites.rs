//! What the director does when a server comes to a site.

use rumormill_core::plan::SiteSet;

use super::campaign::{Aim, LEEWAY};
use super::survey::{Chosen, Opening};
use super::{ActiveNemesis, Aimed, Director};

impl Director {
    /// Makes the run strike at a crash point, and at those that lead to it.
    pub(crate) fn strike_at(&mut self, last: &Chosen) {
        self.chosen = std::iter::successors(Some(last), |it| it.point.after.as_deref()).cloned().collect();
    }

    fn nemeses_at(&self, time: u64) -> impl Iterator<Item = &ActiveNemesis> {
        self.nemeses.iter().filter(move |nemesis| nemesis.is_active(time))
    }

    /// Returns what a survey looks for on a host, and at which sites.
    fn openings(&self, time: u64, peer: u32) -> impl Iterator<Item = (Opening, SiteSet)> {
        let has_time = move |it: &ActiveNemesis| it.is_active(time) && it.is_active(time + 2 * LEEWAY);
        let nemeses = self.nemeses.iter().enumerate().filter(move |(_, it)| self.survey.is_some() && has_time(it));
        nemeses.flat_map(move |(nemesis, it)| {
            it.aims
                .surveyed(time, peer)
                .map(move |(aim, sites)| (Opening { nemesis, aim, since: it.active_since() }, sites))
        })
    }

    /// Returns the sites of a host at which a nemesis may strike.
    pub(crate) fn watched_sites(&self, time: u64, peer: u32) -> SiteSet {
        let aimed = self.nemeses_at(time).map(|nemesis| nemesis.aims.watched(time, peer));
        aimed.chain(self.openings(time, peer).map(|(_, sites)| sites)).fold(SiteSet::default(), SiteSet::union)
    }

    /// Decides whether one does. [`Director::visited`] must follow, after the activation.
    pub(crate) fn aim_at(&self, time: u64, peer: u32, site: &str) -> Option<Aimed> {
        match self.chosen.last() {
            Some(next) if next.point.is_at(time, peer, site) => {
                Some(self.nemeses[next.point.nemesis].aims.strike_at(next))
            }
            _ => self.nemeses_at(time).find_map(|nemesis| nemesis.aims.decide(time, peer, site, nemesis.window().end)),
        }
    }

    pub(crate) fn visited(&mut self, time: u64, peer: u32, site: &str, aimed: Option<Aimed>) {
        for nemesis in self.nemeses.iter_mut().filter(|nemesis| nemesis.is_active(time)) {
            nemesis.aims.visited(time, peer, site, aimed);
        }
        let openings = self.openings(time, peer).filter_map(|(opening, sites)| sites.contains(site).then_some(opening));
        let longer_stall = aimed.and_then(|aimed| {
            let nemesis = self.nemeses.iter().position(|it| it.aims.may_lengthen(time, aimed))?;
            Some(Opening { nemesis, aim: Aim::StallAtFunction, since: aimed.armed_at })
        });
        let openings = Vec::from_iter(openings.chain(longer_stall));
        self.survey.iter_mut().for_each(|survey| survey.add(time, peer, site, &openings));
        if let Some(chosen) = self.chosen.pop_if(|it| it.point.is_at(time, peer, site)) {
            self.nemeses[chosen.point.nemesis].follow(&chosen);
            if let Some(survey) = &mut self.survey {
                survey.restart(chosen);
            }
        }
    }
}
