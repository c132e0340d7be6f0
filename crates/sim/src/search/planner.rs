//! The search, whole: one loop for protocols, hosts and containers.
//!
//! 1. **Pick a moment.** The [corpus](super::corpus) knows what runs have reached: states, changes of fields, orders of
//!    messages, lines of logs, and the sites and the code of servers. For each value it keeps a few moments, and it
//!    prefers the rare values that have seldom been tried. A run can also begin at time zero, or be the next seed's own.
//! 2. **Go there.** A moment is a seed and the turns that lead to it. [A branch](super::branches) replays them, or copies
//!    a sibling's state. Hosts come from their cache of activations and snapshots.
//! 3. **Take a turn.** The director draws a few series of `choices`, the first of which happens at the moment itself. A
//!    choice is a trigger, a fault, its targets and a duration, and each of these is drawn by one file.
//! 4. **Go on for a while.** The faults end before the plan's do. The branches of a young search are mostly long, and those
//!    of an old one short. The clients call for as long after the faults as the plan has them do. A branch without final
//!    reads ends as soon as it could pass.
//! 5. **Keep what is new.** What the branch has reached goes into the corpus. With a [folder](super::kept), the next search
//!    repeats the run that has failed, and the rarest ones, among its own.
//!
//! Two [ledgers](super::ledger) share the work: one among the [origins](Origin) of runs, and one among the families of
//! their first faults. A share grows with the new values that it has lately found for its work. Work is counted in
//! activations and system calls, so a restart of a large server is dear, and a partition is not.
//!
//! The jobs of a round are planned from the rounds before it, and merged in order. So the result depends neither on the
//! machine nor on the threads. The search ends when a seed is due, and none is left.
//!
//! To change a weight or to add a move, show a gain on `benches/mutants`.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::Arc;

use rumormill_core::Rng;
use rumormill_core::plan::Fault;

use super::Search;
use super::corpus::{Corpus, Moment, Path, Reached};
use super::jobs::{Job, JobOutput, branch_events_max};
use super::ledger::Ledger;
use super::quota::Quota;
use super::subject::guarded;
use crate::Settings;
use crate::director::{Family, Style, Turn};

/// The number of jobs in a round of a guided search. It grows with the search, so that it learns early.
const JOBS_PER_ROUND: RangeInclusive<u64> = 8..=64;

/// The first runs of programs stop at every function. So the first round is split after this many, which show what is common.
const FIRST_JOBS_WITH_CODE: u64 = 2;

/// The number of seeds per thread in one round of an unguided search. It grows too, so that code soon becomes common.
const SEEDS_PER_THREAD: RangeInclusive<u64> = 2..=64;

/// Branches from the start of a run take one of so many latest seeds.
const RECENT_SEEDS: usize = 32;

/// The branches from one moment, if they can share the work up to it.
const SIBLINGS: u64 = 2;

/// After so many seeds, half of the branches from a state are [short](Style::Short). By then few shallow bugs are left.
const SHORT_SEEDS: u64 = 128;

/// Branches get as much work as the seeds once so many seeds have passed, twice as much after twice as many, and so on up
/// to their full share. So a short search stays short.
const RAMP_SEEDS: u64 = 8;

/// Where a run begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    /// It is the next seed's own run.
    Seed,
    /// At the start of a seed's run.
    Start,
    /// Where a peer has reached a rare state, or logged a rare line.
    State,
    /// Where a server has come to a rare site.
    Site,
}

/// The full shares of work, as multiples of that of the seeds. The seeds of servers have choices themselves.
const SHARES_OF_PROTOCOLS: [(Origin, f64); 2] = [(Origin::Start, 2.5), (Origin::State, 3.5)];
const SHARES_OF_SERVERS: [(Origin, f64); 2] = [(Origin::Site, 1.5), (Origin::State, 0.5)];

pub(super) struct Planner {
    is_guided: bool,
    threads: u32,
    siblings: u64,
    /// Those that are left, until the quota grants more.
    seeds: RangeInclusive<u64>,
    quota: Quota,
    /// The latest that have passed, with their cluster sizes.
    recent: VecDeque<(u64, u32)>,
    pub(super) corpus: Corpus,
    /// The runs from a [folder](super::kept) that have yet to be repeated. This round has the first `repeating` of them.
    pub(super) kept: VecDeque<Path>,
    repeating: usize,
    origins: Ledger<Origin>,
    /// By the family of a branch's first fault.
    leads: Ledger<Family>,
    jobs: u64,
    has_servers: bool,
    /// The events of all seeds' own runs.
    seed_events: u64,
    rng: Rng,
}

fn is_guided(search: &Search<'_>) -> bool {
    // A parameter that differs between seeds may decide whether there is a nemesis.
    let mut first = search.seeds.clone().take(*JOBS_PER_ROUND.start() as usize).map(|seed| search.settings_of(seed));
    let has_nemesis = |settings: Settings| settings.plan.faults.iter().any(|it| matches!(it.fault, Fault::Nemesis(_)));
    search.is_guided && first.any(has_nemesis)
}

impl Planner {
    pub(super) fn new(search: &Search<'_>, seeds: RangeInclusive<u64>) -> Self {
        let mut origins = Ledger::new();
        origins.offer(Origin::Seed, 1.0);
        let (quota, seeds) = Quota::new(search, seeds);
        Self {
            // The first seed reports whatever goes wrong here.
            is_guided: guarded(|| Ok(is_guided(search))).unwrap_or(false),
            threads: search.threads,
            siblings: if search.subject.has_snapshots() { SIBLINGS } else { 1 },
            recent: VecDeque::new(),
            corpus: Corpus::new(search.subject.code_item()),
            kept: VecDeque::new(),
            repeating: 0,
            origins,
            leads: Ledger::new(),
            jobs: 0,
            has_servers: false,
            seed_events: 0,
            rng: Rng::new(*seeds.start()),
            seeds,
            quota,
        }
    }

    /// Returns the next jobs after so many seeds have passed, or `None` at the end.
    pub(super) fn next_round(&mut self, passed: u64) -> Option<Vec<Job>> {
        let mut jobs = Vec::new();
        if self.seeds.is_empty()
            && let Some(more) = self.quota.grant(passed)
        {
            self.seeds = more;
        }
        if !self.is_guided {
            let count = passed.clamp(*SEEDS_PER_THREAD.start(), *SEEDS_PER_THREAD.end()) * u64::from(self.threads);
            jobs.extend(self.seeds.by_ref().take(count as usize).map(Job::Seed));
            return Some(jobs).filter(|jobs| !jobs.is_empty());
        }
        self.offer_branches(passed);
        self.origins.begin_round();
        self.leads.begin_round();
        let events_max = branch_events_max(self.seed_events / passed.max(1));
        let siblings = self.siblings;
        let runs = |origin| if matches!(origin, Origin::Seed | Origin::Start) { 1 } else { siblings };
        for _ in 0..self.jobs_of_round() {
            match self.origins.next(runs)? {
                Origin::Seed if self.seeds.is_empty() => {
                    // Paying for a seed that never runs would earn the branches another share, round after round.
                    self.origins.cancel(Origin::Seed);
                    break;
                }
                Origin::Seed => jobs.extend(self.seeds.next().map(Job::Seed)),
                origin => jobs.extend(self.branches(origin, runs(origin), passed, events_max)),
            }
        }
        self.jobs += jobs.len() as u64;
        // The kept runs take turns with the others, so that a short search still tries its own seeds.
        self.kept.drain(..self.repeating);
        self.repeating = jobs.len().min(self.kept.len());
        jobs.extend(self.kept.range(..self.repeating).map(|path| Job::repeating(path.clone(), events_max)));
        Some(jobs).filter(|jobs| !jobs.is_empty())
    }

    fn jobs_of_round(&self) -> u64 {
        match self.jobs {
            0 if self.corpus.has_code_item() => FIRST_JOBS_WITH_CODE,
            FIRST_JOBS_WITH_CODE if self.corpus.has_code_item() => JOBS_PER_ROUND.start() - FIRST_JOBS_WITH_CODE,
            jobs => (jobs / 4).clamp(*JOBS_PER_ROUND.start(), *JOBS_PER_ROUND.end()),
        }
    }

    fn branches(&mut self, origin: Origin, count: u64, passed: u64, events_max: u64) -> Option<Job> {
        let (seed, peers) = *self.recent.get(self.rng.below(self.recent.len().max(1) as u64) as usize)?;
        let moment = match origin {
            Origin::Seed | Origin::Start => None,
            Origin::State => self.corpus.choose_state(peers, &mut self.rng),
            Origin::Site => self.corpus.choose_site(&mut self.rng),
        };
        let (path, place) = match moment {
            Some(Moment { path, time, peer, visit, .. }) => {
                (path, Turn { time, peer: Some(peer), visit, ..Turn::default() })
            }
            None => (Arc::new(Path { seed, turns: Vec::new() }), Turn::default()),
        };
        let is_short = origin == Origin::State && self.rng.below(passed + SHORT_SEEDS) < passed;
        // More short branches share the way to their moment.
        let count = if is_short && count > 1 && !self.has_servers { 2 * count } else { count };
        let turn = |_| Turn {
            style: if is_short { Style::Short } else { Style::Long },
            seed: self.rng.next_u64(),
            lead: self.leads.next(|_| 1),
            timeout: self.corpus.choose_timeout(&mut self.rng),
            ..place.clone()
        };
        Some(Job::Branches { path, turns: (0..count).map(turn).collect(), events_max })
    }

    /// Takes what a row of the table has reached. It has no nemesis, and so no moment for a branch.
    pub(super) fn learn_row(&mut self, output: &mut JobOutput) {
        output.runs.drain(..).for_each(|run| _ = self.corpus.add(Reached { window: 0..0, ..run }, &mut self.rng));
    }

    /// Takes what the runs of a job have reached.
    pub(super) fn learn(&mut self, output: &mut JobOutput) {
        for run in output.runs.drain(..) {
            let (origin, lead) = match run.path.turns.last() {
                None => (Origin::Seed, None),
                Some(Turn { peer: None, lead, .. }) => (Origin::Start, *lead),
                Some(Turn { visit: None, lead, .. }) => (Origin::State, *lead),
                Some(Turn { lead, .. }) => (Origin::Site, *lead),
            };
            if origin == Origin::Seed {
                self.seed_events += output.totals.events;
                self.recent.push_front((run.path.seed, run.peers));
                self.recent.truncate(RECENT_SEEDS);
            }
            let work = run.work;
            self.quota.count_run(work);
            let novelty = self.corpus.add(run, &mut self.rng);
            self.origins.record(origin, work, novelty);
            lead.into_iter().for_each(|lead| self.leads.record(lead, work, novelty));
        }
        self.has_servers |= output.has_servers;
        for (lead, _) in &output.leads {
            let weights = output.leads.iter().filter(|(family, _)| family == lead);
            self.leads.offer(*lead, weights.map(|(_, weight)| f64::from(*weight)).sum());
        }
    }

    /// Gives branches the share that is due after so many seeds have passed.
    fn offer_branches(&mut self, passed: u64) {
        let shares = if self.has_servers { SHARES_OF_SERVERS } else { SHARES_OF_PROTOCOLS };
        let full: f64 = shares.iter().map(|(_, share)| share).sum();
        let ramp = (passed as f64 / RAMP_SEEDS as f64 / full).min(1.0);
        for (origin, share) in shares.into_iter().filter(|_| passed >= RAMP_SEEDS) {
            let is_possible = match origin {
                Origin::Seed | Origin::Start => true,
                Origin::State => self.corpus.has_states(),
                Origin::Site => self.corpus.has_sites(),
            };
            if is_possible {
                self.origins.offer(origin, ramp * share);
            }
        }
    }
}
