//! A test cluster of nodes: directories, ports, indications, and a node in its own process.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use rumormill_core::{Link, PeerId};
use rumormill_fs::process::Process;
use rumormill_net::{Identity, Indications, Member, Node, NodeHandle, NodeSettings};
use rumormill_test_kit::reserve_address;
use tempfile::TempDir;
use tokio::task::LocalSet;
use tokio::time::timeout;

use crate::ping::{Indication, Ping, Request};

/// The environment variable that holds a child process's folder.
pub const FOLDER: &str = "RUMORMILL_TEST_NODE";

/// A node's handle and its indications.
pub struct TestNode {
    pub node: NodeHandle<Ping>,
    pub indications: Indications<Ping>,
}

/// A system of nodes, each with a folder and a port.
pub struct System {
    pub folder: TempDir,
    pub members: Vec<Member>,
}

impl System {
    pub fn new(nodes: u32) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let member = |number: u32| {
            let key = Identity::load_or_create(&folder.path().join(number.to_string())).unwrap().key();
            Member { number, key, addresses: vec![reserve_address()] }
        };
        let members = (1..=nodes).map(member).collect();
        Self { folder, members }
    }

    pub fn member(&self, number: u32) -> &Member {
        &self.members[number as usize - 1]
    }

    pub fn id(&self, number: u32) -> PeerId {
        self.member(number).key.id()
    }

    pub fn settings(&self, number: u32) -> NodeSettings {
        let folder = self.folder.path().join(number.to_string());
        let mut settings = NodeSettings::new("ping", folder, number, self.member(number).addresses[0]);
        settings.members = self.members.clone();
        settings
    }

    pub async fn start(&self, number: u32) -> TestNode {
        TestNode::start(self.settings(number)).await
    }

    /// Starts node 2 in a child process and waits until it has booted. Also returns its stored count of answered pings.
    pub fn spawn_second(&self) -> (Process, u64) {
        let folder = self.folder.path().join("2");
        let line = |member: &Member| format!("{} {} {}\n", member.number, member.key, member.addresses[0]);
        std::fs::write(folder.join("members"), self.members.iter().map(line).collect::<String>()).unwrap();
        std::fs::write(folder.join("listen"), self.member(2).addresses[0].to_string()).unwrap();
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["nodes::node_process", "--exact", "--ignored", "--nocapture"]);
        command.env(FOLDER, &folder).stdout(Stdio::piped());
        let mut process = Process::spawn(command).unwrap();
        let mut lines = BufReader::new(process.child.stdout.take().unwrap()).lines().map(Result::unwrap);
        let answered = lines.find_map(|line| line.split_once("booted ").and_then(|(_, count)| count.parse().ok()));
        (process, answered.expect("the child ended before it booted"))
    }
}

impl TestNode {
    pub async fn start(settings: NodeSettings) -> Self {
        let (node, indications) = Node::start(settings, ()).await.unwrap();
        Self { node, indications }
    }

    /// Waits for the next indication that `choose` maps to `Some`.
    pub async fn wait_for<T>(&mut self, mut choose: impl FnMut(Indication) -> Option<T>) -> Option<T> {
        let search = async {
            loop {
                if let Some(found) = choose(self.indications.recv().await?) {
                    return Some(found);
                }
            }
        };
        timeout(Duration::from_secs(5), search).await.ok()?
    }

    pub async fn boot(&mut self) -> (u64, rumormill_core::Instant) {
        let booted = |indications| match indications {
            Indication::Booted { answered, at, .. } => Some((answered, at)),
            _ => None,
        };
        self.wait_for(booted).await.unwrap()
    }

    /// Pings a node, and returns the number of pings that it has answered.
    pub async fn ping(&mut self, to: PeerId, wanted: u64) -> Option<u64> {
        self.node.request(Request::Ping(to, wanted)).await.unwrap();
        let pong = |indications| match indications {
            Indication::Pong { from, number, answered } if (from, number) == (to, wanted) => Some(answered),
            _ => None,
        };
        self.wait_for(pong).await
    }

    /// Pings until a pong arrives, because messages on a dead connection are lost. `first` must exceed all earlier ping
    /// numbers. Returns the number of pings that the other node has answered.
    ///
    /// It gives up after 100 pings, before the 15 s idle timeout would replace a dead connection anyway.
    pub async fn reach(&mut self, to: PeerId, first: u64) -> u64 {
        for number in first..first + 100 {
            self.node.request(Request::Ping(to, number)).await.unwrap();
            let pong = self.wait_for(|indications| match indications {
                // Accept a pong for any ping sent by this loop, not only for the latest one.
                Indication::Pong { from, number, answered } if from == to && number >= first => Some(answered),
                _ => None,
            });
            if let Ok(Some(answered)) = timeout(Duration::from_millis(100), pong).await {
                return answered;
            }
        }
        panic!("none of 100 pings to {to} was answered")
    }

    pub async fn link(&mut self, peer: PeerId, wanted: Link) -> bool {
        self.wait_for(|indications| (indications == Indication::Link(peer, wanted)).then_some(())).await.is_some()
    }
}

/// Runs a test on a `LocalSet`.
pub fn local(test: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    // Erased, so that the scheduler is compiled once and not for each test.
    LocalSet::new().block_on(&runtime, futures_util::FutureExt::boxed_local(test));
}
