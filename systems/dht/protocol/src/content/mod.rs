//! Content addressing: files and directories as Merkle trees of blocks, verified by a single root hash.
//!
//! A file is split into 32 KiB blocks; lists of their hashes are blocks too, up to a single root (Merkle, "A Digital
//! Signature Based on a Conventional Encryption Function", CRYPTO 1987). A directory is a list of names and roots,
//! split like a file. Each block can be verified against its hash alone, so a hash table can store it under that hash
//! and a swarm can fetch it from any peer.
//!
//! [`Builder`] turns bytes into blocks, [`Reader`] turns blocks into bytes, and [`Entry`] and [`Listing`] handle
//! directories. All of them stream: they buffer a few blocks regardless of the content's length.
//!
//! [`swarm`] transfers content between peers.
//!
//! The encoding is canonical: the content's length determines the tree's shape, so equal bytes have equal roots and any
//! other tree over the same bytes is rejected.

mod block;
mod build;
mod directory;
mod read;
pub mod swarm;
#[cfg(test)]
mod tests;

pub use block::{BLOCK_MAX, Block, Branch, DATA_MAX, Expected, Kind, Refused};
pub use build::{Builder, Built, root_of};
pub use directory::{Entry, EntryKind, Listing, NAME_MAX, list};
pub use read::Reader;
pub use swarm::Swarm;

use block::is_branch;
