//! `rumormill maelstrom`: Maelstrom's commands, flags and exit codes.

mod args;
mod explore;

use std::path::Path;

use anyhow::{Context as _, anyhow};
use rumormill_core::Outcome;
use rumormill_core::plan::{Latency, Network, Plan};
use rumormill_programs::maelstrom::{Options, Report, Results, run};
use rumormill_trace::{Messages, Mode, Recorder, RunFile, Violation};
use serde_json::{Value, json};

use crate::interrupt::Interrupt;
use crate::{CommandResult, Context, Exit, Run, history, output};
pub(crate) use args::Maelstrom;
use args::TestArgs;

/// The maximum number of nemesis operations listed in the summary.
const STEPS_MAX: usize = 12;

// Maelstrom's exit codes, besides 0 and 1.
const UNKNOWN: u8 = 2;
pub(crate) const BAD_ARGUMENTS: u8 = 254;
const INTERNAL_ERROR: u8 = 255;

impl Run for Maelstrom {
    fn run(self, context: &Context) -> CommandResult {
        match self {
            Self::Serve(args) => args.lab().run(context),
            Self::Explore(args) => args.run(context),
            Self::Test(args) => Ok(run_test_command(&args, &context.folders.runs)),
        }
    }
}

/// Runs `maelstrom test`. Errors are printed here, because their exit codes are Maelstrom's and not ours.
fn run_test_command(args: &TestArgs, runs: &Path) -> Exit {
    let options = match args.options() {
        Ok(options) => options,
        Err(error) => {
            output::error(&error);
            return Exit::Code(BAD_ARGUMENTS);
        }
    };
    match test_all(args, options, runs) {
        Ok(exit) => exit,
        Err(error) => {
            output::error(&error);
            Exit::Code(INTERNAL_ERROR)
        }
    }
}

/// Runs the test up to `--test-count` times, stopping at the first run that does not pass.
fn test_all(args: &TestArgs, mut options: Options, runs: &Path) -> anyhow::Result<Exit> {
    let interrupt = Interrupt::listen();
    let mut last = Value::Null;
    for _ in 0..args.test_count {
        last = test(&options, runs, !args.json.json, &interrupt)?;
        if !has_passed(&last) {
            break;
        }
        options.seed = options.seed.wrapping_add(1);
    }
    if args.json.json {
        output::json(&last);
    }
    Ok(if interrupt.is_asked() {
        Exit::Interrupted
    } else if has_passed(&last) {
        Exit::Success
    } else if last["valid"] == false {
        Exit::Failed
    } else {
        Exit::Code(UNKNOWN)
    })
}

/// Returns whether a test passed. As in Maelstrom, a test with `--rate 0` passes if the nodes keep running.
fn has_passed(document: &Value) -> bool {
    document["valid"] == true || document["idle"] == true
}

/// Runs and records one test, and returns its results as JSON.
fn test(options: &Options, runs: &Path, should_print: bool, interrupt: &Interrupt) -> anyhow::Result<Value> {
    let mut recorder = Recorder::lossless(runs, new_run_file(options))?;
    let folder = recorder.folder().to_path_buf();
    let mut file = recorder.file().clone();
    let nodes = output::plural(options.nodes.len() as u64, "node");
    output::note(&format!("testing {} on {nodes} for {:?}", options.workload.name(), options.time_limit));
    let report = match run(options, &folder.join("node-logs"), &mut recorder, &|| interrupt.is_asked()) {
        Ok(report) => report,
        Err(error) => {
            recorder.finish(RunFile { outcome: Some(Outcome::Failed), error: Some(error.clone()), ..file })?;
            return Err(anyhow!(error));
        }
    };

    let Results { history, analysis, .. } = &report.results;
    let mut document = json!(report);
    document["run"] = json!(folder);
    document["seed"] = json!(options.seed);
    history::add_witnesses(&mut document, history, analysis);
    for (name, text) in [("history.edn", report.history_edn()), ("results.json", format!("{document:#}\n"))] {
        rumormill_fs::replace(&folder.join(name), text).with_context(|| format!("cannot write {name}"))?;
    }
    history::write_timeline(folder.join("timeline.html"), &file.title, history, analysis);
    add_results(&mut file, &report, interrupt.is_asked());
    recorder.finish(file)?;

    for warning in &report.warnings {
        output::warning(warning);
    }
    if should_print {
        print_statistics(&report, &folder);
        print_verdict(&report, &folder);
    }
    Ok(document)
}

/// Describes a test that is about to start, for its recording.
fn new_run_file(options: &Options) -> RunFile {
    let workload = options.workload.name();
    let nodes = options.nodes.len();
    let network = Network { latency: Latency::Constant(options.latency), ..Network::default() };
    RunFile {
        experiment: format!("maelstrom-{workload}"),
        title: format!("Maelstrom: {workload} on {}", output::plural(nodes as u64, "node")),
        community: workload.into(),
        mode: Mode::Reporter,
        seed: options.seed,
        peers: nodes as u32,
        plan: Plan { network, ..Plan::default() },
        ..RunFile::default()
    }
}

/// Completes the description of a test with its counters, violations and outcome.
fn add_results(file: &mut RunFile, report: &Report, is_interrupted: bool) {
    let results = &report.results;
    let Results { messages, seconds, analysis, .. } = results;
    file.messages = Messages {
        sent: messages.clients + messages.servers,
        delivered: messages.delivered,
        dropped: messages.dropped,
        bytes: messages.bytes,
    };
    file.peers = results.peers;
    file.events = messages.delivered;
    file.virtual_seconds = *seconds;
    file.wall_seconds = *seconds;
    file.plan.faults.clone_from(&results.faults);
    for rumormill_core::property::Violation { property, time, event, peer, text } in report.violations.iter().cloned() {
        file.violations.push(Violation { property, at_s: time.as_secs_f64(), event, peer, text });
    }
    let outcome = match results.valid {
        _ if report.idle => Outcome::Completed,
        Some(true) => Outcome::Completed,
        Some(false) => Outcome::Violated,
        None if is_interrupted => Outcome::Stopped,
        None => Outcome::Failed,
    };
    file.outcome = Some(outcome);
    if outcome == Outcome::Failed {
        file.error = analysis.undecided.as_ref().map(|why| format!("undecided: {why}"));
    }
}

fn print_verdict(report: &Report, folder: &Path) {
    let Results { history, analysis, valid, .. } = &report.results;
    if report.idle
        && let Some(why) = &analysis.undecided
    {
        output::line(&format!("{}: {why}", output::strong("not checked")));
        return;
    }
    let timeline = if *valid == Some(false) { Some(folder.join("report.html")) } else { None };
    history::show(history, analysis, timeline.as_deref());
}

fn print_statistics(Report { results, nemesis, .. }: &Report, folder: &Path) {
    let mut table = output::plain_table();
    for (f, counts) in &results.operations {
        let [ok, fail, info] = [counts.ok, counts.fail, counts.info].map(output::count);
        output::add_labelled_row(&mut table, f, format!("{ok} ok, {fail} fail, {info} info"));
    }
    let Results { messages, msgs_per_op, server_msgs_per_op, .. } = results;
    let [all, servers, dropped] =
        [messages.clients + messages.servers, messages.servers, messages.dropped].map(output::count);
    output::add_labelled_row(&mut table, "messages", format!("{all}, {servers} among servers; {dropped} dropped"));
    output::add_labelled_row(
        &mut table,
        "msgs-per-op",
        format!("{msgs_per_op:.2}, {server_msgs_per_op:.2} among servers"),
    );
    if !results.stable_latencies.is_empty() {
        let quantiles = results.stable_latencies.iter().map(|(quantile, ms)| format!("{quantile}: {ms} ms"));
        output::add_labelled_row(&mut table, "stable-latencies", quantiles.collect::<Vec<_>>().join(", "));
    }
    for (index, step) in nemesis.iter().take(STEPS_MAX).enumerate() {
        let text = format!("{:.2} s: {} {}", step.time as f64 / 1e9, step.f, step.text);
        output::add_labelled_row(&mut table, if index == 0 { "nemesis" } else { "" }, text.trim_end().into());
    }
    if nemesis.len() > STEPS_MAX {
        output::add_labelled_row(&mut table, "", format!("and {} more in history.edn", nemesis.len() - STEPS_MAX));
    }
    output::add_labelled_row(&mut table, "recorded", folder.display().to_string());
    output::print(&table);
}
