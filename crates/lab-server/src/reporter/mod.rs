//! The reporter: programs in any language send their events to the lab over VisualDispersy's line protocol.
//!
//! A program connects, reports its peers' activity as ASCII records terminated by `;`, and sends END for each peer that
//! has finished. Once every peer has ended, all clients receive `OK` and the run is over; the next connection starts a
//! new run. A client that disconnects without END does not block the others: its peers count as crashed.
//! `docs/run/programs.md` describes the protocol for client authors.

mod listen;
mod live_session;
pub(crate) mod session;

pub use listen::CLIENTS_MAX;
pub(crate) use listen::Reporter;
pub use parser::{RECORD_BYTES_MAX, fuzz_reporter};
pub(crate) use rumormill_programs::reporter::parser;

#[cfg(test)]
mod tests;
