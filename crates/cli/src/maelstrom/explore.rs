//! `rumormill maelstrom explore`: turns Maelstrom's flags into an experiment, and searches it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::builder::PossibleValuesParser;
use humantime::format_duration;
use rumormill_core::plan::FinalReads;
use rumormill_core::property::Gap;
use rumormill_experiment::{Experiment, Values, literal};
use rumormill_programs::maelstrom::{Distribution, FaultKind, Options};
use rumormill_run::RunRequest;
use serde_json::json;

use super::args::NodeArgs;
use crate::explore::SearchArgs;
use crate::{CommandResult, Context, Failure};

/// The time after which a client gives up, as in `maelstrom test`.
const CALL_TIMEOUT: &str = "5s";

#[derive(clap::Args)]
#[command(mut_arg("time_limit", |arg| arg.default_value("10")))]
pub(crate) struct ExploreArgs {
    #[command(flatten)]
    nodes: NodeArgs,
    /// Faults that Maelstrom does not have, separated by commas
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = ["loss", "duplicate", "clock", "power-cut", "shutdown"])]
    more_faults: Vec<String>,
    /// Missing evidence that is no reason to doubt a pass, such as no-recovery
    #[arg(long, value_name = "GAPS", value_delimiter = ',', value_parser = PossibleValuesParser::new(Gap::ALL.iter().map(|gap| gap.name())))]
    allow: Vec<String>,
    /// Give each seed its own start of the nodes, with other random numbers; this is slower
    #[arg(long)]
    no_shared_starts: bool,
    /// Try the seeds from 1 to N
    #[arg(long, value_name = "N", conflicts_with_all = ["seeds", "seed"], value_parser = clap::value_parser!(u64).range(1..))]
    test_count: Option<u64>,
    /// The number of runs at a time [default: one for each core]
    #[arg(long, value_name = "N")]
    threads: Option<u32>,
    #[command(flatten)]
    search: SearchArgs,
}

/// Writes the experiment to a file, from which other hosts and `merge` read it.
fn save_for_shards(file: &str, source: &str) -> anyhow::Result<()> {
    match std::fs::read(file) {
        Ok(old) if old == source.as_bytes() => Ok(()),
        Ok(_) => bail!("{file} has another experiment; remove it, or search it with `rumormill explore {file}`"),
        Err(_) => std::fs::write(file, source).with_context(|| format!("cannot write {file} for the shards")),
    }
}

impl ExploreArgs {
    pub(super) fn run(mut self, context: &Context) -> CommandResult {
        let options = self.nodes.options(0).map_err(Failure::input)?;
        let name = format!("maelstrom-{}", options.workload.name());
        let file = format!("{name}.star");
        let source = self.source(&options);
        let mut workbench = context.workbench()?;
        if let Some(count) = self.test_count {
            self.search.seeds = Some((1, count));
        }
        if self.search.is_sharded() {
            save_for_shards(&file, &source).map_err(Failure::input)?;
            return self.search.run(
                &workbench.open(&file)?,
                &RunRequest::new(&file),
                self.threads,
                &Default::default(),
            );
        }
        let experiment = Experiment::read(&name, source, Some(file.into()))?;
        let setup = experiment.resolve(&Values::new())?;
        workbench.gallery = workbench.gallery.with_saved(experiment, setup);
        self.search.run(&workbench, &RunRequest::new(&name), self.threads, &Default::default())
    }

    /// Returns the Starlark source of the experiment.
    fn source(&self, options: &Options) -> String {
        let workload = options.workload.name();
        let command = literal(&json!(options.command));
        let arguments = self.protocol_arguments(options);
        let count = options.nodes.len();
        let latency = latency_argument(options);
        let duration = duration_literal(options.time_limit);
        let kinds = self.fault_kinds(options);
        let settle = duration_literal(Duration::from_secs(1));
        let clients = self.client_entries(options);
        let limit = duration_literal(options.time_limit + options.recovery_time + Duration::from_secs(60));
        let allow = literal(&json!(self.allow));
        format!(
            r#"experiment(
    title = "Maelstrom: {workload}",
    protocol = maelstrom({command}{arguments}),
    parameters = [count("peers", {count}, min = 1, max = {count}, help = "Number of nodes")],
    topology = full(),
    network = latency({latency}),
    faults = [at("0s", nemesis({duration}, kinds = {kinds}, settle = {settle})), {clients}],
    stop = targets_met(within = {limit}),
    allow = {allow},
)
"#
        )
    }

    /// Returns the keyword arguments of `maelstrom(..)`, each after a comma. Those without a value are left out.
    fn protocol_arguments(&self, options: &Options) -> String {
        let think_time = if options.rate > 0.0 { Some(options.concurrency as f64 / options.rate) } else { None };
        let power_cuts = if self.more_faults.iter().any(|name| name == "power-cut") { Some(true) } else { None };
        let arguments = json!({
            "name": Path::new(&options.command[0]).file_name().map(|name| name.to_string_lossy()),
            "workload": options.workload.name(),
            "nodes": options.nodes,
            "final_reads_at": (options.time_limit + options.recovery_time).as_secs_f64(),
            "think_time": think_time,
            "topology": options.topology.name(),
            "consistency_models": options.consistency.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "availability": options.availability,
            "key_count": options.key_count,
            "max_txn_length": options.max_txn_length,
            "max_writes_per_key": options.max_writes_per_key,
            "power_cuts": power_cuts,
        });
        let mut text = String::new();
        for (name, value) in arguments.as_object().into_iter().flatten() {
            if !value.is_null() {
                text += &format!(", {name} = {}", literal(value));
            }
        }
        text
    }

    /// Returns the list of the faults that the nemesis may choose, by their names in an experiment.
    fn fault_kinds(&self, options: &Options) -> String {
        let mut kinds = Vec::new();
        for kind in &options.nemesis {
            kinds.push(if *kind == FaultKind::Kill { "sigkill" } else { kind.name() });
        }
        kinds.push("delay");
        kinds.extend(self.more_faults.iter().map(String::as_str));
        literal(&kinds.iter().map(|kind| kind.replace('-', "_")).collect())
    }

    /// Returns the entries of the plan that follow the nemesis. At a rate of 0 there are none.
    fn client_entries(&self, options: &Options) -> String {
        let has_clients = options.rate > 0.0;
        if !has_clients {
            return String::new();
        }
        let duration = duration_literal(options.time_limit);
        let mut entries =
            format!(r#"at("0s", clients({}, {duration}, timeout = "{CALL_TIMEOUT}"))"#, options.concurrency);
        if options.recovery_time > FinalReads::WITHIN && !options.workload.has_final_reads() {
            entries += &format!(r#", at("0s", final_reads(within = {}))"#, duration_literal(options.recovery_time));
        }
        if self.no_shared_starts {
            entries += r#", at("0s", shared_start(seeds = 1))"#;
        }
        entries
    }
}

/// Returns the argument of `latency(..)` that comes closest to Maelstrom's distribution.
fn latency_argument(options: &Options) -> String {
    let mean = options.latency;
    if mean.is_zero() {
        return r#"uniform = ("1ms", "5ms")"#.into();
    }
    let least = duration_literal(Duration::from_millis(1).min(mean / 10));
    match options.latency_dist {
        Distribution::Constant => format!("constant = {}", duration_literal(mean)),
        Distribution::Uniform => format!("uniform = ({least}, {})", duration_literal(2 * mean)),
        Distribution::Exponential => format!("lognormal = ({least}, {}, 0.85)", duration_literal(mean * 7 / 10)),
    }
}

/// Returns a duration as a Starlark string, such as `"1s 500ms"`.
fn duration_literal(duration: Duration) -> String {
    literal(&format_duration(duration).to_string().into())
}
