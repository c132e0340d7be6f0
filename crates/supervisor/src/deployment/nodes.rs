//! Tests in which all hosts run one command, and another crate supplies their role, their calls and their check.

use std::path::Path;
use std::sync::Arc;

use rumormill_core::property::Property;
use rumormill_core::{Duration, Rng};

use super::Deployment;
use super::declared::Declared;
use crate::{Role, Supervised};

/// A test of nodes, for all of its runs.
pub trait NodeTest: Send + Sync {
    /// Returns the names of the first nodes.
    ///
    /// # Errors
    /// When there cannot be so many.
    fn names(&self, count: usize) -> Result<Vec<String>, String>;

    /// Whether a node may crash or exit.
    fn may_die(&self) -> bool;

    /// Whether a node that a fault takes down loses what it has not synced.
    fn has_power_cuts(&self) -> bool;

    /// Returns the time of the workload's own final reads, if it has any.
    fn final_reads_at(&self) -> Option<Duration>;

    /// See [`Launch::think_time`](rumormill_core::Launch::think_time).
    fn think_time(&self) -> Option<Duration>;

    /// Returns the check of a run's history.
    fn history_check(&self) -> Property<Supervised>;

    /// Begins a run with these nodes.
    fn cluster(&self, names: Vec<String>) -> Arc<dyn NodeCluster>;
}

/// What the nodes of one run share.
pub trait NodeCluster: Send + Sync {
    /// See [`Launch::operation`](rumormill_core::Launch::operation).
    fn draw(&self, rng: &mut Rng, id: u64) -> String;

    /// Returns the role for one life of the node with this number.
    fn role(self: Arc<Self>, number: u32) -> Box<dyn Role>;
}

impl Deployment {
    /// Returns the deployment of a test whose nodes all run this command.
    pub fn of_nodes(command: Vec<String>, test: Box<dyn NodeTest>, folder: &Path, timeout: Duration) -> Self {
        let node = Declared { command, may_die: test.may_die(), ..Declared::default() };
        Self { has_power_cuts: test.has_power_cuts(), nodes: Some(test), ..Self::new(vec![node], folder, timeout) }
    }
}
