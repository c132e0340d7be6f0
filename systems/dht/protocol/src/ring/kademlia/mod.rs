//! Kademlia: nodes that know many near them and few far away, by exclusive or; and lookups that ask several at a time.
//!
//! Maymounkov and Mazières, "Kademlia: A Peer-to-peer Information System Based on the XOR Metric" (IPTPS 2002).
//! Lookups over disjoint paths are those of Baumgart and Mies, "S/Kademlia: A Practicable Approach Towards Secure
//! Key-Based Routing" (ICPADS 2007).
//!
//! A key belongs to the nodes that are nearest to it. There are no neighbors to be kept in order, so a node that comes
//! or goes costs nothing but its own lookup; and nobody can tell where the range that a node answers for ends.

mod buckets;
mod search;

pub use buckets::{BUCKET_MAX, Buckets};
pub use search::Search;

/// How Kademlia's lookups go on, and how much a node knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Settings {
    /// k: nodes in a bucket, and nodes that a lookup finds, 1 to [`BUCKET_MAX`].
    pub bucket: usize,
    /// α: nodes that each path of a lookup asks at the same time, 1 or more.
    pub alpha: usize,
    /// d: paths of a lookup that have no node in common, 1 or more.
    pub paths: usize,
}

impl Default for Settings {
    /// As published: k = 20, α = 3, one path.
    fn default() -> Self {
        Self { bucket: 20, alpha: 3, paths: 1 }
    }
}
