//! The *neighbours* of a run: runs with the same faults and operations, and with another timing from some moment on.
//!
//! Shrinking tries them where a smaller plan passes, an explanation finds the cause with them, and a saved failure
//! records how many of them fail, so that a fix can be [verified](crate::verification).
//!
//! A fault at a fixed time would miss its window under another timing. So a [`Tie`] records the event that an entry of
//! the plan has followed in the original run, and a neighbour applies the entry when that event comes.

use std::ops::RangeInclusive;
use std::time::Duration;

use rumormill_core::facts::Symptom;
use rumormill_core::plan::{Fault, Latency, Plan, Timed};
use rumormill_core::rng::mix;
use rumormill_core::time::nanos;
use rumormill_core::{Outcome, Rng};
use rumormill_sim::director::{Cue, Director, Follower, Heard, Pending, Tie};
use rumormill_sim::engine::{CheckedEngine, Control};
use rumormill_sim::recoveries::is_recovery;
use rumormill_sim::subject::RunError;
use rumormill_sim::subject::variation::{fails_like, finish, retimed};
use rumormill_sim::subject::{Purpose, Subject, guarded};
use rumormill_sim::{Report, Settings};
use serde::{Deserialize, Serialize};

use crate::origin::{Assertion, Origin};

/// The number of failing neighbours after which a failure's rate is known well enough.
const FAILURES_WANTED: u32 = 20;

/// The same for hosts, whose runs are expensive.
const FAILURES_OF_HOSTS: u32 = 6;

/// The same for a hang. Each such run waits for a timeout in real time.
const FAILURES_OF_HANGS: u32 = 2;

/// The number of runs in which a latency must show a quarter of the wanted failures, or else the next one is tried.
const PROBE_RUNS: u32 = 300;

/// The maximum number of runs with the latency that has shown the most failures.
const RUNS_MAX: u32 = 2_000;

/// How far a neighbour strays from its run, besides drawing other latencies.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Distance {
    /// The gaps between the entries of the plan stay as they are.
    Near,
    /// The long gaps vary. A change of the code can shift the program's timers against the entries, so a rate of
    /// failures that depends on their phase would promise too much.
    Shifted,
    /// All gaps vary.
    Far,
    /// All gaps vary, and the entries go by the clock and ignore their ties, since a tie can be a coincidence.
    Untied,
}

/// The distances of the neighbours of a saved failure, in rotation.
const DISTANCES: [Distance; 4] = [Distance::Untied, Distance::Shifted, Distance::Far, Distance::Shifted];

/// Counts the faults that wait for a peer to visit a site or a fault point, and have had that visit.
fn faults_triggered(run: &CheckedEngine) -> usize {
    run.shards[0].applied().filter(|entry| entry.fault.waits_for_a_visit()).count()
}

/// Whether the time of an entry can differ between neighbours that diverge at `start`.
fn is_movable(timed: &Timed, start: Duration) -> bool {
    match timed.fault {
        _ if timed.at < start => false,
        Fault::Wait => true,
        // The simulator must know from the start who joins late.
        Fault::Join { .. } => false,
        _ => !timed.fault.is_scaffolding(),
    }
}

fn is_final_reads(timed: &Timed) -> bool {
    matches!(timed.fault, Fault::FinalReads(_))
}

/// Whether a plan has the client's call with this id.
fn has_call(plan: &Plan, id: u64) -> bool {
    let prefix = format!("#{id} ");
    plan.faults.iter().any(|timed| matches!(&timed.fault, Fault::Request { text, .. } if text.starts_with(&prefix)))
}

/// An entry of a plan whose time [can differ](is_movable) between neighbours.
struct Movable<'a> {
    timed: &'a Timed,
    /// The time of the movable entry before this one or, for the first, the time from which entries can move.
    previous: Duration,
}

/// Starts the neighbours of a run with a concrete plan, which diverge from it at one moment.
pub(crate) struct Neighbours {
    /// The settings of the original run, with the plan in the order of time.
    settings: Settings,
    moment: Duration,
    ties: Vec<Tie>,
}

impl Neighbours {
    pub(crate) fn new(settings: &Settings, moment: Duration, ties: Vec<Tie>) -> Self {
        let mut settings = settings.clone();
        settings.plan.faults.sort_by_key(|timed| timed.at);
        Self { settings, moment, ties }
    }

    /// Returns neighbours whose entries are tied to the events of the original run, which are in `heard`.
    pub(crate) fn tied(settings: &Settings, moment: Duration, heard: &Heard) -> Self {
        let untied = Self::new(settings, moment, Vec::new());
        let mut ties = Vec::new();
        for entry in untied.movable_entries() {
            ties.extend(Tie::of(entry.timed, nanos(entry.previous), heard, settings));
        }
        Self { ties, ..untied }
    }

    /// Returns the neighbours of a plan that lacks some of the entries, with the ties that do not depend on those.
    pub(crate) fn without_some(&self, smaller: &Settings) -> Self {
        let untied = Self::new(smaller, self.moment, Vec::new());
        let old_gaps = self.gaps();
        let mut unchanged_gaps = untied.gaps();
        unchanged_gaps.retain(|gap| old_gaps.contains(gap));

        let mut ties = Vec::new();
        for tie in &self.ties {
            let still_holds = match tie.after {
                Cue::Replied { id, .. } => has_call(&smaller.plan, id),
                // Most ties count their events from the entry before, so that entry must still be there.
                _ => tie.needs_no_count() || unchanged_gaps.iter().any(|gap| *gap.end() == tie.at),
            };
            if still_holds {
                ties.push(tie.clone());
            }
        }
        Self { ties, ..untied }
    }

    /// Starts a neighbour. Neighbours are numbered from 1.
    pub(crate) fn start(
        &self,
        subject: &Subject,
        number: u32,
        distance: Distance,
        purpose: Purpose,
    ) -> Result<Box<CheckedEngine>, RunError> {
        let start = self.start_time();
        let entries = self.movable_entries();
        let mut rng = Rng::new(mix(number.into()));
        let mut pending = Vec::new();
        for entry in &entries {
            pending.push(self.vary(entry, start, distance, &mut rng));
        }

        // The final reads keep their distance from the last entry.
        let last = entries.last().map_or(start, |entry| entry.timed.at);
        let final_reads = self.settings.plan.faults.iter().find(|timed| is_final_reads(timed));
        let pause = final_reads.map_or(0, |reads| nanos(reads.at.saturating_sub(last)));
        if pause > 1 {
            pending.push(Pending { fault: Fault::Wait, gap: pause - 1, tie: None });
        }

        // The plan keeps the entries that cannot move, and the director applies the others.
        let mut settings = self.settings.clone();
        settings.plan.faults.retain(|timed| !is_movable(timed, start));
        settings.plan = retimed(settings.plan, self.moment, number);
        let mut run = subject.start(&settings, purpose)?;
        let slack = nanos(settings.time_limit.saturating_sub(last)).saturating_sub(pause) / 4;
        let cues = self.ties.iter().map(|tie| tie.after.clone()).collect();
        Director::follow(&mut run, Follower::new(pending, nanos(start), slack, cues));
        Ok(run)
    }

    /// Returns the settings that repeat a neighbour that has run.
    pub(crate) fn settings_of(&self, run: &CheckedEngine) -> Settings {
        let mut plan = run.concrete_plan();
        let others = plan.faults.iter().filter(|timed| !is_final_reads(timed));
        let after_others = others.map(|timed| timed.at).max().unwrap_or_default() + Duration::from_nanos(1);
        for timed in &mut plan.faults {
            if is_final_reads(timed) {
                timed.at = timed.at.max(after_others);
            }
        }
        plan.faults.sort_by_key(|timed| timed.at);
        Settings { plan, ..self.settings.clone() }
    }

    /// Draws the gap before an entry in one neighbour, within a quarter of the original gap, and scales its tie to
    /// match.
    fn vary(&self, entry: &Movable<'_>, start: Duration, distance: Distance, rng: &mut Rng) -> Pending {
        let Timed { at, fault } = entry.timed;
        let original_gap = nanos(*at - entry.previous);
        let may_vary = match distance {
            Distance::Near => false,
            // A gap is long if it lasts as long as all gaps before it.
            Distance::Shifted => original_gap >= nanos(entry.previous - start),
            Distance::Far | Distance::Untied => true,
        };
        let mut gap = original_gap;
        if may_vary && !is_recovery(fault) && !fault.is_scaffolding() {
            gap = original_gap - original_gap / 4 + rng.below(original_gap / 2 + 1);
        }
        let mut tie = None;
        if original_gap > 0 && distance != Distance::Untied {
            tie = self.ties.iter().find(|tie| tie.at == *at).map(|tie| tie.scaled(gap, original_gap));
        }
        Pending { fault: fault.clone(), gap, tie }
    }

    /// Returns the time from which entries can move: the moment of divergence, but not before the hosts are ready.
    fn start_time(&self) -> Duration {
        let start = self.moment.max(Duration::from_nanos(1));
        match self.settings.plan.faults.iter().find(|timed| matches!(timed.fault, Fault::AwaitReady { .. })) {
            Some(ready) => start.max(ready.at),
            None => start,
        }
    }

    fn movable_entries(&self) -> Vec<Movable<'_>> {
        let start = self.start_time();
        let mut entries = Vec::new();
        let mut previous = start;
        for timed in &self.settings.plan.faults {
            if is_movable(timed, start) {
                entries.push(Movable { timed, previous });
                previous = timed.at;
            }
        }
        entries
    }

    /// Returns the time span before each movable entry.
    fn gaps(&self) -> Vec<RangeInclusive<Duration>> {
        self.movable_entries().iter().map(|entry| entry.previous..=entry.timed.at).collect()
    }
}

/// What a saved failure records of the neighbours that diverge from it at its very start. A change of the code can
/// alter any timing, so only their rate of failures tells how often the bug shows on other code.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Neighbourhood {
    /// The number of neighbours that count: all that were not a [miss](Ending::Misses).
    pub runs: u32,
    /// The number of those that have failed as the original run does.
    pub failures: u32,
    /// The latency of the neighbours, which is one of the [`latencies`].
    latency: Latency,
    ties: Vec<Tie>,
    /// The number of [triggered faults](faults_triggered) in the original run.
    #[serde(rename = "traps")]
    faults_triggered: usize,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// The assertion that has failed in the original run. It is saved as a part of `origin`.
    #[serde(skip)]
    pub assertion: Assertion,
}

/// How a neighbour has ended.
pub(crate) enum Ending {
    /// The neighbour has passed, although the events that trigger its faults have happened.
    Passes,
    /// The neighbour proves nothing: it has passed without those events, or it has no verdict.
    Misses,
    /// The neighbour has failed in any way. These settings repeat it.
    Fails(Box<Settings>, Box<Report>),
}

/// The result of running one neighbour.
pub(crate) struct Attempt {
    pub ending: Ending,
    /// The cost of the run, in the units of the budget for shrinking. It is at least 1.
    pub cost: u64,
}

impl Neighbourhood {
    /// Runs settings once, to tie their entries to events. Returns the report and a neighbourhood without any runs, or
    /// `None` if the run is cancelled.
    pub(crate) fn record(
        subject: &Subject,
        settings: &Settings,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<(Report, Self)>, RunError> {
        guarded(|| {
            let mut run = subject.start(settings, Purpose::Audit)?;
            Director::listen(&mut run, settings);
            // This number of events is no limit, and does not overflow in `finish`.
            let Some(report) = finish(&mut run, u64::MAX / 20, is_cancelled) else { return Ok(None) };
            let heard = Director::take_heard(&mut run);
            let neighbourhood = Self {
                runs: 0,
                failures: 0,
                latency: settings.plan.network.latency.clone(),
                ties: Neighbours::tied(settings, Duration::ZERO, &heard).ties,
                faults_triggered: faults_triggered(&run),
                origin: None,
                assertion: Assertion::of(subject, &run, &report),
            };
            Ok(Some((report, neighbourhood)))
        })
    }

    /// Measures how often the neighbours of a failing run fail too. `latency` is that of the search that has found it.
    pub(crate) fn measure(
        subject: &Subject,
        settings: &Settings,
        latency: Latency,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Option<Self> {
        let Ok(Some((original, empty))) = Self::record(subject, settings, is_cancelled) else { return None };
        let failures_wanted = match original.symptom() {
            Symptom::Hang => FAILURES_OF_HANGS,
            _ if subject.reuses_work() => FAILURES_OF_HOSTS,
            _ => FAILURES_WANTED,
        };
        let sampler = Sampler { subject, settings, original: &original, failures_wanted, is_cancelled };

        let mut best: Option<Self> = None;
        for latency in latencies(latency, &empty.latency) {
            let mut probe = Self { latency, ..empty.clone() };
            sampler.sample(&mut probe, 1..=PROBE_RUNS);
            let is_good_enough = 4 * probe.failures >= failures_wanted;
            if best.as_ref().is_none_or(|best| probe.failures > best.failures) {
                best = Some(probe);
            }
            if is_good_enough {
                break;
            }
        }
        let mut best = best?;
        sampler.sample(&mut best, PROBE_RUNS + 1..=RUNS_MAX);
        Some(best)
    }

    /// Returns the neighbours of the run that has these settings.
    pub(crate) fn neighbours(&self, settings: &Settings) -> Neighbours {
        let mut settings = settings.clone();
        settings.plan.network.latency = self.latency.clone();
        Neighbours::new(&settings, Duration::ZERO, self.ties.clone())
    }

    /// Runs a neighbour. `original` is the report of the run whose neighbour it is.
    pub(crate) fn run(
        &self,
        subject: &Subject,
        neighbours: &Neighbours,
        number: u32,
        original: &Report,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Attempt {
        let distance = DISTANCES[number as usize % DISTANCES.len()];
        let attempt = guarded(|| {
            let mut run = neighbours.start(subject, number, distance, Purpose::Audit)?;
            let ending = match finish(&mut run, original.events, is_cancelled) {
                Some(report) => self.judge(neighbours, &run, report),
                None => Ending::Misses,
            };
            Ok(Attempt { ending, cost: (subject.cost)(&run.report()).max(1) })
        });
        match attempt {
            Ok(attempt) => attempt,
            Err(_) => Attempt { ending: Ending::Misses, cost: (subject.cost)(original).max(1) },
        }
    }

    /// Judges a neighbour that has run to its end.
    fn judge(&self, neighbours: &Neighbours, run: &CheckedEngine, report: Report) -> Ending {
        if report.refusal().is_some() {
            return Ending::Misses;
        }
        if report.outcome != Outcome::Completed {
            return Ending::Fails(Box::new(neighbours.settings_of(run)), Box::new(report));
        }
        if Director::misses_cues(run) || 2 * faults_triggered(run) < self.faults_triggered {
            return Ending::Misses;
        }
        Ending::Passes
    }
}

/// Returns the latencies that neighbours may have, widest first. The widest is the least sensitive to a change of the
/// code. But shrinking may have made the run's latency constant, and moved the faults so close that they fit only that.
fn latencies(of_search: Latency, of_run: &Latency) -> Vec<Latency> {
    match *of_run {
        Latency::Constant(constant) if of_search != *of_run => {
            vec![of_search, latency_around(constant, constant / 2), latency_around(constant, constant / 10)]
        }
        _ => vec![of_search],
    }
}

fn latency_around(middle: Duration, spread: Duration) -> Latency {
    Latency::Uniform { min: middle - spread, max: middle + spread }
}

/// Counts the failures among the neighbours of one failing run.
struct Sampler<'a> {
    subject: &'a Subject,
    settings: &'a Settings,
    original: &'a Report,
    failures_wanted: u32,
    is_cancelled: &'a dyn Fn() -> bool,
}

impl Sampler<'_> {
    /// Runs the neighbours with these numbers, and counts them in `neighbourhood`. Stops early with enough failures, or
    /// at a tenth of the budget for shrinking.
    fn sample(&self, neighbourhood: &mut Neighbourhood, numbers: RangeInclusive<u32>) {
        let neighbours = neighbourhood.neighbours(self.settings);
        let budget = self.subject.shrink_budget / 10;
        let mut spent = 0;
        for number in numbers {
            if spent >= budget || neighbourhood.failures >= self.failures_wanted || (self.is_cancelled)() {
                break;
            }
            let attempt = neighbourhood.run(self.subject, &neighbours, number, self.original, self.is_cancelled);
            spent += attempt.cost;
            match attempt.ending {
                Ending::Misses => {}
                Ending::Passes => neighbourhood.runs += 1,
                Ending::Fails(_, report) => {
                    neighbourhood.runs += 1;
                    neighbourhood.failures += u32::from(fails_like(&report, self.original));
                }
            }
        }
    }
}
