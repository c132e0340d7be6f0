//! The protocols of the built-in systems, to embed in your own.

pub use rumormill_dht_protocol::{Dht, StorageNode, content, dht, ring, storage_node};
pub use rumormill_flood_protocol::{self as flood, Flood};
pub use rumormill_membership_protocol::{self as membership, Membership, Swim};
pub use rumormill_overlay_protocol::{Overlay, Router, overlay, router, tracker};
pub use rumormill_raft_protocol::election::{self, Election};
pub use rumormill_raft_protocol::{self as raft, Raft};
pub use rumormill_store_protocol as store;
