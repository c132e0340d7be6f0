//! Maelstrom's clients and services in virtual time, for [supervised](crate::supervised) nodes.
//!
//! As in Maelstrom, no fault comes between a node and its clients or the services. So they are no peers: each node's
//! peer plays its own clients, and all share the services.

mod history;
mod node;

use std::collections::BTreeMap;
use std::sync::Mutex;

use rumormill_core::{Duration, Rng};
use serde::Deserialize;
use serde_json::json;

use super::network::{kind_of, parse_line};
use super::services::Services;
use super::workloads::Generator;
use super::{Distribution, NODES_MAX, Options, Topology, Workload};
pub(crate) use node::Node;
pub use node::NodeTimer;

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

pub(crate) struct Settings {
    /// Only the options of the workload have a meaning.
    options: Options,
    final_reads_at: Duration,
    pub think_time: Option<Duration>,
    pub has_power_cuts: bool,
    pub may_die: bool,
}

fn named<T: Copy>(all: &[(&str, T)], name: &str) -> Result<T, String> {
    let names = || all.iter().map(|it| it.0).collect::<Vec<_>>().join(", ");
    all.iter().find(|it| it.0 == name).map(|it| it.1).ok_or_else(|| format!("{name:?} is not one of {}", names()))
}

impl Settings {
    pub fn read(arguments: serde_json::Value) -> Result<Self, String> {
        let it: Arguments = serde_json::from_value(arguments).map_err(|error| error.to_string())?;
        let time = |seconds| Duration::try_from_secs_f64(seconds).ok().filter(|it| it.as_secs() < 1 << 32);
        let time = |seconds| time(seconds).ok_or(format!("{seconds} is not a number of seconds"));
        let count = |name, given: Option<u32>, default| match given.unwrap_or(default) {
            count @ 1..=100_000 => Ok(count),
            _ => Err(format!("{name} must be from 1 to 100000")),
        };
        let models = it.consistency_models.unwrap_or_else(|| vec!["strict-serializable".into()]);
        let options = Options {
            workload: named(Workload::ALL, &it.workload)?,
            nodes: it.nodes.unwrap_or_else(|| (0..NODES_MAX).map(|index| format!("n{index}")).collect()),
            topology: named(Topology::ALL, it.topology.as_deref().unwrap_or("grid"))?,
            consistency: models.iter().map(|name| name.parse()).collect::<Result<_, _>>()?,
            availability: it.availability,
            key_count: Some(count("key_count", it.key_count, 10)?),
            max_txn_length: count("max_txn_length", it.max_txn_length, 4)?,
            max_writes_per_key: count("max_writes_per_key", it.max_writes_per_key, 16)?,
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
            final_reads_at: time(it.final_reads_at)?,
            think_time: it.think_time.map(time).transpose()?,
            has_power_cuts: it.power_cuts,
            may_die: it.may_die,
        })
    }

    /// Returns the time of the workload's own final reads, if it has any.
    pub fn final_reads_at(&self) -> Option<Duration> {
        self.options.workload.has_final_reads().then_some(self.final_reads_at)
    }

    /// Returns the names of the first nodes.
    pub fn names(&self, count: usize) -> Result<Vec<String>, String> {
        let nodes = &self.options.nodes;
        nodes.get(..count).map(Vec::from).ok_or_else(|| format!("must be at most {}, the number of names", nodes.len()))
    }
}

/// Returns the options for these nodes, with one group of `lin-kv` clients.
fn with_nodes(options: &Options, nodes: Vec<String>) -> Options {
    Options { concurrency: 2 * nodes.len(), nodes, ..options.clone() }
}

/// Returns the type and the body of a line that has been routed.
pub(crate) fn describe(line: &str) -> (String, &str) {
    let body = parse_line(line.as_bytes()).map_or(line, |(.., body)| body);
    (kind_of(body), body)
}

/// What the nodes of a run share.
pub(crate) struct Cluster {
    options: Options,
    final_reads_at: Duration,
    services: Mutex<Services>,
    /// The number of the node that plays the client of each operation.
    owners: Mutex<BTreeMap<u64, u32>>,
}

impl Cluster {
    pub fn new(settings: &Settings, nodes: Vec<String>) -> Self {
        Self {
            options: with_nodes(&settings.options, nodes),
            final_reads_at: settings.final_reads_at,
            services: Mutex::default(),
            owners: Mutex::default(),
        }
    }

    pub fn draw(&self, rng: &mut Rng, id: u64) -> String {
        let (f, value) = Generator::draw_alone(&self.options, rng, id);
        format!("#{id} {}", json!({ "f": f, "value": value }))
    }
}
