//! Child processes. A dedicated thread spawns them, and one task for each child signals and reaps it.

use std::collections::VecDeque;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rumormill_fs::process::{Signal, send_signal};
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

/// Number of trailing lines of a child's standard error that are kept.
const MAX_LINES: usize = 20;

/// Maximum length of a captured line of a child's output, in bytes.
const MAX_LINE_BYTES: usize = 400;

/// Maximum number of signals queued for one child.
const MAX_SIGNALS: usize = 16;

/// The exit status of a child.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
pub(super) struct Exit {
    /// The exit code or signal, in readable form.
    pub how: String,
    /// Whether the child was killed by a signal.
    pub signalled: bool,
    pub is_success: bool,
    /// The last lines of the child's standard error.
    pub stderr: String,
}

#[derive(Debug)]
pub(super) struct Running {
    pub pid: u32,
    pub signals: mpsc::Sender<Signal>,
}

/// Spawns children from a dedicated thread that lives as long as the run. The kernel kills a child when the *thread*
/// that spawned it exits, and tokio's threads may exit mid-run.
#[derive(Debug)]
pub(super) struct Spawner {
    requests: mpsc::Sender<(Command, oneshot::Sender<io::Result<Child>>)>,
}

impl Spawner {
    /// Starts the spawning thread.
    pub fn open() -> io::Result<Self> {
        let (requests, mut waiting) = mpsc::channel::<(Command, oneshot::Sender<io::Result<Child>>)>(1);
        let runtime = tokio::runtime::Handle::current();
        std::thread::Builder::new().name("rumormill-nursery".into()).spawn(move || {
            let _within = runtime.enter();
            while let Some((mut command, spawned)) = waiting.blocking_recv() {
                // If the requester is gone, the child is dropped, which kills it.
                let _ = spawned.send(command.spawn());
            }
        })?;
        Ok(Self { requests })
    }

    /// Spawns a process in its own process group, so that Ctrl-C reaches only the supervisor. The returned future feeds
    /// `input` to the child's stdin and resolves when the child exits. Dropping the future kills the child.
    pub async fn start(
        &self,
        binary: &Path,
        args: &[String],
        input: Vec<u8>,
    ) -> io::Result<(Running, impl Future<Output = Exit> + use<>)> {
        let mut command = Command::new(binary);
        command
            .args(args)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true);
        let (spawned, child) = oneshot::channel();
        let closed = || io::Error::other("the thread that starts processes has ended");
        self.requests.send((command, spawned)).await.map_err(|_| closed())?;
        let mut child = child.await.map_err(|_| closed())??;
        let pid = child.id().ok_or_else(|| io::Error::other("the process exited immediately"))?;
        let (signals, wanted) = mpsc::channel(MAX_SIGNALS);
        let stdin = child.stdin.take();
        let monitor = async move {
            let feed = async {
                if let Some(mut stdin) = stdin {
                    // Ignore write errors: a child that exits early reports why on standard error.
                    let _ = stdin.write_all(&input).await;
                }
            };
            let (exit, ()) = tokio::join!(monitor(child, wanted), feed);
            exit
        };
        Ok((Running { pid, signals }, monitor))
    }
}

/// Forwards signals to a child until it exits. The child is reaped only here, so no signal can hit a reused PID.
async fn monitor(mut child: Child, mut wanted: mpsc::Receiver<Signal>) -> Exit {
    let stderr = child.stderr.take();
    let (last_lines, lines) = oneshot::channel();
    if let Some(stderr) = stderr {
        tokio::spawn(async move { last_lines.send(tail_with(stderr, |_| {}).await) });
    }
    let status = loop {
        tokio::select! {
            status = child.wait() => break status,
            Some(signal) = wanted.recv() => {
                if let Some(pid) = child.id() {
                    send_signal(pid, signal);
                }
            }
        }
    };
    // A grandchild may hold the pipe open, so the wait is bounded.
    let stderr = timeout(Duration::from_millis(200), lines).await.ok().and_then(Result::ok).unwrap_or_default();
    let is_success = status.as_ref().is_ok_and(ExitStatus::success);
    let (how, signalled) = match status {
        Ok(status) => (describe(status), status.signal().is_some()),
        Err(error) => (format!("lost: {error}"), false),
    };
    Exit { how, signalled, is_success, stderr }
}

fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => "unknown".into(),
    }
}

/// Reads to the end of the input and returns its last lines. Calls `on_line` with each line.
pub(crate) async fn tail_with(from: impl AsyncRead + Unpin, mut on_line: impl FnMut(&str)) -> String {
    let mut lines = VecDeque::new();
    let mut from = BufReader::new(from);
    let mut line = Vec::new();
    loop {
        line.clear();
        let ended = !read_line(&mut from, &mut line).await;
        if !line.is_empty() {
            if lines.len() == MAX_LINES {
                lines.pop_front();
            }
            let text = String::from_utf8_lossy(&line).into_owned();
            tracing::debug!(target: "rumormill::peer", "{text}");
            on_line(&text);
            lines.push_back(text);
        }
        if ended {
            return lines.make_contiguous().join("\n");
        }
    }
}

/// Reads a line, truncated to [`MAX_LINE_BYTES`]. Returns false at the end of the input.
pub(crate) async fn read_line(from: &mut (impl tokio::io::AsyncBufRead + Unpin), line: &mut Vec<u8>) -> bool {
    loop {
        let Ok(bytes) = from.fill_buf().await else { return false };
        if bytes.is_empty() {
            return false;
        }
        let end = bytes.iter().position(|&byte| byte == b'\n');
        let part = &bytes[..end.unwrap_or(bytes.len())];
        line.extend(&part[..part.len().min(MAX_LINE_BYTES.saturating_sub(line.len()))]);
        let used = part.len() + usize::from(end.is_some());
        from.consume(used);
        if end.is_some() {
            return true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_the_tail_of_a_childs_output_is_kept() {
        let output: String = (0..100).map(|line| format!("line {line}\n")).collect();
        let kept = tail_with(output.as_bytes(), |_| {}).await;
        assert!(kept.starts_with("line 80\n") && kept.ends_with("line 99"), "{kept}");
        let long = tail_with(vec![b'x'; 1 << 20].as_slice(), |_| {}).await;
        assert_eq!(long.len(), MAX_LINE_BYTES);
    }
}
