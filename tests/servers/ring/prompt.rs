//! Drives the interactive prompt of `rumormill ring`; the process is terminated on drop.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, ExitStatus, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use crate::support::{eventually, rumormill};

/// The timeout after which a command is considered hung.
const LIMIT: Duration = Duration::from_secs(120);

pub struct Prompt {
    child: Child,
    keys: Option<ChildStdin>,
    said: mpsc::Receiver<String>,
}

impl Prompt {
    pub fn open(folder: &Path) -> Self {
        let mut child = rumormill(folder).arg("ring").stdin(Stdio::piped()).stderr(Stdio::inherit()).spawn().unwrap();
        let (keys, out) = (child.stdin.take(), child.stdout.take().unwrap());
        let (sender, said) = mpsc::channel();
        thread::spawn(move || {
            for line in BufReader::new(out).lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    break;
                }
            }
        });
        Self { child, keys, said }
    }

    /// Types a command. Returns its output, and the final line that reports its duration.
    #[track_caller]
    pub fn say(&mut self, command: &str) -> (String, String) {
        writeln!(self.keys.as_mut().unwrap(), "{command}").unwrap();
        let mut lines = Vec::new();
        loop {
            let Ok(line) = self.said.recv_timeout(LIMIT) else { panic!("no end of {command:?}: {lines:?}") };
            if is_time(&line) {
                return (lines.join("\n"), line);
            }
            lines.push(line);
        }
    }

    /// Closes the input, and waits for the process to exit.
    #[track_caller]
    pub fn leave(mut self) -> ExitStatus {
        drop(self.keys.take());
        eventually(LIMIT, || self.child.try_wait().unwrap()).expect("it ends")
    }
}

impl Drop for Prompt {
    fn drop(&mut self) {
        // Its nodes exit with it.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Whether the line ends with a duration such as `12.3 ms`.
fn is_time(line: &str) -> bool {
    let last = line.rsplit(", ").next().unwrap_or_default();
    let time = last.rsplit_once(' ').filter(|(_, unit)| ["s", "ms", "µs"].contains(unit));
    time.is_some_and(|(number, _)| number.parse::<f64>().is_ok())
}
