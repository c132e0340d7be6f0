//! Saves a failing run as an experiment, and says what has changed if it passes later.

use std::path::{Path, PathBuf};

use rumormill_core::escape::shell_word;
use rumormill_experiment::{Experiment, Problem, Problems, Program, Setup, Stop, Written};
use rumormill_search::Case;
use rumormill_sim::{Report, StopRule};
use rumormill_trace::RunFile;

use super::found_by::FoundBy;
use super::registry::own_projects;
use super::{Resolved, RunRequest, Workbench};

/// The maximum number of saved files whose names differ only in a numeric suffix.
const NAME_SUFFIX_MAX: u32 = 1_000;

/// The maximum size of the header comment in a saved experiment. Bounded because experiment files have a size limit.
const COMMENT_BYTES_MAX: usize = 12 << 10;

/// The start of the `about` of a failure that [`save`] has written.
const ABOUT_SAVED: &str = "The smallest run found that";

/// The start of the `about` of a failure's JSON file that was opened as an experiment.
const ABOUT_OPENED: &str = "A saved counterexample.";

/// The start of the comment line that has the version which saved a failure.
pub(super) const SAVED_BY: &str = "Saved by Rumormill ";

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A run to save.
pub(super) struct Run<'a> {
    /// The run's [`Case`], as JSON.
    pub json: &'a str,
    /// How the run ends: see [`ending_of`].
    pub ends: &'a str,
    /// The lines that explain the failure, for the file's header comment.
    pub explanation: &'a [String],
    /// Whether the run has yet to be shrunk. Its file name then says so.
    pub is_unshrunk: bool,
}

/// Says how a failing run ends, as in `violates agreement: ..`.
pub(super) fn ending_of(report: &Report) -> String {
    match report.violations.first() {
        Some(violation) => format!("violates {}: {}", violation.property, violation.text),
        None => format!("outcome: {}", report.outcome),
    }
}

impl Workbench {
    /// Describes the run of a saved failure, or of another experiment with its defaults, without simulating it.
    ///
    /// # Errors
    /// When the experiment is unknown or invalid.
    pub fn describe_run_of(&self, experiment: &str) -> Result<RunFile, Problems> {
        let resolved = self.resolve_saved(experiment)?;
        let checks = resolved.checks(&self.protocol_of(&resolved.experiment)?.properties())?;
        Ok(RunFile { checks, ..resolved.run_file() })
    }

    /// Resolves an experiment with its defaults, and with the seed that it was saved with, if any.
    ///
    /// # Errors
    /// When the experiment is unknown or invalid.
    pub fn resolve_saved(&self, experiment: &str) -> Result<Resolved, Problems> {
        let mut run_request = RunRequest::new(experiment);
        if let Some(seed) = self.gallery.find(experiment)?.seed() {
            run_request.seed = seed;
        }
        self.resolve(run_request)
    }

    /// Whether this experiment is a failure that a search has saved, rather than a run that the lab has saved.
    #[must_use]
    pub fn is_saved_failure(experiment: &Experiment) -> bool {
        let about = &experiment.about;
        (about.starts_with(ABOUT_SAVED) || about.starts_with(ABOUT_OPENED)) && experiment.is_saved_run()
    }

    /// If the experiment is a saved failure, describes how its executables, its environment and our version differ from
    /// those that it was saved with.
    #[must_use]
    pub fn changes_since_saved(&self, experiment: &Experiment) -> Option<Vec<String>> {
        if !Self::is_saved_failure(experiment) {
            return None;
        }
        // The programs of a JSON file are named in the experiment file beside it.
        let beside = self.own_experiment_beside(experiment);
        let mut changes = match self.protocol_of(beside.as_ref().unwrap_or(experiment)) {
            Ok(protocol) => protocol.changes_since_saved().to_vec(),
            Err(_) => Vec::new(),
        };
        let version = saved_version(experiment);
        if version != VERSION {
            changes.push(format!("Rumormill was {version}, and is {VERSION}"));
        }
        Some(changes)
    }

    /// Returns the `.star` file with the same stem as an experiment's file, if its programs may be started.
    fn own_experiment_beside(&self, experiment: &Experiment) -> Option<Experiment> {
        let path = experiment.path.as_ref()?.with_extension("star");
        if !path.is_file() {
            return None;
        }
        self.gallery.find(&path.to_string_lossy()).ok().filter(own_projects::is_own)
    }
}

/// Returns the version of Rumormill that saved a failure. The explanation can quote a program, so the last line counts.
fn saved_version(experiment: &Experiment) -> &str {
    let mut comments = experiment.source.lines().rev().filter_map(|line| line.strip_prefix("# "));
    comments.find_map(|comment| comment.strip_prefix(SAVED_BY)).unwrap_or("0.1.2 or earlier")
}

/// Saves a counterexample as an experiment file, along with the JSON file that `testing::replay` reads. Returns the
/// path of the experiment file.
pub(super) fn save(
    resolved: &Resolved,
    program: Option<&Program>,
    run: &Run<'_>,
    found_by: Option<&FoundBy>,
    folder: &Path,
) -> Result<PathBuf, Problem> {
    let mut case = Case::parse(run.json).map_err(Problem::of)?;
    let settings = case.settings();
    let name = &resolved.experiment.name;
    let seed = settings.seed;
    let stop = Stop { targets_met: settings.stop == StopRule::TargetsMet, time_limit: settings.time_limit };
    let setup = Setup { plan: settings.plan, stop, ..resolved.setup.clone() };
    // Add the seed to the title, so that the gallery distinguishes this file from the original experiment.
    let failure = Experiment {
        title: format!("{}: seed {seed}", resolved.experiment.title),
        about: format!("{ABOUT_SAVED} {}.", run.ends),
        check: resolved.run_request.check.clone().unwrap_or_else(|| resolved.experiment.check.clone()),
        ..resolved.experiment.clone()
    };
    case.protocol = Some(failure.protocol.clone());
    let json = case.to_json();

    let mut comment = explanatory_comment(name, seed, run);
    // `maelstrom explore` makes up its experiment, so there is no file for the line to refer to.
    if let Some(found_by) = found_by
        && resolved.experiment.path.as_ref().is_none_or(|path| path.exists())
    {
        comment += &format!("\n{}", found_by.line(resolved, program, folder));
    }

    // The files mention their own name, so they are made anew for each name that is tried.
    let stage = if run.is_unshrunk { "-unshrunk" } else { "" };
    for number in 1..=NAME_SUFFIX_MAX {
        let suffix = if number == 1 { String::new() } else { format!("-{number}") };
        let stem = format!("{name}-seed-{seed}{stage}{suffix}");
        let file = folder.join(format!("{stem}.star"));
        let header = format!("{comment}\n{SAVED_BY}{VERSION}\nrumormill run {}", shell_word(&file.to_string_lossy()));
        let mut written = failure.write(&header, &stem, &resolved.run_request.values, &setup, Some(seed));
        if let Some(program) = program {
            written = written.naming(program, folder);
        }
        if would_overwrite(folder, &file, &written, &json) {
            continue;
        }
        write(folder, &file, &written, &json)
            .map_err(|error| Problem::new(format!("{}: cannot be written: {error}", file.display())))?;
        if program.is_some()
            && let Ok(saved) = Experiment::read(&stem, written.text, Some(file.clone()))
        {
            own_projects::remember(&saved);
        }
        return Ok(file);
    }
    let message =
        format!("{} already has {NAME_SUFFIX_MAX} counterexamples of {name} with seed {seed}", folder.display());
    Err(Problem::new(message).next("delete those that are no longer needed"))
}

/// Returns the start of a saved failure's header comment: how the run ends, and why.
fn explanatory_comment(name: &str, seed: u64, run: &Run<'_>) -> String {
    let explanation = run.explanation.join("\n");
    // The violation of a scenario already has its explanation.
    let explanation = if run.ends.contains(explanation.trim()) { "" } else { &explanation };
    let mut comment = format!("{name} with seed {seed} {}\n{explanation}", run.ends);
    if comment.len() > COMMENT_BYTES_MAX {
        comment.replace_range(comment.floor_char_boundary(COMMENT_BYTES_MAX).., "…");
    }
    comment
}

/// Whether [`write()`] would replace a file that has other contents, and that the user may have edited.
fn would_overwrite(folder: &Path, file: &Path, written: &Written, json: &str) -> bool {
    if let Some((name, text)) = &written.matrix
        && has_other_contents(&folder.join(name), text)
    {
        return true;
    }
    has_other_contents(file, &written.text) || has_other_contents(&file.with_extension("json"), json)
}

fn has_other_contents(file: &Path, text: &str) -> bool {
    file.exists() && !std::fs::read_to_string(file).is_ok_and(|old| old == text)
}

/// Removes the files of a failure that [`save`] has written.
pub(super) fn remove(file: &Path) {
    for extension in ["star", "json"] {
        _ = std::fs::remove_file(file.with_extension(extension));
    }
}

/// Writes the files of a failure. The experiment file comes last, so that it never exists without the others.
fn write(folder: &Path, file: &Path, written: &Written, json: &str) -> std::io::Result<()> {
    std::fs::create_dir_all(folder)?;
    if let Some((name, text)) = &written.matrix {
        rumormill_fs::replace(&folder.join(name), text)?;
    }
    rumormill_fs::replace(&file.with_extension("json"), json)?;
    rumormill_fs::replace(file, &written.text)
}
