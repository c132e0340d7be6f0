//! Kademlia: each node knows many near and few distant nodes by the XOR metric, and lookups query nodes in parallel.
//!
//! Maymounkov and Mazières, "Kademlia: A Peer-to-peer Information System Based on the XOR Metric" (IPTPS 2002).
//! Disjoint-path lookups follow Baumgart and Mies, "S/Kademlia: A Practicable Approach Towards Secure Key-Based
//! Routing" (ICPADS 2007).
//!
//! A key belongs to the nodes closest to it. There is no successor order to maintain, so churn costs only the new
//! node's own lookup; in return, no node can determine the bounds of the range it is responsible for.

mod k_buckets;
mod node_lookup;

pub use crate::deprecated::kademlia::*;
pub use k_buckets::{BUCKET_MAX, Buckets};
pub use node_lookup::NodeLookup;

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
