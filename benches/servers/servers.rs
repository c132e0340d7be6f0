//! The servers under test. Dropping a server stops its processes and removes its directory.

use std::collections::BTreeSet;
use std::fmt;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use super::load::{Figures, Load};
use super::processes::{cpu_nanos, program};
use super::{etcd, redis};

/// The timeout for a server to start or exit.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A server configuration. Comparable configurations are adjacent, so that they are measured close together in time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Fsync,
    FsyncTwo,
    RedisAlways,
    Etcd,
    Memory,
    MemoryTwo,
    RedisEverysec,
}

impl Kind {
    /// All configurations, in the order in which they are measured and shown.
    pub const ALL: [Self; 7] = [
        Self::Fsync,
        Self::FsyncTwo,
        Self::RedisAlways,
        Self::Etcd,
        Self::Memory,
        Self::MemoryTwo,
        Self::RedisEverysec,
    ];

    /// The programs that must be installed.
    pub fn programs(self) -> Vec<&'static str> {
        match self {
            Self::Fsync | Self::FsyncTwo | Self::Memory | Self::MemoryTwo => vec!["redis-benchmark"],
            Self::RedisAlways | Self::RedisEverysec => vec!["redis-benchmark", "redis-server"],
            Self::Etcd => vec!["etcd"],
        }
    }

    /// Describes the durability and consistency guarantees of an acknowledged update.
    pub fn guarantee(self) -> &'static str {
        match self {
            Self::Fsync => "on one of 3 replicas' disks; causal sessions",
            Self::FsyncTwo => "on one of 2 replicas' disks; causal sessions",
            Self::RedisAlways => "on the primary's disk; 1 replica follows",
            Self::Etcd => "on the only member's disk; linearizable",
            Self::Memory => "in one of 3 replicas' memory, on disk in 1 s; causal sessions",
            Self::MemoryTwo => "in one of 2 replicas' memory, on disk in 1 s; causal sessions",
            Self::RedisEverysec => "in the primary's memory, on disk in 1 s; 1 replica follows",
        }
    }

    /// Returns the configuration of our store to compare with: the one with the closest guarantee and, for a replicated
    /// server, the same replication factor.
    pub fn ours(self) -> Option<Self> {
        match self {
            Self::Fsync | Self::FsyncTwo | Self::Memory | Self::MemoryTwo => None,
            Self::Etcd => Some(Self::Fsync),
            Self::RedisAlways => Some(Self::FsyncTwo),
            Self::RedisEverysec => Some(Self::MemoryTwo),
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Fsync => "rumormill fsync",
            Self::FsyncTwo => "rumormill fsync 2",
            Self::RedisAlways => "redis always",
            Self::Etcd => "etcd",
            Self::Memory => "rumormill memory",
            Self::MemoryTwo => "rumormill memory 2",
            Self::RedisEverysec => "redis everysec",
        })
    }
}

/// A running server.
pub struct Server {
    kind: Kind,
    port: u16,
    processes: Vec<Child>,
    /// The processes whose CPU time is measured.
    workers: Vec<u32>,
    /// Removed on drop, after the processes have exited.
    _folder: tempfile::TempDir,
}

impl Server {
    /// Starts the server in an empty folder, and waits until it is ready.
    pub fn start(kind: Kind) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (port, processes, workers) = match kind {
            Kind::Fsync => store(folder.path(), "fsync", 3),
            Kind::FsyncTwo => store(folder.path(), "fsync", 2),
            Kind::Memory => store(folder.path(), "memory", 3),
            Kind::MemoryTwo => store(folder.path(), "memory", 2),
            Kind::RedisAlways => pair(folder.path(), "always"),
            Kind::RedisEverysec => pair(folder.path(), "everysec"),
            Kind::Etcd => member(folder.path()),
        };
        let server = Self { kind, port, processes, workers, _folder: folder };
        await_port(port);
        // Allow time for a replica's initial synchronization and for leader election.
        std::thread::sleep(Duration::from_secs(2));
        server
    }

    /// Runs a workload. Returns `None` if the server does not support it.
    pub fn measure(&self, load: Load, scale: u64) -> Option<Figures> {
        // With concurrent clients etcd is about ten times slower, so it gets a tenth of the calls.
        let calls = load.calls(scale) / if self.kind == Kind::Etcd && load.clients > 1 { 10 } else { 1 };
        let before = cpu_nanos(&self.workers);
        let figures = match self.kind {
            Kind::Etcd => etcd::measure(self.port, load, calls)?,
            _ => redis::measure(self.port, load, calls),
        };
        let cpu_nanos = before.zip(cpu_nanos(&self.workers)).map(|(before, after)| after.saturating_sub(before));
        let cpu = cpu_nanos.map(|cpu_nanos| cpu_nanos as f64 / 1_000.0 / calls as f64);
        Some(Figures { cpu, ..figures })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        for process in &mut self.processes {
            // On SIGTERM, a store also stops its replicas.
            let pid = rustix::process::Pid::from_child(process);
            let _ = rustix::process::kill_process(pid, rustix::process::Signal::TERM);
        }
        let begun = Instant::now();
        for process in &mut self.processes {
            while matches!(process.try_wait(), Ok(None)) {
                // Kill a process that does not exit in time: Redis may wait for a replica that has already exited.
                if begun.elapsed() > TIMEOUT {
                    let _ = process.kill();
                }
                std::thread::sleep(Duration::from_millis(10));
            }
        }
    }
}

/// Starts our store with one front end.
fn store(folder: &Path, ack: &str, replicas: u32) -> (u16, Vec<Child>, Vec<u32>) {
    let replicas = replicas.to_string();
    let mut child = quiet(Command::new(program()).args(["store", "up", "--replicas", &replicas, "--front-ends", "1"]))
        .args(["--ack", ack, "--json", "--dir"])
        .arg(folder.join("store"))
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let up: serde_json::Value = serde_json::from_str(&line).expect("a ready store prints its address");
    let address = up["front_ends"][0]["redis"].as_str().expect("the front end speaks the Redis protocol");
    let address: std::net::SocketAddr = address.parse().unwrap();
    let all = ["replicas", "front_ends"].iter().filter_map(|role| up[role].as_array()).flatten();
    // A front end may share a process with a replica.
    let workers: BTreeSet<u32> = all.filter_map(|process| u32::try_from(process["pid"].as_u64()?).ok()).collect();
    (address.port(), vec![child], workers.into_iter().collect())
}

/// Starts a Redis primary and its replica.
fn pair(folder: &Path, fsync: &str) -> (u16, Vec<Child>, Vec<u32>) {
    let (primary, replica) = (free_port(), free_port());
    let start = |port: u16, more: &[&str]| {
        let folder = folder.join(port.to_string());
        std::fs::create_dir(&folder).unwrap();
        let port = port.to_string();
        quiet(Command::new("redis-server").args(["--port", &port, "--bind", "127.0.0.1", "--save", ""]))
            .args(["--appendonly", "yes", "--appendfsync", fsync])
            // By default the primary delays the initial sync by five seconds, so it would be measured unreplicated.
            .args(["--repl-diskless-sync-delay", "0"])
            .args(more)
            .arg("--dir")
            .arg(folder)
            .spawn()
            .unwrap()
    };
    let of = primary.to_string();
    let processes = vec![start(primary, &[]), start(replica, &["--replicaof", "127.0.0.1", &of])];
    let workers = processes.iter().map(Child::id).collect();
    await_link(replica);
    (primary, processes, workers)
}

/// Waits until this Redis replica is connected to its primary.
fn await_link(replica: u16) {
    let begun = Instant::now();
    await_port(replica);
    while !info(replica).is_ok_and(|info| info.contains("master_link_status:up")) {
        assert!(begun.elapsed() < TIMEOUT, "the replica on port {replica} does not follow its primary");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Returns the reply to `INFO replication`.
fn info(port: u16) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.write_all(b"INFO replication\r\nQUIT\r\n")?;
    let mut reply = String::new();
    stream.read_to_string(&mut reply)?;
    Ok(reply)
}

/// Starts a single-member etcd.
fn member(folder: &Path) -> (u16, Vec<Child>, Vec<u32>) {
    let (clients, peers) = (free_port(), free_port());
    let [client_url, peer_url] = [clients, peers].map(|port| format!("http://127.0.0.1:{port}"));
    let child = quiet(Command::new("etcd").arg("--data-dir").arg(folder.join("etcd")))
        .args(["--listen-client-urls", &client_url, "--advertise-client-urls", &client_url])
        .args(["--listen-peer-urls", &peer_url, "--initial-advertise-peer-urls", &peer_url])
        .args(["--initial-cluster", &format!("default={peer_url}")])
        .spawn()
        .unwrap();
    let workers = vec![child.id()];
    (clients, vec![child], workers)
}

fn quiet(command: &mut Command) -> &mut Command {
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null())
}

fn free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}

fn await_port(port: u16) {
    let begun = Instant::now();
    while TcpStream::connect(("127.0.0.1", port)).is_err() {
        assert!(begun.elapsed() < TIMEOUT, "no server listens on port {port}");
        std::thread::sleep(Duration::from_millis(50));
    }
}
