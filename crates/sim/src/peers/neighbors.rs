//! The neighbor lists, stored so that a context can borrow them as slices.

use std::sync::Arc;

use rumormill_core::{PeerId, Topology};

use super::PeerMeta;

/// The neighbors of the peers of a shard.
#[derive(Clone)]
pub(crate) enum Neighbors {
    /// All neighbor lists, concatenated and shared between branches. A peer's [`PeerMeta`] locates its list.
    Rows(Arc<Vec<PeerId>>),
    /// A complete graph, stored as one shared list of all peers except the one that was last activated.
    Complete {
        /// The number of the shard's first peer.
        first: u32,
        /// The peer that is currently omitted from `ids`.
        without: u32,
        /// The ids of all peers except `without`, in ascending order.
        ids: Vec<PeerId>,
    },
}

/// Above this number of peers, a complete graph is stored as one shared list instead of one list per peer.
const ROWS_MAX: u32 = 1_024;

impl Neighbors {
    /// Builds the neighbor lists of the peers starting at `first`, and stores each list's position in `metas`.
    pub(crate) fn new<'a>(
        topology: Topology,
        seed: u64,
        peers: u32,
        first: u32,
        metas: impl ExactSizeIterator<Item = &'a mut PeerMeta>,
    ) -> Self {
        let is_complete = match topology {
            Topology::Full => true,
            Topology::Random { degree } | Topology::Regular { degree } => degree.saturating_add(1) >= peers,
            Topology::Ring { reach } => reach >= peers / 2,
            _ => false,
        };
        if is_complete && peers > ROWS_MAX {
            let ids = (1..=u64::from(peers)).filter(|&id| id != u64::from(first)).map(PeerId).collect();
            return Self::Complete { first, without: first, ids };
        }
        let count = metas.len();
        let (mut ids, mut row) = (Vec::new(), Vec::new());
        for (number, meta) in (first..).zip(metas) {
            topology.neighbors(seed, peers, number, &mut row);
            if number == first {
                ids.reserve_exact(row.len() * count);
            }
            (meta.row, meta.degree) = (ids.len() as u32, row.len() as u32);
            ids.extend(row.iter().map(|&neighbor| PeerId(u64::from(neighbor))));
        }
        Self::Rows(Arc::new(ids))
    }

    /// Prefetches a peer's neighbor list by reading its first and last element.
    #[inline]
    pub(crate) fn touch(&self, meta: PeerMeta) -> u32 {
        let Self::Rows(ids) = self else { return 0 };
        let end = |at: u32| ids.get(at as usize).map_or(0, |id| id.0 as u32);
        end(meta.row) ^ end((meta.row + meta.degree).wrapping_sub(1))
    }

    /// Returns the neighbors of the peer at this index in the shard.
    #[inline]
    pub(crate) fn of(&mut self, index: usize, meta: PeerMeta) -> &[PeerId] {
        match self {
            Self::Rows(ids) => &ids[meta.row as usize..][..meta.degree as usize],
            Self::Complete { first, without, ids } => {
                let me = *first + index as u32;
                // Reinsert the previously omitted peer and omit `me`. Only the entries between the two change.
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
    fn a_full_topology_lists_all_other_peers() {
        let mut metas = vec![PeerMeta::default(); 400];
        let mut neighbors = Neighbors::new(Topology::Full, 1, 1_000, 101, metas.iter_mut());
        for index in [0, 399, 3, 3, 200, 199, 0] {
            let me = 101 + index as u64;
            let expected: Vec<PeerId> = (1..=1_000).filter(|&id| id != me).map(PeerId).collect();
            assert_eq!(neighbors.of(index, metas[index]), expected, "peer {me}");
        }
    }

    #[test]
    fn neighbor_lists_match_the_topology() {
        let topologies = [Topology::Full, Topology::Random { degree: 5 }, Topology::Grid, Topology::Ring { reach: 70 }];
        for topology in topologies {
            let mut metas = vec![PeerMeta::default(); 100];
            let mut neighbors = Neighbors::new(topology, 7, 300, 50, metas.iter_mut());
            let mut row = Vec::new();
            for (index, &meta) in metas.iter().enumerate() {
                topology.neighbors(7, 300, 50 + index as u32, &mut row);
                assert!(neighbors.of(index, meta).iter().map(|id| id.0 as u32).eq(row.iter().copied()));
            }
        }
    }

    #[test]
    fn a_fully_connected_ring_is_stored_as_a_complete_graph() {
        let (peers, topology) = (2_001, Topology::Ring { reach: 1_000 });
        let mut metas = [PeerMeta::default()];
        let mut neighbors = Neighbors::new(topology, 7, peers, 9, metas.iter_mut());
        let mut row = Vec::new();
        topology.neighbors(7, peers, 9, &mut row);
        assert!(matches!(neighbors, Neighbors::Complete { .. }));
        assert!(neighbors.of(0, metas[0]).iter().map(|id| id.0 as u32).eq(row));
    }
}
