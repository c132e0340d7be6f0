//! The result of a search, which `rumormill explore --json` prints.

use std::path::PathBuf;

use rumormill_core::secrets::Masks;
use rumormill_search::testing::Summary;
use rumormill_search::{Cause, Growth, Inconclusive, Table};
use rumormill_sim::subject::code::CodeReached;
use serde::Serialize;

use super::Failure;

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Found {
    /// The number of seeds that passed. After a failure, only seeds below the failing one are counted.
    pub held: u64,
    /// Whether the search was cancelled before all seeds were tried.
    pub cancelled: bool,
    /// The lowest seed that failed.
    pub failure: Option<Failure>,
    /// If the search has continued after a failure, one failure of each further cause.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub further: Vec<Failure>,
    /// The lowest nondeterministic seed. It is reported instead of a failure and is not shrunk.
    pub nondeterminism: Option<Nondeterminism>,
    /// If no seed failed but the search is still inconclusive, the reason.
    pub inconclusive: Option<Inconclusive>,
    /// If that reason is a message storm or an endless loop, the experiment file of a run that shows it.
    pub storm: Option<PathBuf>,
    /// Why the file of a failure or of the storm could not be written. The failure's path is then empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unsaved: Option<String>,
    /// The failures, grouped by cause. There can be several causes only if all seeds are tried.
    pub causes: Vec<Cause>,
    /// The names of the checked properties. Properties that held vacuously are listed in the summary.
    pub checked: Vec<String>,
    /// The total number of faults planned for the seeds that completed.
    pub faults_planned: u64,
    /// The number of planned faults that were applied. A run that completes early does not reach its later faults.
    pub faults_applied: u64,
    /// Statistics on events, branches and coverage.
    pub summary: Summary,
    /// For a Compose file: what each fault does to each service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub table: Option<Table>,
    /// The masks for the secrets of the programs, which the command that replays a row may contain.
    #[serde(skip)]
    pub masks: Masks,
    /// For a Compose file that passes: sentences on what was checked, and what was not.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub basis: Vec<String>,
    /// For servers: the syncs and locks that have mattered in some run. A [mutant](crate::Mutant) lacks one of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub safeguards: Vec<String>,
    /// The sync or lock that the servers lacked, if a mutant was searched.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mutant: Option<String>,
    /// How the coverage has grown.
    #[serde(skip)]
    pub growth: Growth,
    /// For programs in C, C++, Rust or Go: the code that they have reached.
    #[serde(skip_serializing_if = "has_no_code")]
    pub code: CodeReached,
    /// Which hosts could not be snapshotted, and why. The search was slower, but its result is the same.
    #[serde(skip)]
    pub snapshot_obstacles: Vec<String>,
}

fn has_no_code(code: &CodeReached) -> bool {
    *code == CodeReached::default()
}

/// A seed that produced different executions when repeated.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Nondeterminism {
    /// The seed.
    pub seed: u64,
    /// A description that includes the first differing event.
    pub text: String,
}
