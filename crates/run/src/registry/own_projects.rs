//! Remembers, in the user's cache, the Compose files and the saved failures that this user's own commands have run.
//!
//! Options and variables shape the experiment of a Compose file, and a failure can lie anywhere. So no local file shows
//! that a recorded run's copy is the user's own. A copy that is remembered here is.

use std::path::PathBuf;

use rumormill_core::coverage::hash;
use rumormill_experiment::{Experiment, Program};
use rumormill_images::Cache;

/// Returns where a source is remembered. Two copies of a project can have the same, so the first place depends on the
/// working directory. The second has the last copy, for a report that was downloaded to another folder.
fn places_of(source: &str) -> Option<[PathBuf; 2]> {
    let folder = Cache::of_user().ok()?.folder().with_file_name("projects");
    let keys = [hash(&(std::env::current_dir().ok()?, source)), hash(source)];
    Some(keys.map(|key| folder.join(format!("{key:016x}"))))
}

/// If this fails, the experiment of a recorded run is only looked for among the local files.
pub(super) fn remember(experiment: &Experiment) -> Option<()> {
    let is_failure = experiment.is_saved_run() && Program::is_named_by(&experiment.source);
    let file =
        std::path::absolute(experiment.path.as_ref().filter(|_| is_failure || experiment.is_compose_file())?).ok()?;
    let entry = serde_json::to_vec(&(file, &*experiment.source)).ok()?;
    for place in places_of(&experiment.source_without_secrets())?.iter().take(if is_failure { 2 } else { 1 }) {
        if std::fs::read(place).ok().as_ref() != Some(&entry) {
            std::fs::create_dir_all(place.parent()?).ok()?;
            rumormill_fs::replace(place, &entry).ok()?;
        }
    }
    Some(())
}

pub(super) fn program_with(name: &str, source: &str) -> Option<Program> {
    places_of(source)?.iter().find_map(|place| {
        let (file, known): (PathBuf, String) = serde_json::from_slice(&std::fs::read(place).ok()?).ok()?;
        let known = Experiment::read(name, known, Some(file.clone())).ok()?;
        if file.exists() && known.source_without_secrets() == source { known.program() } else { None }
    })
}
