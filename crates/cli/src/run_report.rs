//! Prints the result of one run: its outcome, what it has exercised, and whether that is a pass.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use rumormill_core::Outcome;
use rumormill_core::escape::terminal;
use rumormill_core::explanation::Names;
use rumormill_core::plan::{Fault, Timed};
use rumormill_core::property::{Gap, label, labels};
use rumormill_core::trace::Kind;
use rumormill_sim::search::{Activity, Assessment, Inconclusive, Operations};
use rumormill_trace::{Messages, RunFile, Summary, Target, Violation};
use serde::Serialize;

use super::args::JsonArgs;
use super::exit::INCONCLUSIVE;
use super::interrupt::Interrupt;
use super::search_report::next;
use super::{Exit, output};

/// The maximum number of faults that are named among those that never happened.
const NAMED_MAX: usize = 3;

/// A run that has ended.
pub(crate) struct Ended {
    pub(crate) file: RunFile,
    /// The folder of its recording.
    pub(crate) folder: Option<PathBuf>,
    /// The file of its experiment.
    pub(crate) saved_as: Option<PathBuf>,
    /// The number of peers that are down at the end, if the run has counted them.
    pub(crate) down: Option<u64>,
    pub(crate) assessment: Option<Assessment>,
    pub(crate) allowed: Vec<Gap>,
    /// Whether a nemesis has drawn its faults, which its concrete plan no longer shows.
    pub(crate) has_nemesis: bool,
    pub(crate) is_saved_failure: bool,
    /// If it is a saved failure that has passed, what differs from the time when it was saved.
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
    pub(crate) fn print(&self, json: JsonArgs, interrupt: &Interrupt) -> Exit {
        let (file, outcome) = (&self.file, self.file.outcome.unwrap_or(Outcome::Failed));
        let print = if json.json { output::note } else { output::line };
        if json.json {
            output::json(&self.report(outcome));
            file.error.iter().for_each(|error| output::note(error));
        } else {
            print_summary(file, outcome, self.folder.as_deref(), self.assessment.as_ref(), self.down);
        }
        match outcome {
            Outcome::Completed if file.error.is_none() => {}
            Outcome::Stopped if interrupt.is_asked() => return Exit::Interrupted,
            _ => return Exit::Failed,
        }
        if let Some(why) = self.inconclusive() {
            print(&format!("{}: {why}", output::strong("inconclusive")));
            return INCONCLUSIVE;
        }
        if let Some(changes) = &self.changes {
            print(&passes_once(changes, self.saved_as.as_deref()));
        } else if let Some(why) = self.assessment.iter().flat_map(|it| &it.gaps).find(|it| it.gap == Gap::Idle) {
            let has_programs = self.assessment.iter().any(|it| !it.summary.activity.unfinished.is_empty());
            if has_programs && file.virtual_seconds == 0.0 && !self.allowed.contains(&Gap::Idle) {
                let why = "the run ended at 0 s, before its programs had done anything; give it clients, faults, or \
                           stop = time_limit(\"10s\")";
                print(&format!("{}: {why}", output::strong("inconclusive")));
                return INCONCLUSIVE;
            }
            let cause = why.text.lines().next().unwrap_or_default().replace("every run", "the run");
            (!self.allowed.contains(&Gap::Idle)).then(|| output::note(&format!("warning: {cause}")));
        }
        Exit::Success
    }

    /// Returns why a run that has completed is no pass. A saved failure is shrunk, and may have too few calls for the
    /// usual evidence; that must not keep the regression test of a fixed bug from passing. And a nemesis may leave the
    /// calls of one seed no chance.
    fn inconclusive(&self) -> Option<&Inconclusive> {
        let assessment = self.assessment.as_ref().filter(|_| self.file.outcome == Some(Outcome::Completed))?;
        let may_lack_calls = self.changes.is_some() || self.has_nemesis;
        let is_excused = may_lack_calls && assessment.summary.activity.runs.unrecovered == 0;
        let is_unchecked = |why: &Inconclusive| why.has_checked_nothing() && self.changes.is_none();
        let is_idle = |why: &Inconclusive| why.gap == Gap::Idle && self.changes.is_none();
        assessment
            .inconclusive(&self.allowed)
            .filter(|why| !is_excused || why.gap == Gap::Undecided || is_unchecked(why) || is_idle(why))
    }

    fn report(&self, outcome: Outcome) -> Report<'_> {
        let (file, summary) = (&self.file, self.assessment.as_ref().map(|assessment| &assessment.summary));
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

/// Returns the peers' names from a run that has just ended, or else from the explanation in its recording.
fn names(folder: Option<&Path>, assessment: Option<&Assessment>) -> Names {
    let stored = || Some(rumormill_trace::Run::at(folder?).ok()?.explanation()?.names);
    assessment.map(|it| it.names.clone()).or_else(stored).unwrap_or_default()
}

/// Prints a violation with its time and peer. A text of several lines, such as a traceback, starts on its own line.
pub(crate) fn violation(violation: &Violation, names: &Names) {
    let Violation { property, at_s, event, peer, text } = violation;
    let place = output::quiet(&match (event, peer) {
        (Some(_), 0) => String::new(),
        (Some(_), peer) => format!(" (at {})", names.of(*peer)),
        (None, _) => " (at the end of the run)".into(),
    });
    let head = format!("{} at {}", console::style(label(property)).red().bold(), output::seconds(*at_s));
    output::line(&match terminal(&names.in_violation(text.trim())).to_string() {
        text if text.is_empty() => format!("{head}: does not hold{place}"),
        text if text.contains('\n') => format!("{head}{place}:\n{text}"),
        text => format!("{head}: {text}{place}"),
    });
}

fn passes_once(changes: &[String], file: Option<&Path>) -> String {
    let differs = match changes {
        [] => "Nothing differs that was saved with it, so the code under test or a library has changed.".into(),
        _ => format!("Since it was saved:{}", changes.iter().map(|it| format!("\n  {it}")).collect::<String>()),
    };
    let verify = file.map(|file| next::command("Test your fix", "verify", file, ""));
    let verify = verify.map(|(purpose, line)| format!("\n{purpose}: {line}")).unwrap_or_default();
    format!("This saved failure {}, which may be mere timing. {differs}{verify}", output::strong("passes this time"))
}

/// Formats the number of checked and violated properties. A recording does not know which had anything to check.
fn properties(file: &RunFile, assessment: Option<&Assessment>) -> String {
    let summary = assessment.map(|assessment| &assessment.summary);
    let checked = summary.map_or(file.checks.len(), |it| it.properties.len() + it.vacuous.len());
    let violated = file.violations.iter().map(|violation| &violation.property);
    let violated = violated.collect::<BTreeSet<_>>().len();
    let hold = match (violated, file.outcome, summary) {
        (0, Some(Outcome::Completed | Outcome::TimeLimit), None) => "none violated".into(),
        (0, Some(Outcome::Completed | Outcome::TimeLimit), Some(it)) if it.vacuous.is_empty() => "all hold".into(),
        (0, Some(Outcome::Completed | Outcome::TimeLimit), Some(it)) => {
            format!("{} hold; no evidence for {}", it.properties.len(), labels(&it.vacuous))
        }
        (0, ..) => "undecided, because the run did not finish".to_string(),
        _ => format!("{violated} violated"),
    };
    format!("{} checked, {hold}", output::count(checked as u64))
}

/// Describes the faults that never happened, if there are any.
fn missed_faults(file: &RunFile, names: &Names, assessment: Option<&Assessment>) -> Option<String> {
    let faults = || file.plan.faults.iter().filter(|timed| !timed.fault.is_scaffolding());
    let late = faults().filter(|timed| timed.at.as_secs_f64() > file.virtual_seconds).count();
    let is_aimed = |timed: &&Timed| match timed.fault {
        Fault::FaultPoint { .. } | Fault::Strike { .. } => timed.at.as_secs_f64() <= file.virtual_seconds,
        _ => timed.fault.is_adaptive(),
    };
    let aimed: Vec<&Timed> = assessment.iter().flat_map(|it| &it.unapplied).filter(is_aimed).collect();
    let named = aimed.iter().take(NAMED_MAX).map(|timed| format!("\n{}", names.in_fault(&timed.fault.to_string())));
    let why = match (late, aimed.len()) {
        (0, 0) => return None,
        (_, 0) => "the run ended first",
        (0, _) => "the role or moment did not occur",
        _ => "the run ended first, or the role or moment did not occur",
    };
    let all = faults().count() + aimed.iter().filter(|timed| timed.fault.is_adaptive()).count();
    Some(format!("{} of {all} never happened: {why}{}", late + aimed.len(), named.collect::<String>()))
}

/// Returns the rows that say what the clients and programs of a run have done.
fn exercised(activity: &Activity, outcome: Outcome) -> Vec<(&'static str, String)> {
    let operations = activity.operations.iter().map(|(kind, Operations { invoked, succeeded, failed, .. })| {
        format!("{kind} {invoked} invoked, {succeeded} succeeded, {failed} failed")
    });
    let mut operations: Vec<String> = operations.collect();
    if activity.runs.with_calls > 0 && !activity.faults.is_empty() {
        let some = if activity.runs.with_success_after_faults > 0 { "some" } else { "none" };
        operations.push(format!("{some} succeeded after the last fault"));
    }
    let [unfinished, ended] = [&activity.unfinished, &activity.ended].map(|it| Vec::from_iter(it.keys().cloned()));
    let programs = [(unfinished, "had not finished"), (ended, "had no process left")];
    // A violation cuts the programs short, and one that has crashed would be listed as unfinished.
    let programs = programs.iter().filter(|(names, _)| !names.is_empty() && outcome != Outcome::Violated);
    let programs: Vec<String> = programs.map(|(names, what)| format!("{} {what}", names.join(", "))).collect();
    let omitted = activity.omitted.iter().cloned().collect();
    let rows = [("operations", operations), ("programs", programs), ("kernel", omitted)].into_iter();
    rows.filter(|(_, lines)| !lines.is_empty()).map(|(name, lines)| (name, lines.join("\n"))).collect()
}

/// Counts the peers of a recording that have crashed and not restarted.
fn down_in_recording(folder: &Path) -> Option<u64> {
    let summary = Summary::of(&rumormill_trace::Run::at(folder).ok()?);
    let count = |wanted: Kind| summary.kinds.iter().find(|(kind, _)| *kind == wanted).map_or(0, |(_, count)| *count);
    Some(count(Kind::Crashed).saturating_sub(count(Kind::Restarted)))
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

/// Prints the human-readable summary of a run.
pub(crate) fn summary(file: &RunFile, outcome: Outcome, folder: Option<&Path>, assessment: Option<&Assessment>) {
    print_summary(file, outcome, folder, assessment, None);
}

fn print_summary(
    file: &RunFile,
    outcome: Outcome,
    folder: Option<&Path>,
    assessment: Option<&Assessment>,
    down: Option<u64>,
) {
    // Reading a recording takes time, so it is read only to explain a shortfall.
    let has_shortfall = file.targets.values().any(|target| target.met < target.peers);
    let down = down.or_else(|| down_in_recording(folder.filter(|_| has_shortfall)?)).unwrap_or(0);
    let (virtual_time, wall) = (output::seconds(file.virtual_seconds), output::seconds(file.wall_seconds));
    let peers = output::plural(file.peers.into(), "peer");
    let how = format!("{} as {}, {peers}, seed {}", file.experiment, file.mode, file.seed);
    output::line(&format!("{}  {}", output::strong(&terminal(&file.title).to_string()), output::quiet(&how)));
    output::line(&format!(
        "{} after {virtual_time}  {}",
        output::outcome(outcome),
        output::quiet(&format!("wall time {wall}"))
    ));
    let mut table = output::plain_table();
    let mut row = |name: &str, value: String| _ = table.add_row([output::quiet_cell(name), value.into()]);
    for (name, target) in file.targets.iter().filter(|(_, target)| target.peers > 0) {
        row(name, met_by(target, down));
    }
    if !file.checks.is_empty() {
        row("properties", properties(file, assessment));
    }
    assessment.iter().flat_map(|it| exercised(&it.summary.activity, outcome)).for_each(|(name, text)| row(name, text));
    let names = names(folder, assessment);
    missed_faults(file, &names, assessment).into_iter().for_each(|text| row("faults", text));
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
    file.violations.iter().for_each(|it| violation(it, &names));
    if let Some(error) = &file.error {
        output::error(&anyhow::anyhow!("{error}"));
    }
}
