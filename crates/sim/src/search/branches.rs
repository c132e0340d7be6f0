//! Runs the branches from one moment.
//!
//! A branch clones the state if the protocol is `Clone`, and else replays the run. Hosts then take all but their last
//! activations from a cache.

use rumormill_core::dynamic::Dynamic;
use rumormill_core::facts::Symptom;
use rumormill_core::plan::{Fault, Timed};
use rumormill_core::property::Violation;
use rumormill_core::{Duration, Instant, Outcome, Rng};

use super::Case;
use super::corpus::Path;
use super::jobs::{JobOutput, Worker, fault_window, reached_by, take_turn};
use super::part::Failed;
use super::subject::{advance, advance_within, reason};
use crate::Settings;
use crate::director::{Director, Style, Turn};
use crate::draws::part_of;
use crate::engine::{CheckedEngine, Control};

/// After its faults, a branch goes on for between these parts of their planned time, before it may end early.
const AFTERMATH_OF_LONG: [u64; 2] = [20, 2];
const AFTERMATH_OF_SHORT: [u64; 2] = [200, 2];

impl Worker<'_> {
    /// Replays a path up to the moment of these turns, and continues from there with each.
    pub(super) fn branch(
        &self,
        path: &Path,
        turns: &[Turn],
        events_max: u64,
        output: &mut JobOutput,
    ) -> Result<(), String> {
        let turns = if turns.is_empty() { vec![None] } else { turns.iter().map(Some).collect() };
        let mut trunk = None;
        for (left, turn) in (0..turns.len()).rev().zip(turns) {
            let (mut run, work) = match trunk.take() {
                Some(run) => (run, 0),
                None if let Some(replayed) = self.replay(path, turn.map_or(0, Turn::due), output)? => replayed,
                None => break,
            };
            run.shards[0].event_limit = run.events() + events_max;
            trunk = self.search.subject.clone.filter(|_| left > 0).and_then(|clone| copy(&run, clone));
            if self.diverge(&mut run, path, turn, work, output).is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Returns a path's run at this time, and the work up to there.
    fn replay(
        &self,
        path: &Path,
        time: u64,
        output: &mut JobOutput,
    ) -> Result<Option<(Box<CheckedEngine>, u64)>, String> {
        let mut run = self.start(&self.search.settings_of(path.seed))?;
        let go_to = |run: &mut CheckedEngine, time| advance(run, Instant::from_nanos(time), &mut |_| {}, self.is_over);
        // What a replay reaches is known.
        run.shards[0].coverage.iter_mut().for_each(|coverage| coverage.is_paused = true);
        for turn in &path.turns {
            let Some(()) = go_to(&mut run, turn.due()) else { return Ok(None) };
            take_turn(&mut run, turn);
        }
        let reached = go_to(&mut run, time);
        output.totals.events += run.events();
        let work = reached_by(&mut run, path.clone()).work;
        Ok(reached.map(|()| (run, work)))
    }

    /// Continues a run with a turn. `work` is that of its trunk. Returns `None` if the job should end.
    fn diverge(
        &self,
        run: &mut CheckedEngine,
        path: &Path,
        turn: Option<&Turn>,
        work: u64,
        output: &mut JobOutput,
    ) -> Option<()> {
        let trunk_events = run.events();
        turn.into_iter().for_each(|turn| take_turn(run, turn));
        let ended = self.finish(run, turn, output);
        output.totals.events += run.events() - trunk_events;
        let turns = path.turns.iter().chain(turn).cloned().collect();
        let mut reached = reached_by(run, Path { turns, ..*path });
        reached.work += work;
        let has_failed = ended.is_some() && run.scheduler.ended.is_some_and(|outcome| outcome != Outcome::Completed);
        if ended.is_none() || has_failed {
            // Its work counts, but a search that went back to it would only end the same way.
            reached.window = 0..0;
        }
        let branched_at = reached.path.turns.first().map(|turn| Duration::from_nanos(turn.time));
        output.failed_path = has_failed.then(|| reached.path.clone());
        output.runs.push(reached);
        ended?;
        output.witnessed.add(&*run);
        if has_failed {
            output.failure = Some(Failed::of(&self.search.subject, run, branched_at));
            return None;
        }
        output.totals.branches += 1;
        Some(())
    }

    /// Runs a branch to its end, or until it has got over its faults. Most of a run can be the wait for a late recovery.
    fn finish(&self, run: &mut CheckedEngine, turn: Option<&Turn>, output: &mut JobOutput) -> Option<()> {
        // What servers have lost shows only in the final reads.
        let is_whole = Director::of(run).is_none_or(Director::has_servers) || run.settings.plan.final_reads().is_some();
        let Some(turn) = turn.filter(|_| !is_whole) else { return self.advance_branch(run, Instant::MAX, output) };
        let duration = Director::of(run).map_or(0, Director::planned_duration);
        let parts = if turn.style == Style::Short { AFTERMATH_OF_SHORT } else { AFTERMATH_OF_LONG };
        let mut aftermath = part_of(&mut Rng::new(turn.seed), duration, parts);
        let faults_end = fault_window(run).end;
        loop {
            self.advance_branch(run, Instant::from_nanos(faults_end.saturating_add(aftermath)), output)?;
            if run.scheduler.ended.is_some() || run.could_pass_now() {
                return Some(());
            }
            aftermath = aftermath.saturating_add(aftermath / 2 + duration / 16 + 1);
        }
    }

    /// Advances a branch. Returns `None` if the time is up, or if the branch reaches its event limit and is abandoned.
    fn advance_branch(&self, run: &mut CheckedEngine, until: Instant, output: &mut JobOutput) -> Option<()> {
        let events = run.shards[0].event_limit;
        // The limit is checked by a monitor, which a subject without properties lacks.
        if advance_within(run, until, events.saturating_mul(2), &mut |_| {}, self.is_over).is_none() {
            if (self.is_over)() {
                self.cut_short(run, output);
            } else {
                output.totals.abandoned += 1;
            }
            return None;
        }
        let report = run.scheduler.ended.filter(|outcome| *outcome == Outcome::Violated).map(|_| run.report());

        let Some(report) = report.filter(|report| *report.symptom() == Symptom::EventLimit) else { return Some(()) };
        let mut settings = Settings { plan: run.concrete_plan(), ..run.settings.clone() };
        settings.plan.faults.retain(|timed| !matches!(timed.fault, Fault::EventLimit { .. }));
        settings.plan.faults.insert(0, Timed { at: Duration::ZERO, fault: Fault::EventLimit { events } });
        let Violation { time, peer, text, .. } = &report.violations[0];
        let why =
            format!("in a branch of seed {}, at {:.3} s on peer {peer}, {text}", settings.seed, time.as_secs_f64());
        output.witnessed.storm.get_or_insert((why, Case::json(&self.search.subject, &settings, &report, &reason(run))));
        output.totals.abandoned += 1;
        None
    }
}

/// Clones a run with its monitors. Returns `None` if a monitor cannot be cloned.
fn copy(run: &CheckedEngine, clone: fn(&Dynamic) -> Dynamic) -> Option<Box<CheckedEngine>> {
    let original = &run.shards[0];
    let monitor = match &original.monitor {
        Some(monitor) => Some(Box::new(monitor.fork()?)),
        None => None,
    };
    let mut shard = original.duplicate(clone);
    shard.coverage = original.coverage.as_ref().map(|coverage| Box::new(coverage.fork()));
    shard.monitor = monitor;
    shard.catches_panics = true;
    Some(Box::new(CheckedEngine { settings: run.settings.clone(), shards: vec![shard], scheduler: run.scheduler }))
}
