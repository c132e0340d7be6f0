//! Compares each peer's event sequence in two runs, at least one of which used real peers.

use std::collections::{HashMap, VecDeque};

use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, PeerId};

use super::{Aligned, BEFORE_MAX, Comparison, Difference};
use crate::Run;
use crate::batch::{EventRef, Names};
use crate::scan::Scan;

/// The comparison stops once one run is ahead of the other by this many events, summed over all peers.
const AHEAD_MAX: usize = 2_000_000;

/// The part of an event that is compared.
#[derive(Clone, Copy)]
struct Step {
    kind: Kind,
    name: u32,
    other: Option<PeerId>,
    /// Not compared: `id` is used to look up the full event, and `time` to order the differences.
    id: EventId,
    time: Instant,
}

impl Step {
    /// Extracts the compared fields of a peer's event. Returns `None` for event kinds that depend on timing.
    fn of(event: &EventRef<'_>, names: &mut Names) -> Option<Self> {
        let of_network = matches!(
            event.kind,
            Kind::Dropped | Kind::Progress | Kind::Note | Kind::Fault | Kind::Violated | Kind::Measured | Kind::Related
        );
        (!of_network && event.peer != PeerId(0)).then(|| Self {
            kind: event.kind,
            name: names.number_of(event.name),
            other: event.other,
            id: event.id,
            time: event.time,
        })
    }

    fn agrees(&self, other: &Self) -> bool {
        (self.kind, self.name, self.other) == (other.kind, other.name, other.other)
    }
}

/// The state of the comparison of one peer's events in the two runs.
#[derive(Default)]
struct Pair {
    /// The left run's events that await a counterpart from the right run. `right` is the reverse.
    left: VecDeque<Step>,
    right: VecDeque<Step>,
    same: u64,
    /// The ids of the most recent matching events.
    before: VecDeque<EventId>,
    differs: Option<(Option<Step>, Option<Step>)>,
}

impl Pair {
    /// Compares the events that are buffered for both runs. Returns the number of events removed from the buffers.
    fn compare_pending(&mut self) -> usize {
        let mut removed = 0;
        while self.differs.is_none() && !self.left.is_empty() && !self.right.is_empty() {
            let (left, right) = (self.left.pop_front(), self.right.pop_front());
            removed += 2;
            match (left, right) {
                (Some(left), Some(right)) if left.agrees(&right) => {
                    self.same += 1;
                    if self.before.len() == BEFORE_MAX {
                        self.before.pop_front();
                    }
                    self.before.push_back(left.id);
                }
                differ => self.differs = Some(differ),
            }
        }
        if self.differs.is_some() {
            removed += self.left.len() + self.right.len();
            (self.left, self.right) = (VecDeque::new(), VecDeque::new());
        }
        removed
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Side {
    Left,
    Right,
}

pub(super) fn compare(left: &Run, right: &Run) -> Comparison {
    let (mut lefts, mut rights) = (Scan::new(left), Scan::new(right));
    let (mut table, mut counts, mut open) = (Table::default(), [0_u64; 2], [true; 2]);
    while open != [false; 2] {
        // Read from the run that is behind, which keeps the buffers small.
        let side = if open[0] && (counts[0] <= counts[1] || !open[1]) { Side::Left } else { Side::Right };
        let scan = if side == Side::Left { &mut lefts } else { &mut rights };
        match scan.next() {
            None => open[side as usize] = false,
            Some(event) => {
                counts[side as usize] += 1;
                if !table.take(&event, side) {
                    break;
                }
            }
        }
    }
    let mut notes = lefts.notes;
    notes.append(&mut rights.notes);
    if table.ahead > AHEAD_MAX {
        let compared = counts[0].min(counts[1]);
        notes.push(format!("only about the first {compared} events were compared, because the runs diverge"));
    }
    let (same, difference) = table.end(left, right);
    Comparison { aligned: Aligned::Peers, same, difference, notes }
}

#[derive(Default)]
struct Table {
    names: Names,
    peers: HashMap<PeerId, Pair>,
    ahead: usize,
}

impl Table {
    /// Buffers an event for comparison, and returns whether the buffers are still within their limit.
    fn take(&mut self, event: &EventRef<'_>, side: Side) -> bool {
        let Some(step) = Step::of(event, &mut self.names) else { return true };
        let pair = self.peers.entry(event.peer).or_default();
        if pair.differs.is_none() {
            if side == Side::Left { &mut pair.left } else { &mut pair.right }.push_back(step);
            self.ahead = self.ahead + 1 - pair.compare_pending();
        }
        self.ahead <= AHEAD_MAX
    }

    /// Returns the number of matching events and the earliest difference at any peer.
    fn end(self, left: &Run, right: &Run) -> (u64, Option<Difference>) {
        let is_whole = self.ahead <= AHEAD_MAX;
        let same = self.peers.values().map(|pair| pair.same).sum();
        let differing = self.peers.into_iter().filter_map(|(peer, mut pair)| {
            if pair.differs.is_none() && is_whole && !(pair.left.is_empty() && pair.right.is_empty()) {
                pair.differs = Some((pair.left.pop_front(), pair.right.pop_front()));
            }
            let (one, other) = pair.differs?;
            let first = one.or(other)?;
            Some(((first.time, peer), pair.same, one, other, pair.before))
        });
        let Some((_, n, one, other, before)) = differing.min_by_key(|differing| differing.0) else {
            return (same, None);
        };
        let mut lefts = before.into_iter().chain(one.map(|step| step.id)).collect::<Vec<_>>();
        let mut before = find(left, &mut lefts);
        let left = one.and_then(|_| before.pop());
        let right = other.and_then(|step| find(right, &mut vec![step.id]).pop());
        (same, Some(Difference { n, left, right, before }))
    }
}

/// Returns the events with these ids, in the run's order.
fn find(run: &Run, ids: &mut Vec<EventId>) -> Vec<Event> {
    let (mut scan, mut found) = (Scan::new(run), Vec::new());
    while !ids.is_empty() {
        let Some(event) = scan.next() else { break };
        if let Some(index) = ids.iter().position(|&id| id == event.id) {
            ids.swap_remove(index);
            found.push(event.to_event());
        }
    }
    found
}
