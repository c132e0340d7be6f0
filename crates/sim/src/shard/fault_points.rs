//! Cooperative fault points, at which a protocol asks whether to take a rare path, and the sites of servers.
//!
//! A [`Fault::FaultPoint`] is not an event. It stays armed from its time until a handler reaches the point, and counts
//! as applied only then. When a nemesis makes a point fire, that fault is added to the timeline afterwards, with the
//! time of the activation. A run of the concrete plan therefore has the same digest and trace. All of this also
//! holds for a [`Fault::Strike`] and its site.

use std::cell::RefCell;
use std::sync::Arc;

use rumormill_core::facts::{Author, Site};
use rumormill_core::plan::{Fault, SiteSet, Strike};
use rumormill_core::trace::Kind;

use super::activate::Trigger;
use super::buffer::Effect;
use super::observer::Hook;
use super::{CauseOf, Shard};
use crate::event::{Layout, Observed, Simulable};
use crate::faults::ScheduledFault;
use crate::recording::Recording;
use crate::steering::{Aimed, Steering, one};

/// A shard's faults that wait for a fault point or a site.
#[derive(Clone, Default)]
pub(crate) struct FaultPoints {
    /// The faults that have not fired, in time order.
    armed: Vec<Armed>,
    /// The points that have fired in the current activation, and the sites that it has visited.
    visits: RefCell<Vec<(Point, Verdict)>>,
}

/// A fault that waits for a visit.
#[derive(Clone)]
struct Armed {
    /// The fault's index in the timeline.
    place: u32,
    scheduled: Arc<ScheduledFault>,
    /// The parsed site and the strike, if the fault is a [`Fault::Strike`].
    strike: Option<(Site, Strike)>,
}

impl Armed {
    fn awaits_point(&self, point: &str) -> bool {
        matches!(&self.scheduled.fault, Fault::FaultPoint { name, .. } if name == point)
    }
}

/// What a handler visits.
#[derive(Clone)]
enum Point {
    Named(String),
    Site(Site),
}

impl Point {
    fn name(&self) -> &str {
        match self {
            Self::Named(name) => name,
            Self::Site(site) => site.name(),
        }
    }
}

/// What happens at a visit.
#[derive(Clone, Copy)]
enum Verdict {
    Nothing,
    /// The armed fault with this timeline index fires.
    Armed(u32),
    /// A nemesis makes the point fire.
    Fired,
    /// A nemesis strikes at the site.
    Aimed(Aimed),
}

impl FaultPoints {
    /// Makes the fault with the timeline index `place` wait for its point or site.
    pub(crate) fn arm(&mut self, place: u32, scheduled: &Arc<ScheduledFault>) {
        let position = self.armed.partition_point(|other| other.scheduled.at <= scheduled.at);
        let strike = match &scheduled.fault {
            Fault::Strike { site, strike, .. } => Site::parse(site).map(|site| (site, *strike)),
            _ => None,
        };
        self.armed.insert(position, Armed { place, scheduled: Arc::clone(scheduled), strike });
    }

    pub(super) fn is_idle(&self) -> bool {
        self.armed.is_empty()
    }

    /// Returns the faults that wait for this peer at this time.
    fn armed_for(&self, time: u64, peer: u32) -> impl Iterator<Item = &Armed> {
        let due = self.armed.iter().take_while(move |armed| armed.scheduled.at <= time);
        due.filter(move |armed| armed.scheduled.names(peer))
    }

    /// Whether the current activation has already fired this point, or visited this site.
    fn has_visited(&self, name: &str) -> bool {
        self.visits.borrow().iter().any(|(visited, _)| visited.name() == name)
    }

    /// Returns whether the point that a handler has reached fires.
    pub(super) fn reach(&self, time: u64, peer: u32, point: &str, director: Option<&dyn Steering>) -> bool {
        if self.has_visited(point) {
            return false;
        }
        let verdict = match self.armed_for(time, peer).find(|armed| armed.awaits_point(point)) {
            Some(armed) => Verdict::Armed(armed.place),
            None if director.is_some_and(|director| director.fires(time, peer, point)) => Verdict::Fired,
            None => return false,
        };
        self.visits.borrow_mut().push((Point::Named(point.into()), verdict));
        true
    }

    /// Returns the timeline index, the site and the strike of each [`Fault::Strike`] that waits for this host.
    fn armed_strikes(&self, time: u64, peer: u32) -> impl Iterator<Item = (u32, &Site, Strike)> {
        self.armed_for(time, peer).filter_map(|armed| {
            let (site, strike) = armed.strike.as_ref()?;
            Some((armed.place, site, *strike))
        })
    }

    /// Returns the sites whose visits a host must report.
    pub(super) fn watched(&self, time: u64, peer: u32, director: Option<&dyn Steering>) -> SiteSet {
        let aimed = director.map(|director| director.watched_sites(time, peer)).unwrap_or_default();
        self.armed_strikes(time, peer).map(|(_, site, _)| SiteSet::around(site)).fold(aimed, SiteSet::union)
    }

    /// Returns what strikes a host at the site to which it has come.
    pub(super) fn visit(&self, time: u64, peer: u32, site: &Site, director: Option<&dyn Steering>) -> Option<Strike> {
        if self.has_visited(site.name()) {
            return None;
        }
        let (verdict, strike) = match self.armed_strikes(time, peer).find(|(_, armed, _)| *armed == site) {
            Some((place, _, strike)) => (Verdict::Armed(place), Some(strike)),
            None => match director?.aim_at(time, peer, site) {
                Some(aimed) => (Verdict::Aimed(aimed), Some(aimed.strike)),
                None => (Verdict::Nothing, None),
            },
        };
        self.visits.borrow_mut().push((Point::Site(site.clone()), verdict));
        strike
    }
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Applies the faults of the points that have fired in the handler that has just run, and notes them in its
    /// effects.
    #[inline]
    pub(super) fn record_fault_points(&mut self, trigger: &Trigger<CauseOf<P, F>>) {
        if !self.fault_points.visits.get_mut().is_empty() {
            self.record_fired(trigger.time, trigger.index);
        }
    }

    #[cold]
    fn record_fired(&mut self, time: u64, index: usize) {
        let peer = self.first + index as u32;
        let mut notes = 0;
        for (point, verdict) in self.fault_points.visits.take() {
            let name = point.name();
            if let Point::Site(site) = &point {
                let aimed = if let Verdict::Aimed(aimed) = verdict { Some(aimed) } else { None };
                self.direct(|director, _| director.visited(time, peer, site, aimed));
            }
            let place = match verdict {
                Verdict::Nothing => continue,
                Verdict::Armed(place) => place,
                Verdict::Fired => self.add_fired_fault(time, Fault::FaultPoint { peers: one(peer), name: name.into() }),
                Verdict::Aimed(Aimed { strike, armed_at, .. }) => {
                    self.add_fired_fault(armed_at, Fault::Strike { peers: one(peer), site: name.into(), strike })
                }
            };
            if F::Recorder::ON {
                // The notes precede the handler's own effects.
                let note = note_of_fired(&self.timeline[place as usize].fault, name);
                self.effects.insert(notes, Effect::Observe(Box::new(note)));
                notes += 1;
            }
            self.fault_points.armed.retain(|armed| armed.place != place);
            let cause = self.record_fault(time, place as usize);
            self.notify(&Trigger { time, index, cause }, Hook::Fired(place as usize));
        }
    }

    /// Adds a fault that a nemesis has already fired to the timeline, and returns its index there.
    fn add_fired_fault(&mut self, at: u64, fault: Fault) -> u32 {
        self.add_fault(Arc::new(ScheduledFault::new(at, fault, self.shared.seed, self.shared.peers)));
        self.timeline.len() as u32 - 1
    }
}

/// Returns the trace's note for a fault that has fired at the point or site `name`.
fn note_of_fired(fault: &Fault, name: &str) -> Observed {
    let text = match fault {
        Fault::Strike { strike, .. } => format!("{strike} {name}"),
        _ => format!("the fault point {name:?} fires"),
    };
    Observed { kind: Kind::Note, name: String::new(), text, value: Author::Fault as u64, community: "" }
}
