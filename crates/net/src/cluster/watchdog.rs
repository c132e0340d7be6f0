//! Runs a clean-up command when this process ends, even if it is killed.

use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

/// A process that runs a command when this value is dropped or this process dies, unless it was disarmed.
#[derive(Debug)]
pub struct Watchdog(Child);

impl Watchdog {
    /// Arms it with a program and its arguments.
    ///
    /// # Errors
    /// When the shell cannot be started.
    pub fn new(command: &[&str]) -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", "trap '' HUP INT TERM; read _ || \"$@\"", "watchdog"]).args(command).process_group(0);
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().map(Self)
    }

    /// Ends it without running the command.
    pub fn disarm(mut self) {
        let _ = self.0.stdin.take().map(|mut stdin| stdin.write_all(b"\n"));
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // Waiting closes its standard input.
        let _ = self.0.wait();
    }
}
