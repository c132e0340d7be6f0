//! Sharded searches and sweeps: `--on`, `--shard`, `rumormill collect` and `rumormill merge`.

pub(crate) mod args;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context as _, anyhow};
use rumormill_run::Workbench;
use rumormill_run::cluster::{
    Array, Capacity, Cluster, EXTENSION, Engine, Followed, Job, JobEvent, Merged, Results, Shard, is_array_too_large,
    with_advice,
};
use serde_json::json;

use self::args::{ClusterArgs, ReportArgs};
use crate::bar::Bar;
use crate::budget::Budget;
use crate::interrupt::Interrupt;
use crate::search_report::{self, Reporter, RowCommand, program, shell_word};
use crate::{CommandResult, Context, Exit, Failure, Run, output, sweep};

/// The parent directory of all Slurm job directories.
const JOBS: &str = "jobs";

/// The default maximum number of hosts for a Slurm job without a shared file system.
const AGENTS_MAX: u32 = 16;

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
        let (number, shards) = args.shard.unwrap_or((1, 1));
        return run_shard(&job.in_shards(shards), number, crate::args::threads(threads), report, workbench);
    };
    let (slots, each) = match cluster.engine {
        Engine::Slurm => {
            let (capacity, cpus) = (Capacity::of(&cluster).map_err(Failure::run)?, cluster.cpus.unwrap_or(1));
            capacity.check(cluster.host_count(), cpus).map_err(Failure::run)?;
            (capacity.tasks(cpus), 2)
        }
        _ => (cluster.host_count(), 8),
    };
    let shards = args.shards.unwrap_or(if job.time_budget().is_some() { slots } else { slots.saturating_mul(each) });
    let shards = u64::from(shards).min(job.runs()) as u32;
    let mut coordinator = Coordinator::new(workbench, report, Results::new(job.clone().in_shards(shards)));
    // A job can wait in Slurm's queue for any time, so there the budget is only that of each shard.
    if cluster.engine != Engine::Slurm {
        coordinator.budget = Budget::starting_now(job.time_budget());
        coordinator.run_on_agents(&cluster, None)?;
        return coordinator.finish(None);
    }
    // Halve the shard count until `sbatch` accepts the array. The limit cannot be queried up front: it depends on
    // Slurm's configuration, associations, QOS and the user's other jobs.
    let (array, submitted) = loop {
        let mut array = workbench.create_array(coordinator.results.job(), &cluster, Path::new(JOBS))?;
        let error = match array.submit(&coordinator.results.missing()) {
            Ok(submitted) => break (array, submitted),
            Err(problems) => problems.to_string(),
        };
        remove(&array);
        match array.job().shards() {
            _ if !is_array_too_large(&error) => return Err(Failure::Run(anyhow!(error))),
            shards @ 2.. if args.shards.is_none() => {
                coordinator.results = Results::new(job.clone().in_shards(shards / 2))
            }
            2.. => {
                return Err(Failure::Run(anyhow!("{error}\nif this is MaxArraySize or MaxSubmitJobs, lower --shards")));
            }
            _ => return Err(Failure::Run(anyhow!(error))),
        }
    };
    let (id, count) = (array.id().unwrap_or_default(), output::plural(array.job().shards().into(), "shard"));
    if args.detach {
        submitted.disarm();
        if report.json.json {
            output::json(&json!({ "job": array.folder(), "slurm_job": id, "shards": array.job().shards() }));
        } else {
            output::line(&format!(
                "submitted Slurm job {id} with {count}; for its result:\n\n    {}",
                collect_command(&array)
            ));
        }
        return Ok(Exit::Success);
    }
    output::note(&format!("submitted Slurm job {id} with {count}"));
    let followed = coordinator.follow(&array);
    drop(submitted);
    let (is_followed, resume) = (followed.is_ok(), format!("{} --resume", collect_command(&array)));
    let exit = followed.and_then(|followed| coordinator.conclude(&array, followed));
    match exit {
        Ok(Exit::Interrupted) => output::note(&format!("the job is cancelled; to continue it: {resume}")),
        Ok(_) => remove(&array),
        Err(_) if array.has_results() => output::note(&format!("the finished shards are kept; to continue: {resume}")),
        Err(_) if !is_followed => remove(&array),
        // Keep the job's folder, which contains the logs.
        Err(_) => {}
    }
    exit
}

fn remove(array: &Array) {
    _ = std::fs::remove_dir_all(array.folder()).and_then(|()| std::fs::remove_dir(JOBS));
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
            let _submitted = array.submit(&missing).map_err(Failure::run)?;
            let count = output::plural(missing.len() as u64, "shard");
            output::note(&format!("submitted Slurm job {} with {count}", array.id().unwrap_or_default()));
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
        self.paths.iter().try_for_each(|path| find_shards(path, &mut files)).map_err(Failure::Input)?;
        let none = || Failure::Input(anyhow!("no .{EXTENSION} files were found; --shard I/N writes them"));
        let (first, rest) = files.split_first().ok_or_else(none)?;
        let mut results = Results::of(Shard::read(first)?);
        for file in rest {
            results.add(Shard::read(file)?).with_context(|| file.display().to_string()).map_err(Failure::Input)?;
        }
        Coordinator::new(&context.workbench()?, &self.report, results).finish(None)
    }
}

fn find_shards(path: &Path, files: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    if !path.is_dir() {
        files.push(path.into());
        return Ok(());
    }
    let mut entries: Vec<_> = path.read_dir().with_context(|| path.display().to_string())?.flatten().collect();
    entries.sort_by_key(std::fs::DirEntry::file_name);
    entries.retain(|it| {
        it.file_type().is_ok_and(|kind| kind.is_dir()) || it.path().extension().is_some_and(|it| it == EXTENSION)
    });
    entries.iter().try_for_each(|entry| find_shards(&entry.path(), files))
}

/// Run shards or peers for a coordinator on another host
#[derive(clap::Parser)]
#[command(hide = true)]
pub(crate) struct AgentArgs;

impl Run for AgentArgs {
    fn run(self, context: &Context) -> CommandResult {
        context.remote_workbench()?.serve_as_agent().map(|()| Exit::Success).map_err(Failure::run)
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
        context.remote_workbench()?.run_array_task(&self.job, self.number).map(|()| Exit::Success).map_err(Failure::run)
    }
}

fn run_shard(job: &Job, number: u32, threads: u32, report: &ReportArgs, workbench: &Workbench) -> CommandResult {
    if report.csv.is_some() {
        return Err(Failure::Input(anyhow!("a shard writes no CSV file; pass --csv to `rumormill merge`")));
    }
    let (interrupt, bar, runs) = (Interrupt::listen(), Bar::new(), AtomicU64::new(0));
    let progress = || show(&bar, job, runs.fetch_add(1, Ordering::Relaxed) + 1, job.runs() / u64::from(job.shards()));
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

fn show(bar: &Bar, job: &Job, runs: u64, all: u64) {
    match job.time_budget() {
        Some(budget) => bar.set_by_time(budget, || output::plural(runs, "run")),
        None => bar.set(runs, all, || output::plural(runs, "run")),
    }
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

    /// Runs `work`, passing it a callback that displays job events.
    fn watching<T>(&mut self, work: impl FnOnce(&mut Results, &dyn Fn(JobEvent<'_>), &Interrupt) -> T) -> T {
        let (job, bar) = (self.results.job().clone(), &self.bar);
        let watch = |event: JobEvent<'_>| match event {
            JobEvent::Progress(runs) => show(bar, &job, runs, job.runs()),
            JobEvent::CopyingImage { image, host } => {
                bar.clear();
                output::note(&format!("copying the image {image} to {host}"));
            }
            JobEvent::Note(text) => {
                bar.clear();
                output::warning(text);
            }
            _ => {}
        };
        let result = work(&mut self.results, &watch, &self.interrupt);
        bar.clear();
        result
    }

    fn follow(&mut self, array: &Array) -> Result<Followed, Failure> {
        self.watching(|results, watch, interrupt| {
            let watch = |event: JobEvent<'_>| match event {
                JobEvent::Outage(error) => watch(JobEvent::Note(&format!(
                    "{error}\nwaiting for Slurm's controller; if you interrupt this, continue with: {} --resume",
                    collect_command(array)
                ))),
                event => watch(event),
            };
            array.follow(results, &watch, interrupt.flag())
        })
        .map_err(Failure::run)
    }

    fn run_on_agents(&mut self, cluster: &Cluster, copy: Option<&Path>) -> Result<(), Failure> {
        let workbench = self.workbench;
        self.watching(|results, watch, interrupt| {
            workbench.run_on_agents(results, cluster, copy, watch, interrupt.flag())
        })
        .map_err(Failure::run)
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
                let log = missing.iter().map(|&number| (number, array.log(number))).find(|(_, log)| !log.is_empty());
                let log = log
                    .map(|(number, log)| format!("; the log of shard {number} ends:\n{}", with_advice(&log)))
                    .unwrap_or_default();
                Err(Failure::Run(anyhow!("{error}{log}\nto run them again: {} --resume", collect_command(array))))
            }
            exit => exit,
        }
    }

    /// Merges the results and prints them as a local run would.
    fn finish(self, copy: Option<&Path>) -> CommandResult {
        let Self { workbench, report, results, interrupt, bar, budget } = self;
        let is_incomplete = !results.missing().is_empty();
        let title = &results.job().name();
        let progress = |step: rumormill_run::Step<'_>| search_report::show_shrinking(&bar, step);
        let merged = workbench.merge(results, copy, &report.failures, budget.left(), progress, interrupt.flag());
        bar.clear();
        match merged.map_err(|problems| if is_incomplete { Failure::run(problems) } else { problems.into() })? {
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
                .report(&found)
            }
            Merged::Swept(swept, runs) => sweep::report(&swept, &runs, report.csv.as_deref(), report.json, &interrupt),
        }
    }
}
