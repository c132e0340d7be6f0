//! `rumormill run`: runs an experiment and reports the outcome.

use std::path::PathBuf;
use std::time::Duration;

use clap::Command;
use rumormill_core::Outcome;
use rumormill_experiment::{Experiment, Problem, Problems, Values};
use rumormill_run::cluster::{Cluster, Engine};
use rumormill_run::{Order, Resolved, RunHandle, StartError, Workbench};
use rumormill_trace::{Messages, RunFile, Target, Violation};
use serde::Serialize;

use super::args::{Choice, Folders, JsonArgs, ModeArg, RunArgs};
use super::bar::RunBar;
use super::cluster::args::ClusterArgs;
use super::interrupt::Interrupt;
use super::{CommandResult, Exit, Failure, check, options, output, serve, sweep};

/// Runs with at most this many peers are recorded by default.
const RECORDED_PEERS_MAX: u32 = 10_000;

/// Runs with at least this many peers are multi-threaded by default.
const THREADED_PEERS_MIN: u32 = 5_000;

/// The output of `--json`.
#[derive(Serialize)]
struct Report<'a> {
    experiment: &'a str,
    mode: rumormill_trace::Mode,
    seed: u64,
    peers: u32,
    outcome: Outcome,
    virtual_seconds: f64,
    wall_seconds: f64,
    events: u64,
    messages: Messages,
    targets: &'a std::collections::BTreeMap<String, Target>,
    digest: Option<&'a str>,
    run: Option<PathBuf>,
    peak_memory_bytes: Option<u64>,
    threads: u32,
    pids: &'a [u32],
    trace_dropped: u64,
    checks: &'a [String],
    violations: &'a [Violation],
    error: Option<&'a str>,
}

pub(crate) fn run(args: &RunArgs, workbench: Workbench, folders: &Folders, table: &Command) -> CommandResult {
    let mut order = order(args)?;
    let experiment = workbench.gallery.find(&order.experiment).ok();
    order.seed = args.seed.or_else(|| experiment.as_ref()?.seed()).unwrap_or(order.seed);
    let only_mode = experiment.filter(|it| it.modes.len() == 1).map(|experiment| experiment.modes[0]);
    order.mode = args.mode.map(Into::into).or(only_mode).unwrap_or(order.mode);
    let workbench = match cluster(args)? {
        Some(cluster) => workbench.on_cluster(cluster),
        None => workbench,
    };
    if let Some(asked) = &args.sweep {
        return sweep::sweep(args, asked, order, &workbench, table);
    }
    let mut resolved = workbench.resolve(order).map_err(|problems| meant(problems, table))?;
    print_notes(&resolved.experiment, &resolved.order.values);
    resolved.order.record = record(args, &resolved, folders);
    // One thread passes all events to the recorder, so further threads would only wait for it.
    let threads = if resolved.order.record.is_some() { 1 } else { threads_for(resolved.setup.peers) };
    resolved.order.threads = args.choice.threads.unwrap_or(threads);
    if args.watch {
        return serve::watch(resolved.order, workbench, folders);
    }
    go(resolved, &workbench, args.json)
}

/// Prints the experiment's warnings, and what its file printed, on standard error.
pub(crate) fn print_notes(experiment: &Experiment, values: &Values) {
    let notes = experiment.notes(values);
    let warnings = notes.warnings.iter().map(|warning| format!("warning: {warning}"));
    notes.printed.into_iter().chain(warnings).for_each(|line| output::note(&line));
}

/// Starts the run, waits for it to end, and prints the result.
pub(crate) fn go(resolved: Resolved, workbench: &Workbench, json: JsonArgs) -> CommandResult {
    let interrupt = Interrupt::listen();
    let handle = workbench.start(resolved, Box::new(RunBar::new())).map_err(|error| match error {
        StartError::Record(error) => Failure::input(error),
        other => Failure::run(other),
    })?;
    interrupt.tell(handle.stopper());
    let folder = handle.folder().map(PathBuf::from);
    let file = RunHandle::wait(handle);
    let outcome = file.outcome.unwrap_or(Outcome::Failed);
    if json.json {
        output::json(&report(&file, outcome, folder));
        if let Some(error) = &file.error {
            output::note(error);
        }
    } else {
        summary(&file, outcome, folder.as_deref());
    }
    match outcome {
        Outcome::Completed if file.error.is_none() => Ok(Exit::Success),
        Outcome::Stopped if interrupt.is_asked() => Ok(Exit::Interrupted),
        _ => Ok(Exit::Failed),
    }
}

/// The hosts of `--as cluster`.
fn cluster(args: &RunArgs) -> Result<Option<Cluster>, Problem> {
    let ClusterArgs { on, hosts, shards, detach, shard, .. } = &args.cluster;
    let wrong = |field, message: &str| Err(Problem::field(field, message));
    match (args.mode == Some(ModeArg::Cluster), args.sweep.is_some()) {
        (true, true) => wrong("as", "each run of a sweep is on one host; use --as processes, or omit --sweep"),
        (true, _) if on.is_none() => wrong("on", "--as cluster needs --on slurm or --on ssh://host1,host2"),
        (true, _) if *on == Some(Engine::Slurm) && hosts.is_none() => wrong("hosts", "say how many, as in --hosts 3"),
        (true, _) if *detach || shards.is_some() => wrong("as", "--detach and --shards are for searches and sweeps"),
        (true, _) => args.cluster.cluster(args.choice.threads),
        (false, false) if on.is_some() || shard.is_some() => {
            wrong("on", "one run cannot be divided; add --as cluster for real peers on many hosts, or --sweep")
        }
        (false, _) => Ok(None),
    }
}

fn order(args: &RunArgs) -> Result<Order, Failure> {
    let mut order = chosen(&args.choice)?;
    order.speed = args.speed.parse()?;
    order.peers_per_process = args.peers_per_process;
    Ok(order)
}

/// Builds a run request from the options that `run` and `explore` share.
pub(crate) fn chosen(choice: &Choice) -> Result<Order, Failure> {
    let mut values = Values::new();
    let typed = [("peers", &choice.peers), ("messages", &choice.messages)];
    for (name, value) in typed {
        values.extend(value.iter().map(|value| (name.to_string(), value.as_str().into())));
    }
    for pair in &choice.set {
        let Some((name, value)) = pair.split_once('=') else {
            let problem = Problem::field("set", format!("\"{pair}\" has no \"=\""));
            return Err(problem.next("for example: --set loss=0.3").into());
        };
        values.insert(name.trim().into(), value.into());
    }
    let span = |text: &String| -> Result<Duration, Problem> {
        let wrong = || Problem::field("time-limit", format!("\"{text}\" is not a duration")).next("for example: 60s");
        humantime::parse_duration(text).map_err(|_| wrong())
    };
    let time_limit = choice.time_limit.as_ref().map(span).transpose()?;
    let threads = choice.threads.unwrap_or(1);
    Ok(Order { values, time_limit, threads, check: check(&choice.check), ..Order::new(&choice.experiment) })
}

/// Converts the values of `--check`. `None` keeps the experiment's properties.
fn check(asked: &[String]) -> Option<Vec<String>> {
    let name = |name: &String| if name == "all" { "*".to_string() } else { name.clone() };
    (!asked.is_empty()).then(|| asked.iter().filter(|asked| *asked != "none").map(name).collect())
}

/// Adds a suggestion to each unknown parameter that resembles an option.
pub(crate) fn meant(problems: Problems, table: &Command) -> Failure {
    let with_option = |problem: Problem| {
        let unknown = problem.message.ends_with("has no such parameter");
        let option = problem.field.as_deref().filter(|_| unknown).and_then(|field| options::option_meant(field, table));
        match option {
            Some(option) => problem.next(format!("did you mean {option}?")),
            None => problem,
        }
    };
    Problems(problems.0.into_iter().map(with_option).collect()).into()
}

/// Returns the default number of simulator threads.
fn threads_for(peers: u32) -> u32 {
    if peers < THREADED_PEERS_MIN {
        return 1;
    }
    std::thread::available_parallelism().map_or(1, |threads| u32::try_from(threads.get()).unwrap_or(1)).min(16)
}

fn record(args: &RunArgs, resolved: &Resolved, folders: &Folders) -> Option<PathBuf> {
    let asked = args.record.clone();
    if asked.is_some() || args.no_record {
        return asked;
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

fn report(file: &RunFile, outcome: Outcome, run: Option<PathBuf>) -> Report<'_> {
    Report {
        experiment: &file.experiment,
        mode: file.mode,
        seed: file.seed,
        peers: file.peers,
        outcome,
        virtual_seconds: file.virtual_seconds,
        wall_seconds: file.wall_seconds,
        events: file.events,
        messages: file.messages,
        targets: &file.targets,
        digest: file.digest.as_deref(),
        run,
        peak_memory_bytes: file.peak_memory_bytes,
        threads: file.threads,
        pids: &file.pids,
        trace_dropped: file.trace_dropped,
        checks: &file.checks,
        violations: &file.violations,
        error: file.error.as_deref(),
    }
}

/// Formats the number of checked and violated properties.
fn properties(file: &RunFile) -> String {
    let checked = file.checks.len() as u64;
    let violated = file.violations.iter().map(|violation| &violation.property);
    let violated = violated.collect::<std::collections::BTreeSet<_>>().len();
    let hold = match (violated, file.outcome) {
        (0, Some(Outcome::Completed | Outcome::TimeLimit)) => "all hold".to_string(),
        (0, _) => "undecided, because the run did not finish".to_string(),
        _ => format!("{violated} violated"),
    };
    format!("{} checked, {hold}", output::count(checked))
}

/// Prints the human-readable summary of a run.
pub(crate) fn summary(file: &RunFile, outcome: Outcome, folder: Option<&std::path::Path>) {
    let (virtual_time, wall) = (output::seconds(file.virtual_seconds), output::seconds(file.wall_seconds));
    let peers = output::plural(file.peers.into(), "peer");
    let how = format!("{} as {}, {peers}, seed {}", file.experiment, file.mode, file.seed);
    output::line(&format!("{}  {}", output::strong(&file.title), output::quiet(&how)));
    output::line(&format!(
        "{} after {virtual_time}  {}",
        output::outcome(outcome),
        output::quiet(&format!("wall time {wall}"))
    ));
    let mut table = output::plain_table();
    let mut row = |name: &str, value: String| _ = table.add_row([output::quiet_cell(name), value.into()]);
    for (name, Target { met, peers, .. }) in &file.targets {
        row(name, format!("met by {} of {}", output::count(*met), output::plural(*peers, "peer")));
    }
    if !file.checks.is_empty() {
        row("properties", properties(file));
    }
    let late = file.plan.faults.iter().filter(|fault| fault.at.as_secs_f64() > file.virtual_seconds).count();
    if late > 0 {
        row("faults", format!("{late} of {} never happened: the run ended first", file.plan.faults.len()));
    }
    let Messages { sent, delivered, dropped, bytes, .. } = file.messages;
    let (delivered, dropped) = (output::count(delivered), output::count(dropped));
    row(
        "sent",
        format!(
            "{}, {}; {delivered} delivered, {dropped} dropped",
            output::plural(sent, "message"),
            output::bytes(bytes)
        ),
    );
    row(
        "events",
        format!(
            "{}, {} per second",
            output::count(file.events),
            output::count((file.events as f64 / file.wall_seconds.max(1e-6)) as u64)
        ),
    );
    if let Some(digest) = &file.digest {
        row("digest", digest.clone());
    }
    if let Some(memory) = file.peak_memory_bytes {
        row("memory", format!("{} peak", output::bytes(memory)));
    }
    if let Some(folder) = folder {
        row("recorded", folder.display().to_string());
    }
    if file.trace_dropped > 0 {
        row("not recorded", format!("{} events, dropped under load", output::count(file.trace_dropped)));
    }
    if file.trace_forgotten > 0 {
        row(
            "removed",
            format!("the oldest {} events, to keep the recording small", output::count(file.trace_forgotten)),
        );
    }
    output::print(&table);
    file.violations.iter().for_each(check::violation);
    if let Some(error) = &file.error {
        output::error(&anyhow::anyhow!("{error}"));
    }
}
