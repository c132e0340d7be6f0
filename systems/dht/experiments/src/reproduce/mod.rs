//! Reproductions of the papers on Chord, Kademlia, routing attacks and swarming.

mod attacks;
mod ring;
mod swarm;

use rumormill_cli::register;

register!(ring::CHORD);
register!(ring::KADEMLIA);
register!(attacks::REPRODUCTION);
register!(swarm::REPRODUCTION);
