//! The command that starts a program, and the handling of its output.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use rumormill_core::facts::quotation::OF_CHILD;
use rustix::event::{PollFd, PollFlags, poll};

/// Limits on the program output that is quoted in an error.
pub(crate) const TAIL_BYTES: usize = 8 << 10;
const TAIL_LINES: usize = 32;

/// A program, its arguments, and where it runs.
#[derive(Clone, Debug, Default)]
pub struct Invocation {
    /// The program, then its arguments. A program without a `/` is looked up in `PATH`.
    pub command: Vec<String>,
    /// The working directory.
    pub folder: PathBuf,
    /// Additional environment variables.
    pub environment: Vec<(String, String)>,
}

impl Invocation {
    /// The file name of a prebuilt executable in `folder`. It replaces `cargo run`, so cluster hosts need not compile.
    pub const PREBUILT: &str = ".rumormill-prebuilt";

    /// Whether the command is `cargo run`.
    #[must_use]
    pub fn is_cargo_run(&self) -> bool {
        matches!(&self.command[..], [cargo, run, ..] if Path::new(cargo).ends_with("cargo") && run == "run")
    }

    /// Builds the executable that `cargo run` would run, and returns its path.
    ///
    /// # Errors
    /// When the build fails.
    pub fn build(&self) -> io::Result<PathBuf> {
        if self.is_prebuilt() {
            return Ok(self.folder.join(Self::PREBUILT));
        }
        let mut printing = self.clone();
        // Override Cargo's runner, so that it prints the executable's path and arguments instead of running it.
        let runner = r"--config=target.'cfg(all())'.runner=['printf', '%s\n']";
        printing.command.insert(self.command.len().min(2), runner.into());
        let failed = |why: String| io::Error::other(format!("cannot build {}: {why}", self.folder.display()));
        let output = printing.to_command().stdin(Stdio::null()).stderr(Stdio::inherit()).output();
        let output = output.map_err(|error| failed(error.to_string()))?;
        let printed = String::from_utf8_lossy(&output.stdout);
        let path = printed.lines().next().map(|path| self.folder.join(path));
        path.filter(|path| output.status.success() && path.is_file())
            .ok_or_else(|| failed("cargo named no executable; see its output above".into()))
    }

    fn is_prebuilt(&self) -> bool {
        self.is_cargo_run() && self.folder.join(Self::PREBUILT).is_file()
    }

    pub(crate) fn program(&self) -> &str {
        self.command.first().map_or("", String::as_str)
    }

    pub(crate) fn to_command(&self) -> Command {
        let program = self.program();
        let (program, skipped) = if self.is_prebuilt() {
            (self.folder.join(Self::PREBUILT), self.command.iter().take_while(|word| *word != "--").count() + 1)
        } else {
            (if program.contains('/') { self.folder.join(program) } else { program.into() }, 1)
        };
        let mut command = Command::new(program);
        command.args(self.command.iter().skip(skipped)).current_dir(&self.folder);
        // Disable buffering, so that a killed Python program does not lose its last output.
        command.env("PYTHONUNBUFFERED", "1").envs(self.environment.iter().cloned());
        command
    }
}

/// Opens a file to which a program appends its output.
pub(crate) fn log_file(path: &Path) -> Result<File, String> {
    let file = path.parent().map_or(Ok(()), std::fs::create_dir_all);
    let file = file.and_then(|()| File::options().create(true).append(true).open(path));
    file.map_err(|error| format!("cannot write {}: {error}", path.display()))
}

/// Like [`tail`], but reads the output from a file.
pub(crate) fn tail_of(path: &Path) -> String {
    let mut bytes = Vec::new();
    if let Ok(mut file) = File::open(path) {
        _ = file.seek(SeekFrom::End(-(TAIL_BYTES as i64)));
        _ = file.take(TAIL_BYTES as u64).read_to_end(&mut bytes);
    }
    tail(&bytes)
}

/// Formats the last lines of a program's output as the end of an error message.
pub(crate) fn tail(output: &[u8]) -> String {
    let output = String::from_utf8_lossy(output);
    let lines: Vec<&str> = output.trim_end().lines().collect();
    let shown: String =
        lines[lines.len().saturating_sub(TAIL_LINES)..].iter().flat_map(|line| ["\n    ", line]).collect();
    if shown.is_empty() { String::new() } else { format!("{OF_CHILD}{shown}") }
}

/// Polls the descriptors for up to `timeout`, and returns whether each is ready.
pub(crate) fn ready<'a>(files: impl Iterator<Item = (BorrowedFd<'a>, PollFlags)>, timeout: Duration) -> Vec<bool> {
    let mut files: Vec<PollFd<'_>> = files.map(|(file, flags)| PollFd::from_borrowed_fd(file, flags)).collect();
    // If a signal interrupts the poll, no descriptor is reported as ready.
    _ = poll(&mut files, timeout.try_into().ok().as_ref());
    files.iter().map(|file| !file.revents().is_empty()).collect()
}
