//! The search loop. Rounds alternate between new seeds and branches; jobs run in parallel and are merged in order.

use std::ops::{Range, RangeInclusive};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};

use rumormill_core::dynamic::Dynamic;
use rumormill_core::plan::Fault;
use rumormill_core::{Duration, Instant, Outcome, Rng};

use super::corpus::{Corpus, Path, Reseeding};
use super::evidence::Witnessed;
use super::part::{Failed, Part};
use super::subject::{Purpose, advance, advance_within, guarded};
use super::{Progress, Search};
use crate::determinism::RERUN_EVERY;
use crate::director::log_uniform;
use crate::machine::{CheckedEngine, Control};
use crate::shard::coverage::Hit;
use crate::testing::Summary;
use crate::{SeedResult, Settings, explore};

/// The number of seeds, and of branch points, per round of a search that is guided by abstract states.
const SEEDS_PER_ROUND: u64 = 8;
const POINTS_PER_ROUND: usize = 24;

/// Without abstract states, a search starts with plain seeds, which find shallow bugs soonest. Over `RAMP_SEEDS` seeds it
/// raises the number of branch points, and of runs with episodes, to `JOBS_PER_SEED` each.
const RAMP_SEEDS: usize = 128;
const JOBS_PER_SEED: usize = 3;

/// The number of seeds per thread in one round of an unguided search.
const SEEDS_PER_THREAD: u64 = 64;

/// The maximum number of branches in one job.
const BRANCHES_MAX: u64 = 64;

/// Returns the number of events after which a branch is abandoned, given those of an average seed. Duplicates can start a
/// message storm that would use up the whole search, and that is too long to shrink.
fn branch_events_max(seed_events: u64) -> u64 {
    (100 * seed_events).max(100_000)
}

enum Job {
    Seed(u64),
    /// Runs the settings of a seed with episodes of correlated faults, which are drawn from `variant`.
    Episodes {
        seed: u64,
        variant: u64,
        events_max: u64,
    },
    /// Runs several branches from one point of a run, with a total budget of about `events` events.
    Branches {
        path: Arc<Path>,
        point: Hit,
        rng: Rng,
        events: u64,
    },
}

#[derive(Default)]
struct JobOutput {
    totals: Summary,
    witnessed: Witnessed,
    /// Each run's path, coverage and fault window.
    runs: Vec<(Path, Vec<Hit>, Range<u64>)>,
    failure: Option<Failed>,
}

impl JobOutput {
    fn record_evidence(&mut self, run: &CheckedEngine) {
        let shard = &run.shards[0];
        shard.monitor.iter().for_each(|monitor| self.witnessed.add(monitor.evidence(shard.tally.up)));
    }
}

/// Returns a function that is true once the search is cancelled, or `budget` has passed since this call.
pub(super) fn deadline(search: &Search<'_>, budget: Option<Duration>) -> impl Fn() -> bool + Sync {
    let began = std::time::Instant::now();
    move || search.is_cancelled() || budget.is_some_and(|budget| began.elapsed() >= budget)
}

pub(super) fn run(search: &Search<'_>, mut seeds: RangeInclusive<u64>) -> Part {
    let is_over = deadline(search, search.time_budget);
    let mut rng = Rng::new(*seeds.start());
    let has_nemesis =
        |settings: Settings| settings.plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Nemesis(_)));
    let is_guided = search.is_guided
        && !search.tries_all_seeds
        && guarded(|| Ok(has_nemesis(search.settings_of(*search.seeds.start())))) == Ok(true);
    // The seeds of the last round, with their cluster sizes. Branch jobs cycle through them.
    let (mut corpus, mut last_round) = (Corpus::default(), Vec::new());
    let (mut summary, mut witnessed, mut causes) = (Summary::default(), Witnessed::default(), Vec::new());
    let (mut failure, mut seed_events, mut branches_are_next) = (None, 0, false);
    let has_states = search.subject.has_abstract_states();
    while (failure.is_none() || search.tries_all_seeds) && !is_over() {
        let jobs: Vec<Job> = if branches_are_next {
            let (round, events) = (std::mem::take(&mut last_round), seed_events / summary.seeds.max(1));
            let ramped =
                JOBS_PER_SEED * round.len() * (summary.seeds as usize - round.len()).min(RAMP_SEEDS) / RAMP_SEEDS;
            let (points, episodes) = if has_states { (POINTS_PER_ROUND, round.len()) } else { (ramped, ramped) };
            let job = |&(_, peers): &(u64, u32)| {
                let (path, point) = corpus.choose(peers, &mut rng)?;
                Some(Job::Branches { path, point, rng: Rng::new(rng.next_u64()), events })
            };
            let branches: Vec<Job> = round.iter().cycle().take(points).filter_map(job).collect();
            let events_max = branch_events_max(events);
            let job = |&(seed, _): &(u64, u32)| Job::Episodes { seed, variant: rng.next_u64(), events_max };
            branches.into_iter().chain(round.iter().cycle().take(episodes).map(job)).collect()
        } else if seeds.is_empty() {
            break;
        } else {
            let count = match (is_guided, has_states) {
                (true, true) => SEEDS_PER_ROUND,
                (true, false) => 4 * SEEDS_PER_ROUND,
                (false, _) => SEEDS_PER_THREAD * u64::from(search.threads),
            };
            seeds.by_ref().take(count as usize).map(Job::Seed).collect()
        };
        for mut output in run_jobs(search, &jobs, &is_over) {
            summary.add(&mut output.totals);
            witnessed.merge(output.witnessed);
            if is_guided && !branches_are_next {
                seed_events += output.totals.events;
                last_round.extend(output.runs.iter().map(|(path, ..)| (path.seed, path.peers)));
            }
            output.runs.into_iter().for_each(|(path, hits, window)| corpus.add(&path.into(), &hits, &window, &mut rng));
            output.failure.iter().for_each(|failed| failed.cause().add_to(&mut causes));
            failure = failure.or(output.failure);
        }
        branches_are_next = is_guided && !branches_are_next;
    }
    let totals = summary.totals().map(|count| *count);
    Part { totals, activity: summary.activity, witnessed, covered: corpus.covered(), failure, causes }
}

/// Runs jobs in parallel and returns their results in order. Stops at the first failure unless `tries_all_seeds`.
fn run_jobs(search: &Search<'_>, jobs: &[Job], is_over: &(dyn Fn() -> bool + Sync)) -> Vec<JobOutput> {
    let Some(last) = (jobs.len() as u64).checked_sub(1) else { return Vec::new() };
    let results = Mutex::new(Vec::new());
    let run = |index: u64| {
        let mut output = JobOutput::default();
        let (seed, result) = match &jobs[index as usize] {
            _ if is_over() => return SeedResult::Holds,
            &Job::Seed(seed) => (seed, guarded(|| search.run_seed(seed, &mut output, is_over))),
            &Job::Episodes { seed, variant, events_max } => {
                (seed, guarded(|| search.run_episodes(seed, variant, events_max, &mut output, is_over)))
            }
            Job::Branches { path, point, rng, events } => {
                (path.seed, guarded(|| search.branch(path, point, rng.clone(), *events, &mut output, is_over)))
            }
        };
        if let Err(text) = result {
            (search.progress)(Progress::Tried { seed, outcome: Outcome::Failed });
            output.failure = Some(Failed::Invalid { seed, text });
        }
        let stops = output.failure.is_some() && !search.tries_all_seeds;
        results.lock().unwrap_or_else(PoisonError::into_inner).push((index, output));
        if stops { SeedResult::Fails(String::new()) } else { SeedResult::Holds }
    };
    let threads = search.threads.min(jobs.len() as u32);
    let last =
        explore(0..=last, threads, run, |_| {}, &AtomicBool::new(false)).failing.map_or(last, |(index, _)| index);
    let mut results = results.into_inner().unwrap_or_else(PoisonError::into_inner);
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().take_while(|(index, _)| *index <= last).map(|(_, output)| output).collect()
}

impl Search<'_> {
    pub(super) fn settings_of(&self, seed: u64) -> Settings {
        Settings { seed, ..(self.settings)(seed) }
    }

    fn run_seed(&self, seed: u64, output: &mut JobOutput, is_over: &dyn Fn() -> bool) -> Result<(), String> {
        let settings = self.settings_of(seed);
        let mut run = self.subject.start(&settings, Purpose::Search)?;
        run.shards[0].activity = Some(Box::default());
        let window = fault_window(&run);
        let Some(()) = advance(&mut run, Instant::MAX, &mut |_| {}, is_over) else { return Ok(()) };
        let report = run.report();
        let mut outcome = report.outcome;
        output.record_evidence(&run);
        if outcome != Outcome::Completed {
            output.failure = Some(Failed::of(&run, None));
        } else if (seed - self.seeds.start()).is_multiple_of(RERUN_EVERY) {
            let mut again = self.subject.start(&settings, Purpose::Audit)?;
            let Some(()) = advance(&mut again, Instant::MAX, &mut |_| {}, is_over) else { return Ok(()) };
            outcome = again.report().outcome;
            output.record_evidence(&again);
            if outcome != Outcome::Completed {
                output.failure = Some(Failed::of(&again, None));
            } else if again.report().digest != report.digest {
                let text = self.subject.describe_nondeterminism(&settings);
                (outcome, output.failure) = (Outcome::Failed, Some(Failed::Nondeterminism { seed, text }));
            }
        }
        (self.progress)(Progress::Tried { seed, outcome });
        output.totals.events = report.events;
        if output.failure.is_none() {
            let (faults, totals) = (run.fault_counts(), &mut output.totals);
            (totals.seeds, totals.sent, totals.dropped) = (1, report.messages.sent, report.messages.dropped);
            (totals.crashes, totals.faults_planned, totals.faults_applied) =
                (faults.crashes, faults.planned, faults.applied);
            totals.activity = run.shards[0].take_activity(report.virtual_time);
            output.runs.push((
                Path { seed, peers: settings.peers, reseedings: Vec::new() },
                take_hits(&mut run),
                window,
            ));
        }
        Ok(())
    }

    /// Runs a branch that departs from a seed's run at time zero, and has episodes of correlated faults.
    fn run_episodes(
        &self,
        seed: u64,
        variant: u64,
        events_max: u64,
        output: &mut JobOutput,
        is_over: &dyn Fn() -> bool,
    ) -> Result<(), String> {
        let settings = self.settings_of(seed);
        let mut run = self.subject.start(&settings, Purpose::Search)?;
        let window = fault_window(&run);
        let reseeding = Reseeding { time: 0, seed: variant, focus: None, has_episodes: true };
        let Some(()) = advance(&mut run, Instant::ZERO, &mut |_| {}, is_over) else { return Ok(()) };
        reseed(&mut run, &reseeding);
        // Invariants seldom fail long after the faults, so most of these runs leave out the settling period.
        let is_cut_short = self.subject.has_invariants() && !variant.is_multiple_of(4);
        let end =
            Instant::from_nanos(if is_cut_short { window.end + (window.end - window.start) / 10 } else { u64::MAX });
        let reached = advance_within(&mut run, end, events_max, &mut |_| {}, is_over);
        output.totals.events = run.events();
        let Some(()) = reached else { return Ok(()) };
        output.record_evidence(&run);
        if run.scheduler.ended.is_none_or(|outcome| outcome == Outcome::Completed) {
            output.totals.branches = 1;
            let path = Path { seed, peers: settings.peers, reseedings: vec![reseeding] };
            output.runs.push((path, take_hits(&mut run), window));
        } else {
            output.failure = Some(Failed::of(&run, Some(Duration::ZERO)));
        }
        Ok(())
    }

    /// Replays a path up to a branch point, and continues from there several times with different faults.
    fn branch(
        &self,
        path: &Path,
        point: &Hit,
        mut rng: Rng,
        budget: u64,
        output: &mut JobOutput,
        is_over: &dyn Fn() -> bool,
    ) -> Result<(), String> {
        let settings = self.settings_of(path.seed);
        let replay = |totals: &mut Summary| -> Result<_, String> {
            let mut run = self.subject.start(&settings, Purpose::Search)?;
            let go_to = |run: &mut CheckedEngine, time| advance(run, Instant::from_nanos(time), &mut |_| {}, is_over);
            for reseeding in &path.reseedings {
                let Some(()) = go_to(&mut run, reseeding.time) else { return Ok(None) };
                reseed(&mut run, reseeding);
            }
            let reached = go_to(&mut run, point.time);
            take_hits(&mut run);
            totals.events += run.events();
            Ok(reached.map(|()| run))
        };
        let Some(trunk) = replay(&mut output.totals)? else { return Ok(()) };
        let events_max = trunk.events() + branch_events_max(budget);
        let go_to = |run: &mut CheckedEngine, time| advance_within(run, time, events_max, &mut |_| {}, is_over);
        let (window, budget) = (fault_window(&trunk), (budget / 2).max(3 * trunk.events()));
        let has_states = self.subject.has_abstract_states();
        let (duration, mut healing_events) = (window.end - window.start, 0);
        while output.totals.events < budget && output.totals.branches < BRANCHES_MAX {
            let snapshot = self.subject.clone.and_then(|clone| fork(&trunk, clone));
            let Some(mut run) = snapshot.map_or_else(|| replay(&mut output.totals), |run| Ok(Some(run)))? else {
                break;
            };
            let reseeding = Reseeding {
                time: point.time,
                seed: rng.next_u64(),
                focus: Some(point.peer),
                has_episodes: !has_states && rng.chance(0.3),
            };
            reseed(&mut run, &reseeding);
            // Abstract states reward each step towards a bug. Other coverage is coarser, so a branch must go further.
            let (shortest, longest) = match (has_states, reseeding.has_episodes) {
                (true, _) => (duration / 200, duration / 6),
                (false, false) => (duration / 200, duration / 2),
                (false, true) => (duration / 6, duration),
            };
            let horizon = point.time + log_uniform(&mut rng, shortest, longest);
            let Some(()) = go_to(&mut run, Instant::from_nanos(horizon)) else { break };
            let (hits, faulty_events) = (take_hits(&mut run), run.events());
            // Checking liveness means running the branch to its end, which is expensive. If there are also invariants
            // to check, spend at most a quarter of the events on it.
            if !self.subject.has_invariants() || 4 * healing_events <= output.totals.events && rng.chance(0.25) {
                run.shards[0].coverage = None;
                run.shards[0].direct(|director, _| director.heal_by(horizon + 1));
                let Some(()) = go_to(&mut run, Instant::MAX) else { break };
                healing_events += run.events() - faulty_events;
            }
            output.totals.events += run.events().saturating_sub(trunk.events());
            output.record_evidence(&run);
            if run.scheduler.ended.is_some_and(|outcome| outcome != Outcome::Completed) {
                let first_reseeding = path.reseedings.first().unwrap_or(&reseeding);
                output.failure = Some(Failed::of(&run, Some(Duration::from_nanos(first_reseeding.time))));
                break;
            }
            output.totals.branches += 1;
            let reseedings = path.reseedings.iter().copied().chain([reseeding]).collect();
            output.runs.push((Path { reseedings, ..*path }, hits, window.clone()));
        }
        Ok(())
    }
}

pub(super) fn reseed(run: &mut CheckedEngine, reseeding: &Reseeding) {
    run.shards[0].direct(|director, _| {
        director.reseed(reseeding.seed, reseeding.time + 1, reseeding.focus);
        if reseeding.has_episodes {
            director.start_episodes(reseeding.time + 1);
        }
    });
}

/// Clones a run with its monitors. Returns `None` if a monitor cannot be cloned.
fn fork(run: &CheckedEngine, clone: fn(&Dynamic) -> Dynamic) -> Option<Box<CheckedEngine>> {
    let original = &run.shards[0];
    let monitor = match &original.monitor {
        Some(monitor) => Some(Box::new(monitor.fork()?)),
        None => None,
    };
    let mut shard = original.duplicate(clone);
    shard.coverage = original.coverage.as_ref().map(|coverage| Box::new(coverage.fork()));
    (shard.monitor, shard.catches_panics) = (monitor, true);
    Some(Box::new(CheckedEngine { settings: run.settings.clone(), shards: vec![shard], scheduler: run.scheduler }))
}

fn fault_window(run: &CheckedEngine) -> Range<u64> {
    run.shards[0].director.as_ref().and_then(|director| director.fault_window()).unwrap_or_default()
}

/// Returns what a run has covered since the last call.
fn take_hits(run: &mut CheckedEngine) -> Vec<Hit> {
    let Some(coverage) = run.shards[0].coverage.as_deref_mut() else { return Vec::new() };
    let fresh = coverage.fork();
    std::mem::replace(coverage, fresh).hits
}
