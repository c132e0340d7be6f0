//! Ten short protocols to read and copy, each with its experiment. They depend only on the `rumormill` crate, and are
//! linked into its binary.

mod autoscale;
mod clock_sync;
mod demers;
mod plumtree;
mod rumor;
mod small_world;
mod snapshot;
mod super_peers;
mod topology;
mod total_order;
mod transactions;

use rumormill::Lab;

/// Adds the protocols and their experiments to a lab.
pub fn add_to(lab: Lab) -> Lab {
    lab.protocol::<autoscale::Autoscale>("autoscale")
        .protocol::<clock_sync::ClockSync>("clock-sync")
        .protocol::<plumtree::Plumtree>("plumtree")
        .protocol::<rumor::Rumor>("rumor")
        .protocol::<small_world::SmallWorld>("small-world")
        .protocol::<snapshot::Snapshot>("snapshot")
        .protocol::<super_peers::SuperPeers>("super-peers")
        .protocol::<topology::Topology>("topology")
        .protocol::<total_order::TotalOrder>("total-order")
        .protocol::<transactions::Transactions>("transactions")
        .reproduction(demers::REPRODUCTION)
        .embedded(&[
            ("autoscale", include_str!("autoscale.star")),
            ("clock-sync", include_str!("clock-sync.star")),
            ("plumtree", include_str!("plumtree.star")),
            ("rumor", include_str!("rumor.star")),
            ("small-world", include_str!("small-world.star")),
            ("snapshot", include_str!("snapshot.star")),
            ("super-peers", include_str!("super-peers.star")),
            ("topology", include_str!("topology.star")),
            ("total-order", include_str!("total-order.star")),
            ("transactions", include_str!("transactions.star")),
        ])
}
