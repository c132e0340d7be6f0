//! A register on five openraft nodes, with a log in a file and JSON over TCP.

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

const NODES: [u64; 5] = [1, 2, 3, 4, 5];

#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Command(RegisterOp);

impl std::fmt::Display for Command {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

async fn node(id: u64) -> Result {
    let config = Config { snapshot_policy: SnapshotPolicy::Never, ..Config::default() }.validate()?;
    let log = Log::open().await?;
    let raft = Raft::new(id, config.into(), Network, log.clone(), StateMachine::new(log)).await?;
    // This fails, and changes nothing, once the node has a log or a vote.
    _ = raft.initialize(BTreeSet::from(NODES)).await;
    network::serve(id, raft).await
}

/// Sends an operation to a random node, and then to the leader that it names.
async fn call((): &(), operation: RegisterOp) -> Result<Option<u64>> {
    let mut node = *choose(&NODES);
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
    for id in NODES {
        cluster.host(&format!("node{id}"), async move || node(id).await);
    }
    cluster.clients::<Register, _>(12, || (), call);
    cluster.property(linearizable::<_, Register>());

    let mut disks = Published::new();
    cluster.always("applied_entries_are_durable_at_a_majority", move |states: &Published<Shown>| {
        disks.extend(states.iter().map(|(name, state)| (name.clone(), state.durable_terms.clone())));
        states.iter().filter_map(|(name, state)| Some((name, state.applied?))).try_for_each(|(name, (index, term))| {
            let copies = disks.values().filter(|terms| terms.get(index as usize) == Some(&term)).count();
            let why = || format!("{name} has applied entry {index} of term {term:?}, which is on {copies} disks");
            if copies > NODES.len() / 2 { Ok(()) } else { Err(why()) }
        })
    });
}

fn main() -> ExitCode {
    libraries::main(&[("openraft", cluster)])
}
