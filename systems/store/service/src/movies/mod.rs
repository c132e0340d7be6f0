//! The client side of the movie ratings application.

pub mod data;
mod embedded;
mod on_demand;
mod remote;
mod servers;

pub use embedded::Embedded;
pub(crate) use on_demand::OnDemand;
pub use remote::Remote;
pub use servers::{ServerState, Servers, ServersError};

/// For fuzzing: parses bytes as a front end's response.
pub(crate) fn fuzz(bytes: &[u8]) {
    remote::fuzz(bytes);
}
