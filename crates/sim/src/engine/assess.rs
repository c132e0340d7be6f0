//! Collects the [evidence](crate::evidence) of a run.

use std::time::Duration;

use rumormill_check::general;
use rumormill_check::workload::RECOVERS;
use rumormill_core::dynamic::Dynamic;
use rumormill_core::plan::{Fault, FaultKind};
use rumormill_core::property::Evidence;
use rumormill_core::time::nanos;

use super::{Control, Engine};
use crate::event::{Layout, Simulable};
use crate::evidence::{Assessment, Best, Summary, Witnessed, find_gaps};
use crate::settings::{Settings, StopRule};
use crate::shard::activity::{activity_of, is_disturbance, names_of};

fn evidence_of<P: Simulable, F: Layout<P>>(run: &Engine<P, F>) -> impl Iterator<Item = (&'static str, Evidence)> {
    let peers_up = run.shards.iter().map(|shard| shard.tally.up).sum();
    run.shards[0].monitor.iter().flat_map(move |monitor| monitor.evidence(peers_up))
}

/// Returns the totals of a run that has recorded its activity.
pub fn totals_of<P: Simulable, F: Layout<P>>(run: &Engine<P, F>) -> Summary {
    let report = run.report();
    let mut activity = activity_of(&run.shards, report.virtual_time.is_zero());
    activity.virtual_time = report.virtual_time;
    if let Some(monitor) = &run.shards[0].monitor {
        activity.sampled = monitor.sampled().map(String::from).collect();
    }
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

/// Returns the time of a fault that its user expects although it follows the time limit, and that limit.
fn late_fault(settings: &Settings, has_director: bool) -> Option<(Duration, Duration)> {
    let (faults, limit) = (&settings.plan.faults, settings.time_limit);
    let late = faults.iter().find(|it| it.at > limit && is_disturbance(&it.fault))?;
    // A protocol's endless churn may be cut short on purpose.
    let waits_for_plan = has_director && settings.stop == StopRule::TargetsMet;
    let has_hosts = faults.iter().any(|it| matches!(it.fault, Fault::HostFormat(_)));
    (waits_for_plan || has_hosts).then_some((late.at, limit))
}

impl Assessment {
    /// Assesses the evidence that a run has produced so far.
    pub fn of<P: Simulable, F: Layout<P>>(run: &Engine<P, F>) -> Self {
        let mut summary = totals_of(run);
        let mut witnessed = Witnessed::default();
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
}

impl Witnessed {
    /// Adds the evidence of one run.
    pub fn add<P: Simulable, F: Layout<P>>(&mut self, run: &Engine<P, F>) {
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
        self.late_fault = self.late_fault.or_else(|| late_fault(&run.settings, run.shards[0].director.is_some()));
        if let Some((name, why)) = run.shards[0].monitor.as_ref().and_then(|monitor| monitor.undecided.first()) {
            let seed = run.settings.seed;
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
                FaultKind::Crash | FaultKind::PowerCut => ("power cut", |fault| matches!(fault, Fault::Crash { .. })),
                FaultKind::Sigkill => ("kill", |fault| matches!(fault, Fault::Kill { .. })),
                _ => ("fault", is_disturbance),
            };
            *self.faults.entry(name.into()).or_default() |= run.shards[0].applied().any(|entry| is_one(&entry.fault));
        }
    }
}
