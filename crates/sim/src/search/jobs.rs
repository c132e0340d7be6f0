//! The jobs of a search: a seed's own run, a run with correlated faults, and branches from a point of an earlier run.
//!
//! Except for servers, most branches end before liveness is checked, unless their history is already invalid. A branch
//! clones the state if the protocol is `Clone`, and replays the run otherwise.

use std::ops::Range;
use std::sync::Arc;

use rumormill_core::coverage::Probe;
use rumormill_core::dynamic::Dynamic;
use rumormill_core::facts::Symptom;
use rumormill_core::plan::{Fault, Timed};
use rumormill_core::property::Violation;
use rumormill_core::{Duration, Instant, Outcome, Rng};
use serde::{Deserialize, Serialize};

use super::corpus::{Path, Reseeding};
use super::liveness::without_faults;
use super::part::Failed;
use super::subject::{Purpose, advance, advance_within, guarded, reason};
use super::table::Observation;
use super::{Case, Fork, Search, Subject};
use crate::determinism::RERUN_EVERY;
use crate::director::{Chosen, Director, Lone, Style, Survey, Surveyed};
use crate::draws::log_uniform;
use crate::engine::{CheckedEngine, Control, totals_of};
use crate::evidence::{StuckRuns, Summary, Witnessed};
use crate::shard::coverage::Hit;
use crate::{Report, Settings};

/// The probabilities of the draws in this file.
mod odds {
    /// A branch of a protocol with abstract states has a schism.
    pub const SCHISM: f64 = 0.15;
    /// A branch of servers has one.
    pub const SERVER_SCHISM: f64 = 0.6;
    /// Another branch has episodes.
    pub const EPISODES: f64 = 0.3;
    /// A branch runs to its end, if the budget for that allows.
    pub const HEALING: f64 = 0.25;
}

/// The maximum number of branches in one job.
const BRANCHES_MAX: u64 = 64;

/// Returns the number of events after which a branch is abandoned, given those of an average seed. Duplicates can start
/// a message storm that would use up the whole search, and that is too long to shrink.
pub(crate) fn branch_events_max(seed_events: u64) -> u64 {
    (100 * seed_events).max(100_000)
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Job {
    Seed(u64),
    /// Runs a seed again, with the sampled properties.
    Audit(u64),
    /// Runs the settings of a seed with faults of another style, which are drawn from `variant`.
    Restyled {
        seed: u64,
        style: Style,
        variant: u64,
        events_max: u64,
    },
    /// Runs a seed up to one of its crash points, and strikes there.
    Strike {
        seed: u64,
        chosen: Chosen,
        events_max: u64,
    },
    /// Runs several branches from one point of a run, with a total budget of about `events` events.
    Branches {
        path: Arc<Path>,
        point: Hit,
        rng: Rng,
        events: u64,
    },
    /// Runs a row of the table.
    Row {
        seed: u64,
        index: usize,
    },
}

impl Job {
    pub(crate) fn seed(&self) -> u64 {
        match self {
            Self::Seed(seed) | Self::Audit(seed) | Self::Restyled { seed, .. } | Self::Strike { seed, .. } => *seed,
            Self::Row { seed, .. } => *seed,
            Self::Branches { path, .. } => path.seed,
        }
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct JobOutput {
    pub(crate) totals: Summary,
    pub(crate) witnessed: Witnessed,
    /// Each run's path, coverage and fault window.
    pub(crate) runs: Vec<(Path, Vec<Hit>, Range<u64>)>,
    /// The crash points of the run, with its seed.
    pub(crate) crash_points: Option<(u64, Surveyed)>,
    /// Those that a seed could have had instead of its own faults.
    pub(crate) lone_faults: Vec<Lone>,
    pub(crate) failure: Option<Failed>,
    /// The outcome to report as the seed's.
    pub(crate) outcome: Option<Outcome>,
    /// See [`Worker::false_suspects`].
    #[serde(deserialize_with = "crate::evidence::summary::names")]
    pub(crate) false_suspects: Vec<&'static str>,
    /// The digest of a seed's own run, if that passed.
    digest: Option<[u64; 2]>,
    /// The events that branches have spent on running to their end.
    healing_events: u64,
    /// Whether the time budget has ended a run whose history was already wrong.
    has_cut_suspect: bool,
    /// Whether the process of a branch has died.
    pub(crate) is_incomplete: bool,
    pub(crate) row: Option<Observation>,
}

impl JobOutput {
    fn stuck(job: &Job, why: &str, json: &str) -> Self {
        let run = if let Job::Seed(_) = job { "seed" } else { "a branch of seed" };
        let mut output = Self::default();
        output.witnessed.stuck =
            StuckRuns { count: 1, first: Some((format!("{run} {}: {why}", job.seed()), json.into())) };
        output
    }

    /// Records how a seed's own run has ended.
    fn record_end(&mut self, subject: &Subject, run: &CheckedEngine) -> Report {
        let report = run.report();
        let has_passed = report.outcome == Outcome::Completed;
        self.witnessed.add(run);
        self.outcome = Some(report.outcome);
        self.digest = has_passed.then_some(report.digest.0);
        self.failure = (!has_passed).then(|| Failed::of(subject, run, None));
        report
    }
}

/// A run that has passed, and its fault window.
type PassedRun = (Box<CheckedEngine>, Range<u64>);

/// What the jobs of one round share.
pub(crate) struct Worker<'a> {
    pub(crate) search: &'a Search<'a>,
    pub(crate) is_over: &'a (dyn Fn() -> bool + Sync),
    /// The properties that were violated at a cut and held at the end, so that their state at a cut means nothing.
    pub(crate) false_suspects: &'a [&'static str],
    /// Set in the process of an isolated job, where each branch runs in a fork.
    pub(crate) fork: Option<Fork>,
}

impl Worker<'_> {
    /// Runs a job. Some seeds that pass run again, and count as passed only if they pass again with the same digest.
    pub(crate) fn run_job(&self, job: &Job) -> JobOutput {
        let run = |job: &Job| self.run_despite_budget(job);
        let seed = job.seed();
        let mut first = run(job);
        if let Some(control) =
            first.failure.as_ref().and_then(Failed::unrecovered).and_then(|settings| self.control(settings))
        {
            return if let Job::Seed(_) = job { control } else { JobOutput::default() };
        }
        if let Some(Failed::Stuck { text, run, .. }) = &first.failure
            && self.may_pass_over(job)
        {
            return JobOutput::stuck(job, text, run);
        }
        if first.digest.is_none() || !(seed - self.search.seeds.start()).is_multiple_of(RERUN_EVERY) {
            return first;
        }
        let mut again = run(&Job::Audit(seed));
        again.witnessed.merge(std::mem::take(&mut first.witnessed));
        if again.digest == first.digest {
            return JobOutput { witnessed: again.witnessed, ..first };
        }
        again.totals.events = if again.outcome.is_some() { first.totals.events } else { 0 };
        if again.digest.is_some() {
            let text = guarded(|| Ok(self.search.subject.describe_nondeterminism(&self.search.settings_of(seed))));
            let failure = Failed::Nondeterminism { seed, text: text.unwrap_or_else(|why| why) };
            again.outcome = Some(Outcome::Failed);
            again.failure = Some(failure);
        }
        again
    }

    /// Runs a job. If the time budget ends it just as a violation appears, it gets the time that it needs.
    fn run_despite_budget(&self, job: &Job) -> JobOutput {
        let output = self.run_isolated(job).unwrap_or_else(|| self.run_here(job));
        if !output.has_cut_suspect || self.search.is_cancelled() {
            return output;
        }
        Worker { is_over: &|| self.search.is_cancelled(), ..*self }.run_despite_budget(job)
    }

    /// Notes what an interrupted run had found.
    fn cut_short(&self, run: &CheckedEngine, output: &mut JobOutput) {
        let has_violation = run.shards[0].monitor.as_ref().is_some_and(|monitor| monitor.violated_at().is_some());
        output.has_cut_suspect = has_violation || self.suspect(run, output).is_some();
    }

    /// Runs settings without their faults, and returns that run if its final reads get no answer either. The faults are
    /// then not to blame, and the clients may never have reached the service.
    fn control(&self, settings: &Settings) -> Option<JobOutput> {
        let mut output = JobOutput::default();
        guarded(|| self.run_counted(&without_faults(settings), &mut output)).ok()??;
        (output.totals.activity.runs.unrecovered > 0).then_some(output)
    }

    /// Whether the search goes on after a job that is stuck. If its seed is so even without faults, most others will
    /// be too, and each would take the whole timeout.
    fn may_pass_over(&self, job: &Job) -> bool {
        let &Job::Seed(seed) = job else { return true };
        let settings = self.search.settings_of(seed);
        let calm = without_faults(&settings);
        let mut output = JobOutput::default();
        calm != settings
            && guarded(|| self.run_counted(&calm, &mut output)).is_ok()
            && !matches!(output.failure, Some(Failed::Stuck { .. }))
    }

    pub(crate) fn run_here(&self, job: &Job) -> JobOutput {
        let mut output = JobOutput::default();
        let result = guarded(|| match job {
            &Job::Seed(seed) => self.run_seed(seed, &mut output),
            &Job::Row { index, .. } => self.run_row(index, &mut output),
            &Job::Audit(seed) => self.audit(seed, &mut output),
            &Job::Restyled { seed, style, variant, events_max } => {
                self.run_restyled(seed, style, variant, events_max, &mut output)
            }
            Job::Strike { seed, chosen, events_max } => self.strike(*seed, chosen, *events_max, &mut output),
            Job::Branches { path, point, rng, events } => self.branch(path, point, rng.clone(), *events, &mut output),
        });
        if let Err(text) = result {
            output.outcome = Some(Outcome::Failed);
            output.failure = Some(Failed::Invalid { seed: job.seed(), text });
        }
        output
    }

    fn run_seed(&self, seed: u64, output: &mut JobOutput) -> Result<(), String> {
        let settings = self.search.settings_of(seed);
        let Some((mut run, window)) = self.run_counted(&settings, output)? else { return Ok(()) };
        output.runs.push((Path { seed, peers: settings.peers, reseedings: Vec::new() }, take_hits(&mut run), window));
        output.crash_points = take_crash_points(&mut run);
        output.lone_faults = Director::of(&run).map(Director::lone_faults).unwrap_or_default();
        Ok(())
    }

    fn run_row(&self, index: usize, output: &mut JobOutput) -> Result<(), String> {
        let rows = &self.search.opening.rows;
        let (_, fault, settings) = &rows[index];
        let mut run = self.search.subject.start(settings, Purpose::Search)?;
        run.shards[0].activity = Some(Box::default());
        if advance(&mut run, Instant::MAX, &mut |_| {}, self.is_over).is_none() {
            self.cut_short(&run, output);
            return Ok(());
        }
        output.witnessed.add(&*run);
        output.row = Observation::of(index, &run);
        match run.scheduler.ended {
            Some(Outcome::Completed) => output.totals = Summary { seeds: 0, ..totals_of(&*run) },
            _ => output.failure = Some(Failed::of(&self.search.subject, &run, None)),
        }
        let failed = output.failure.is_some().then_some(&**fault);
        (self.search.progress)(super::Progress::Tabled { rows: rows.len(), failed });
        Ok(())
    }

    /// Starts a run that lists its crash points, if the search has a use for them.
    fn start(&self, settings: &Settings) -> Result<Box<CheckedEngine>, String> {
        self.search.subject.start(settings, Purpose::Search).map(|run| self.surveying(run))
    }

    /// Runs share their cached activations only while they watch the same sites, so all of a search's do this.
    fn surveying(&self, mut run: Box<CheckedEngine>) -> Box<CheckedEngine> {
        if self.search.is_guided && has_servers(&run) {
            Director::instruct(&mut run, |director| director.survey = Some(Survey::default()));
        }
        run
    }

    fn strike(&self, seed: u64, chosen: &Chosen, events_max: u64, output: &mut JobOutput) -> Result<(), String> {
        let mut run = self.start(&self.search.settings_of(seed))?;
        run.shards[0].event_limit = events_max;
        Director::instruct(&mut run, |director| director.strike_at(chosen));
        let reached = self.advance_branch(&mut run, Instant::MAX, output);
        output.totals.events = run.events();
        let Some(()) = reached else { return Ok(()) };
        output.witnessed.add(&*run);
        let first = chosen.point.after.as_deref().unwrap_or(chosen);
        match run.scheduler.ended {
            Some(Outcome::Completed) => output.totals.branches = 1,
            _ => {
                output.failure =
                    Some(Failed::of(&self.search.subject, &run, Some(Duration::from_nanos(first.point.time))))
            }
        }
        // A branch has at most two strikes.
        output.crash_points = take_crash_points(&mut run).filter(|_| chosen.point.after.is_none());
        Ok(())
    }

    /// Runs settings to their end. If the run passes, counts it as a seed, and returns it with its fault window.
    fn run_counted(&self, settings: &Settings, output: &mut JobOutput) -> Result<Option<PassedRun>, String> {
        let mut run = self.start(settings)?;
        run.shards[0].activity = Some(Box::default());
        if advance(&mut run, Instant::MAX, &mut |_| {}, self.is_over).is_none() {
            self.cut_short(&run, output);
            return Ok(None);
        }
        output.totals.events = output.record_end(&self.search.subject, &run).events;
        if output.failure.is_some() {
            return Ok(None);
        }
        output.totals = totals_of(&*run);
        // The window is known only once the hosts are ready.
        let window = fault_window(&run);
        Ok(Some((run, window)))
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

    fn audit(&self, seed: u64, output: &mut JobOutput) -> Result<(), String> {
        let mut run = self.surveying(self.search.subject.start_cold(&self.search.settings_of(seed), Purpose::Audit)?);
        let Some(()) = advance(&mut run, Instant::MAX, &mut |_| {}, self.is_over) else { return Ok(()) };
        output.record_end(&self.search.subject, &run);
        Ok(())
    }

    /// Runs a branch that departs from a seed's run at time zero, and has faults of this style.
    fn run_restyled(
        &self,
        seed: u64,
        style: Style,
        variant: u64,
        events_max: u64,
        output: &mut JobOutput,
    ) -> Result<(), String> {
        let settings = self.search.settings_of(seed);
        let mut run = self.start(&settings)?;
        let window = fault_window(&run);
        let reseeding = Reseeding { time: 0, seed: variant, focus: None, style };
        let Some(()) = advance(&mut run, Instant::ZERO, &mut |_| {}, self.is_over) else { return Ok(()) };
        reseed(&mut run, &reseeding);
        // Invariants seldom fail long after the faults, so most of these runs leave out the settling period.
        let is_cut_short = self.may_cut_short(&run) && !variant.is_multiple_of(4) && !window.is_empty();
        let end =
            Instant::from_nanos(if is_cut_short { window.end + (window.end - window.start) / 10 } else { u64::MAX });
        run.shards[0].event_limit = events_max;
        let mut reached = self.advance_branch(&mut run, end, output);
        let suspect = reached.and_then(|()| self.suspect(&run, output));
        if suspect.is_some() {
            reached = self.advance_branch(&mut run, Instant::MAX, output);
        }
        output.totals.events = run.events();
        let Some(()) = reached else { return Ok(()) };
        output.witnessed.add(&*run);
        if run.scheduler.ended.is_none_or(|outcome| outcome == Outcome::Completed) {
            output.totals.branches = 1;
            output.false_suspects.extend(suspect);
            let path = Path { seed, peers: settings.peers, reseedings: vec![reseeding] };
            // Ghosts and schedulers reach so many odd abstract states that these would crowd out the protocol's own
            // rare ones. Such a run still counts for the assertions, but offers no branch points.
            let mut hits = take_hits(&mut run);
            let has_states = self.search.subject.has_abstract_states();
            let is_assertion = |hit: &Hit| {
                hit.item
                    .checked_sub(1)
                    .is_some_and(|item| !matches!(self.search.subject.coverage[item].probe, Probe::States(_)))
            };
            hits.retain(|hit| !has_states || is_assertion(hit));
            output.runs.push((path, hits, if has_states { 0..0 } else { fault_window(&run) }));
        } else {
            output.failure = Some(Failed::of(&self.search.subject, &run, Some(Duration::ZERO)));
        }
        Ok(())
    }

    /// Whether a part of a run checks enough. What servers have lost shows only in the final reads.
    fn may_cut_short(&self, run: &CheckedEngine) -> bool {
        self.search.subject.has_invariants() && !has_servers(run)
    }

    /// Returns a property that is a reason not to cut this run short. A history, for example, is checked only at the
    /// end, but one that is not linearizable now stays so.
    fn suspect(&self, run: &CheckedEngine, output: &JobOutput) -> Option<&'static str> {
        let monitor = run.shards[0].monitor.as_ref().filter(|_| run.scheduler.ended.is_none())?;
        monitor.suspect(&[self.false_suspects, &output.false_suspects].concat())
    }

    /// Replays a path up to a branch point, and continues from there several times with different faults.
    fn branch(
        &self,
        path: &Path,
        point: &Hit,
        mut rng: Rng,
        budget: u64,
        output: &mut JobOutput,
    ) -> Result<(), String> {
        let settings = self.search.settings_of(path.seed);
        let replay = |totals: &mut Summary| -> Result<_, String> {
            let mut run = self.start(&settings)?;
            let go_to =
                |run: &mut CheckedEngine, time| advance(run, Instant::from_nanos(time), &mut |_| {}, self.is_over);
            for reseeding in &path.reseedings {
                let Some(()) = go_to(&mut run, reseeding.time) else { return Ok(None) };
                reseed(&mut run, reseeding);
            }
            let reached = go_to(&mut run, point.time);
            take_hits(&mut run);
            totals.events += run.events();
            Ok(reached.map(|()| run))
        };
        let Some(mut trunk) = replay(&mut output.totals)? else { return Ok(()) };
        let events_max = trunk.events() + branch_events_max(budget);
        let budget = (budget / 2).max(3 * trunk.events());
        let mut goes_on = true;
        while goes_on && output.totals.events < budget && output.totals.branches < BRANCHES_MAX {
            let Some(fork_process) = self.fork else {
                let snapshot = self.search.subject.clone.and_then(|clone| fork(&trunk, clone));
                let run = snapshot.map_or_else(|| replay(&mut output.totals), |run| Ok(Some(run)))?;
                goes_on = run
                    .and_then(|mut branch| self.diverge(&mut branch, path, point, events_max, &mut rng, output))
                    .is_some();
                continue;
            };
            let earlier_runs = std::mem::take(&mut output.runs);
            let result = fork_process(&mut || {
                let goes_on = self.diverge(&mut trunk, path, point, events_max, &mut rng, output).is_some();
                postcard::to_stdvec(&(goes_on, &rng, &*output)).unwrap_or_default()
            });
            match result.and_then(|result| postcard::from_bytes(&result).ok()) {
                Some(result) => (goes_on, rng, *output) = result,
                None => (goes_on, output.is_incomplete) = (false, true),
            }
            output.runs.splice(0..0, earlier_runs);
        }
        Ok(())
    }

    /// Continues a run from a branch point with other faults. Returns `None` if the job should end.
    fn diverge(
        &self,
        run: &mut CheckedEngine,
        path: &Path,
        point: &Hit,
        events_max: u64,
        rng: &mut Rng,
        output: &mut JobOutput,
    ) -> Option<()> {
        run.shards[0].event_limit = events_max;
        let window = fault_window(run);
        let trunk_events = run.events();
        let duration = window.end - window.start;
        let has_states = self.search.subject.has_abstract_states();
        let reseeding = Reseeding {
            time: point.time,
            seed: rng.next_u64(),
            focus: Some(point.peer),
            style: match has_states {
                true if rng.chance(odds::SCHISM) => Style::Schism,
                // Crash points take care of the disks, but nothing else cuts a link at one step of a server.
                false if has_servers(run) && rng.chance(odds::SERVER_SCHISM) => Style::Schism,
                false if rng.chance(odds::EPISODES) => Style::Episodes,
                _ => Style::Independent,
            },
        };
        reseed(run, &reseeding);
        // Abstract states reward each step towards a bug. Other coverage is coarser, so a branch must go further.
        let (shortest, longest) = match reseeding.style {
            Style::Independent if has_states => (duration / 200, duration / 6),
            Style::Independent => (duration / 200, duration / 2),
            Style::Schism => (duration / 8, duration / 4),
            Style::Episodes | Style::Lone(_) => (duration / 6, duration),
        };
        let horizon = point.time + log_uniform(rng, shortest, longest);
        self.advance_branch(run, Instant::from_nanos(horizon), output)?;
        let hits = take_hits(run);
        let faulty_events = run.events();
        // Checking liveness means running the branch to its end, which is expensive. If there are also invariants to
        // check, spend at most a quarter of the events on it.
        let is_due =
            !self.may_cut_short(run) || 4 * output.healing_events <= output.totals.events && rng.chance(odds::HEALING);
        let suspect = (!is_due).then(|| self.suspect(run, output)).flatten();
        if is_due || suspect.is_some() {
            run.shards[0].coverage = None;
            Director::instruct(run, |director| director.heal_by(horizon + 1));
            self.advance_branch(run, Instant::MAX, output)?;
            output.healing_events += run.events() - faulty_events;
        }
        output.totals.events += run.events().saturating_sub(trunk_events);
        output.witnessed.add(&*run);
        if run.scheduler.ended.is_some_and(|outcome| outcome != Outcome::Completed) {
            let first_reseeding = path.reseedings.first().unwrap_or(&reseeding);
            output.failure =
                Some(Failed::of(&self.search.subject, run, Some(Duration::from_nanos(first_reseeding.time))));
            return None;
        }
        output.totals.branches += 1;
        output.false_suspects.extend(suspect);
        let reseedings = path.reseedings.iter().copied().chain([reseeding]).collect();
        output.runs.push((Path { reseedings, ..*path }, hits, window));
        Some(())
    }
}

pub(crate) fn reseed(run: &mut CheckedEngine, reseeding: &Reseeding) {
    Director::instruct(run, |director| {
        director.reseed(reseeding.seed, reseeding.time + 1, reseeding.focus);
        director.start_style(reseeding.time + 1, reseeding.style);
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
    shard.monitor = monitor;
    shard.catches_panics = true;
    Some(Box::new(CheckedEngine { settings: run.settings.clone(), shards: vec![shard], scheduler: run.scheduler }))
}

pub(crate) fn has_servers(run: &CheckedEngine) -> bool {
    Director::of(run).is_some_and(|director| director.has_servers())
}

fn fault_window(run: &CheckedEngine) -> Range<u64> {
    Director::of(run).and_then(|director| director.fault_window()).unwrap_or_default()
}

fn take_crash_points(run: &mut CheckedEngine) -> Option<(u64, Surveyed)> {
    Some((run.settings.seed, Director::instruct(run, |director| director.survey.take())??.finish()))
}

/// Returns what a run has covered since the last call.
fn take_hits(run: &mut CheckedEngine) -> Vec<Hit> {
    let Some(coverage) = run.shards[0].coverage.as_deref_mut() else { return Vec::new() };
    let fresh = coverage.fork();
    std::mem::replace(coverage, fresh).hits
}
