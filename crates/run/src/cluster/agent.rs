//! The agent: a copy of this program on another host, which runs shards or peers for a coordinator.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rumormill_core::{Parameters, Value};
use rumormill_experiment::{Problems, Program};
use rumormill_net::cluster::{Channel, Sender, attach};
use rumormill_net::supervisor::{ScratchFolder, serve_peers};
use rumormill_programs::python::Interpreter;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::bundle::{Bundle, unpacked_path};
use super::shard::Payload;
use super::{Job, Shard, images};
use crate::Workbench;
use crate::registry::{INTERPRETER_PARAMETER, PROGRAM_PARAMETER};

/// The interval at which an agent reports its progress.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);

/// The number of runs that the agent's current shard has completed.
static RUNS: AtomicU64 = AtomicU64::new(0);

/// The coordinator's first message.
#[derive(Serialize, Deserialize)]
pub(crate) enum Task {
    /// Run shards of the JSON-encoded `job`. Later messages carry the shard numbers. `threads` defaults to all cores.
    Shards { job: String, threads: Option<u32>, bundle: Bundle, remote_python: Option<String> },
    /// Run real peer processes for the coordinator.
    Peers { bundle: Bundle, python: Option<Interpreter>, remote_python: Option<String> },
}

/// An agent's report to the coordinator about the shard that it is running.
#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    /// The number of runs completed so far.
    Progress(u64),
    /// The shard's result, or the message of its error.
    Done(Result<Payload, String>),
    /// A request for the image that the job knows by this name.
    NeedsImage(String),
}

impl Workbench {
    /// Serves the coordinator that started this process, until the connection closes or times out.
    ///
    /// # Errors
    /// When no coordinator started this process, or the job's files cannot be stored.
    pub fn serve_as_agent(&self) -> io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let served = runtime.block_on(async {
            let mut channel = attach().await?;
            let scratch = ScratchFolder::new()?;
            // The coordinator disconnects without sending a task if another host fails.
            let Ok(task) = channel.receiver.recv::<Task>().await else { return Ok(()) };
            let (Task::Shards { bundle, .. } | Task::Peers { bundle, .. }) = &task;
            bundle.unpack(scratch.path())?;
            match task {
                Task::Shards { job, threads, remote_python, .. } => {
                    let job: Job = serde_json::from_str(&job)?;
                    let job = job.select_python(remote_python.as_deref()).map(|()| job);
                    self.serve_shards(channel, job, scratch.path(), threads.unwrap_or_else(cores)).await;
                }
                Task::Peers { python, remote_python, .. } => {
                    // Real peers are not replayed, so a different Python version is acceptable.
                    let python = remote_python.or_else(|| python?.find_equivalent(None).ok());
                    serve_peers(channel, self.peer.binary.clone(), |parameters: &mut Parameters| {
                        relocate(parameters, scratch.path(), python.clone());
                    })
                    .await
                }
            }
            Ok(())
        });
        // Do not wait for the runtime's threads: one may be blocked reading standard input.
        runtime.shutdown_background();
        served
    }

    /// Runs each shard whose number the coordinator sends. If `job` is an error, that is the result of each.
    async fn serve_shards(&self, mut channel: Channel, job: Result<Job, Problems>, copy: &Path, threads: u32) {
        while let Ok(number) = channel.receiver.recv::<u32>().await {
            // The coordinator now waits for the result, so no shard's number can come between the chunks of an image.
            let needed = job.as_ref().map(|job| job.images.clone()).unwrap_or_default();
            let fetching = tokio::task::spawn_blocking(move || (images::fetch(&needed, &mut channel), channel));
            let Ok((fetched, returned)) = fetching.await else { return };
            channel = returned;
            let Channel { sender, receiver } = &mut channel;
            if let Err(error) = fetched {
                sender.send(&Report::Done(Err(error.to_string()))).await;
                continue;
            }
            let result = self.spawn_shard(job.clone(), number, copy, threads);
            // The coordinator sends nothing until it has the result, so `recv` returns only on a disconnect.
            tokio::select! {
                biased;
                () = report_until_done(result, sender) => {}
                _ = receiver.recv::<()>() => return,
            }
        }
    }

    /// Starts a shard on its own thread, from the bundle that is unpacked in `copy`.
    fn spawn_shard(&self, job: Result<Job, Problems>, number: u32, copy: &Path, threads: u32) -> PendingShard {
        let workbench = self.clone();
        let copy = copy.to_owned();
        let (done, result) = oneshot::channel();
        RUNS.store(0, Ordering::Relaxed);
        std::thread::spawn(move || {
            // The cancellation flag is never set, because the agent stops a shard by exiting.
            let never = AtomicBool::new(false);
            let shard = job.and_then(|job| workbench.run_shard(&job, number, Some(&copy), threads, &count_run, &never));
            let _ = done.send(shard);
        });
        result
    }
}

/// The result of a shard whose thread is running.
type PendingShard = oneshot::Receiver<Result<Option<Shard>, Problems>>;

fn count_run() {
    RUNS.fetch_add(1, Ordering::Relaxed);
}

fn cores() -> u32 {
    std::thread::available_parallelism().map_or(1, |cores| cores.get() as u32)
}

/// Sends the coordinator a shard's progress, and finally its result.
async fn report_until_done(mut pending: PendingShard, sender: &Sender) {
    let received = loop {
        match tokio::time::timeout(REPORT_INTERVAL, &mut pending).await {
            Ok(received) => break received,
            Err(_) => sender.send(&Report::Progress(RUNS.load(Ordering::Relaxed))).await,
        }
    };
    let result = match received {
        Ok(Ok(Some(shard))) => Ok(shard.payload),
        Ok(Err(problems)) => Err(problems.to_string()),
        Ok(Ok(None)) | Err(_) => Err("the shard panicked".into()),
    };
    sender.send(&Report::Done(result)).await;
}

/// Redirects the run's program to its unpacked copy, and adds this host's Python interpreter to the parameters.
fn relocate(parameters: &mut Parameters, copy: &Path, python: Option<String>) {
    if let Some(Value::Text(text)) = parameters.0.get_mut(PROGRAM_PARAMETER)
        && let Ok(mut program) = serde_json::from_str::<Program>(text)
    {
        program.folder = unpacked_path(copy, &program.folder);
        *text = serde_json::to_string(&program).unwrap_or_default();
        if let Some(python) = python {
            parameters.0.insert(INTERPRETER_PARAMETER.into(), Value::Text(python));
        }
    }
}
