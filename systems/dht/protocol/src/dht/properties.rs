//! Correctness properties of a hash table.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::property::{Peer, Property, World};

use super::load::Mine;
use super::visualization::shown;
use super::{Dht, Value, Versions};
use crate::ring::{Id, Node};

pub(super) fn properties() -> Vec<Property<Dht>> {
    vec![
        Property::eventually(
            "nothing_is_lost",
            "at the end, every replica of a key has the last acknowledged write, and no value that it replaced",
            nothing_is_lost,
        ),
        Property::eventually(
            "copies_are_enough",
            "at the end, every key has its full number of replicas, and they agree",
            replicas_agree,
        ),
    ]
}

/// Returns the virtual nodes of all live members, in ring order.
fn members<'a>(world: &World<'a, Dht>) -> BTreeMap<Node, Peer<'a, Dht>> {
    let members = world.peers().filter(|peer| peer.state.is_member());
    members
        .flat_map(|peer| peer.state.ring().virtual_nodes().map(move |virtual_node| (virtual_node.me(), peer)))
        .collect()
}

fn replicas<'a>(
    members: &'a BTreeMap<Node, Peer<'a, Dht>>,
    key: Id,
    copies: usize,
) -> impl Iterator<Item = (Node, &'a Dht)> {
    let (before, after): (Vec<_>, Vec<_>) = members.iter().partition(|(node, _)| node.id() < key);
    let mut known = BTreeSet::new();
    let each_once = after.into_iter().chain(before).filter(move |(node, _)| known.insert(node.peer()));
    each_once.take(copies).map(|(node, peer)| (*node, peer.state))
}

fn replicas_agree(world: &World<'_, Dht>) -> Result<(), String> {
    let members = members(world);
    let keys: BTreeSet<Id> =
        members.values().flat_map(|peer| peer.state.key_store().iter().map(|(key, _)| key)).collect();
    for key in keys {
        let mut first: Option<(Node, &Versions)> = None;
        for (node, replica) in replicas(&members, key, world.config.replication_factor) {
            let Some(copy) = replica.key_store().get(key) else {
                return Err(format!("{node:?} lacks {key:?}"));
            };
            match first {
                Some((other, theirs)) if !copy.agrees(theirs) => {
                    return Err(format!("{node:?} and {other:?} have different versions of {key:?}"));
                }
                _ => first = Some((node, copy)),
            }
        }
    }
    Ok(())
}

fn nothing_is_lost(world: &World<'_, Dht>) -> Result<(), String> {
    let members = members(world);
    for peer in world.all() {
        for (&key, mine) in peer.state.load().mine() {
            let mut merged = Versions::default();
            for (_, replica) in replicas(&members, key, world.config.replication_factor) {
                if let Some(copy) = replica.key_store().get(key) {
                    merged.merge(copy, world.time);
                }
            }
            let seen = peer.state.load().seen.get(&key);
            let is_concurrent = |value: &Value| {
                let mut dots = merged.siblings().filter(|sibling| sibling.value == *value).map(|sibling| sibling.dot);
                world.config.load.stale_siblings && !dots.any(|dot| seen.is_some_and(|seen| seen.has(dot)))
            };
            check_values(mine, &merged.values(world.time), is_concurrent)
                .map_err(|why| format!("peer {} wrote {key:?}: {why}", peer.seat.peerid))?;
        }
    }
    Ok(())
}

/// Checks that `found` is a possible result of one node's sequential writes to a key.
fn check_values(
    Mine { acknowledged, tried, unknown }: &Mine,
    found: &[Value],
    is_concurrent: impl Fn(&Value) -> bool,
) -> Result<(), String> {
    let acknowledged = acknowledged.as_ref();
    let may_be = |value: &&Value| {
        let is = |write: &Option<Value>| write.as_ref() == Some(*value);
        acknowledged.is_some_and(is) || tried.iter().chain(unknown).any(is) || is_concurrent(value)
    };
    match acknowledged {
        // The acknowledged value may be absent only if a later write could have replaced it.
        Some(Some(value)) if tried.is_empty() && !found.contains(value) => {
            Err(format!("{} was acknowledged and is lost", shown(value)))
        }
        Some(Some(value)) if found.is_empty() && !tried.contains(&None) => {
            Err(format!("{} was acknowledged and is lost, as are all later writes", shown(value)))
        }
        _ => found
            .iter()
            .find(|value| !may_be(value))
            .map_or(Ok(()), |old| Err(format!("the overwritten value {} has reappeared", shown(old)))),
    }
}
