//! Decides which runs the search makes next. The same loop serves protocols, hosts and containers.
//!
//! Besides the run of each seed, the search makes *branches*. A branch repeats an earlier run up to some moment, and
//! has other faults from there on. The [`Turn`] of a branch says when it diverges and seeds its new random choices.
//!
//! 1. **Pick a moment.** The [corpus](super::corpus) knows what runs have reached: states, changes of fields, orders of
//!    messages, lines of logs, and the sites and the code of servers. For each value it keeps a few moments, and it
//!    prefers the rare values that have seldom been tried. A branch can also begin at time zero.
//! 2. **Go there.** A moment is a seed and the turns that lead to it. [A branch](super::branches) replays them, or
//!    copies the state of another branch from the same moment. Hosts come from their cache of activations and
//!    snapshots.
//! 3. **Draw new faults.** The director draws a few sequences of faults, each fault with a trigger, targets and a
//!    duration. The first fault happens at the moment itself.
//! 4. **Go on for a while.** The branch's faults end before the plan's do. The branches of a young search are mostly
//!    long, and those of an old one short. The clients call for as long after the faults as the plan has them do. A
//!    branch without final reads ends as soon as it could pass.
//! 5. **Keep what is new.** What the branch has reached goes into the corpus. If the corpus is [saved](super::kept),
//!    the next search repeats the run that has failed, and the rarest ones, among its own.
//!
//! Two [ledgers](super::ledger) share the work: one among the [kinds](RunKind) of runs, and one among the families of
//! their first faults. A share grows with the new values that it has lately found for its work. Work is counted in
//! activations and system calls, so a restart of a large server is expensive, and a partition is not.
//!
//! The jobs of a round are planned from the rounds before it, and merged in order. So the result depends neither on the
//! machine nor on the threads. The search ends when a seed is due, and none is left.
//!
//! Some seeds of hosts are [stress runs](rumormill_core::plan::Stress), which have no faults and no branches.
//!
//! To change a weight or to add a kind of run, show a gain on `benches/mutants` or `benches/server-bugs`.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;

use rumormill_core::Rng;
use rumormill_core::plan::Fault;
use rumormill_sim::director::{Family, Style, Turn};
use rumormill_sim::subject::guarded;

use crate::Search;
use crate::corpus::{Corpus, Moment, Path, Reached};
use crate::jobs::{Job, JobOutput, branch_events_max};
use crate::ledger::Ledger;
use crate::quota::Quota;

/// The number of jobs in a round of a guided search. Rounds start small, so that the search learns early.
const JOBS_PER_ROUND: RangeInclusive<u64> = 8..=64;

/// The number of jobs in the first round of a search with code coverage. A program's first runs stop at every function,
/// which is slow, and this many are enough to show which functions are common.
const FIRST_JOBS_WITH_CODE: u64 = 2;

/// The number of seeds per thread in a round of an unguided search. Rounds start small, so that common code is soon
/// ignored.
const SEEDS_PER_THREAD: RangeInclusive<u64> = 2..=64;

/// The number of latest seeds from which a branch takes its cluster size and, if it begins at time zero, its settings.
const RECENT_SEEDS: usize = 32;

/// The number of branches from one moment, if they can share the work up to it.
const BRANCHES_PER_MOMENT: u64 = 2;

/// The number of seeds after which half of the branches from a state are [short](Style::Short). By then few shallow
/// bugs are left.
const SHORT_SEEDS: u64 = 128;

/// The number of seeds after which branches get as much work as the seeds. They get twice as much after twice as many,
/// and so on up to their full share, so a short search stays short.
const RAMP_SEEDS: u64 = 8;

/// The full shares of work of the branches of a protocol, as multiples of the work of the seeds.
const SHARES_OF_PROTOCOLS: [(RunKind, f64); 2] = [(RunKind::FromStart, 2.5), (RunKind::FromState, 3.5)];

/// The same for servers. They need no branches from the start, because their seeds already draw faults as branches do.
const SHARES_OF_SERVERS: [(RunKind, f64); 2] = [(RunKind::FromSite, 1.5), (RunKind::FromState, 0.5)];

/// The kinds of runs, by where they begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RunKind {
    /// The next seed's own run.
    Seed,
    /// A branch from the start of a seed's run.
    FromStart,
    /// A branch from where a peer has reached a rare state, or logged a rare line.
    FromState,
    /// A branch from where a server has visited a rare site.
    FromSite,
}

impl RunKind {
    fn of(path: &Path) -> Self {
        match path.turns.last() {
            None => Self::Seed,
            Some(Turn { peer: None, .. }) => Self::FromStart,
            Some(Turn { visit: None, .. }) => Self::FromState,
            Some(_) => Self::FromSite,
        }
    }

    fn runs_per_job(self, branches_per_moment: u64) -> u64 {
        match self {
            Self::Seed | Self::FromStart => 1,
            Self::FromState | Self::FromSite => branches_per_moment,
        }
    }
}

/// A seed whose run has passed.
#[derive(Clone, Copy)]
struct PassedSeed {
    seed: u64,
    peers: u32,
}

/// Plans each round of a search from the results of the earlier ones.
pub(super) struct Planner {
    is_guided: bool,
    has_servers: bool,
    threads: u32,
    branches_per_moment: u64,
    /// The seeds that the quota has granted, and that have not been planned yet.
    seeds: RangeInclusive<u64>,
    quota: Quota,
    /// The latest seeds that have passed, newest first.
    recent_seeds: VecDeque<PassedSeed>,
    pub(super) corpus: Corpus,
    /// The runs of a [saved corpus](super::kept) that have yet to be repeated.
    pub(super) saved_runs: VecDeque<Path>,
    /// How many of the first `saved_runs` the current round repeats.
    saved_runs_in_round: usize,
    /// Shares the work among the kinds of runs.
    kinds: Ledger<RunKind>,
    /// Shares the work of branches among the families of their first faults.
    first_faults: Ledger<Family>,
    /// The number of jobs so far, without those that repeat saved runs.
    jobs_planned: u64,
    /// The number of events in the own runs of all seeds that have passed.
    seed_events: u64,
    rng: Rng,
}

impl Planner {
    pub(super) fn new(search: &Search<'_>, seeds: RangeInclusive<u64>) -> Self {
        let mut kinds = Ledger::new();
        kinds.set_weight(RunKind::Seed, 1.0);
        let (quota, seeds) = Quota::new(search, seeds);
        Self {
            // If the settings panic, the run of the first seed reports that.
            is_guided: search.is_guided && guarded(|| Ok(has_nemesis(search))).unwrap_or(false),
            has_servers: false,
            threads: search.threads,
            branches_per_moment: if search.subject.has_snapshots() { BRANCHES_PER_MOMENT } else { 1 },
            rng: Rng::new(*seeds.start()),
            seeds,
            quota,
            recent_seeds: VecDeque::new(),
            corpus: Corpus::new(search.subject.code_item()),
            saved_runs: VecDeque::new(),
            saved_runs_in_round: 0,
            kinds,
            first_faults: Ledger::new(),
            jobs_planned: 0,
            seed_events: 0,
        }
    }

    /// Returns the jobs of the next round, or no jobs if the search is at its end.
    pub(super) fn next_round(&mut self, seeds_passed: u64) -> Vec<Job> {
        if self.seeds.is_empty()
            && let Some(more) = self.quota.grant(seeds_passed)
        {
            self.seeds = more;
        }
        if self.is_guided { self.guided_round(seeds_passed) } else { self.unguided_round(seeds_passed) }
    }

    fn unguided_round(&mut self, seeds_passed: u64) -> Vec<Job> {
        let per_thread = seeds_passed.clamp(*SEEDS_PER_THREAD.start(), *SEEDS_PER_THREAD.end());
        let count = per_thread * u64::from(self.threads);
        self.seeds.by_ref().take(count as usize).map(Job::Seed).collect()
    }

    fn guided_round(&mut self, seeds_passed: u64) -> Vec<Job> {
        self.update_shares(seeds_passed);
        self.kinds.begin_round();
        self.first_faults.begin_round();
        let events_max = branch_events_max(self.seed_events / seeds_passed.max(1));

        let mut jobs = Vec::new();
        for _ in 0..self.round_size() {
            let Some(kind) = self.kinds.next(|kind| kind.runs_per_job(self.branches_per_moment)) else { break };
            if kind != RunKind::Seed {
                jobs.extend(self.plan_branches(kind, seeds_passed, events_max));
            } else if let Some(seed) = self.seeds.next() {
                jobs.push(Job::Seed(seed));
            } else {
                // Paying for a seed that never runs would earn the branches another share, round after round.
                self.kinds.cancel(RunKind::Seed);
                break;
            }
        }
        self.jobs_planned += jobs.len() as u64;

        // Saved runs make up at most half of a round, so that a short search still tries its own seeds.
        self.saved_runs.drain(..self.saved_runs_in_round);
        self.saved_runs_in_round = jobs.len().min(self.saved_runs.len());
        for path in self.saved_runs.range(..self.saved_runs_in_round) {
            jobs.push(Job::repeating(path.clone(), events_max));
        }
        jobs
    }

    /// Returns the number of jobs in the next guided round.
    fn round_size(&self) -> u64 {
        match self.jobs_planned {
            0 if self.corpus.has_code_item() => FIRST_JOBS_WITH_CODE,
            FIRST_JOBS_WITH_CODE if self.corpus.has_code_item() => JOBS_PER_ROUND.start() - FIRST_JOBS_WITH_CODE,
            jobs => (jobs / 4).clamp(*JOBS_PER_ROUND.start(), *JOBS_PER_ROUND.end()),
        }
    }

    /// Gives each kind of branch the share of work that is due after `seeds_passed` seeds.
    fn update_shares(&mut self, seeds_passed: u64) {
        if seeds_passed < RAMP_SEEDS {
            return;
        }
        let shares = if self.has_servers { SHARES_OF_SERVERS } else { SHARES_OF_PROTOCOLS };
        let total: f64 = shares.iter().map(|(_, share)| share).sum();
        let ramp = (seeds_passed as f64 / RAMP_SEEDS as f64 / total).min(1.0);
        for (kind, share) in shares {
            let is_possible = match kind {
                RunKind::Seed | RunKind::FromStart => true,
                RunKind::FromState => self.corpus.has_states(),
                RunKind::FromSite => self.corpus.has_sites(),
            };
            if is_possible {
                self.kinds.set_weight(kind, ramp * share);
            }
        }
    }

    /// Picks a moment, and returns the job that branches from it. Returns `None` if no seed has passed yet.
    fn plan_branches(&mut self, kind: RunKind, seeds_passed: u64, events_max: u64) -> Option<Job> {
        let index = self.rng.below(self.recent_seeds.len().max(1) as u64);
        let PassedSeed { seed, peers } = *self.recent_seeds.get(index as usize)?;
        let moment = match kind {
            RunKind::Seed | RunKind::FromStart => None,
            RunKind::FromState => self.corpus.choose_state(peers, &mut self.rng),
            RunKind::FromSite => self.corpus.choose_site(&mut self.rng),
        };
        let (path, at_moment) = match moment {
            Some(Moment { path, time, peer, visit, .. }) => {
                (path, Turn { time, peer: Some(peer), visit, ..Turn::default() })
            }
            None => (Arc::new(Path::of_seed(seed)), Turn::default()),
        };

        let is_short = kind == RunKind::FromState && self.rng.below(seeds_passed + SHORT_SEEDS) < seeds_passed;
        let mut count = kind.runs_per_job(self.branches_per_moment);
        if is_short && count > 1 && !self.has_servers {
            // A short branch costs little beside the replay up to its moment, so more of them share that replay.
            count *= 2;
        }
        let mut turns = Vec::new();
        for _ in 0..count {
            turns.push(Turn {
                style: if is_short { Style::Short } else { Style::Long },
                seed: self.rng.next_u64(),
                lead: self.first_faults.next(|_| 1),
                timeout: self.corpus.choose_timeout(&mut self.rng),
                ..at_moment.clone()
            });
        }
        Some(Job::Branches { path, turns, events_max })
    }

    /// Moves the coverage of a row of the table into the corpus. A row has no nemesis, so no branch can begin in it.
    pub(super) fn learn_row(&mut self, output: &mut JobOutput) {
        for run in output.runs.drain(..) {
            self.corpus.add(Reached { fault_window: 0..0, ..run }, &mut self.rng);
        }
    }

    /// Moves the coverage of a job's runs into the corpus, and credits the ledgers with what was new.
    pub(super) fn learn(&mut self, output: &mut JobOutput) {
        for run in output.runs.drain(..) {
            let kind = RunKind::of(&run.path);
            if kind == RunKind::Seed {
                self.seed_events += output.totals.events;
                self.recent_seeds.push_front(PassedSeed { seed: run.path.seed, peers: run.peers });
                self.recent_seeds.truncate(RECENT_SEEDS);
            }
            let first_fault = run.path.turns.last().and_then(|turn| turn.lead);
            let work = run.work;
            self.quota.count_run(work);
            let novelty = self.corpus.add(run, &mut self.rng);
            // No branch can begin in a stress run, so its work earns the branches no share.
            if !output.is_stress {
                self.kinds.record(kind, work, novelty);
            }
            if let Some(family) = first_fault {
                self.first_faults.record(family, work, novelty);
            }
        }
        self.has_servers |= output.has_servers;

        let mut weights = BTreeMap::<Family, f64>::new();
        for &(family, weight) in &output.fault_families {
            *weights.entry(family).or_default() += f64::from(weight);
        }
        for (family, weight) in weights {
            self.first_faults.set_weight(family, weight);
        }
    }
}

/// Whether the plan of one of the first seeds has a nemesis. That can depend on a parameter that differs between seeds.
fn has_nemesis(search: &Search<'_>) -> bool {
    for seed in search.seeds.clone().take(*JOBS_PER_ROUND.start() as usize) {
        let plan = search.settings_of(seed).plan;
        if plan.faults.iter().any(|timed| matches!(timed.fault, Fault::Nemesis(_))) {
            return true;
        }
    }
    false
}
