//! Reproductions of the papers on Chord, Kademlia, routing attacks and swarming.

mod attacks;
mod ring;
mod swarm;

use rumormill_cli::Lab;

/// Adds the reproductions to a lab.
pub(crate) fn add_to(lab: Lab) -> Lab {
    lab.reproduction(ring::CHORD)
        .reproduction(ring::KADEMLIA)
        .reproduction(attacks::REPRODUCTION)
        .reproduction(swarm::REPRODUCTION)
}
