//! Correctness properties of a swarm.

use rumormill_core::property::{Peer, Property};

use super::Swarm;

pub(super) fn properties() -> Vec<Property<Swarm>> {
    vec![
        Property::never_each(
            "no_byte_is_wrong",
            "a peer has completed the file with corrupt data",
            |peer: &Peer<'_, Swarm>| peer.state.is_right() == Some(false),
        ),
        Property::eventually_each("everybody_has_it", "it has the whole file", |peer: &Peer<'_, Swarm>| {
            peer.state.is_right() == Some(true)
        }),
    ]
}
