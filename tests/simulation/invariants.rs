//! Checks that, under a nemesis, the invariants hold throughout every run and the flood completes.

use std::collections::BTreeMap;

use rumormill_core::property::{Peer, Property, World};
use rumormill_core::{Launch, PeerId};
use rumormill_flood_protocol::{Flood, ItemId};
use rumormill_search::{Search, Subject};

use crate::case::seeds;
use crate::chaos::{self, MESSAGES, PEERS};

/// Checks that `peer` holds no fabricated message, and that authors numbered `first_author` or higher still hold the
/// ones that they wrote. Authors push only durable messages, so a crash cannot lose one that a peer has received.
fn check_messages(peer: &Peer<'_, Flood>, world: &World<'_, Flood>, first_author: u32) -> Result<(), String> {
    let (held, mut created) = (peer.state.held(), 0_u64);
    for author in 1..=PEERS {
        let items = (1..=MESSAGES).map(|number| ItemId { author: PeerId(author.into()), number });
        for item in items.filter(|&item| held.contains(item)) {
            created += 1;
            if author >= first_author && !world.peer(author).unwrap().state.held().contains(item) {
                return Err(format!("peer {} holds {item:?}, which its author does not", peer.seat.peerid));
            }
        }
    }
    if held.len() == created {
        Ok(())
    } else {
        Err(format!("peer {} holds {} messages, of which {created} were created", peer.seat.peerid, held.len()))
    }
}

/// Runs `check_messages` when a peer's message count changes. The count may decrease only at a peer that may crash.
fn none_lost(counts: &mut BTreeMap<u32, u64>, peer: &Peer<'_, Flood>, world: &World<'_, Flood>) -> Result<(), String> {
    let (last_victim, now) = (chaos::last_victim(world.seed), peer.state.held().len());
    let before = counts.insert(peer.seat.peerid, now).unwrap_or(0);
    if now < before && peer.seat.peerid > last_victim {
        return Err(format!("it held {before} messages and now {now}"));
    }
    if now == before { Ok(()) } else { check_messages(peer, world, last_victim + 1) }
}

#[test]
fn flood_neither_fabricates_nor_loses_messages() {
    let mut properties = Flood::properties();
    properties.push(Property::incremental("none_lost", "peers hold only created messages and lose none", none_lost));
    properties.push(Property::eventually(
        "authors_recover",
        "even restarted peers hold all the messages that they created",
        |world: &World<'_, Flood>| world.all().try_for_each(|peer| check_messages(&peer, world, 1)),
    ));
    let settings = |seed| chaos::case(seed).settings();
    Search::of(Subject::new(properties), 1..=seeds(), settings).guided(false).check().unwrap();
}

#[test]
fn deliveries_and_drops_never_exceed_sends() {
    for seed in 1..=seeds() {
        let messages = chaos::case(seed).run().messages;
        let (ended, begun) = (messages.delivered + messages.dropped, messages.sent + messages.duplicated);
        assert!(ended <= begun, "seed {seed}: {messages:?}");
    }
}
