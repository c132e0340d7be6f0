//! The jobs of a search: a seed's own run, its audit, a row of the table, and [branches](super::branches).

use std::ops::Range;
use std::sync::Arc;

use rumormill_core::{Instant, Outcome};

use super::corpus::{Path, Reached};
use super::liveness::without_faults;
use super::part::Failed;
use super::subject::{Purpose, advance, guarded};
use super::table::Observation;
use super::{Search, Subject};
use crate::determinism::RERUN_EVERY;
use crate::director::{Director, Family, Survey, Turn};
use crate::engine::{CheckedEngine, Control, totals_of};
use crate::evidence::{StuckRuns, Summary, Witnessed};
use crate::{Report, Settings};

/// An audit of hosts repeats their start too, and so costs several seeds. After the first two, one seed in so many gets one.
const COLD_AUDIT_EVERY: u64 = 64;

/// Whether a seed runs a second time, given how many precede it.
const fn is_audited(earlier: u64, reuses_work: bool) -> bool {
    earlier.is_multiple_of(if reuses_work && earlier > RERUN_EVERY { COLD_AUDIT_EVERY } else { RERUN_EVERY })
}

/// Returns the number of events after which a branch is abandoned, given those of an average seed. Duplicates can start
/// a message storm that would use up the whole search, and that is too long to shrink.
pub(crate) fn branch_events_max(seed_events: u64) -> u64 {
    (100 * seed_events).max(100_000)
}

#[derive(Clone)]
pub(crate) enum Job {
    Seed(u64),
    /// Runs a seed again, with the sampled properties.
    Audit(u64),
    /// Runs a path up to the moment of these turns, and continues with each. Without turns it runs the whole path.
    Branches {
        path: Arc<Path>,
        turns: Vec<Turn>,
        events_max: u64,
    },
    /// Runs a row of the table.
    Row {
        seed: u64,
        index: usize,
    },
}

impl Job {
    /// Returns the job that runs a path again, as a branch.
    pub(super) fn repeating(mut path: Path, events_max: u64) -> Self {
        let turns = Vec::from_iter(path.turns.pop());
        Self::Branches { path: path.into(), turns, events_max }
    }

    pub(crate) fn seed(&self) -> u64 {
        match self {
            Self::Seed(seed) | Self::Audit(seed) | Self::Row { seed, .. } => *seed,
            Self::Branches { path, .. } => path.seed,
        }
    }
}

#[derive(Default)]
pub(crate) struct JobOutput {
    pub(crate) totals: Summary,
    pub(crate) witnessed: Witnessed,
    pub(crate) runs: Vec<Reached>,
    /// The families of faults that the nemesis of a seed allows, with their weights.
    pub(crate) leads: Vec<(Family, u32)>,
    pub(crate) has_servers: bool,
    pub(crate) failure: Option<Failed>,
    /// The path of the seed or the branch that has failed.
    pub(crate) failed_path: Option<Path>,
    /// The outcome to report as the seed's.
    pub(crate) outcome: Option<Outcome>,
    /// The digest of a seed's own run, if that passed.
    digest: Option<[u64; 2]>,
    /// Whether the time budget has ended a run whose history was already wrong.
    has_cut_suspect: bool,
    pub(crate) row: Option<Observation>,
}

impl JobOutput {
    pub(super) fn failing(failure: Failed) -> Self {
        Self { failure: Some(failure), ..Self::default() }
    }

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

/// What the jobs of one round share.
pub(crate) struct Worker<'a> {
    pub(crate) search: &'a Search<'a>,
    pub(crate) is_over: &'a (dyn Fn() -> bool + Sync),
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
            // Its lack of answers makes the search inconclusive, also if it has come from a branch.
            let seeds = u64::from(matches!(job, Job::Seed(_)));
            return JobOutput { totals: Summary { seeds, ..control.totals }, ..control };
        }
        if let Some(Failed::Stuck { text, run, .. }) = &first.failure
            && self.may_pass_over(job)
        {
            return JobOutput::stuck(job, text, run);
        }
        let Search { seeds, subject, .. } = self.search;
        if first.digest.is_none() || !is_audited(seed - seeds.start(), subject.reuses_work()) {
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
        let output = self.run_here(job);
        if !output.has_cut_suspect || self.search.is_cancelled() {
            return output;
        }
        Worker { is_over: &|| self.search.is_cancelled(), ..*self }.run_despite_budget(job)
    }

    /// Notes what an interrupted run had found.
    pub(super) fn cut_short(&self, run: &CheckedEngine, output: &mut JobOutput) {
        let monitor = run.shards[0].monitor.as_ref();
        output.has_cut_suspect = monitor.is_some_and(|monitor| monitor.violated_at().is_some() || monitor.is_suspect());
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
            Job::Branches { path, turns, events_max } => self.branch(path, turns, *events_max, &mut output),
        });
        if let Err(text) = result {
            output.outcome = Some(Outcome::Failed);
            output.failure = Some(Failed::Invalid { seed: job.seed(), text });
        }
        output
    }

    fn run_seed(&self, seed: u64, output: &mut JobOutput) -> Result<(), String> {
        let settings = self.search.settings_of(seed);
        let path = Path { seed, turns: Vec::new() };
        let Some(mut run) = self.run_counted(&settings, output)? else {
            output.failed_path = output.failure.is_some().then_some(path);
            return Ok(());
        };
        output.runs.push(reached_by(&mut run, path));
        output.has_servers = Director::of(&run).is_some_and(Director::has_servers);
        output.leads = Director::of(&run).map(Director::leads).unwrap_or_default();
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
        output.runs.push(reached_by(&mut run, Path { seed: settings.seed, turns: Vec::new() }));
        let failed = output.failure.is_some().then_some(&**fault);
        (self.search.progress)(super::Progress::Tabled { rows: rows.len(), failed });
        Ok(())
    }

    /// Starts a run that lists its visits of sites, if the search has a use for them.
    pub(super) fn start(&self, settings: &Settings) -> Result<Box<CheckedEngine>, String> {
        let mut run = self.search.subject.start(settings, Purpose::Search)?;
        // The changes of fields only guide. No report shows them.
        if let Some(coverage) = run.shards[0].coverage.as_mut().filter(|_| !self.search.is_guided) {
            coverage.fields = None;
        }
        Ok(self.surveying(run))
    }

    /// Runs share their cached activations only while they watch the same sites, so all of a search's do this.
    fn surveying(&self, mut run: Box<CheckedEngine>) -> Box<CheckedEngine> {
        if self.search.is_guided && Director::of(&run).is_some_and(Director::has_servers) {
            Director::instruct(&mut run, |director| director.survey = Some(Survey::default()));
        }
        run
    }

    /// Runs settings to their end. If the run passes, counts it as a seed, and returns it.
    fn run_counted(&self, settings: &Settings, output: &mut JobOutput) -> Result<Option<Box<CheckedEngine>>, String> {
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
        Ok(Some(run))
    }

    fn audit(&self, seed: u64, output: &mut JobOutput) -> Result<(), String> {
        let mut run = self.surveying(self.search.subject.start_cold(&self.search.settings_of(seed), Purpose::Audit)?);
        let Some(()) = advance(&mut run, Instant::MAX, &mut |_| {}, self.is_over) else { return Ok(()) };
        output.record_end(&self.search.subject, &run);
        Ok(())
    }
}

pub(crate) fn take_turn(run: &mut CheckedEngine, turn: &Turn) {
    Director::instruct(run, |director| director.expect(turn));
}

pub(super) fn fault_window(run: &CheckedEngine) -> Range<u64> {
    Director::of(run).and_then(Director::fault_window).unwrap_or_default()
}

/// Takes what a run has reached since the last call.
pub(super) fn reached_by(run: &mut CheckedEngine, path: Path) -> Reached {
    let visits = Director::instruct(run, |director| director.survey.as_mut().map(Survey::take));
    let taken = run.shards[0].coverage.as_deref_mut().map(|coverage| {
        let fresh = coverage.fork();
        std::mem::replace(coverage, fresh)
    });
    let (hits, timeouts, work) = taken.map(|it| (it.hits, it.timeouts, it.work)).unwrap_or_default();
    Reached {
        path,
        peers: run.settings.peers,
        hits,
        visits: visits.flatten().unwrap_or_default(),
        timeouts,
        window: fault_window(run),
        work,
    }
}

#[test]
fn hosts_get_fewer_audits_after_the_first_two() {
    let audited = |reuses_work| Vec::from_iter((0..=128).filter(|earlier| is_audited(*earlier, reuses_work)));
    assert_eq!(audited(true), [0, 16, 64, 128]);
    assert_eq!(audited(false), [0, 16, 32, 48, 64, 80, 96, 112, 128]);
}
