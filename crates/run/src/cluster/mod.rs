//! Searches, sweeps and real peers on other hosts.
//!
//! A [`Job`] is a search or a sweep split into shards. The shards run as a Slurm job [array](Array), on
//! [agents](Workbench::run_on_agents), or [individually](Workbench::run_shard). Merging their [`Results`] gives the
//! same report as a single machine. [`Workbench::on_cluster`] spreads the peers of a run over hosts.

mod agent;
mod array;
mod bundle;
pub(crate) mod code;
mod containers;
mod images;
mod job;
mod pool;
mod shard;

use std::sync::Arc;

pub use array::{Array, Followed};
pub use job::{Job, SHARDS_MAX, Work};
pub use pool::JobEvent;
pub use rumormill_net::cluster::{Cluster, Engine, slurm::Capacity, slurm::is_array_too_large, with_advice};
pub use shard::{EXTENSION, Merged, Results, Shard};

pub(crate) use agent::Task;
pub(crate) use bundle::Bundle;
pub(crate) use containers::localized;
pub(crate) use job::interpreter_of;

use crate::Workbench;

impl Workbench {
    /// Runs the real processes of every run on this cluster instead of this machine.
    #[must_use]
    pub fn on_cluster(mut self, cluster: Cluster) -> Self {
        self.registry.cluster = Some(Arc::new(cluster));
        self
    }
}

fn problem(error: impl ToString) -> rumormill_experiment::Problems {
    rumormill_experiment::Problem::new(error.to_string()).into()
}
