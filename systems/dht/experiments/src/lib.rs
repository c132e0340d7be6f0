//! The DHT in the workbench: its experiments and paper reproductions.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod reproduce;

use rumormill_cli::Lab;
use rumormill_dht_protocol::Dht;
use rumormill_dht_protocol::content::Swarm;
use rumormill_dht_protocol::ring::Ring;
use rumormill_dht_protocol::sync::simulation::FolderSync;

/// Adds the protocols, their experiments and the reproductions to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    reproduce::add_to(lab)
        .protocol::<Ring>("ring")
        .protocol::<Dht>("dht")
        .protocol::<Swarm>("swarm")
        .protocol::<FolderSync>("folder-sync")
        .embedded(&[
            ("dht", include_str!("../dht.star")),
            ("folder-sync", include_str!("../folder-sync.star")),
            ("ring", include_str!("../ring.star")),
            ("ring-partition", include_str!("../ring-partition.star")),
            ("swarm", include_str!("../swarm.star")),
        ])
}
