//! The DHT as real nodes ([`ring`]), and nodes that speak BitDrizzle's wire protocol ([`drizzle`]). Linking this crate
//! registers the DHT's protocols, experiments, commands and paper reproductions with the workbench.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod commands;
pub mod drizzle;
mod reproduce;
pub mod ring;

use rumormill_cli::{Experiments, Protocols, register};
use rumormill_dht_protocol::Dht;
use rumormill_dht_protocol::content::Swarm;
use rumormill_dht_protocol::ring::Ring;
use rumormill_dht_protocol::sync::simulation::FolderSync;

register!(Protocols(|registry| registry.protocol::<Ring>("ring").protocol::<Dht>("dht").protocol::<Swarm>("swarm")));
register!(Protocols(|registry| registry.protocol::<FolderSync>("folder-sync")));
register!(Experiments(&[
    ("dht", include_str!("../experiments/dht.star")),
    ("folder-sync", include_str!("../experiments/folder-sync.star")),
    ("ring", include_str!("../experiments/ring.star")),
    ("ring-partition", include_str!("../experiments/ring-partition.star")),
    ("swarm", include_str!("../experiments/swarm.star")),
]));
