//! What the director does when a server comes to a site.

use rumormill_core::facts::Site;
use rumormill_core::plan::SiteSet;

use super::campaign::{Aim, LEEWAY};
use super::survey::{Chosen, Opening};
use super::{ActiveNemesis, Director};
use crate::steering::Aimed;

impl Director {
    /// Makes the run strike at a crash point, and at those that lead to it.
    pub(crate) fn strike_at(&mut self, last: &Chosen) {
        self.chosen = std::iter::successors(Some(last), |chosen| chosen.point.after.as_deref()).cloned().collect();
    }

    pub(super) fn nemeses_at(&self, time: u64) -> impl Iterator<Item = &ActiveNemesis> {
        self.nemeses.iter().filter(move |nemesis| nemesis.is_active(time))
    }

    /// Returns what a survey looks for on a host, and at which sites.
    pub(super) fn openings(&self, time: u64, peer: u32) -> impl Iterator<Item = (Opening, SiteSet)> {
        let has_time = move |nemesis: &ActiveNemesis| nemesis.is_active(time) && nemesis.is_active(time + 2 * LEEWAY);
        let nemeses =
            self.nemeses.iter().enumerate().filter(move |(_, nemesis)| self.survey.is_some() && has_time(nemesis));
        nemeses.flat_map(move |(nemesis, active)| {
            active
                .aims
                .surveyed(time, peer)
                .map(move |(aim, sites)| (Opening { nemesis, aim, since: active.active_since() }, sites))
        })
    }

    pub(super) fn note_visit(&mut self, time: u64, peer: u32, site: &Site, aimed: Option<Aimed>) {
        for nemesis in self.nemeses.iter_mut().filter(|nemesis| nemesis.is_active(time)) {
            nemesis.aims.visited(time, peer, site, aimed);
        }
        let openings = self.openings(time, peer).filter_map(|(opening, sites)| sites.contains(site).then_some(opening));
        let longer_stall = aimed.and_then(|aimed| {
            let nemesis = self.nemeses.iter().position(|nemesis| nemesis.aims.may_lengthen(time, aimed))?;
            Some(Opening { nemesis, aim: Aim::StallAtFunction, since: aimed.armed_at })
        });
        let openings = Vec::from_iter(openings.chain(longer_stall));
        self.survey.iter_mut().for_each(|survey| survey.add(time, peer, site, &openings));
        if let Some(chosen) = self.chosen.pop_if(|chosen| chosen.point.is_at(time, peer, site)) {
            self.nemeses[chosen.point.nemesis].follow(&chosen);
            if let Some(survey) = &mut self.survey {
                survey.restart(chosen);
            }
        }
    }
}
