//! `rumormill export`: writes a run in the format of another tool.

use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;

use rumormill_experiment::Gallery;
use rumormill_fs::{Access, replace_with};

use super::run_saved;
use crate::interrupt::Interrupt;
use crate::{CommandResult, Context, Exit, Failure, Run, output};

/// Export a recorded run for other tools
#[derive(clap::Parser)]
#[command(after_help = "\
Examples:
  rumormill export 2026-11-20T03-31-07Z-flood-42 --format perfetto --output trace.json
  rumormill export 2026-11-20T03-31-07Z-flood-42 --format dot | dot -Tsvg > flood.svg
  rumormill export failures/postgres-seed-1.star --format pcap | tshark -r - -Y pgsql")]
pub(crate) struct ExportArgs {
    /// The run's name, or a path to its folder; for pcap also a saved failure
    run: String,
    /// The format: perfetto, shiviz, graphml, dot, csv, mermaid or pcap
    #[arg(long, value_parser = format)]
    format: Format,
    /// Write to this file instead of standard output
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
}

#[derive(Clone, Copy)]
enum Format {
    /// A format that is written from the recording alone.
    Trace(rumormill_trace::Format),
    /// A packet capture, for which the run is simulated again.
    Pcap,
}

#[derive(Debug, thiserror::Error)]
#[error("{0}: unknown format; choose {names} or pcap", names = trace_format_names())]
struct UnknownFormat(String);

fn trace_format_names() -> String {
    rumormill_trace::Format::ALL.map(rumormill_trace::Format::name).join(", ")
}

fn format(name: &str) -> Result<Format, UnknownFormat> {
    if name == "pcap" {
        return Ok(Format::Pcap);
    }
    name.parse().map(Format::Trace).map_err(|_| UnknownFormat(name.into()))
}

impl Run for ExportArgs {
    fn run(self, context: &Context) -> CommandResult {
        if let Format::Trace(format) = self.format {
            let recorded = context.folders.open(&self.run)?;
            return self.write(|out| Ok(rumormill_trace::export(&recorded, format, out)?.notes));
        }
        if self.output.is_none() && io::stdout().is_terminal() {
            return Err(Failure::input(anyhow::anyhow!(
                "a capture is binary; pass --output FILE, or pipe it to tshark -r -"
            )));
        }
        let capture = match context.folders.open(&self.run) {
            Err(_) if Gallery::is_file_name(&self.run) => {
                // Half a run is of no use here, so Ctrl-C may end the process.
                let (ended, workbench) = run_saved(&self.run, 1, context, &Interrupt::default())?;
                workbench.capture(&ended.file)?
            }
            Err(failure) => return Err(failure),
            Ok(run) => context.workbench_for(run.file())?.capture(run.file())?,
        };
        self.write(|out| capture.write(out))
    }
}

impl ExportArgs {
    /// Gives `export` its destination, and prints the notes that it returns.
    fn write(&self, export: impl FnOnce(&mut dyn Write) -> io::Result<Vec<String>>) -> CommandResult {
        let exported = match &self.output {
            None => export(&mut io::stdout().lock()),
            Some(path) => replace_with(path, Access::Default, |out| export(out)),
        };
        match exported {
            Ok(notes) => {
                output::notes(notes);
                Ok(Exit::Success)
            }
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe && self.output.is_none() => Ok(Exit::Success),
            Err(error) => {
                let place = match &self.output {
                    Some(path) => path.display().to_string(),
                    None => "standard output".into(),
                };
                Err(Failure::run(anyhow::Error::new(error).context(format!("cannot write {place}"))))
            }
        }
    }
}
