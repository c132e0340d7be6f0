//! Failure detector properties: completeness and accuracy (Chandra and Toueg, JACM 1996).

use std::collections::BTreeSet;

use rumormill_core::PeerId;
use rumormill_core::property::{Monitor, Peer, Property, World};
use rumormill_core::trace::{Event, Kind};

use super::Swim;
use crate::Stage;

/// Returns the properties. `nobody_fails_falsely` does not hold under all faults: a partition violates it.
pub(super) fn properties() -> Vec<Property<Swim>> {
    vec![
        Property::eventually("crashes_are_noticed", "no member lists a peer that is down or has left", missed),
        Property::eventually("members_are_known", "every member knows every other one", unknown),
        Property::eventually(
            "nobody_speaks_for_others",
            "no peer knows a higher incarnation of a member than the member itself",
            foreign,
        ),
        Property::always_each("lists_agree", "each peer's probe order, suspicions and membership table agree", agree),
        Property::on_trace(
            "nobody_fails_falsely",
            "no peer that was always up is declared failed",
            NoFalseFailures::default,
        ),
    ]
}

type Of<'a> = Peer<'a, Swim>;

/// Returns a peer's ID, which in experiments equals its number.
fn id(peer: &Of<'_>) -> PeerId {
    PeerId(peer.seat.peerid.into())
}

fn is_member(peer: &Of<'_>) -> bool {
    peer.is_up && peer.state.membership.stage() == Stage::Inside
}

/// Returns the first `(member, other peer)` pair for which `wrong` holds.
fn find<'a>(world: &World<'a, Swim>, wrong: impl Fn(&Of<'a>, &Of<'a>) -> bool) -> Option<(u32, u32)> {
    let peers: Vec<Of<'a>> = world.all().collect();
    peers.iter().filter(|peer| is_member(peer)).find_map(|one| {
        let other = peers.iter().find(|other| other.seat.peerid != one.seat.peerid && wrong(one, other))?;
        Some((one.seat.peerid, other.seat.peerid))
    })
}

fn verdict(found: Option<(u32, u32)>, what: &str) -> Result<(), String> {
    found.map_or(Ok(()), |(one, other)| Err(format!("peer {one} {what} peer {other}")))
}

fn missed(world: &World<'_, Swim>) -> Result<(), String> {
    let wrong = |one: &Of<'_>, other: &Of<'_>| {
        let is_gone = !other.is_up || other.state.membership.stage() == Stage::Left;
        is_gone && one.state.membership.is_alive(id(other))
    };
    verdict(find(world, wrong), "still lists")
}

fn unknown(world: &World<'_, Swim>) -> Result<(), String> {
    let wrong = |one: &Of<'_>, other: &Of<'_>| is_member(other) && !one.state.membership.is_alive(id(other));
    verdict(find(world, wrong), "does not know")
}

fn foreign(world: &World<'_, Swim>) -> Result<(), String> {
    let wrong = |one: &Of<'_>, other: &Of<'_>| {
        let known = one.state.membership.member_state(id(other));
        known.is_some_and(|known| is_member(other) && known.incarnation > other.state.membership.incarnation())
    };
    verdict(find(world, wrong), "knows a nonexistent incarnation of")
}

fn agree(peer: &Of<'_>) -> Result<(), String> {
    let membership = &peer.state.membership;
    if membership.member_state(id(peer)).is_some() {
        return Err("it lists itself".into());
    }
    if membership.order.all().len() != membership.count() {
        return Err(format!("it has {} members, and probes {}", membership.count(), membership.order.all().len()));
    }
    match membership.suspects().find(|&suspect| !membership.is_alive(suspect)) {
        Some(suspect) => Err(format!("it suspects {suspect}, which is not a member")),
        None => Ok(()),
    }
}

/// Checks that every peer that is declared failed has been down at some time.
#[derive(Debug, Default)]
struct NoFalseFailures {
    down: BTreeSet<u64>,
}

impl Monitor for NoFalseFailures {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        match event.kind {
            Kind::Crashed | Kind::Stopped => _ = self.down.insert(event.peer.0),
            Kind::Indicated if event.name == "Failed" => {
                let id = event.text.split("peer: #").nth(1).unwrap_or_default();
                let id = id.split(' ').next().unwrap_or_default();
                // The IDs of real peers are hashes, so only simulated peers can be checked.
                if id.parse::<u32>().is_ok_and(|peer| !self.down.contains(&u64::from(peer))) {
                    return Err(format!("peer {} declared peer {id} failed, although it is up", event.peer.0));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
