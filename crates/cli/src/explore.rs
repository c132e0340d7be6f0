//! `rumormill explore`: searches many seeds for a failure and shrinks it.

use std::ops::RangeInclusive;
use std::path::PathBuf;

use rumormill_experiment::{Experiment, Problems};
use rumormill_run::cluster::Work;
use rumormill_run::{Found, RunRequest, SEEDS_MIN, SearchRequest, Step, Workbench};

use super::args::{Choice, JsonArgs, Seeds, positive_duration, seeds, threads};
use super::budget::Budget;
use super::cluster::{self, args::ClusterArgs, args::FindingArgs, args::ReportArgs};
use super::exhaustive::ExhaustiveArgs;
use super::heartbeat::Heartbeat;
use super::interrupt::Interrupt;
use super::mutate::{self, MutateArgs, Mutation};
use super::run::{chosen, print_notes};
use super::search_report::{Reporter, RowCommand, SearchBar, previous_findings, print_table};
use super::{CommandResult, Context, Run};

/// Search many seeds for a bug, then shrink, explain and save the failure
#[derive(clap::Parser)]
#[command(after_help = "\
Every parameter of the experiment is also an option; `rumormill explore raft --help` lists Raft's.
The exit code is 0 when every seed completed, 1 when one failed, 2 when none could be tried or a
client failed, and 3 when the runs exercised too little to count as a pass, or an exhaustive check
is no proof.

Examples:
  rumormill explore compose.yaml --report report.html
  rumormill explore raft --bug always-truncates
  rumormill explore mine.star --seeds 1..20 --mutate
  rumormill explore flood-faults --seeds 1..1000
  rumormill explore mine.star --time-budget 6h --keep-going --report night.html --junit night.xml
  rumormill explore flood-faults --seeds 1..100 --anti-entropy no
  rumormill explore flood-faults --seeds 1..1000000 --keep-going --on slurm
  rumormill explore mine.py --peers 3 --exhaustive")]
pub(crate) struct ExploreArgs {
    #[command(flatten)]
    choice: Choice,
    #[command(flatten)]
    search: SearchArgs,
    #[command(flatten)]
    exhaustive: ExhaustiveArgs,
    #[command(flatten)]
    mutation: MutateArgs,
}

/// The options of a search.
#[derive(clap::Args)]
#[command(group(clap::ArgGroup::new("files").args(["report", "junit", "previous"]).multiple(true).conflicts_with_all(["shard", "detach"])))]
pub(crate) struct SearchArgs {
    /// The seeds to try, as in 1..1000 (inclusive) [default: as many as fit into the time budget, or into about 30 CPU seconds but at least 100]
    #[arg(long, value_name = "FIRST..LAST", value_parser = seeds)]
    pub(crate) seeds: Option<Seeds>,
    /// Try only this seed, without a Compose file's table unless you add --table
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    seed: Option<u64>,
    /// End the whole command after this much wall time, as in 60s
    #[arg(long, value_name = "DURATION", value_parser = positive_duration)]
    time_budget: Option<std::time::Duration>,
    /// Run only the seeds, without branching from their rare moments
    #[arg(long)]
    no_guidance: bool,
    /// Go on from the rarest runs of the last search with this folder, and keep this search's there
    #[arg(long, value_name = "DIR", conflicts_with_all = ["on", "shard"])]
    corpus: Option<PathBuf>,
    /// The folder in which a failing run is saved as an experiment
    #[arg(long, value_name = "DIR", default_value = "failures")]
    failures: PathBuf,
    #[command(flatten)]
    findings: FindingArgs,
    /// Go on after a failure, group the failures by cause, and shrink one of each
    #[arg(long)]
    keep_going: bool,
    /// Start whole programs anew in each run, without cached activations or snapshots; the result is the same
    #[arg(long, conflicts_with_all = ["snapshot_memory", "on"])]
    no_snapshots: bool,
    /// The memory for cached activations and snapshots [default: the variable RUMORMILL_SNAPSHOT_MEMORY, or a quarter of the free memory up to 2GiB]
    #[arg(long, value_name = "SIZE", value_parser = crate::args::memory_size, conflicts_with = "on")]
    snapshot_memory: Option<u64>,
    #[command(flatten)]
    json: JsonArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Run for ExploreArgs {
    fn run(self, context: &Context) -> CommandResult {
        let workbench = context.workbench()?;
        let run_request = chosen(&self.choice)?;
        if self.exhaustive.exhaustive {
            self.check_exhaustively(&workbench, run_request)
        } else {
            self.search.run(&workbench, &run_request, self.choice.threads, &self.mutation)
        }
    }
}

impl ExploreArgs {
    fn check_exhaustively(self, workbench: &Workbench, run_request: RunRequest) -> CommandResult {
        let _heartbeat = Heartbeat::start();
        if let Ok(experiment) = workbench.gallery.find(&run_request.experiment) {
            print_notes(&experiment, &run_request.values);
        }
        let seed = self.search.seed.unwrap_or(1);
        let request = SearchRequest {
            threads: threads(self.choice.threads),
            time_budget: self.search.time_budget,
            failures: self.search.failures,
            ..SearchRequest::new(run_request, seed..=seed)
        };
        self.exhaustive.run(workbench, &request, self.search.json, self.search.findings.steps)
    }
}

impl SearchArgs {
    pub(crate) fn is_sharded(&self) -> bool {
        self.cluster.on.is_some() || self.cluster.shard.is_some()
    }

    /// Searches on this machine or in shards, and prints the report.
    pub(crate) fn run(
        self,
        workbench: &Workbench,
        run_request: &RunRequest,
        thread_count: Option<u32>,
        mutation: &MutateArgs,
    ) -> CommandResult {
        let budget = Budget::starting_now(self.time_budget);
        let _heartbeat = Heartbeat::start();
        if mutation.mutate || mutation.mutant.is_some() {
            workbench.check_mutable(run_request)?;
        }
        let workbench = &self.with_program_options(workbench, mutation);
        let experiment = workbench.gallery.find(&run_request.experiment).ok();
        if let Some(experiment) = &experiment {
            print_notes(experiment, &run_request.values);
        }
        let mut request = self.request(run_request, experiment.as_ref(), thread_count);
        let report =
            ReportArgs { failures: self.failures.clone(), csv: None, findings: self.findings.clone(), json: self.json };
        let previous = previous_findings(&self.findings)?;
        if self.is_sharded() {
            let SearchRequest { run_request, seeds, is_guided, keep_going, time_budget, .. } = request;
            let job = workbench.job(&run_request, seeds, Work::Explore { is_guided, all: keep_going, time_budget })?;
            return cluster::run(job, &self.cluster, thread_count, &report, workbench);
        }

        let interrupt = Interrupt::listen();
        request.time_budget = budget.left();
        if mutation.mutate {
            // The mutants share the other half of the time.
            request.time_budget = request.time_budget.map(|left| left / 2);
        }
        let command = RowCommand::new(&workbench.gallery);
        let found = self.search_with_bar(workbench, &request, &command, &interrupt)?;
        mutate::check_reached(&found)?;
        let reporter = Reporter {
            title: &title_of(run_request, experiment.as_ref(), &found),
            command,
            args: &report,
            previous,
            workbench,
            interrupt: &interrupt,
            budget,
            has_shown_table: self.prints_table(),
        };
        if mutation.mutate {
            return Mutation { workbench, request: &request, found: &found, interrupt: &interrupt }.report(&reporter);
        }
        reporter.report(&found, &[])
    }

    /// Returns a workbench that loads programs as the options ask, for the search and for the replays of its report.
    fn with_program_options(&self, workbench: &Workbench, mutation: &MutateArgs) -> Workbench {
        let mut workbench = match &mutation.mutant {
            Some(name) => workbench.with_mutant(name),
            None => workbench.clone(),
        };
        if let Some(bytes) = self.snapshot_memory {
            workbench.registry = workbench.registry.with_snapshot_memory(bytes);
        } else if self.no_snapshots {
            workbench.registry = workbench.registry.with_snapshot_memory(0);
        }
        workbench
    }

    /// Translates the options into a request.
    fn request(
        &self,
        run_request: &RunRequest,
        experiment: Option<&Experiment>,
        thread_count: Option<u32>,
    ) -> SearchRequest {
        let mut run_request = run_request.clone();
        if self.seed.is_some() && experiment.is_some_and(Experiment::is_compose_file) {
            for part in ["table", "races"] {
                run_request.values.entry(part.into()).or_insert(false.into());
            }
        }
        SearchRequest {
            threads: threads(thread_count),
            is_guided: !self.no_guidance,
            keep_going: self.keep_going || !self.findings.accept.is_empty(),
            failures: self.failures.clone(),
            corpus: self.corpus.clone(),
            ..SearchRequest::within(run_request, self.seed_range(), self.time_budget)
        }
    }

    fn seed_range(&self) -> Option<RangeInclusive<u64>> {
        if let Some((first, last)) = self.seeds {
            Some(first..=last)
        } else if let Some(seed) = self.seed {
            Some(seed..=seed)
        } else if self.is_sharded() && self.time_budget.is_none() {
            // Shards divide their seeds in advance, when the work of a seed is not yet known.
            Some(1..=SEEDS_MIN)
        } else {
            None
        }
    }

    /// Whether the table of a Compose file is printed as soon as it is complete.
    fn prints_table(&self) -> bool {
        !self.json.json
    }

    /// Runs the search on this machine, and shows its progress.
    fn search_with_bar(
        &self,
        workbench: &Workbench,
        request: &SearchRequest,
        command: &RowCommand,
        interrupt: &Interrupt,
    ) -> Result<Found, Problems> {
        let seed_count = (request.seeds.end() - request.seeds.start()).saturating_add(1);
        let bar = SearchBar::new(request.seeds_min.unwrap_or(seed_count), self.time_budget);
        let found = workbench.search(
            request,
            |step| match step {
                Step::Table(table, masks) if self.prints_table() => print_table(table, command, masks),
                _ => bar.show(step),
            },
            interrupt.flag(),
        );
        bar.clear();
        found
    }
}

/// Returns the title of the report, which names the experiment and its mutant, if any.
fn title_of(run_request: &RunRequest, experiment: Option<&Experiment>, found: &Found) -> String {
    let title = match experiment {
        Some(experiment) => &experiment.title,
        None => &run_request.experiment,
    };
    match &found.mutant {
        Some(name) => format!("{title}, mutant `{name}`"),
        None => title.clone(),
    }
}
