//! The search that has found a failure, as a line of the failure's experiment file. With it, `verify` reads today's files.
//!
//! It names an experiment, and so programs. That is why it is not in the failure's JSON file, which is only data.

use std::path::{Path, PathBuf};

use rumormill_experiment::{ComposeOptions, Experiment, Gallery, Program, Values};
use serde::{Deserialize, Serialize};

use crate::{Order, Resolved};

/// The start of that line, which is a comment.
const FOUND_BY: &str = "Found by ";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FoundBy {
    /// A built-in experiment, or a file. In the line, its path starts at the failure's folder.
    pub experiment: String,
    #[serde(skip_serializing_if = "ComposeOptions::is_empty")]
    pub compose: ComposeOptions,
    /// Whether a command of those options is left out, because it has a secret.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_command: bool,
    /// The parameters that the user has set.
    #[serde(skip_serializing_if = "Values::is_empty")]
    pub values: Values,
    /// Those of the failing run, which also has the values of its variant, its row and its shrinking.
    #[serde(skip_serializing_if = "Values::is_empty")]
    pub run: Values,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_limit: Option<std::time::Duration>,
    /// The variables of the environment that its Compose files have read.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub variables: Vec<String>,
}

impl FoundBy {
    pub(crate) fn new(order: &Order, gallery: &Gallery) -> Self {
        Self {
            experiment: order.experiment.clone(),
            compose: gallery.compose_options().clone(),
            values: order.values.clone(),
            check: order.check.clone(),
            time_limit: order.time_limit,
            ..Self::default()
        }
    }

    /// Returns the line for a run that is saved in `folder`.
    pub(crate) fn line(&self, run: &Resolved, program: Option<&Program>, folder: &Path) -> String {
        let experiment = &run.experiment;
        let mut line = Self { run: run.order.values.clone(), ..self.clone() };
        line.experiment = experiment.name_from(folder, &self.experiment);
        line.variables = experiment.variables.iter().filter(|(_, is_set)| **is_set).map(|it| it.0.clone()).collect();
        // The hosts have a reference in place of a secret, and then lack the command's text.
        let hosts = serde_json::to_string(&program.map(|program| &program.arguments)).unwrap_or_default();
        line.compose.test_commands.retain(|command| {
            let script = serde_json::json!(command.split_once(':').unwrap_or_default().1.trim()).to_string();
            hosts.contains(&script[1..script.len() - 1])
        });
        line.lacks_command = line.compose.test_commands != self.compose.test_commands;
        format!("{FOUND_BY}{}", serde_json::to_string(&line).unwrap_or_default())
    }

    /// Reads the line of a saved failure. The explanation above it can quote a program, so the last one counts.
    pub(crate) fn of(failure: &Experiment) -> Option<Self> {
        let line = failure.source.lines().rev().find_map(|line| line.strip_prefix("# ")?.strip_prefix(FOUND_BY))?;
        let mut found_by: Self = serde_json::from_str(line).ok()?;
        if Gallery::is_file_name(&found_by.experiment) {
            let folder = rumormill_fs::parent(failure.path.as_ref()?);
            found_by.experiment = shortened(&folder.join(&found_by.experiment)).to_string_lossy().into_owned();
        }
        Some(found_by)
    }
}

/// Returns a path from the working directory if the file lies there, since messages show it.
fn shortened(file: &Path) -> PathBuf {
    let inside = || {
        let folder = rumormill_fs::parent(file).canonicalize().ok()?;
        Some(folder.strip_prefix(Path::new(".").canonicalize().ok()?).ok()?.join(file.file_name()?))
    };
    inside().unwrap_or_else(|| file.into())
}
