//! The neighbor lists, stored so that a context can borrow them as slices.

use std::sync::Arc;

use rumormill_core::{PeerId, Topology};

use super::Book;

/// The neighbors of the peers of a shard.
#[derive(Clone)]
pub(crate) enum Neighbors {
    /// Concatenated lists, which branches of a run share. Each peer's [`Book`] has the position of its list.
    Rows(Arc<Vec<PeerId>>),
    /// A complete graph: one shared list of all peers, which omits the peer that was last activated.
    Everybody {
        /// The first peer of the shard.
        first: u32,
        /// The peer that is currently omitted.
        without: u32,
        /// All other peers in ascending order.
        ids: Vec<PeerId>,
    },
}

/// Up to this many peers, each has its own list even in a complete graph.
const ROWS_MAX: u32 = 1_024;

impl Neighbors {
    /// Builds the lists of the peers from number `first` on, and stores each list's position in `books`.
    pub(crate) fn new<'a>(
        topology: Topology,
        seed: u64,
        peers: u32,
        first: u32,
        books: impl ExactSizeIterator<Item = &'a mut Book>,
    ) -> Self {
        let everybody = match topology {
            Topology::Full => true,
            Topology::Random { degree } | Topology::Regular { degree } => degree.saturating_add(1) >= peers,
            Topology::Ring { reach } => reach >= peers / 2,
            _ => false,
        };
        if everybody && peers > ROWS_MAX {
            let ids = (1..=u64::from(peers)).filter(|&id| id != u64::from(first)).map(PeerId).collect();
            return Self::Everybody { first, without: first, ids };
        }
        let count = books.len();
        let (mut ids, mut row) = (Vec::new(), Vec::new());
        for (number, book) in (first..).zip(books) {
            topology.neighbors(seed, peers, number, &mut row);
            if number == first {
                ids.reserve_exact(row.len() * count);
            }
            (book.row, book.degree) = (ids.len() as u32, row.len() as u32);
            ids.extend(row.iter().map(|&neighbor| PeerId(u64::from(neighbor))));
        }
        Self::Rows(Arc::new(ids))
    }

    /// Prefetches a peer's list by reading both of its ends.
    #[inline]
    pub(crate) fn touch(&self, book: Book) -> u32 {
        let Self::Rows(ids) = self else { return 0 };
        let end = |at: u32| ids.get(at as usize).map_or(0, |id| id.0 as u32);
        end(book.row) ^ end((book.row + book.degree).wrapping_sub(1))
    }

    /// Returns the neighbors of the peer at this index in the shard.
    #[inline]
    pub(crate) fn of(&mut self, index: usize, book: Book) -> &[PeerId] {
        match self {
            Self::Rows(ids) => &ids[book.row as usize..][..book.degree as usize],
            Self::Everybody { first, without, ids } => {
                let me = *first + index as u32;
                // Only the entries between the old and the new gap shift by one position.
                for number in *without..me {
                    ids[number as usize - 1] = PeerId(u64::from(number));
                }
                for number in me + 1..=*without {
                    ids[number as usize - 2] = PeerId(u64::from(number));
                }
                *without = me;
                ids
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everybody_knows_everybody_else() {
        let mut books = vec![Book::default(); 400];
        let mut neighbors = Neighbors::new(Topology::Full, 1, 1_000, 101, books.iter_mut());
        for index in [0, 399, 3, 3, 200, 199, 0] {
            let me = 101 + index as u64;
            let expected: Vec<PeerId> = (1..=1_000).filter(|&id| id != me).map(PeerId).collect();
            assert_eq!(neighbors.of(index, books[index]), expected, "peer {me}");
        }
    }

    #[test]
    fn rows_are_the_topology() {
        let topologies = [Topology::Full, Topology::Random { degree: 5 }, Topology::Grid, Topology::Ring { reach: 70 }];
        for topology in topologies {
            let mut books = vec![Book::default(); 100];
            let mut neighbors = Neighbors::new(topology, 7, 300, 50, books.iter_mut());
            let mut row = Vec::new();
            for (index, &book) in books.iter().enumerate() {
                topology.neighbors(7, 300, 50 + index as u32, &mut row);
                assert!(neighbors.of(index, book).iter().map(|id| id.0 as u32).eq(row.iter().copied()));
            }
        }
    }

    #[test]
    fn a_ring_without_end_is_everybody() {
        let (peers, topology) = (2_001, Topology::Ring { reach: 1_000 });
        let mut books = [Book::default()];
        let mut neighbors = Neighbors::new(topology, 7, peers, 9, books.iter_mut());
        let mut row = Vec::new();
        topology.neighbors(7, peers, 9, &mut row);
        assert!(matches!(neighbors, Neighbors::Everybody { .. }));
        assert!(neighbors.of(0, books[0]).iter().map(|id| id.0 as u32).eq(row));
    }
}
