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
use rumormill_run::Order;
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
        let (name, source) = (format!("maelstrom-{}", options.workload.name()), self.source(&options));
        let (file, mut workbench) = (format!("{name}.star"), context.workbench()?);
        self.search.seeds = self.search.seeds.or(self.test_count.map(|count| (1, count)));
        if self.search.is_sharded() {
            save_for_shards(&file, &source).map_err(Failure::input)?;
            return self.search.run(&workbench.open(&file)?, &Order::new(&file), self.threads, &Default::default());
        }
        let experiment = Experiment::read(&name, source, Some(file.into()))?;
        let setup = experiment.resolve(&Values::new())?;
        workbench.gallery = workbench.gallery.with_saved(experiment, setup);
        self.search.run(&workbench, &Order::new(&name), self.threads, &Default::default())
    }

    fn source(&self, options: &Options) -> String {
        let Options { workload, nodes, time_limit, recovery_time, concurrency, rate, latency, .. } = options;
        let arguments = json!({
            "name": Path::new(&options.command[0]).file_name().map(|name| name.to_string_lossy()),
            "workload": workload.name(),
            "nodes": nodes,
            "final_reads_at": (*time_limit + *recovery_time).as_secs_f64(),
            "think_time": (*rate > 0.0).then(|| *concurrency as f64 / rate),
            "topology": options.topology.name(),
            "consistency_models": options.consistency.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "availability": options.availability,
            "key_count": options.key_count,
            "max_txn_length": options.max_txn_length,
            "max_writes_per_key": options.max_writes_per_key,
            "power_cuts": self.more_faults.iter().any(|name| name == "power-cut").then_some(true),
        });
        let arguments = arguments.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
        let arguments: String = arguments.map(|(name, value)| format!(", {name} = {}", literal(value))).collect();
        let span = |time: Duration| literal(&format_duration(time).to_string().into());
        let least = Duration::from_millis(1).min(*latency / 10);
        let latency = match options.latency_dist {
            _ if latency.is_zero() => r#"uniform = ("1ms", "5ms")"#.into(),
            Distribution::Constant => format!("constant = {}", span(*latency)),
            Distribution::Uniform => format!("uniform = ({}, {})", span(least), span(2 * *latency)),
            Distribution::Exponential => format!("lognormal = ({}, {}, 0.85)", span(least), span(*latency * 7 / 10)),
        };
        let kinds = options.nemesis.iter().map(|kind| if *kind == FaultKind::Kill { "sigkill" } else { kind.name() });
        let kinds = kinds.chain(["delay"]).chain(self.more_faults.iter().map(String::as_str));
        let kinds = literal(&kinds.map(|kind| kind.replace('-', "_")).collect());
        let [duration, settle, limit] =
            [*time_limit, Duration::from_secs(1), *time_limit + *recovery_time + Duration::from_secs(60)].map(span);
        let mut clients = format!(r#"at("0s", clients({concurrency}, {duration}, timeout = "{CALL_TIMEOUT}"))"#);
        if *recovery_time > FinalReads::WITHIN && !workload.has_final_reads() {
            clients += &format!(r#", at("0s", final_reads(within = {}))"#, span(*recovery_time));
        }
        if self.no_shared_starts {
            clients += r#", at("0s", shared_start(seeds = 1))"#;
        }
        let allow = literal(&json!(self.allow));
        format!(
            r#"experiment(
    title = "Maelstrom: {}",
    protocol = maelstrom({}{arguments}),
    parameters = [count("peers", {count}, min = 1, max = {count}, help = "Number of nodes")],
    topology = full(),
    network = latency({latency}),
    faults = [at("0s", nemesis({duration}, kinds = {kinds}, settle = {settle})), {}],
    stop = targets_met(within = {limit}),
    allow = {allow},
)
"#,
            workload.name(),
            literal(&json!(options.command)),
            if *rate > 0.0 { &clients } else { "" },
            count = nodes.len(),
        )
    }
}
