//! Deprecated: the protocol registry under its old paths, with the built-in protocols. It is now in `rumormill-run`.

pub use rumormill_run::{
    Checked, PeerProcessError, PropertyLine, Registry, Runnable, SimulateError, Simulated, rewind,
};

// Links the built-in systems, which register themselves.
use rumormill_dht_service as _;
use rumormill_flood_service as _;
use rumormill_membership_service as _;
use rumormill_overlay_service as _;
use rumormill_raft_service as _;
use rumormill_store_service as _;
