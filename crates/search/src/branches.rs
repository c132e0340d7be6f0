//! Runs the branches from one moment. The run up to that moment is their *trunk*.
//!
//! A branch clones the trunk if the protocol is `Clone`, and else replays it. In a replay, hosts take all but their
//! last activations from a cache.

use rumormill_core::dynamic::Dynamic;
use rumormill_core::facts::Symptom;
use rumormill_core::plan::{Fault, Timed};
use rumormill_core::property::Violation;
use rumormill_core::{Duration, Instant, Outcome, Rng};
use rumormill_sim::director::{Director, Style, Turn};
use rumormill_sim::draws::part_of;
use rumormill_sim::engine::{CheckedEngine, Control};
use rumormill_sim::subject::RunError;
use rumormill_sim::subject::{advance_within, reason};
use rumormill_sim::{Report, Settings};

use crate::Case;
use crate::corpus::Path;
use crate::jobs::{JobOutput, Worker, fault_window, take_coverage, take_turn};
use crate::part::Failed;

/// How long a branch goes on after its faults before it may end early, as divisors of the planned time of faults. For
/// example, a long branch goes on for between a twentieth and half of that time.
const AFTERMATH_OF_LONG: [u64; 2] = [20, 2];
const AFTERMATH_OF_SHORT: [u64; 2] = [200, 2];

/// A run at the moment from which branches diverge.
struct Trunk {
    run: Box<CheckedEngine>,
    /// The work that it took to get there, which is 0 for a clone.
    work: u64,
}

/// How a branch, or a stretch of it, has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Passed,
    Failed,
    /// The time was up, or the branch had too many events.
    Abandoned,
}

impl Worker<'_> {
    /// Replays a path up to the moment of these turns, and continues from there with each, until one does not pass.
    pub(super) fn run_branches(
        &self,
        path: &Path,
        turns: &[Turn],
        events_max: u64,
        output: &mut JobOutput,
    ) -> Result<(), RunError> {
        // Without turns, the path itself is the only branch.
        let count = turns.len().max(1);
        let mut clone = None;
        for index in 0..count {
            let turn = turns.get(index);
            let mut trunk = match clone.take() {
                Some(run) => Trunk { run, work: 0 },
                None if let Some(trunk) = self.replay(path, turn.map_or(0, Turn::due), output)? => trunk,
                None => break,
            };
            trunk.run.shards[0].event_limit = trunk.run.events() + events_max;
            if index + 1 < count
                && let Some(clone_peer) = self.search.subject.clone
            {
                clone = clone_run(&trunk.run, clone_peer);
            }
            if self.run_branch(trunk, path, turn, output) != Verdict::Passed {
                break;
            }
        }
        Ok(())
    }

    /// Replays a path up to a time in nanoseconds. Returns `None` if that was interrupted.
    fn replay(&self, path: &Path, time: u64, output: &mut JobOutput) -> Result<Option<Trunk>, RunError> {
        let mut run = self.start(&self.search.settings_of(path.seed))?;
        // The corpus already has what a replay reaches.
        if let Some(coverage) = &mut run.shards[0].coverage {
            coverage.is_paused = true;
        }
        for turn in &path.turns {
            if !self.advance_to(&mut run, Instant::from_nanos(turn.due())) {
                return Ok(None);
            }
            take_turn(&mut run, turn);
        }
        let has_arrived = self.advance_to(&mut run, Instant::from_nanos(time));
        output.totals.events += run.events();
        let work = take_coverage(&mut run, path.clone()).work;
        if !has_arrived {
            return Ok(None);
        }
        Ok(Some(Trunk { run, work }))
    }

    /// Continues the trunk of `path` with a turn, and records the result in `output`.
    fn run_branch(&self, mut trunk: Trunk, path: &Path, turn: Option<&Turn>, output: &mut JobOutput) -> Verdict {
        let run = &mut *trunk.run;
        let trunk_events = run.events();
        let mut path = path.clone();
        if let Some(turn) = turn {
            take_turn(run, turn);
            path.turns.push(turn.clone());
        }
        let verdict = self.finish_branch(run, turn, output);
        output.totals.events += run.events() - trunk_events;

        let mut reached = take_coverage(run, path);
        reached.work += trunk.work;
        if verdict != Verdict::Passed {
            // The branch's work counts, but a search that went back to it would only end the same way.
            reached.fault_window = 0..0;
        }
        if verdict == Verdict::Failed {
            output.failed_path = Some(reached.path.clone());
        }
        let branched_at = reached.path.turns.first().map(|turn| Duration::from_nanos(turn.time));
        output.runs.push(reached);

        match verdict {
            Verdict::Passed => {
                output.witnessed.add(&*run);
                output.totals.branches += 1;
            }
            Verdict::Failed => {
                output.witnessed.add(&*run);
                output.failure = Some(Failed::of(&self.search.subject, run, branched_at));
            }
            Verdict::Abandoned => {}
        }
        verdict
    }

    /// Runs a branch to its end, or until it has recovered from its faults. That saves much, because most of a run can
    /// be the wait for a late recovery.
    fn finish_branch(&self, run: &mut CheckedEngine, turn: Option<&Turn>, output: &mut JobOutput) -> Verdict {
        let turn = match turn {
            Some(turn) if may_end_early(run) => turn,
            _ => return self.advance_branch(run, Instant::MAX, output),
        };
        let duration = Director::of(run).map_or(0, Director::planned_duration);
        let divisors = if turn.style == Style::Short { AFTERMATH_OF_SHORT } else { AFTERMATH_OF_LONG };
        let mut aftermath = part_of(&mut Rng::new(turn.seed), duration, divisors);
        let faults_end = fault_window(run).end;
        loop {
            let verdict = self.advance_branch(run, Instant::from_nanos(faults_end.saturating_add(aftermath)), output);
            if verdict == Verdict::Abandoned || run.scheduler.ended.is_some() || run.could_pass_now() {
                return verdict;
            }
            aftermath = aftermath.saturating_add(aftermath / 2 + duration / 16 + 1);
        }
    }

    /// Advances a branch to `until`, and returns the verdict so far.
    fn advance_branch(&self, run: &mut CheckedEngine, until: Instant, output: &mut JobOutput) -> Verdict {
        let event_limit = run.shards[0].event_limit;
        // A monitor enforces the limit. A subject without properties has no monitor, and is stopped at twice the limit.
        if advance_within(run, until, event_limit.saturating_mul(2), &mut |_| {}, self.is_over).is_none() {
            if (self.is_over)() {
                output.record_interruption(run);
            } else {
                output.totals.abandoned += 1;
            }
            return Verdict::Abandoned;
        }
        if run.scheduler.ended == Some(Outcome::Violated) {
            let report = run.report();
            if *report.symptom() == Symptom::EventLimit {
                self.record_storm(run, &report, event_limit, output);
                return Verdict::Abandoned;
            }
        }
        match run.scheduler.ended {
            None | Some(Outcome::Completed) => Verdict::Passed,
            Some(_) => Verdict::Failed,
        }
    }

    /// Records a branch that has reached its event limit, with the JSON that replays it.
    fn record_storm(&self, run: &CheckedEngine, report: &Report, event_limit: u64, output: &mut JobOutput) {
        let mut settings = Settings { plan: run.concrete_plan(), ..run.settings.clone() };
        settings.plan.faults.retain(|timed| !matches!(timed.fault, Fault::EventLimit { .. }));
        settings.plan.faults.insert(0, Timed { at: Duration::ZERO, fault: Fault::EventLimit { events: event_limit } });
        let json = Case::json(&self.search.subject, &settings, report, &reason(run));

        let Violation { time, peer, text, .. } = &report.violations[0];
        let seconds = time.as_secs_f64();
        let description = format!("in a branch of seed {}, at {seconds:.3} s on peer {peer}, {text}", settings.seed);
        output.witnessed.storm.get_or_insert((description, json));
        output.totals.abandoned += 1;
    }
}

/// Whether a branch can be judged before its end. What servers have lost shows only in the final reads.
fn may_end_early(run: &CheckedEngine) -> bool {
    Director::of(run).is_some_and(|director| !director.has_servers()) && run.settings.plan.final_reads().is_none()
}

/// Clones a run with its monitor. Returns `None` if the monitor cannot be cloned.
fn clone_run(run: &CheckedEngine, clone_peer: fn(&Dynamic) -> Dynamic) -> Option<Box<CheckedEngine>> {
    let original = &run.shards[0];
    let monitor = match &original.monitor {
        Some(monitor) => Some(Box::new(monitor.fork()?)),
        None => None,
    };
    let mut shard = original.duplicate(clone_peer);
    shard.coverage = original.coverage.as_ref().map(|coverage| Box::new(coverage.fork()));
    shard.monitor = monitor;
    shard.catches_panics = true;
    Some(Box::new(CheckedEngine { settings: run.settings.clone(), shards: vec![shard], scheduler: run.scheduler }))
}
