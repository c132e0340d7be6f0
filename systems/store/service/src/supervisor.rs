//! Supervises a store on this machine: starts its processes and restarts any that exit.

use std::io;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rumormill_fs::process::{Signal, send_signal};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::timeout;

use crate::cluster::{Cluster, Place};
use crate::replica::OnDamage;

/// How long to wait for a process to report that it is ready.
const READY_WITHIN: Duration = Duration::from_secs(20);

/// How long to wait for a graceful exit.
const EXIT_WITHIN: Duration = Duration::from_secs(5);

/// Initial delay before restarting a process. It doubles after each failed restart.
const PAUSE_MIN: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// Maximum length of a readiness line.
const MAX_LINE_BYTES: u64 = 4 << 10;

/// A node's readiness report. A process prints one line for each of its replicas and front ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ready {
    /// `replica` or `front end`.
    pub role: String,
    /// The node's number.
    pub number: u32,
    /// The id of the node's process.
    pub pid: u32,
    /// The node's address for traffic within the cluster.
    pub address: std::net::SocketAddr,
    /// A front end's HTTP address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<std::net::SocketAddr>,
    /// A front end's Redis address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redis: Option<std::net::SocketAddr>,
}

/// How to launch a store's processes.
#[derive(Clone, Debug)]
pub struct LaunchSpec {
    /// The path of this program.
    pub program: PathBuf,
    /// The cluster file.
    pub cluster_file: PathBuf,
    /// Whether to bootstrap the store, because it has never run before.
    pub founding: bool,
    /// Whether each front end runs in a separate process.
    pub apart: bool,
    /// Whether front ends may listen beyond loopback without a token.
    pub open: bool,
}

/// Why a store's processes did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SupervisorError {
    /// A process cannot be started.
    #[error("cannot start {who}: {source}")]
    Start {
        /// The nodes in the process.
        who: String,
        /// The underlying error.
        source: io::Error,
    },
    /// A process did not report that it is ready. It has printed the reason on standard error.
    #[error("{who} did not start: {how}")]
    NotReady {
        /// The nodes in the process.
        who: String,
        /// How the process failed.
        how: String,
    },
}

/// Receives a line of text whenever a process exits or is restarted.
pub type LogCallback = Arc<dyn Fn(&str)>;

/// Runs a store's processes, and restarts each one that exits.
pub struct Supervisor {
    ready: Arc<Mutex<Vec<Ready>>>,
    stop: watch::Sender<bool>,
    monitors: Vec<JoinHandle<()>>,
}

impl Supervisor {
    /// Starts all processes and returns when all are ready. Must run within a [`LocalSet`](tokio::task::LocalSet) on
    /// the main thread, because the operating system kills the processes when the thread that started them exits.
    ///
    /// # Errors
    /// If a front end, a bootstrapping replica or every replica fails to start. The other processes are then stopped.
    pub async fn start(spec: LaunchSpec, cluster: &Cluster, log: LogCallback) -> Result<Self, SupervisorError> {
        let (stop, stopped) = watch::channel(false);
        let spec = Arc::new(spec);
        let mut started = Vec::new();
        for nodes in cluster.processes(spec.apart) {
            // Start all processes at once. None may discard a damaged database until one is known to be intact.
            let child = spawn(&spec, cluster, &nodes, OnDamage::Refuse)?;
            started.push((nodes, child));
        }
        let mut supervisor = Self { ready: Arc::default(), stop, monitors: Vec::new() };
        let (mut children, mut failed) = (Vec::new(), Vec::new());
        for (nodes, mut child) in started {
            match await_ready(cluster, &nodes, &mut child).await {
                Ok(ready) => supervisor.note(ready),
                Err(error) if spec.founding || !is_replica(cluster, &nodes[0]) => return Err(error),
                Err(error) => {
                    failed.push((nodes, error));
                    continue;
                }
            }
            children.push((nodes, Some(child)));
        }
        let has_replica = children.iter().any(|(nodes, _)| cluster.replicas.contains(&nodes[0]));
        for (mut nodes, error) in failed {
            if !has_replica {
                log("no replica starts, so nothing was changed; repair one, or use `rumormill store restore`");
                return Err(error);
            }
            let retry = launch(&spec, cluster, &nodes).await;
            // If the retry failed too, run without this replica and start its front ends as separate processes.
            let orphans = if retry.is_err() { nodes.split_off(1) } else { Vec::new() };
            for front_end in orphans {
                let (child, ready) = launch(&spec, cluster, std::slice::from_ref(&front_end)).await?;
                supervisor.note(ready);
                children.push((vec![front_end], Some(child)));
            }
            let retry = retry.inspect_err(|error| log(&format!("{error}; the store runs without it")));
            let (child, ready) = retry.ok().unzip();
            supervisor.note(ready.unwrap_or_default());
            children.push((nodes, child));
        }
        for (nodes, child) in children {
            let monitor = Monitor {
                spec: Arc::clone(&spec),
                cluster: cluster.clone(),
                nodes,
                ready: Arc::clone(&supervisor.ready),
                stopped: stopped.clone(),
                log: Arc::clone(&log),
            };
            supervisor.monitors.push(spawn_local(monitor.supervise(child)));
        }
        Ok(supervisor)
    }

    /// Returns the nodes' readiness reports, ordered by number.
    #[must_use]
    pub fn ready(&self) -> Vec<Ready> {
        self.ready.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Stops all processes gracefully.
    pub async fn stop(self) {
        let _ = self.stop.send(true);
        for monitor in self.monitors {
            let _ = monitor.await;
        }
    }

    fn note(&self, ready: Vec<Ready>) {
        note(&self.ready, ready);
    }
}

/// Restarts one process whenever it exits.
struct Monitor {
    spec: Arc<LaunchSpec>,
    cluster: Cluster,
    nodes: Vec<Place>,
    ready: Arc<Mutex<Vec<Ready>>>,
    stopped: watch::Receiver<bool>,
    log: LogCallback,
}

impl Monitor {
    async fn supervise(mut self, mut running: Option<Child>) {
        let who = who(&self.cluster, &self.nodes);
        let mut pause = PAUSE_MIN;
        loop {
            if let Some(mut child) = running {
                tokio::select! {
                    exit = child.wait() => {
                        let how = exit.map_or_else(|error| error.to_string(), |status| status.to_string());
                        (self.log)(&format!("{who} exited ({how}); restarting it"));
                    }
                    _ = self.stopped.wait_for(|stopped| *stopped) => return end(child).await,
                }
            }
            running = loop {
                tokio::select! {
                    () = tokio::time::sleep(pause) => {}
                    _ = self.stopped.wait_for(|stopped| *stopped) => return,
                }
                let mut stopped = self.stopped.clone();
                let restart = tokio::select! {
                    restart = self.restart() => restart,
                    // A process that is still starting has no work that needs a graceful stop.
                    _ = stopped.wait_for(|stopped| *stopped) => return,
                };
                match restart {
                    Ok(child) => {
                        pause = PAUSE_MIN;
                        break Some(child);
                    }
                    Err(error) => {
                        pause = (pause * 2).min(PAUSE_MAX);
                        (self.log)(&format!("{error}; retrying in {} ms", pause.as_millis()));
                    }
                }
            };
        }
    }

    async fn restart(&self) -> Result<Child, SupervisorError> {
        // A store is bootstrapped only once, so a restart never bootstraps.
        let spec = LaunchSpec { founding: false, ..(*self.spec).clone() };
        let (child, ready) = launch(&spec, &self.cluster, &self.nodes).await?;
        let pid = child.id().unwrap_or_default();
        (self.log)(&format!("{} restarted as process {pid}", who(&self.cluster, &self.nodes)));
        note(&self.ready, ready);
        Ok(child)
    }
}

fn note(all: &Mutex<Vec<Ready>>, ready: Vec<Ready>) {
    let mut all = all.lock().unwrap_or_else(PoisonError::into_inner);
    all.retain(|before| ready.iter().all(|now| now.number != before.number));
    all.extend(ready);
    all.sort_by_key(|ready| ready.number);
}

fn is_replica(cluster: &Cluster, place: &Place) -> bool {
    cluster.replica(place.number).is_ok()
}

/// Names the nodes of a process: `replica 1 with front end 4`.
fn who(cluster: &Cluster, nodes: &[Place]) -> String {
    let name = |place: &Place| {
        let role = if is_replica(cluster, place) { "replica" } else { "front end" };
        format!("{role} {}", place.number)
    };
    let (first, others) = nodes.split_at(1);
    let others: Vec<String> = others.iter().map(name).collect();
    let first: String = first.iter().map(name).collect();
    if others.is_empty() { first } else { format!("{first} with {}", others.join(" and ")) }
}

/// Starts a process with `OnDamage::Recover`, and waits until it is ready.
async fn launch(spec: &LaunchSpec, cluster: &Cluster, nodes: &[Place]) -> Result<(Child, Vec<Ready>), SupervisorError> {
    let mut child = spawn(spec, cluster, nodes, OnDamage::Recover)?;
    await_ready(cluster, nodes, &mut child).await.map(|ready| (child, ready))
}

/// Spawns one process for `nodes`. Every node but the first must be a front end.
fn spawn(spec: &LaunchSpec, cluster: &Cluster, nodes: &[Place], on_damage: OnDamage) -> Result<Child, SupervisorError> {
    let mut command = Command::new(&spec.program);
    command.args(["store", if is_replica(cluster, &nodes[0]) { "replica" } else { "frontend" }, "--cluster"]);
    command.arg(&spec.cluster_file).args(["--parent", &std::process::id().to_string()]);
    for (place, option) in nodes.iter().zip(["--number"].into_iter().chain(std::iter::repeat("--front-end"))) {
        command.args([option, &place.number.to_string()]);
    }
    if spec.founding && cluster.replicas.contains(&nodes[0]) {
        command.arg("--bootstrap");
    }
    if spec.open {
        command.arg("--open");
    }
    if on_damage == OnDamage::Refuse {
        command.arg("--keep-damaged");
    }
    // Give the child its own process group, so that Ctrl-C reaches only the supervisor, which stops it gracefully.
    command.stdin(Stdio::null()).stdout(Stdio::piped()).process_group(0).kill_on_drop(true);
    command.spawn().map_err(|source| SupervisorError::Start { who: who(cluster, nodes), source })
}

/// Waits for the readiness reports of all nodes in a process.
async fn await_ready(cluster: &Cluster, nodes: &[Place], child: &mut Child) -> Result<Vec<Ready>, SupervisorError> {
    let not = |how: String| SupervisorError::NotReady { who: who(cluster, nodes), how };
    let stdout = child.stdout.take().ok_or_else(|| not("it has no output".into()))?;
    let most = MAX_LINE_BYTES * nodes.len() as u64;
    let mut lines = BufReader::new(tokio::io::AsyncReadExt::take(stdout, most)).lines();
    let mut ready = Vec::new();
    while ready.len() < nodes.len() {
        match timeout(READY_WITHIN, lines.next_line()).await {
            Err(_) => return Err(not(format!("it was not ready within {} s", READY_WITHIN.as_secs()))),
            Ok(Err(error)) => return Err(not(error.to_string())),
            Ok(Ok(None)) => return Err(not(describe_exit(child).await)),
            Ok(Ok(Some(line))) => {
                let one = serde_json::from_str(&line);
                ready.push(one.map_err(|error| not(format!("unexpected output: {error}")))?);
            }
        }
    }
    Ok(ready)
}

/// Describes the exit of a process that has closed its output.
async fn describe_exit(child: &mut Child) -> String {
    match timeout(EXIT_WITHIN, child.wait()).await {
        Err(_) => "it printed nothing".into(),
        Ok(Err(error)) => error.to_string(),
        Ok(Ok(status)) => status.to_string(),
    }
}

/// Sends a process SIGTERM, and kills it if it does not exit in time.
async fn end(mut child: Child) {
    if let Some(pid) = child.id() {
        send_signal(pid, Signal::TERM);
    }
    if timeout(EXIT_WITHIN, child.wait()).await.is_err() {
        let _ = child.kill().await;
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use rumormill_net::PeerKey;
    use tokio::sync::Notify;
    use tokio::task::LocalSet;

    use super::*;
    use crate::cluster::{DISK_FORMAT, Settings};

    /// Writes a script that prints a readiness line and exits on its first run, and hangs on later runs.
    fn program(folder: &std::path::Path) -> PathBuf {
        let ready = r#"{"role": "replica", "number": 1, "pid": 1, "address": "127.0.0.1:9"}"#;
        let text = format!(
            "#!/bin/sh\nmkdir '{}/began' 2>/dev/null && echo '{ready}' && exit 0\nexec sleep 60\n",
            folder.display()
        );
        let path = folder.join("program");
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o700)).unwrap();
        path
    }

    #[tokio::test]
    async fn stopping_does_not_wait_for_a_restarting_process() {
        let folder = tempfile::tempdir().unwrap();
        let (address, key) = (([127, 0, 0, 1], 9).into(), PeerKey([1; 32]));
        let place = Place { number: 1, key, address, folder: "1".into(), http: None, redis: None };
        let (replicas, front_ends) = (vec![place], Vec::new());
        let spares = Vec::new();
        let cluster = Cluster {
            replicas,
            front_ends,
            spares,
            settings: Settings::for_replicas(1),
            founded: true,
            disk_format: DISK_FORMAT,
        };
        let (program, cluster_file) = (program(folder.path()), folder.path().into());
        let spec = LaunchSpec { program, cluster_file, founding: false, apart: false, open: false };
        let died = Arc::new(Notify::new());
        let on_exit = Arc::clone(&died);
        let scenario = async {
            let supervisor = Supervisor::start(spec, &cluster, Arc::new(move |_| on_exit.notify_one())).await.unwrap();
            died.notified().await;
            tokio::time::sleep(3 * PAUSE_MIN).await;
            timeout(EXIT_WITHIN, supervisor.stop()).await.expect("it stops well before the readiness timeout");
        };
        LocalSet::new().run_until(scenario).await;
    }
}
