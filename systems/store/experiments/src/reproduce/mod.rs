//! The costs of lazy replication: Ladin, Liskov, Shrira and Ghemawat, "Providing High Availability Using Lazy
//! Replication", ACM TOCS 10(4), 1992.

mod capacity;
mod messages;
mod response;
mod setting;
mod tally;

use anyhow::anyhow;
use rumormill_experiment::Experiment;

use rumormill_cli::reproduce::Reproduction;
use rumormill_cli::reproduce::{Findings, Table};
use rumormill_cli::reproduce::{Halt, Session};
use setting::Setting;
use tally::Tally;

pub(super) const REPRODUCTION: Reproduction = Reproduction {
    name: "lazy-replication",
    title: "The cost of lazy replication",
    source: "Ladin, Liskov, Shrira, Ghemawat: Providing High Availability Using Lazy Replication, ACM TOCS 10(4), 1992",
    about: "messages per operation against the formulas, capacity against replicas and updates, idle response time",
    seconds: 20,
    parts: &[],
    run,
};

/// The experiment that every run uses, with different parameters.
const EXPERIMENT: &str = include_str!("../../reproduce/lazy-replication.star");

const NOTES: [&str; 7] = [
    "Our numbers come from simulated runs of the store's protocol, without message loss. The paper measured an Argus \
     prototype on its own machines, so the comparison is with its formulas and trends, not with its timings.",
    "Formulas: query 2; causal update 2 + (N-1)/K, with N replicas and K updates in a gossip message; a forced update \
     2⌊N/2⌋ more than that; an immediate one about 2N more again.",
    "K is the measured update rate at a replica times the configured gossip interval; \"carried\" is the measured \
     number of updates per message.",
    "Our counts include calls, replies, consensus messages, and gossip that carries updates which its sender \
     originated. \"Periodic\" is the rest, in messages per second and replica: at any load, replicas exchange their \
     timestamps (so that logs can be truncated), low watermarks, relayed updates and the primary's heartbeats.",
    "Without concurrency, a forced or immediate update costs more here than the formulas predict. With Raft, the \
     primary sends it to all N-1 other replicas instead of a bare majority, and immediately announces the commit to \
     all of them: 4(N-1) messages. In return, gossip need not carry the update, and concurrent updates share \
     messages. An immediate update first needs a barrier of all other replicas: 2(N-1).",
    "Computation takes no time in the simulator. Capacity is the number of calls per unit of work at the busiest \
     replica under even load, relative to a single replica. Work is each message that it sends or receives, except \
     periodic ones, and in the second table also each update of another replica that it executes.",
    "Capacity is measured with gossip after every 10 updates. \"Largest deviation\" is from 2N / (2 + u(N-1)(2/K + \
     w)), which the formulas give for a share u of updates of weight w.",
];

/// A group of runs, and the function that builds result tables from their measurements.
struct Part {
    runs: Vec<Setting>,
    tables: fn(&[(Setting, Tally)]) -> Vec<Table>,
}

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let quick = session.quick;
    let parts = [
        Part { runs: messages::operations(quick), tables: |all| vec![messages::operations_table(all)] },
        Part { runs: messages::batches(quick), tables: |all| vec![messages::batches_table(all)] },
        Part {
            runs: capacity::runs(quick),
            tables: |all| {
                vec![
                    capacity::table(all, 0.0, "Capacity relative to one replica, counting messages as work"),
                    capacity::table(
                        all,
                        1.0,
                        "Capacity relative to one replica, also counting each executed update as one message",
                    ),
                ]
            },
        },
        Part { runs: response::runs(quick), tables: |all| vec![response::table(all)] },
    ];
    let experiment = Experiment::read("lazy-replication", EXPERIMENT, None);
    let experiment = experiment.map_err(|problem| Halt::Broken(anyhow!(problem)))?;
    let orders = parts.iter().flat_map(|part| &part.runs).map(Setting::ordered).collect();
    let mut tallies = session.measure(&experiment, orders)?.into_iter();
    let mut findings = Findings { tables: Vec::new(), notes: NOTES.map(String::from).into() };
    for Part { runs, tables } in parts {
        let measured: Vec<(Setting, Tally)> = runs.into_iter().zip(tallies.by_ref()).collect();
        findings.tables.extend(tables(&measured));
    }
    Ok(findings)
}
