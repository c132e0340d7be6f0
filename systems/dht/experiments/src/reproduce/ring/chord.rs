//! `rumormill reproduce chord`: path length, failures, churn, load balance and latency.

use super::{Part, balance, churn, failures, latency, paths, tables};
use rumormill_cli::reproduce::Findings;
use rumormill_cli::reproduce::Reproduction;
use rumormill_cli::reproduce::{Halt, Session};

pub(crate) const REPRODUCTION: Reproduction = Reproduction {
    name: "chord",
    title: "Lookups in Chord",
    source: "Stoica, Morris, Liben-Nowell, Karger, Kaashoek, Dabek, Balakrishnan: Chord, SIGCOMM 2001 and ToN 11(1), 2003",
    about: "path length against the number of nodes, lookups after mass failures and under churn, keys per node",
    seconds: 60,
    parts: &["paths", "failures", "churn", "balance", "latency"],
    run,
};

const NOTES: [&str; 7] = [
    "Our numbers come from simulated runs, with seeds starting at --seed. Errors are standard errors of the mean. \
     Values marked as remembered are the paper's numbers from memory, and were not checked against the paper.",
    "The path length is the number of nodes that had to respond until the owner was known; the last one is the key's \
     predecessor. Nodes have one successor in the first table, as in the analysis, and 20 in the table with \
     failures. With random ids the mean is about 0.2 hops below ½·log2 N for every N, which matters most in a small \
     ring.",
    "Simultaneous failures: after one second some nodes fail at once, and stabilization is off, as in the paper. \
     Each surviving node looks up one key, so it sees the ring as the failures left it. A node that does not respond \
     within 500 ms counts as a timeout, and the next best is tried. Our lookups also contact the owner, and its \
     successors if it is dead; that counts in the timeouts, but not in the path length.",
    "Churn: nodes fail at random times, and as many rejoin after a minute with their old ids; each node stabilizes \
     and refreshes all fingers every 15 to 45 s. In the paper a lookup fails if it is forwarded to a dead node, or \
     ends at a node other than the key's first live successor. Our lookups retry with the next best node, so both \
     cases are counted as if they did not.",
    "The paper's estimate: each of the five nodes on a path may have failed since the last stabilization. The value \
     of its figure at the highest rate is from memory.",
    "Keys per node are computed as shares of the identifier space; actual key counts follow them, with some random \
     variation.",
    "The last table is not in the paper: it shows the gain from recursive routing and from proximity neighbor \
     selection, on a network of 16 sites. Dabek et al., NSDI 2004, and Gummadi et al., SIGCOMM 2003, have related \
     results.",
];

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let parts: [Part; 5] = [
        (paths::runs, paths::table),
        (failures::runs, failures::table),
        (churn::runs, churn::table),
        (balance::runs, balance::table),
        (latency::runs, latency::table),
    ];
    let tables = tables(session, REPRODUCTION.parts, &parts)?;
    Ok(Findings { tables, notes: NOTES.map(String::from).into() })
}
