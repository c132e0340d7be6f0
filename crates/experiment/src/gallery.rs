//! The catalogue of experiments: files in directories, and files embedded in the binary.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use super::{
    ComposeOptions, ComposeSetting, Experiment, Problem, Setup, compose, did_you_mean, generated, launched, unknown,
};

/// Maximum number of files read from a directory.
const FILES_MAX: usize = 500;

/// Round-trip times between PlanetLab sites, available to every experiment as `planetlab.csv`.
pub const PLANETLAB: &str = include_str!("../data/planetlab.csv");

/// The embedded latency matrices, by the file name that experiments use.
pub(crate) const MATRICES: [Embedded; 1] = [("planetlab.csv", PLANETLAB)];

/// An experiment file embedded in the binary: its name without `.star`, and its source text.
pub type Embedded = (&'static str, &'static str);

/// The catalogue of experiments. Files are read again on every lookup, so an edit takes effect immediately.
#[derive(Clone, Debug, Default)]
pub struct Gallery {
    embedded: BTreeMap<&'static str, &'static str>,
    folders: Vec<PathBuf>,
    /// The paths of individually added files, by experiment name.
    files: BTreeMap<String, String>,
    saved: Vec<(Experiment, Setup)>,
    compose: ComposeOptions,
}

/// An experiment in the gallery, or the error from loading its file.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The file's name without its extension.
    pub name: String,
    /// The experiment, or the reason why it failed to load.
    pub experiment: Result<Experiment, Problem>,
}

impl Gallery {
    /// Creates a gallery without any experiments.
    #[must_use]
    pub fn empty() -> Self {
        Self::default()
    }

    /// Adds embedded files, which replace earlier embedded files of the same name.
    #[must_use]
    pub fn with_embedded(mut self, files: &[Embedded]) -> Self {
        self.embedded.extend(files.iter().copied());
        self
    }

    /// Adds a directory, which need not exist. Its experiments override earlier ones of the same name.
    #[must_use]
    pub fn with_folder(mut self, folder: impl Into<PathBuf>) -> Self {
        self.folders.push(folder.into());
        self
    }

    /// Whether `name` is the path of an experiment file, a saved counterexample, a Compose file or a Python protocol.
    #[must_use]
    pub fn is_file_name(name: &str) -> bool {
        name.ends_with(".star")
            || compose::is_file_name(name)
            || name.ends_with(".json")
            || generated::python_target(name).is_some()
    }

    /// Adds a `.star` or `.py` file, which replaces any experiment of the same name.
    #[must_use]
    pub fn with_file(mut self, path: &str) -> Self {
        self.files.insert(stem(path.as_ref()), path.into());
        self
    }

    /// Whether `name` is the path of a Compose file.
    #[must_use]
    pub fn is_compose_file_name(name: &str) -> bool {
        compose::is_file_name(name)
    }

    /// Sets how a Compose file is read when it is the experiment.
    #[must_use]
    pub fn with_compose_options(self, compose: ComposeOptions) -> Self {
        Self { compose, ..self }
    }

    /// Returns what [`Gallery::with_compose_options`] has set.
    #[must_use]
    pub fn compose_options(&self) -> &ComposeOptions {
        &self.compose
    }

    /// Returns the options of `explore` that a Compose file sets under `x-rumormill`, such as `seeds`.
    ///
    /// # Errors
    /// Fails if the file is invalid.
    pub fn command_line_defaults(&self, compose_file: &Path) -> Result<Vec<ComposeSetting>, Problem> {
        compose::command_line_defaults(compose_file, &self.compose)
    }

    /// Returns the variables of the environment that a Compose file reads, apart from credentials.
    #[must_use]
    pub fn compose_variables(&self, compose_file: &str) -> Vec<String> {
        compose::variables(compose_file.as_ref(), &self.compose)
    }

    /// Adds an experiment created by [`Experiment::of_saved`], so that it can be looked up by name or path.
    #[must_use]
    pub fn with_saved(mut self, experiment: Experiment, setup: Setup) -> Self {
        self.saved.push((experiment, setup));
        self
    }

    /// Returns the saved run with this name or path.
    #[must_use]
    pub fn saved(&self, name: &str) -> Option<&(Experiment, Setup)> {
        self.saved.iter().rfind(|(experiment, _)| experiment.name == name || experiment.file() == name)
    }

    /// Returns the directory in which new experiments are saved: the one added last.
    #[must_use]
    pub fn home(&self) -> Option<&Path> {
        self.folders.last().map(PathBuf::as_path)
    }

    /// Returns all experiments sorted by name, including broken ones.
    #[must_use]
    pub fn entries(&self) -> Vec<Entry> {
        let mut entries: BTreeMap<String, Entry> = BTreeMap::new();
        for (&name, &source) in &self.embedded {
            let experiment = Experiment::read(name, source, None);
            entries.insert(name.into(), Entry { name: name.into(), experiment });
        }
        for path in self.folders.iter().flat_map(|folder| files(folder)) {
            let entry = read_file(&path);
            entries.insert(entry.name.clone(), entry);
        }
        for name in self.files.keys().chain(self.saved.iter().map(|(experiment, _)| &experiment.name)) {
            entries.insert(name.clone(), Entry { name: name.clone(), experiment: self.find(name) });
        }
        entries.into_values().collect()
    }

    /// Loads an experiment by name, or by path if `name` ends in `.star`. `file.py` or `file.py:Class` gives the default
    /// experiment of a Python protocol, or launches the file if it has a `main` with five arguments.
    ///
    /// # Errors
    /// Fails if the file is invalid or the name is unknown. For an unknown name, the error suggests a similar one.
    pub fn find(&self, name: &str) -> Result<Experiment, Problem> {
        if let Some((experiment, _)) = self.saved(name) {
            return Ok(experiment.clone());
        }
        let name = self.files.get(name).map_or(name, String::as_str);
        if name.ends_with(".star") || launched::is_launchable(Path::new(name)) {
            return read_file(Path::new(name)).experiment;
        }
        for folder in self.folders.iter().rev().filter(|_| is_plain(name)) {
            let paths = ["star", "py"].map(|extension| folder.join(format!("{name}.{extension}")));
            if let Some(path) = paths.iter().find(|path| is_experiment(path)) {
                return read_file(path).experiment;
            }
        }
        if let Some(source) = self.embedded.get(name) {
            return Experiment::read(name, *source, None);
        }
        if compose::is_file_name(name) {
            return compose::experiment(Path::new(name), &self.compose);
        }
        if let Some((path, class)) = generated::python_target(name) {
            return generated::python(path, class);
        }
        let names: Vec<String> = self.names();
        let known = names.iter().map(String::as_str);
        let next = match did_you_mean(name, known) {
            _ if name.ends_with(".json") => "pass a saved counterexample to `run` or `replay`".into(),
            _ if let Some(advice) = unknown::about_folder(name) => advice,
            _ if let Some(advice) = unknown::about_file(name, &self.folders) => advice,
            Some(meant) if let Some(advice) = unknown::about_program(name) => format!("did you mean {meant}? {advice}"),
            None if let Some(advice) = unknown::about_program(name) => advice,
            Some(meant) => format!("did you mean {meant}? `rumormill list` shows all"),
            None if names.is_empty() => "none were found; see --experiments".into(),
            None => format!("available: {}", names.join(", ")),
        };
        Err(Problem::field("experiment", format!("unknown experiment \"{name}\"")).next(next))
    }

    fn names(&self) -> Vec<String> {
        let mut names: Vec<String> = self.embedded.keys().map(|&name| name.into()).collect();
        names.extend(self.folders.iter().flat_map(|folder| files(folder)).map(|path| stem(&path)));
        names.sort_unstable();
        names.dedup();
        names
    }
}

fn is_plain(name: &str) -> bool {
    !name.is_empty() && !name.contains(['/', '\\']) && name != ".."
}

pub(crate) fn stem(path: &Path) -> String {
    path.file_stem().map(|stem| stem.to_string_lossy().into_owned()).unwrap_or_default()
}

/// Whether a directory's file is listed. A `.star` file hides the Python file of the same name.
fn is_experiment(path: &Path) -> bool {
    if path.extension().is_some_and(|end| end == "star") {
        return path.is_file();
    }
    !path.with_extension("star").is_file() && launched::is_launchable(path)
}

/// Returns the experiment files in a directory, sorted by name.
pub(crate) fn files(folder: &Path) -> Vec<PathBuf> {
    let Ok(entries) = folder.read_dir() else { return Vec::new() };
    let mut files: Vec<PathBuf> =
        entries.flatten().map(|entry| entry.path()).filter(|path| is_experiment(path)).take(FILES_MAX).collect();
    files.sort_unstable();
    files
}

pub(crate) fn read_file(path: &Path) -> Entry {
    let name = stem(path);
    if path.extension().is_some_and(|end| end == "py") {
        return Entry { name, experiment: launched::experiment(path) };
    }
    let mut variables = BTreeMap::new();
    let source = read_text(path, 1).and_then(|source| compose::expand(source, path, &mut variables));
    let experiment = source.and_then(|source| Experiment::read(&name, source, Some(path.into())));
    Entry { name, experiment: experiment.map(|experiment| Experiment { variables, ..experiment }) }
}

/// Reads a text file of at most `mib_max` MiB, in UTF-8 or in UTF-16 with a byte-order mark.
///
/// # Errors
/// When it is missing, larger, or not text.
pub fn read_text(path: &Path, mib_max: u64) -> Result<String, Problem> {
    read_bounded(path, mib_max)
        .map_err(|why| Problem::new(format!("the file cannot be read: {why}")).in_file(path.display().to_string()))
}

fn read_bounded(path: &Path, mib_max: u64) -> io::Result<String> {
    // The bytes are counted as they come, because a pipe has no size.
    let mut reader = File::open(path)?.take((mib_max << 20) + 1);
    let text = rumormill_table::read_text(&mut reader);
    if reader.limit() == 0 {
        return Err(io::Error::other(format!("it is larger than {mib_max} MiB")));
    }
    text
}
