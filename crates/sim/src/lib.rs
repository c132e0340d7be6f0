//! A deterministic discrete-event simulator for [`Protocol`](rumormill_core::Protocol)s, up to millions of peers.
//!
//! A run is a [`Simulation`]. Its seed, configuration and [`Settings`] determine every event, on any machine, in any
//! build and with any number of threads. The 128-bit [`Digest`] of a run verifies that.
//!
//! - **Order.** Events are ordered by (time, source peer, the source's sequence number). A peer's random numbers depend
//!   only on the run's seed, the peer and its activation count. The network's depend only on the seed, the sender and
//!   the sender's message count.
//! - **Shards.** Peers are partitioned among threads. Time advances in windows no longer than the minimum latency, so a
//!   message sent in one window arrives in a later one, and shards synchronize only between windows. Latencies below
//!   [`LATENCY_MIN`] are therefore raised to it.
//! - **Faults.** The [`Plan`](rumormill_core::plan::Plan) is applied between a peer's effects and the event queue. A
//!   peer observes a fault only through what it does or does not receive, and through `on_link` if links have
//!   [sessions](rumormill_core::plan::Fault::Sessions).
//! - **Bounds.** Every queue of a peer (paused, slow, or waiting for its disk) or of a link is bounded. [`limits`]
//!   lists the bounds and the behaviour at each.
//! - **Properties.** [`Simulation::checked`] checks [properties](rumormill_core::property), at no cost to other runs.
//! - **Compile time.** The engine is compiled once, in this crate, for [type-erased](rumormill_core::dynamic)
//!   protocols. [`Simulation::monomorphized`] compiles it for one protocol instead, for very large runs.
//!
//! This crate performs one run. The crates `rumormill-search` and `rumormill-explain` build on its public modules; users
//! need only what `rumormill::sim` re-exports.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod assembly;
pub mod calendar;
pub mod calls;
pub mod determinism;
pub mod digest;
#[warn(clippy::disallowed_methods)]
pub mod director;
pub mod draws;
pub mod engine;
pub mod event;
pub mod evidence;
pub mod explore;
mod faults;
mod inspection;
pub mod limits;
pub mod monitor;
mod network;
pub mod panics;
pub mod peers;
pub mod recording;
pub mod recoveries;
mod replay;
pub mod report;
pub mod settings;
pub mod severity;
pub mod shard;
mod simulation;
pub mod steering;
pub mod subject;
pub mod tree;

pub use digest::{Digest, DigestError};
pub use engine::save::{LoadError, SaveError};
pub use event::Simulate;
pub use explore::{Exploration, Explored, SeedResult, explore};
pub use inspection::{Clock, DiskEntry, DiskView, Found, Inspection, Listed, PeerStatus, Pending, What};
pub use limits::EXACT_PEERS;
pub use monitor::{Checks, LOOK_PEERS};
pub use network::LATENCY_MIN;
pub use panics::catch_panic;
pub use replay::Retrace;
pub use report::{Messages, Report, Status, TargetReport};
pub use settings::{Settings, SettingsError, StopRule};
pub use shard::probe::Body;
pub use simulation::{Simulation, Snapshot, Unrecorded};
