//! Cooperative fault points, at which a protocol asks whether to take a rare path.
//!
//! A [`Fault::FaultPoint`] is not an event. It stays armed from its time until a handler reaches the point, and counts
//! as applied only then. When a nemesis makes a point fire, that fault is added to the timeline afterwards, with the
//! time of the activation. A run of the concrete plan therefore has the same digest and trace.

use std::cell::RefCell;
use std::sync::Arc;

use rumormill_core::plan::Fault;
use rumormill_core::trace::Kind;

use super::activate::Trigger;
use super::buffer::{Effect, Observed};
use super::observer::Hook;
use super::{CauseOf, Shard};
use crate::director::{Director, one};
use crate::event::Layout;
use crate::faults::ScheduledFault;
use crate::machine::Simulable;
use crate::recording::Recording;

#[derive(Clone, Default)]
pub(crate) struct FaultPoints {
    /// The faults that have not fired, with their timeline indices, in time order.
    armed: Vec<(u32, Arc<ScheduledFault>)>,
    /// The points that have fired in the current activation, each with the timeline index of its fault if it was armed.
    fired: RefCell<Vec<(String, Option<u32>)>>,
}

impl FaultPoints {
    pub(crate) fn arm(&mut self, place: u32, scheduled: &Arc<ScheduledFault>) {
        let position = self.armed.partition_point(|(_, other)| other.at <= scheduled.at);
        self.armed.insert(position, (place, Arc::clone(scheduled)));
    }

    pub(super) fn is_idle(&self) -> bool {
        self.armed.is_empty()
    }

    /// Returns whether the point that a handler has reached fires.
    pub(super) fn reach(&self, time: u64, peer: u32, point: &str, director: Option<&Director>) -> bool {
        let mut fired = self.fired.borrow_mut();
        if fired.iter().any(|(name, _)| name == point) {
            return false;
        }
        let armed = self.armed.iter().take_while(|(_, scheduled)| scheduled.at <= time).find(|(_, scheduled)| {
            matches!(&scheduled.fault, Fault::FaultPoint { name, .. } if name == point) && scheduled.names(peer)
        });
        let fires = armed.is_some() || director.is_some_and(|director| director.fires(time, peer, point));
        fired.extend(fires.then(|| (point.into(), armed.map(|(place, _)| *place))));
        fires
    }
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Applies the faults of the points that have fired in the handler that has just run, and notes them in its
    /// effects.
    #[inline]
    pub(super) fn record_fault_points(&mut self, trigger: &Trigger<CauseOf<P, F>>) {
        if !self.fault_points.fired.get_mut().is_empty() {
            self.record_fired(trigger.time, trigger.index);
        }
    }

    #[cold]
    fn record_fired(&mut self, time: u64, index: usize) {
        for (position, (name, place)) in self.fault_points.fired.take().into_iter().enumerate() {
            if F::Recorder::ON {
                let text = format!("the fault point {name:?} fires");
                let note = Observed { kind: Kind::Note, name: String::new(), text, value: 0, community: "" };
                self.effects.insert(position, Effect::Observe(Box::new(note)));
            }
            let place = place.unwrap_or_else(|| {
                let fault = Fault::FaultPoint { peers: one(self.first + index as u32), name };
                self.add_fault(Arc::new(ScheduledFault::new(time, fault, self.shared.seed, self.shared.peers)));
                self.timeline.len() as u32 - 1
            });
            self.fault_points.armed.retain(|(other, _)| *other != place);
            let cause = self.record_fault(time, place as usize);
            self.notify(&Trigger { time, index, cause }, Hook::Fired(place as usize));
        }
    }
}
