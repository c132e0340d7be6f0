//! A distributed hash table: key-based routing by Chord or Kademlia ([`ring`]), Dynamo-style replication on top of it
//! ([`dht`]), content-addressed blocks and their BitTorrent-style exchange ([`content`]), and the node that combines
//! them ([`storage_node`]). [`sync`] synchronizes folders through it.
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod content;
pub mod dht;
pub mod ring;
pub mod storage_node;
pub mod sync;

pub use dht::Dht;
pub use storage_node::StorageNode;

#[cfg(debug_assertions)]
rumormill_core::compile_adapters!(Dht, content::Swarm, ring::Ring, sync::simulation::FolderSync);
