//! The protocols that a lab can run, by name, behind a type-erased interface.
//!
//! The simulator, the rewinder and the runtime of real peers are compiled once, so adding a protocol to a [`Registry`]
//! compiles only its handlers and a thin adapter. [`Registry::protocol_monomorphized`] also compiles a simulator for
//! the protocol.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod checks;
mod registry;
pub mod rewind;

pub use checks::{Checked, PropertyLine};
pub use registry::{PeerProcessError, Registry, Runnable, SimulateError, Simulated};
