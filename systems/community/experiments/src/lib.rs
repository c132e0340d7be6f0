//! Integrates the community database with the workbench: linking this crate registers its experiment and NAT study.

mod reproduce;

use rumormill_cli::{Experiments, Protocols, register};
use rumormill_community_protocol::workload;

register!(Protocols(|registry| registry.protocol::<workload::Communities>("community")));
register!(Experiments(&[("community", include_str!("../community.star"))]));
register!(reproduce::REPRODUCTION);
