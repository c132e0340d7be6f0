//! Decides whether runs without failures are a pass or inconclusive. Every way to run a simulation ends here.

use std::collections::BTreeMap;
use std::fmt;

use rumormill_check::workload::RECOVERS;
use rumormill_check::{TraceChecker, general};
use rumormill_core::dynamic::Dynamic;
use rumormill_core::explanation::Names;
use rumormill_core::plan::{Fault, FaultKind, Timed};
use rumormill_core::property::{Evidence, Gap, label, labels};
use rumormill_core::time::nanos;
use serde::{Deserialize, Serialize};

use super::assertions::{Assertions, NOTHING_CHECKED};
use super::{Handlers, Operations, Runs};
use crate::engine::Engine;
use crate::event::Layout;
use crate::machine::{Control, Simulable};
use crate::shard::activity::{activity_of, is_disturbance, names_of};
use crate::testing::Summary;

/// Why a search without failures is inconclusive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Inconclusive {
    /// The kind of evidence that was missing.
    pub gap: Gap,
    /// The cause and the remedy.
    pub text: String,
    /// For [`Gap::Storm`] and for an endless loop, a run that shows it, in the format that [`replay`](crate::testing::replay) reads.
    #[serde(default)]
    pub run: Option<String>,
}

impl Inconclusive {
    /// Whether programs that are judged only by their assertions have made none.
    #[must_use]
    pub fn has_checked_nothing(&self) -> bool {
        self.text.starts_with(NOTHING_CHECKED)
    }

    pub(super) fn new(gap: Gap, text: &str) -> Self {
        let allow = format!("allow = [\"{}\"] in the experiment, or Search::allow(Gap::{gap:?})", gap.name());
        Self { gap, text: format!("{text}.\nIf that is intended, say so: {allow}."), run: None }
    }
}

/// What one run has exercised, and what it lacks to be a pass.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Assessment {
    /// The totals of the run, as if it were a search of one seed.
    pub summary: Summary,
    /// The faults and requests that were due after the end, matched no peer, or waited in vain for their trigger.
    pub unapplied: Vec<Timed>,
    /// The evidence that the run lacks, most serious first.
    pub gaps: Vec<Inconclusive>,
    /// The names of the peers that have one.
    pub names: Names,
    has_nemesis: bool,
}

impl Assessment {
    /// Returns the gap that keeps the run from being a pass, apart from the `allowed` ones. One run need not exercise
    /// its properties as a search must, so only calls without answers and checks without verdicts count.
    #[must_use]
    pub fn inconclusive(&self, allowed: &[Gap]) -> Option<&Inconclusive> {
        let Runs { with_success, unrecovered, .. } = self.summary.activity.runs;
        let is_decisive = |gap: Gap| match gap {
            // A nemesis may leave the calls of one seed no chance. Only final reads can tell.
            Gap::NoSuccess | Gap::NoRecovery if self.has_nemesis => unrecovered > 0,
            Gap::NoSuccess => with_success == 0 || unrecovered > 0,
            _ => matches!(gap, Gap::NoRecovery | Gap::Undecided),
        };
        let mut gaps = self.gaps.iter().filter(|it| !allowed.contains(&it.gap));
        gaps.find(|it| is_decisive(it.gap) || it.has_checked_nothing())
    }

    pub(crate) fn of<P: Simulable, F: Layout<P>>(run: &Engine<P, F>) -> Self {
        let (mut summary, mut witnessed) = (totals_of(run), Witnessed::default());
        witnessed.add(run);
        let names: Vec<&'static str> = evidence_of(run).map(|(name, _)| name).collect();
        let built_in = general::<Dynamic>();
        let is_own = |name: &&str| *name != RECOVERS && built_in.iter().all(|property| property.name != *name);
        let own: Vec<&str> = names.iter().copied().filter(is_own).collect();
        (summary.properties, summary.vacuous) = names.iter().partition(|name| witnessed.is_seen(name));
        witnessed.assertions.report_to(&mut summary);
        let mut gaps = find_gaps(if own.is_empty() { &names } else { &own }, &summary, &witnessed);
        gaps.retain(|_| run.shards[0].activity.is_some());
        let has_nemesis = run.settings.plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Nemesis(_)));
        Self { summary, unapplied: run.unapplied_faults(), gaps, names: names_of(&run.shards), has_nemesis }
    }

    /// Judges a trace that was checked outside of the simulator.
    #[must_use]
    pub fn of_trace(checker: &TraceChecker) -> Self {
        let mut summary = Summary::default();
        (summary.vacuous, summary.properties) = checker.names().partition(|name| checker.vacuous().contains(name));
        let gaps =
            checker.undecided().iter().map(|(name, why)| undecided(&format!("{} is undecided: {why}", label(name))));
        Self { summary, unapplied: Vec::new(), gaps: gaps.collect(), names: Names::default(), has_nemesis: false }
    }
}

fn evidence_of<P: Simulable, F: Layout<P>>(run: &Engine<P, F>) -> impl Iterator<Item = (&'static str, Evidence)> {
    let peers_up = run.shards.iter().map(|shard| shard.tally.up).sum();
    run.shards[0].monitor.iter().flat_map(move |monitor| monitor.evidence(peers_up))
}

/// Returns the totals of a run that has recorded its activity.
pub(super) fn totals_of<P: Simulable, F: Layout<P>>(run: &Engine<P, F>) -> Summary {
    let report = run.report();
    let mut activity = activity_of(&run.shards, report.virtual_time.is_zero());
    activity.virtual_time = report.virtual_time;
    let ready = run.shards[0].timeline.iter().find(|entry| matches!(entry.fault, Fault::AwaitReady { .. }));
    activity.ended_when_ready = ready.is_some_and(|entry| entry.at >= nanos(report.virtual_time)).into();
    activity.runs.with_vacuous_history =
        evidence_of(run).any(|(_, evidence)| matches!(evidence, Evidence::NeedsOperations(_))).into();
    let faults_applied = activity.faults.values().sum();
    Summary {
        seeds: 1,
        events: report.events,
        sent: report.messages.sent,
        dropped: report.messages.dropped,
        crashes: run.shards.iter().flat_map(|shard| &shard.cells).map(|cell| u64::from(cell.meta.incarnation)).sum(),
        faults_planned: faults_applied + run.unapplied_faults().len() as u64,
        faults_applied,
        activity,
        ..Summary::default()
    }
}

impl fmt::Display for Inconclusive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The strongest evidence for each property across all runs, and the first runs that got no verdict.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Witnessed {
    best: BTreeMap<String, Best>,
    /// A property and the operations that it needed in some run.
    needs: Option<(String, String)>,
    undecided: Option<String>,
    /// A run that was abandoned, as its description and its JSON.
    pub(super) storm: Option<(String, String)>,
    #[serde(default)]
    pub(super) assertions: Assertions,
    /// A test command that was to close a run, and did not end.
    #[serde(default)]
    unfinished: Option<String>,
    /// For hosts that bring their own tests: whether some run has had each kind of fault that the plan asks for.
    #[serde(default)]
    faults: BTreeMap<String, bool>,
    #[serde(default)]
    pub(super) stuck: StuckRuns,
}

/// The runs that were given up because their faults had led a thread into a loop without system calls.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct StuckRuns {
    pub(super) count: u64,
    /// The description and the JSON of the first.
    pub(super) first: Option<(String, String)>,
}

impl StuckRuns {
    /// No experiment can allow this gap, since that would let an endless loop pass.
    pub(super) fn gap(&self) -> Option<Inconclusive> {
        let (count, (why, run)) = (self.count, self.first.as_ref()?);
        let text =
            format!("{count} of the runs did not end, so a fault may lead to an endless loop. The first was {why}");
        Some(Inconclusive { gap: Gap::Undecided, text, run: Some(run.clone()) })
    }
}

/// An owned version of [`Evidence`]. The variants are ordered from weakest to strongest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Best {
    Absent,
    NeedsOperations(String),
    Seen,
}

impl Witnessed {
    pub(super) fn add<P: Simulable, F: Layout<P>>(&mut self, run: &Engine<P, F>) {
        let has_template = run.shards[0].director.as_ref().is_some_and(|director| director.has_template());
        if has_template {
            self.add_faults(run);
        }
        // A template has no calls that could show a recovery.
        for (name, evidence) in evidence_of(run).filter(|(name, _)| !has_template || *name != RECOVERS) {
            let best = match evidence {
                Evidence::Seen => Best::Seen,
                Evidence::NeedsOperations(which) => {
                    self.needs.get_or_insert_with(|| (name.into(), which.into()));
                    Best::NeedsOperations(which.into())
                }
                _ => Best::Absent,
            };
            self.keep(name.into(), best);
        }
        self.assertions.add(&run.shards[0].assertions);
        if let Some(command) = run.shards[0].director.as_ref().and_then(|director| director.unfinished_command()) {
            self.unfinished
                .get_or_insert_with(|| format!("{command} did not end in a run of seed {}", run.settings.seed));
        }
        if let Some((name, why)) = run.shards[0].monitor.as_ref().and_then(|monitor| monitor.undecided.first()) {
            let (name, seed) = (label(name), run.settings.seed);
            self.undecided.get_or_insert_with(|| format!("{name} is undecided in a run of seed {seed}: {why}"));
        }
    }

    /// Such runs are slow and few, and their programs can stop all faults.
    fn add_faults<P: Simulable, F: Layout<P>>(&mut self, run: &Engine<P, F>) {
        let nemeses = run.settings.plan.faults.iter().filter_map(|timed| match &timed.fault {
            Fault::Nemesis(nemesis) => Some(nemesis),
            _ => None,
        });
        for kind in nemeses.flat_map(|nemesis| &nemesis.kinds) {
            let (name, is_one): (&str, fn(&Fault) -> bool) = match kind {
                FaultKind::Crash | FaultKind::PowerCut => ("power cut", |it| matches!(it, Fault::Crash { .. })),
                FaultKind::Sigkill => ("kill", |it| matches!(it, Fault::Kill { .. })),
                _ => ("fault", is_disturbance),
            };
            *self.faults.entry(name.into()).or_default() |= run.shards[0].applied().any(|entry| is_one(&entry.fault));
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        other.best.into_iter().for_each(|(name, best)| self.keep(name, best));
        self.needs = self.needs.take().or(other.needs);
        self.undecided = self.undecided.take().or(other.undecided);
        self.storm = self.storm.take().or(other.storm);
        self.assertions.add(&other.assertions);
        other.faults.into_iter().for_each(|(name, had)| *self.faults.entry(name).or_default() |= had);
        self.unfinished = self.unfinished.take().or(other.unfinished);
        self.stuck.count += other.stuck.count;
        self.stuck.first = self.stuck.first.take().or(other.stuck.first);
    }

    fn keep(&mut self, name: String, best: Best) {
        if self.best.get(&name).is_none_or(|known| *known < best) {
            self.best.insert(name, best);
        }
    }

    pub(super) fn is_seen(&self, name: &str) -> bool {
        self.best.get(name) == Some(&Best::Seen)
    }

    pub(super) fn is_known(&self, name: &str) -> bool {
        self.best.contains_key(name)
    }
}

/// Returns why runs without failures are inconclusive. One of the properties in `names` must have had evidence.
pub(super) fn find_gaps(names: &[&str], summary: &Summary, witnessed: &Witnessed) -> Vec<Inconclusive> {
    let undecided = witnessed.undecided.as_deref().map(undecided);
    let storm = witnessed.storm.as_ref().map(|(why, run)| {
        let text = format!("{} branches were given up in a message storm. The first: {why}", summary.abandoned);
        Inconclusive { run: Some(run.clone()), ..Inconclusive::new(Gap::Storm, text.trim_end_matches('?')) }
    });
    let runs = summary.activity.runs;
    let operations = lack_of_operations(summary, witnessed);
    let operations = operations.or_else(|| lack_of_recovery(runs)).or_else(|| lack_of_stakes(runs));
    let unfinished = witnessed.unfinished.as_ref().map(|what| {
        let advice = "Let it fail after a timeout of its own or, if it is only slow, raise `within`";
        Inconclusive::new(Gap::NoRecovery, &format!("{what}, so that run was not checked. {advice}"))
    });
    let assertions = witnessed.assertions.lack().map(|text| Inconclusive::new(Gap::NoEvidence, &text));
    let gaps = [
        undecided,
        storm,
        unfinished,
        operations,
        lack_of_commands(summary),
        assertions,
        lack_of_faults(witnessed),
        idleness(summary),
    ];
    let mut gaps: Vec<Inconclusive> = gaps.into_iter().flatten().collect();
    // Each of the other gaps explains a lack of evidence, so that the user has to allow only one.
    if gaps.iter().all(|it| it.gap == Gap::Storm) && !names.is_empty() && !names.iter().any(|it| witnessed.is_seen(it))
    {
        let names = labels(names);
        let text = format!(
            "no run gave {names} anything to check. Add the faults or requests that they are about, or other properties"
        );
        gaps.push(Inconclusive::new(Gap::NoEvidence, &text));
    }
    gaps
}

fn undecided(why: &str) -> Inconclusive {
    Inconclusive::new(
        Gap::Undecided,
        &format!("{why}. That is no violation; fewer or shorter calls are easier to check"),
    )
}

fn lack_of_operations(summary: &Summary, witnessed: &Witnessed) -> Option<Inconclusive> {
    let Operations { invoked, succeeded, failed } = summary.activity.all_operations();
    let Runs { with_calls, with_success, with_vacuous_history, .. } = summary.activity.runs;
    let is_most = |runs: u64| 2 * runs > with_calls;
    let never_met = witnessed.best.iter().find_map(|(name, best)| match best {
        Best::NeedsOperations(which) => Some((name, which)),
        _ => None,
    });
    // Hosts reply through their clients, and protocols by themselves.
    let has_programs = !(summary.activity.unfinished.is_empty() && summary.activity.ended.is_empty());
    let reply = match has_programs {
        true => "Check that the clients reach the service, which the notes of a run show",
        false => "Complete each one (cx.complete for a client's call)",
    };
    let remedy = format!("{reply}, and check that the faults leave enough time for that");
    let text = match (never_met, &witnessed.needs) {
        (Some((name, _)), _) if invoked == 0 || summary.activity.handlers.request == 0 && succeeded == 0 => {
            let text = format!(
                "{name} checks the clients' history, but no client made a call. Add at(\"0s\", clients(3, \"5s\")) to the \
                 experiment's faults (Plan::with_clients in Rust), and keep some peer up while they run"
            );
            return Some(Inconclusive::new(Gap::NoClients, &text));
        }
        _ if invoked > 0 && succeeded == 0 => format!(
            "no operation completed successfully: of {invoked} invoked, {failed} failed and {} got no reply. {remedy}",
            invoked - failed
        ),
        (Some((name, which)), _) => {
            format!("{name} needs {which}, which no run had. Reply to each kind of call, or try more seeds")
        }
        _ if is_most(with_calls - with_success) => {
            format!("no operation succeeded in {} of {with_calls} runs. {remedy}", with_calls - with_success)
        }
        (_, Some((name, which))) if is_most(with_vacuous_history) && with_calls > 0 => {
            format!("{name} needs {which}, which {with_vacuous_history} of {with_calls} runs lacked. {remedy}")
        }
        _ => return None,
    };
    Some(Inconclusive::new(Gap::NoSuccess, &text))
}

/// Reports a plan's command that has never succeeded, as when its host was down.
fn lack_of_commands(summary: &Summary) -> Option<Inconclusive> {
    let may_fail = |request: &str| request.ends_with("on_failure=ignore");
    let lacking = summary.activity.commands.iter().filter(|(_, runs)| **runs == 0);
    let (request, _) = lacking.min_by_key(|(request, _)| may_fail(request))?;
    let text = format!("a command never succeeded: {request}. Give it a time at which its host is up and stays up");
    // One that may fail need not succeed in a single run.
    Some(Inconclusive::new(if may_fail(request) { Gap::NoEvidence } else { Gap::Undecided }, &text))
}

fn lack_of_faults(witnessed: &Witnessed) -> Option<Inconclusive> {
    let (name, _) = witnessed.faults.iter().find(|(_, had)| !**had)?;
    let text = format!("no run had a {name}. Try more seeds, and runs that outlast any $ANTITHESIS_STOP_FAULTS");
    Some(Inconclusive::new(Gap::NoEvidence, &text))
}

fn lack_of_recovery(runs: Runs) -> Option<Inconclusive> {
    let text = if runs.unrecovered > 0 {
        format!(
            "the final reads got no answer in {} of {} runs, so a loss could go unseen. End every fault, with restart or \
             heal for example, and check that each kind of call succeeds without faults",
            runs.unrecovered, runs.with_calls
        )
    } else if is_telling(runs.called_after_restart, runs) && runs.answered_after_restart == 0 {
        format!(
            "no call that followed a restart succeeded, in {} runs that had such calls. Add final_reads() to the faults \
             (Plan::with_final_reads in Rust), to see whether the service ever recovers",
            runs.called_after_restart
        )
    } else {
        return None;
    };
    Some(Inconclusive::new(Gap::NoRecovery, &text))
}

/// Reports restarts that could lose nothing, as when a server takes longer to start than the faults last.
fn lack_of_stakes(runs: Runs) -> Option<Inconclusive> {
    let text = format!(
        "no operation succeeded before a restart, in {} runs that had such calls, so the restarts could lose nothing. \
         Start the faults later, when the service is ready",
        runs.called_before_restart
    );
    let is_lacking = is_telling(runs.called_before_restart, runs) && runs.answered_before_restart == 0;
    is_lacking.then(|| Inconclusive::new(Gap::NoSuccess, &text))
}

/// Returns whether this many runs without a success are more than bad luck with their faults.
fn is_telling(count: u64, runs: Runs) -> bool {
    const TELLING: u64 = 3;
    count > 0 && count >= TELLING.min(runs.with_calls)
}

fn idleness(summary: &Summary) -> Option<Inconclusive> {
    if summary.seeds > 0 && summary.activity.ended_when_ready == summary.seeds {
        let text =
            "every run ended as soon as its hosts were ready. Add clients, faults, or stop = time_limit(\"10s\")";
        return Some(Inconclusive::new(Gap::Idle, text));
    }
    let Handlers { message, timer, request, .. } = summary.activity.handlers;
    let cause = if summary.activity.ended_at_zero == summary.seeds {
        "every run ended at 0 s with timers or messages pending, because all peers were done at their start"
    } else if message + timer + request == 0 {
        "no run got beyond on_start: no message, timer or request was handled"
    } else {
        return None;
    };
    let remedy = "Call done only when a peer has finished its work, or run for a fixed time with \
                  stop = time_limit(\"10s\") (StopRule::TimeLimit in Rust)";
    Some(Inconclusive::new(Gap::Idle, &format!("{cause}. {remedy}")))
}
