//! A child process owned by a single test.

use std::io::{BufRead as _, BufReader, Read};
use std::ops::{Deref, DerefMut};
use std::process::{Child, Command, ExitStatus};
use std::sync::Mutex;
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::Duration;

use serde_json::Value;

use super::eventually;
use super::processes::signal;

/// How long to wait for a line of output or for a graceful exit, allowing for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A child process that ends when this value is dropped.
pub struct Running {
    child: Child,
    /// Lines of standard output. Capture starts at the first read. The mutex lets threads share a `Running`.
    lines: Mutex<Option<Receiver<String>>>,
    is_graceful: bool,
}

impl Running {
    /// Starts a process that is killed on drop.
    #[track_caller]
    pub fn spawn(command: &mut Command) -> Self {
        let child = command.spawn().unwrap_or_else(|error| panic!("is it installed? {command:?}: {error}"));
        Self { child, lines: Mutex::default(), is_graceful: false }
    }

    /// Sends SIGINT on drop, so that the process can stop its children and remove its temporary files.
    pub fn graceful(mut self) -> Self {
        self.is_graceful = true;
        self
    }

    /// Copies standard error to the test's output.
    pub fn logged(mut self) -> Self {
        forward(self.child.stderr.take().unwrap());
        self
    }

    /// Returns an iterator over the remaining lines of standard output. It ends at EOF or after a timeout.
    pub fn lines(&mut self) -> impl Iterator<Item = String> {
        let lines = self.lines.get_mut().unwrap().get_or_insert_with(|| forward(self.child.stdout.take().unwrap()));
        std::iter::from_fn(move || lines.recv_timeout(TIMEOUT).ok())
    }

    /// Parses the next line of standard output.
    #[track_caller]
    pub fn json_line(&mut self) -> Value {
        serde_json::from_str(&self.lines().next().expect("the process prints a line")).unwrap()
    }

    #[track_caller]
    pub fn exits_within(&mut self, limit: Duration) -> ExitStatus {
        eventually(limit, || self.child.try_wait().unwrap()).expect("the process exits")
    }

    /// Sends SIGINT, and waits for the process to exit.
    #[track_caller]
    pub fn interrupt(&mut self, limit: Duration) -> ExitStatus {
        signal(self.child.id(), "INT");
        self.exits_within(limit)
    }

    /// Sends SIGKILL unless the process has exited, and waits for it.
    pub fn kill(&mut self) {
        _ = (self.child.kill(), self.child.wait());
    }
}

impl Deref for Running {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.child
    }
}

impl DerefMut for Running {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.child
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if self.is_graceful && matches!(self.child.try_wait(), Ok(None)) {
            _ = Command::new("kill").args(["-INT", &self.child.id().to_string()]).status();
            eventually(TIMEOUT, || self.child.try_wait().ok().flatten());
        }
        self.kill();
    }
}

/// Copies each line of a pipe to the test's output, and to the returned channel while that is open.
fn forward(pipe: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, lines) = mpsc::channel();
    thread::spawn(move || {
        for line in BufReader::new(pipe).lines().map_while(Result::ok) {
            println!("child: {line}");
            _ = sender.send(line);
        }
    });
    lines
}
