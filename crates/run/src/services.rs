//! What the experiment of a Compose file cannot know, because it depends on the images and on a trial run.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::plan::TableFault;

/// See [`Runnable::services`](crate::Runnable::services).
#[derive(Default)]
pub struct Services {
    /// The faults of the table.
    pub(crate) rows: Vec<TableFault>,
    /// Whether the programs bring assertions or test templates, which are meant for random faults.
    pub(crate) has_harness: bool,
    /// See [`TablePlan::unchecked`](rumormill_search::TablePlan::unchecked).
    pub(crate) unchecked: BTreeMap<String, bool>,
    /// The time that the health checks add to the time limit.
    pub(crate) start_allowance: Duration,
    /// See [`Found::basis`](crate::Found::basis).
    pub(crate) basis: Vec<String>,
}
