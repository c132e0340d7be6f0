//! `rumormill show`, `replay` and `export`: the commands that read a recorded run.

use std::io::Write;

use comfy_table::Cell;
use rumormill_core::Outcome;
use rumormill_run::Workbench;
use rumormill_trace::{Run, Summary};
use serde_json::json;

use super::args::{ExportArgs, Folders, ReplayArgs, ShowArgs};
use super::bar::Bar;
use super::interrupt::Interrupt;
use super::{CommandResult, Exit, Failure, output, run};

/// Summarizes a recorded run, or lists all runs if none is named.
pub(crate) fn show(args: &ShowArgs, folders: &Folders) -> CommandResult {
    let Some(name) = &args.run else { return list(args, folders) };
    let recorded = open(name, folders)?;
    let summary = Summary::of(&recorded);
    let file = recorded.file();
    if args.json.json {
        output::json(&json!({ "run": file, "folder": recorded.folder(), "summary": summary }));
        return Ok(Exit::Success);
    }
    match file.outcome {
        Some(outcome) => run::summary(file, outcome, Some(recorded.folder())),
        None => output::line(&format!("{}  {}", output::strong(&file.title), file.state)),
    }
    messages(&summary);
    targets(&summary);
    moments(&summary);
    recorded.damage().iter().for_each(|damage| output::note(&format!("{}: {}", damage.file, damage.why)));
    summary.notes.iter().for_each(|note| output::note(note));
    Ok(Exit::Success)
}

/// Lists the recorded runs, newest first.
fn list(args: &ShowArgs, folders: &Folders) -> CommandResult {
    let runs = rumormill_trace::list(&folders.runs);
    if args.json.json {
        let runs = runs.iter().map(|one| match &one.run {
            Ok(file) => json!({ "name": one.name, "outcome": file.outcome, "state": file.state, "seed": file.seed,
                "experiment": file.experiment, "mode": file.mode, "peers": file.peers, "started": file.started }),
            Err(why) => json!({ "name": one.name, "error": why }),
        });
        output::json(&json!({ "runs": runs.collect::<Vec<_>>() }));
        return Ok(Exit::Success);
    }
    if runs.is_empty() {
        output::line(&format!("there is no run in {}", folders.runs.display()));
    }
    let mut table = output::table(&["run", "as", "peers", "outcome"], &[2]);
    for listed in &runs {
        if let Ok(file) = &listed.run {
            let ended = file.outcome.map_or_else(|| file.state.to_string(), |outcome| outcome.to_string());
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

fn messages(summary: &Summary) {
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

fn targets(summary: &Summary) {
    if summary.targets.is_empty() {
        return;
    }
    output::line("");
    let mut table = output::table(&["target", "met by", "first", "last", "sum", "of"], &[1, 2, 3, 4, 5]);
    for (name, target) in &summary.targets {
        let at = |moment: Option<f64>| moment.map_or_else(|| "-".into(), output::seconds);
        let met = format!("{} of {}", output::count(target.met), output::count(target.peers));
        let [value, goal] = [target.value, target.goal].map(output::count);
        table.add_row([name.clone(), met, at(target.first_met_s), at(target.last_met_s), value, goal].map(Cell::new));
    }
    output::print(&table);
}

/// Prints the faults and the slowest peers.
fn moments(summary: &Summary) {
    const SHOWN: usize = 20;
    if !summary.faults.is_empty() {
        output::line("");
        for fault in summary.faults.iter().take(SHOWN) {
            let who = if fault.peer == 0 { String::new() } else { format!("peer {} ", fault.peer) };
            let what = if fault.name.is_empty() { fault.kind.name() } else { &fault.name };
            output::line(&format!("{:>9}  {who}{what} {}", output::seconds(fault.at_s), output::quiet(&fault.text)));
        }
        if summary.faults.len() > SHOWN {
            output::line(&output::quiet(&format!("and {} more", summary.faults.len() - SHOWN)));
        }
    }
    let waiting: Vec<String> = summary
        .slowest
        .iter()
        .map(|slow| match slow.done_s {
            Some(done) => format!("{} at {}", slow.peer, output::seconds(done)),
            None => format!("{} never", slow.peer),
        })
        .collect();
    if !waiting.is_empty() {
        output::line(&output::quiet(&format!("\nslowest peers: {}", waiting.join(", "))));
    }
}

pub(crate) fn replay(args: &ReplayArgs, workbench: &Workbench, folders: &Folders) -> CommandResult {
    let recorded = open(&args.run, folders)?;
    let file = recorded.file();
    let (interrupt, bar) = (Interrupt::listen(), Bar::new());
    let (all, threads) = ((file.virtual_seconds * 1e3) as u64, args.threads.unwrap_or(file.threads).max(1));
    let mut progress = |now: std::time::Duration| {
        bar.set(now.as_millis() as u64, all, || format!("{} simulated", output::seconds(now.as_secs_f64())));
    };
    let replayed = workbench.replay(file, threads, &mut progress, interrupt.flag());
    bar.clear();
    let Some(replayed) = replayed? else { return Ok(Exit::Interrupted) };
    if args.json.json {
        output::json(&replayed);
    } else if replayed.same {
        output::line(&format!(
            "{} replay: {}, digest {}",
            output::strong("identical"),
            output::outcome(replayed.replayed_outcome),
            replayed.replayed
        ));
    } else {
        let then = replayed.recorded_outcome.map_or("unknown", Outcome::name);
        output::line(&output::strong("the replay differs"));
        output::line(&format!("recorded  {}  {then}", replayed.recorded));
        output::line(&format!("replayed  {}  {}", replayed.replayed, replayed.replayed_outcome));
        if !replayed.same_version {
            let build = &file.build;
            let commit = build.commit.as_deref().map(|commit| format!(" ({commit})")).unwrap_or_default();
            output::line(&format!("it was recorded by another build: version {}{commit}", build.version));
        }
    }
    Ok(if replayed.same { Exit::Success } else { Exit::Failed })
}

pub(crate) fn export(args: &ExportArgs, folders: &Folders) -> CommandResult {
    let recorded = open(&args.run, folders)?;
    let exported = match &args.output {
        None => rumormill_trace::export(&recorded, args.format, &mut std::io::stdout().lock()),
        Some(path) => write_file(path, |out| rumormill_trace::export(&recorded, args.format, out)),
    };
    match exported {
        Ok(exported) => {
            exported.notes.iter().for_each(|note| output::note(note));
            Ok(Exit::Success)
        }
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe && args.output.is_none() => Ok(Exit::Success),
        Err(error) => {
            let place =
                args.output.as_ref().map_or_else(|| "standard output".into(), |path| path.display().to_string());
            Err(Failure::run(anyhow::Error::new(error).context(format!("cannot write {place}"))))
        }
    }
}

/// Replaces a file atomically.
pub(crate) fn write_file<T>(
    path: &std::path::Path,
    write: impl FnOnce(&mut dyn Write) -> std::io::Result<T>,
) -> std::io::Result<T> {
    rumormill_fs::replace_with(path, rumormill_fs::Access::Default, |file| write(file))
}

/// Replaces a file with this text, atomically.
pub fn write_text(path: &std::path::Path, text: &str) -> Result<(), Failure> {
    write_file(path, |out| out.write_all(text.as_bytes()))
        .map_err(|error| Failure::run(anyhow::Error::new(error).context(format!("cannot write {}", path.display()))))
}

fn open(name: &str, folders: &Folders) -> Result<Run, Failure> {
    Run::open(name, &folders.runs).map_err(Failure::input)
}
