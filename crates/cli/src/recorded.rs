//! `rumormill show`, `replay`, `logs` and `export`: the commands that read a recorded run.

mod events;
mod export;
mod logs;

use comfy_table::Cell;
use rumormill_core::Outcome;
use rumormill_core::explanation::Names;
use rumormill_experiment::Gallery;
use rumormill_run::{Replayed, RunRequest, Workbench};
use rumormill_trace::{Listed, Logs, RunFile, Summary};
use serde_json::json;

use super::bar::Bar;
use super::interrupt::Interrupt;
use super::run_report::{Ended, print_summary, print_violations};
use super::{CommandResult, Context, Exit, Failure, Folders, JsonArgs, Run, output, run};
pub(crate) use export::ExportArgs;
pub(crate) use logs::LogsArgs;

/// The maximum number of faults that `show` lists.
const FAULTS_LISTED_MAX: usize = 20;

/// Summarize a recorded run, or list all recorded runs
#[derive(clap::Parser)]
#[command(after_help = "\
Examples:
  rumormill show
  rumormill show 2026-11-20T03-31-07Z-flood-42")]
pub(crate) struct ShowArgs {
    /// The run's name, or a path to its folder
    run: Option<String>,
    #[command(flatten)]
    json: JsonArgs,
}

impl Run for ShowArgs {
    fn run(self, context: &Context) -> CommandResult {
        let Some(name) = &self.run else { return list(&self, &context.folders) };
        let recorded = context.folders.open(name)?;
        let summary = Summary::of(&recorded);
        let file = recorded.file();
        if self.json.json {
            output::json(&json!({ "run": file, "folder": recorded.folder(), "summary": summary }));
            return Ok(Exit::Success);
        }
        match file.outcome {
            Some(outcome) => print_summary(file, outcome, Some(recorded.folder()), None, None),
            None => output::line(&format!(
                "{}  {}",
                output::strong(&rumormill_core::escape::terminal(&file.title).to_string()),
                file.state
            )),
        }
        print_messages(&summary);
        print_targets(&summary);
        print_faults(&summary, &Logs::host_names(&recorded));
        print_slowest_peers(&summary);
        if let Some(explanation) = recorded.explanation() {
            run::print_explanation(&explanation, file, true);
        }
        for damage in recorded.damage() {
            output::note(&format!("{}: {}", damage.file, damage.why));
        }
        output::notes(&summary.notes);
        Ok(Exit::Success)
    }
}

/// Lists the recorded runs, newest first.
fn list(args: &ShowArgs, folders: &Folders) -> CommandResult {
    let runs = rumormill_trace::list(&folders.runs);
    if args.json.json {
        output::json(&json!({ "runs": runs.iter().map(listed_as_json).collect::<Vec<_>>() }));
        return Ok(Exit::Success);
    }
    if runs.is_empty() {
        output::line(&format!("there is no run in {}", folders.runs.display()));
    }
    let mut table = output::table(&["run", "as", "peers", "outcome"], &[2]);
    for listed in &runs {
        if let Ok(file) = &listed.run {
            let ended = match file.outcome {
                Some(outcome) => outcome.to_string(),
                None => file.state.to_string(),
            };
            table.add_row(
                [listed.name.clone(), file.mode.to_string(), output::count(file.peers.into()), ended].map(Cell::new),
            );
        }
    }
    if runs.iter().any(|listed| listed.run.is_ok()) {
        output::print(&table);
    }
    for listed in &runs {
        if let Err(why) = &listed.run {
            output::note(&format!("{}: {why}", listed.name));
        }
    }
    Ok(Exit::Success)
}

fn listed_as_json(listed: &Listed) -> serde_json::Value {
    match &listed.run {
        Ok(file) => json!({
            "name": listed.name,
            "outcome": file.outcome,
            "state": file.state,
            "seed": file.seed,
            "experiment": file.experiment,
            "mode": file.mode,
            "peers": file.peers,
            "started": file.started,
        }),
        Err(why) => json!({ "name": listed.name, "error": why }),
    }
}

fn print_messages(summary: &Summary) {
    if summary.messages.is_empty() {
        return;
    }
    output::line("");
    let mut table = output::table(&["message", "sent", "delivered", "dropped", "size"], &[1, 2, 3, 4]);
    for (name, count) in &summary.messages {
        let [sent, delivered, dropped] = [count.sent, count.delivered, count.dropped].map(output::count);
        table.add_row([name.clone(), sent, delivered, dropped, output::bytes(count.bytes)].map(Cell::new));
    }
    output::print(&table);
    let lost = summary.lost.iter().map(|(why, count)| format!("{} {why}", output::count(*count))).collect::<Vec<_>>();
    if !lost.is_empty() {
        output::line(&output::quiet(&format!("dropped: {}", lost.join(", "))));
    }
}

fn print_targets(summary: &Summary) {
    if summary.targets.is_empty() {
        return;
    }
    output::line("");
    let mut table = output::table(&["target", "met by", "first", "last", "sum", "of"], &[1, 2, 3, 4, 5]);
    for (name, target) in &summary.targets {
        table.add_row([
            name.clone(),
            format!("{} of {}", output::count(target.met), output::count(target.peers)),
            output::or_dash(target.first_met_s, output::seconds),
            output::or_dash(target.last_met_s, output::seconds),
            output::count(target.value),
            output::count(target.goal),
        ]);
    }
    output::print(&table);
}

fn print_faults(summary: &Summary, names: &Names) {
    if summary.faults.is_empty() {
        return;
    }
    output::line("");
    for fault in summary.faults.iter().take(FAULTS_LISTED_MAX) {
        let who = if fault.peer == 0 { String::new() } else { names.of(fault.peer) + " " };
        let text = names.in_fault(&fault.text);
        let what = if fault.name.is_empty() { fault.kind.name() } else { &fault.name };
        output::line(&format!("{:>9}  {who}{what} {}", output::seconds(fault.at_s), output::quiet(&text)));
    }
    if summary.faults.len() > FAULTS_LISTED_MAX {
        output::line(&output::quiet(&format!("and {} more", summary.faults.len() - FAULTS_LISTED_MAX)));
    }
}

fn print_slowest_peers(summary: &Summary) {
    let mut peers = Vec::new();
    for slow in &summary.slowest {
        peers.push(match slow.done_s {
            Some(done) => format!("{} at {}", slow.peer, output::seconds(done)),
            None => format!("{} never", slow.peer),
        });
    }
    if !peers.is_empty() {
        output::line(&output::quiet(&format!("\nslowest peers: {}", peers.join(", "))));
    }
}

/// Replay a saved failure or a recorded simulation, and explain it
#[derive(clap::Parser)]
#[command(after_help = "\
For a saved failure, the exit code is 1 while it still fails, and 0 if it passes; `rumormill verify` tests a fix.
For a recorded run, it is 0 when the replay is identical, and 1 when it differs.

Examples:
  rumormill replay failures/gossip-seed-7.json --events
  rumormill replay report.html
  rumormill replay 2026-11-20T03-31-07Z-flood-42")]
pub(crate) struct ReplayArgs {
    /// A saved failure (.json or .star), or a run's name, folder or report.html
    run: String,
    /// List every event, with whole messages
    #[arg(long, conflicts_with = "json")]
    events: bool,
    /// Simulator threads; the result is the same for any number
    #[arg(long, value_name = "N")]
    threads: Option<u32>,
    #[command(flatten)]
    json: JsonArgs,
}

impl ReplayArgs {
    /// Runs a saved failure, and explains it if it still fails.
    fn replay_file(&self, context: &Context) -> CommandResult {
        let interrupt = Interrupt::listen();
        let (ended, workbench) = run_saved(&self.run, self.threads.unwrap_or(1), context, &interrupt)?;
        if self.events {
            events::print(&ended.file, &workbench, &interrupt)?;
        }
        let exit = ended.print(self.json, &interrupt);
        if matches!(exit, Exit::Failed) && !self.json.json {
            let explanation = workbench.explain(&ended.file, &|| interrupt.is_asked()).map_err(Failure::run)?;
            if let Some(explanation) = explanation {
                run::print_explanation(&explanation, &ended.file, true);
            }
        }
        Ok(exit)
    }
}

impl Run for ReplayArgs {
    fn run(self, context: &Context) -> CommandResult {
        let recorded = match context.folders.open(&self.run) {
            Err(_) if Gallery::is_file_name(&self.run) => return self.replay_file(context),
            recorded => recorded?,
        };
        let workbench = context.workbench_for(recorded.file())?;
        let file = recorded.file();
        let interrupt = Interrupt::listen();
        let threads = self.threads.unwrap_or(file.threads).max(1);
        let Some(replayed) = replay(file, threads, &workbench, &interrupt)? else { return Ok(Exit::Interrupted) };
        if self.events {
            events::print(file, &workbench, &interrupt)?;
        }
        if self.json.json {
            output::json(&replayed);
        } else if replayed.same {
            print_identical(&recorded, &replayed, &workbench, &interrupt);
        } else {
            print_different(&recorded, &replayed, &workbench, &interrupt)?;
        }
        Ok(if replayed.same { Exit::Success } else { Exit::Failed })
    }
}

/// Simulates a recorded run again, with a progress bar. Returns `None` if the user interrupts it.
fn replay(
    file: &RunFile,
    threads: u32,
    workbench: &Workbench,
    interrupt: &Interrupt,
) -> Result<Option<Replayed>, Failure> {
    let bar = Bar::new();
    let total_ms = (file.virtual_seconds * 1e3) as u64;
    let mut progress = |now: std::time::Duration| {
        bar.set(now.as_millis() as u64, total_ms, || format!("{} simulated", output::seconds(now.as_secs_f64())));
    };
    rumormill_programs::lock_step::allow_breakpoints();
    let replayed = workbench.replay(file, threads, &mut progress, interrupt.flag());
    bar.clear();
    Ok(replayed?)
}

/// Reports a replay that matches its recording, and explains the run's failure if it has one.
fn print_identical(recorded: &rumormill_trace::Run, replayed: &Replayed, workbench: &Workbench, interrupt: &Interrupt) {
    let file = recorded.file();
    let outcome = output::outcome(replayed.replayed_outcome);
    output::line(&format!("{} replay: {outcome}, digest {}", output::strong("identical"), replayed.replayed));
    print_violations(&file.violations, &Logs::host_names(recorded));
    if let Some(explanation) = recorded.explanation().or_else(|| run::explain_if_small(file, workbench, interrupt)) {
        run::print_explanation(&explanation, file, true);
    }
}

/// Reports where a replay departs from its recording, and what may be the cause.
fn print_different(
    recorded: &rumormill_trace::Run,
    replayed: &Replayed,
    workbench: &Workbench,
    interrupt: &Interrupt,
) -> Result<(), Failure> {
    let file = recorded.file();
    let recorded_outcome = replayed.recorded_outcome.map_or("unknown", Outcome::name);
    output::line(&output::strong("the replay differs"));
    output::line(&format!("recorded  {}  {recorded_outcome}", replayed.recorded));
    output::line(&format!("replayed  {}  {}", replayed.replayed, replayed.replayed_outcome));
    if let Ok(Some(program)) = workbench.program_of_run(file) {
        output::line(&format!("the replay has run {} from {}", program.name, program.folder.display()));
    }
    events::print_first_difference(recorded, workbench, interrupt)?;
    if !replayed.same_version {
        let commit = file.build.commit.as_deref().map(|commit| format!(" ({commit})")).unwrap_or_default();
        output::line(&format!("it was recorded by another build: version {}{commit}", file.build.version));
    }
    Ok(())
}

/// Runs a saved failure with its own seed.
fn run_saved(
    file: &str,
    threads: u32,
    context: &Context,
    interrupt: &Interrupt,
) -> Result<(Ended, Workbench), Failure> {
    let workbench = context.workbench()?.open(file)?;
    let mut run_request = RunRequest { threads, ..RunRequest::new(file) };
    run_request.seed = workbench.gallery.find(file)?.seed().unwrap_or(run_request.seed);
    let resolved = workbench.resolve(run_request)?;
    Ok((run::execute(resolved, &workbench, interrupt)?, workbench))
}
