//! Content: files and directories as blocks whose hashes make a tree, so that one hash verifies everything.
//!
//! A file is cut into blocks of 32 KiB; lists of their hashes are blocks too, up to a single one, the root (Merkle,
//! "A Digital Signature Based on a Conventional Encryption Function", CRYPTO 1987). A directory is a list of names with
//! roots, and this list is cut up like a file. Every block stands for itself: whoever has a block and its hash can
//! check it, wherever it comes from, so a hash table may keep each under its hash, and a swarm fetch them from anybody.
//!
//! [`Builder`] makes blocks of bytes, [`Reader`] bytes of blocks, [`Entry`] and [`Listing`] are about directories. All of
//! them stream: they hold a few blocks, however long the content is.
//!
//! [`swarm`] brings content from peer to peer.
//!
//! Equal bytes have equal roots, and any other tree of the same bytes is refused: the shape of a tree follows from the
//! length of its content.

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
