//! Chooses the jobs of each round. In a guided search, rounds alternate between new seeds and branches.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::plan::Fault;

use super::Search;
use super::corpus::Corpus;
use super::crash_points::CrashPoints;
use super::jobs::{Job, JobOutput, branch_events_max, has_servers};
use super::subject::{Purpose, guarded};
use crate::Settings;
use crate::director::{Aim, Chosen, Lone, Style};

/// The number of seeds, and of branch points, per round of a search that is guided by abstract states.
const SEEDS_PER_ROUND: u64 = 8;
const POINTS_PER_ROUND: usize = 24;

/// Without abstract states, a search starts with plain seeds, which find shallow bugs soonest. Over `RAMP_SEEDS` seeds it
/// raises the number of branch points, and of runs with episodes, to `JOBS_PER_SEED` each.
const RAMP_SEEDS: usize = 128;
const JOBS_PER_SEED: usize = 3;

/// Late points, log templates and most lone faults get their branches once so many seeds have passed.
/// Until then a large server has more untried crashes than branches.
const EARLY_SEEDS: u64 = 48;

/// The number of seeds per thread in one round of an unguided search.
const SEEDS_PER_THREAD: u64 = 64;

/// What a search has to go by.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Guidance {
    None,
    AbstractStates,
    Coverage,
    /// Coverage and crash points. A seed of servers can take seconds, so the first rounds are short.
    Servers,
}

impl Guidance {
    fn of(search: &Search<'_>) -> Result<Self, String> {
        if !search.is_guided {
            return Ok(Self::None);
        }
        // A parameter that differs between seeds may decide whether there is a nemesis.
        let mut first = search.seeds.clone().take(SEEDS_PER_ROUND as usize).map(|seed| search.settings_of(seed));
        let has_nemesis =
            |settings: &Settings| settings.plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Nemesis(_)));
        let Some(settings) = first.find(has_nemesis) else { return Ok(Self::None) };
        let subject = &search.subject;
        Ok(if subject.has_abstract_states() {
            Self::AbstractStates
        } else if subject.reuses_work() && has_servers(&*subject.start(&settings, Purpose::Search)?) {
            Self::Servers
        } else {
            Self::Coverage
        })
    }
}

/// Returns the runs with lone faults for a round's seeds. They are spread evenly, since neighbours may share their settings.
fn lone_runs(seeds: &BTreeMap<Lone, Vec<u64>>, passed: u64, events_max: u64) -> Vec<Job> {
    let mut jobs = Vec::new();
    for (&lone, seeds) in seeds {
        let (seeds_before, seeds_per_run) = match lone {
            Lone::Outage => (SEEDS_PER_ROUND, 4),
            Lone::Pause | Lone::Damage | Lone::Bridge => (EARLY_SEEDS, 2),
        };
        if passed >= seeds_before {
            let job =
                |&seed| Job::Restyled { seed, style: Style::Lone(lone), variant: hash(&(lone, seed)), events_max };
            jobs.extend(seeds.iter().step_by(seeds_per_run).map(job));
        }
    }
    jobs
}

pub(super) struct Planner {
    guidance: Guidance,
    threads: u32,
    /// Those that are left.
    seeds: RangeInclusive<u64>,
    pub(super) corpus: Corpus,
    crash_points: CrashPoints,
    late_points: CrashPoints,
    /// The late points at functions. A large server has so many that they would crowd out the others.
    functions: CrashPoints,
    /// The late points at hasty sends. Each site needs many tries, since the calls that follow must fit too.
    hasty_sends: CrashPoints,
    /// The seeds of this round, by the lone faults that they allow.
    lone_seeds: BTreeMap<Lone, Vec<u64>>,
    /// While branches are next: the seeds of this round with their cluster sizes, through which those will cycle.
    round: Option<Vec<(u64, u32)>>,
    /// The events of all seeds' own runs.
    seed_events: u64,
    rng: Rng,
    variants: Rng,
}

impl Planner {
    pub(super) fn new(search: &Search<'_>, seeds: RangeInclusive<u64>) -> Self {
        Self {
            // The first seed reports whatever goes wrong here.
            guidance: guarded(|| Guidance::of(search)).unwrap_or(Guidance::None),
            threads: search.threads,
            corpus: Corpus::default(),
            crash_points: CrashPoints::default(),
            late_points: CrashPoints::default(),
            functions: CrashPoints::default(),
            hasty_sends: CrashPoints::default(),
            lone_seeds: BTreeMap::new(),
            round: None,
            seed_events: 0,
            rng: Rng::new(*seeds.start()),
            variants: Rng::new(!*seeds.start()),
            seeds,
        }
    }

    /// Returns the next jobs after so many seeds have passed, or `None` at the end.
    pub(super) fn next_round(&mut self, passed: u64) -> Option<Vec<Job>> {
        if let Some(round) = self.round.take() {
            return Some(self.branches(&round, passed));
        }
        let count = match self.guidance {
            _ if self.seeds.is_empty() => return None,
            Guidance::None => SEEDS_PER_THREAD * u64::from(self.threads),
            Guidance::AbstractStates => SEEDS_PER_ROUND,
            Guidance::Coverage => 4 * SEEDS_PER_ROUND,
            Guidance::Servers => (passed / 2).clamp(SEEDS_PER_ROUND, 4 * SEEDS_PER_ROUND),
        };
        self.round = (self.guidance != Guidance::None).then(Vec::new);
        Some(self.seeds.by_ref().take(count as usize).map(Job::Seed).collect())
    }

    fn branches(&mut self, round: &[(u64, u32)], passed: u64) -> Vec<Job> {
        let events = self.seed_events / passed.max(1);
        let events_max = branch_events_max(events);
        let ramped = |most: usize| most * (passed as usize - round.len()).min(RAMP_SEEDS) / RAMP_SEEDS;
        let late = if passed >= EARLY_SEEDS { round.len() } else { 0 };
        let [points, episodes] = match self.guidance {
            Guidance::AbstractStates => [POINTS_PER_ROUND, 2 * round.len()],
            // Each seed of servers has its own settings and mix of calls, which a branch only repeats.
            Guidance::Servers => [late, ramped(round.len() / 2)],
            Guidance::Coverage | Guidance::None => [ramped(JOBS_PER_SEED * round.len()); 2],
        };
        // A few seeds cannot tell which sites are rare.
        let strikes = if passed >= SEEDS_PER_ROUND { round.len() } else { 0 };

        let mut jobs = Vec::new();
        let shares = [
            (&mut self.crash_points, strikes),
            (&mut self.late_points, late),
            (&mut self.functions, late / 2),
            (&mut self.hasty_sends, late / 2),
        ];
        for (seed, point) in shares.into_iter().flat_map(|(points, count)| points.choose_round(count)) {
            let chosen = Chosen { point, variant: self.variants.next_u64() };
            jobs.push(Job::Strike { seed, chosen, events_max });
        }
        for &(_, peers) in round.iter().cycle().take(points) {
            if let Some((path, point)) = self.corpus.choose(peers, &mut self.rng) {
                jobs.push(Job::Branches { path, point, rng: Rng::new(self.rng.next_u64()), events });
            }
        }
        for &(seed, _) in round.iter().cycle().take(episodes) {
            jobs.push(Job::Restyled { seed, style: Style::Episodes, variant: self.variants.next_u64(), events_max });
        }
        jobs.extend(lone_runs(&std::mem::take(&mut self.lone_seeds), passed, events_max));
        jobs
    }

    /// Takes the coverage and the crash points of a job.
    pub(super) fn learn(&mut self, output: &mut JobOutput) {
        if let Some(round) = &mut self.round {
            self.seed_events += output.totals.events;
            round.extend(output.runs.iter().map(|(path, ..)| (path.seed, path.peers)));
        }
        for (path, hits, window) in output.runs.drain(..) {
            self.corpus.add(&path.into(), &hits, &window, &mut self.rng);
        }
        if let Some((seed, mut surveyed)) = output.crash_points.take() {
            output.lone_faults.iter().for_each(|lone| self.lone_seeds.entry(*lone).or_default().push(seed));
            self.functions.add(seed, surveyed.take_points(|aim| aim == Aim::StallAtFunction));
            self.hasty_sends.add(seed, surveyed.take_points(|aim| aim == Aim::HastySend));
            self.late_points.add(seed, surveyed.take_points(Aim::is_late));
            self.crash_points.add(seed, surveyed);
        }
    }
}

#[test]
fn lone_pauses_and_damage_wait_for_the_early_seeds() {
    let counts = |lone| {
        let seeds = BTreeMap::from([(lone, Vec::from_iter(1..=8))]);
        [SEEDS_PER_ROUND - 1, EARLY_SEEDS - 1, EARLY_SEEDS].map(|passed| lone_runs(&seeds, passed, 0).len())
    };
    assert_eq!([Lone::Outage, Lone::Pause, Lone::Damage].map(counts), [[0, 2, 2], [0, 0, 4], [0, 0, 4]]);
}
