//! The connection to one lock-step child, including the handling of hangs and crashes.

use std::collections::{BTreeMap, VecDeque};
use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};

use rumormill_core::facts::{Complaint, Symptom};
use rumormill_fs::process::{Process, Signal};
use rumormill_search::lock_step::wire::{
    Check, Command, Greeting, Handle, LINE_BYTES_MAX, Octets, Query, Reply, VERSION,
};
use rumormill_supervisor::texts::excerpt;
use rustix::event::PollFlags;
use serde::Serialize;

use super::extensions::{Extensions, ExtraCommand, ExtraLine};
use super::watch::{Answers, Question, Watch, Watched};
use super::{debugger, interleave, lock};
use crate::Invocation;
use crate::process::{TAIL_BYTES, ready, tail};

/// Timeouts for the child's greeting. The longer one gives Cargo time to compile the program first.
const START_TIMEOUT: Duration = Duration::from_secs(30);
const BUILD_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// The time that a child gets to report an interruption, or to exit after closing its socket.
const GRACE: Duration = Duration::from_secs(2);

/// The maximum size of a batch in bytes.
const BATCH_BYTES_MAX: usize = 64 << 10;

/// Commands of up to this many bytes fit in the buffer of any socket.
const SMALL_BYTES_MAX: usize = 2 << 10;

/// A line from the child after its greeting.
enum Line {
    Reply(Reply),
    Extra(ExtraLine),
}

impl Line {
    fn parse(line: &[u8]) -> serde_json::Result<Self> {
        let extra = || serde_json::from_slice(line).map(Self::Extra);
        let reply = || serde_json::from_slice(line).map(Self::Reply);
        // A failed attempt formats an error, so start with the likely form.
        if line.starts_with(br#"{"watched""#) { extra() } else { reply().or_else(|error| extra().or(Err(error))) }
    }
}

/// What a child can ask during an activation.
pub(super) enum Inquiry {
    Query(Query),
    FaultPoint(String),
    ClockSteps,
    Situation,
}

/// Answers a child's inquiries. An empty list means none or false.
type Runtime<'a> = dyn Fn(Inquiry) -> Vec<Octets> + 'a;

pub(super) struct Connection {
    socket: BufReader<UnixStream>,
    process: Option<Process>,
    /// The tail of the child's stdout and stderr, and a channel that closes when they reach EOF.
    output: (Arc<Mutex<Vec<u8>>>, mpsc::Receiver<()>),
    timeout: Arc<AtomicU64>,
    /// The value of `timeout` that was last applied to the socket.
    timeout_set: u64,
    unsent: Vec<u8>,
    line: Vec<u8>,
    last_handle: Handle,
    /// The peers with a batched activation whose reply has not been read yet, in send order.
    batch: VecDeque<Handle>,
    batch_bytes: usize,
    /// Replies to batched activations that were read from the socket before the simulator requested them.
    early: BTreeMap<Handle, (Result<Reply, Complaint>, Answers)>,
    /// The checks that the child evaluates after each activation. Changed only while no batch is outstanding.
    pub(super) watch: Option<Arc<Watch>>,
    /// The watch results that accompanied the most recently returned activation reply.
    pub(super) answers: Answers,
    /// False in an exhaustive check, whose properties are not asked about the peer that was last activated.
    pub(super) may_watch: bool,
    /// Whether the current run may stop at a breakpoint.
    pub(super) is_interactive: bool,
    /// The error that ended the child, if any.
    failure: Option<Complaint>,
}

impl Connection {
    pub(super) fn open(
        invocation: &Invocation,
        timeout: Arc<AtomicU64>,
    ) -> Result<(Self, Greeting, Extensions), String> {
        let failed = |error| format!("cannot connect to {}: {error}", invocation.program());
        let (ours, theirs) = UnixStream::pair().map_err(failed)?;
        let (mut reader, writer) = std::io::pipe().map_err(failed)?;
        let mut command = invocation.to_command();
        command.stdin(OwnedFd::from(theirs)).stdout(writer.try_clone().map_err(failed)?).stderr(writer);
        let process = Some(Process::spawn(command).map_err(|error| error.to_string())?);
        let output = Arc::new(Mutex::new(Vec::new()));
        let (open, closed) = mpsc::channel();
        let kept = Arc::clone(&output);
        let drain = move || {
            let mut chunk = [0; TAIL_BYTES];
            let _open = open;
            while let Ok(length @ 1..) = reader.read(&mut chunk) {
                let mut kept = lock(&kept);
                let excess = (kept.len() + length).saturating_sub(TAIL_BYTES);
                kept.drain(..excess);
                kept.extend(&chunk[..length]);
            }
        };
        std::thread::Builder::new().name("child output".into()).spawn(drain).map_err(failed)?;
        let mut connection = Self {
            socket: BufReader::with_capacity(1 << 16, ours),
            process,
            output: (output, closed),
            timeout,
            timeout_set: 0,
            unsent: Vec::new(),
            line: Vec::new(),
            last_handle: 0,
            batch: VecDeque::new(),
            batch_bytes: 0,
            early: BTreeMap::new(),
            watch: None,
            answers: Answers::default(),
            may_watch: true,
            is_interactive: false,
            failure: None,
        };
        let (greeting, extensions) = connection.greet(invocation.program())?;
        Ok((connection, greeting, extensions))
    }

    fn greet(&mut self, program: &str) -> Result<(Greeting, Extensions), String> {
        let began = Instant::now();
        let is_ready = |timeout| ready([(self.socket.get_ref().as_fd(), PollFlags::IN)].into_iter(), timeout)[0];
        if !is_ready(Duration::from_secs(3)) {
            tracing::warn!("waiting for {program} to start");
            let timeout = if program.ends_with("cargo") { BUILD_TIMEOUT } else { START_TIMEOUT };
            while !is_ready(timeout.saturating_sub(began.elapsed())) {
                if began.elapsed() >= timeout {
                    return Err(self
                        .fail(Symptom::Other, format!("the program sent no lock-step greeting within {timeout:?}"))
                        .into());
                }
            }
        }
        let (greeting, extensions): (Greeting, _) =
            self.read(|line| Ok((serde_json::from_slice(line)?, serde_json::from_slice(line)?)))?;
        match greeting.hello.lock_step {
            VERSION => Ok((greeting, extensions)),
            other => Err(self
                .fail(
                    Symptom::Other,
                    format!("the program speaks version {other} of the lock-step protocol, not {VERSION}"),
                )
                .into()),
        }
    }

    pub(super) fn is_broken(&self) -> bool {
        self.failure.is_some()
    }

    /// Gives the child the same cores as this thread.
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    pub(super) fn fetch_child(&self) {
        if let Some(process) = &self.process {
            rumormill_supervisor::cores::fetch(process.child.id().cast_signed());
        }
    }

    pub(super) fn new_handle(&mut self) -> Handle {
        self.last_handle += 1;
        self.last_handle
    }

    pub(super) fn release(&mut self, handle: Handle) {
        self.drain_batch();
        self.early.remove(&handle);
        self.push(&Command::Drop(handle));
    }

    /// Queues a command, to be flushed with the next command that expects a reply.
    pub(super) fn push(&mut self, command: &impl Serialize) {
        if !self.is_broken() {
            // Serializing a command cannot fail.
            _ = serde_json::to_writer(&mut self.unsent, command);
            self.unsent.push(b'\n');
        }
    }

    /// Adds an activation to the batch, or returns `false` if it is full. Get the reply with [`Connection::collect`].
    pub(super) fn announce(&mut self, peer: Handle, command: &Command<'_>) -> bool {
        let before = self.unsent.len();
        self.push(command);
        let bytes = self.unsent.len() - before + if self.batch.is_empty() { 0 } else { self.batch_bytes };
        if bytes > BATCH_BYTES_MAX {
            self.unsent.truncate(before);
            return false;
        }
        self.batch_bytes = bytes;
        self.batch.push_back(peer);
        true
    }

    /// Returns the reply to a peer's batched activation. Meanwhile the child continues with the rest of the batch.
    pub(super) fn collect(&mut self, peer: Handle) -> Result<Reply, Complaint> {
        let reply;
        (reply, self.answers) = if self.batch.pop_front_if(|first| *first == peer).is_some() {
            self.reply_to_activation(peer, &|_| Vec::new())
        } else {
            if !self.early.contains_key(&peer) {
                self.drain_batch();
            }
            let missing = || (Err(Complaint::failure("an announced activation has no reply")), Answers::default());
            self.early.remove(&peer).unwrap_or_else(missing)
        };
        reply
    }

    /// Reads the replies to all batched activations.
    pub(super) fn drain_batch(&mut self) {
        while let Some(peer) = self.batch.pop_front() {
            let reply = self.reply_to_activation(peer, &|_| Vec::new());
            self.early.insert(peer, reply);
        }
    }

    /// Reads the reply to an activation that is not part of a batch.
    pub(super) fn reply_to_single(&mut self, peer: Handle, runtime: &Runtime<'_>) -> Result<Reply, Complaint> {
        let reply;
        (reply, self.answers) = self.reply_to_activation(peer, runtime);
        reply
    }

    /// Reads the reply to a command that is not an activation.
    pub(super) fn reply_to_call(&mut self) -> Result<Reply, Complaint> {
        self.reply(&|_| Vec::new()).map(|(reply, _)| reply)
    }

    /// Sends a line of a search that the child runs itself, and returns the child's next line.
    pub(super) fn exchange(&mut self, line: &str) -> Option<String> {
        self.unsent.extend(line.bytes().chain(*b"\n"));
        // If the child hangs, the lock-step search that follows needs its usual timeout.
        self.timeout = Arc::new(self.timeout.load(Ordering::Relaxed).into());
        self.read(|line| Ok(String::from_utf8_lossy(line).into())).ok()
    }

    /// Adds a check or coverage item to those that the child evaluates after every activation.
    pub(super) fn watch(&mut self, question: Question, check: &Check) {
        let watch = Watch::extend(self.watch.as_deref(), question, check);
        if self.may_watch && self.watch.as_deref() != Some(&watch) {
            self.drain_batch();
            self.push(&ExtraCommand::Watch(&watch));
            self.watch = Some(Arc::new(watch));
        }
    }

    fn reply_to_activation(&mut self, peer: Handle, runtime: &Runtime<'_>) -> (Result<Reply, Complaint>, Answers) {
        match self.reply(runtime) {
            Ok((reply, watched)) => (Ok(reply), Answers::new(self.watch.as_ref(), peer, watched)),
            Err(why) => (Err(why), Answers::default()),
        }
    }

    fn reply(&mut self, runtime: &Runtime<'_>) -> Result<(Reply, Watched), Complaint> {
        let mut watched = Watched::default();
        loop {
            match self.read(Line::parse)? {
                Line::Extra(ExtraLine::Watched(answers)) => watched = answers,
                Line::Extra(ExtraLine::Prompt(text)) => {
                    self.push(&ExtraCommand::Input(debugger::answer(text.as_deref(), self.is_interactive)));
                }
                Line::Reply(Reply::Query(query)) => self.push(&Command::Answer(runtime(Inquiry::Query(query)))),
                Line::Extra(ExtraLine::FaultPoint(name)) => {
                    self.push(&Command::Answer(runtime(Inquiry::FaultPoint(name))));
                }
                Line::Extra(ExtraLine::ClockSteps) => self.push(&Command::Answer(runtime(Inquiry::ClockSteps))),
                Line::Extra(ExtraLine::Situation) => self.push(&Command::Answer(runtime(Inquiry::Situation))),
                Line::Reply(Reply::Error(text)) if text.trim().is_empty() => {
                    return Err(Complaint::failure("the program reported a failure without a message"));
                }
                Line::Reply(Reply::Error(text)) => return Err(Complaint::parse(text)),
                Line::Reply(reply) => return Ok((reply, watched)),
            }
        }
    }

    /// Reads one line. Unless it has arrived already, flushes the queued commands first.
    fn read<T>(&mut self, parse: fn(&[u8]) -> serde_json::Result<T>) -> Result<T, Complaint> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let timeout = self.timeout.load(Ordering::Relaxed);
        if std::mem::replace(&mut self.timeout_set, timeout) != timeout {
            self.set_timeout(Duration::from_millis(timeout));
        }
        let why = match self.send(Duration::from_millis(timeout)).and_then(|()| self.read_line()) {
            Ok(_) if self.line.ends_with(b"\n") => match parse(&self.line) {
                Ok(value) => return Ok(value),
                Err(error) => {
                    let line = excerpt(String::from_utf8_lossy(&self.line).trim_end());
                    format!("the program sent a line that is not of the lock-step protocol ({error}): {line}")
                }
            },
            Ok(length) if length as u64 == LINE_BYTES_MAX => {
                format!("the program sent a line of more than {} MiB", LINE_BYTES_MAX >> 20)
            }
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                let why = self.interrupt();
                return Err(self.fail(Symptom::Hang, why));
            }
            _ => match self.process.as_mut().and_then(|process| process.wait(GRACE)) {
                Some(status) => format!("the program ended ({status})"),
                None => "the program closed its standard input".into(),
            },
        };
        Err(self.fail(Symptom::Other, why))
    }

    /// Writes queued commands, but stops early if the socket's buffer is full and a reply is readable. The child may be
    /// blocked writing replies, so a blocking write could deadlock.
    fn send(&mut self, timeout: Duration) -> std::io::Result<()> {
        if self.unsent.is_empty() || self.socket.buffer().contains(&b'\n') {
            return Ok(());
        }
        let mut socket = self.socket.get_ref();
        let mut sent = 0;
        // The usual case needs only one system call.
        if self.batch.is_empty() && self.unsent.len() <= SMALL_BYTES_MAX && !interleave::is_active() {
            return socket.write_all(&self.unsent).map(|()| self.unsent.clear());
        }
        socket.set_nonblocking(true)?;
        let result = loop {
            match socket.write(&self.unsent[sent..]) {
                Ok(length) if sent + length == self.unsent.len() => break Ok(sent + length),
                Ok(length) => sent += length,
                Err(error) if error.kind() != ErrorKind::WouldBlock => break Err(error),
                Err(_) if !self.socket.buffer().is_empty() => break Ok(sent),
                Err(error) => {
                    match ready(
                        [PollFlags::IN, PollFlags::OUT].map(|flags| (socket.as_fd(), flags)).into_iter(),
                        timeout,
                    )[..]
                    {
                        [true, _] => break Ok(sent),
                        [_, true] => {}
                        _ => break Err(error),
                    }
                }
            }
        };
        socket.set_nonblocking(false)?;
        result.map(|sent| _ = self.unsent.drain(..sent))
    }

    fn read_line(&mut self) -> std::io::Result<usize> {
        self.line.clear();
        (&mut self.socket).take(LINE_BYTES_MAX).read_until(b'\n', &mut self.line)
    }

    fn set_timeout(&self, timeout: Duration) {
        _ = self.socket.get_ref().set_read_timeout(Some(timeout));
        _ = self.socket.get_ref().set_write_timeout(Some(timeout));
    }

    /// Interrupts a hung child, so that it reports where it is stuck.
    fn interrupt(&mut self) -> String {
        // Shrinking reproduces a hang many times, so shorten the timeout after the first one.
        self.timeout.fetch_min(500, Ordering::Relaxed);
        self.process.iter_mut().for_each(|process| process.signal(Signal::INT));
        self.set_timeout(GRACE);
        let mut replies =
            std::iter::from_fn(|| self.read_line().ok().and_then(|_| serde_json::from_slice(&self.line).ok()));
        let place =
            replies.find_map(|reply| if let Reply::Error(text) = reply { Some(format!("\n{text}")) } else { None });
        let advice = "if it needs longer, raise `timeout` in the experiment";
        format!("{}; {advice}{}", rumormill_search::lock_step::wire::HUNG, place.unwrap_or_default())
    }

    /// Kills the child and returns the error. All later calls fail with the same error.
    fn fail(&mut self, symptom: Symptom, why: String) -> Complaint {
        self.process = None;
        _ = self.output.1.recv_timeout(GRACE);
        self.failure.insert(Complaint::Failed(symptom, why + &tail(&lock(&self.output.0)))).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_error_from_child_gets_a_default_message() {
        let script = r#"echo '{"lock_step":1}' >&0; while read -r _; do echo '{"error":""}' >&0; done"#;
        let command = ["sh", "-c", script].map(String::from).into();
        let invocation = Invocation { command, folder: ".".into(), environment: Vec::new() };
        let (mut connection, ..) = Connection::open(&invocation, Arc::new(10_000.into())).unwrap();
        connection.push(&Command::State(1));
        let error = connection.reply_to_call().err().map(String::from);
        assert_eq!(error.as_deref(), Some("the program reported a failure without a message"));
    }

    #[test]
    fn batch_larger_than_socket_buffers_does_not_deadlock() {
        let reply = "x".repeat(1_000);
        let script =
            format!(r#"echo '{{"lock_step":1}}' >&0; while read -r _; do echo '{{"error":"{reply}"}}' >&0; done"#);
        let command = ["sh", "-c", &script].map(String::from).into();
        let invocation = Invocation { command, folder: ".".into(), environment: Vec::new() };
        let (mut connection, ..) = Connection::open(&invocation, Arc::new(10_000.into())).unwrap();
        // Linux doubles this value to 8 KiB, the buffer size on macOS.
        socket2::SockRef::from(connection.socket.get_ref()).set_send_buffer_size(4 << 10).unwrap();
        let peers = 1..=3_000;
        assert!(peers.clone().all(|peer| connection.announce(peer, &Command::Drop(peer))));
        peers.for_each(|peer| assert_eq!(connection.collect(peer).err(), Some(Complaint::failure(&reply))));
    }
}
