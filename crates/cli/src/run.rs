//! `rumormill run`: runs an experiment.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use clap::ValueEnum;
use rumormill_core::Outcome;
use rumormill_core::explanation::Explanation;
use rumormill_core::facts::Refusal;
use rumormill_core::plan::Fault;
use rumormill_experiment::{Experiment, Problem, Values};
use rumormill_run::cluster::{Cluster, Engine, Work};
use rumormill_run::{Mode, Resolved, RunRequest, StartError, Sweep, Workbench};
use rumormill_search::Activity;
use rumormill_trace::RunFile;

use super::args::{Choice, Folders, JsonArgs, Seeds, assignments, seeds, threads};
use super::bar::{Bar, RunBar};
use super::cluster::args::{ClusterArgs, ReportArgs};
use super::interrupt::Interrupt;
use super::run_report::{Ended, stored_explanation};
use super::search_report::next;
use super::{CommandResult, Context, Exit, Failure, Run, cluster, output, search_report, serve, sweep};

/// Runs with at most this many peers are recorded by default.
const RECORDED_PEERS_MAX: u32 = 10_000;

/// Runs with at least this many peers are multi-threaded by default.
const THREADED_PEERS_MIN: u32 = 5_000;

/// The failure of an unrecorded run is explained only if the run has at most this many events.
const EXPLAINED_EVENTS_MAX: u64 = 100_000;

/// The wall time after which explaining such a failure is given up.
const EXPLAIN_TIMEOUT: Duration = Duration::from_secs(20);

/// Run an experiment
#[derive(clap::Parser)]
#[command(after_help = "\
Every parameter of the experiment is also an option: --loss 0.3 is --set loss=0.3.
The exit code is 0 when the run completed, 1 when it did not, 2 when it could not start or a
client failed, and 3 when its calls got too few answers or a checker could not decide.

Examples:
  rumormill run flood --peers 10 --messages \"100 if peerid == 1 else 0\" --seed 7
  rumormill run flood --peers 1000000 --messages \"1 if peerid == 1 else 0\" --no-record
  rumormill run flood --as processes --json
  rumormill run flood --sweep peers=10,100,1000 --seeds 1..20
  rumormill run flood --peers 300 --as cluster --on slurm --hosts 3
  rumormill run mine.star --loss 0.3
  rumormill run protocol.py
  rumormill run failures/gossip-seed-7.json --watch")]
pub(crate) struct RunArgs {
    #[command(flatten)]
    choice: Choice,
    /// The random seed: the same seed gives the same run [default: the experiment's, or 1]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// How to run it [default: sim, if the experiment allows it]
    #[arg(long = "as", value_name = "MODE", value_enum)]
    mode: Option<ModeArg>,
    /// Simulation speed: max, 1 for real time, or a factor
    #[arg(long, default_value = "max")]
    speed: String,
    /// Peers per process [default: 1 for up to 50 peers, otherwise enough for 20 processes]
    #[arg(long, value_name = "N", default_value_t = 0, hide_default_value = true)]
    peers_per_process: u32,
    /// Record the run in this folder [default: that of --runs, for up to 10,000 peers]
    #[arg(long, value_name = "DIR", conflicts_with = "no_record")]
    record: Option<PathBuf>,
    /// Do not record the run
    #[arg(long)]
    no_record: bool,
    /// Also print every step of a failure
    #[arg(long)]
    steps: bool,
    /// Open the run in the lab
    #[arg(long)]
    watch: bool,
    /// Run once for each of these values of a parameter, and compare the results: 10,100,1000 or 0..0.5:0.1
    #[arg(long, value_name = "NAME=VALUES", conflicts_with_all = ["record", "watch", "speed"])]
    sweep: Option<String>,
    /// The seeds of a sweep, as in 1..20 (inclusive) [default: that of --seed]
    #[arg(long, value_name = "FIRST..LAST", requires = "sweep", value_parser = seeds)]
    seeds: Option<Seeds>,
    /// Write a sweep's results to this file, one row per run
    #[arg(long, value_name = "FILE", requires = "sweep")]
    csv: Option<PathBuf>,
    #[command(flatten)]
    json: JsonArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// How a run runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ModeArg {
    /// In the simulator
    Sim,
    /// As real processes on this machine
    Processes,
    /// As real processes on the hosts of --on
    Cluster,
}

impl Run for RunArgs {
    fn run(self, context: &Context) -> CommandResult {
        let workbench = context.workbench()?.open(self.choice.experiment())?;
        let mut run_request = chosen(&self.choice)?;
        (run_request.speed, run_request.peers_per_process) = (self.speed.parse()?, self.peers_per_process);
        let experiment = workbench.gallery.find(&run_request.experiment).ok();
        run_request.seed = self.seed.or_else(|| experiment.as_ref()?.seed()).unwrap_or(run_request.seed);
        let only_mode = experiment.as_ref().and_then(only_mode);
        let mode = self.mode.map(|mode| if mode == ModeArg::Sim { Mode::Sim } else { Mode::Processes });
        run_request.mode = mode.or(only_mode).unwrap_or(run_request.mode);
        let workbench = match cluster_of_peers(&self)? {
            Some(cluster) => workbench.on_cluster(cluster),
            None => workbench,
        };
        if let Some(requested) = &self.sweep {
            return sweep(&self, requested, run_request, &workbench);
        }
        if self.watch
            && let Some(experiment) = experiment
        {
            pace_for_watching(&mut run_request, &experiment);
        }
        let mut resolved = workbench.resolve(run_request)?;
        print_notes(&resolved.experiment, &resolved.run_request.values);
        resolved.run_request.record = recording_folder(&self, &resolved, &context.folders);
        // A single thread writes the recording, so a recorded run gains nothing from more threads.
        let threads = if resolved.run_request.record.is_some() { 1 } else { threads_for(resolved.setup.peers) };
        resolved.run_request.threads = self.choice.threads.unwrap_or(threads);
        if self.watch {
            return serve::watch(resolved.run_request, workbench, context);
        }
        run_and_report(resolved, &workbench, self.json, self.steps)
    }
}

/// Returns the experiment's mode, if it allows just one.
fn only_mode(experiment: &Experiment) -> Option<Mode> {
    match experiment.modes[..] {
        [mode] => Some(mode),
        _ => None,
    }
}

/// Applies the experiment's `watch` values, since real processes cannot be slowed down and may end before a page opens.
/// The values are tuned to each other and to the time limit, so none is applied if the user has set one of these.
pub(crate) fn pace_for_watching(run_request: &mut RunRequest, experiment: &Experiment) {
    let paced = experiment.watch_values();
    if run_request.mode == Mode::Sim || paced.is_empty() {
        return;
    }
    let options: Vec<String> =
        paced.iter().map(|(name, value)| format!("--{} {value}", name.replace('_', "-"))).collect();
    let options = options.join(" ");
    let chosen = &run_request.values;
    if run_request.time_limit.is_none() && !paced.keys().any(|name| chosen.contains_key(name)) {
        output::note(&format!("so that there is time to watch, this run has {options}"));
        run_request.values.extend(paced);
    } else if !paced.keys().all(|name| chosen.contains_key(name)) {
        output::note(&format!("if the run ends too soon to watch, try {options}"));
    }
}

/// Prints the experiment's warnings and `print` output on standard error.
pub(crate) fn print_notes(experiment: &Experiment, values: &Values) {
    let notes = experiment.notes(values);
    output::notes(&notes.printed);
    for warning in &notes.warnings {
        output::note(&format!("warning: {warning}"));
    }
}

/// Starts the run, waits for it to end, and prints the result.
pub(crate) fn run_and_report(
    resolved: Resolved,
    workbench: &Workbench,
    json: JsonArgs,
    shows_steps: bool,
) -> CommandResult {
    let interrupt = Interrupt::listen();
    let ended = execute(resolved, workbench, &interrupt)?;
    let exit = ended.print(json, &interrupt);
    if json.json {
        return Ok(exit);
    }

    let Ended { file, folder, assessment, .. } = ended;
    let stored = folder.as_deref().and_then(stored_explanation);
    let explanation = stored.or_else(|| explain_if_small(&file, workbench, &interrupt));
    if let Some(explanation) = &explanation {
        print_explanation(explanation, &file, shows_steps);
    }
    if matches!(exit, Exit::Failed)
        && let Some(folder) = folder
        && let Some(assessment) = assessment
        && has_hosts(&assessment.summary.activity)
    {
        let suspect = explanation.and_then(|explanation| rumormill_run::suspect(&explanation, file.violations.first()));
        next::print(&next::inside(&folder, suspect.as_deref()));
    }
    Ok(exit)
}

/// Whether a run had hosts with whole programs, which `logs` and `debug` can look into.
fn has_hosts(activity: &Activity) -> bool {
    !activity.unfinished.is_empty() || !activity.ended.is_empty()
}

/// Explains the failure of a simulation that checked properties. Returns `None` if that would take too long.
pub(crate) fn explain_if_small(file: &RunFile, workbench: &Workbench, interrupt: &Interrupt) -> Option<Explanation> {
    let has_failed = !matches!(file.outcome?, Outcome::Completed | Outcome::Stopped);
    if !has_failed || file.digest.is_none() || file.checks.is_empty() || file.events > EXPLAINED_EVENTS_MAX {
        return None;
    }
    let began = std::time::Instant::now();
    workbench.explain(file, &|| interrupt.is_asked() || began.elapsed() > EXPLAIN_TIMEOUT).ok()?
}

/// Prints the short explanation of a failure, after all its steps if `shows_steps`.
pub(crate) fn print_explanation(explanation: &Explanation, file: &RunFile, shows_steps: bool) {
    // The recordings of release 0.1.3 have only the steps.
    let has_headline = !explanation.headline.is_empty();
    if shows_steps || !has_headline {
        output::line(&format!("\n{}", explanation.lines().join("\n")));
    }
    if has_headline {
        let screen = rumormill_run::screen(explanation, file.violations.first(), file.error.as_deref(), "");
        output::line("");
        search_report::print_screen(&screen);
    }
}

/// Executes a run until it ends.
pub(crate) fn execute(resolved: Resolved, workbench: &Workbench, interrupt: &Interrupt) -> Result<Ended, Failure> {
    let experiment = resolved.experiment.clone();
    let has_nemesis = resolved.setup.plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Nemesis(_)));
    let overrides = overrides(&resolved);
    rumormill_programs::lock_step::allow_breakpoints();
    let mut folder = None;
    let mut controller = None;
    let ended = workbench.run_to_end(resolved, &|| Box::new(RunBar::new()), &mut |handle| {
        interrupt.tell(handle.stopper());
        folder = handle.folder().map(PathBuf::from);
        controller = Some(handle.controller());
    });
    let (file, mut assessment) = ended.map_err(|error| match error {
        StartError::Record(error) => Failure::input(error),
        other => Failure::run(other),
    })?;
    if let Some(refusal) = file.error.as_deref().and_then(Refusal::parse) {
        return Err(Problem::new(refusal.why()).into());
    }
    if let Some(mistake) = workbench.mistake_of(&experiment, &file) {
        return Err(mistake.into());
    }
    if experiment.is_compose_file()
        && let Some(assessment) = &mut assessment
    {
        for gap in &mut assessment.gaps {
            gap.omit_waiver();
        }
    }

    let mut changes = None;
    if file.outcome == Some(Outcome::Completed)
        && let Some(mut since_saved) = workbench.changes_since_saved(&experiment)
    {
        since_saved.extend(overrides);
        changes = Some(since_saved);
    }
    // Only a simulation knows which peers were down at its end: real processes have all exited by now.
    let mut down = None;
    if file.mode == rumormill_trace::Mode::Sim
        && let Some(controller) = controller
    {
        let progress = controller.progress();
        down = Some(u64::from(progress.peers.saturating_sub(progress.up)));
    }
    Ok(Ended {
        file,
        folder,
        saved_as: experiment.path.clone(),
        down,
        assessment,
        allowed: experiment.allowed_gaps(),
        has_nemesis,
        is_saved_failure: Workbench::is_saved_failure(&experiment),
        changes,
    })
}

/// Describes the settings in which the command line departs from the experiment's file.
fn overrides(resolved: &Resolved) -> Vec<String> {
    let Resolved { run_request, experiment, .. } = resolved;
    let mut changes = Vec::new();
    for (name, value) in &run_request.values {
        let value = output::unquoted(value);
        match experiment.parameter(name).map(|parameter| output::unquoted(&parameter.default)) {
            Some(saved) if saved == value => {}
            Some(saved) => changes.push(format!("set {name} to {value} instead of {saved}")),
            None => changes.push(format!("set {name} to {value}")),
        }
    }
    if let Some(saved) = experiment.seed()
        && saved != run_request.seed
    {
        changes.push(format!("set the seed to {} instead of {saved}", run_request.seed));
    }
    if let Some(limit) = run_request.time_limit {
        changes.push(format!("set the time limit to {}", humantime::format_duration(limit)));
    }
    if run_request.mode != Mode::Sim {
        changes.push("chosen real processes".into());
    }
    if run_request.check.is_some() {
        changes.push("chosen the checks".into());
    }
    changes.iter().map(|change| format!("the command line has {change}")).collect()
}

/// Returns the cluster on whose hosts the peers run, for `--as cluster`. Rejects options that contradict the mode.
fn cluster_of_peers(args: &RunArgs) -> Result<Option<Cluster>, Problem> {
    let ClusterArgs { on, hosts, shards, detach, shard, .. } = &args.cluster;
    if args.mode != Some(ModeArg::Cluster) {
        if args.sweep.is_none() && (on.is_some() || shard.is_some()) {
            let message = "one run cannot be divided; add --as cluster for real peers on many hosts, or --sweep";
            return Err(Problem::field("on", message));
        }
        return Ok(None);
    }
    if args.sweep.is_some() {
        return Err(Problem::field("as", "each run of a sweep is on one host; use --as processes, or omit --sweep"));
    }
    if on.is_none() {
        return Err(Problem::field("on", "--as cluster needs --on slurm or --on ssh://host1,host2"));
    }
    if *on == Some(Engine::Slurm) && hosts.is_none() {
        return Err(Problem::field("hosts", "say how many, as in --hosts 3"));
    }
    if *detach || shards.is_some() {
        return Err(Problem::field("as", "--detach and --shards are for searches and sweeps"));
    }
    args.cluster.cluster(args.choice.threads)
}

/// Runs several seeds for each value of one parameter.
fn sweep(args: &RunArgs, requested: &str, run_request: RunRequest, workbench: &Workbench) -> CommandResult {
    let (parameter, points) = sweep::points(requested)?;
    let (first, last) = args.seeds.unwrap_or((run_request.seed, run_request.seed));
    if let Ok(experiment) = workbench.gallery.find(&run_request.experiment) {
        print_notes(&experiment, &run_request.values);
    }
    if args.cluster.on.is_some() || args.cluster.shard.is_some() {
        let job = workbench.job(&run_request, first..=last, Work::Sweep { parameter, points });
        let report = ReportArgs {
            failures: PathBuf::new(),
            csv: args.csv.clone(),
            findings: Default::default(),
            json: args.json,
        };
        return cluster::run(job?, &args.cluster, args.choice.threads, &report, workbench);
    }
    let sweep = Sweep { run_request, parameter, points, seeds: first..=last };
    let total = sweep.points.len() as u64 * (last - first).saturating_add(1);
    let threads = threads(args.choice.threads);
    let interrupt = Interrupt::listen();
    let bar = Bar::new();
    let done = AtomicU64::new(0);
    let progress = |_: &_| {
        let done = done.fetch_add(1, Ordering::Relaxed) + 1;
        bar.set(done, total, || format!("{done} of {}", output::plural(total, "run")));
    };
    let runs = workbench.sweep(&sweep, threads, progress, interrupt.flag());
    bar.clear();
    sweep::report(&sweep, &runs?, args.csv.as_deref(), args.json, &interrupt)
}

/// Builds a run request from the options that `run` and `explore` share.
pub(crate) fn chosen(choice: &Choice) -> Result<RunRequest, Failure> {
    let mut values = Values::new();
    for (name, value) in [("peers", &choice.peers), ("messages", &choice.messages)] {
        if let Some(value) = value {
            values.insert(name.into(), value.as_str().into());
        }
    }
    values.extend(assignments(&choice.set, "loss=0.3")?);
    let time_limit = choice.time_limit.as_deref().map(parse_time_limit).transpose()?;
    let threads = choice.threads.unwrap_or(1);
    let check = checked_properties(choice);
    Ok(RunRequest { values, time_limit, threads, check, ..RunRequest::new(choice.experiment()) })
}

fn parse_time_limit(text: &str) -> Result<Duration, Problem> {
    humantime::parse_duration(text)
        .map_err(|_| Problem::field("time-limit", format!("\"{text}\" is not a duration")).next("for example: 60s"))
}

/// Converts `--check` and `--skip-check` to a list of properties, in which `*` selects all and `-name` removes one.
/// `None` means that the experiment's own list applies.
fn checked_properties(choice: &Choice) -> Option<Vec<String>> {
    if choice.check.is_empty() && choice.skip_check.is_empty() {
        return None;
    }
    let mut names = Vec::new();
    for name in &choice.check {
        match name.as_str() {
            "none" => {}
            "all" => names.push("*".to_string()),
            _ => names.push(name.clone()),
        }
    }
    // A list of removals alone applies to the experiment's properties, which `--check none` has turned off.
    let checks_nothing = !choice.check.is_empty() && names.is_empty();
    if !checks_nothing {
        names.extend(choice.skip_check.iter().map(|name| format!("-{name}")));
    }
    Some(names)
}

/// Returns the default number of simulator threads.
fn threads_for(peers: u32) -> u32 {
    if peers < THREADED_PEERS_MIN { 1 } else { threads(None).min(16) }
}

/// Returns the folder in which the run is recorded, or `None` if it is not.
fn recording_folder(args: &RunArgs, resolved: &Resolved, folders: &Folders) -> Option<PathBuf> {
    let requested = args.record.clone();
    if requested.is_some() || args.no_record {
        return requested;
    }
    if resolved.setup.peers > RECORDED_PEERS_MAX {
        output::note(&format!(
            "not recorded: more than {} peers; pass --record DIR to record it",
            output::count(RECORDED_PEERS_MAX.into())
        ));
        return None;
    }
    Some(folders.runs.clone())
}
