//! Registers SWIM's protocol, experiments and paper reproduction with the workbench when linked.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod reproduce;

use rumormill_cli::{Experiments, Protocols, register};
use rumormill_membership_protocol::Swim;

register!(Protocols(|registry| registry.protocol::<Swim>("swim")));
register!(Experiments(&[
    ("swim", include_str!("../experiments/swim.star")),
    ("swim-partition", include_str!("../experiments/swim-partition.star")),
]));
register!(reproduce::REPRODUCTION);
