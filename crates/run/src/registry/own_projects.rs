//! Remembers, in the user's cache, the Compose files and the saved failures that this user's own commands have run or saved.
//!
//! Options and variables shape the experiment of a Compose file, and a failure can lie anywhere. So no local file shows
//! that a recorded run's copy is the user's own. A copy that is remembered here is.

use std::path::{Path, PathBuf};

use rumormill_core::coverage::hash;
use rumormill_experiment::{Experiment, Program};
use rumormill_fs::project_around;
use rumormill_images::Cache;

/// Returns where a source is remembered. Two copies of a project can have the same, so the first place depends on the
/// working directory. The second has the last copy, for a report that was downloaded to another folder.
fn places_of(source: &str) -> Option<[PathBuf; 2]> {
    let folder = Cache::of_user().ok()?.folder().with_file_name("projects");
    let keys = [hash(&(std::env::current_dir().ok()?, source)), hash(source)];
    Some(keys.map(|key| folder.join(format!("{key:016x}"))))
}

/// If this fails, the experiment of a recorded run is only looked for among the local files.
pub(crate) fn remember(experiment: &Experiment) -> Option<()> {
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

/// Returns the experiments that have had this source, as a recorded run has it.
fn experiments_with(name: &str, source: &str) -> Vec<Experiment> {
    let mut experiments = Vec::new();
    for place in places_of(source).into_iter().flatten() {
        let entry = serde_json::from_slice::<(PathBuf, String)>(&std::fs::read(place).unwrap_or_default());
        if let Ok((file, known)) = entry
            && file.exists()
            && let Ok(experiment) = Experiment::read(name, known, Some(file))
            && experiment.source_without_secrets() == source
        {
            experiments.push(experiment);
        }
    }
    experiments
}

pub(super) fn program_with(name: &str, source: &str) -> Option<Program> {
    experiments_with(name, source).iter().find_map(Experiment::program)
}

/// Whether a file lies in the working directory, in its `failures`, or in the project around it.
pub(crate) fn is_in_current_project(file: &Path) -> bool {
    let (Ok(here), Ok(file)) = (Path::new(".").canonicalize(), file.canonicalize()) else { return false };
    let folder = rumormill_fs::parent(&file);
    folder == here || folder == here.join("failures") || project_around(folder) == project_around(&here)
}

/// Whether the program of an experiment file may run although the user has only named a file beside it.
pub(crate) fn is_own(experiment: &Experiment) -> bool {
    let Some(file) = experiment.path.as_ref().filter(|_| Program::is_named_by(&experiment.source)) else { return true };
    if is_in_current_project(file) {
        return true;
    }
    let known = experiments_with(&experiment.name, &experiment.source_without_secrets());
    known.iter().flat_map(|known| &known.path).any(|known| known.canonicalize().ok() == file.canonicalize().ok())
}
