//! Tracks the changes that have not yet been sent to each browser client.

use super::View;
use super::dirty_set::Dirty;
use super::links::{LINKS_MAX, LinkId, Links, Traffic};
use super::relations::Total;

pub(super) const EDGES_MAX: usize = 2_000;

/// Maximum number of links queued for later frames. Beyond the limit, the least busy links are dropped.
pub(super) const EDGES_WAIT_MAX: usize = 100_000;

/// Changes that have yet to be sent. The view accumulates them once, then adds them to every browser client's cursor.
#[derive(Debug)]
pub(super) struct Changes {
    /// The peers, or groups of peers, that have changed.
    pub units: Dirty,
    /// The changed peers within expanded groups.
    pub members: Dirty,
    /// The messages sent on each link since the last update.
    pub links: Links,
    /// The messages delivered on each link since the last update.
    pub deliveries: Links,
}

impl Changes {
    pub fn new() -> Self {
        Self {
            units: Dirty::default(),
            members: Dirty::default(),
            links: Links::new(LINKS_MAX),
            deliveries: Links::new(LINKS_MAX),
        }
    }
}

/// Tracks which updates have been sent to one browser client, and which are pending.
#[derive(Debug)]
pub(super) struct Cursor {
    /// The changes not yet sent.
    pub waiting: Changes,
    /// Number of links dropped from the send queue because it was full. New traffic on a link queues it again.
    pub left_out: usize,
    /// The number of names already sent from each table: communities, message kinds, targets, gauges and relations.
    pub names: [usize; 5],
    /// For each message kind, the message count that the client last received.
    pub kinds: Vec<u64>,
    /// The event count that the client last received.
    pub events: u64,
    /// Number of peer labels sent.
    pub labels: usize,
    /// The sequence number of the last peer position update sent.
    pub moves: u64,
    /// The sequence number of the last key range update sent.
    pub ranges: u64,
    /// The sequence number of the last published value sent.
    pub published: u64,
    /// Number of operation invocations and completions already sent to the client.
    pub operations: u64,
    /// The number of peers in the dissemination histogram when it was last sent.
    pub spread: u32,
    /// The sequence number of the last gauge update sent, and the number of dropped readings last reported.
    pub gauges: (u64, u64),
    /// The sequence number of the last neighbor list update sent, and the relation sizes last reported.
    pub relations: (u64, Vec<Total>),
    /// The version of the view in the last frame sent; 0 before the first frame.
    pub version: u64,
    /// The groups that the browser client has expanded.
    pub focus: Vec<u32>,
}

impl Cursor {
    /// Creates the cursor of a new browser client, with every peer and the busiest links queued.
    pub fn new(view: &View) -> Self {
        let mut waiting = Changes::new();
        (view.first_unit()..view.first_unit() + view.units()).for_each(|unit| waiting.units.insert(unit));
        let delivered = view.deliveries.busiest(EDGES_WAIT_MAX).into_iter();
        delivered.for_each(|(link, traffic)| waiting.deliveries.add(link, traffic));
        let events = view.log.seen().saturating_sub(super::log::LINES_MAX as u64);
        let mut cursor = Self {
            waiting,
            left_out: 0,
            names: [0; 5],
            kinds: Vec::new(),
            events,
            labels: 0,
            moves: 0,
            ranges: 0,
            published: 0,
            operations: 0,
            spread: 0,
            gauges: (0, 0),
            relations: (0, Vec::new()),
            version: 0,
            focus: Vec::new(),
        };
        if view.streams_links {
            cursor.add_links(view.links.len(), &view.links.busiest(EDGES_WAIT_MAX));
        }
        cursor
    }

    /// Queues the `busiest` links for sending, and counts the rest as omitted. `links` is the total number of links.
    pub fn add_links(&mut self, links: usize, busiest: &[(LinkId, Traffic)]) {
        self.left_out += links - busiest.len();
        busiest.iter().for_each(|&(link, traffic)| self.waiting.links.add(link, traffic));
    }

    /// Whether the browser client is up to date.
    pub fn is_current(&self, view: &View) -> bool {
        self.labels == view.peers.labels().len()
            && self.moves == view.peers.places().moves()
            && self.ranges == view.ranges.changes()
            && self.published == view.published.changes()
            && self.operations == view.operations.changes()
            && self.waiting.deliveries.is_empty()
            && self.gauges == (view.gauges.changes(), view.gauges.left_out())
            && self.relations.0 == view.relations.changes()
            && self.version == view.version
            && self.waiting.units.is_empty()
            && self.waiting.members.is_empty()
            && self.waiting.links.is_empty()
    }
}
