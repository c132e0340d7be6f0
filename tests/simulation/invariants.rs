//! Safety: the invariants hold throughout every run.

use std::collections::BTreeSet;

use rumormill_core::plan::{Fault, Plan};
use rumormill_flood_protocol::Flood;
use rumormill_sim::{Simulation, Verdict};

use crate::case::{Case, at, held, holds_for_all_seeds};
use crate::chaos;

/// Returns the first violated invariant. `before` has each peer's message count at the previous check.
fn wrong(case: &Case, run: &Simulation<Flood>, restarted: &BTreeSet<u32>, before: &mut [u64]) -> Option<String> {
    let items = case.items();
    for peerid in 1..=case.peers {
        let holds = held(run, peerid);
        let known = items.iter().filter(|&&item| holds.contains(item)).count() as u64;
        if holds.len() != known {
            return Some(format!("peer {peerid} holds {} messages, of which {known} were created", holds.len()));
        }
        let last = std::mem::replace(&mut before[peerid as usize - 1], holds.len());
        if holds.len() < last && !restarted.contains(&peerid) {
            return Some(format!("peer {peerid} held {last} messages and now {}", holds.len()));
        }
        // An author pushes a message only once it is durable, so a crash cannot lose one that another peer holds.
        let forgotten = items.iter().find(|item| {
            let author = item.author.0 as u32;
            holds.contains(**item) && !restarted.contains(&author) && !held(run, author).contains(**item)
        });
        if let Some(item) = forgotten {
            return Some(format!("peer {peerid} holds {item:?}, which its author does not"));
        }
    }
    None
}

/// Returns the peers that the plan crashes. They briefly hold no messages after a restart.
fn crashed(plan: &Plan, seed: u64, peers: u32) -> BTreeSet<u32> {
    let of = |fault: &Fault| match fault {
        Fault::Crash { peers: who } => who.resolve(seed, peers),
        _ => Vec::new(),
    };
    plan.faults.iter().flat_map(|timed| of(&timed.fault)).collect()
}

#[test]
fn peers_hold_only_created_messages_and_lose_none() {
    holds_for_all_seeds("RUMORMILL_SEEDS=SEED cargo test --profile suite --test simulation only_created", |seed| {
        let case = Case { plan: chaos::plan(seed), ..Case::new(seed, 10, 3) };
        let restarted = crashed(&case.plan, seed, case.peers);
        let mut run = case.simulation();
        let mut before = vec![0; case.peers as usize];
        for look in 1.. {
            let ended = run.run_until(at(250 * look));
            if let Some(wrong) = wrong(&case, &run, &restarted, &mut before) {
                return Verdict::Fails(format!("at {} ms: {wrong}", 250 * look));
            }
            if ended.is_some() {
                break;
            }
        }
        // At the end, even restarted peers hold all the messages that they created.
        match wrong(&case, &run, &BTreeSet::new(), &mut vec![0; case.peers as usize]) {
            Some(wrong) => Verdict::Fails(format!("at the end: {wrong}")),
            None => Verdict::Holds,
        }
    });
}

#[test]
fn deliveries_and_drops_never_exceed_sends() {
    holds_for_all_seeds("RUMORMILL_SEEDS=SEED cargo test --profile suite --test simulation exceed_sends", |seed| {
        let report = Case { plan: chaos::plan(seed), ..Case::new(seed, 10, 3) }.run();
        let messages = report.messages;
        if messages.delivered + messages.dropped > messages.sent + messages.duplicated {
            return Verdict::Fails(format!("more deliveries and drops than sends: {messages:?}"));
        }
        Verdict::Holds
    });
}
