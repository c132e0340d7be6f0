//! The search loop. Rounds alternate between new seeds and branches; jobs run in parallel and are merged in order.

use std::ops::RangeInclusive;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_core::plan::Fault;
use rumormill_core::{Duration, Rng};

use super::corpus::Corpus;
use super::evidence::Witnessed;
use super::jobs::{Job, JobOutput, Worker, branch_events_max};
use super::part::Part;
use super::subject::guarded;
use super::{Progress, Search};
use crate::explore::{Step, explore_by};
use crate::testing::Summary;
use crate::{SeedResult, Settings, catch_panic};

/// The number of seeds, and of branch points, per round of a search that is guided by abstract states.
const SEEDS_PER_ROUND: u64 = 8;
const POINTS_PER_ROUND: usize = 24;

/// Without abstract states, a search starts with plain seeds, which find shallow bugs soonest. Over `RAMP_SEEDS` seeds it
/// raises the number of branch points, and of runs with episodes, to `JOBS_PER_SEED` each.
const RAMP_SEEDS: usize = 128;
const JOBS_PER_SEED: usize = 3;

/// The number of seeds per thread in one round of an unguided search.
const SEEDS_PER_THREAD: u64 = 64;

/// Returns a function that is true once the search is cancelled, or `budget` has passed since this call.
pub(super) fn deadline(search: &Search<'_>, budget: Option<Duration>) -> impl Fn() -> bool + Sync {
    let began = std::time::Instant::now();
    move || search.is_cancelled() || budget.is_some_and(|budget| began.elapsed() >= budget)
}

pub(super) fn run(search: &Search<'_>, mut seeds: RangeInclusive<u64>) -> Part {
    let is_over = deadline(search, search.time_budget);
    let (mut rng, mut variants) = (Rng::new(*seeds.start()), Rng::new(!*seeds.start()));
    let has_nemesis =
        |settings: Settings| settings.plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Nemesis(_)));
    let is_guided = search.is_guided
        && !search.tries_all_seeds
        && guarded(|| Ok(has_nemesis(search.settings_of(*search.seeds.start())))) == Ok(true);
    // The seeds of the last round, with their cluster sizes. Branch jobs cycle through them.
    let (mut corpus, mut last_round) = (Corpus::default(), Vec::new());
    let (mut summary, mut witnessed, mut causes) = (Summary::default(), Witnessed::default(), Vec::new());
    let (mut failure, mut seed_events, mut branches_are_next) = (None, 0, false);
    let (has_states, mut may_interleave, mut false_suspects) = (search.subject.has_abstract_states(), true, Vec::new());
    while (failure.is_none() || search.tries_all_seeds) && !is_over() {
        let jobs: Vec<Job> = if branches_are_next {
            let (round, events) = (std::mem::take(&mut last_round), seed_events / summary.seeds.max(1));
            let ramped =
                JOBS_PER_SEED * round.len() * (summary.seeds as usize - round.len()).min(RAMP_SEEDS) / RAMP_SEEDS;
            let (points, episodes) = if has_states { (POINTS_PER_ROUND, 2 * round.len()) } else { (ramped, ramped) };
            let job = |&(_, peers): &(u64, u32)| {
                let (path, point) = corpus.choose(peers, &mut rng)?;
                Some(Job::Branches { path, point, rng: Rng::new(rng.next_u64()), events })
            };
            let branches: Vec<Job> = round.iter().cycle().take(points).filter_map(job).collect();
            let events_max = branch_events_max(events);
            let job = |&(seed, _): &(u64, u32)| Job::Episodes { seed, variant: variants.next_u64(), events_max };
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
        let worker = Worker { search, is_over: &is_over, false_suspects: &false_suspects, fork: None };
        for mut output in run_jobs(&worker, &jobs, &mut may_interleave) {
            false_suspects.extend(output.false_suspects);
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
        false_suspects.sort_unstable();
        false_suspects.dedup();
        branches_are_next = is_guided && !branches_are_next;
    }
    let totals = summary.totals().map(|count| *count);
    Part { totals, activity: summary.activity, witnessed, covered: corpus.covered(), failure, causes }
}

/// Runs jobs in parallel and returns their results in order. Stops at the first failure unless `tries_all_seeds`.
///
/// Interleaved runs share a process, so one can make another fail. The first failure among them therefore clears
/// `may_interleave`, and every job that has not passed runs again.
fn run_jobs(worker: &Worker<'_>, jobs: &[Job], may_interleave: &mut bool) -> Vec<JobOutput> {
    let search = worker.search;
    let Some(last) = (jobs.len() as u64).checked_sub(1) else { return Vec::new() };
    let results: Vec<OnceLock<JobOutput>> = jobs.iter().map(|_| OnceLock::new()).collect();
    // The time budget does not end the repetition of a failed job, because the search would then pass unchecked.
    let has_failed: Vec<AtomicBool> = jobs.iter().map(|_| AtomicBool::new(false)).collect();
    let repeater = Worker { is_over: &|| search.is_cancelled(), ..*worker };
    let run = |index: usize, is_interleaved: bool| {
        let worker = if has_failed[index].load(Ordering::Relaxed) { &repeater } else { worker };
        if results[index].get().is_some() || (worker.is_over)() {
            return SeedResult::Holds;
        }
        let (seed, output) = (jobs[index].seed(), worker.run_job(&jobs[index]));
        let stops = output.failure.is_some() && (is_interleaved || !search.tries_all_seeds);
        if stops && is_interleaved {
            has_failed[index].store(true, Ordering::Relaxed);
        } else {
            output.outcome.into_iter().for_each(|outcome| (search.progress)(Progress::Tried { seed, outcome }));
            _ = results[index].set(output);
        }
        if stops { SeedResult::Fails(String::new()) } else { SeedResult::Holds }
    };
    let threads = search.threads.min(jobs.len() as u32);
    let first_failing = |is_interleaved: bool, drive: &(dyn Fn(&Step<'_>) + Sync)| {
        let run = |index: u64| run(index as usize, is_interleaved);
        explore_by(0..=last, threads, &run, &|_| {}, &AtomicBool::new(false), drive).failing.map(|(index, _)| index)
    };
    if let Some(interleave) = search.subject.interleave.as_ref().filter(|_| *may_interleave) {
        let width = jobs.len().div_ceil(threads as usize);
        *may_interleave = first_failing(true, &|step| _ = catch_panic(|| interleave(width, step))).is_none();
    }
    let last = first_failing(false, &|step| while step() {}).unwrap_or(last);
    results.into_iter().take(last as usize + 1).filter_map(OnceLock::into_inner).collect()
}
