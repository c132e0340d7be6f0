//! `rumormill verify`: says whether saved failures are fixed.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::anyhow;
use rumormill_run::{RunRequest, Verified};
use rumormill_search::verification::{CONFIDENCE, Goal, Status};
use serde_json::json;

use super::args::{Choice, JsonArgs, positive_duration, threads};
use super::bar::Bar;
use super::exit::INCONCLUSIVE;
use super::heartbeat::Heartbeat;
use super::interrupt::Interrupt;
use super::run::chosen;
use super::search_report::{next, shell_word};
use super::{CommandResult, Context, Exit, Failure, Run, output};

/// Say whether a saved failure is fixed, by running it with many other timings
#[derive(clap::Parser)]
#[command(mut_arg("experiment", |argument| {
    argument.value_name("FAILURE").help("A saved failure (.star or .json), or a folder of them")
}))]
#[command(after_help = "\
One passing run proves little, since any change shifts the timing. A saved failure knows how often
it fails with other timings. This runs enough of those, and a new search, on today's code, with
today's experiment, Compose file and variables.
The exit code is 0 when all are fixed, 1 when one still fails, and 3 when it cannot tell.

Examples:
  rumormill verify failures/redis-seed-3.star
  rumormill verify failures --time-budget 10m
  rumormill verify failures/raft-seed-5.star --bug none")]
pub(crate) struct VerifyArgs {
    #[command(flatten)]
    choice: Choice,
    /// Further failures or folders
    #[arg(value_name = "MORE")]
    more: Vec<String>,
    /// Stop after this much wall time, and state the confidence so far
    #[arg(long, value_name = "DURATION", value_parser = positive_duration, default_value = "5m")]
    time_budget: Duration,
    /// The confidence that counts as fixed, from 0.5 to 0.999
    #[arg(long, value_name = "SHARE", value_parser = confidence, default_value_t = CONFIDENCE)]
    confidence: f64,
    /// Save a new run that fails in this folder
    #[arg(long, value_name = "DIR")]
    failures: Option<PathBuf>,
    #[command(flatten)]
    json: JsonArgs,
}

fn confidence(text: &str) -> Result<f64, &'static str> {
    match text.parse() {
        Ok(share) if (0.5..=0.999).contains(&share) => Ok(share),
        _ => Err("write a number from 0.5 to 0.999, such as 0.99"),
    }
}

/// Returns the saved failures in the folder `path`, or `path` itself if it is not a folder.
fn failures_at(path: &str) -> Result<Vec<String>, Failure> {
    let Ok(entries) = std::fs::read_dir(path) else { return Ok(vec![path.into()]) };
    let mut files = Vec::new();
    for entry in entries.flatten() {
        let file = entry.path();
        if stands_for_failure(&file) {
            files.push(file.to_string_lossy().into_owned());
        }
    }
    if files.is_empty() {
        return Err(Failure::input(anyhow!(
            "{path} has no saved failure; `rumormill explore` writes them to failures/"
        )));
    }
    files.sort();
    Ok(files)
}

/// Whether `file` is the one to verify. A failure is saved as `.star` and `.json`, and the `.star` file is preferred.
fn stands_for_failure(file: &Path) -> bool {
    match file.extension().and_then(|extension| extension.to_str()) {
        Some("star") => true,
        Some("json") => !file.with_extension("star").exists(),
        _ => false,
    }
}

impl VerifyArgs {
    /// Returns the files of all failures that the command line names.
    fn files(&self) -> Result<Vec<String>, Failure> {
        let mut files = failures_at(self.choice.experiment())?;
        for path in &self.more {
            files.extend(failures_at(path)?);
        }
        Ok(files)
    }

    /// Verifies one saved failure within `budget`, and shows a progress bar meanwhile.
    fn verify(
        &self,
        file: &str,
        context: &Context,
        budget: Duration,
        interrupt: &Interrupt,
    ) -> Result<Verified, Failure> {
        let workbench = context.workbench()?.open(file)?;
        let run_request =
            RunRequest { experiment: file.into(), threads: threads(self.choice.threads), ..chosen(&self.choice)? };
        let bar = Bar::new();
        let began = Instant::now();
        let is_over = |passes: u32, needed: u32| {
            bar.set(passes.into(), needed.into(), || format!("{passes} of {needed} runs with other timing"));
            interrupt.is_asked() || began.elapsed() >= budget
        };
        let goal = Goal { confidence: self.confidence, is_over: &is_over };
        let verified = workbench.verify(run_request, &goal, self.failures.as_deref());
        bar.clear();
        Ok(verified?)
    }
}

/// Prints the verdict on one failure. The only failure of a command also gets its explanation.
fn print(file: &str, verified: &Verified, is_only_file: bool) {
    let verification = &verified.verification;
    output::line(&format!("{}: {}", shell_word(file), output::strong(&verified.text)));
    if verification.is_short_of_time && verification.status == Status::CannotTell {
        output::line("Raise --time-budget for more.");
    }
    if is_only_file {
        output::lines(&verified.screen);
    } else if let Some(headline) = verified.screen.first() {
        output::line(headline);
    }

    if let Some(saved) = &verified.neighbour {
        next::print(&[next::watch(saved)]);
    } else if is_only_file && !verified.screen.is_empty() {
        let is_other_run = verification.runs > 0 || verification.has_new_faults;
        if is_other_run {
            output::line("\nTo save that run, add --failures DIR.");
        } else {
            next::print(&[next::watch(Path::new(file))]);
        }
    }
}

impl Run for VerifyArgs {
    fn run(self, context: &Context) -> CommandResult {
        let files = self.files()?;
        let interrupt = Interrupt::listen();
        let began = Instant::now();
        let _heartbeat = Heartbeat::start();

        let mut statuses = Vec::new();
        let mut documents = Vec::new();
        let mut has_bad_file = false;
        for (done, file) in files.iter().enumerate() {
            if interrupt.is_asked() {
                break;
            }
            let time_left = self.time_budget.saturating_sub(began.elapsed());
            let budget = time_left / (files.len() - done) as u32;
            let mut document = match self.verify(file, context, budget, &interrupt) {
                Ok(verified) => {
                    statuses.push(verified.verification.status);
                    if !self.json.json {
                        print(file, &verified, files.len() == 1);
                    }
                    json!(verified)
                }
                // One bad file does not hide the verdicts on the others.
                Err(Failure::Input(error) | Failure::Run(error)) if files.len() > 1 => {
                    output::error(&error);
                    has_bad_file = true;
                    json!({ "error": format!("{error:#}") })
                }
                Err(failure) => return Err(failure),
            };
            document["file"] = json!(file);
            documents.push(document);
        }

        if self.json.json {
            output::json(&json!({ "failures": documents }));
        }
        if interrupt.is_asked() {
            return Ok(Exit::Interrupted);
        }
        Ok(exit_status(&statuses, has_bad_file))
    }
}

/// Returns the exit status of the worst result: a failure, then a file that could not be verified, then no verdict.
fn exit_status(statuses: &[Status], has_bad_file: bool) -> Exit {
    if statuses.iter().any(|status| !matches!(status, Status::Fixed | Status::CannotTell)) {
        Exit::Failed
    } else if has_bad_file {
        Exit::Code(2)
    } else if statuses.contains(&Status::CannotTell) {
        INCONCLUSIVE
    } else {
        Exit::Success
    }
}
