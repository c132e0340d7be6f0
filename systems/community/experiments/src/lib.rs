//! The community database in the workbench: its experiment and NAT study.

mod reproduce;

use rumormill_cli::Lab;
use rumormill_community_protocol::workload;

/// Adds the protocol, its experiment and the NAT study to a lab.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    lab.protocol::<workload::Communities>("community")
        .embedded(&[("community", include_str!("../community.star"))])
        .reproduction(reproduce::REPRODUCTION)
}
