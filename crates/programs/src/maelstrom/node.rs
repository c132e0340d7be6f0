//! A node's process, with non-blocking pipes.

use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::PathBuf;
use std::process::{ChildStdin, ChildStdout, Stdio};

use rumormill_fs::process::Process;
use rustix::event::PollFlags;

use crate::Invocation;
use crate::process::{log_file, tail_of};

/// Maximum size of a node's output line or of its queued input. Exceeding either limit fails the test.
const LINE_BYTES_MAX: usize = 16 << 20;
const INPUT_BYTES_MAX: usize = 256 << 20;

pub(super) struct Node {
    pub(super) process: Process,
    stdin: ChildStdin,
    stdout: Option<ChildStdout>,
    /// Buffered input, and the offset of the first byte not yet written to the pipe.
    input: (Vec<u8>, usize),
    /// The bytes read so far of an incomplete output line.
    partial: Vec<u8>,
    /// The number of lines read.
    lines: u64,
    log: PathBuf,
    /// A reader that tails the node's log file.
    follower: Option<BufReader<File>>,
}

impl Node {
    pub(super) fn start(invocation: &Invocation, log: PathBuf) -> Result<Self, String> {
        let mut command = invocation.to_command();
        let stderr = log_file(&log)?;
        let mut follower = File::open(&log).ok().map(BufReader::new);
        follower.iter_mut().for_each(|follower| _ = std::io::Seek::seek(follower, std::io::SeekFrom::End(0)));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(stderr);
        let mut process = Process::spawn(command).map_err(|error| error.to_string())?;
        let (stdin, stdout) = process.child.stdin.take().zip(process.child.stdout.take()).ok_or("it has no pipes")?;
        for pipe in [stdin.as_fd(), stdout.as_fd()] {
            rustix::io::ioctl_fionbio(pipe, true).map_err(|error| error.to_string())?;
        }
        Ok(Self {
            process,
            stdin,
            stdout: Some(stdout),
            input: (Vec::new(), 0),
            partial: Vec::new(),
            lines: 0,
            log,
            follower,
        })
    }

    /// Returns the pipes to poll, with their poll flags.
    pub(super) fn pipes(&self) -> impl Iterator<Item = (BorrowedFd<'_>, PollFlags)> + Clone {
        let stdin = (!self.input.0.is_empty()).then(|| (self.stdin.as_fd(), PollFlags::OUT));
        self.stdout.iter().map(|stdout| (stdout.as_fd(), PollFlags::IN)).chain(stdin)
    }

    pub(super) fn push(&mut self, line: impl std::fmt::Display) -> Result<(), String> {
        _ = writeln!(self.input.0, "{line}");
        let is_full = self.input.0.len() - self.input.1 > INPUT_BYTES_MAX;
        if is_full { Err(format!("has left {} MiB of its input unread", INPUT_BYTES_MAX >> 20)) } else { Ok(()) }
    }

    pub(super) fn flush(&mut self) {
        let (input, offset) = &mut self.input;
        if !input.is_empty() {
            *offset += match self.stdin.write(&input[*offset..]) {
                Err(error) if error.kind() == ErrorKind::BrokenPipe => input.len() - *offset,
                written => written.unwrap_or(0),
            };
        }
        if *offset >= input.len().div_ceil(2) {
            input.drain(..std::mem::take(offset));
        }
    }

    /// Performs one read, and calls `handle` with each complete line and its line number.
    pub(super) fn read(&mut self, chunk: &mut [u8], mut handle: impl FnMut(u64, &[u8])) -> Result<(), String> {
        let length = match self.stdout.as_mut().map(|stdout| stdout.read(chunk)) {
            Some(Ok(length @ 1..)) => length,
            Some(Err(_)) => 0,
            _ => {
                self.stdout = None;
                0
            }
        };
        for part in chunk[..length].split_inclusive(|&byte| byte == b'\n') {
            self.partial.extend(part);
            if self.partial.len() > LINE_BYTES_MAX {
                return Err(format!("printed more than {} MiB in line {}", LINE_BYTES_MAX >> 20, self.lines + 1));
            }
            if part.ends_with(b"\n") {
                self.lines += 1;
                handle(self.lines, self.partial.trim_ascii());
                self.partial.clear();
            }
        }
        Ok(())
    }

    /// Returns the lines that the node has added to its standard error.
    pub(super) fn new_log_lines(&mut self) -> impl Iterator<Item = Vec<u8>> {
        self.follower.iter_mut().flat_map(|follower| follower.split(b'\n').map_while(Result::ok))
    }

    /// Formats the node's last output for an error message.
    pub(super) fn tail(&self) -> String {
        let partial = rumormill_supervisor::texts::excerpt(&String::from_utf8_lossy(&self.partial));
        let partial =
            if partial.is_empty() { partial } else { format!("; its output has no line break after {partial}") };
        partial + &tail_of(&self.log)
    }
}
