//! The settings of a run, apart from the protocol's configuration.

use std::time::Duration;

use rumormill_core::plan::{Fault, Peers, Plan};
use rumormill_core::{MAX_PEERS, ParameterError, Parameters, Topology};
use serde::{Deserialize, Serialize};

use crate::limits;

pub(crate) mod protocol;
mod validate;

/// The settings of a run, apart from the protocol's configuration.
#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    /// The seed of all randomness in the run.
    pub seed: u64,
    /// The number of peers, 1 to [`MAX_PEERS`].
    pub peers: u32,
    /// The initial neighbor graph.
    pub topology: Topology,
    /// The network, disk, faults and churn.
    pub plan: Plan,
    /// The parameters from which the protocol's configuration is built. [`Simulation`](crate::Simulation) needs them
    /// only if the plan changes some ([`Fault::Set`]).
    pub parameters: Parameters,
    /// The number of threads, capped at one per peer. Each runs one shard. It does not affect the result.
    pub threads: u32,
    /// The maximum duration of the run in virtual time.
    pub time_limit: Duration,
    /// The condition that ends the run.
    pub stop: StopRule,
    /// The name of the protocol's default community in a trace.
    pub community: &'static str,
    /// Whether to round-trip every message through its codec, to expose codec bugs. Slower, and meant for tests.
    pub check_codec: bool,
}

/// The serialized form of [`Settings`] in saved runs and shard files. The field order is part of both formats. The
/// reader must fill in the skipped fields.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Settings")]
pub struct StoredSettings {
    seed: u64,
    peers: u32,
    topology: Topology,
    plan: Plan,
    parameters: Parameters,
    #[serde(skip)]
    threads: u32,
    time_limit: Duration,
    stop: StopRule,
    #[serde(skip)]
    community: &'static str,
    check_codec: bool,
}

/// The condition that ends a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum StopRule {
    /// The run completes once all peers are done and currently meet their progress targets. It ignores permanently down
    /// peers, but waits for those that the plan starts or restarts later. If no peers remain, the run fails.
    #[default]
    TargetsMet,
    /// The run completes at the time limit.
    TimeLimit,
}

impl Settings {
    /// Removes nonexistent peers from the plan, and drops faults that are left without a target.
    pub fn restrict(&mut self) {
        self.plan.faults.retain_mut(|timed| {
            let is_nemesis = matches!(timed.fault, Fault::Nemesis(_));
            timed.fault.peers_mut().into_iter().all(|peers| {
                let Peers::Numbers(numbers) = peers else { return true };
                numbers.retain(|&number| number <= self.peers);
                is_nemesis || !numbers.is_empty()
            })
        });
    }

    /// Returns the default settings: a random graph of degree 8, no faults, one thread and a one-minute time limit.
    #[must_use]
    pub fn new(seed: u64, peers: u32) -> Self {
        Self {
            seed,
            peers,
            topology: Topology::Random { degree: 8 },
            plan: Plan::default(),
            parameters: Parameters::default(),
            threads: 1,
            time_limit: Duration::from_secs(60),
            stop: StopRule::TargetsMet,
            community: "",
            check_codec: false,
        }
    }
}

/// The reason why settings are invalid. `field` is a path, for example `plan.faults[2].conditions.loss`.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum SettingsError {
    /// The number of peers is zero or too large.
    Peers {
        /// The requested number.
        peers: u32,
    },
    /// The number of threads is zero or too large.
    Threads {
        /// The requested number.
        threads: u32,
    },
    /// The topology has too many edges.
    Topology {
        /// The number of peers.
        peers: u32,
        /// The number of neighbors of one peer.
        degree: u64,
    },
    /// A probability is not between 0 and 1.
    Probability {
        /// The path of the field.
        field: String,
        /// The invalid value.
        value: f64,
    },
    /// The run has ended, so no fault can be injected.
    Ended,
    /// A value is outside the range that the simulator supports.
    Value {
        /// The path of the field.
        field: String,
        /// A description of the problem and of the allowed values.
        why: String,
    },
    /// One of the plan's faults is invalid.
    Fault {
        /// Its index among them.
        index: usize,
        /// What is wrong with it. The path of this error's field starts at the fault, as in `.peers`, or is empty.
        error: Box<Self>,
    },
    /// A fault starts clients, and the protocol has nothing for them to call.
    NoOperations {
        /// The path of the fault.
        field: String,
        /// What the protocol lacks, in the terms of its language.
        why: String,
    },
    /// A fault sets a parameter that the run does not have, or that cannot change.
    Unchangeable {
        /// The path of the fault.
        field: String,
        /// The parameter's name.
        parameter: String,
        /// Why it cannot be set.
        why: String,
    },
    /// The protocol rejects the parameters that result from a fault.
    Parameter {
        /// The path of the fault.
        field: String,
        /// The protocol's objection.
        error: ParameterError,
    },
}

impl std::fmt::Display for SettingsError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if *self != Self::Ended {
            write!(f, "{}: ", self.field())?;
        }
        f.write_str(&self.why())
    }
}

impl SettingsError {
    /// Says what is wrong with the [field](SettingsError::field).
    #[must_use]
    pub fn why(&self) -> String {
        match self {
            Self::Peers { peers } => format!("{peers} is not between 1 and {MAX_PEERS}"),
            Self::Threads { threads } => format!("{threads} is not between 1 and {}", limits::THREADS),
            Self::Topology { peers, degree } => {
                format!("{peers} peers with up to {degree} neighbors each are too many; reduce the peers or the degree")
            }
            Self::Probability { value, .. } => format!("{value} is not between 0 and 1"),
            Self::Ended => "the run has ended".into(),
            Self::Value { why, .. } | Self::NoOperations { why, .. } | Self::Unchangeable { why, .. } => why.clone(),
            Self::Fault { error, .. } => error.why(),
            Self::Parameter { error, .. } => error.to_string(),
        }
    }

    /// Attributes this error to the plan's fault with this index.
    fn in_fault(self, index: usize) -> Self {
        Self::Fault { index, error: Box::new(self) }
    }

    /// Returns the path of the invalid field.
    #[must_use]
    pub fn field(&self) -> String {
        match self {
            Self::Peers { .. } => "peers".into(),
            Self::Threads { .. } => "threads".into(),
            Self::Topology { .. } => "topology".into(),
            Self::Ended => "fault".into(),
            Self::Probability { field, .. }
            | Self::Value { field, .. }
            | Self::NoOperations { field, .. }
            | Self::Parameter { field, .. } => field.clone(),
            Self::Fault { index, error } => format!("plan.faults[{index}]{}", error.field()),
            Self::Unchangeable { field, parameter, .. } => format!("{field}.parameters.{parameter}"),
        }
    }
}
