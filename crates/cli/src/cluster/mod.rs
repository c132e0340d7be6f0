//! Sharded searches and sweeps: `--on`, `--shard`, `rumormill collect` and `rumormill merge`.

pub(crate) mod args;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context as _, anyhow};
use rumormill_fs::process::Watchdog;
use rumormill_run::Workbench;
use rumormill_run::cluster::{
    Array, Capacity, Cluster, EXTENSION, Engine, Followed, Job, JobEvent, Merged, Results, Shard, is_array_too_large,
    with_advice,
};
use serde_json::json;

use self::args::{ClusterArgs, ReportArgs, ShardNumber};
use crate::bar::Bar;
use crate::budget::Budget;
use crate::interrupt::Interrupt;
use crate::search_report::{self, Reporter, RowCommand, program, shell_word};
use crate::{CommandResult, Context, Exit, Failure, Run, output, sweep};

/// The parent directory of all Slurm job directories.
const JOBS: &str = "jobs";

/// The default maximum number of hosts for a Slurm job without a shared file system.
const AGENTS_MAX: u32 = 16;

/// The default number of shards for each task that Slurm can run at once.
const SHARDS_PER_SLURM_TASK: u32 = 2;

/// The default number of shards for each SSH host.
const SHARDS_PER_SSH_HOST: u32 = 8;

/// Tracks a sharded job's progress, collects its results and reports them.
struct Coordinator<'a> {
    workbench: &'a Workbench,
    report: &'a ReportArgs,
    results: Results,
    interrupt: Interrupt,
    bar: Bar,
    budget: Budget,
}

/// Runs a job on the cluster given by `--on`, or runs the single shard given by `--shard`.
pub(crate) fn run(
    job: Job,
    args: &ClusterArgs,
    threads: Option<u32>,
    report: &ReportArgs,
    workbench: &Workbench,
) -> CommandResult {
    let Some(cluster) = args.cluster(threads)? else {
        let ShardNumber { number, total } = args.shard.unwrap_or(ShardNumber { number: 1, total: 1 });
        return run_shard(&job.in_shards(total), number, crate::args::threads(threads), report, workbench);
    };
    let shards = shard_count(&job, &cluster, args.shards)?;
    let mut coordinator = Coordinator::new(workbench, report, Results::new(job.clone().in_shards(shards)));
    // A job can wait in Slurm's queue for any time, so there the budget is only that of each shard.
    if cluster.engine != Engine::Slurm {
        coordinator.budget = Budget::starting_now(job.time_budget());
        coordinator.run_on_agents(&cluster, None)?;
        return coordinator.finish(None);
    }
    let (array, watchdog) = coordinator.submit(&job, &cluster, args.shards.is_none())?;
    let submitted = describe_submission(&array, array.job().shards().into());
    if !args.detach {
        output::note(&submitted);
        return coordinator.wait_for(&array, watchdog);
    }
    watchdog.disarm();
    if report.json.json {
        let id = array.id().unwrap_or_default();
        output::json(&json!({ "job": array.folder(), "slurm_job": id, "shards": array.job().shards() }));
    } else {
        output::line(&format!("{submitted}; for its result:\n\n    {}", collect_command(&array)));
    }
    Ok(Exit::Success)
}

/// Returns into how many shards a job is divided. Fails if a Slurm cluster cannot provide the requested resources.
fn shard_count(job: &Job, cluster: &Cluster, requested: Option<u32>) -> Result<u32, Failure> {
    let (slots, shards_per_slot) = if cluster.engine == Engine::Slurm {
        let capacity = Capacity::of(cluster).map_err(Failure::run)?;
        let cpus = cluster.cpus.unwrap_or(1);
        capacity.check(cluster.host_count(), cpus).map_err(Failure::run)?;
        (capacity.tasks(cpus), SHARDS_PER_SLURM_TASK)
    } else {
        (cluster.host_count(), SHARDS_PER_SSH_HOST)
    };
    // Each shard uses the whole time budget, so with a budget they must all run at once.
    let default = if job.time_budget().is_some() { slots } else { slots.saturating_mul(shards_per_slot) };
    Ok(u64::from(requested.unwrap_or(default)).min(job.runs()) as u32)
}

/// Removes a job's folder, and the folder of all jobs if that is then empty.
fn remove(array: &Array) {
    if std::fs::remove_dir_all(array.folder()).is_ok() {
        _ = std::fs::remove_dir(JOBS);
    }
}

fn describe_submission(array: &Array, shards: u64) -> String {
    format!("submitted Slurm job {} with {}", array.id().unwrap_or_default(), output::plural(shards, "shard"))
}

fn collect_command(array: &Array) -> String {
    format!("{} collect {}", program(), shell_word(&array.folder().to_string_lossy()))
}

/// Wait for a detached Slurm job, and report its result
#[derive(clap::Parser)]
#[command(after_help = "\
The exit code is that of the search or sweep, and 1 when a shard has not reported.

Examples:
  rumormill collect jobs/raft-Ab12Cd
  rumormill collect jobs/raft-Ab12Cd --resume --json")]
pub(crate) struct CollectArgs {
    /// The job's folder
    #[arg(value_name = "DIR")]
    job: PathBuf,
    /// Submit the shards again that have ended without a result
    #[arg(long)]
    resume: bool,
    #[command(flatten)]
    report: ReportArgs,
}

impl Run for CollectArgs {
    fn run(self, context: &Context) -> CommandResult {
        let workbench = &context.workbench()?;
        let mut array = Array::open(&self.job)?;
        let mut coordinator = Coordinator::new(workbench, &self.report, Results::new(array.job().clone()));
        let mut followed = coordinator.follow(&array)?;
        if followed == Followed::Cancelled {
            output::note(&format!("the job continues; to cancel it: {}", array.cancel_command().join(" ")));
            return Ok(Exit::Interrupted);
        }
        array.cancel();
        if followed == Followed::Ended && self.resume {
            let missing = coordinator.results.missing();
            let _watchdog = array.submit(&missing).map_err(Failure::run)?;
            output::note(&describe_submission(&array, missing.len() as u64));
            followed = coordinator.follow(&array)?;
        }
        coordinator.conclude(&array, followed)
    }
}

/// Merge the results of a search or sweep that ran with --shard I/N
#[derive(clap::Parser)]
#[command(after_help = "\
The exit code is that of the search or sweep, and 1 when a shard is missing.

Examples:
  rumormill merge raft-1-of-2.shard raft-2-of-2.shard
  rumormill merge artifacts --json")]
pub(crate) struct MergeArgs {
    /// The shards' files, or folders that hold them at any depth
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    #[command(flatten)]
    report: ReportArgs,
}

impl Run for MergeArgs {
    fn run(self, context: &Context) -> CommandResult {
        let mut files = Vec::new();
        for path in &self.paths {
            find_shards(path, &mut files).map_err(Failure::Input)?;
        }
        let Some((first, rest)) = files.split_first() else {
            return Err(Failure::Input(anyhow!("no .{EXTENSION} files were found; --shard I/N writes them")));
        };
        let mut results = Results::of(Shard::read(first)?);
        for file in rest {
            results.add(Shard::read(file)?).with_context(|| file.display().to_string()).map_err(Failure::Input)?;
        }
        Coordinator::new(&context.workbench()?, &self.report, results).finish(None)
    }
}

/// Adds `path` to `files`, or the shards' files at any depth if it is a folder.
fn find_shards(path: &Path, files: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    if !path.is_dir() {
        files.push(path.into());
        return Ok(());
    }
    let mut entries: Vec<_> = path.read_dir().with_context(|| path.display().to_string())?.flatten().collect();
    entries.sort_by_key(std::fs::DirEntry::file_name);
    for entry in entries {
        let path = entry.path();
        let is_folder = entry.file_type().is_ok_and(|kind| kind.is_dir());
        if is_folder || path.extension().is_some_and(|extension| extension == EXTENSION) {
            find_shards(&path, files)?;
        }
    }
    Ok(())
}

/// Run shards or peers for a coordinator on another host
#[derive(clap::Parser)]
#[command(hide = true)]
pub(crate) struct AgentArgs;

impl Run for AgentArgs {
    fn run(self, context: &Context) -> CommandResult {
        context.remote_workbench()?.serve_as_agent().map_err(Failure::run)?;
        Ok(Exit::Success)
    }
}

/// Run one task of a Slurm job array
#[derive(clap::Parser)]
#[command(hide = true)]
pub(crate) struct ShardArgs {
    job: PathBuf,
    number: u32,
}

impl Run for ShardArgs {
    fn run(self, context: &Context) -> CommandResult {
        context.remote_workbench()?.run_array_task(&self.job, self.number).map_err(Failure::run)?;
        Ok(Exit::Success)
    }
}

/// Runs one shard on this machine, and writes its result to a file for `rumormill merge`.
fn run_shard(job: &Job, number: u32, threads: u32, report: &ReportArgs, workbench: &Workbench) -> CommandResult {
    if report.csv.is_some() {
        return Err(Failure::Input(anyhow!("a shard writes no CSV file; pass --csv to `rumormill merge`")));
    }
    let interrupt = Interrupt::listen();
    let bar = Bar::new();
    let runs = AtomicU64::new(0);
    let progress = || {
        let done = runs.fetch_add(1, Ordering::Relaxed) + 1;
        show_progress(&bar, job, done, job.runs() / u64::from(job.shards()));
    };
    let shard = workbench.run_shard(job, number, None, threads, &progress, interrupt.flag());
    bar.clear();
    let Some(shard) = shard? else { return Ok(Exit::Interrupted) };
    let file = PathBuf::from(format!("{}-{number}-of-{}.{EXTENSION}", job.name(), job.shards()));
    shard.write(&file).map_err(Failure::run)?;
    if report.json.json {
        output::json(&json!({ "file": file, "shard": number, "shards": job.shards(), "failed": shard.has_failure() }));
    } else {
        let result = if shard.has_failure() { "a run failed" } else { "no run failed" };
        output::line(&format!(
            "{}: {result}; for the report, pass all shards to `{} merge`",
            file.display(),
            program()
        ));
    }
    Ok(if shard.has_failure() { Exit::Failed } else { Exit::Success })
}

fn show_progress(bar: &Bar, job: &Job, runs: u64, all: u64) {
    match job.time_budget() {
        Some(budget) => bar.set_by_time(budget, || output::plural(runs, "run")),
        None => bar.set(runs, all, || output::plural(runs, "run")),
    }
}

/// Shows an event of a running job on the bar, or prints it.
fn show_event(bar: &Bar, job: &Job, event: JobEvent<'_>) {
    match event {
        JobEvent::Progress(runs) => show_progress(bar, job, runs, job.runs()),
        JobEvent::CopyingImage { image, host } => {
            bar.clear();
            output::note(&format!("copying the image {image} to {host}"));
        }
        JobEvent::Note(text) => {
            bar.clear();
            output::warning(text);
        }
        _ => {}
    }
}

/// Quotes the end of the first log that one of the `missing` shards has written, as a clause of an error.
fn quote_first_log(array: &Array, missing: &[u32]) -> String {
    for &number in missing {
        let log = array.log(number);
        if !log.is_empty() {
            return format!("; the log of shard {number} ends:\n{}", with_advice(&log));
        }
    }
    String::new()
}

impl<'a> Coordinator<'a> {
    fn new(workbench: &'a Workbench, report: &'a ReportArgs, results: Results) -> Self {
        Self {
            workbench,
            report,
            results,
            interrupt: Interrupt::listen(),
            bar: Bar::new(),
            budget: Budget::starting_now(None),
        }
    }

    /// Submits `job` to Slurm as an array, which is cancelled when the returned watchdog is dropped.
    ///
    /// If `may_halve`, the shard count is halved until `sbatch` accepts the array. The limit cannot be queried up
    /// front: it depends on Slurm's configuration, associations, QOS and the user's other jobs.
    fn submit(&mut self, job: &Job, cluster: &Cluster, may_halve: bool) -> Result<(Array, Watchdog), Failure> {
        loop {
            let mut array = self.workbench.create_array(self.results.job(), cluster, Path::new(JOBS))?;
            let error = match array.submit(&self.results.missing()) {
                Ok(watchdog) => return Ok((array, watchdog)),
                Err(problems) => problems.to_string(),
            };
            remove(&array);
            let shards = array.job().shards();
            if shards < 2 || !is_array_too_large(&error) {
                return Err(Failure::Run(anyhow!(error)));
            }
            if !may_halve {
                return Err(Failure::Run(anyhow!("{error}\nif this is MaxArraySize or MaxSubmitJobs, lower --shards")));
            }
            self.results = Results::new(job.clone().in_shards(shards / 2));
        }
    }

    /// Waits for a submitted array and reports its result. The job's folder stays if it has results or logs of use.
    fn wait_for(mut self, array: &Array, watchdog: Watchdog) -> CommandResult {
        let followed = self.follow(array);
        drop(watchdog);
        let may_have_logs = followed.is_ok();
        let exit = followed.and_then(|followed| self.conclude(array, followed));
        let resume = format!("{} --resume", collect_command(array));
        match exit {
            Ok(Exit::Interrupted) => output::note(&format!("the job is cancelled; to continue it: {resume}")),
            Err(_) if array.has_results() => {
                output::note(&format!("the finished shards are kept; to continue: {resume}"));
            }
            Err(_) if may_have_logs => {}
            Ok(_) | Err(_) => remove(array),
        }
        exit
    }

    /// Collects the results of an array's shards until it leaves Slurm's queue, or the user interrupts.
    fn follow(&mut self, array: &Array) -> Result<Followed, Failure> {
        let job = self.results.job().clone();
        let watch = |event: JobEvent<'_>| match event {
            JobEvent::Outage(error) => {
                self.bar.clear();
                output::warning(&format!(
                    "{error}\nwaiting for Slurm's controller; if you interrupt this, continue with: {} --resume",
                    collect_command(array)
                ));
            }
            event => show_event(&self.bar, &job, event),
        };
        let followed = array.follow(&mut self.results, &watch, self.interrupt.flag());
        self.bar.clear();
        followed.map_err(Failure::run)
    }

    /// Runs the missing shards on agents that it starts on the cluster's hosts. `copy` is the folder with a Slurm job's
    /// copy of the experiment's files.
    fn run_on_agents(&mut self, cluster: &Cluster, copy: Option<&Path>) -> Result<(), Failure> {
        let job = self.results.job().clone();
        let watch = |event: JobEvent<'_>| show_event(&self.bar, &job, event);
        let result = self.workbench.run_on_agents(&mut self.results, cluster, copy, &watch, self.interrupt.flag());
        self.bar.clear();
        result.map_err(Failure::run)
    }

    /// Reports the outcome of a job array that has left Slurm's queue.
    fn conclude(mut self, array: &Array, followed: Followed) -> CommandResult {
        let missing = self.results.missing();
        if followed == Followed::NotShared {
            output::note(&format!("the nodes do not share {}, so the job runs under srun", array.folder().display()));
            let mut cluster = array.cluster().clone();
            let capacity = Capacity::of(&cluster).map_err(Failure::run)?;
            cluster.hosts.get_or_insert(capacity.nodes().min(AGENTS_MAX).min(missing.len() as u32));
            cluster.cpus.get_or_insert(capacity.least_cpus());
            self.run_on_agents(&cluster, Some(&array.files()))?;
        }
        match self.finish(Some(&array.files())) {
            Err(Failure::Run(error)) if followed == Followed::Ended => {
                let log = quote_first_log(array, &missing);
                Err(Failure::Run(anyhow!("{error}{log}\nto run them again: {} --resume", collect_command(array))))
            }
            exit => exit,
        }
    }

    /// Merges the results and prints them as a local run would.
    fn finish(self, copy: Option<&Path>) -> CommandResult {
        let Self { workbench, report, results, interrupt, bar, budget } = self;
        // The report replays failures, which need the job's secrets.
        let workbench = &workbench.for_job(results.job());
        let is_incomplete = !results.missing().is_empty();
        let title = &results.job().name();
        let progress = |step: rumormill_run::Step<'_>| search_report::show_shrinking(&bar, step);
        let merged = workbench.merge(results, copy, &report.failures, budget.left(), progress, interrupt.flag());
        bar.clear();
        let merged = match merged {
            Ok(merged) => merged,
            Err(problems) if is_incomplete => return Err(Failure::run(problems)),
            Err(problems) => return Err(Failure::input(problems)),
        };
        match merged {
            Merged::Found(found) => {
                let command = RowCommand::new(&workbench.gallery);
                let previous = search_report::previous_findings(&report.findings)?;
                Reporter {
                    title,
                    command,
                    args: report,
                    previous,
                    workbench,
                    interrupt: &interrupt,
                    budget,
                    has_shown_table: false,
                }
                .report(&found, &[])
            }
            Merged::Swept(swept, runs) => sweep::report(&swept, &runs, report.csv.as_deref(), report.json, &interrupt),
        }
    }
}
