//! The agent: a copy of this program on another host, which runs shards or peers for a coordinator.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rumormill_core::{Parameters, Value};
use rumormill_experiment::{Problems, Program};
use rumormill_net::cluster::{Channel, attach};
use rumormill_net::supervisor::{ScratchFolder, serve_peers};
use rumormill_programs::python::Interpreter;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::bundle::{Bundle, unpacked_path};
use super::shard::Payload;
use super::{Job, images};
use crate::Workbench;
use crate::registry::{INTERPRETER_PARAMETER, PROGRAM_PARAMETER};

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
                    let cores = || std::thread::available_parallelism().map_or(1, |cores| cores.get() as u32);
                    let job: Job = serde_json::from_str(&job)?;
                    let job = job.select_python(remote_python.as_deref()).map(|()| job);
                    self.serve_shards(channel, job, scratch.path(), threads.unwrap_or_else(cores)).await;
                }
                Task::Peers { python, remote_python, .. } => {
                    // Real peers are not replayed, so a different Python version is acceptable.
                    let python = remote_python.or_else(|| python?.find_equivalent(None).ok());
                    let localize = |parameters: &mut Parameters| relocate(parameters, scratch.path(), python.clone());
                    serve_peers(channel, self.peer.binary.clone(), localize).await
                }
            }
            Ok(())
        });
        // Do not wait for the runtime's threads: one may be blocked reading standard input.
        runtime.shutdown_background();
        served
    }

    async fn serve_shards(&self, mut channel: Channel, job: Result<Job, Problems>, copy: &Path, threads: u32) {
        static RUNS: AtomicU64 = AtomicU64::new(0);
        while let Ok(number) = channel.receiver.recv::<u32>().await {
            // The coordinator now waits for the result, so no shard's number can come between the chunks of an image.
            let needed = job.as_ref().map(|job| job.images.clone()).unwrap_or_default();
            let fetching = tokio::task::spawn_blocking(move || (images::fetch(&needed, &mut channel), channel));
            let Ok((fetched, returned)) = fetching.await else { return };
            channel = returned;
            let Channel { sender, receiver } = &mut channel;
            if let Err(why) = fetched {
                sender.send(&Report::Done(Err(why))).await;
                continue;
            }
            let (workbench, job, copy, (done, result)) =
                (self.clone(), job.clone(), copy.to_owned(), oneshot::channel());
            RUNS.store(0, Ordering::Relaxed);
            // The cancellation flag is never set, because the agent stops a shard by exiting.
            std::thread::spawn(move || {
                let progress = || _ = RUNS.fetch_add(1, Ordering::Relaxed);
                let never = AtomicBool::new(false);
                let run = |job| workbench.run_shard(&job, number, Some(&copy), threads, &progress, &never);
                let _ = done.send(job.and_then(run));
            });
            let work = async {
                tokio::pin!(result);
                let result = loop {
                    match tokio::time::timeout(Duration::from_millis(500), &mut result).await {
                        Ok(Ok(Ok(Some(shard)))) => break Ok(shard.payload),
                        Ok(Ok(Err(problems))) => break Err(problems.to_string()),
                        Ok(_) => break Err("the shard panicked".into()),
                        Err(_) => sender.send(&Report::Progress(RUNS.load(Ordering::Relaxed))).await,
                    }
                };
                sender.send(&Report::Done(result)).await;
            };
            // The coordinator sends nothing until it has the result, so `recv` returns only on a disconnect.
            tokio::select! {
                biased;
                () = work => {}
                _ = receiver.recv::<()>() => return,
            }
        }
    }
}

/// Redirects the run's program to its unpacked copy, and adds this host's Python interpreter to the parameters.
fn relocate(parameters: &mut Parameters, copy: &Path, python: Option<String>) {
    if let Some(Value::Text(text)) = parameters.0.get_mut(PROGRAM_PARAMETER)
        && let Ok(mut program) = serde_json::from_str::<Program>(text)
    {
        program.folder = unpacked_path(copy, &program.folder);
        *text = serde_json::to_string(&program).unwrap_or_default();
        parameters.0.extend(python.map(|name| (INTERPRETER_PARAMETER.into(), Value::Text(name))));
    }
}
