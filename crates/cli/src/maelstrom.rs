//! `rumormill maelstrom`: Maelstrom's commands, flags and exit codes.

mod args;
mod explore;

use std::path::Path;

use anyhow::{Context as _, anyhow};
use rumormill_core::Outcome;
use rumormill_core::plan::{Latency, Network, Plan};
use rumormill_programs::maelstrom::{Options, Report, Results, run_with_report};
use rumormill_trace::{Messages, Mode, Recorder, RunFile, Violation};
use serde_json::{Value, json};

use crate::interrupt::Interrupt;
use crate::{CommandResult, Context, Exit, Run, history, output};
pub(crate) use args::Maelstrom;
use args::TestArgs;

/// The maximum number of nemesis operations listed in the summary.
const STEPS_MAX: usize = 12;

const UNKNOWN: u8 = 2;
pub(crate) const BAD_ARGUMENTS: u8 = 254;
const INTERNAL_ERROR: u8 = 255;

impl Run for Maelstrom {
    fn run(self, context: &Context) -> CommandResult {
        let tested = match self {
            Self::Serve(args) => return args.lab().run(context),
            Self::Explore(args) => return args.run(context),
            Self::Test(args) => match args.options() {
                Ok(options) => test_all(&args, options, &context.folders.runs).map_err(|error| (error, INTERNAL_ERROR)),
                Err(error) => Err((error, BAD_ARGUMENTS)),
            },
        };
        Ok(tested.unwrap_or_else(|(error, code)| {
            output::error(&error);
            Exit::Code(code)
        }))
    }
}

/// Runs the test up to `--test-count` times, stopping at the first run that does not pass.
fn test_all(args: &TestArgs, mut options: Options, runs: &Path) -> anyhow::Result<Exit> {
    let (interrupt, mut last) = (Interrupt::listen(), Value::Null);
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
    Ok(match last["valid"].as_bool() {
        _ if interrupt.is_asked() => Exit::Interrupted,
        _ if has_passed(&last) => Exit::Success,
        Some(_) => Exit::Failed,
        None => Exit::Code(UNKNOWN),
    })
}

/// Returns whether a test passed. As in Maelstrom, a test with `--rate 0` passes if the nodes keep running.
fn has_passed(document: &Value) -> bool {
    document["valid"] == true || document["idle"] == true
}

/// Runs and records one test, and returns its results as JSON.
fn test(options: &Options, runs: &Path, should_print: bool, interrupt: &Interrupt) -> anyhow::Result<Value> {
    let (workload, nodes) = (options.workload.name(), options.nodes.len());
    let network = Network { latency: Latency::Constant(options.latency), ..Network::default() };
    let file = RunFile {
        experiment: format!("maelstrom-{workload}"),
        title: format!("Maelstrom: {workload} on {}", output::plural(nodes as u64, "node")),
        community: workload.into(),
        mode: Mode::Reporter,
        seed: options.seed,
        peers: nodes as u32,
        plan: Plan { network, ..Plan::default() },
        ..RunFile::default()
    };
    let mut recorder = Recorder::lossless(runs, file)?;
    let (folder, mut file) = (recorder.folder().to_path_buf(), recorder.file().clone());
    output::note(&format!(
        "testing {workload} on {} for {:?}",
        output::plural(nodes as u64, "node"),
        options.time_limit
    ));
    let report = match run_with_report(options, &folder.join("node-logs"), &mut recorder, &|| interrupt.is_asked()) {
        Ok(report) => report,
        Err(error) => {
            recorder.finish(RunFile { outcome: Some(Outcome::Failed), error: Some(error.clone()), ..file })?;
            return Err(anyhow!(error));
        }
    };
    let Results { history, analysis, valid, .. } = &report.results;
    let mut document = json!(report);
    (document["run"], document["seed"]) = (json!(folder), options.seed.into());
    history::add_witnesses(&mut document, history, analysis);
    for (name, text) in [("history.edn", report.history_edn()), ("results.json", format!("{document:#}\n"))] {
        rumormill_fs::replace(&folder.join(name), text).with_context(|| format!("cannot write {name}"))?;
    }
    history::write_timeline(folder.join("timeline.html"), &file.title, history, analysis);
    let timeline = (*valid == Some(false)).then(|| folder.join("report.html"));
    describe(&mut file, &report);
    if report.idle {
        (file.outcome, file.error) = (Some(Outcome::Completed), None);
    } else if interrupt.is_asked() && valid.is_none() {
        (file.outcome, file.error) = (Some(Outcome::Stopped), None);
    }
    recorder.finish(file)?;
    report.warnings.iter().for_each(|warning| output::warning(warning));
    if should_print {
        statistics(&report, &folder);
        match analysis.undecided.as_ref().filter(|_| report.idle) {
            Some(why) => output::line(&format!("{}: {why}", output::strong("not checked"))),
            None => history::show(history, analysis, timeline.as_deref()),
        }
    }
    Ok(document)
}

fn describe(file: &mut RunFile, Report { results, violations, .. }: &Report) {
    let Results { messages, seconds, analysis, .. } = results;
    let (sent, delivered) = (messages.clients + messages.servers, messages.delivered);
    file.messages = Messages { sent, delivered, dropped: messages.dropped, bytes: messages.bytes };
    (file.peers, file.events, file.virtual_seconds, file.wall_seconds) = (results.peers, delivered, *seconds, *seconds);
    file.plan.faults.clone_from(&results.faults);
    for rumormill_core::property::Violation { property, time, event, peer, text } in violations.iter().cloned() {
        file.violations.push(Violation { property, at_s: time.as_secs_f64(), event, peer, text });
    }
    file.outcome = Some(
        results.valid.map_or(Outcome::Failed, |is_valid| if is_valid { Outcome::Completed } else { Outcome::Violated }),
    );
    file.error = analysis.undecided.as_ref().filter(|_| results.valid.is_none()).map(|why| format!("undecided: {why}"));
}

fn statistics(Report { results, nemesis, .. }: &Report, folder: &Path) {
    let mut table = output::plain_table();
    let mut row = |name: &str, value: String| _ = table.add_row([output::quiet_cell(name), value.into()]);
    for (f, counts) in &results.operations {
        let [ok, fail, info] = [counts.ok, counts.fail, counts.info].map(output::count);
        row(f, format!("{ok} ok, {fail} fail, {info} info"));
    }
    let Results { messages, msgs_per_op, server_msgs_per_op, .. } = results;
    let [all, servers, dropped] =
        [messages.clients + messages.servers, messages.servers, messages.dropped].map(output::count);
    row("messages", format!("{all}, {servers} among servers; {dropped} dropped"));
    row("msgs-per-op", format!("{msgs_per_op:.2}, {server_msgs_per_op:.2} among servers"));
    if !results.stable_latencies.is_empty() {
        let quantiles = results.stable_latencies.iter().map(|(quantile, ms)| format!("{quantile}: {ms} ms"));
        row("stable-latencies", quantiles.collect::<Vec<_>>().join(", "));
    }
    for (index, step) in nemesis.iter().take(STEPS_MAX).enumerate() {
        let text = format!("{:.2} s: {} {}", step.time as f64 / 1e9, step.f, step.text);
        row(if index == 0 { "nemesis" } else { "" }, text.trim_end().into());
    }
    if nemesis.len() > STEPS_MAX {
        row("", format!("and {} more in history.edn", nemesis.len() - STEPS_MAX));
    }
    row("recorded", folder.display().to_string());
    output::print(&table);
}
