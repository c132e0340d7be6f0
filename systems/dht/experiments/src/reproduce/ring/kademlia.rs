//! `rumormill reproduce kademlia`: hop counts, and disjoint-path lookups with malicious and failed nodes.

use super::{Part, Run, Setting, lookups, malicious_nodes, mean, tables};
use rumormill_cli::reproduce::Reproduction;
use rumormill_cli::reproduce::{Cell, Findings, Table, Unit};
use rumormill_cli::reproduce::{Halt, Session};

pub(crate) const REPRODUCTION: Reproduction = Reproduction {
    name: "kademlia",
    title: "Lookups in Kademlia",
    source: "Maymounkov, Mazières: Kademlia, IPTPS 2002; Baumgart, Mies: S/Kademlia, ICPADS 2007",
    about: "hops against the number of nodes, Chord on the same workload, disjoint-path lookups among malicious \
            and failed nodes",
    seconds: 60,
    parts: &["hops", "liars", "failures"],
    run,
};

const NOTES: [&str; 4] = [
    "Our numbers come from simulated runs, with seeds starting at --seed: k = 20, α = 3 on each path, and latency is \
     5 to 50 ms. Hops are the nodes that had to respond in sequence until the nearest node was known. A lookup ends \
     only when the 20 nearest nodes have responded, so it contacts many more nodes, and returns 20 instead of one.",
    "The paper proves that about log2 N steps suffice. A bucket of 20 nodes usually has one that is several bits \
     nearer, so lookups take fewer.",
    "Liars all know each other, and respond with the nearest other liars. Their ids are hashes like all others, so \
     they cannot choose to be near a key. A lookup is correct if its result includes the nearest honest node.",
    "S/Kademlia's result that eight disjoint paths succeed in 99 % of lookups with 20 % liars is from memory, and \
     was not checked against the paper. There, a path that meets a liar is lost; here it continues with the \
     responses of honest nodes, so a single path succeeds more often.",
];

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let parts: [Part; 3] = [
        (runs, table),
        (|quick| malicious_nodes::runs("kademlia", "liars", quick), |runs| malicious_nodes::table("liars", 0.99, runs)),
        (|quick| malicious_nodes::runs("kademlia", "fail", quick), |runs| malicious_nodes::table("fail", 0.99, runs)),
    ];
    let tables = tables(session, REPRODUCTION.parts, &parts)?;
    Ok(Findings { tables, notes: NOTES.map(String::from).into() })
}

/// Returns Kademlia and Chord runs with the same lookup load, for each network size.
fn runs(quick: bool) -> Vec<Setting> {
    let powers = if quick { 6..=8 } else { 6..=13 };
    let of = |power: u32, overlay: &'static str| {
        let peers = 1 << power;
        let each = 2_048_u32.div_ceil(peers);
        Setting::new(peers, 0).with("overlay", overlay).with("successors", 20).with("lookups", each)
    };
    powers.flat_map(|power| ["kademlia", "chord"].map(|overlay| of(power, overlay))).collect()
}

fn table(measured: &[Run]) -> Table {
    let columns = [
        ("nodes", Unit::Plain),
        ("lookups", Unit::Plain),
        ("hops", Unit::Number),
        ("log2 N", Unit::Number),
        ("messages", Unit::Number),
        ("milliseconds", Unit::Number),
        ("Chord: hops", Unit::Number),
        ("Chord: messages", Unit::Number),
        ("Chord: milliseconds", Unit::Number),
    ];
    let mut table = Table::new("Hops against the number of nodes, with Chord on the same workload", &columns);
    let (mut below, mut right, mut hops) = (true, true, Vec::new());
    for pair in measured.chunks(2) {
        let peers = pair[0].0.peers;
        let bound = f64::from(peers).log2();
        let mut cells = vec![Cell::from(u64::from(peers)), (pair[0].1.lookups.len() as u64).into()];
        for (place, run) in pair.iter().enumerate() {
            let all = lookups(std::slice::from_ref(run));
            let length = mean(&all, |lookup| lookup.hops as f64);
            right &= all.iter().all(|lookup| lookup.is_right);
            cells.push(length.into());
            if place == 0 {
                below &= length <= bound;
                hops.push(length);
                cells.push(bound.into());
            }
            cells.push((run.1.sent as f64 / all.len().max(1) as f64).into());
            cells.push(mean(&all, |lookup| lookup.took).into());
        }
        table.row(cells);
    }
    let steps = (hops.len().max(2) - 1) as f64;
    let growth = hops.last().zip(hops.first()).map_or(0.0, |(last, first)| (last - first) / steps);
    table.claim("no more than log2 N hops", below);
    table.claim("hops grow logarithmically: each doubling adds between 0 and 1", growth > 0.0 && growth < 1.0);
    table.claim("in both, every lookup finds the correct node", right);
    table
}
