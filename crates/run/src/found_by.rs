//! Records which search has found a failure, in a comment of the failure's experiment file. `verify` uses that record
//! to repeat the search with the project's current files.
//!
//! The record names an experiment, which can start programs. So it is kept out of the failure's JSON file, which must
//! stay safe to open.

use std::path::{Path, PathBuf};

use rumormill_experiment::{ComposeOptions, Experiment, Gallery, Program, Values};
use serde::{Deserialize, Serialize};

use crate::{Resolved, RunRequest};

/// The start of the comment's line. The record follows as JSON.
const FOUND_BY: &str = "Found by ";

/// The experiment and the options of the search that has found a failure.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FoundBy {
    /// The name of a built-in experiment, or a path. In the comment, a path is relative to the failure's folder.
    pub experiment: String,
    #[serde(skip_serializing_if = "ComposeOptions::is_empty")]
    pub compose: ComposeOptions,
    /// Whether a test command is left out of `compose`, because it contains a secret.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_command: bool,
    /// The parameters that the user has set.
    #[serde(skip_serializing_if = "Values::is_empty")]
    pub values: Values,
    /// The parameters of the failing run: the user's, and those from its variant, its row and its shrinking.
    #[serde(skip_serializing_if = "Values::is_empty")]
    pub run: Values,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_limit: Option<std::time::Duration>,
    /// The environment variables that were set, among those that the experiment's Compose files read.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub variables: Vec<String>,
}

impl FoundBy {
    pub(crate) fn new(run_request: &RunRequest, gallery: &Gallery) -> Self {
        Self {
            experiment: run_request.experiment.clone(),
            compose: gallery.compose_options().clone(),
            values: run_request.values.clone(),
            check: run_request.check.clone(),
            time_limit: run_request.time_limit,
            ..Self::default()
        }
    }

    /// Returns the line for a run that is saved in `folder`.
    pub(crate) fn line(&self, run: &Resolved, program: Option<&Program>, folder: &Path) -> String {
        let experiment = &run.experiment;
        let mut line = Self { run: run.run_request.values.clone(), ..self.clone() };
        line.experiment = experiment.name_from(folder, &self.experiment);
        line.variables =
            experiment.variables.iter().filter(|(_, is_set)| **is_set).map(|(name, _)| name.clone()).collect();
        let arguments = serde_json::to_string(&program.map(|program| &program.arguments)).unwrap_or_default();
        line.compose.test_commands.retain(|command| is_free_of_secrets(command, &arguments));
        line.lacks_command = line.compose.test_commands != self.compose.test_commands;
        format!("{FOUND_BY}{}", serde_json::to_string(&line).unwrap_or_default())
    }

    /// Reads the line of a saved failure. The explanation above it can quote a program, so the last one counts.
    pub(crate) fn of(failure: &Experiment) -> Option<Self> {
        let line = failure.source.lines().rev().find_map(|line| line.strip_prefix("# ")?.strip_prefix(FOUND_BY))?;
        let mut found_by: Self = serde_json::from_str(line).ok()?;
        if Gallery::is_file_name(&found_by.experiment) {
            let folder = rumormill_fs::parent(failure.path.as_ref()?);
            let file = folder.join(&found_by.experiment);
            // Messages show the path, so a short one is better.
            let file = relative_to_working_directory(&file).unwrap_or(file);
            found_by.experiment = file.to_string_lossy().into_owned();
        }
        Some(found_by)
    }
}

/// Whether a test command, `SERVICE: SCRIPT`, has no secret. `arguments` is the JSON of the program's arguments, in
/// which references replace the secrets. So it contains the script unchanged only if that has none.
fn is_free_of_secrets(command: &str, arguments: &str) -> bool {
    let (_, script) = command.split_once(':').unwrap_or_default();
    let quoted = serde_json::json!(script.trim()).to_string();
    arguments.contains(&quoted[1..quoted.len() - 1])
}

/// Returns a file's path relative to the working directory, or `None` if the file lies elsewhere.
fn relative_to_working_directory(file: &Path) -> Option<PathBuf> {
    let folder = rumormill_fs::parent(file).canonicalize().ok()?;
    let working_directory = Path::new(".").canonicalize().ok()?;
    Some(folder.strip_prefix(working_directory).ok()?.join(file.file_name()?))
}
