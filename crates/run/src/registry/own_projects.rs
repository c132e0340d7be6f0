//! Remembers, in the user's cache, the experiments that this user's own commands have made of Compose files.
//!
//! Options and variables shape such an experiment, so the file alone does not show that a recorded run's copy is the
//! user's own. A copy that is remembered here is.

use std::path::PathBuf;

use rumormill_core::coverage::hash;
use rumormill_experiment::{Experiment, Program};
use rumormill_images::Cache;

/// Two copies of a project can have the same source, so the working directory is a part of the key.
fn place_of(source: &str) -> Option<PathBuf> {
    let folder = Cache::of_user().ok()?.folder().with_file_name("projects");
    Some(folder.join(format!("{:016x}", hash(&(std::env::current_dir().ok()?, source)))))
}

/// If this fails, the experiment of a recorded run is only looked for among the local files.
pub(super) fn remember(experiment: &Experiment) -> Option<()> {
    let file = std::path::absolute(experiment.path.as_ref().filter(|_| experiment.is_compose_file())?).ok()?;
    let place = place_of(&experiment.source).filter(|place| !place.exists())?;
    std::fs::create_dir_all(place.parent()?).ok()?;
    rumormill_fs::replace(&place, serde_json::to_vec(&(file, &*experiment.source)).ok()?).ok()
}

pub(super) fn program_with(name: &str, source: &str) -> Option<Program> {
    let (file, known): (PathBuf, String) = serde_json::from_slice(&std::fs::read(place_of(source)?).ok()?).ok()?;
    Experiment::read(name, Some(known).filter(|known| known == source)?, Some(file)).ok()?.program()
}
