//! The causal past and future of an event: Lamport's happened-before relation (Communications of the ACM 21(7), 1978),
//! over cause links and each peer's program order.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::view::INVOKED;

use super::peers::PerPeer;
use super::reverse_scan::Backwards;
use super::{count, each};
use crate::segment::Projection;
use crate::{Operations, Run};

/// Maximum number of events in a causal chain. Longer chains lose their oldest events.
pub const PATH_MAX: usize = 500;

/// Maximum number of passes over the trace. Simultaneous events may be recorded out of causal order, so the scan
/// repeats until it reaches a fixed point.
const PASSES_MAX: u32 = 8;

/// An event's causal past and future.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Cone {
    /// The event.
    pub event: Event,
    /// The causal past: each peer's events up to a sequence number.
    pub past: Frontier,
    /// The causal future: each peer's events starting at a sequence number.
    pub future: Frontier,
    /// The chain of direct causes that ends with the event, oldest first. It has at most [`PATH_MAX`] events.
    pub path: Vec<Event>,
    /// Whether `path` was truncated, so that it lacks the oldest events of the causal chain.
    pub is_path_cut: bool,
    /// The index in `path` of the first relevant event: the activation that began the latest operation on the path or,
    /// failing that, the latest timer that was set by a timer handler. Earlier events are mostly unrelated.
    pub origin: usize,
}

/// The boundary of a causal cone, as per-peer sequence numbers. An event's sequence number is the low bits of its id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Frontier {
    /// The (peer, sequence number) of each peer's last event in a past cone, or of its first event in a future cone.
    /// The queried event counts as part of both cones.
    pub peers: Vec<(u32, u64)>,
    /// The number of events in the cone, excluding the event itself.
    pub events: u64,
}

impl Run {
    /// Returns the causal past and future of an event, or `None` if there is no event with this id.
    ///
    /// A run-wide fault (peer 0) happens before only those events that descend from it through cause links.
    #[must_use]
    pub fn cone(&self, id: EventId) -> Option<Cone> {
        let event = self.find(&[id]).pop()?;
        let (past, path) = past(self, &event);
        let (is_path_cut, path) = (path.is_cut, path.read(self));
        Some(Cone { future: future(self, &event), past, is_path_cut, origin: origin(self, &path), path, event })
    }
}

fn origin(run: &Run, path: &[Event]) -> usize {
    let (Some(first), Some(last)) = (path.first(), path.last()) else { return 0 };
    // One activation can complete an operation and begin the next. Look for the start of the completed operation.
    let completed = Operations::id_of(last).filter(|_| last.name != INVOKED);
    let mut began = None;
    each(run, Projection::OPERATIONS, first.time, |event| {
        if event.kind == Kind::Note && event.name == INVOKED && (event.time, event.id) <= (last.time, last.id) {
            let index = path.iter().rposition(|step| Some(step.id) == event.cause);
            let is_own = completed == Some(event.value) && event.id.peerid() == last.id.peerid();
            began = began.max(index.map(|index| (is_own, index)));
        }
        if event.time > last.time { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    let repeated = path.windows(2).rposition(|pair| pair.iter().all(|step| step.kind == Kind::Timer));
    began
        .map(|(_, index)| index)
        .or(repeated.filter(|_| Operations::id_of(first).is_none()).map(|index| index + 1))
        .unwrap_or(0)
}

/// Returns the causal past and the chain of direct causes.
fn past(run: &Run, event: &Event) -> (Frontier, Path) {
    // Sequence numbers are stored plus one, so that 0 means none.
    let mut edge = PerPeer::default();
    edge.set(event.id.peerid(), count(event.id) + 1);
    let mut path = Path { next: Some(event.id), ..Path::default() };
    let mut events = 0;
    for _ in 0..PASSES_MAX {
        let mut least = PerPeer::default();
        let (found, mut is_late) = (path.found, false);
        events = 0;
        for step in Backwards::new(run, event.time) {
            path.step(step.id, step.cause, step.location);
            let (peer, number) = (step.id.peerid(), count(step.id) + 1);
            if least.get(peer) == 0 || number < least.get(peer) {
                least.set(peer, number);
            }
            if step.id != event.id && (peer == 0 || number > edge.get(peer)) {
                continue;
            }
            events += u64::from(step.id != event.id);
            let Some(cause) = step.cause.filter(|cause| cause.peerid() > 0) else { continue };
            let (peer, number) = (cause.peerid(), count(cause) + 1);
            if edge.get(peer) < number {
                edge.set(peer, number);
                is_late |= (1..=number).contains(&least.get(peer));
            }
        }
        let is_path_open = path.next.is_some() && path.found > found;
        if !is_late && !is_path_open {
            break;
        }
    }
    (frontier(&edge, events), path)
}

fn future(run: &Run, event: &Event) -> Frontier {
    let mut edge = PerPeer::default();
    edge.set(event.id.peerid(), count(event.id) + 1);
    let is_future = |edge: &PerPeer, id: EventId| {
        let from = edge.get(id.peerid());
        if id.peerid() == 0 { id == event.id } else { from > 0 && from <= count(id) + 1 }
    };
    let mut events = 0;
    for _ in 0..PASSES_MAX {
        // Each peer's highest sequence number seen so far, either as an event or as a cause.
        let mut most = PerPeer::default();
        let mut is_late = false;
        events = 0;
        each(run, Projection::CAUSES, event.time, |step| {
            let (peer, number) = (step.id.peerid(), count(step.id) + 1);
            if step.cause.is_some_and(|cause| is_future(&edge, cause)) && !is_future(&edge, step.id) && peer > 0 {
                edge.set(peer, number);
                is_late |= most.get(peer) >= number;
            }
            events += u64::from(is_future(&edge, step.id) && step.id != event.id);
            for id in std::iter::once(step.id).chain(step.cause) {
                most.set(id.peerid(), most.get(id.peerid()).max(count(id) + 1));
            }
            ControlFlow::Continue(())
        });
        if !is_late {
            break;
        }
    }
    frontier(&edge, events)
}

fn frontier(edge: &PerPeer, events: u64) -> Frontier {
    let peers = edge.iter().filter(|&(peer, _)| peer > 0).map(|(peer, number)| (peer, number - 1));
    Frontier { peers: peers.collect(), events }
}

/// The chain of direct causes, collected from the newest event to the oldest.
#[derive(Default)]
struct Path {
    /// The next cause to look for in the scan.
    next: Option<EventId>,
    /// The (segment, row) locations of the chain's most recent events, oldest first.
    locations: VecDeque<(u32, u32)>,
    found: u64,
    is_cut: bool,
}

impl Path {
    fn step(&mut self, id: EventId, cause: Option<EventId>, location: (u32, u32)) {
        if self.next != Some(id) {
            return;
        }
        self.next = cause;
        self.found += 1;
        if self.locations.len() < PATH_MAX {
            self.locations.push_front(location);
        } else {
            self.is_cut = true;
        }
    }

    fn read(&self, run: &Run) -> Vec<Event> {
        run.read_at(&Vec::from(self.locations.clone()))
    }
}
