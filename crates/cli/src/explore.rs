//! `rumormill explore`: searches many seeds for a failure and shrinks it.

use std::path::PathBuf;

use rumormill_run::cluster::Work;
use rumormill_run::{Effort, Order, Search, Workbench};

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

/// The fewest seeds of a search without `--seeds` and `--time-budget`.
const SEEDS_MIN: u64 = 100;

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
        let (workbench, order) = (context.workbench()?, chosen(&self.choice)?);
        if !self.exhaustive.exhaustive {
            return self.search.run(&workbench, &order, self.choice.threads, &self.mutation);
        }
        let _heartbeat = Heartbeat::start();
        let SearchArgs { seed, time_budget, failures, json, findings, .. } = self.search;
        workbench.gallery.find(&order.experiment).iter().for_each(|it| print_notes(it, &order.values));
        let (seed, threads) = (seed.unwrap_or(1), threads(self.choice.threads));
        let search = Search { seeds: seed..=seed, threads, folder: &failures, all: false };
        self.exhaustive.run(&workbench, &order, (&search, time_budget), json, findings.steps)
    }
}

impl SearchArgs {
    pub(crate) fn is_sharded(&self) -> bool {
        self.cluster.on.is_some() || self.cluster.shard.is_some()
    }

    pub(crate) fn run(
        self,
        workbench: &Workbench,
        order: &Order,
        thread_count: Option<u32>,
        mutation: &MutateArgs,
    ) -> CommandResult {
        let (budget, _heartbeat) = (Budget::starting_now(self.time_budget), Heartbeat::start());
        if mutation.mutate || mutation.mutant.is_some() {
            workbench.check_mutable(order)?;
        }
        let workbench = &mutation.mutant.as_ref().map_or_else(|| workbench.clone(), |name| workbench.with_mutant(name));
        let workbench = &match self.snapshot_memory.or(self.no_snapshots.then_some(0)) {
            Some(bytes) => {
                Workbench { registry: workbench.registry.clone().with_snapshot_memory(bytes), ..workbench.clone() }
            }
            None => workbench.clone(),
        };
        let workbench = &self.corpus.as_ref().map_or_else(|| workbench.clone(), |folder| workbench.with_corpus(folder));
        let seeds = self.seeds.or(self.seed.map(|seed| (seed, seed)));
        let seeds_min = (seeds.is_none() && self.time_budget.is_none()).then_some(SEEDS_MIN);
        // Shards divide their seeds before any work is known.
        let (first, last) = seeds.unwrap_or((1, seeds_min.filter(|_| self.is_sharded()).unwrap_or(u64::MAX)));
        let experiment = workbench.gallery.find(&order.experiment).ok();
        experiment.iter().for_each(|it| print_notes(it, &order.values));
        let order = &mut order.clone();
        if self.seed.is_some() && experiment.iter().any(|it| it.is_compose_file()) {
            order.values.entry("table".into()).or_insert(false.into());
        }
        let report =
            ReportArgs { failures: self.failures.clone(), csv: None, findings: self.findings.clone(), json: self.json };
        let all = self.keep_going || !self.findings.accept.is_empty();
        let previous = previous_findings(&self.findings)?;
        if self.is_sharded() {
            let work = Work::Explore { is_guided: !self.no_guidance, all, time_budget: self.time_budget };
            let job = workbench.job(order, first..=last, work)?;
            return cluster::run(job, &self.cluster, thread_count, &report, workbench);
        }
        let interrupt = Interrupt::listen();
        let bar = SearchBar::new(seeds_min.unwrap_or((last - first).saturating_add(1)), self.time_budget);
        let threads = threads(thread_count);
        let search = Search { seeds: first..=last, threads, folder: &self.failures, all };
        let mut effort = Effort::default();
        // The mutants share the other half of the time.
        let time = budget.left().map(|left| if mutation.mutate { left / 2 } else { left });
        (effort.time_budget, effort.is_guided, effort.seeds_min) = (time, !self.no_guidance, seeds_min);
        let command = RowCommand::new(&workbench.gallery);
        let row_command = command.clone();
        let shows_tables = !self.json.json;
        let searcher = if shows_tables {
            &workbench.showing_tables(move |table| print_table(table, &row_command))
        } else {
            workbench
        };
        let found = searcher.search(order, &search, effort, |step| bar.show(step), interrupt.flag());
        bar.clear();
        let found = found?;
        mutate::check_reached(&found)?;
        let title = experiment.as_ref().map_or(&order.experiment, |it| &it.title);
        let title = &found.mutant.as_ref().map_or_else(|| title.clone(), |name| format!("{title}, mutant `{name}`"));
        let reporter = Reporter {
            title,
            command,
            args: &report,
            previous,
            workbench,
            interrupt: &interrupt,
            budget,
            has_shown_table: shows_tables,
        };
        if mutation.mutate {
            return Mutation { workbench, order, search: &search, effort, found: &found, interrupt: &interrupt }
                .report(&reporter);
        }
        reporter.report(&found)
    }
}
