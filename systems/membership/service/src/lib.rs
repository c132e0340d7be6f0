//! SWIM in the workbench: its experiments and paper reproduction.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod reproduce;

use rumormill_cli::Lab;
use rumormill_membership_protocol::Swim;

/// Adds the protocol, its experiments and the reproduction to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    lab.protocol::<Swim>("swim")
        .embedded(&[
            ("swim", include_str!("../experiments/swim.star")),
            ("swim-partition", include_str!("../experiments/swim-partition.star")),
        ])
        .reproduction(reproduce::REPRODUCTION)
}
