//! Attacks on a DHT and defences against them. Sit and Morris, "Security Considerations for Peer-to-Peer Distributed
//! Hash Tables" (IPTPS 2002), name the attacks; this reproduction measures the effect of each defence.

mod setting;
mod tally;

use anyhow::anyhow;
use rumormill_experiment::Experiment;

use super::ring;
use rumormill_cli::reproduce::Reproduction;
use rumormill_cli::reproduce::{Cell, Findings, Table, Unit};
use rumormill_cli::reproduce::{Halt, Session};
use setting::Setting;
use tally::Tally;

pub(super) const REPRODUCTION: Reproduction = Reproduction {
    name: "attacks",
    title: "Attacks on a hash table, and defences",
    source: "Sit, Morris: Security Considerations for Peer-to-Peer Distributed Hash Tables, IPTPS 2002",
    about: "correct results while nodes forge, drop, misroute or flood, with and without each defence",
    seconds: 15,
    parts: &[],
    run,
};

const EXPERIMENT: &str = include_str!("../../../reproduce/attacks.star");

/// The fractions of nodes that attack.
const SHARES: [f64; 4] = [0.1, 0.2, 0.3, 0.5];

/// The runs, as `(name, attack, signed, replication factor)`. Successive runs of an attack each add one defence.
const DEFENCES: [(&str, &str, bool, u64); 5] = [
    ("forged: unsigned", "forge", false, 3),
    ("forged: signed", "forge", true, 3),
    ("dropped: unsigned", "drop", false, 3),
    ("dropped: signed", "drop", true, 3),
    ("dropped: signed, 9 replicas", "drop", true, 9),
];

/// The name of each eclipse run, and whether nodes ping the successors that a neighbor's list omits.
const ECLIPSES: [(&str, bool); 2] = [("no defence", false), ("successors verified", true)];

/// The per-peer limit for the rate-limited run, in bytes per second.
const RATE_LIMIT: u64 = 1_000;

const NOTES: [&str; 5] = [
    "A read is correct if it returns the node's own last write. No node attacks while the ring forms, and attackers \
     respond as fast as other nodes. Read and write quorums are majorities.",
    "A forging node answers every read with its own value as the newest version, and read repair spreads it to \
     honest replicas. Signed values cannot be forged or replaced, because the key identifies its author.",
    "A dropping node acknowledges writes without storing them. A key is lost if too many of its replicas do so; only \
     more replicas or fewer attackers help. Ids are hashes of public keys, so a node cannot choose its position, but \
     keys are free: one machine may be half of all nodes (a Sybil attack). The defence is to admit only invited \
     nodes.",
    "In an eclipse attack, an attacker's successor list names only other attackers, so its neighbor would replicate \
     its keys to them. As a defence, a node pings each successor that its neighbor's list omits, and keeps those \
     that respond. Nodes of `rumormill ring` do this; simulations do so only with `verify_successors`.",
    "A misrouting node answers lookups with other attackers. With disjoint paths it corrupts only its own path. A \
     lookup is correct if its result includes the nearest honest node.",
];

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let experiment = Experiment::read("attacks", EXPERIMENT, None).map_err(|problem| Halt::Broken(anyhow!(problem)))?;
    let peers = if session.quick { 60 } else { 200 };
    let answers = SHARES.iter().flat_map(|&share| {
        DEFENCES.map(|(_, attack, signed, copies)| Setting { attack, share, signed, copies, ..Setting::new(peers) })
    });
    let eclipses = SHARES.iter().flat_map(|&share| {
        ECLIPSES.map(|(_, verifies_successors)| Setting {
            share,
            eclipse: true,
            verifies_successors,
            ..Setting::new(peers)
        })
    });
    let floods =
        [0, RATE_LIMIT].map(|rate_limit| Setting { attack: "flood", share: 0.05, rate_limit, ..Setting::new(60) });
    let orders = answers.chain(eclipses).chain(floods).map(|setting| setting.order_and_tally()).collect();
    let mut tallies = session.measure(&experiment, orders)?;
    let mut hidden = tallies.split_off(SHARES.len() * DEFENCES.len());
    let flooded = hidden.split_off(SHARES.len() * ECLIPSES.len());
    let tables =
        vec![reads_table(&tallies), eclipse_table(&hidden), ring::misrouting_table(session)?, flood_table(&flooded)];
    Ok(Findings { tables, notes: NOTES.map(String::from).into() })
}

/// Tabulates the fraction of correct reads when attackers forge or drop values.
fn reads_table(tallies: &[Tally]) -> Table {
    let mut columns = vec![("attackers", Unit::Number)];
    columns.extend(DEFENCES.map(|(name, ..)| (name, Unit::Number)));
    let mut table = Table::new("Correct reads under attack", &columns);
    let (mut signed, mut copies) = (true, true);
    for (share, runs) in SHARES.iter().zip(tallies.chunks(DEFENCES.len())) {
        let fractions: Vec<f64> = runs.iter().map(Tally::right).collect();
        // With half of the nodes attacking, majority quorums do not help.
        signed &= fractions[1] > fractions[0] && (fractions[3] >= fractions[2] || *share >= 0.5);
        copies &= fractions[4] >= fractions[3] || *share >= 0.5;
        table.row([*share].into_iter().chain(fractions).map(Cell::from));
    }
    table.claim("signed values are correct more often", signed);
    table.claim("more replicas outvote dropping nodes", copies);
    table
}

/// Tabulates the accuracy of honest nodes' successor lists under an eclipse attack.
fn eclipse_table(tallies: &[Tally]) -> Table {
    let mut columns = vec![("attackers", Unit::Number)];
    columns.extend(ECLIPSES.map(|(name, ..)| (name, Unit::Number)));
    let mut table = Table::new("Correct successors at honest nodes under an eclipse attack", &columns);
    let mut is_defended = true;
    // In a small ring, a few attackers may have no honest neighbor to mislead.
    let mut does_harm = false;
    for (share, runs) in SHARES.iter().zip(tallies.chunks(ECLIPSES.len())) {
        let fractions: Vec<f64> = runs.iter().map(Tally::correct_successors).collect();
        is_defended &= fractions[1] > 0.99 && fractions[0] <= fractions[1];
        does_harm |= fractions[0] < 0.9;
        table.row([*share].into_iter().chain(fractions).map(Cell::from));
    }
    table.claim("verifying omitted successors almost eliminates the attack", does_harm && is_defended);
    table
}

/// Tabulates the data that honest nodes store under a write flood.
fn flood_table(tallies: &[Tally]) -> Table {
    let columns =
        [("limit per peer", Unit::Plain), ("MiB at an honest node", Unit::Number), ("correct reads", Unit::Number)];
    let mut table = Table::new("Three of sixty nodes flood the ring with writes for 30 s", &columns);
    let kept: Vec<f64> = tallies.iter().map(Tally::kept_mib).collect();
    for ((limit, mib), tally) in ["none", "1 kB/s"].iter().zip(&kept).zip(tallies) {
        table.row([Cell::Text((*limit).into()), (*mib).into(), tally.right().into()]);
    }
    table.claim("a rate limit rejects most of the flood", kept[1] * 4.0 < kept[0]);
    table
}
