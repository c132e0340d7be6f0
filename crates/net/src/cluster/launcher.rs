//! An `ssh` or `srun` process, and the bootstrap script that it runs on each host.
//!
//! The script reads a line with the program's path (empty to use the host's cache) and replies `have` or `need`. It
//! then reads the length-prefixed executable and starts the agent. The agent replies with its build hash, and reads a
//! line that tells it how to connect.

use std::io;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rumormill_fs::process::{GRACE_PERIOD, Process, Signal};
use tokio::io::{AsyncWriteExt as _, BufReader};
use tokio::process::{ChildStderr, ChildStdin, ChildStdout};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::ClusterError;
use crate::supervisor::child::{read_line, tail_with};

/// The prefix of status lines from the script and the agent. Other output, such as a login banner, is skipped.
pub(super) const MARK: &str = "rumormill:";

/// The bootstrap script. It is one line without single quotes, `!` or backslashes, so that any login shell passes it on
/// unchanged. It also removes cached builds that were not used for a week.
const SCRIPT: &str = "read -r b || exit; c=${XDG_CACHE_HOME:-$HOME/.cache}/rumormill; d=$c/BUILD; \
    [ -n \"$b\" ] || { b=$d/rumormill; touch -c \"$d\"; }; \
    if [ -x \"$b\" ]; then echo rumormill:have $(uname -n); else echo rumormill:need $(uname -n); fi; \
    read -r n || exit; \
    if [ -x \"$b\" ]; then [ \"$n\" = 0 ] || head -c \"$n\" >/dev/null; else \
    mkdir -p \"$d\" && t=$(mktemp \"$b.XXXXXX\") && head -c \"$n\" >\"$t\" && [ $(wc -c <\"$t\") -eq \"$n\" ] && \
    chmod 700 \"$t\" && { [ -x \"$b\" ] || mv \"$t\" \"$b\"; }; rm -f \"$t\"; \
    find \"$c/\" -mindepth 1 -maxdepth 1 -mtime +7 -exec rm -rf {} +; fi; \
    \"$b\" agent || echo rumormill:failed $(uname -n)";

/// The timeout for each bootstrap step once the script is running.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(120);

/// Appends troubleshooting advice if `output` shows that the executable is incompatible with the host.
#[must_use]
pub fn with_advice(output: &str) -> String {
    let advice = if output.contains("GLIBC_") && output.contains("not found") {
        "the host has an older glibc than this program needs; build the program on that host and use that build everywhere"
    } else if output.contains("Exec format error") {
        "the host has another processor architecture; submit from a machine of its kind"
    } else if output.contains("/rumormill: Permission denied") {
        "the program's folder is probably mounted noexec there; set XDG_CACHE_HOME on the host to a folder that allows \
         programs, or install this build and name it with --remote-binary"
    } else {
        return output.into();
    };
    format!("{output}\n{advice}")
}

/// The program that the hosts run.
pub(super) struct Program<'a> {
    pub binary: &'a Path,
    pub build: String,
    /// The program's path on the hosts, if it is preinstalled.
    pub remote: Option<&'a str>,
}

impl Program<'_> {
    pub fn script(&self) -> String {
        SCRIPT.replace("BUILD", &self.build)
    }
}

/// The `ssh` or `srun` processes that keep a run's agents alive. They are terminated on drop.
#[derive(Debug)]
pub struct Launchers {
    pub(super) processes: Vec<Process>,
    /// Keeps the agents' QUIC connections open.
    pub(super) _endpoint: Option<quinn::Endpoint>,
}

impl Launchers {
    /// Gives the agents time to clean up and exit. Drop their channels first.
    pub async fn finish(mut self) {
        let deadline = Instant::now() + GRACE_PERIOD;
        while Instant::now() < deadline && self.processes.iter_mut().any(Process::is_running) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// An `ssh` or `srun` process during the bootstrap.
pub(super) struct Launcher {
    pub process: Process,
    pub stdin: ChildStdin,
    pub stdout: BufReader<ChildStdout>,
    stderr: JoinHandle<String>,
    /// How error messages refer to this launcher's hosts.
    name: String,
}

impl Launcher {
    /// Spawns the launcher. `on_line` is called with each line of its standard error.
    pub fn spawn(mut command: Command, name: &str, on_line: impl FnMut(&str) + Send + 'static) -> io::Result<Self> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        // Terminate gracefully, because a SIGKILL would make `srun` leak its allocation.
        let mut process = Process::spawn_graceful(command)?;
        let pipes = process.child.stdin.take().zip(process.child.stdout.take()).zip(process.child.stderr.take());
        let ((stdin, stdout), stderr) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        let (stdin, stdout) = (ChildStdin::from_std(stdin)?, BufReader::new(ChildStdout::from_std(stdout)?));
        let stderr = tokio::spawn(tail_with(ChildStderr::from_std(stderr)?, on_line));
        Ok(Self { process, stdin, stdout, stderr, name: name.into() })
    }

    /// Starts the agents on `count` hosts and checks their builds. They then wait for connection instructions. `wait`
    /// is the timeout for the first host's response.
    pub async fn bootstrap(&mut self, program: &Program<'_>, count: u32, wait: Duration) -> Result<(), ClusterError> {
        self.write_line(program.remote.unwrap_or_default()).await;
        let mut is_needed = false;
        for index in 0..count {
            let (word, host) = self.answer(if index == 0 { wait } else { STEP_TIMEOUT }).await?;
            if let (Some(path), "need") = (program.remote, word.as_str()) {
                return Err(ClusterError::Host {
                    host,
                    why: format!("{path} is not an executable there, or its folder is mounted noexec"),
                });
            }
            is_needed |= word == "need";
        }
        if is_needed {
            self.send_binary(program.binary).await?;
        } else {
            self.write_line("0").await;
        }
        for _ in 0..count {
            let (build, host) = self.answer(STEP_TIMEOUT).await?;
            if build != program.build {
                let advice = match program.remote {
                    Some(_) => "install this build there, or omit --remote-binary",
                    None => "delete ~/.cache/rumormill there",
                };
                return Err(ClusterError::Build { host, theirs: build, ours: program.build.clone(), advice });
            }
        }
        Ok(())
    }

    /// Sends a line to the hosts. Write errors are ignored, because the next read fails and reports the cause.
    pub async fn write_line(&mut self, line: &str) {
        let _ = self.stdin.write_all(format!("{line}\n").as_bytes()).await;
    }

    async fn send_binary(&mut self, binary: &Path) -> io::Result<()> {
        use tokio::io::AsyncReadExt as _;
        let mut file = tokio::fs::File::open(binary).await?;
        self.write_line(&file.metadata().await?.len().to_string()).await;
        let mut chunk = Vec::with_capacity(1 << 20);
        while file.read_buf(&mut chunk).await? > 0
            && let Ok(Ok(())) = timeout(STEP_TIMEOUT, self.stdin.write_all(&chunk)).await
        {
            chunk.clear();
        }
        Ok(())
    }

    /// Reads the next status line from any host, and returns the status and the host's name.
    pub async fn answer(&mut self, wait: Duration) -> Result<(String, String), ClusterError> {
        let next = async {
            loop {
                let mut line = Vec::new();
                read_line(&mut self.stdout, &mut line).await.then_some(())?;
                let line = String::from_utf8_lossy(&line);
                if let Some((word, host)) = line.split_once(MARK).and_then(|(_, rest)| rest.trim().split_once(' ')) {
                    return Some((word.to_string(), host.to_string()));
                }
            }
        };
        match timeout(wait, next).await {
            Ok(Some((word, host))) if word == "failed" => Err(self.failure(Some(host), "it exited").await),
            Ok(Some(answer)) => Ok(answer),
            Ok(None) => Err(self.failure(None, "the connection was closed").await),
            Err(_) => Err(self.failure(None, &format!("no response for {} s", wait.as_secs())).await),
        }
    }

    /// Terminates the launcher and returns an error with its last output, or with `why` if there is none.
    pub async fn failure(&mut self, host: Option<String>, why: &str) -> ClusterError {
        let mut output = timeout(Duration::from_millis(500), &mut self.stderr).await;
        if output.is_err() && self.process.is_running() {
            self.process.signal(Signal::TERM);
            output = timeout(GRACE_PERIOD, &mut self.stderr).await;
        }
        let output = output.ok().and_then(Result::ok).filter(|output| !output.trim().is_empty());
        let why = output.map_or_else(|| why.into(), |output| with_advice(output.trim()));
        ClusterError::Host { host: host.unwrap_or_else(|| self.name.clone()), why }
    }
}
