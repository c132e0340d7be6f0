//! The causal store in the workbench: linking this crate registers its experiments and paper reproduction.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod reproduce;

use rumormill_cli::{Experiments, Protocols, register};
use rumormill_store_protocol::Store;
use rumormill_store_protocol::apps::Bundle;

register!(Protocols(|registry| registry.protocol::<Store<Bundle>>("store")));
register!(Experiments(&[
    ("store", include_str!("../store.star")),
    ("store-faults", include_str!("../store-faults.star")),
    ("store-members", include_str!("../store-members.star")),
    ("store-ratings", include_str!("../store-ratings.star")),
]));
register!(reproduce::REPRODUCTION);
