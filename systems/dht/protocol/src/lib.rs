//! A distributed hash table: key-based routing by Chord or Kademlia ([`ring`]), replicated keys on top of it ([`dht`]),
//! content-addressed blocks and their exchange ([`content`]), and the storage node that combines them ([`depot`]).
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod content;
pub mod depot;
pub mod dht;
pub mod ring;

pub use depot::Depot;
pub use dht::Dht;
