//! `rumormill debug`: looks inside a host at one moment of a run, which is simulated again for that.

mod state;

use std::io::{ErrorKind, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::anyhow;
use rumormill_core::plan::words::span;
use rumormill_core::{Instant, Outcome, escape};
use rumormill_experiment::{Gallery, Problem};
use rumormill_programs::inquiry::{Answer, Core, Inquiry, Question};
use rumormill_run::{Workbench, settings_of};
use rumormill_trace::RunFile;

use crate::{CommandResult, Context, Exit, Failure, Run, output};

/// Look inside a host at one moment: its processes, files or system calls, or gdb
#[derive(clap::Parser)]
#[command(group = clap::ArgGroup::new("question"), after_help = "\
The run is simulated again, so nothing here changes it.

Examples:
  rumormill debug failures/db-seed-3.star db              its processes, sockets and files at the end
  rumormill debug latest db --at 1.2s --files out         out/seen and out/durable
  rumormill debug latest db --from 1s --at 1.2s --strace
  rumormill debug latest db --at 1.2s -- ls -l data       a command on the host
  rumormill debug latest db --gdb                         the process that crashed
  rumormill debug latest db --gdb -- -batch -ex bt        with arguments for gdb")]
pub(crate) struct DebugArgs {
    /// A saved failure or another experiment file, a recorded run, or `latest`
    run: String,
    /// The host's name
    host: String,
    /// The moment in virtual time, such as 1.25s [default: the end of the run]
    #[arg(long, value_name = "TIME", value_parser = moment)]
    at: Option<Instant>,
    /// Open a core file of one of its processes in gdb
    #[arg(long, group = "question")]
    gdb: bool,
    /// The process for --gdb [default: the one that has failed, or else the server]
    #[arg(long, requires = "gdb")]
    pid: Option<u32>,
    /// Write its files to DIR/seen, and what is sure to survive a power cut to DIR/durable
    #[arg(long, value_name = "DIR", group = "question", conflicts_with = "command")]
    files: Option<PathBuf>,
    /// Print its system calls until the moment
    #[arg(long, group = "question", conflicts_with = "command")]
    strace: bool,
    /// The time from which --strace prints [default: the start of the run]
    #[arg(long, value_name = "TIME", value_parser = moment, requires = "strace")]
    from: Option<Instant>,
    /// Print its processes, sockets and files as one JSON document
    #[arg(long, group = "question", conflicts_with = "command")]
    json: bool,
    /// A command to run on the host, or the arguments for --gdb
    #[arg(last = true)]
    command: Vec<String>,
}

/// Parses a time with a unit, or the fractional seconds that logs and explanations show.
fn moment(text: &str) -> Result<Instant, &'static str> {
    const ADVICE: &str = "write a time such as 1.25s or 800ms";
    let time = if let Ok(seconds) = text.trim_end_matches('s').trim().parse()
        && let Ok(time) = Duration::try_from_secs_f64(seconds)
    {
        time
    } else {
        humantime::parse_duration(text).map_err(|_| ADVICE)?
    };
    let nanos = i64::try_from(time.as_nanos()).map_err(|_| ADVICE)?;
    Ok(Instant::from_nanos(nanos.unsigned_abs()))
}

/// Prints the output of a command that runs on the host. A terminal gets escaped text, and a file or a pipe the bytes.
fn pass_on(is_error: bool, bytes: &[u8]) {
    let is_terminal = if is_error { std::io::stderr().is_terminal() } else { std::io::stdout().is_terminal() };
    let bytes = if is_terminal { &escape_lines(bytes).into_bytes() } else { bytes };
    if is_error {
        _ = std::io::stderr().write_all(bytes);
    } else {
        output::raw(bytes);
    }
}

/// Decodes `bytes` as text, and escapes all control characters except line breaks.
fn escape_lines(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    text.split('\n').map(|line| escape::terminal(line).to_string()).collect::<Vec<_>>().join("\n")
}

/// Fails if gdb cannot be started, which is better known before the run is simulated.
fn require_gdb() -> Result<(), Problem> {
    match Command::new("gdb").arg("--version").output() {
        Ok(_) => Ok(()),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            Err(Problem::new("gdb is not on PATH").next("install it, as with `apt install gdb`"))
        }
        Err(error) => Err(Problem::new(format!("gdb cannot be started: {error}"))),
    }
}

/// Creates a folder, or checks that the existing one is empty.
fn create_empty(folder: &Path) -> Result<(), Problem> {
    let mut entries = std::fs::create_dir_all(folder)
        .and_then(|()| folder.read_dir())
        .map_err(|error| Problem::new(format!("{} cannot be created: {error}", folder.display())))?;
    if entries.next().is_some() {
        return Err(Problem::new(format!("{} is not empty", folder.display())).next("name a new folder"));
    }
    Ok(())
}

/// Returns the description of a run, and the workbench that knows its programs.
fn open(context: &Context, name: &str) -> Result<(Workbench, RunFile), Failure> {
    match context.folders.open(name) {
        Err(_) if Gallery::is_file_name(name) => {
            let workbench = context.workbench()?.open(name)?;
            let file = workbench.describe_run_of(name)?;
            Ok((workbench, file))
        }
        Err(failure) => Err(failure),
        Ok(run) => Ok((context.workbench_for(run.file())?, run.file().clone())),
    }
}

impl DebugArgs {
    /// Returns what the options ask of the host. `scratch` is the folder for a core file.
    fn question(&self, scratch: &Path) -> Result<Question, Problem> {
        if let Some(folder) = &self.files {
            create_empty(folder)?;
            return Ok(Question::Files(folder.clone()));
        }
        if self.gdb {
            require_gdb()?;
            return Ok(Question::Core { pid: self.pid, folder: scratch.into() });
        }
        if self.at.is_some() && self.from > self.at {
            return Err(Problem::new("--from is later than --at"));
        }
        Ok(if self.strace {
            Question::Calls { from: self.from.unwrap_or(Instant::ZERO), print: output::line }
        } else if self.command.is_empty() {
            Question::State
        } else {
            Question::Command(self.command.clone(), pass_on)
        })
    }

    /// Warns if the simulation was refused, differs from the recording, or has ended before `--at`.
    fn warn(&self, file: &RunFile, Answer { report, time, .. }: &Answer) {
        let Some(report) = report else { return };
        if let Some(refusal) = report.refusal() {
            output::warning(refusal);
        }
        let is_whole = file.outcome != Some(Outcome::Stopped);
        if is_whole && file.digest.as_ref().is_some_and(|recorded| *recorded != report.digest.to_string()) {
            output::warning("this run differs from the recorded one; have its programs or their variables changed?");
        }
        if self.at > Some(*time) {
            output::note(&format!("the run ends at {}, which is shown instead", span(time.since(Instant::ZERO))));
        }
    }

    fn open_gdb(&self, host: &str, core: &Core) -> CommandResult {
        output::note(&format!("process {} of {host}, as a core file", core.pid));
        crate::interrupt::leave_ctrl_c_to_child();
        let mut gdb = Command::new("gdb");
        if let Some(sysroot) = &core.sysroot {
            for setting in ["sysroot", "solib-search-path"] {
                gdb.args(["-iex", &format!("set {setting} {}", sysroot.display())]);
            }
        }
        let status = gdb.arg("-q").args(&self.command).args([&core.executable, &core.file]).status();
        Ok(if status.map_err(Failure::run)?.success() { Exit::Success } else { Exit::Failed })
    }
}

impl Run for DebugArgs {
    fn run(self, context: &Context) -> CommandResult {
        let (workbench, file) = open(context, &self.run)?;
        let scratch = crate::temp_dir::folder("debug").map_err(Failure::run)?;
        let inquiry = Inquiry { host: self.host.clone(), at: self.at, question: self.question(scratch.path())? };
        let answer = workbench.protocol_of_run(&file)?.inquire(settings_of(&file, 1), &file.checks, inquiry);
        let answer = answer.map_err(|why| Failure::input(anyhow!(why)))?;
        self.warn(&file, &answer);
        if let Some(core) = &answer.core {
            return self.open_gdb(&answer.host, core);
        }
        if let Some(code) = answer.exit_code {
            return Ok(Exit::Code(code as u8));
        }
        if let Some(folder) = &self.files {
            let [seen, durable] = ["seen", "durable"].map(|name| folder.join(name).display().to_string());
            output::line(&format!("wrote {seen} and {durable}; without an image, the host's folder is host/ in each"));
        } else if self.json {
            output::json(&answer.state);
        } else if !self.strace {
            state::print(&answer);
        }
        Ok(Exit::Success)
    }
}
