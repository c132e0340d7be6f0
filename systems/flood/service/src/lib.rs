//! Flooding in the workbench: its protocol and experiments.
#![cfg_attr(test, allow(clippy::unwrap_used))]

use rumormill_cli::Lab;
use rumormill_flood_protocol::Flood;

/// Adds the protocol and its experiments to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    lab.protocol_monomorphized::<Flood>("flood").embedded(&[
        ("flood", include_str!("../experiments/flood.star")),
        ("flood-faults", include_str!("../experiments/flood-faults.star")),
    ])
}
