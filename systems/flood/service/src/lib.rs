//! Flooding: its protocol and experiments. Linking this crate registers them with the workbench.
#![cfg_attr(test, allow(clippy::unwrap_used))]

use rumormill_cli::{Experiments, Protocols, register};
use rumormill_flood_protocol::Flood;

register!(Protocols(|registry| registry.protocol_monomorphized::<Flood>("flood")));
register!(Experiments(&[
    ("flood", include_str!("../experiments/flood.star")),
    ("flood-faults", include_str!("../experiments/flood-faults.star")),
]));
