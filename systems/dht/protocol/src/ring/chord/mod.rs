//! Chord: nodes on an identifier ring, each with a successor list and a finger table.
//!
//! Stoica, Morris, Liben-Nowell, Karger, Kaashoek, Dabek and Balakrishnan, "Chord: A Scalable Peer-to-peer Lookup
//! Protocol for Internet Applications" (ToN 11(1), 2003), with the corrections of Zave, "Reasoning about Identifier
//! Spaces: How to Make Chord Correct" (TSE 43(12), 2017).

mod disjoint_path_lookup;
mod fingers;
mod iterative_lookup;
mod successor_list;
#[cfg(test)]
mod tests;

pub use disjoint_path_lookup::DisjointPathLookup;
pub use fingers::{Finger, Fingers, first_power};
pub use iterative_lookup::IterativeLookup;
pub use successor_list::{Neighbors, Rectified, SUCCESSORS_MAX};
