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
        let files = (1..=peers).map(|peer| Self { peer, path: folder.join(format!("peer-{peer}.log")) });
        files.filter(|file| file.path.symlink_metadata().is_ok_and(|it| it.is_file() && it.len() > 0)).collect()
    }

    fn print(&self, host: &str) -> std::io::Result<()> {
        for line in BufReader::new(File::open(&self.path)?).split(b'\n') {
            let row = format!("{host} | {}", String::from_utf8_lossy(&line?).trim_end_matches('\r'));
            output::line(&escape::terminal(&row).to_string());
        }
        Ok(())
    }
}

impl Run for LogsArgs {
    fn run(self, context: &Context) -> CommandResult {
        let (mut logs, peers, mut files) = self.read(context)?;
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
        logs.notes.iter().for_each(|note| output::warning(&escape::terminal(note).to_string()));
        Ok(Exit::Success)
    }
}

impl LogsArgs {
    /// Returns the logs of all peers, how many peers there are, and their output files.
    fn read(&self, context: &Context) -> Result<(Logs, u32, Vec<OutputFile>), Failure> {
        let is_latest = self.run == "latest";
        let run = match context.folders.open(&self.run) {
            Err(_) if Gallery::is_file_name(&self.run) => return self.simulate(context),
            Err(failure) if is_latest => {
                output::note("explore records no run; pass the failure that it has saved, as in failures/NAME.star");
                return Err(failure);
            }
            recorded => recorded?,
        };
        let (mut logs, file) = (Logs::of(&run, None), run.file());
        if is_latest {
            output::note(&format!("the latest recorded run is {}", file.name));
        }
        if file.state != State::Ended {
            logs.notes.push(format!("the last lines may be missing: the run is {}", file.state));
        }
        Ok((logs, file.peers, OutputFile::all(run.folder(), file.peers)))
    }

    /// Runs an experiment file. If that ends with an error, the output up to it is kept.
    fn simulate(&self, context: &Context) -> Result<(Logs, u32, Vec<OutputFile>), Failure> {
        let workbench = context.workbench()?.open(&self.run)?;
        let file = workbench.describe_run_of(&self.run)?;
        let mut logs = Logs::default();
        match workbench.events(&file, &mut |event| logs.add(event), &|| false) {
            Err(problem) if logs.lines.is_empty() => return Err(problem.into()),
            Err(problem) => logs.notes.push(problem.to_string()),
            Ok(()) => {}
        }
        Ok((logs, file.peers, Vec::new()))
    }
}

fn find_host(host: &str, logs: &Logs, peers: u32) -> Result<u32, Problem> {
    let named = logs.names.iter().find(|(_, name)| *name == host).map(|(peer, _)| peer as u32);
    let numbered = host.parse().ok().filter(|peer| (1..=peers).contains(peer));
    named.or(numbered).ok_or_else(|| {
        let names: Vec<&str> = logs.names.iter().map(|(_, name)| name).collect();
        Problem::new(format!("the run has no host {host:?}")).next(if names.is_empty() {
            format!("its peers are numbered 1 to {peers}")
        } else {
            format!("its hosts are {}", names.join(", "))
        })
    })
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

fn print_text(logs: &Logs, files: &[OutputFile]) -> anyhow::Result<()> {
    let origin = |line: &Line| match line.kind {
        LineKind::Output => logs.names.of(line.peer),
        LineKind::Violation => "violated".into(),
        LineKind::Health => "health".into(),
        _ => "fault".into(),
    };
    let width = logs.lines.iter().map(|line| origin(line).chars().count()).max().unwrap_or(0);
    for line in &logs.lines {
        let is_output = line.kind == LineKind::Output;
        let separator = if is_output { '|' } else { '!' };
        for text in line.text.lines() {
            let row = format!("{:>10.6} s  {:width$} {separator} {text}", line.time.as_secs_f64(), origin(line));
            // A pipe may lead to a terminal, too.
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
