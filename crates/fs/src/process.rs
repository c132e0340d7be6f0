//! Child processes that do not outlive this process, however it ends.
//!
//! A [`Watchdog`] can guard any program. Our own programs can call [`tie_to_parent`], which needs no extra process.

use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

pub use rustix::process::Signal;
use rustix::process::{Pid, getppid, kill_process, kill_process_group};

/// How long a [graceful](Process::spawn_graceful) process has between SIGTERM and SIGKILL.
pub const GRACE_PERIOD: Duration = Duration::from_secs(3);

/// A process that runs a command when this value is dropped or this process dies, unless it was disarmed.
///
/// The watchdog is a shell in its own process group that waits for EOF on standard input.
#[derive(Debug)]
pub struct Watchdog(Child);

impl Watchdog {
    /// Starts a watchdog for `command`: a program and its arguments.
    ///
    /// # Errors
    /// When the shell cannot be started.
    pub fn new(command: &[&str]) -> io::Result<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", "trap '' HUP INT TERM; read _ || \"$@\"", "watchdog"]).args(command).process_group(0);
        let shell = shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        shell.map(Self).map_err(|error| io::Error::new(error.kind(), format!("cannot start /bin/sh: {error}")))
    }

    /// Stops the watchdog without running its command.
    pub fn disarm(mut self) {
        _ = self.0.stdin.take().map(|mut stdin| stdin.write_all(b"\n"));
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // `wait` closes the shell's standard input, which triggers the command unless it was disarmed.
        _ = self.0.wait();
    }
}

/// A child process that ends when this value is dropped or this process dies.
#[derive(Debug)]
pub struct Process {
    /// The child handle, which provides the pid and pipes.
    pub child: Child,
    /// The watchdog that kills the child's process group. It leads the group, so the group ID cannot be reused until
    /// the watchdog is reaped.
    leader: Option<Watchdog>,
    /// The watchdog that sends SIGTERM. It is disarmed when the child is reaped, because the pid may then be reused.
    terminator: Option<Watchdog>,
}

impl Process {
    /// Starts a program in a new process group, shielded from Ctrl-C. On drop, the whole group receives SIGKILL.
    ///
    /// # Errors
    /// When it cannot be started. The message names the program and a remedy.
    pub fn spawn(mut command: Command) -> io::Result<Self> {
        let leader = Watchdog::new(&["kill", "-KILL", "0"])?;
        let child = command.process_group(Pid::from_child(&leader.0).as_raw_pid()).spawn().map_err(|error| {
            let advice = match error.kind() {
                io::ErrorKind::NotFound => "install it or its interpreter, or correct its path",
                io::ErrorKind::PermissionDenied => "make it executable with chmod +x, outside of a noexec mount",
                _ => "a script needs a first line such as #!/usr/bin/env python3",
            };
            io::Error::new(error.kind(), format!("cannot start {}: {error}; {advice}", command.get_program().display()))
        })?;
        Ok(Self { child, leader: Some(leader), terminator: None })
    }

    /// Starts a program in the process group that `command` selects. On drop, it receives SIGTERM so it can clean up.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn spawn_graceful(mut command: Command) -> io::Result<Self> {
        let mut process = Self { child: command.spawn()?, leader: None, terminator: None };
        process.terminator = Some(Watchdog::new(&["kill", &process.child.id().to_string()])?);
        Ok(process)
    }

    /// Starts a program that calls [`tie_to_parent`], in a new process group and without a watchdog.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn spawn_tied(mut command: Command) -> io::Result<Self> {
        Ok(Self { child: command.process_group(0).spawn()?, leader: None, terminator: None })
    }

    /// Whether the program is still running.
    pub fn is_running(&mut self) -> bool {
        let is_running = matches!(self.child.try_wait(), Ok(None));
        if let Some(terminator) = self.terminator.take_if(|_| !is_running) {
            terminator.disarm();
        }
        is_running
    }

    /// The program's status, if it has exited.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        if self.is_running() { None } else { self.child.try_wait().ok().flatten() }
    }

    /// Waits up to `timeout` for the program to exit.
    pub fn wait(&mut self, timeout: Duration) -> Option<ExitStatus> {
        let start = Instant::now();
        while self.is_running() && start.elapsed() < timeout {
            std::thread::sleep(Duration::from_millis(2));
        }
        self.exit_status()
    }

    /// Signals the program, but not its process group. Does nothing if it has exited.
    pub fn signal(&mut self, signal: Signal) {
        if self.is_running() {
            send_signal(self.child.id(), signal);
        }
    }

    /// Signals the group that [`Process::spawn`] created, then resumes the watchdog in case the signal stopped it.
    pub fn signal_group(&self, signal: Signal) {
        if let Some(Watchdog(leader)) = &self.leader {
            _ = kill_process_group(Pid::from_child(leader), signal);
            send_signal(leader.id(), Signal::CONT);
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if self.terminator.is_some() {
            self.signal(Signal::TERM);
            self.wait(GRACE_PERIOD);
        }
        self.signal_group(Signal::KILL);
        // Also kill the child directly, in case it has left the group or has no group watchdog.
        self.signal(Signal::KILL);
        self.terminator.take().into_iter().for_each(Watchdog::disarm);
        _ = self.child.wait();
    }
}

/// Signals a child. The child must not have been reaped, or its pid may have been reused.
pub fn send_signal(pid: u32, signal: Signal) {
    _ = i32::try_from(pid).ok().and_then(Pid::from_raw).map(|pid| kill_process(pid, signal));
}

/// Asks the kernel to kill this process, even if stopped, when the *thread* that spawned it exits (Linux only).
///
/// # Errors
/// When `parent` has already exited, or the kernel refuses.
pub fn tie_to_parent(parent: u32) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?;
    let is_alive = getppid().map(Pid::as_raw_pid) == i32::try_from(parent).ok();
    if is_alive { Ok(()) } else { Err(io::Error::other("the parent process has exited")) }
}
