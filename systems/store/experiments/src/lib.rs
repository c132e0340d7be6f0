//! The causal store in the workbench: its experiments and paper reproduction.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod reproduce;

use rumormill_cli::Lab;
use rumormill_store_protocol::Store;
use rumormill_store_protocol::apps::Bundle;

/// Adds the protocol, its experiments and the reproduction to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    lab.protocol::<Store<Bundle>>("store")
        .embedded(&[
            ("store", include_str!("../store.star")),
            ("store-faults", include_str!("../store-faults.star")),
            ("store-members", include_str!("../store-members.star")),
            ("store-ratings", include_str!("../store-ratings.star")),
        ])
        .reproduction(reproduce::REPRODUCTION)
}
