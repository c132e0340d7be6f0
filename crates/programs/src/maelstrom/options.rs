//! The settings of a Maelstrom test.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_check::jepsen::Consistency;

/// The maximum number of nodes.
pub const NODES_MAX: usize = 200;

/// The maximum number of clients.
pub const WORKERS_MAX: usize = 1_000;

/// Defines an enum whose variants have Maelstrom's names.
macro_rules! named {
    ($(#[$doc:meta])* $name:ident { $($variant:ident = $text:literal),* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $name { $(#[doc = concat!("`", $text, "`")] $variant),* }

        impl $name {
            /// Every variant with its name.
            pub const ALL: &[(&str, Self)] = &[$(($text, Self::$variant)),*];

            /// Returns the name on the command line.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $text),* }
            }
        }
    };
}

named! {
    /// A Maelstrom workload: the operations that clients issue, and the checker for their history.
    Workload {
        Echo = "echo", UniqueIds = "unique-ids", Broadcast = "broadcast", GSet = "g-set", GCounter = "g-counter",
        PnCounter = "pn-counter", LinKv = "lin-kv", ListAppend = "txn-list-append", RwRegister = "txn-rw-register",
        Kafka = "kafka"
    }
}

named! {
    /// The distribution of latencies.
    Distribution { Constant = "constant", Uniform = "uniform", Exponential = "exponential" }
}

named! {
    /// A kind of fault that the nemesis injects.
    FaultKind { Partition = "partition", Kill = "kill", Pause = "pause" }
}

named! {
    /// The topology that the broadcast workload suggests to the nodes.
    Topology { Grid = "grid", Line = "line", Tree = "tree", Tree2 = "tree2", Tree3 = "tree3", Tree4 = "tree4", Total = "total" }
}

impl Workload {
    /// Returns the workload's operation names (`:f` in Jepsen).
    pub(super) const fn functions(self) -> &'static [&'static str] {
        match self {
            Self::Echo => &["echo"],
            Self::UniqueIds => &["generate"],
            Self::Broadcast => &["broadcast", "read"],
            Self::GSet | Self::GCounter | Self::PnCounter => &["add", "read"],
            Self::LinKv => &["write", "cas", "read"],
            Self::ListAppend | Self::RwRegister => &["txn"],
            Self::Kafka => &["assign", "send", "poll"],
        }
    }

    /// Whether every node is read once more after recovery.
    #[must_use]
    pub const fn has_final_reads(self) -> bool {
        self.final_function().is_some()
    }

    /// Returns the name of the final read operation that runs on every node after recovery, if there is one.
    pub(super) const fn final_function(self) -> Option<&'static str> {
        match self {
            Self::Broadcast | Self::GSet | Self::GCounter | Self::PnCounter => Some("read"),
            Self::Kafka => Some("poll"),
            Self::Echo | Self::UniqueIds | Self::LinKv | Self::ListAppend | Self::RwRegister => None,
        }
    }
}

impl Topology {
    /// Returns whether two of `count` nodes, numbered from 0, are neighbors.
    pub(super) fn links(self, count: usize, one: usize, other: usize) -> bool {
        let low = one.min(other);
        let high = one.max(other);
        let side = (count - 1).isqrt() + 1;
        low != high
            && match self {
                Self::Grid => high - low == side || high - low == 1 && !high.is_multiple_of(side),
                Self::Line => high - low == 1,
                Self::Tree | Self::Tree2 => (high - 1) / 2 == low,
                Self::Tree3 => (high - 1) / 3 == low,
                Self::Tree4 => (high - 1) / 4 == low,
                Self::Total => true,
            }
    }
}

/// The settings of a test, with the same meaning as Maelstrom's flags of the same names.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "`rumormill maelstrom test --help` describes each")]
pub struct Options {
    pub workload: Workload,
    /// The program, then its arguments.
    pub command: Vec<String>,
    pub nodes: Vec<String>,
    pub time_limit: Duration,
    pub recovery_time: Duration,
    pub rate: f64,
    pub concurrency: usize,
    pub latency: Duration,
    pub latency_dist: Distribution,
    pub nemesis: Vec<FaultKind>,
    pub nemesis_interval: Duration,
    pub topology: Topology,
    pub availability: Option<f64>,
    pub consistency: Vec<Consistency>,
    pub key_count: Option<u32>,
    pub max_txn_length: u32,
    pub max_writes_per_key: u32,
    pub log_stderr: bool,
    pub log_net_send: bool,
    pub log_net_recv: bool,
    pub seed: u64,
}

impl Options {
    /// Returns the names of each node's neighbors in the topology.
    pub(super) fn neighbors(&self) -> BTreeMap<&String, Vec<&String>> {
        let all = || self.nodes.iter().enumerate();
        let neighbors = |one| all().filter(move |(other, _)| self.topology.links(self.nodes.len(), one, *other));
        all().map(|(one, name)| (name, neighbors(one).map(|(_, neighbor)| neighbor).collect())).collect()
    }

    /// Returns the worker count. Workers beyond `concurrency` exist only for final reads on nodes without a client.
    pub(super) fn workers(&self) -> usize {
        self.concurrency.max(self.nodes.len())
    }

    /// Returns the index of the node that a client process talks to. A worker's process ID grows by
    /// [`Options::workers`] at each client crash, so the worker keeps its node.
    pub(super) fn node_of(&self, process: i64) -> usize {
        process as usize % self.workers() % self.nodes.len()
    }
}

#[cfg(test)]
mod tests {
    use super::Topology;

    #[test]
    fn topology_neighbors_match_maelstrom() {
        let of = |topology: Topology, node| (0..7).filter(|&other| topology.links(7, node, other)).collect::<Vec<_>>();
        assert_eq!([of(Topology::Grid, 2), of(Topology::Grid, 3)], [vec![1, 5], vec![0, 4, 6]]);
        assert_eq!([of(Topology::Line, 0), of(Topology::Tree2, 1)], [vec![1], vec![0, 3, 4]]);
        assert_eq!([of(Topology::Tree4, 1), of(Topology::Total, 6)], [vec![0, 5, 6], vec![0, 1, 2, 3, 4, 5]]);
    }
}
