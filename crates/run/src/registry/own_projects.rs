//! Remembers, in the user's cache, the Compose files and the saved failures that this user's own commands have run or
//! saved.
//!
//! A recorded run has a copy of its experiment's source, which is untrusted. Usually a local experiment file vouches
//! for its program. But the source of a Compose file depends on options and variables, and a failure can lie in any
//! folder. Such a source is trusted if it is remembered here.

use std::io;
use std::path::{Path, PathBuf};

use rumormill_core::coverage::hash;
use rumormill_experiment::{Experiment, Program};
use rumormill_fs::project_around;
use rumormill_images::Cache;

/// The cache files in which one source is remembered. Each holds the experiment's path and its source, as JSON.
struct CacheFiles {
    /// The file for the working directory. Two copies of a project can have the same source.
    for_this_folder: PathBuf,
    /// The file for the latest copy in any folder. It serves a report that was downloaded to another folder.
    for_any_folder: PathBuf,
}

impl CacheFiles {
    fn of(source: &str) -> Option<Self> {
        let folder = Cache::of_user().ok()?.folder().with_file_name("projects");
        let working_folder = std::env::current_dir().ok()?;
        Some(Self {
            for_this_folder: folder.join(format!("{:016x}", hash(&(working_folder, source)))),
            for_any_folder: folder.join(format!("{:016x}", hash(source))),
        })
    }
}

/// Remembers an experiment as the user's own, if it is a Compose file or a saved failure with a program. Errors are
/// ignored: the program of a recorded run is then looked for only among the local files.
pub(crate) fn remember(experiment: &Experiment) {
    let is_failure = experiment.is_saved_run() && Program::is_named_by(&experiment.source);
    if (is_failure || experiment.is_compose_file())
        && let Some(path) = &experiment.path
    {
        _ = write_entries(experiment, path, is_failure);
    }
}

fn write_entries(experiment: &Experiment, path: &Path, is_failure: bool) -> io::Result<()> {
    let entry = serde_json::to_vec(&(std::path::absolute(path)?, &*experiment.source))?;
    let Some(files) = CacheFiles::of(&experiment.source_without_secrets()) else { return Ok(()) };
    write_if_changed(&files.for_this_folder, &entry)?;
    if is_failure {
        write_if_changed(&files.for_any_folder, &entry)?;
    }
    Ok(())
}

fn write_if_changed(file: &Path, contents: &[u8]) -> io::Result<()> {
    if std::fs::read(file).is_ok_and(|old| old == contents) {
        return Ok(());
    }
    std::fs::create_dir_all(rumormill_fs::parent(file))?;
    rumormill_fs::replace(file, contents)
}

/// Returns the remembered experiments that have this source. As in a recorded run, `source` has no secrets.
fn experiments_with(name: &str, source: &str) -> Vec<Experiment> {
    let Some(files) = CacheFiles::of(source) else { return Vec::new() };
    let mut experiments = Vec::new();
    for cache_file in [files.for_this_folder, files.for_any_folder] {
        let entry = serde_json::from_slice::<(PathBuf, String)>(&std::fs::read(cache_file).unwrap_or_default());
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

/// Returns the program of a recorded run, if its source is remembered.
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
    let Some(file) = &experiment.path else { return true };
    if !Program::is_named_by(&experiment.source) || is_in_current_project(file) {
        return true;
    }
    let known = experiments_with(&experiment.name, &experiment.source_without_secrets());
    known.iter().flat_map(|known| &known.path).any(|known| known.canonicalize().ok() == file.canonicalize().ok())
}
