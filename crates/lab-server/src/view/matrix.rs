//! A dense matrix of the traffic between groups of peers.
//!
//! With a million peers nearly every pair of groups communicates, so a matrix needs less memory than a map and gives
//! constant-time updates.

use rumormill_core::Instant;

use super::chunks::Chunks;
use super::groups::Groups;
use super::links::{LINKS_MAX, LinkId, Links, Traffic};

/// Maximum number of tables, one per pair of message kind and community. Further pairs are stored in a map.
const TABLES_MAX: usize = 4;

/// Cells per copy-on-write chunk. Kept small because in some runs each group sends only to adjacent groups.
const CHUNK: usize = 256;

/// A bounded matrix of the traffic between groups.
#[derive(Clone, Debug)]
pub(super) struct Matrix {
    /// Peers per group.
    size: u32,
    groups: u32,
    tables: Vec<Table>,
    /// Number of links that are stored in `tables`.
    links: usize,
    /// Traffic that a cell cannot hold: lost messages, and counts that overflow 32 bits.
    overflow: Links,
    /// The traffic of message kinds and communities that did not get a table because of `TABLES_MAX`.
    others: Links,
}

/// The traffic of one message kind in one community.
#[derive(Clone, Debug)]
struct Table {
    kind: u8,
    community: u8,
    /// The traffic between each pair of groups, indexed by the sender's group and then by the receiver's.
    cells: Chunks<Cell, CHUNK>,
}

/// The traffic from one group to another.
#[derive(Clone, Copy, Debug, Default)]
struct Cell {
    /// One more than the time of the last message in nanoseconds, so that 0 can mean that there was no message.
    last: u64,
    sent: u32,
    bytes: u32,
}

impl Cell {
    /// Adds the traffic, or returns `None` and leaves the cell unchanged if it would overflow.
    fn add(&mut self, traffic: Traffic) -> Option<()> {
        let sum = |known: u32, more: u64| known.checked_add(u32::try_from(more).ok()?);
        (self.sent, self.bytes) = (sum(self.sent, traffic.sent)?, sum(self.bytes, traffic.bytes)?);
        Some(())
    }
}

impl Matrix {
    pub fn new(groups: &Groups) -> Self {
        Self {
            size: groups.size(),
            groups: groups.count(),
            tables: Vec::new(),
            links: 0,
            overflow: Links::new(LINKS_MAX),
            others: Links::new(LINKS_MAX),
        }
    }

    /// Adds traffic to a link, whose endpoints must be the first peers of their groups.
    pub fn add(&mut self, link: LinkId, traffic: Traffic) {
        let is_full = self.len() >= LINKS_MAX;
        let Some((cells, index)) = self.cells_mut(link) else {
            if is_full && self.others.get(link).is_none() {
                self.others.hidden += traffic;
            } else {
                self.others.add(link, traffic);
            }
            return;
        };
        let Some(cell) = cells.get_mut(index) else { return };
        let is_new = cell.last == 0;
        if is_new && is_full {
            self.others.hidden += traffic;
            return;
        }
        cell.last = cell.last.max(traffic.last.as_nanos().saturating_add(1));
        if traffic.lost > 0 || cell.add(traffic).is_none() {
            self.overflow.add(link, traffic);
        }
        self.links += usize::from(is_new);
    }

    pub fn get(&self, link: LinkId) -> Option<Traffic> {
        let (from, to, kind, community) = link.parts();
        let Some(table) = self.tables.iter().find(|table| table.is(kind, community)) else {
            return self.others.get(link);
        };
        let cell = table.cells.get(self.index(from, to)).filter(|cell| cell.last > 0)?;
        Some(self.traffic(link, cell))
    }

    pub fn len(&self) -> usize {
        self.links + self.others.len()
    }

    /// Iterates over the links in arbitrary order.
    pub fn iter(&self) -> impl Iterator<Item = (LinkId, Traffic)> {
        let cells = self.tables.iter().flat_map(|table| {
            let used = table.cells.touched().filter(|(_, cell)| cell.last > 0);
            used.map(|(index, cell)| {
                let (from, to) = self.ends(index);
                let link = LinkId::new(from, to, table.kind, table.community);
                (link, self.traffic(link, cell))
            })
        });
        cells.chain(self.others.iter())
    }

    /// Marks the data as copy-on-write, so that later clones share it.
    pub fn share(&mut self) {
        self.tables.iter_mut().for_each(|table| table.cells.share());
    }

    /// Returns the approximate memory use, excluding memory shared with `other`.
    pub fn bytes(&self, other: Option<&Self>) -> usize {
        let other_cells = |index: usize| other.and_then(|other| other.tables.get(index)).map(|table| &table.cells);
        let tables = self.tables.iter().enumerate().map(|(index, table)| table.cells.bytes(other_cells(index)));
        tables.sum::<usize>() + self.overflow.bytes() + self.others.bytes()
    }

    /// Returns a link's table and cell index, creating the table if the limit allows.
    fn cells_mut(&mut self, link: LinkId) -> Option<(&mut Chunks<Cell, CHUNK>, usize)> {
        let (from, to, kind, community) = link.parts();
        let index = self.index(from, to);
        let known = self.tables.iter().position(|table| table.is(kind, community));
        if known.is_none() && self.tables.len() < TABLES_MAX {
            let cells = Chunks::new((self.groups * self.groups) as usize);
            self.tables.push(Table { kind, community, cells });
        }
        let table = match known {
            Some(known) => self.tables.get_mut(known)?,
            None => self.tables.last_mut()?,
        };
        table.is(kind, community).then_some((&mut table.cells, index))
    }

    /// Returns the cell index of a pair of peers.
    fn index(&self, from: u32, to: u32) -> usize {
        let group = |peerid: u32| peerid.saturating_sub(1) / self.size;
        (group(from) * self.groups + group(to)) as usize
    }

    /// Converts a cell index to the first peer of the sending group and the first peer of the receiving group.
    fn ends(&self, index: usize) -> (u32, u32) {
        let first = |group: u32| group * self.size + 1;
        (first(index as u32 / self.groups), first(index as u32 % self.groups))
    }

    fn traffic(&self, link: LinkId, cell: Cell) -> Traffic {
        let last = Instant::from_nanos(cell.last.saturating_sub(1));
        let mut traffic = Traffic { sent: cell.sent.into(), bytes: cell.bytes.into(), lost: 0, last };
        if !self.overflow.is_empty() {
            traffic += self.overflow.get(link).unwrap_or_default();
        }
        traffic
    }
}

impl Table {
    const fn is(&self, kind: u8, community: u8) -> bool {
        self.kind == kind && self.community == community
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Generates the traffic of one message, sometimes large enough to overflow a cell.
    fn traffic() -> impl Strategy<Value = Traffic> {
        let bytes = prop_oneof![0_u64..1_000, Just(u64::from(u32::MAX) - 5), Just(u64::MAX)];
        (bytes, any::<bool>(), 0_u64..9).prop_map(|(bytes, is_lost, last)| Traffic {
            sent: u64::from(!is_lost),
            bytes: if is_lost { 0 } else { bytes },
            lost: is_lost.into(),
            last: Instant::from_nanos(last),
        })
    }

    proptest! {
        #[test]
        fn dense_traffic_matrix_matches_sparse_map(
            messages in prop::collection::vec((1_u32..=30_000, 1_u32..=30_000, 0_u8..3, 0_u8..3, traffic()), 0..400),
        ) {
            let groups = Groups::new(30_000);
            let (mut matrix, mut map) = (Matrix::new(&groups), Links::new(LINKS_MAX));
            for (from, to, kind, community, traffic) in messages {
                // Use few groups, so that links repeat.
                let (from, to) = (groups.first_of(from % 300 + 1), groups.first_of(30_000 - to % 300));
                let link = LinkId::new(from, to, kind, community);
                matrix.add(link, traffic);
                map.add(link, traffic);
            }
            prop_assert_eq!(matrix.len(), map.len());
            prop_assert!(matrix.tables.len() <= TABLES_MAX);
            prop_assert!(matrix.iter().all(|(link, traffic)| map.get(link) == Some(traffic)));
            prop_assert!(map.iter().all(|(link, traffic)| matrix.get(link) == Some(traffic)));
            prop_assert_eq!(matrix.iter().count(), map.len());
        }
    }
}
