//! Correctness properties of a ring.

use std::collections::BTreeMap;

use rumormill_core::property::{Property, World};

use super::chord::Neighbors;
use super::{Id, Node, Overlay, Phase, Ring};

pub(super) fn properties() -> Vec<Property<Ring>> {
    vec![
        Property::eventually("ring_is_ideal", "at the end, every member has the correct successor list", ideal),
        Property::eventually(
            "owners_are_right",
            "while the membership is stable, every lookup finds the key's successor",
            owners_are_right,
        ),
    ]
}

/// Returns the live members.
fn members<'a>(world: &'a World<'_, Ring>) -> impl Iterator<Item = &'a Ring> {
    world.peers().map(|peer| peer.state).filter(|ring| ring.phase() == Phase::Member)
}

/// Returns the virtual nodes of all live members, in ring order.
fn circle<'a>(world: &'a World<'_, Ring>) -> BTreeMap<Node, &'a Neighbors> {
    members(world).flat_map(|ring| ring.virtual_nodes.iter().map(|place| (place.me(), place))).collect()
}

fn ideal(world: &World<'_, Ring>) -> Result<(), String> {
    if world.config.overlay == Overlay::Kademlia {
        return nearest_nodes_are_known(world);
    }
    let circle = circle(world);
    let order: Vec<Node> = circle.keys().copied().collect();
    for (place, (node, neighbors)) in circle.iter().enumerate() {
        let after = (1..order.len()).map(|further| order[(place + further) % order.len()]);
        let expected: Vec<Node> = after.take(world.config.successors).collect();
        if neighbors.successors() != expected {
            return Err(format!("{node:?} has the successors {:?} instead of {expected:?}", neighbors.successors()));
        }
        let before = (order.len() > 1).then(|| order[(place + order.len() - 1) % order.len()]);
        if neighbors.predecessor() != before {
            return Err(format!("{node:?} has the predecessor {:?} instead of {before:?}", neighbors.predecessor()));
        }
    }
    Ok(())
}

/// Checks that every node knows its nearest node. This replaces the ring order check for Kademlia.
fn nearest_nodes_are_known(world: &World<'_, Ring>) -> Result<(), String> {
    let mut all: Vec<Node> = members(world).map(Ring::node).collect();
    all.sort_unstable();
    for ring in members(world) {
        let me = ring.node();
        let place = all.partition_point(|node| *node < me);
        let others = [&all[..place], &all[place + 1..]].into_iter().filter_map(|others| nearest(others, me.id()));
        let nearest = others.min_by_key(|node| node.id().xor(me.id()));
        if let Some(nearest) = nearest.filter(|nearest| !ring.buckets.nodes().any(|node| node == *nearest)) {
            return Err(format!("{me:?} does not know its nearest node {nearest:?}"));
        }
    }
    Ok(())
}

/// Returns the node with the least XOR distance to a key. `nodes` must be sorted by identifier.
fn nearest(nodes: &[Node], key: Id) -> Option<Node> {
    let first = nodes.first()?;
    let Some(power) = first.id().xor(nodes.last()?.id()).power() else { return Some(*first) };
    // All remaining ids share the bits above `power`.
    let differs = |id: Id| first.id().xor(id).low_bits(power + 1).power() == Some(power);
    let (with_first, others) = nodes.split_at(nodes.partition_point(|node| !differs(node.id())));
    nearest(if differs(key) { others } else { with_first }, key)
}

fn owners_are_right(world: &World<'_, Ring>) -> Result<(), String> {
    let stayed = members(world).filter(|ring| !ring.has_rejoined).count();
    if world.config.bootstrap_peers != world.count() || stayed != world.count() as usize {
        return Ok(());
    }
    let circle: Vec<Node> = circle(world).into_keys().collect();
    let owner = |key: Id| match world.config.overlay {
        Overlay::Chord => circle.get(circle.partition_point(|node| node.id() < key)).or(circle.first()).copied(),
        Overlay::Kademlia => nearest(&circle, key),
    };
    for ring in members(world) {
        for (key, found) in ring.found() {
            let expected = owner(*key);
            if expected != Some(*found) {
                return Err(format!("{:?} found {found:?} for {key:?} instead of {expected:?}", ring.node()));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use rumormill_core::PeerId;

    use super::*;

    #[test]
    fn the_xor_nearest_node_matches_a_linear_search() {
        for count in 0..40 {
            let mut nodes: Vec<Node> = (0..count).map(|peer| Node::new(PeerId(peer), 0)).collect();
            nodes.sort_unstable();
            for key in (0..100_u8).map(|key| Id::of(&[key])) {
                assert_eq!(nearest(&nodes, key), nodes.iter().copied().min_by_key(|node| node.id().xor(key)));
            }
        }
    }
}
