//! Properties checked by the `community` experiment.

use std::collections::BTreeSet;

use rumormill_core::property::{Property, World};

use super::author::is_compared;
use super::{Communities, Peer};
use crate::{Body, Community, MemberKey, Permission, Record};

type Verdict = Result<(), String>;

/// Runs `check` on the live members of each community, paired with their peer numbers.
fn each(world: &World<'_, Communities>, check: fn(&[(u32, &Peer)]) -> Verdict) -> Verdict {
    (0..world.config.len()).try_for_each(|index| {
        let members = world.peers().filter_map(|peer| Some((peer.seat.peerid, peer.state.0[index].as_ref()?)));
        check(&members.collect::<Vec<_>>()).map_err(|why| format!("in community {}, {why}", index + 1))
    })
}

pub(super) fn properties() -> Vec<Property<Communities>> {
    type Of = Property<Communities>;
    vec![
        Of::eventually("identical_decisions", "all members grant the same permissions at every global time", |world| {
            each(world, same_decisions)
        }),
        Of::eventually("identical_stores", "all members have the same active records", |world| {
            each(world, |members| compare(members.iter().map(|(number, peer)| (*number, &peer.community)), is_compared))
        }),
        Of::eventually("events_match_store", "the accepted and undone events add up to the active records", |world| {
            each(world, |members| members.iter().try_for_each(events_match))
        }),
        Of::eventually("only_cheaters_blacklisted", "every cheater is blacklisted, and no other member", |world| {
            each(world, |members| members.iter().try_for_each(blacklist_is_right))
        }),
    ]
}

pub(crate) fn same_records<'a>(members: impl Iterator<Item = (u32, &'a Community)>) -> Verdict {
    compare(members, |_| true)
}

fn compare<'a>(mut members: impl Iterator<Item = (u32, &'a Community)>, counts: fn(&Record) -> bool) -> Verdict {
    let Some(first) = members.next() else { return Ok(()) };
    let records = |community: &'a Community| community.database().records().filter(move |record| counts(record));
    let Some(second) = members.find(|other| !records(first.1).map(Record::key).eq(records(other.1).map(Record::key)))
    else {
        return Ok(());
    };
    [(first, second), (second, first)].into_iter().try_for_each(|((one, has), (other, lacks))| {
        let keys: BTreeSet<_> = records(lacks).map(Record::key).collect();
        let extra = records(has).find(|record| !keys.contains(&record.key()));
        extra.map_or(Ok(()), |record| Err(format!("the {record:?} is active at peer {one}, but not at peer {other}")))
    })
}

fn same_decisions(members: &[(u32, &Peer)]) -> Verdict {
    let Some((one, first)) = members.first() else { return Ok(()) };
    let database = first.community.database();
    for record in database.records() {
        let (&Body::Grant { member, kind, .. }, time) = (record.body(), record.time()) else { continue };
        for permission in Permission::ALL {
            let holds = database.allows(member, kind, permission, time);
            let differs =
                |(_, it): &&(u32, &Peer)| it.community.database().allows(member, kind, permission, time) != holds;
            if let Some((other, _)) = members.iter().find(differs) {
                let name = permission.name();
                return Err(format!(
                    "peers {one} and {other} disagree whether {member:?} has {name} for type {kind} at {time}"
                ));
            }
        }
    }
    Ok(())
}

fn events_match((number, peer): &(u32, &Peer)) -> Verdict {
    let records = peer.community.database().records().filter(|record| is_compared(record));
    let view =
        records.fold([0; 32], |view: [u8; 32], it| std::array::from_fn(|index| view[index] ^ it.key().hash[index]));
    if view == peer.application.view {
        Ok(())
    } else {
        Err(format!("the application of peer {number} has other records"))
    }
}

fn blacklist_is_right((number, peer): &(u32, &Peer)) -> Verdict {
    let listed: BTreeSet<MemberKey> = peer.community.database().blacklist().collect();
    let cheaters: BTreeSet<MemberKey> = peer.application.authors().1.iter().copied().collect();
    if listed == cheaters { Ok(()) } else { Err(format!("peer {number} has blacklisted {listed:?}, not {cheaters:?}")) }
}
