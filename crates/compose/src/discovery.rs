//! Which files belong to a project, if the command line does not say: Compose's override file, and its `.env`.

use std::path::{Path, PathBuf};

use crate::interpolation::Lookup;
use crate::options::Options;
use crate::paths::Paths;
use crate::variables::DOT_ENV;

const STANDARD: [&str; 2] = ["compose", "docker-compose"];

/// The files that give variables their defaults.
pub(crate) fn env_files(options: &Options, paths: &Paths, environment: Lookup) -> Vec<PathBuf> {
    let listed = environment("COMPOSE_ENV_FILES").unwrap_or_default();
    let mut files = options.env_files.clone();
    if files.is_empty() {
        files.extend(listed.split_terminator(',').map(PathBuf::from));
    }
    // A folder of this name is usually a virtual environment of Python.
    if files.is_empty() && paths.project.join(DOT_ENV).is_file() {
        files.push(DOT_ENV.into());
    }
    files.iter().map(|file| paths.project.join(file)).collect()
}

/// Returns the files that are merged into `file`, and a note if the user may not expect that list.
pub(crate) fn overrides(file: &Path, options: &Options, variables: Lookup) -> (Vec<PathBuf>, Option<String>) {
    let beside = |name: &Path| file.parent().unwrap_or(Path::new("")).join(name);
    if let Some(named) = &options.overrides {
        return (named.iter().map(|name| beside(name)).collect(), None);
    }
    let merged = |names: &str| Some(format!("as in Compose, {names} is merged; to choose the files, use -f"));
    if let Some(list) = variables("COMPOSE_FILE") {
        let separator = variables("COMPOSE_PATH_SEPARATOR").filter(|text| !text.is_empty());
        let mut listed = list.split(separator.as_deref().unwrap_or(":")).map(|name| beside(name.as_ref()));
        if listed.next().is_some_and(|first| first.canonicalize().ok() == file.canonicalize().ok()) {
            let others = Vec::from_iter(listed);
            let note = merged("the rest of COMPOSE_FILE").filter(|_| !others.is_empty());
            return (others, note);
        }
    }
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    let is_standard = STANDARD.contains(&&*stem);
    let stems = if is_standard { &STANDARD[..] } else { &[&*stem] };
    let mut names = stems.iter().flat_map(|stem| ["yml", "yaml"].map(|ending| format!("{stem}.override.{ending}")));
    match names.find(|name| beside(name.as_ref()).is_file()) {
        Some(name) if is_standard => (vec![beside(name.as_ref())], merged(&name)),
        Some(name) => (Vec::new(), Some(format!("as in Compose, {name} is not read; to merge it, use -f"))),
        None => (Vec::new(), None),
    }
}
