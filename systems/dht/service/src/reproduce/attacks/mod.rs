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

/// The reproduction.
pub(super) const REPRODUCTION: Reproduction = Reproduction {
    name: "attacks",
    title: "Attackers in a hash table, and what helps",
    source: "Sit, Morris: Security Considerations for Peer-to-Peer Distributed Hash Tables, IPTPS 2002",
    about: "right answers while some nodes forge, drop, lead astray or flood: with and without each defence",
    seconds: 15,
    parts: &[],
    run,
};

/// The experiment that is run with many values.
const EXPERIMENT: &str = include_str!("../../../experiments/reproduce/attacks.star");

/// Which part of all nodes attacks.
const SHARES: [f64; 4] = [0.1, 0.2, 0.3, 0.5];

/// A run with nothing but attackers in it, and each defence added to the one before.
const DEFENCES: [(&str, &str, bool, u64); 5] = [
    ("forged: as usual", "forge", false, 3),
    ("forged: signed", "forge", true, 3),
    ("dropped: as usual", "drop", false, 3),
    ("dropped: signed", "drop", true, 3),
    ("dropped: signed, 9 copies", "drop", true, 9),
];

/// What honest nodes do about neighbors that hide others from them: do they doubt?
const ECLIPSES: [(&str, bool); 2] = [("nothing done", false), ("who is missing is asked", true)];

/// Bytes a second that a node keeps for each other one, where that is limited.
const INTAKE: u64 = 1_000;

const NOTES: [&str; 5] = [
    "An answer is right when a node gets what it wrote last. Nobody attacks while a ring is made, and attackers answer as fast \
     as others. Half of the copies and one more must answer, and have written.",
    "Who forges answers every read with a value of its own, as the newest, and readers hand that on to honest holders. What \
     is signed cannot be forged, nor replaced by others; a key says whose it is.",
    "Who drops says that it has written, and keeps nothing. A key is lost when too many of its holders do so: only more copies \
     help, or fewer attackers. Ids are hashes of keys, so nobody chooses where to be; but keys cost nothing: half of \
     all nodes may be one machine (a Sybil attack). What keeps it out is to let in only who was invited.",
    "Who is next to an attacker hears of its accomplices only (an eclipse attack), and would give them the copies of its keys. \
     Against that, a node asks each successor that its neighbor does not name any more, and keeps those that answer. Nodes \
     of `rumormill ring` do; in simulations it is off unless asked for (`doubt`).",
    "Who leads astray names its own kind to whoever looks a key up. On disjoint paths it spoils only its own: a lookup is right \
     when the nearest honest node is among those found.",
];

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let experiment = Experiment::read("attacks", EXPERIMENT, None).map_err(|problem| Halt::Broken(anyhow!(problem)))?;
    let peers = if session.quick { 60 } else { 200 };
    let answers = SHARES.iter().flat_map(|&share| {
        DEFENCES.map(|(_, attack, signed, copies)| Setting { attack, share, signed, copies, ..Setting::new(peers) })
    });
    let eclipses = SHARES
        .iter()
        .flat_map(|&share| ECLIPSES.map(|(_, doubt)| Setting { share, eclipse: true, doubt, ..Setting::new(peers) }));
    let floods = [0, INTAKE].map(|intake| Setting { attack: "flood", share: 0.05, intake, ..Setting::new(60) });
    let orders = answers.chain(eclipses).chain(floods).map(|setting| setting.ordered()).collect();
    let mut tallies = session.measure(&experiment, orders)?;
    let mut hidden = tallies.split_off(SHARES.len() * DEFENCES.len());
    let flooded = hidden.split_off(SHARES.len() * ECLIPSES.len());
    let tables = vec![answered(&tallies), eclipsed(&hidden), ring::among_liars(session)?, kept(&flooded)];
    Ok(Findings { tables, notes: NOTES.map(String::from).into() })
}

/// Right answers among those who forge and drop.
fn answered(tallies: &[Tally]) -> Table {
    let mut columns = vec![("attackers", Unit::Number)];
    columns.extend(DEFENCES.map(|(name, ..)| (name, Unit::Number)));
    let mut table = Table::new("Right answers among attackers", &columns);
    let (mut signed, mut copies) = (true, true);
    for (share, runs) in SHARES.iter().zip(tallies.chunks(DEFENCES.len())) {
        let rights: Vec<f64> = runs.iter().map(Tally::right).collect();
        // Where half of them attack, no majority helps.
        signed &= rights[1] > rights[0] && (rights[3] >= rights[2] || *share >= 0.5);
        copies &= rights[4] >= rights[3] || *share >= 0.5;
        table.row([*share].into_iter().chain(rights).map(Cell::from));
    }
    table.claim("signed values are right more often", signed);
    table.claim("more copies outvote those who drop", copies);
    table
}

/// Whom honest nodes take for those that follow them, when some neighbors hide others from them.
fn eclipsed(tallies: &[Tally]) -> Table {
    let mut columns = vec![("attackers", Unit::Number)];
    columns.extend(ECLIPSES.map(|(name, ..)| (name, Unit::Number)));
    let mut table = Table::new(
        "Successors that honest nodes know rightly, when attackers name only each other to their neighbors",
        &columns,
    );
    let mut helps = true;
    for (share, runs) in SHARES.iter().zip(tallies.chunks(ECLIPSES.len())) {
        let rights: Vec<f64> = runs.iter().map(Tally::right_successors).collect();
        helps &= rights[1] > 0.99 && rights[0] < rights[1];
        table.row([*share].into_iter().chain(rights).map(Cell::from));
    }
    table.claim("who asks those that are missing is hardly misled", helps);
    table
}

/// What flooding peers have others keep.
fn kept(tallies: &[Tally]) -> Table {
    let columns =
        [("limit per peer", Unit::Plain), ("MiB at an honest node", Unit::Number), ("right answers", Unit::Number)];
    let mut table = Table::new("Three of sixty nodes write as much as they can for half a minute", &columns);
    let kept: Vec<f64> = tallies.iter().map(Tally::kept_mib).collect();
    for ((limit, mib), tally) in ["none", "1 kB/s"].iter().zip(&kept).zip(tallies) {
        table.row([Cell::Text((*limit).into()), (*mib).into(), tally.right().into()]);
    }
    table.claim("a limit keeps most of it out", kept[1] * 4.0 < kept[0]);
    table
}
