//! `rumormill verify`: says whether saved failures are fixed.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::anyhow;
use rumormill_run::{Order, Verified};
use rumormill_sim::verification::{CONFIDENCE, Goal, Status};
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
#[command(mut_arg("experiment", |it| it.value_name("FAILURE").help("A saved failure (.star or .json), or a folder of them")))]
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

fn confidence(text: &str) -> Result<f64, String> {
    let share = text.parse().ok().filter(|share| (0.5..=0.999).contains(share));
    share.ok_or_else(|| "write a number from 0.5 to 0.999, such as 0.99".into())
}

/// Returns a file, or the saved failures in a folder. Of the two files of a failure, it takes the experiment.
fn failures_at(path: &str) -> Result<Vec<String>, Failure> {
    let Ok(entries) = std::fs::read_dir(path) else { return Ok(vec![path.into()]) };
    let is_failure = |file: &PathBuf| match file.extension().and_then(|ending| ending.to_str()) {
        Some("json") => !file.with_extension("star").exists(),
        ending => ending == Some("star"),
    };
    let files = entries.flatten().map(|entry| entry.path()).filter(is_failure);
    let mut files = Vec::from_iter(files.map(|file| file.to_string_lossy().into_owned()));
    files.sort();
    if files.is_empty() {
        return Err(Failure::input(anyhow!(
            "{path} has no saved failure; `rumormill explore` writes them to failures/"
        )));
    }
    Ok(files)
}

impl VerifyArgs {
    fn verify(
        &self,
        file: &str,
        context: &Context,
        budget: Duration,
        interrupt: &Interrupt,
    ) -> Result<Verified, Failure> {
        let workbench = context.workbench()?.open(file)?;
        let order = Order { experiment: file.into(), threads: threads(self.choice.threads), ..chosen(&self.choice)? };
        let (bar, began) = (Bar::new(), Instant::now());
        let is_over = |passes: u32, needed: u32| {
            bar.set(passes.into(), needed.into(), || format!("{passes} of {needed} runs with other timing"));
            interrupt.is_asked() || began.elapsed() >= budget
        };
        let goal = Goal { confidence: self.confidence, is_over: &is_over };
        let verified = workbench.verify(order, &goal, self.failures.as_deref());
        bar.clear();
        Ok(verified?)
    }
}

fn print(file: &str, verified: &Verified, is_alone: bool) {
    let verification = &verified.verification;
    output::line(&format!("{}: {}", shell_word(file), output::strong(&verified.text)));
    if verification.is_short_of_time && verification.status == Status::CannotTell {
        output::line("Raise --time-budget for more.");
    }
    let screen = verified.screen.iter().take(if is_alone { usize::MAX } else { 1 });
    screen.for_each(|line| output::line(line));
    match &verified.neighbour {
        Some(saved) => next::print(&[next::watch(saved)]),
        None if verified.screen.is_empty() || !is_alone => {}
        None if verification.runs > 0 || verification.has_new_faults => {
            output::line("\nTo save that run, add --failures DIR.")
        }
        None => next::print(&[next::watch(Path::new(file))]),
    }
}

impl Run for VerifyArgs {
    fn run(self, context: &Context) -> CommandResult {
        let named = [self.choice.experiment()].into_iter().chain(self.more.iter().map(String::as_str));
        let files = named.map(failures_at).collect::<Result<Vec<_>, _>>()?.concat();
        let (interrupt, began, _heartbeat) = (Interrupt::listen(), Instant::now(), Heartbeat::start());
        let (mut statuses, mut documents, mut errors) = (Vec::new(), Vec::new(), 0);
        for (done, file) in files.iter().enumerate().take_while(|_| !interrupt.is_asked()) {
            let share = self.time_budget.saturating_sub(began.elapsed()) / (files.len() - done) as u32;
            let mut document = match self.verify(file, context, share, &interrupt) {
                Ok(verified) => {
                    statuses.push(verified.verification.status);
                    (!self.json.json).then(|| print(file, &verified, files.len() == 1));
                    json!(verified)
                }
                // One bad file does not hide the verdicts on the others.
                Err(Failure::Input(error) | Failure::Run(error)) if files.len() > 1 => {
                    output::error(&error);
                    errors += 1;
                    json!({ "error": format!("{error:#}") })
                }
                Err(failure) => return Err(failure),
            };
            document["file"] = json!(file);
            documents.push(document);
        }
        self.json.json.then(|| output::json(&json!({ "failures": documents })));
        Ok(match statuses.iter().find(|status| !matches!(status, Status::Fixed | Status::CannotTell)) {
            _ if interrupt.is_asked() => Exit::Interrupted,
            Some(_) => Exit::Failed,
            None if errors > 0 => Exit::Code(2),
            None if statuses.contains(&Status::CannotTell) => INCONCLUSIVE,
            None => Exit::Success,
        })
    }
}
