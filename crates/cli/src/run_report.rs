//! Prints the result of one run: its outcome, what it has exercised, and whether that is a pass.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use comfy_table::Table;
use rumormill_core::Outcome;
use rumormill_core::escape::terminal;
use rumormill_core::explanation::{Explanation, Names};
use rumormill_core::plan::{Fault, Timed};
use rumormill_core::property::{Gap, listed};
use rumormill_core::trace::Kind;
use rumormill_search::{Activity, Assessment, Inconclusive, Operations};
use rumormill_trace::{Messages, RunFile, Summary, Target, Violation};
use serde::Serialize;

use super::args::JsonArgs;
use super::exit::INCONCLUSIVE;
use super::interrupt::Interrupt;
use super::search_report::{inconclusive_line, next};
use super::{Exit, output};

/// The maximum number of faults that are named among those that never happened.
const NAMED_MAX: usize = 3;

/// A run that has ended.
pub(crate) struct Ended {
    pub(crate) file: RunFile,
    /// The folder of the recording.
    pub(crate) folder: Option<PathBuf>,
    /// The file of the experiment.
    pub(crate) saved_as: Option<PathBuf>,
    /// The number of peers that are down at the end, if the run has counted them.
    pub(crate) down: Option<u64>,
    /// What the run has exercised, and the gaps in that evidence.
    pub(crate) assessment: Option<Assessment>,
    /// The gaps that the experiment allows in a pass.
    pub(crate) allowed: Vec<Gap>,
    /// Whether a nemesis has drawn the faults. The run's concrete plan no longer shows that.
    pub(crate) has_nemesis: bool,
    pub(crate) is_saved_failure: bool,
    /// What has changed since the failure was saved. `None` unless the run is a saved failure that has now passed.
    pub(crate) changes: Option<Vec<String>>,
}

/// The output of `--json`.
#[derive(Serialize)]
struct Report<'a> {
    experiment: &'a str,
    mode: rumormill_trace::Mode,
    seed: u64,
    peers: u32,
    names: Names,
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
    /// The checked properties that had nothing to check.
    vacuous: &'a [&'static str],
    activity: Option<&'a Activity>,
    inconclusive: Option<&'a Inconclusive>,
    is_saved_failure: bool,
    no_longer_fails: Option<&'a [String]>,
}

impl Ended {
    /// Prints the result, and returns the exit status.
    pub(crate) fn print(&self, json: JsonArgs, interrupt: &Interrupt) -> Exit {
        let file = &self.file;
        let outcome = file.outcome.unwrap_or(Outcome::Failed);
        if json.json {
            output::json(&self.report(outcome));
            output::notes(&file.error);
        } else {
            print_summary(file, outcome, self.folder.as_deref(), self.assessment.as_ref(), self.down);
        }
        match outcome {
            Outcome::Completed if file.error.is_none() => {
                self.judge_completed(if json.json { output::note } else { output::line })
            }
            Outcome::Stopped if interrupt.is_asked() => Exit::Interrupted,
            _ => Exit::Failed,
        }
    }

    /// Decides whether a completed run counts as a pass, and passes any reservation to `print`.
    fn judge_completed(&self, print: fn(&str)) -> Exit {
        if let Some(why) = self.inconclusive() {
            print(&inconclusive_line(why));
            return INCONCLUSIVE;
        }
        if let Some(changes) = &self.changes {
            print(&describe_single_pass(changes, self.saved_as.as_deref()));
            return Exit::Success;
        }
        if !self.allowed.contains(&Gap::Idle)
            && let Some(assessment) = &self.assessment
            && let Some(idle) = assessment.gaps.iter().find(|why| why.gap == Gap::Idle)
        {
            let has_programs = !assessment.summary.activity.unfinished.is_empty();
            if has_programs && self.file.virtual_seconds == 0.0 {
                let why = "the run ended at 0 s, before its programs had done anything; give it clients, faults, or \
                           stop = time_limit(\"10s\")";
                print(&inconclusive_line(why));
                return INCONCLUSIVE;
            }
            let cause = idle.text.lines().next().unwrap_or_default().replace("every run", "the run");
            output::note(&format!("warning: {cause}"));
        }
        Exit::Success
    }

    /// Returns why a completed run does not count as a pass, if it does not.
    fn inconclusive(&self) -> Option<&Inconclusive> {
        if self.file.outcome != Some(Outcome::Completed) {
            return None;
        }
        let assessment = self.assessment.as_ref()?;
        let why = assessment.inconclusive(&self.allowed)?;
        if why.gap == Gap::Undecided || assessment.summary.activity.runs.unrecovered > 0 {
            return Some(why);
        }
        // A saved failure is shrunk, so it may have too few calls for the usual evidence. The regression test of a
        // fixed bug must pass all the same.
        if self.changes.is_some() {
            return None;
        }
        // A nemesis may leave the calls of one seed no chance to succeed.
        if self.has_nemesis && why.gap != Gap::Idle && !why.has_checked_nothing() {
            return None;
        }
        Some(why)
    }

    fn report(&self, outcome: Outcome) -> Report<'_> {
        let file = &self.file;
        let summary = self.assessment.as_ref().map(|assessment| &assessment.summary);
        Report {
            experiment: &file.experiment,
            mode: file.mode,
            seed: file.seed,
            peers: file.peers,
            names: names(self.folder.as_deref(), self.assessment.as_ref()),
            outcome,
            virtual_seconds: file.virtual_seconds,
            wall_seconds: file.wall_seconds,
            events: file.events,
            messages: file.messages,
            targets: &file.targets,
            digest: file.digest.as_deref(),
            run: self.folder.clone(),
            peak_memory_bytes: file.peak_memory_bytes,
            threads: file.threads,
            pids: &file.pids,
            trace_dropped: file.trace_dropped,
            checks: &file.checks,
            violations: &file.violations,
            error: file.error.as_deref(),
            vacuous: summary.map_or(&[], |summary| &summary.vacuous),
            activity: summary.map(|summary| &summary.activity).filter(|activity| activity.handlers.start > 0),
            inconclusive: self.inconclusive(),
            is_saved_failure: self.is_saved_failure,
            no_longer_fails: self.changes.as_deref(),
        }
    }
}

/// Returns the explanation that is stored with the recording in `folder`.
pub(crate) fn stored_explanation(folder: &Path) -> Option<Explanation> {
    rumormill_trace::Run::at(folder).ok()?.explanation()
}

/// Returns the peers' names from a run that has just ended, or else from the explanation in its recording.
fn names(folder: Option<&Path>, assessment: Option<&Assessment>) -> Names {
    if let Some(assessment) = assessment {
        return assessment.names.clone();
    }
    match folder.and_then(stored_explanation) {
        Some(explanation) => explanation.names,
        None => Names::default(),
    }
}

/// Prints each violation with its time and peer.
pub(crate) fn print_violations(violations: &[Violation], names: &Names) {
    for violation in violations {
        output::line(&describe_violation(violation, names));
    }
}

/// Formats a violation. A text of several lines, such as a traceback, starts on its own line.
fn describe_violation(violation: &Violation, names: &Names) -> String {
    let Violation { property, at_s, event, peer, text } = violation;
    let place = output::quiet(&match (event, peer) {
        (Some(_), 0) => String::new(),
        (Some(_), peer) => format!(" (at {})", names.of(*peer)),
        (None, _) => " (at the end of the run)".into(),
    });
    let head = format!("{} at {}", console::style(property).red().bold(), output::seconds(*at_s));
    let text = terminal(&names.in_violation(text.trim())).to_string();
    if text.is_empty() {
        format!("{head}: does not hold{place}")
    } else if text.contains('\n') {
        format!("{head}{place}:\n{text}")
    } else {
        format!("{head}: {text}{place}")
    }
}

/// Says that the saved failure in `file` has passed, what has changed since it was saved, and how to test a fix.
fn describe_single_pass(changes: &[String], file: Option<&Path>) -> String {
    let mut text = format!("This saved failure {}, which may be mere timing. ", output::strong("passes this time"));
    if changes.is_empty() {
        text += "Nothing differs that was saved with it, so the code under test or a library has changed.";
    } else {
        text += "Since it was saved:";
        for change in changes {
            text += &format!("\n  {change}");
        }
    }
    if let Some(file) = file {
        let (purpose, command) = next::command("Test your fix", "verify", file, "");
        text += &format!("\n{purpose}: {command}");
    }
    text
}

/// Formats the number of checked and violated properties. Only an assessment tells which had nothing to check.
fn properties(file: &RunFile, assessment: Option<&Assessment>) -> String {
    let summary = assessment.map(|assessment| &assessment.summary);
    let checked = match summary {
        Some(summary) => summary.properties.len() + summary.vacuous.len(),
        None => file.checks.len(),
    };
    let violated: BTreeSet<_> = file.violations.iter().map(|violation| &violation.property).collect();
    let verdict = if !violated.is_empty() {
        format!("{} violated", violated.len())
    } else if !matches!(file.outcome, Some(Outcome::Completed | Outcome::TimeLimit)) {
        "undecided, because the run did not finish".into()
    } else {
        match summary {
            None => "none violated".into(),
            Some(summary) if summary.vacuous.is_empty() => "all hold".into(),
            Some(summary) => format!("{} hold; no evidence for {}", summary.properties.len(), listed(&summary.vacuous)),
        }
    };
    format!("{} checked, {verdict}", output::count(checked as u64))
}

/// Describes the faults that never happened, if there are any.
fn missed_faults(file: &RunFile, names: &Names, assessment: Option<&Assessment>) -> Option<String> {
    let planned: Vec<&Timed> = file.plan.faults.iter().filter(|timed| !timed.fault.is_scaffolding()).collect();
    let late = planned.iter().filter(|timed| timed.at.as_secs_f64() > file.virtual_seconds).count();
    let mut untriggered = Vec::new();
    if let Some(assessment) = assessment {
        untriggered.extend(assessment.unapplied.iter().filter(|timed| has_waited_for_trigger(timed, file)));
    }
    let why = match (late, untriggered.len()) {
        (0, 0) => return None,
        (_, 0) => "the run ended first",
        (0, _) => "the role or moment did not occur",
        _ => "the run ended first, or the role or moment did not occur",
    };
    // The concrete plan has an adaptive fault only if that has happened.
    let total = planned.len() + untriggered.iter().filter(|timed| timed.fault.is_adaptive()).count();
    let mut text = format!("{} of {total} never happened: {why}", late + untriggered.len());
    for timed in untriggered.iter().take(NAMED_MAX) {
        text += &format!("\n{}", names.in_fault(&timed.fault.to_string()));
    }
    Some(text)
}

/// Whether a fault that was not applied has waited for a role or a moment, as opposed to being due after the run.
fn has_waited_for_trigger(timed: &Timed, file: &RunFile) -> bool {
    match timed.fault {
        Fault::FaultPoint { .. } | Fault::Strike { .. } => timed.at.as_secs_f64() <= file.virtual_seconds,
        _ => timed.fault.is_adaptive(),
    }
}

/// Adds the rows that say what the clients and programs of a run have done.
fn add_activity_rows(table: &mut Table, activity: &Activity, outcome: Outcome) {
    let mut operations = Vec::new();
    for (kind, Operations { invoked, succeeded, failed, .. }) in &activity.operations {
        operations.push(format!("{kind} {invoked} invoked, {succeeded} succeeded, {failed} failed"));
    }
    if activity.runs.with_calls > 0 && !activity.faults.is_empty() {
        let some = if activity.runs.with_success_after_faults > 0 { "some" } else { "none" };
        operations.push(format!("{some} succeeded after the last fault"));
    }

    let mut programs = Vec::new();
    // A violation cuts the programs short, and one that has crashed would be listed as unfinished.
    if outcome != Outcome::Violated {
        for (hosts, state) in [(&activity.unfinished, "had not finished"), (&activity.ended, "had no process left")] {
            if !hosts.is_empty() {
                let names: Vec<&str> = hosts.keys().map(String::as_str).collect();
                programs.push(format!("{} {state}", names.join(", ")));
            }
        }
    }

    let omitted = activity.omitted.iter().cloned().collect();
    for (label, lines) in [("operations", operations), ("programs", programs), ("kernel", omitted)] {
        if !lines.is_empty() {
            output::add_labelled_row(table, label, lines.join("\n"));
        }
    }
}

/// Counts the peers of a recording that have crashed and not restarted.
fn down_in_recording(folder: &Path) -> Option<u64> {
    let summary = Summary::of(&rumormill_trace::Run::at(folder).ok()?);
    Some(events_of_kind(&summary, Kind::Crashed).saturating_sub(events_of_kind(&summary, Kind::Restarted)))
}

fn events_of_kind(summary: &Summary, wanted: Kind) -> u64 {
    summary.kinds.iter().find(|(kind, _)| *kind == wanted).map_or(0, |(_, count)| *count)
}

/// Says how many peers meet a target. A crash erases a peer's progress, so a shortfall names the peers that are down.
fn met_by(&Target { met, peers, .. }: &Target, down: u64) -> String {
    let text = format!("met by {} of {}", output::count(met), output::plural(peers, "peer"));
    match down.min(peers.saturating_sub(met)) {
        0 => text,
        1 => format!("{text}; 1 is down"),
        down => format!("{text}; {} are down", output::count(down)),
    }
}

/// Prints the human-readable summary of a run. `down` is the number of peers that are down at the end, if known.
pub(crate) fn print_summary(
    file: &RunFile,
    outcome: Outcome,
    folder: Option<&Path>,
    assessment: Option<&Assessment>,
    mut down: Option<u64>,
) {
    // Reading a recording takes time, so it is read only to explain a shortfall.
    let has_shortfall = file.targets.values().any(|target| target.met < target.peers);
    if down.is_none() && has_shortfall {
        down = folder.and_then(down_in_recording);
    }
    print_heading(file, outcome);

    let mut table = output::plain_table();
    for (name, target) in &file.targets {
        if target.peers > 0 {
            output::add_labelled_row(&mut table, name, met_by(target, down.unwrap_or(0)));
        }
    }
    if !file.checks.is_empty() {
        output::add_labelled_row(&mut table, "properties", properties(file, assessment));
    }
    if let Some(assessment) = assessment {
        add_activity_rows(&mut table, &assessment.summary.activity, outcome);
    }
    let names = names(folder, assessment);
    if let Some(text) = missed_faults(file, &names, assessment) {
        output::add_labelled_row(&mut table, "faults", text);
    }
    add_statistics_rows(&mut table, file);
    add_recording_rows(&mut table, file, folder);
    output::print(&table);

    print_violations(&file.violations, &names);
    if let Some(error) = &file.error {
        output::error(&anyhow::anyhow!("{error}"));
    }
}

/// Prints what was run, and how and when it ended.
fn print_heading(file: &RunFile, outcome: Outcome) {
    let title = output::strong(&terminal(&file.title).to_string());
    let peers = output::plural(file.peers.into(), "peer");
    let settings = format!("{} as {}, {peers}, seed {}", file.experiment, file.mode, file.seed);
    output::line(&format!("{title}  {}", output::quiet(&settings)));

    let virtual_time = output::seconds(file.virtual_seconds);
    let wall_time = output::quiet(&format!("wall time {}", output::seconds(file.wall_seconds)));
    output::line(&format!("{} after {virtual_time}  {wall_time}", output::outcome(outcome)));
}

/// Adds the rows for messages, events, the digest and memory.
fn add_statistics_rows(table: &mut Table, file: &RunFile) {
    let Messages { sent, delivered, dropped, bytes, .. } = file.messages;
    let messages = format!(
        "{}, {}; {} delivered, {} dropped",
        output::plural(sent, "message"),
        output::bytes(bytes),
        output::count(delivered),
        output::count(dropped)
    );
    output::add_labelled_row(table, "sent", messages);

    let rate = (file.events as f64 / file.wall_seconds.max(1e-6)) as u64;
    let events = format!("{}, {} per second", output::count(file.events), output::count(rate));
    output::add_labelled_row(table, "events", events);
    if let Some(digest) = &file.digest {
        output::add_labelled_row(table, "digest", digest.clone());
    }
    if let Some(memory) = file.peak_memory_bytes {
        output::add_labelled_row(table, "memory", format!("{} peak", output::bytes(memory)));
    }
}

/// Adds the rows that say where the recording is, and which events it lacks.
fn add_recording_rows(table: &mut Table, file: &RunFile, folder: Option<&Path>) {
    if let Some(folder) = folder {
        output::add_labelled_row(table, "recorded", folder.display().to_string());
    }
    if file.trace_dropped > 0 {
        let text = format!("{} events, dropped under load", output::count(file.trace_dropped));
        output::add_labelled_row(table, "not recorded", text);
    }
    if file.trace_forgotten > 0 {
        let text = format!("the oldest {} events, to keep the recording small", output::count(file.trace_forgotten));
        output::add_labelled_row(table, "removed", text);
    }
}
