//! `rumormill reproduce chord`.

use super::{Part, balance, churn, failures, latency, paths, tables};
use rumormill_cli::reproduce::Findings;
use rumormill_cli::reproduce::Reproduction;
use rumormill_cli::reproduce::{Halt, Session};

/// The reproduction.
pub(crate) const REPRODUCTION: Reproduction = Reproduction {
    name: "chord",
    title: "Lookups in Chord",
    source: "Stoica, Morris, Liben-Nowell, Karger, Kaashoek, Dabek, Balakrishnan: Chord, SIGCOMM 2001 and ToN 11(1), 2003",
    about: "path length against the number of nodes, lookups after mass failures and under churn, keys for each node",
    seconds: 60,
    parts: &["paths", "failures", "churn", "balance", "latency"],
    run,
};

const NOTES: [&str; 7] = [
    "Every number of ours is counted in simulated runs, with seeds from --seed on. The errors are standard errors of the \
     means. What is marked as remembered are the paper's numbers as they are remembered, not as they were read.",
    "A path is the nodes that had to answer until the owner was known: the last of them is the one before the key. Nodes \
     know one successor in the first table, as in the analysis, and 20 in the one with failures. With random ids the mean is \
     about a fifth of a hop below ½·log2 N whatever N is, which is most in a small ring.",
    "Simultaneous failures: after a second some nodes fail at once, and nobody repairs anything, as in the paper. Each of \
     the others looks up one key, so it meets the ring as the failure left it. Who does not answer within 500 ms is a \
     timeout, and the next best is asked. Ours ask the owner, too, and those after it when it is dead: that is in the \
     timeouts, and not in the path.",
    "Churn: nodes fail at random times, and as many come back after a minute, at their old places; each looks after its \
     successors and all fingers every 15 to 45 s. In the paper a lookup fails when it is handed to a dead node, or ends \
     at another node than the first living one after the key. Ours ask the next best instead, so both are counted \
     as though they did not.",
    "Its rule of thumb: each of five nodes on a path may have failed since the last round. Of its figure, the value at the \
     highest rate is remembered, not read.",
    "Keys for each node are shares of the circle: the number of keys varies with these, and a little by chance.",
    "The last table is no table of the paper: it is what handing lookups on (recursive), and fingers that answer soon \
     (proximity), are worth, in a world of 16 sites. Dabek et al., NSDI 2004, and Gummadi et al., SIGCOMM 2003, have others.",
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
