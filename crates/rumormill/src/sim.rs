//! The deterministic simulator, and the search for a run that fails.
//!
//! A run is a [`Simulation`], which its [`Settings`] determine. [`search::Search`] finds, shrinks and explains a
//! violation of a property. [`testing`] has shortcuts for `cargo test`.

pub use rumormill_search as search;
pub use rumormill_search::{lock_step, testing, verification};
pub use rumormill_sim::{
    Body, Checks, Clock, Digest, DigestError, DiskEntry, DiskView, Found, Inspection, LATENCY_MIN, Listed, LoadError,
    Messages, PeerStatus, Pending, Report, SaveError, Settings, SettingsError, Simulate, Simulation, Snapshot, Status,
    StopRule, TargetReport, Unrecorded, What, determinism, limits, tree,
};
