//! Runs other programs, forwards their output and measures their CPU time.

use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::failures::{self, Failure};

/// The profile in which tests are built; see Cargo.toml.
pub const PROFILE: &str = "suite";

/// A shell script that runs a command with stderr merged into stdout, then writes its CPU time to stderr. Each command
/// is timed separately, because xtask's total CPU time for child processes cannot tell concurrent steps apart.
const TIMED: &str = r#""$@" 2>&1; status=$?; times >&2; exit $status"#;

/// The same, but the command keeps its stderr.
const TIMED_APART: &str = r#""$@"; status=$?; times >&2; exit $status"#;

/// How many characters of a command are shown. One that names each of its tests would fill many screens.
const DISPLAY_MAX: usize = 240;

/// The root of the checkout.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap_or(Path::new("."))
}

/// Cargo's target directory.
pub fn target() -> PathBuf {
    root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// Returns a command for the same `cargo` that launched xtask.
pub fn cargo() -> Command {
    Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

/// Returns an `npm` command that runs in `ui/`.
pub fn npm() -> Command {
    let mut npm = Command::new("npm");
    npm.current_dir(root().join("ui"));
    npm
}

/// Finds a program on `PATH`.
pub fn find(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|folder| folder.join(program)).find(|file| file.is_file())
}

/// Runs the programs of one step.
#[derive(Default)]
pub struct Runner {
    /// The buffered output of a background step, which must not interleave with other output. `None` prints directly.
    pub buffer: Option<String>,
    /// Total user and system CPU time of the programs run so far, including their reaped descendants.
    pub cpu: Duration,
    /// The failures extracted from the programs' output.
    pub failures: Vec<Failure>,
}

impl Runner {
    /// Prints or buffers one line.
    pub fn print(&mut self, line: &str) {
        match &mut self.buffer {
            Some(buffer) => buffer.extend([line, "\n"]),
            // A closed pipe must not abort the step and leave its programs running.
            None => _ = writeln!(std::io::stdout(), "{line}"),
        }
    }

    /// Runs a program to completion and returns an error if it fails.
    pub fn run(&mut self, command: &mut Command) -> Result<()> {
        ensure!(self.read(command, |_| {})?, "`{}` failed", display(command));
        Ok(())
    }

    /// Runs a program without printing anything, and returns its standard output.
    pub fn output(&mut self, command: &mut Command) -> Result<String> {
        let ended =
            timed(TIMED_APART, command).output().with_context(|| format!("cannot start `{}`", display(command)))?;
        let [output, errors] = [&ended.stdout, &ended.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        ensure!(ended.status.success(), "`{}` failed:\n{errors}{output}", display(command));
        self.cpu += cpu_time(errors.lines().last().unwrap_or_default());
        Ok(output.into())
    }

    /// Runs a program to completion and calls `on_line` with each line of its output. Returns whether it succeeded.
    pub fn read(&mut self, command: &mut Command, mut on_line: impl FnMut(&str)) -> Result<bool> {
        self.print(&format!("$ {}", display(command)));
        let mut child =
            timed(TIMED, command).spawn().with_context(|| format!("cannot start `{}`", display(command)))?;
        let output = BufReader::new(child.stdout.take().context("the output is not piped")?);
        let mut text = String::new();
        for bytes in output.split(b'\n').map_while(Result::ok) {
            let line = String::from_utf8_lossy(&bytes);
            self.print(&line);
            on_line(&line);
            text.extend([&line, "\n"]);
        }
        let ended = child.wait_with_output()?;
        self.cpu += cpu_time(&String::from_utf8_lossy(&ended.stderr));
        if !ended.status.success() {
            self.failures.extend(failures::find(&display(command), &text));
        }
        Ok(ended.status.success())
    }
}

/// Wraps a command in a script such as [`TIMED`].
fn timed(script: &str, command: &Command) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", script, "sh"]).arg(command.get_program()).args(command.get_args());
    shell.current_dir(command.get_current_dir().unwrap_or(root()));
    // Cargo sets these variables for xtask. Passing them on would rebuild the `ring` crate and all its dependents.
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("CARGO_PKG_") || name == "CARGO_MANIFEST_DIR" {
            shell.env_remove(name);
        }
    }
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => shell.env(name, value),
            None => shell.env_remove(name),
        };
    }
    shell.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    shell
}

/// Adds up the output of the shell's `times`, which consists of words such as `1m2.5s`.
fn cpu_time(times: &str) -> Duration {
    let parse = |word: &str| {
        let (minutes, seconds) = word.strip_suffix('s')?.split_once('m')?;
        let seconds = 60.0 * minutes.parse::<f64>().ok()? + seconds.replace(',', ".").parse::<f64>().ok()?;
        Duration::try_from_secs_f64(seconds).ok()
    };
    times.split_whitespace().filter_map(parse).sum()
}

fn display(command: &Command) -> String {
    let program = Path::new(command.get_program()).file_name().unwrap_or_default();
    let words: Vec<_> = std::iter::once(program).chain(command.get_args()).map(|word| word.to_string_lossy()).collect();
    let line = words.join(" ");
    match line.char_indices().nth(DISPLAY_MAX) {
        Some((end, _)) => format!("{} …", &line[..end]),
        None => line,
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::Duration;

    use super::{Failure, Runner, cpu_time, display};

    #[test]
    fn cpu_time_sums_user_and_system_times() {
        assert_eq!(cpu_time("0m0.000000s 0m0.250000s\n2m1.500s 0m3,25s\n"), Duration::from_secs(125));
    }

    #[test]
    fn the_runner_forwards_output_environment_and_exit_status() {
        let mut runner = Runner { buffer: Some(String::new()), ..Runner::default() };
        let mut command = Command::new("sh");
        command.args(["-c", "echo \"$WORDS\"; echo error >&2; exit 3"]).env("WORDS", "two  words");
        let mut lines = Vec::new();
        assert_eq!(runner.read(&mut command, |line| lines.push(line.to_owned())).ok(), Some(false));
        assert_eq!(lines, ["two  words", "error"]);
        assert!(runner.buffer.is_some_and(|buffer| buffer.ends_with("two  words\nerror\n")));
        assert_eq!(runner.failures, [Failure::from_text(&format!("{}\ntwo  words\nerror", display(&command)))]);
    }
}
