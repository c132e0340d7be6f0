//! Integrates the DHT with the workbench: linking this crate registers its experiments and paper reproductions.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod reproduce;

use rumormill_cli::{Experiments, Protocols, register};
use rumormill_dht_protocol::Dht;
use rumormill_dht_protocol::content::Swarm;
use rumormill_dht_protocol::ring::Ring;
use rumormill_dht_protocol::sync::simulation::FolderSync;

register!(Protocols(|registry| registry.protocol::<Ring>("ring").protocol::<Dht>("dht").protocol::<Swarm>("swarm")));
register!(Protocols(|registry| registry.protocol::<FolderSync>("folder-sync")));
register!(Experiments(&[
    ("dht", include_str!("../dht.star")),
    ("folder-sync", include_str!("../folder-sync.star")),
    ("ring", include_str!("../ring.star")),
    ("ring-partition", include_str!("../ring-partition.star")),
    ("swarm", include_str!("../swarm.star")),
]));
