//! Maelstrom's clients and services in virtual time, for [supervised](rumormill_supervisor) nodes.
//!
//! As in Maelstrom, no fault comes between a node and its clients or the services. So they are no peers: each node's
//! peer plays its own clients, and all share the services.

mod history;
mod node;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};

use rumormill_core::facts::ClientCall;
use rumormill_core::property::Property;
use rumormill_core::{Duration, Rng};
use rumormill_supervisor::{Deployment, NodeCluster, NodeTest, Role, Supervised};
use serde::Deserialize;
use serde_json::json;

use super::services::Services;
use super::workloads::Generator;
use super::{Distribution, NODES_MAX, Options, Topology, Workload};
use node::Node;

/// The arguments of `maelstrom(..)`. Times are in seconds.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Arguments {
    workload: String,
    final_reads_at: f64,
    think_time: Option<f64>,
    nodes: Option<Vec<String>>,
    topology: Option<String>,
    consistency_models: Option<Vec<String>>,
    availability: Option<f64>,
    key_count: Option<u32>,
    max_txn_length: Option<u32>,
    max_writes_per_key: Option<u32>,
    #[serde(default)]
    power_cuts: bool,
    #[serde(default)]
    may_die: bool,
}

struct Settings {
    /// Only the options of the workload have a meaning.
    options: Options,
    final_reads_at: Duration,
    think_time: Option<Duration>,
    has_power_cuts: bool,
    may_die: bool,
}

fn named<T: Copy>(all: &[(&str, T)], name: &str) -> Result<T, String> {
    let names = || all.iter().map(|&(name, _)| name).collect::<Vec<_>>().join(", ");
    all.iter()
        .find(|(known, _)| *known == name)
        .map(|&(_, value)| value)
        .ok_or_else(|| format!("{name:?} is not one of {}", names()))
}

impl Settings {
    pub fn read(arguments: serde_json::Value) -> Result<Self, String> {
        let given: Arguments = serde_json::from_value(arguments).map_err(|error| error.to_string())?;
        let time = |seconds| Duration::try_from_secs_f64(seconds).ok().filter(|time| time.as_secs() < 1 << 32);
        let time = |seconds| time(seconds).ok_or(format!("{seconds} is not a number of seconds"));
        let count = |name, given: Option<u32>, default| match given.unwrap_or(default) {
            count @ 1..=100_000 => Ok(count),
            _ => Err(format!("{name} must be from 1 to 100000")),
        };
        let models = given.consistency_models.unwrap_or_else(|| vec!["strict-serializable".into()]);
        let options = Options {
            workload: named(Workload::ALL, &given.workload)?,
            nodes: given.nodes.unwrap_or_else(|| (0..NODES_MAX).map(|index| format!("n{index}")).collect()),
            topology: named(Topology::ALL, given.topology.as_deref().unwrap_or("grid"))?,
            consistency: models.iter().map(|name| name.parse()).collect::<Result<_, _>>()?,
            availability: given.availability,
            key_count: Some(count("key_count", given.key_count, 10)?),
            max_txn_length: count("max_txn_length", given.max_txn_length, 4)?,
            max_writes_per_key: count("max_writes_per_key", given.max_writes_per_key, 16)?,
            command: Vec::new(),
            time_limit: Duration::ZERO,
            recovery_time: Duration::ZERO,
            rate: 1.0,
            concurrency: 0,
            latency: Duration::ZERO,
            latency_dist: Distribution::Constant,
            nemesis: Vec::new(),
            nemesis_interval: Duration::ZERO,
            log_stderr: false,
            log_net_send: false,
            log_net_recv: false,
            seed: 0,
        };
        Ok(Self {
            options,
            final_reads_at: time(given.final_reads_at)?,
            think_time: given.think_time.map(time).transpose()?,
            has_power_cuts: given.power_cuts,
            may_die: given.may_die,
        })
    }
}

impl NodeTest for Settings {
    fn final_reads_at(&self) -> Option<Duration> {
        self.options.workload.has_final_reads().then_some(self.final_reads_at)
    }

    fn names(&self, count: usize) -> Result<Vec<String>, String> {
        let nodes = &self.options.nodes;
        nodes.get(..count).map(Vec::from).ok_or_else(|| format!("must be at most {}, the number of names", nodes.len()))
    }

    fn may_die(&self) -> bool {
        self.may_die
    }

    fn has_power_cuts(&self) -> bool {
        self.has_power_cuts
    }

    fn think_time(&self) -> Option<Duration> {
        self.think_time
    }

    fn history_check(&self) -> Property<Supervised> {
        self.property()
    }

    fn cluster(&self, names: Vec<String>) -> Arc<dyn NodeCluster> {
        Arc::new(Cluster {
            options: with_nodes(&self.options, names),
            final_reads_at: self.final_reads_at,
            services: Mutex::default(),
            owners: Mutex::default(),
        })
    }
}

/// Reads the arguments of `maelstrom(..)`.
///
/// # Errors
/// When they are invalid.
pub fn deploy(
    command: Vec<String>,
    arguments: serde_json::Value,
    folder: &Path,
    timeout: Duration,
) -> Result<Arc<Deployment>, String> {
    let settings = Settings::read(arguments).map_err(|why| format!("maelstrom: {why}"))?;
    Ok(Deployment::of_nodes(command, Box::new(settings), folder, timeout).into())
}

/// Returns the options for these nodes, with one group of `lin-kv` clients.
fn with_nodes(options: &Options, nodes: Vec<String>) -> Options {
    Options { concurrency: 2 * nodes.len(), nodes, ..options.clone() }
}

/// What the nodes of a run share.
struct Cluster {
    options: Options,
    final_reads_at: Duration,
    services: Mutex<Services>,
    /// The number of the node that plays the client of each operation.
    owners: Mutex<BTreeMap<u64, u32>>,
}

impl NodeCluster for Cluster {
    fn role(self: Arc<Self>, number: u32) -> Box<dyn Role> {
        Box::new(Node::new(self, number))
    }

    fn draw(&self, rng: &mut Rng, id: u64) -> String {
        let (f, value) = Generator::draw_alone(&self.options, rng, id);
        ClientCall { id, operation: json!({ "f": f, "value": value }) }.to_string()
    }
}
