//! The workloads of the server benchmark.

use std::process::{Command, Stdio};

/// A workload of one command.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Load {
    /// The command's name in redis-benchmark.
    pub call: &'static str,
    /// The number of concurrent connections.
    pub clients: u32,
    /// The pipeline depth of each connection.
    pub pipeline: u32,
}

/// The result of one measurement.
pub struct Figures {
    /// Calls per second.
    pub per_second: f64,
    /// The 99th percentile of the latency in ms.
    pub p99: f64,
    /// The CPU time of all server processes per call in µs, if known.
    pub cpu: Option<f64>,
}

impl Load {
    /// All workloads, in table order.
    pub fn all() -> impl Iterator<Item = Self> {
        let concurrency_levels = [(1, 1), (50, 1), (50, 16)];
        let of = move |call| concurrency_levels.map(|(clients, pipeline)| Self { call, clients, pipeline });
        ["set", "get", "incr", "hset"].into_iter().flat_map(of)
    }

    /// Returns the name that command-line filters match against, such as `set 50 16`.
    pub fn name(self) -> String {
        format!("{} {} {}", self.call, self.clients, self.pipeline)
    }

    /// Whether `filter` is a whole-word prefix of the name. `set 50 1` matches neither `hset 50 1` nor `set 50 16`.
    pub fn is_named(self, filter: &str) -> bool {
        format!("{} ", self.name()).starts_with(&format!("{} ", filter.trim()))
    }

    /// Returns enough calls for about a second of load, so that the measurement includes the server's periodic work.
    pub fn calls(self, scale: u64) -> u64 {
        let calls = match (self.clients, self.pipeline) {
            (1, _) => 2_000,
            (_, 1) => 100_000,
            _ => 160_000,
        };
        calls * scale
    }
}

/// Whether this program can be started.
pub fn can_run(program: &str) -> bool {
    Command::new(program).arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status().is_ok()
}
