//! Saves a failing run as an experiment, and says what has changed if it passes later.

use std::path::{Path, PathBuf};

use rumormill_core::property::label;
use rumormill_experiment::{Experiment, Problem, Problems, Program, Setup, Stop};
use rumormill_sim::search::{Case, shell_word};
use rumormill_sim::{Report, StopRule};
use rumormill_trace::RunFile;

use super::found_by::FoundBy;
use super::registry::own_projects;
use super::{Order, Resolved, Workbench};

/// The maximum number of saved files whose names differ only in a numeric suffix.
const NAME_SUFFIX_MAX: u32 = 1_000;

/// The maximum size of the header comment in a saved experiment. Bounded because experiment files have a size limit.
const COMMENT_BYTES_MAX: usize = 12 << 10;

/// How the `about` of a saved failure begins: that of an experiment file, and that of a JSON file that was opened.
const ABOUT: [&str; 2] = ["The smallest run found that", "A saved counterexample."];

/// The start of the comment line that has the version which saved a failure.
pub(super) const SAVED_BY: &str = "Saved by Rumormill ";

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A run to save.
pub(super) struct Run<'a> {
    /// Its [`Case`].
    pub json: &'a str,
    /// What it does, as in `violates agreement: ..`.
    pub ends: &'a str,
    pub explanation: &'a [String],
    /// Whether its name says that it has yet to be shrunk.
    pub is_unshrunk: bool,
}

/// Says what a failing run does, as in `violates agreement: ..`.
pub(super) fn ending_of(report: &Report) -> String {
    match report.violations.first() {
        Some(violation) => format!("violates {}: {}", label(&violation.property), violation.text),
        None => format!("outcome: {}", report.outcome),
    }
}

impl Workbench {
    /// Describes the run of a saved failure, or of another experiment with its defaults, without simulating it.
    ///
    /// # Errors
    /// When the experiment is unknown or invalid.
    pub fn describe_run_of(&self, experiment: &str) -> Result<RunFile, Problems> {
        let mut order = Order::new(experiment);
        order.seed = self.gallery.find(experiment)?.seed().unwrap_or(order.seed);
        let resolved = self.resolve(order)?;
        let checks = resolved.checks(&self.protocol_of(&resolved.experiment)?.properties())?;
        Ok(RunFile { checks, ..resolved.run_file() })
    }

    /// Whether a search has saved this experiment. The lab also saves runs that pass.
    #[must_use]
    pub fn is_saved_failure(experiment: &Experiment) -> bool {
        ABOUT.iter().any(|start| experiment.about.starts_with(start)) && experiment.is_saved_run()
    }

    /// If the experiment is a saved failure, describes how its executables, its environment and our version differ from
    /// those that it was saved with.
    #[must_use]
    pub fn changes_since_saved(&self, experiment: &Experiment) -> Option<Vec<String>> {
        if !Self::is_saved_failure(experiment) {
            return None;
        }
        // A JSON file has its programs in the experiment file of the same name.
        let twin = experiment.path.as_ref().map(|path| path.with_extension("star")).filter(|path| path.is_file());
        let twin = twin.and_then(|path| self.gallery.find(&path.to_string_lossy()).ok());
        let twin = twin.filter(own_projects::is_own);
        let protocol = self.protocol_of(twin.as_ref().unwrap_or(experiment)).ok();
        let mut changes: Vec<String> = protocol.iter().flat_map(|it| it.changes_since_saved()).cloned().collect();
        let version = experiment.source.lines().rev().find_map(|line| line.strip_prefix("# ")?.strip_prefix(SAVED_BY));
        let version = version.unwrap_or("0.1.2 or earlier");
        changes.extend((version != VERSION).then(|| format!("Rumormill was {version}, and is {VERSION}")));
        Some(changes)
    }
}

/// Saves a counterexample as an experiment file, along with the JSON file that `testing::replay` reads.
pub(super) fn save(
    resolved: &Resolved,
    program: Option<&Program>,
    run: &Run<'_>,
    found_by: Option<&FoundBy>,
    folder: &Path,
) -> Result<PathBuf, Problem> {
    let (mut case, ends) = (Case::parse(run.json).map_err(Problem::new)?, run.ends);
    let settings = case.settings();
    let (name, seed) = (&resolved.experiment.name, settings.seed);
    let stop = Stop { targets_met: settings.stop == StopRule::TargetsMet, time_limit: settings.time_limit };
    let setup = Setup { plan: settings.plan, stop, ..resolved.setup.clone() };
    // Add the seed to the title, so that the gallery distinguishes this file from the original experiment.
    let small = Experiment {
        title: format!("{}: seed {seed}", resolved.experiment.title),
        about: format!("{} {ends}.", ABOUT[0]),
        check: resolved.order.check.clone().unwrap_or_else(|| resolved.experiment.check.clone()),
        ..resolved.experiment.clone()
    };
    case.protocol = Some(small.protocol.clone());
    let json = case.to_json();
    let mut comment = format!("{name} with seed {seed} {ends}\n{}", run.explanation.join("\n"));
    if comment.len() > COMMENT_BYTES_MAX {
        comment.replace_range(comment.floor_char_boundary(COMMENT_BYTES_MAX).., "…");
    }
    // `maelstrom explore` makes up its experiment, so there is no file that could change.
    let found_by = found_by.filter(|_| resolved.experiment.path.as_ref().is_none_or(|path| path.exists()));
    comment.extend(found_by.map(|found_by| format!("\n{}", found_by.line(resolved, program, folder))));
    let written = |stem: &str, file: &Path| {
        let head = format!("{comment}\n{SAVED_BY}{VERSION}\nrumormill run {}", shell_word(&file.to_string_lossy()));
        let written = small.write_seeded(&head, stem, &resolved.order.values, &setup, Some(seed));
        program.iter().fold(written, |written, program| written.naming(program, folder))
    };
    // Never overwrite a file with other contents, which the user may have edited. An identical file is reused.
    for number in 1..=NAME_SUFFIX_MAX {
        let end = if number == 1 { String::new() } else { format!("-{number}") };
        let stage = if run.is_unshrunk { "-unshrunk" } else { "" };
        let stem = format!("{name}-seed-{seed}{stage}{end}");
        let file = folder.join(format!("{stem}.star"));
        let written = written(&stem, &file);
        let is_free =
            |file: &Path, text: &str| !file.exists() || std::fs::read_to_string(file).is_ok_and(|old| old == text);
        let is_matrix_free = written.matrix.iter().all(|(name, text)| is_free(&folder.join(name), text));
        if is_free(&file, &written.text) && is_free(&file.with_extension("json"), &json) && is_matrix_free {
            write(folder, &file, &written, &json)
                .map_err(|error| Problem::new(format!("{}: cannot be written: {error}", file.display())))?;
            if program.is_some()
                && let Ok(saved) = Experiment::read(&stem, written.text, Some(file.clone()))
            {
                own_projects::remember(&saved);
            }
            return Ok(file);
        }
    }
    Err(Problem::new(format!(
        "{} already has {NAME_SUFFIX_MAX} counterexamples of {name} with seed {seed}",
        folder.display()
    ))
    .next("delete those that are no longer needed"))
}

/// Removes the files of a failure that [`save`] has written.
pub(super) fn remove(file: &Path) {
    for extension in ["star", "json"] {
        _ = std::fs::remove_file(file.with_extension(extension));
    }
}

fn write(folder: &Path, file: &Path, written: &rumormill_experiment::Written, json: &str) -> std::io::Result<()> {
    std::fs::create_dir_all(folder)?;
    if let Some((name, text)) = &written.matrix {
        rumormill_fs::replace(&folder.join(name), text)?;
    }
    rumormill_fs::replace(&file.with_extension("json"), json)?;
    rumormill_fs::replace(file, &written.text)
}
