//! Runs a job's shards on agents. An idle agent takes the next shard, and a lost host's shard is reassigned.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rumormill_experiment::Problems;
use rumormill_net::cluster::{Agent, Channel, Cluster, with_advice};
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
        let (job, remote_python) = (serde_json::to_string(&job).map_err(problem)?, cluster.remote_python.clone());
        let task = Task::Shards { job, threads: cluster.cpus, bundle, remote_python };
        let cancelled = async || {
            while !cancel.load(Ordering::Relaxed) {
                tokio::time::sleep(TICK).await;
            }
        };
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(problem)?.block_on(async {
            let (agents, launchers) = tokio::select! {
                connected = cluster.connect(&self.peer.binary) => connected.map_err(problem)?,
                () = cancelled() => return Ok(()),
            };
            let dispatched = tokio::select! {
                dispatched = dispatch_shards(agents, &task, results, watch) => dispatched,
                () = cancelled() => Ok(()),
            };
            launchers.finish().await;
            dispatched
        })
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

async fn dispatch_shards(
    agents: Vec<Agent>,
    task: &Task,
    results: &mut Results,
    watch: &dyn Fn(JobEvent<'_>),
) -> Result<(), Problems> {
    let ((report_sender, mut reports), mut readers) = (mpsc::channel(agents.len()), JoinSet::new());
    // For each live host: its sender, its current shard, and the number of runs completed in that shard.
    let mut hosts = BTreeMap::new();
    for Agent { host, channel, .. } in agents {
        channel.sender.send(task).await;
        hosts.insert(host.clone(), (channel.sender.clone(), None::<(u32, u64)>));
        readers.spawn(listen(host, channel, results.job.images.clone(), report_sender.clone()));
    }
    loop {
        let mut waiting = results.missing();
        if waiting.is_empty() {
            return Ok(());
        }
        let running: BTreeMap<u32, u64> = hosts.values().filter_map(|(_, shard)| *shard).collect();
        watch(JobEvent::Progress(results.progress(|number| running.get(&number).copied().unwrap_or(0))));
        waiting.retain(|number| !running.contains_key(number));
        for ((sender, shard), number) in hosts.values_mut().filter(|(_, shard)| shard.is_none()).zip(waiting) {
            *shard = Some((number, 0));
            sender.send(&number).await;
        }
        let Some((host, report)) = reports.recv().await else { return Ok(()) };
        let is_last = hosts.len() == 1;
        match (report, hosts.get_mut(&host).map(|(_, shard)| shard)) {
            (Ok(Report::Progress(runs)), Some(Some((_, before)))) => *before = runs,
            (Ok(Report::Done(payload)), Some(shard @ &mut Some((number, _)))) => {
                let failed = |why: String| problem(format!("shard {number} on {host}: {}", with_advice(&why)));
                results.insert(number, payload.map_err(failed)?);
                *shard = None;
            }
            (Ok(Report::NeedsImage(image)), _) => watch(JobEvent::CopyingImage { image: &image, host: &host }),
            (Ok(_), _) => {}
            (Err(error), _) if is_last => {
                return Err(problem(format!(
                    "{host} was lost ({error}), and no other host is left; there is no result"
                )));
            }
            (Err(error), _) => {
                hosts.remove(&host);
                watch(JobEvent::Note(&format!("{host} was lost ({error}); the other hosts take over its work")));
            }
        }
    }
}
