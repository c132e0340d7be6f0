//! Tracks the changes that have not yet been sent to each browser client.

use super::View;
use super::dirty::Dirty;
use super::links::{LINKS_MAX, LinkId, Links, Traffic};
use super::relations::Total;

/// Maximum number of links per frame.
pub(super) const EDGES_MAX: usize = 2_000;

/// Maximum number of links queued for later frames. Beyond the limit, the least busy links are dropped.
pub(super) const EDGES_WAIT_MAX: usize = 100_000;

/// Accumulated changes. The view collects one set for all browser clients, and each cursor holds those not yet sent.
#[derive(Debug)]
pub(super) struct Changes {
    /// The peers, or groups of peers, that have changed.
    pub units: Dirty,
    /// The changed peers within expanded groups.
    pub members: Dirty,
    /// New traffic per link.
    pub links: Links,
    /// New deliveries per link.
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
    /// Number of links omitted because of the limit. They may be sent later if they carry more traffic.
    pub left_out: usize,
    /// How many community, kind, target, measure and relation names have been sent.
    pub names: [usize; 5],
    /// The message count last sent for each kind.
    pub kinds: Vec<u64>,
    /// The event count last sent.
    pub events: u64,
    /// Number of peer labels sent.
    pub labels: usize,
    /// The change counter of the peers' positions, as last sent.
    pub moves: u64,
    /// The change counter of the owned ranges, as last sent.
    pub ranges: u64,
    /// The change counter of the published values, as last sent.
    pub published: u64,
    /// Number of invocations and completions sent.
    pub operations: u64,
    /// The size of the dissemination tree, as last sent.
    pub spread: u32,
    /// The gauges' change counter and their count of untracked values, as last sent.
    pub gauges: (u64, u64),
    /// The relations' change counter and the total of each relation, as last sent.
    pub relations: (u64, Vec<Total>),
    /// The view version last sent; 0 if none.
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

    /// Queues `busiest` and counts the other links as omitted. `links` is the total number of links.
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
