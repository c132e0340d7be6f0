//! Drives the interactive prompt of `rumormill ring`; the process is terminated on drop.

use std::io::Write;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use crate::support::hosts::Hosts;
use crate::support::{Running, rumormill};

const LIMIT: Duration = Duration::from_secs(120);

/// The process that runs the interactive prompt. The ring nodes that it started exit with it.
pub struct Prompt(Running);

impl Prompt {
    pub fn open(folder: &Path) -> Self {
        Self(Running::spawn(rumormill(folder).arg("ring").stdin(Stdio::piped())).logged())
    }

    /// Opens a prompt on the first of these hosts.
    pub fn on(hosts: &Hosts) -> Self {
        Self(Running::spawn(hosts.shell(1, "exec rumormill ring").stdin(Stdio::piped())).logged())
    }

    /// Types a command. Returns its output, and the final line that reports its duration.
    #[track_caller]
    pub fn send_line(&mut self, command: &str) -> (String, String) {
        writeln!(self.0.stdin.as_mut().unwrap(), "{command}").unwrap();
        let mut lines = Vec::new();
        loop {
            let Some(line) = self.0.lines().next() else { panic!("no end of {command:?}: {lines:?}") };
            if is_time(&line) {
                return (lines.join("\n"), line);
            }
            lines.push(line);
        }
    }

    /// Sends Ctrl-C's signal, and waits for the process to exit.
    pub fn interrupt(mut self) -> ExitStatus {
        self.0.interrupt(LIMIT)
    }

    /// Closes the input, and waits for the process to exit.
    #[track_caller]
    pub fn leave(mut self) -> ExitStatus {
        drop(self.0.stdin.take());
        self.0.exits_within(LIMIT)
    }
}

/// Whether the line ends with a duration such as `12.3 ms`.
fn is_time(line: &str) -> bool {
    let last = line.rsplit(", ").next().unwrap_or_default();
    let time = last.rsplit_once(' ').filter(|(_, unit)| ["s", "ms", "µs"].contains(unit));
    time.is_some_and(|(number, _)| number.parse::<f64>().is_ok())
}
