//! `rumormill logs`: the output of a run's hosts, merged with its faults.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use rumormill_core::escape;
use rumormill_experiment::{Gallery, Problem};
use rumormill_trace::{Line, LineKind, Logs, State};
use serde_json::json;

use crate::{CommandResult, Context, Exit, Failure, JsonArgs, Run, output};

/// Print the output of a run's hosts, merged with its faults
#[derive(clap::Parser)]
#[command(after_help = "\
Times are virtual. Control characters are escaped. A saved failure is run again for its output.
The output of launched programs has no times, and is printed peer by peer.

Examples:
  rumormill logs latest
  rumormill logs failures/redis-seed-1.star redis")]
pub(crate) struct LogsArgs {
    /// A run's name or folder, latest, or a saved failure (.json or .star)
    run: String,
    /// Print only the output of the host with this name or number
    host: Option<String>,
    #[command(flatten)]
    json: JsonArgs,
}

/// The file with the output of a launched peer. Its lines have no times.
struct OutputFile {
    peer: u32,
    path: PathBuf,
}

impl OutputFile {
    /// Returns a run's files that are not empty. A link is skipped, because the run may come from someone else.
    fn all(run: &Path, peers: u32) -> Vec<Self> {
        let folder = run.join("output");
        if !folder.is_dir() {
            return Vec::new();
        }
        let mut files = Vec::new();
        for peer in 1..=peers {
            let path = folder.join(format!("peer-{peer}.log"));
            if path.symlink_metadata().is_ok_and(|metadata| metadata.is_file() && metadata.len() > 0) {
                files.push(Self { peer, path });
            }
        }
        files
    }

    fn print(&self, host: &str) -> std::io::Result<()> {
        for line in BufReader::new(File::open(&self.path)?).split(b'\n') {
            let row = format!("{host} | {}", String::from_utf8_lossy(&line?).trim_end_matches('\r'));
            output::line(&escape::terminal(&row).to_string());
        }
        Ok(())
    }
}

/// The output of all peers of a run.
struct RunOutput {
    logs: Logs,
    /// The number of peers.
    peers: u32,
    files: Vec<OutputFile>,
}

impl Run for LogsArgs {
    fn run(self, context: &Context) -> CommandResult {
        let RunOutput { mut logs, peers, mut files } = self.read(context)?;
        logs.notes.extend(logs.unready.values().map(|lack| format!("not ready at the end: {lack}")));
        if let Some(host) = &self.host {
            let peer = find_host(host, &logs, peers)?;
            logs.lines.retain(|line| !matches!(line.kind, LineKind::Output | LineKind::Health) || line.peer == peer);
            files.retain(|file| file.peer == peer);
        }
        for line in &mut logs.lines {
            match line.kind {
                LineKind::Fault => line.text = logs.names.in_fault(&line.text),
                LineKind::Violation => line.text = logs.names.in_violation(&line.text),
                _ => {}
            }
        }
        if self.json.json {
            for OutputFile { peer, path } in &files {
                logs.notes.push(format!("the output of {} is in {}", logs.names.of(*peer), path.display()));
            }
            print_json(&logs);
        } else {
            print_text(&logs, &files).map_err(Failure::Run)?;
        }
        for note in &logs.notes {
            output::warning(&escape::terminal(note).to_string());
        }
        Ok(Exit::Success)
    }
}

impl LogsArgs {
    /// Reads the output from a recording, or simulates a saved failure for it.
    fn read(&self, context: &Context) -> Result<RunOutput, Failure> {
        let is_latest = self.run == "latest";
        let run = match context.folders.open(&self.run) {
            Err(_) if Gallery::is_file_name(&self.run) => return self.simulate(context),
            Err(failure) if is_latest => {
                output::note("explore records no run; pass the failure that it has saved, as in failures/NAME.star");
                return Err(failure);
            }
            recorded => recorded?,
        };
        let mut logs = Logs::of(&run, None);
        let file = run.file();
        if is_latest {
            output::note(&format!("the latest recorded run is {}", file.name));
        }
        if file.state != State::Ended {
            logs.notes.push(format!("the last lines may be missing: the run is {}", file.state));
        }
        Ok(RunOutput { logs, peers: file.peers, files: OutputFile::all(run.folder(), file.peers) })
    }

    /// Runs an experiment file. If that ends with an error, the output up to it is kept.
    fn simulate(&self, context: &Context) -> Result<RunOutput, Failure> {
        let workbench = context.workbench()?.open(&self.run)?;
        let file = workbench.describe_run_of(&self.run)?;
        let mut logs = Logs::default();
        match workbench.events(&file, &mut |event| logs.add(event), &|| false) {
            Err(problem) if logs.lines.is_empty() => return Err(problem.into()),
            Err(problem) => logs.notes.push(problem.to_string()),
            Ok(()) => {}
        }
        Ok(RunOutput { logs, peers: file.peers, files: Vec::new() })
    }
}

/// Returns the number of the peer that `host` names or numbers.
fn find_host(host: &str, logs: &Logs, peers: u32) -> Result<u32, Problem> {
    if let Some((peer, _)) = logs.names.iter().find(|(_, name)| *name == host) {
        return Ok(peer as u32);
    }
    if let Ok(peer) = host.parse()
        && (1..=peers).contains(&peer)
    {
        return Ok(peer);
    }
    let names: Vec<&str> = logs.names.iter().map(|(_, name)| name).collect();
    let advice = if names.is_empty() {
        format!("its peers are numbered 1 to {peers}")
    } else {
        format!("its hosts are {}", names.join(", "))
    };
    Err(Problem::new(format!("the run has no host {host:?}")).next(advice))
}

fn print_json(logs: &Logs) {
    let lines = logs.lines.iter().map(|line| {
        json!({
            "event": line.event.0.to_string(),
            "t": line.time.as_secs_f64(),
            "peer": line.peer,
            "host": logs.names.get(line.peer),
            "kind": line.kind,
            "text": line.text,
        })
    });
    output::json(&json!({ "lines": lines.collect::<Vec<_>>(), "notes": logs.notes }));
}

/// Returns the label of a line: the name of the host that printed it, or the kind of event that it reports.
fn origin(line: &Line, logs: &Logs) -> String {
    match line.kind {
        LineKind::Output => logs.names.of(line.peer),
        LineKind::Violation => "violated".into(),
        LineKind::Health => "health".into(),
        _ => "fault".into(),
    }
}

fn print_text(logs: &Logs, files: &[OutputFile]) -> anyhow::Result<()> {
    let width = logs.lines.iter().map(|line| origin(line, logs).chars().count()).max().unwrap_or(0);
    for line in &logs.lines {
        let is_output = line.kind == LineKind::Output;
        let separator = if is_output { '|' } else { '!' };
        let origin = origin(line, logs);
        for text in line.text.lines() {
            let row = format!("{:>10.6} s  {origin:width$} {separator} {text}", line.time.as_secs_f64());
            // Control characters are escaped for a pipe too, since that may lead to a terminal.
            let row = escape::terminal(&row).to_string();
            output::line(&if is_output { row } else { output::strong(&row) });
        }
    }
    for file in files {
        file.print(&logs.names.of(file.peer)).with_context(|| format!("cannot read {}", file.path.display()))?;
    }
    if files.is_empty() && logs.lines.iter().all(|line| line.kind != LineKind::Output) {
        output::note("there is no output");
    }
    Ok(())
}
