//! Correctness properties of an overlay.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::PeerId;
use rumormill_core::property::{Peer, Property, World};

use super::Overlay;

pub(super) fn properties() -> Vec<Property<Overlay>> {
    vec![
        Property::always_each("links_lead_somewhere", "no node has a link to itself or a duplicate link", links_differ),
        Property::always_each(
            "nobody_makes_up_links",
            "no node knows a newer link state than its origin has announced",
            known,
        ),
        Property::eventually("all_reach_all", "every node that is up reaches every other one", all_reach_all),
        Property::eventually("all_know_all_links", "every node that is up knows the links of every other one", agree),
    ]
}

/// Returns a peer's ID, which in experiments equals its number.
fn id(peer: &Peer<'_, Overlay>) -> PeerId {
    PeerId(peer.seat.peerid.into())
}

fn links_differ(peer: &Peer<'_, Overlay>) -> bool {
    let (links, me) = (&peer.state.links, id(peer));
    // This runs after every event, so avoid allocating a set for the usual few links.
    let differ = match links.len() {
        0..=8 => links.iter().enumerate().all(|(nth, link)| !links[..nth].contains(link)),
        count => links.iter().collect::<BTreeSet<_>>().len() == count,
    };
    differ && !links.contains(&me)
}

/// Checks that no link state's sequence number, which is a timestamp, is more than a second in the future.
fn known(peer: &Peer<'_, Overlay>) -> Result<(), String> {
    let (newest, latest) = (peer.state.states.newest(), peer.time.as_nanos() / 1_000_000 + 1_000);
    if newest <= latest { Ok(()) } else { Err(format!("it knows a link state of {newest} ms")) }
}

fn all_reach_all(world: &World<'_, Overlay>) -> Result<(), String> {
    let links: BTreeMap<PeerId, &[PeerId]> = world.peers().map(|peer| (id(&peer), peer.state.links())).collect();
    for &from in links.keys() {
        let (mut seen, mut open) = (BTreeSet::from([from]), vec![from]);
        while let Some(node) = open.pop() {
            let next = links.get(&node).into_iter().flat_map(|links| links.iter());
            open.extend(next.copied().filter(|link| links.contains_key(link) && seen.insert(*link)));
        }
        if let Some(missed) = links.keys().find(|node| !seen.contains(node)) {
            return Err(format!("no path leads from {from} to {missed}"));
        }
    }
    Ok(())
}

fn agree(world: &World<'_, Overlay>) -> Result<(), String> {
    for about in world.peers() {
        let truth = about.state.states.get(id(&about));
        if let Some(other) = world.peers().find(|other| other.state.states.get(id(&about)) != truth) {
            return Err(format!("{} does not know the links of {}", id(&other), id(&about)));
        }
    }
    Ok(())
}
