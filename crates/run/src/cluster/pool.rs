//! Runs a job's shards on agents. An idle agent takes the next shard, and a lost host's shard is reassigned.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rumormill_experiment::Problems;
use rumormill_net::cluster::{Agent, Channel, Cluster, Sender, with_advice};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::agent::{Report, Task};
use super::images::{self, Images};
use super::{Results, problem};
use crate::Workbench;

/// How often cancellation is checked and progress is reported.
const TICK: Duration = Duration::from_millis(100);

/// A status update from a coordinator that is waiting for shards.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum JobEvent<'a> {
    /// The number of runs so far.
    Progress(u64),
    /// A status message for the user.
    Note(&'a str),
    /// Slurm's controller has stopped answering, with this error. The coordinator keeps waiting.
    Outage(&'a str),
    /// A host lacks an image, and is being sent it.
    CopyingImage {
        /// The image, as the experiment names it.
        image: &'a str,
        /// The host's name.
        host: &'a str,
    },
}

impl Workbench {
    /// Runs the shards that have no result yet, with one agent per host, until all are complete or `cancel` is set.
    /// Waits for the agents to exit. See [`Workbench::merge`] for `copy`.
    ///
    /// # Errors
    /// When an agent cannot be started, a shard cannot run, or all hosts are lost.
    pub fn run_on_agents(
        &self,
        results: &mut Results,
        cluster: &Cluster,
        copy: Option<&Path>,
        watch: &dyn Fn(JobEvent<'_>),
        cancel: &AtomicBool,
    ) -> Result<(), Problems> {
        let (job, bundle) = self.bundle_of(&results.job, copy)?;
        let job = serde_json::to_string(&job).map_err(problem)?;
        let task = Task::Shards { job, threads: cluster.cpus, bundle, remote_python: cluster.remote_python.clone() };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(problem)?;
        runtime.block_on(async {
            let (agents, launchers) = tokio::select! {
                connected = cluster.connect(&self.peer.binary) => connected.map_err(problem)?,
                () = cancelled(cancel) => return Ok(()),
            };
            let dispatched = tokio::select! {
                dispatched = dispatch_shards(agents, &task, results, watch) => dispatched,
                () = cancelled(cancel) => Ok(()),
            };
            launchers.finish().await;
            dispatched
        })
    }
}

/// Completes once `cancel` is set.
async fn cancelled(cancel: &AtomicBool) {
    while !cancel.load(Ordering::Relaxed) {
        tokio::time::sleep(TICK).await;
    }
}

/// Passes on an agent's reports until it is lost, and sends it those of the job's images that it asks for.
async fn listen(host: String, channel: Channel, images: Images, reports: mpsc::Sender<(String, io::Result<Report>)>) {
    let Channel { sender, mut receiver } = channel;
    let mut failed_transfer = None;
    loop {
        let report = match failed_transfer.take() {
            Some(report) => report,
            None => receiver.recv::<Report>().await,
        };
        let wanted = if let Ok(Report::NeedsImage(name)) = &report { images.get(name) } else { None };
        let is_last = report.is_err();
        if reports.send((host.clone(), report)).await.is_err() || is_last {
            return;
        }
        if let Some(digest) = wanted {
            failed_transfer = images::send(digest.clone(), &sender, &mut receiver).await;
        }
    }
}

/// A host whose agent is still connected.
struct Worker {
    sender: Sender,
    /// The shard that the agent is running, or `None` if it is idle.
    shard: Option<RunningShard>,
}

#[derive(Clone, Copy)]
struct RunningShard {
    number: u32,
    /// The number of its runs that are complete.
    runs: u64,
}

/// Gives each idle agent a missing shard, and collects the results until none is missing.
async fn dispatch_shards(
    agents: Vec<Agent>,
    task: &Task,
    results: &mut Results,
    watch: &dyn Fn(JobEvent<'_>),
) -> Result<(), Problems> {
    let (report_sender, mut reports) = mpsc::channel(agents.len());
    let mut readers = JoinSet::new();
    let mut workers = BTreeMap::new();
    for Agent { host, channel, .. } in agents {
        channel.sender.send(task).await;
        workers.insert(host.clone(), Worker { sender: channel.sender.clone(), shard: None });
        readers.spawn(listen(host, channel, results.job.images.clone(), report_sender.clone()));
    }
    loop {
        let mut waiting = results.missing();
        if waiting.is_empty() {
            return Ok(());
        }
        let running: BTreeMap<u32, u64> =
            workers.values().filter_map(|worker| worker.shard).map(|shard| (shard.number, shard.runs)).collect();
        watch(JobEvent::Progress(results.progress(|number| running.get(&number).copied().unwrap_or(0))));
        waiting.retain(|number| !running.contains_key(number));
        let idle = workers.values_mut().filter(|worker| worker.shard.is_none());
        for (worker, number) in idle.zip(waiting) {
            worker.shard = Some(RunningShard { number, runs: 0 });
            worker.sender.send(&number).await;
        }

        let Some((host, report)) = reports.recv().await else { return Ok(()) };
        match report {
            Ok(Report::Progress(runs)) => {
                if let Some(Worker { shard: Some(shard), .. }) = workers.get_mut(&host) {
                    shard.runs = runs;
                }
            }
            Ok(Report::Done(result)) => {
                let Some(worker) = workers.get_mut(&host) else { continue };
                let Some(RunningShard { number, .. }) = worker.shard.take() else { continue };
                match result {
                    Ok(payload) => results.insert(number, payload),
                    Err(why) => return Err(problem(format!("shard {number} on {host}: {}", with_advice(&why)))),
                }
            }
            Ok(Report::NeedsImage(image)) => watch(JobEvent::CopyingImage { image: &image, host: &host }),
            Err(error) if workers.len() == 1 => {
                let message = format!("{host} was lost ({error}), and no other host is left; there is no result");
                return Err(problem(message));
            }
            Err(error) => {
                workers.remove(&host);
                watch(JobEvent::Note(&format!("{host} was lost ({error}); the other hosts take over its work")));
            }
        }
    }
}
