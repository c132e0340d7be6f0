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

pub use k_buckets::{BUCKET_MAX, Buckets};
pub use node_lookup::NodeLookup;

/// Kademlia's parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Settings {
    /// k: the size of a bucket and of a lookup's result, 1 to [`BUCKET_MAX`].
    pub bucket: usize,
    /// α: the number of concurrent queries on each path, at least 1.
    pub alpha: usize,
    /// d: the number of disjoint paths per lookup, at least 1.
    pub paths: usize,
}

impl Default for Settings {
    /// The paper's values: k = 20, α = 3, one path.
    fn default() -> Self {
        Self { bucket: 20, alpha: 3, paths: 1 }
    }
}
