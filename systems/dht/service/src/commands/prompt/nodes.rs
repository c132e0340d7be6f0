//! The prompt's nodes: child processes that exit with it.

use std::io::{BufRead as _, BufReader, Read as _};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use crate::ring::Contact;
use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process};
use serde::Deserialize;
use tempfile::TempDir;

use crate::commands::client::{Client, ClientError};
use rumormill_cli::bar::Bar;
use rumormill_cli::temp_dir;

/// Nodes that join at the same time.
const AT_ONCE: usize = 4;

/// How long a node may take until it is on the ring.
const READY_WITHIN: Duration = Duration::from_secs(40);

/// How long all of them may take to know of each other.
const WHOLE_WITHIN: Duration = Duration::from_secs(60);

/// How long a node may take to hand over what it has.
const LEAVE_WITHIN: Duration = Duration::from_secs(45);

/// The longest line that a node says when it is ready.
const LINE_BYTES_MAX: u64 = 4 << 10;

/// The nodes of a prompt.
pub(super) struct Nodes {
    program: PathBuf,
    running: Vec<Running>,
    /// Their processes, for whoever ends them when a person stops the prompt.
    pids: Pids,
    /// How many were ever started.
    started: usize,
    /// Where they keep what they have: removed after they have ended.
    folder: TempDir,
}

type Pids = Arc<Mutex<Vec<u32>>>;

/// What a node says when it is ready.
#[derive(Deserialize)]
struct Ready {
    contact: Contact,
    http: String,
}

/// A process that has a node.
struct Running {
    child: Child,
    contact: Contact,
    client: Client,
}

/// A process that will have one.
struct Starting {
    child: Option<Child>,
    line: mpsc::Receiver<String>,
}

impl Nodes {
    pub(super) fn new() -> anyhow::Result<Self> {
        let folder = temp_dir::folder("ring").context("cannot create a folder for the nodes")?;
        let program = std::env::current_exe().context("cannot find this program's executable")?;
        Ok(Self { folder, program, running: Vec::new(), pids: Pids::default(), started: 0 })
    }

    /// Ends all processes at once and removes what they have: for whoever has no time.
    pub(super) fn emergency(&self) -> impl Fn() + Send + 'static {
        let (pids, folder) = (Arc::clone(&self.pids), self.folder.path().to_path_buf());
        move || {
            pids.lock().unwrap_or_else(PoisonError::into_inner).iter().for_each(|&pid| signal(pid, Signal::KILL));
            // A process that is just dying may still write.
            for _ in 0..20 {
                if std::fs::remove_dir_all(&folder).is_ok() {
                    return;
                }
                thread::sleep(Duration::from_millis(10));
            }
        }
    }

    /// How many there are. Those that have died are forgotten.
    pub(super) fn count(&mut self) -> usize {
        self.running.retain_mut(|node| matches!(node.child.try_wait(), Ok(None)));
        self.note();
        self.running.len()
    }

    /// The first one that lives.
    pub(super) fn first(&mut self) -> Option<&Client> {
        self.count();
        self.running.first().map(|node| &node.client)
    }

    /// The one that was started last.
    pub(super) fn newest(&self) -> Option<&Client> {
        self.running.last().map(|node| &node.client)
    }

    /// Whether each of them answers, with its process.
    pub(super) fn answers(&mut self) -> Vec<(Contact, u32, bool)> {
        self.count();
        self.running.iter().map(|node| (node.contact, node.child.id(), node.client.about().is_ok())).collect()
    }

    /// Starts nodes until there are so many, and waits until all are on the ring: that of `entry`, if there are none yet.
    pub(super) fn grow(&mut self, count: usize, entry: Option<Contact>) -> anyhow::Result<()> {
        let bar = Bar::new();
        while self.count() < count {
            let join = self.running.last().map(|node| node.contact).or(entry);
            let more = if join.is_some() { AT_ONCE.min(count - self.running.len()) } else { 1 };
            let starting: Vec<Starting> = (0..more).map(|_| self.start(join)).collect::<Result<_, _>>()?;
            for one in starting {
                self.running.push(one.ready()?);
                bar.set(self.running.len() as u64, count as u64, || "starting nodes".into());
            }
            self.note();
        }
        bar.clear();
        self.is_whole(Instant::now() + WHOLE_WITHIN)
    }

    /// Waits until the ring has all of them.
    fn is_whole(&mut self, until: Instant) -> anyhow::Result<()> {
        loop {
            let Some(client) = self.first().cloned() else { bail!("all nodes have died") };
            let peers = client.peers();
            let has = |contact: &Contact| {
                peers.iter().flatten().any(|peer| peer.contact.is_some_and(|peer| peer.key == contact.key))
            };
            let missing = self.running.iter().filter(|node| !has(&node.contact)).count();
            if missing == 0 {
                return Ok(());
            }
            if Instant::now() >= until {
                peers?;
                bail!("{missing} of {} nodes have not joined yet; SZ shows the ring's size", self.running.len());
            }
            thread::sleep(Duration::from_millis(50));
        }
    }

    fn start(&mut self, join: Option<Contact>) -> anyhow::Result<Starting> {
        self.started += 1;
        let mut command = Command::new(&self.program);
        command.args(["ring", "node", "--json", "--parent", &std::process::id().to_string(), "--dir"]);
        command.arg(self.folder.path().join(self.started.to_string()));
        // The first one is where others look for a ring.
        if !self.running.is_empty() {
            command.args(["--listen", "127.0.0.1:0"]);
        }
        if let Some(join) = join {
            command.args(["--join", &join.to_string()]);
        }
        // A group of its own: Ctrl-C in a terminal is for the prompt alone.
        command.process_group(0);
        let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().context("cannot start a node")?;
        self.pids.lock().unwrap_or_else(PoisonError::into_inner).push(child.id());
        let (tell, line) = mpsc::channel();
        if let Some(out) = child.stdout.take() {
            thread::spawn(move || {
                let mut line = String::new();
                let _ = BufReader::new(out.take(LINE_BYTES_MAX)).read_line(&mut line);
                let _ = tell.send(line);
            });
        }
        Ok(Starting { child: Some(child), line })
    }

    /// The last one leaves the ring, and hands over what it has.
    pub(super) fn leave(&mut self) -> anyhow::Result<Contact> {
        self.count();
        let Some(mut node) = self.running.pop() else { bail!("no node of this prompt is on a ring; JN starts one") };
        node.client.leave()?;
        let until = Instant::now() + LEAVE_WITHIN;
        while matches!(node.child.try_wait(), Ok(None)) {
            if Instant::now() >= until {
                bail!("the node did not hand over all its keys, and was killed");
            }
            thread::sleep(Duration::from_millis(10));
        }
        Ok(node.contact)
    }

    /// Ends all of them. When others are on their ring, these get what lies here.
    pub(super) fn close(mut self) -> Result<(), ClientError> {
        let Some(client) = self.first().cloned() else { return Ok(()) };
        let peers = client.peers()?;
        let is_ours = |contact: Contact| self.running.iter().any(|node| node.contact.key == contact.key);
        if peers.iter().all(|peer| peer.contact.is_some_and(is_ours)) {
            return Ok(());
        }
        while !self.running.is_empty() {
            self.leave()?;
        }
        Ok(())
    }

    fn note(&self) {
        let pids = self.running.iter().map(|node| node.child.id()).collect();
        *self.pids.lock().unwrap_or_else(PoisonError::into_inner) = pids;
    }
}

impl Starting {
    /// Waits until it is on the ring.
    fn ready(mut self) -> anyhow::Result<Running> {
        let line = self.line.recv_timeout(READY_WITHIN).context("a node did not join the ring in time")?;
        // Why it did not start, it has said itself.
        let ready: Ready = serde_json::from_str(&line).context("a node did not start")?;
        let client = Client::at(&ready.http).map_err(super::why)?;
        let child = self.child.take().context("a node did not start")?;
        Ok(Running { child, contact: ready.contact, client })
    }
}

impl Drop for Starting {
    fn drop(&mut self) {
        self.child.iter_mut().for_each(end);
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        end(&mut self.child);
    }
}

/// Both fail when it has ended already.
fn end(child: &mut Child) {
    let _ = child.kill();
    let _ = child.wait();
}

fn signal(pid: u32, signal: Signal) {
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        let _ = kill_process(pid, signal);
    }
}
