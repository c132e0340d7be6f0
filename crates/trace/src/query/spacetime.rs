//! Queries for space-time diagrams: individual events and messages when there are few, otherwise their density.

use std::collections::{BTreeMap, HashMap};
use std::ops::ControlFlow;

use rumormill_core::Instant;
use rumormill_core::trace::{Event, Kind};

use super::density::{Density, density};
use super::each;
use super::messages::{Message, Messages};
use super::peers::PerPeer;
use super::row_order::{ARRANGED_MAX, Weights, arrange};
use crate::Run;
use crate::hash::FastMap;
use crate::segment::Projection;

/// Maximum number of rows in a diagram.
pub const ROWS_MAX: usize = 500;

/// Maximum number of columns in a density view.
pub const COLUMNS_MAX: usize = 2_000;

/// Maximum number of events that are shown individually.
pub const EVENTS_SHOWN_MAX: usize = 20_000;

/// Maximum number of peer pairs whose messages are counted. Further pairs do not affect the order of rows.
const PAIRS_MAX: usize = 200_000;

/// The number of events scanned on each side of a time range to find the matching sends and deliveries.
pub(super) const AROUND_EVENTS: u64 = 200_000;

/// A query for a space-time diagram.
#[derive(Clone, Debug, PartialEq)]
pub struct SpacetimeQuery {
    /// The start of the time range. The default is the start of the run.
    pub from: Option<Instant>,
    /// The end of the time range. The default is the end of the run.
    pub to: Option<Instant>,
    /// The number of columns in a density view, from 1 to [`COLUMNS_MAX`].
    pub columns: usize,
    /// The peers to show, in order. If empty, they are chosen automatically.
    pub peers: Vec<u32>,
    /// The maximum number of automatically chosen peers, from 1 to [`ROWS_MAX`].
    pub rows: usize,
    /// Whether automatic peer selection omits peers without events in the time range.
    pub fold: bool,
    /// The kinds of events to count and show, or all if empty. Messages are always shown.
    pub kinds: Vec<Kind>,
    /// The maximum number of events to show individually, from 1 to [`EVENTS_SHOWN_MAX`].
    pub limit: usize,
}

impl Default for SpacetimeQuery {
    fn default() -> Self {
        let (peers, kinds) = (Vec::new(), Vec::new());
        Self { from: None, to: None, columns: 600, peers, rows: 40, fold: true, kinds, limit: 4_000 }
    }
}

/// The data of a space-time diagram.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Spacetime {
    /// The start of the time range.
    pub from: Instant,
    /// The end of the time range, inclusive.
    pub to: Instant,
    /// The number of events of the selected kinds in the time range, counting only run-wide events and displayed peers.
    pub total: u64,
    /// Like `total`, but including the peers that are not shown.
    pub total_all: u64,
    /// The peer of each row, from top to bottom.
    pub peers: Vec<u32>,
    /// The number of peers that have events in the time range but are not displayed.
    pub hidden_peers: u32,
    /// The number of peers without events in the range.
    pub quiet_peers: u32,
    /// The diagram's contents.
    pub picture: Picture,
}

/// The contents of a space-time diagram.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Picture {
    /// Individual events and messages.
    Detail {
        /// The run-wide events and those of the displayed peers, in time order.
        events: Vec<Event>,
        /// The messages between displayed peers that are in flight during the time range.
        messages: Vec<Message>,
    },
    /// Event counts by peer and time.
    Density(Density),
}

/// The peers that have a row in the diagram.
pub(super) struct Rows {
    indices: FastMap<u64, usize>,
}

impl Rows {
    fn new(peers: &[u32]) -> Self {
        Self { indices: peers.iter().map(|&peer| u64::from(peer)).zip(0..).collect() }
    }

    pub(super) fn has(&self, peer: u32) -> bool {
        self.indices.contains_key(&u64::from(peer))
    }

    pub(super) fn index_of(&self, peer: u32) -> Option<usize> {
        self.indices.get(&u64::from(peer)).copied()
    }
}

/// A time range, and a bit set of the selected kinds of events.
#[derive(Clone, Copy)]
pub(super) struct Scope {
    pub(super) from: Instant,
    pub(super) to: Instant,
    kinds: u32,
}

impl Scope {
    fn new(run: &Run, query: &SpacetimeQuery) -> Self {
        let bits = query.kinds.iter().fold(0, |bits, &kind| bits | 1 << kind as u32);
        let kinds = if bits == 0 { u32::MAX } else { bits };
        let last = run.segments().iter().map(|segment| segment.info.last).max().unwrap_or_default();
        let from = query.from.unwrap_or_default();
        Self { from, to: query.to.unwrap_or(last).max(from), kinds }
    }

    pub(super) fn has(&self, kind: Kind) -> bool {
        self.kinds >> kind as u32 & 1 == 1
    }
}

impl Run {
    /// Returns the data of a space-time diagram.
    #[must_use]
    pub fn spacetime(&self, query: &SpacetimeQuery) -> Spacetime {
        let scope = Scope::new(self, query);
        let counts = Counts::of(self, scope);
        let peers = counts.rows(query, self.file().peers);
        let rows = Rows::new(&peers);
        let total = counts.of_run + peers.iter().map(|&peer| counts.events.get(peer)).sum::<u64>();
        let active = counts.events.iter().count() as u32;
        let shown_active = peers.iter().filter(|&&peer| counts.events.get(peer) > 0).count() as u32;
        let limit = query.limit.clamp(1, EVENTS_SHOWN_MAX);
        let picture = if total <= limit as u64 {
            let (events, messages) = (events(self, scope, &rows), messages(self, scope, &rows));
            Picture::Detail { events, messages }
        } else {
            Picture::Density(density(self, scope, &rows, peers.len(), query.columns.clamp(1, COLUMNS_MAX), limit))
        };
        Spacetime {
            from: scope.from,
            to: scope.to,
            total,
            total_all: counts.of_run + counts.events.iter().map(|(_, events)| events).sum::<u64>(),
            hidden_peers: active - shown_active,
            quiet_peers: self.file().peers.max(counts.highest).saturating_sub(active),
            peers,
            picture,
        }
    }
}

/// Event counts by peer, and message counts by pair of peers.
struct Counts {
    events: PerPeer,
    /// The number of run-wide events.
    of_run: u64,
    /// The highest peer number seen.
    highest: u32,
    weights: Weights,
}

impl Counts {
    fn of(run: &Run, scope: Scope) -> Self {
        let (mut events, mut of_run, mut highest) = (PerPeer::default(), 0, 0);
        // Keyed by `lower << 32 | higher` peer number.
        let mut pairs: FastMap<u64, u64> = FastMap::default();
        each(run, Projection::MESSAGES, scope.from, |event| {
            if event.time > scope.to {
                return ControlFlow::Break(());
            }
            let peer = event.id.peerid();
            highest = highest.max(peer);
            if scope.has(event.kind) {
                match peer {
                    0 => of_run += 1,
                    peer => events.set(peer, events.get(peer) + 1),
                }
            }
            if event.kind == Kind::Sent
                && let Some(other) = event.other.and_then(|other| u32::try_from(other.0).ok())
            {
                let pair = u64::from(peer.min(other)) << 32 | u64::from(peer.max(other));
                if pairs.len() < PAIRS_MAX {
                    *pairs.entry(pair).or_default() += 1;
                } else if let Some(count) = pairs.get_mut(&pair) {
                    *count += 1;
                }
            }
            ControlFlow::Continue(())
        });
        let weights = pairs.into_iter().map(|(pair, count)| (((pair >> 32) as u32, pair as u32), count)).collect();
        Self { events, of_run, highest, weights }
    }

    /// Returns the peers to show, in row order.
    fn rows(&self, query: &SpacetimeQuery, peers: u32) -> Vec<u32> {
        if !query.peers.is_empty() {
            let mut seen = std::collections::BTreeSet::new();
            return query.peers.iter().copied().filter(|&peer| seen.insert(peer)).take(ROWS_MAX).collect();
        }
        let rows = query.rows.clamp(1, ROWS_MAX);
        let mut candidates: Vec<u32> = self.events.iter().map(|(peer, _)| peer).collect();
        if !query.fold {
            let quiet = (1..=peers.max(self.highest)).filter(|&peer| self.events.get(peer) == 0);
            candidates.extend(quiet.take(rows));
        }
        if candidates.len() > rows {
            candidates = self.choose(candidates, rows);
        }
        debug_assert!(candidates.len() <= ARRANGED_MAX);
        arrange(&candidates, &self.weights)
    }

    /// Greedily chooses peers that communicate: first the busiest, then repeatedly the one that exchanged the most
    /// messages with those already chosen.
    fn choose(&self, candidates: Vec<u32>, rows: usize) -> Vec<u32> {
        let mut links: HashMap<u32, Vec<(u32, u64)>> = HashMap::new();
        for (&(low, high), &weight) in &self.weights {
            links.entry(low).or_default().push((high, weight));
            links.entry(high).or_default().push((low, weight));
        }
        // Busiest first, with ties broken by peer number.
        let mut busiest = candidates;
        busiest.sort_by_key(|&peer| (std::cmp::Reverse(self.events.get(peer)), peer));
        let mut busiest = busiest.into_iter();
        let (mut chosen, mut pull): (Vec<u32>, BTreeMap<u32, u64>) = (Vec::new(), BTreeMap::new());
        while chosen.len() < rows {
            let linked =
                pull.iter().max_by_key(|&(&peer, &pull)| (pull, self.events.get(peer), std::cmp::Reverse(peer)));
            let next = linked.map(|(&peer, _)| peer).or_else(|| busiest.find(|peer| !chosen.contains(peer)));
            let Some(next) = next else { break };
            pull.remove(&next);
            chosen.push(next);
            for &(other, weight) in links.get(&next).into_iter().flatten() {
                if self.events.get(other) > 0 && !chosen.contains(&other) {
                    *pull.entry(other).or_default() += weight;
                }
            }
        }
        chosen
    }
}

/// Returns the events in the time range that are run-wide or belong to a displayed peer.
fn events(run: &Run, scope: Scope, rows: &Rows) -> Vec<Event> {
    let mut events = Vec::new();
    each(run, Projection::ALL, scope.from, |event| {
        if event.time > scope.to {
            return ControlFlow::Break(());
        }
        let peer = event.id.peerid();
        if scope.has(event.kind) && (peer == 0 || rows.has(peer)) {
            events.push(event.to_event());
        }
        ControlFlow::Continue(())
    });
    events
}

/// Returns the messages between displayed peers that are in flight during the time range.
fn messages(run: &Run, scope: Scope, rows: &Rows) -> Vec<Message> {
    let mut messages = Messages::new(rows, EVENTS_SHOWN_MAX);
    let mut after = 0;
    each(run, Projection::NAMED, before(run, scope.from), |event| {
        if event.time > scope.to {
            after += 1;
            if !messages.is_open() || after > AROUND_EVENTS {
                return ControlFlow::Break(());
            }
            messages.finish(event);
        } else {
            messages.take(event);
        }
        ControlFlow::Continue(())
    });
    messages.between(scope.from, scope.to).0
}

/// Returns where to start scanning for the sends of messages in flight at `moment`: at least [`AROUND_EVENTS`]
/// events earlier, or the start of the run. This finds most sends, but not necessarily all.
pub(super) fn before(run: &Run, moment: Instant) -> Instant {
    let mut left = AROUND_EVENTS;
    let earlier = run.segments().iter().rev().skip_while(|segment| segment.info.last >= moment);
    for segment in earlier {
        left = left.saturating_sub(segment.info.events);
        if left == 0 {
            return segment.info.first.min(moment);
        }
    }
    Instant::ZERO
}
