//! The nodes that the interactive prompt starts. They are child processes that exit when the prompt does.

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use crate::ring::Contact;
use anyhow::{Context as _, bail};
use rumormill_fs::process::{Process, Signal, send_signal};
use serde::Deserialize;
use tempfile::TempDir;

use crate::commands::client::{Client, ClientError};
use rumormill_cli::bar::Bar;
use rumormill_cli::{output, temp_dir};

/// The number of nodes that join concurrently.
const CONCURRENCY: usize = 4;

const JOIN_TIMEOUT: Duration = Duration::from_secs(40);

/// The timeout for all nodes to appear in the ring's member list.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(60);

/// The timeout for a leaving node to hand off its keys.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(45);

/// Maximum length of the JSON line that a node prints when it is ready.
const LINE_BYTES_MAX: u64 = 4 << 10;

pub(super) struct Nodes {
    program: PathBuf,
    running: Vec<Running>,
    /// The process ids, shared with the interrupt handler.
    pids: Pids,
    /// The running nodes' contacts and clients, shared with the interrupt handler.
    members: Arc<Mutex<Vec<(Contact, Client)>>>,
    /// The number of nodes ever started.
    started: usize,
    /// The nodes' data folder, which is removed after they have exited.
    folder: TempDir,
}

type Pids = Arc<Mutex<Vec<u32>>>;

/// The line that a node prints when it is ready.
#[derive(Deserialize)]
struct Ready {
    contact: Contact,
    http: String,
}

/// A node process that has joined the ring.
struct Running {
    process: Process,
    contact: Contact,
    client: Client,
}

/// A node process that is not ready yet.
struct Starting {
    process: Process,
    line: mpsc::Receiver<String>,
}

impl Nodes {
    pub(super) fn new() -> anyhow::Result<Self> {
        let folder = temp_dir::folder("ring").context("cannot create a folder for the nodes")?;
        let program = std::env::current_exe().context("cannot find this program's executable")?;
        Ok(Self { folder, program, running: Vec::new(), pids: Pids::default(), members: Arc::default(), started: 0 })
    }

    /// Returns an interrupt handler that kills all node processes and removes their data. If the ring has other
    /// members, the nodes hand off their keys first.
    pub(super) fn interrupt_handler(&self) -> impl Fn() + Send + 'static {
        let (pids, folder) = (Arc::clone(&self.pids), self.folder.path().to_path_buf());
        let members = Arc::clone(&self.members);
        move || {
            // The lock holds back the prompt's next command.
            let members = members.lock().unwrap_or_else(PoisonError::into_inner);
            if has_other_members(&members).unwrap_or(false) {
                output::note("handing the keys to the ring's other nodes");
                for (contact, client) in members.iter().rev() {
                    if let Err(error) = client.leave() {
                        output::note(&format!("{}: {error}", contact.address));
                    }
                }
            }
            pids.lock().unwrap_or_else(PoisonError::into_inner).iter().for_each(|&pid| send_signal(pid, Signal::KILL));
            // Retry, because a killed process may still be writing to the folder.
            for _ in 0..20 {
                if std::fs::remove_dir_all(&folder).is_ok() {
                    return;
                }
                thread::sleep(Duration::from_millis(10));
            }
        }
    }

    /// Drops the nodes that have exited, and returns the number left.
    pub(super) fn count(&mut self) -> usize {
        self.running.retain_mut(|node| node.process.is_running());
        self.update_handler();
        self.running.len()
    }

    /// Returns a client of the first live node.
    pub(super) fn first(&mut self) -> Option<&Client> {
        self.count();
        self.running.first().map(|node| &node.client)
    }

    /// Returns a client of the node that was started last.
    pub(super) fn newest(&self) -> Option<&Client> {
        self.running.last().map(|node| &node.client)
    }

    /// Returns each node's contact, its process id, and whether it responds.
    pub(super) fn answers(&mut self) -> Vec<(Contact, u32, bool)> {
        self.count();
        self.running.iter().map(|node| (node.contact, node.process.child.id(), node.client.about().is_ok())).collect()
    }

    /// Starts nodes until there are `count`, and waits until all are on the ring. The first one joins through `entry`.
    pub(super) fn grow(&mut self, count: usize, entry: Option<Contact>) -> anyhow::Result<()> {
        let bar = Bar::new();
        while self.count() < count {
            let join = self.running.last().map(|node| node.contact).or(entry);
            let more = if join.is_some() { CONCURRENCY.min(count - self.running.len()) } else { 1 };
            let starting: Vec<Starting> = (0..more).map(|_| self.start(join)).collect::<Result<_, _>>()?;
            for one in starting {
                self.running.push(one.ready()?);
                bar.set(self.running.len() as u64, count as u64, || "starting nodes".into());
            }
            self.update_handler();
        }
        bar.clear();
        self.wait_until_all_joined(Instant::now() + CONVERGENCE_TIMEOUT)
    }

    fn wait_until_all_joined(&mut self, until: Instant) -> anyhow::Result<()> {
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
        // Only the first node listens on a default port, which is where clients look for a ring.
        if !self.running.is_empty() {
            command.args(["--listen", "127.0.0.1:0"]);
        }
        if let Some(join) = join {
            command.args(["--join", &join.to_string()]);
        }
        command.stdin(Stdio::null()).stdout(Stdio::piped());
        let mut process = Process::spawn_tied(command).context("cannot start a node")?;
        self.pids.lock().unwrap_or_else(PoisonError::into_inner).push(process.child.id());
        let (sender, line) = mpsc::channel();
        if let Some(out) = process.child.stdout.take() {
            thread::spawn(move || {
                let mut line = String::new();
                let _ = BufReader::new(out.take(LINE_BYTES_MAX)).read_line(&mut line);
                let _ = sender.send(line);
            });
        }
        Ok(Starting { process, line })
    }

    /// Makes the last node hand off its keys and leave the ring.
    pub(super) fn leave(&mut self) -> anyhow::Result<Contact> {
        self.count();
        let Some(mut node) = self.running.pop() else { bail!("no node of this prompt is on a ring; JN starts one") };
        node.client.leave()?;
        node.process.wait(LEAVE_TIMEOUT).context("the node did not hand over all its keys, and was killed")?;
        Ok(node.contact)
    }

    /// Stops all nodes. If the ring has other members, the nodes hand off their keys first.
    pub(super) fn close(mut self) -> Result<(), ClientError> {
        self.count();
        let members = self.members.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if !has_other_members(&members)? {
            return Ok(());
        }
        while !self.running.is_empty() {
            self.leave()?;
        }
        Ok(())
    }

    fn update_handler(&self) {
        let pids = self.running.iter().map(|node| node.process.child.id()).collect();
        *self.pids.lock().unwrap_or_else(PoisonError::into_inner) = pids;
        let members = self.running.iter().map(|node| (node.contact, node.client.clone())).collect();
        *self.members.lock().unwrap_or_else(PoisonError::into_inner) = members;
    }
}

/// Whether the ring of `ours` has further nodes.
fn has_other_members(ours: &[(Contact, Client)]) -> Result<bool, ClientError> {
    let Some((_, client)) = ours.first() else { return Ok(false) };
    let is_ours = |contact: Contact| ours.iter().any(|(own, _)| own.key == contact.key);
    Ok(!client.peers()?.iter().all(|peer| peer.contact.is_some_and(is_ours)))
}

impl Starting {
    /// Waits until the node has joined the ring.
    fn ready(self) -> anyhow::Result<Running> {
        let line = self.line.recv_timeout(JOIN_TIMEOUT).context("a node did not join the ring in time")?;
        // A node that fails to start prints the reason itself.
        let ready: Ready = serde_json::from_str(&line).context("a node did not start")?;
        let client = Client::at(&ready.http).map_err(super::why)?;
        Ok(Running { process: self.process, contact: ready.contact, client })
    }
}
