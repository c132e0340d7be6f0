//! Starts one process per peer, converts their reports to a trace, and tells them all to exit when the run ends.
//!
//! A program chooses the peer ids in its reports, usually its port numbers. Each process reports to a different port,
//! so the launcher knows which process an id belongs to.

use std::collections::{BTreeMap, VecDeque};
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use rumormill_core::plan::Fault;
use rumormill_core::trace::{Kind, Sink};
use rumormill_core::{Duration, Instant, PeerId};
use rumormill_fs::process::{Process, Signal};
use rustix::event::PollFlags;

use super::parser::{Parser, Record};
use crate::Invocation;
use crate::emitter::Emitter;
use crate::process::{log_file, ready, tail_of};

/// Limits on connections per peer, peer IDs per run, warnings about bad records, and messages to unknown IDs.
const CONNECTIONS_MAX: usize = 16;
const IDS_MAX: usize = 10_000;
const NOTES_MAX: u32 = 100;
const UNRESOLVED_MAX: usize = 100_000;

/// How long programs may take to exit after the launcher's final `OK`, or after a shutdown fault.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Dispersy's abstract base class. Peers report it as a community, but it is not a real one.
const NO_COMMUNITY: &str = "ABCMeta";

struct Peer {
    listener: TcpListener,
    connections: Vec<(TcpStream, Parser)>,
    process: Option<Process>,
    /// The number of messages that this peer originates.
    messages: u64,
    log: PathBuf,
    has_started: bool,
    has_ended: bool,
    /// When to kill the process if it ignores a shutdown request.
    deadline: Option<Instant>,
    /// Whether the peer has met each of its progress targets.
    targets: BTreeMap<String, bool>,
}

/// The progress of launched programs.
#[derive(Clone, Debug, Default)]
pub struct Totals {
    /// The number of records.
    pub records: u64,
    /// The number of reported messages.
    pub messages: u64,
    /// For each progress target: how many running peers have met it, and how many have reported it.
    pub targets: BTreeMap<String, (u64, u64)>,
    /// The number of peers that have reported `END`.
    pub done: u32,
    /// The ids of the running processes.
    pub pids: Vec<u32>,
}

/// The processes of a run. Dropping it kills them.
pub struct Launcher<'a> {
    invocation: Invocation,
    peers: Vec<Peer>,
    numbers: BTreeMap<i64, u32>,
    /// Messages to an id that no peer has reported yet, as (sender, receiver id, community).
    unresolved: VecDeque<(u32, i64, String)>,
    emitter: Emitter<'a>,
    totals: Totals,
    notes: u32,
}

impl<'a> Launcher<'a> {
    /// Prepares the peers. `messages` is how many messages each one originates. Output goes to `logs/peer-N.log`.
    ///
    /// # Errors
    /// When no port can be opened.
    pub fn new(invocation: Invocation, messages: &[u64], logs: &Path, sink: &'a mut dyn Sink) -> Result<Self, String> {
        let peer = |(&messages, number): (&u64, u32)| {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
            listener.set_nonblocking(true)?;
            Ok(Peer {
                listener,
                connections: Vec::new(),
                process: None,
                messages,
                log: logs.join(format!("peer-{number}.log")),
                has_started: false,
                has_ended: false,
                deadline: None,
                targets: BTreeMap::new(),
            })
        };
        let peers = messages.iter().zip(1..).map(peer).collect::<std::io::Result<_>>();
        Ok(Self {
            invocation,
            peers: peers.map_err(|error| format!("cannot open a reporter port: {error}"))?,
            numbers: BTreeMap::new(),
            unresolved: VecDeque::new(),
            emitter: Emitter::new(sink, "".into()),
            totals: Totals::default(),
            notes: 0,
        })
    }

    /// Returns the time since the launcher was created.
    pub fn now(&mut self) -> Instant {
        self.emitter.tick()
    }

    /// Whether the launcher can apply this fault.
    #[must_use]
    pub fn supports(fault: &Fault) -> bool {
        use Fault::{Crash, Join, Kill, Pause, Restart, Resume, Shutdown, Wait};
        matches!(fault, Crash { .. } | Kill { .. } | Shutdown { .. } | Restart { .. })
            || matches!(fault, Pause { .. } | Resume { .. } | Join { .. } | Wait)
    }

    /// Starts a peer's process.
    ///
    /// # Errors
    /// When the program cannot start.
    pub fn start(&mut self, number: u32) -> Result<(), String> {
        let peers = self.peers.len() as u64;
        let total = self.peers.iter().map(|peer| peer.messages).sum();
        let peer = &mut self.peers[number as usize - 1];
        let port = peer.listener.local_addr().map_err(|error| error.to_string())?.port();
        let mut command = self.invocation.to_command();
        command.args([number.into(), peers, peer.messages, total, port.into()].map(|value: u64| value.to_string()));
        command.stdin(Stdio::null()).stdout(log_file(&peer.log)?).stderr(log_file(&peer.log)?);
        peer.process = Some(Process::spawn(command).map_err(|error| error.to_string())?);
        let kind = if std::mem::replace(&mut peer.has_started, true) { Kind::Restarted } else { Kind::Started };
        self.emitter.tick();
        self.emitter.note(number, kind, "");
        Ok(())
    }

    /// Applies a [supported](Launcher::supports) fault.
    ///
    /// # Errors
    /// When a program cannot start.
    pub fn apply(&mut self, fault: &Fault, seed: u64) -> Result<(), String> {
        let count = self.peers.len() as u32;
        self.emitter.fault(fault, count);
        for number in fault.peers().into_iter().flat_map(|peers| peers.resolve(seed, count)) {
            let peer = &mut self.peers[number as usize - 1];
            match (fault, &mut peer.process) {
                (Fault::Crash { .. } | Fault::Kill { .. }, _) => self.kill(number, Kind::Crashed),
                (Fault::Restart { .. }, None) if peer.has_started => self.start(number)?,
                (Fault::Join { .. }, None) if !peer.has_started => self.start(number)?,
                (Fault::Shutdown { .. }, Some(process)) => {
                    process.signal(Signal::TERM);
                    peer.deadline = Some(self.emitter.now + EXIT_TIMEOUT);
                }
                (Fault::Pause { .. }, Some(process)) => process.signal_group(Signal::STOP),
                (Fault::Resume { .. }, Some(process)) => process.signal_group(Signal::CONT),
                _ => {}
            }
        }
        Ok(())
    }

    fn kill(&mut self, number: u32, kind: Kind) {
        if self.peers[number as usize - 1].process.take().is_some() {
            self.receive(number);
            let peer = &mut self.peers[number as usize - 1];
            peer.connections.clear();
            peer.targets.clear();
            peer.has_ended = false;
            peer.deadline = None;
            self.emitter.note(number, kind, "");
        }
    }

    /// Waits up to `timeout` for reports, and handles them.
    ///
    /// # Errors
    /// When a program exits before sending `END`, or exits unsuccessfully.
    pub fn step(&mut self, timeout: Duration) -> Result<(), String> {
        let sockets = self.peers.iter().zip(1..).flat_map(|(peer, number)| {
            let connections = peer.connections.iter().map(|(socket, _)| socket.as_fd());
            connections.chain([peer.listener.as_fd()]).map(move |socket| (number, socket))
        });
        let readable = ready(sockets.clone().map(|(_, socket)| (socket, PollFlags::IN)), timeout);
        let numbers: Vec<u32> =
            sockets.zip(readable).filter(|(_, is_ready)| *is_ready).map(|(polled, _)| polled.0).collect();
        let now = self.emitter.tick();
        numbers.into_iter().for_each(|number| self.receive(number));
        for number in 1..=self.peers.len() as u32 {
            let peer = &mut self.peers[number as usize - 1];
            match (peer.process.as_mut().and_then(Process::exit_status), peer.deadline) {
                (status, Some(deadline)) if status.is_some() || deadline <= now => self.kill(number, Kind::Stopped),
                (Some(status), None) => {
                    self.receive(number);
                    let peer = &self.peers[number as usize - 1];
                    if !peer.has_ended || !status.success() {
                        let when = if peer.has_ended { "" } else { " before it reported END" };
                        let error = format!("peer {number} ended ({status}){when}{}", tail_of(&peer.log));
                        self.emitter.note(number, Kind::Crashed, status.to_string());
                        return Err(error);
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Reads what a peer has sent, up to a megabyte from each connection.
    fn receive(&mut self, number: u32) {
        let Peer { listener, connections, .. } = &mut self.peers[number as usize - 1];
        while let Ok((socket, _)) = listener.accept() {
            if connections.len() < CONNECTIONS_MAX && socket.set_nonblocking(true).is_ok() {
                connections.push((socket, Parser::default()));
            }
        }
        let mut records = Vec::new();
        connections.retain_mut(|(socket, parser)| {
            let mut bytes = Vec::new();
            let read = socket.take(1 << 20).read_to_end(&mut bytes);
            records.extend(parser.push(&bytes));
            read.map_or_else(|error| error.kind() == ErrorKind::WouldBlock, |length| length > 0)
        });
        for record in records {
            self.totals.records += 1;
            match record {
                Ok(record) => self.record(number, record),
                Err(bad) => self.skip(number, bad.to_string()),
            }
        }
    }

    fn skip(&mut self, number: u32, why: String) {
        self.notes = self.notes.saturating_add(1);
        if self.notes <= NOTES_MAX {
            self.emitter.note(number, Kind::Note, why);
        }
    }

    fn record(&mut self, number: u32, record: Record) {
        let (Record::Joined { id, .. }
        | Record::Message { from: id, .. }
        | Record::Target { id, .. }
        | Record::End { id }) = record;
        if self.numbers.len() < IDS_MAX && self.numbers.insert(id, number) != Some(number) {
            if id != i64::from(number) {
                self.emitter.label(number, id.to_string());
            }
            std::mem::take(&mut self.unresolved).into_iter().for_each(|(from, to, name)| self.message(from, to, name));
        }
        let peer = &mut self.peers[number as usize - 1];
        match record {
            Record::Joined { community, .. } | Record::Message { community, .. } if community == NO_COMMUNITY => {}
            Record::Joined { community, .. } => {
                self.emitter.emit(number, Kind::Joined, |event| event.community = community.into());
            }
            Record::Message { to, community, .. } => self.message(number, to, community),
            Record::Target { target, current, goal, .. } if peer.targets.len() < IDS_MAX => {
                peer.targets.insert(target.clone(), current >= goal);
                let values = (target.into(), current, goal);
                self.emitter.emit(number, Kind::Progress, |event| (event.name, event.value, event.goal) = values);
            }
            Record::End { .. } if !peer.has_ended => {
                peer.has_ended = true;
                self.emitter.note(number, Kind::Done, "");
            }
            _ => {}
        }
    }

    fn message(&mut self, from: u32, to: i64, community: String) {
        match self.numbers.get(&to) {
            Some(&to) => {
                self.totals.messages += 1;
                let values = (Some(PeerId(to.into())), community.into(), "message".into());
                self.emitter.emit(from, Kind::Sent, |event| (event.other, event.community, event.name) = values);
            }
            None if self.unresolved.len() < UNRESOLVED_MAX => self.unresolved.push_back((from, to, community)),
            None => self.skip(from, format!("skipped a message to {to}, which no peer has reported as its id")),
        }
    }

    /// Whether the peer's process is running.
    #[must_use]
    pub fn is_up(&self, number: u32) -> bool {
        self.peers[number as usize - 1].process.is_some()
    }

    /// Returns the current progress.
    #[must_use]
    pub fn totals(&self) -> Totals {
        let mut totals = self.totals.clone();
        for peer in &self.peers {
            totals.pids.extend(peer.process.as_ref().map(|process| process.child.id()));
            if peer.has_ended {
                totals.done += 1;
            }
            for (name, is_met) in &peer.targets {
                let (met, all) = totals.targets.entry(name.clone()).or_default();
                if *is_met {
                    *met += 1;
                }
                *all += 1;
            }
        }
        totals
    }

    /// Replies `OK` to the peers that have sent `END`, and waits for them to exit.
    ///
    /// # Errors
    /// When a program exits unsuccessfully.
    pub fn release(mut self) -> Result<(), String> {
        for (from, to, _) in std::mem::take(&mut self.unresolved) {
            self.skip(from, format!("skipped a message to {to}, which no peer has reported as its id"));
        }
        for peer in &mut self.peers {
            peer.process.take_if(|_| !peer.has_ended);
            peer.process.iter().for_each(|process| process.signal_group(Signal::CONT));
            for (socket, _) in &mut peer.connections {
                _ = socket.write_all(b"OK").and_then(|()| socket.shutdown(std::net::Shutdown::Write));
            }
        }
        let deadline = self.now() + EXIT_TIMEOUT;
        let is_running = |peer: &mut Peer| peer.process.as_mut().is_some_and(Process::is_running);
        while self.peers.iter_mut().any(is_running) && self.now() < deadline {
            self.step(Duration::from_millis(10))?;
        }
        self.step(Duration::ZERO)
    }
}
