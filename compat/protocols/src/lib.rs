//! Deprecated: the built-in protocols under their old paths. Each is now in its system's crate, for example
//! `rumormill-raft-protocol`.
#![allow(deprecated, reason = "the old names are what this crate is for")]

pub use rumormill_dht_protocol::{Depot, Dht, StorageNode, content, depot, dht, ring, storage_node};
pub use rumormill_flood_protocol::{self as flood, Flood};
pub use rumormill_membership_protocol::{self as membership, Membership, Swim};
pub use rumormill_overlay_protocol::{Overlay, Router, overlay, router, tracker};
pub use rumormill_raft_protocol::election::{self, Election};
pub use rumormill_raft_protocol::{self as raft, Raft};
pub use rumormill_store_protocol as store;
