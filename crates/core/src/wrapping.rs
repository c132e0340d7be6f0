//! Building blocks for a protocol that wraps a sans-I/O library: its storage, and its messages if they lack serde.
//!
//! The guide "Wrapping a library" (`docs/test/wrapping.md`) shows how they fit together.

mod messages;
mod store;

pub use messages::{Codec, Encoded, Opaque};
pub use store::DurableStore;
