//! A register on openraft, with a log in a file and JSON over TCP. `NODES` in the environment changes its seven nodes.

#[cfg_attr(not(feature = "latest"), path = "v0_9.rs")]
#[cfg_attr(feature = "latest", path = "v0_10.rs")]
mod api;
mod network;
mod storage;

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;

use openraft::{Config, Raft, SnapshotPolicy};
use rumormill_tokio::plan::{Latency, Nemesis};
use rumormill_tokio::workload::{Register, RegisterOp, linearizable};
use rumormill_tokio::{Cluster, LevelFilter, Published, Result, choose};

use network::{Connection, Network, Request};
use storage::{Log, Shown, StateMachine};

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Command(RegisterOp);

impl std::fmt::Display for Command {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

async fn node(id: u64, nodes: u64) -> Result {
    let config = Config { snapshot_policy: SnapshotPolicy::Never, ..Config::default() }.validate()?;
    let log = Log::open().await?;
    let raft = Raft::new(id, config.into(), Network, log.clone(), StateMachine::new(log)).await?;
    // This fails, and changes nothing, once the node has a log or a vote.
    _ = raft.initialize(BTreeSet::from_iter(1..=nodes)).await;
    network::serve(id, raft).await
}

/// Sends an operation to a random node, and then to the leader that it names.
async fn call(nodes: &u64, operation: RegisterOp) -> Result<Option<u64>> {
    let mut node = *choose(&Vec::from_iter(1..=*nodes));
    loop {
        match Connection::to(node).call::<std::result::Result<_, Option<u64>>>(Request::Client(operation)).await? {
            Ok(reply) => return Ok(reply),
            Err(leader) => node = leader.ok_or("no leader is known")?,
        }
    }
}

fn cluster(cluster: &mut Cluster) {
    libraries::options(cluster);
    (cluster.nemesis, cluster.duration) = (Some(Nemesis::new(Duration::from_secs(2))), Duration::from_secs(3));
    cluster.plan.network.latency = Latency::Uniform { min: Duration::from_millis(1), max: Duration::from_millis(10) };
    cluster.log_level = LevelFilter::OFF;
    let nodes = libraries::number("NODES").unwrap_or(7);
    for id in 1..=nodes {
        cluster.host(&format!("node{id}"), async move || node(id, nodes).await);
    }
    cluster.clients::<Register, _>(12, move || nodes, call);
    cluster.property(linearizable::<_, Register>());

    let mut disks = Published::new();
    cluster.always("applied_entries_are_durable_at_a_majority", move |states: &Published<Shown>| {
        disks.extend(states.iter().map(|(name, state)| (name.clone(), state.durable_terms.clone())));
        states.iter().filter_map(|(name, state)| Some((name, state.applied?))).try_for_each(|(name, (index, term))| {
            let copies = disks.values().filter(|terms| terms.get(index as usize) == Some(&term)).count();
            let why = || format!("{name} has applied entry {index} of term {term:?}, which is on {copies} disks");
            if copies as u64 > nodes / 2 { Ok(()) } else { Err(why()) }
        })
    });
}

fn main() -> ExitCode {
    libraries::main(&[("openraft", cluster)])
}
