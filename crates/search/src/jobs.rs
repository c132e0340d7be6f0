//! The jobs of a search: a seed's own run, its audit, a row of the table, and [branches](super::branches).
//!
//! An *audit* runs a seed that has passed a second time. It checks that the run is deterministic, and it checks the
//! properties that are too expensive for every run.

use std::ops::Range;
use std::sync::Arc;

use rumormill_core::plan::{Judgement, Round};
use rumormill_core::{Instant, Outcome};
use rumormill_explain::OwnFiles;
use rumormill_sim::determinism::RERUN_EVERY;
use rumormill_sim::director::{Director, Family, Survey, Turn};
use rumormill_sim::engine::{CheckedEngine, Control, TypedControl, totals_of};
use rumormill_sim::evidence::{StuckRuns, Summary, Witnessed};
use rumormill_sim::subject::RunError;
use rumormill_sim::subject::liveness::without_faults;
use rumormill_sim::subject::{Purpose, advance, guarded};
use rumormill_sim::{Report, Settings};

use crate::corpus::{Path, Reached};
use crate::part::{Failed, FailedRun};
use crate::table::Observation;
use crate::{Progress, Search, Subject};

/// The number of seeds per audit of hosts, after the first two audits. Such an audit repeats the start of the hosts
/// too, and so costs several seeds.
const COLD_AUDIT_EVERY: u64 = 64;

/// Whether a seed gets an audit, given the number of seeds before it.
const fn is_audited(earlier: u64, reuses_work: bool) -> bool {
    let period = if reuses_work && earlier > RERUN_EVERY { COLD_AUDIT_EVERY } else { RERUN_EVERY };
    earlier.is_multiple_of(period)
}

/// Returns the number of events after which a branch is abandoned, given those of an average seed. Duplicates can start
/// a message storm that would use up the whole search, and that is too long to shrink.
pub(crate) fn branch_events_max(seed_events: u64) -> u64 {
    (100 * seed_events).max(100_000)
}

/// The unit of work that one thread takes at a time.
#[derive(Clone)]
pub(crate) enum Job {
    /// Runs a seed with its own faults.
    Seed(u64),
    /// Runs a seed again, with the sampled properties.
    Audit(u64),
    /// Runs a path up to the moment of these turns, and continues with each. Without turns it runs the whole path.
    Branches { path: Arc<Path>, turns: Vec<Turn>, events_max: u64 },
    /// Runs a row of the table.
    Row { seed: u64, index: usize },
}

impl Job {
    /// Returns the job that runs a path again, as a branch with the path's last turn.
    pub(super) fn repeating(mut path: Path, events_max: u64) -> Self {
        let turns = path.turns.pop().into_iter().collect();
        Self::Branches { path: Arc::new(path), turns, events_max }
    }

    pub(crate) fn seed(&self) -> u64 {
        match self {
            Self::Seed(seed) | Self::Audit(seed) | Self::Row { seed, .. } => *seed,
            Self::Branches { path, .. } => path.seed,
        }
    }
}

/// What the runs of one job have found.
#[derive(Default)]
pub(crate) struct JobOutput {
    pub(super) totals: Summary,
    pub(super) witnessed: Witnessed,
    /// The coverage of each run.
    pub(super) runs: Vec<Reached>,
    /// The families of faults that the nemesis of a seed allows, with their weights. A family can come several times.
    pub(super) fault_families: Vec<(Family, u32)>,
    pub(super) has_servers: bool,
    /// Whether the job is a seed with a [stress run](rumormill_core::plan::Stress).
    pub(super) is_stress: bool,
    pub(super) failure: Option<Failed>,
    /// For a scenario that has run: its index among the rows, and its judgement unless it has failed.
    pub(super) scenario: Option<(usize, Option<Judgement>)>,
    /// A failure that does not end the search: see [`FailedRun::third_party`].
    pub(super) third_party: Option<FailedRun>,
    /// The path of the seed or the branch that has failed.
    pub(super) failed_path: Option<Path>,
    /// The outcome to report as the seed's.
    pub(super) outcome: Option<Outcome>,
    /// The result of a row of the table.
    pub(super) row: Option<Observation>,
    /// The digest of a seed's own run, if that passed.
    digest: Option<[u64; 2]>,
    /// Whether a run was interrupted when its history already looked wrong.
    was_interrupted_while_failing: bool,
}

impl JobOutput {
    pub(super) fn failing(failure: Failed) -> Self {
        Self { failure: Some(failure), ..Self::default() }
    }

    /// Returns the output of a job that is skipped because its run is stuck. `json` replays that run.
    fn stuck(job: &Job, why: &str, json: &str) -> Self {
        let run = if matches!(job, Job::Seed(_)) { "seed" } else { "a branch of seed" };
        let description = format!("{run} {}: {why}", job.seed());
        let mut output = Self::default();
        output.witnessed.stuck = StuckRuns { count: 1, first: Some((description, json.into())) };
        output
    }

    /// Whether a seed's own run has an outcome or was given up as stuck, as opposed to being interrupted.
    pub(super) fn has_ended(&self) -> bool {
        self.outcome.is_some() || self.witnessed.stuck.count > 0
    }

    /// Records how a seed's own run has ended, and returns its report.
    fn record_end(&mut self, subject: &Subject, run: &CheckedEngine) -> Report {
        let report = run.report();
        self.witnessed.add(run);
        self.outcome = Some(report.outcome);
        if report.outcome == Outcome::Completed {
            self.digest = Some(report.digest.0);
        } else {
            self.failure = Some(Failed::of(subject, run, None));
        }
        report
    }

    /// Records whether a run that was interrupted was about to fail.
    pub(super) fn record_interruption(&mut self, run: &CheckedEngine) {
        let monitor = run.shards[0].monitor.as_ref();
        self.was_interrupted_while_failing =
            monitor.is_some_and(|monitor| monitor.violated_at().is_some() || monitor.is_suspect());
    }
}

/// Runs jobs of a search.
pub(crate) struct Worker<'a> {
    pub(crate) search: &'a Search<'a>,
    /// Interrupts the current run once it returns true.
    pub(crate) is_over: &'a (dyn Fn() -> bool + Sync),
}

impl Worker<'_> {
    /// Runs a job, and the further runs that are needed to trust its result.
    pub(super) fn run_job(&self, job: &Job) -> JobOutput {
        let mut output = self.run_to_verdict(job);
        self.set_third_party_apart(&mut output);
        if let Some(failure) = &output.failure
            && let Some(settings) = failure.unrecovered_settings()
            && let Some(mut control) = self.unrecovered_without_faults(settings)
        {
            // The control run replaces the failure, and makes the search inconclusive. A branch is not counted as a
            // seed.
            control.totals.seeds = u64::from(matches!(job, Job::Seed(_)));
            return control;
        }
        if let Some(Failed::Stuck { text, run, .. }) = &output.failure
            && self.may_skip_stuck(job)
        {
            return JobOutput::stuck(job, text, run);
        }
        let Search { seeds, subject, .. } = self.search;
        if output.digest.is_some() && is_audited(job.seed() - seeds.start(), subject.reuses_work()) {
            return self.audit(job.seed(), output);
        }
        output
    }

    /// Takes a failure out of a job's output if a pulled image's own files are to blame. A team cannot fix that, and
    /// it would hide the team's own bugs.
    fn set_third_party_apart(&self, output: &mut JobOutput) {
        let Some(Failed::Run(run)) = &mut output.failure else { return };
        let subject = &self.search.subject;
        let is_third_party = |host| (subject.traits_of)(host).is_third_party;
        let Some(damage) = OwnFiles::find(subject, &run.settings, &run.report, &is_third_party, self.is_over) else {
            return;
        };
        run.third_party = Some(run.names.of(damage.host));
        output.third_party = Some((**run).clone());
        output.failure = None;
        output.failed_path = None;
    }

    /// Audits a seed whose `first` run has passed. The seed counts as passed only if it passes again with the same
    /// digest.
    fn audit(&self, seed: u64, mut first: JobOutput) -> JobOutput {
        let mut second = self.run_to_verdict(&Job::Audit(seed));
        second.witnessed.merge(std::mem::take(&mut first.witnessed));
        if second.digest == first.digest {
            return JobOutput { witnessed: second.witnessed, ..first };
        }
        let has_ended = second.outcome.is_some();
        second.totals.events = if has_ended { first.totals.events } else { 0 };
        if second.digest.is_some() {
            let search = self.search;
            let described = guarded(|| Ok(search.subject.describe_nondeterminism(&search.settings_of(seed))));
            let text = described.unwrap_or_else(|error| error.to_string());
            second.outcome = Some(Outcome::Failed);
            second.failure = Some(Failed::Nondeterminism { seed, text });
        }
        second
    }

    /// Runs a job. If the time budget ends it just as a violation appears, runs it again without the budget.
    fn run_to_verdict(&self, job: &Job) -> JobOutput {
        let output = self.run_here(job);
        if !output.was_interrupted_while_failing || self.search.is_cancelled() {
            return output;
        }
        Worker { search: self.search, is_over: &|| self.search.is_cancelled() }.run_to_verdict(job)
    }

    /// Runs settings without their faults, as a control, and returns that run if its final reads get no answer either.
    /// The faults are then not to blame, and the clients may never have reached the service.
    fn unrecovered_without_faults(&self, settings: &Settings) -> Option<JobOutput> {
        let mut output = JobOutput::default();
        let has_passed = matches!(guarded(|| self.run_as_seed(&without_faults(settings), &mut output)), Ok(Some(_)));
        if has_passed && output.totals.activity.runs.unrecovered > 0 { Some(output) } else { None }
    }

    /// Whether the search goes on after a job that is stuck. If a seed is stuck even without faults, most others will
    /// be too, and each would take the whole timeout.
    fn may_skip_stuck(&self, job: &Job) -> bool {
        let &Job::Seed(seed) = job else { return true };
        let settings = self.search.settings_of(seed);
        let fault_free = without_faults(&settings);
        if fault_free == settings {
            return false;
        }
        let mut output = JobOutput::default();
        let has_run = guarded(|| self.run_as_seed(&fault_free, &mut output)).is_ok();
        has_run && !matches!(output.failure, Some(Failed::Stuck { .. }))
    }

    /// Runs a job once. Invalid settings and panics become its failure.
    pub(crate) fn run_here(&self, job: &Job) -> JobOutput {
        let mut output = JobOutput::default();
        let result = guarded(|| match job {
            Job::Seed(seed) => self.run_seed(*seed, &mut output),
            Job::Row { index, .. } => self.run_row(*index, &mut output),
            Job::Audit(seed) => self.run_audit(*seed, &mut output),
            Job::Branches { path, turns, events_max } => self.run_branches(path, turns, *events_max, &mut output),
        });
        if let Err(error) = result {
            output.outcome = Some(Outcome::Failed);
            output.failure = Some(Failed::Invalid { seed: job.seed(), text: error.to_string() });
        }
        output
    }

    fn run_seed(&self, seed: u64, output: &mut JobOutput) -> Result<(), RunError> {
        let settings = self.search.settings_of(seed);
        let Some(mut run) = self.run_as_seed(&settings, output)? else {
            if output.failure.is_some() {
                output.failed_path = Some(Path::of_seed(seed));
            }
            return Ok(());
        };
        output.runs.push(take_coverage(&mut run, Path::of_seed(seed)));
        if let Some(director) = Director::of(&run) {
            output.has_servers = director.has_servers();
            output.is_stress = settings.plan.situation(seed).is_stress;
            output.fault_families = director.leads();
        }
        Ok(())
    }

    fn run_row(&self, index: usize, output: &mut JobOutput) -> Result<(), RunError> {
        let rows = &self.search.table_plan.rows;
        let (fault, settings) = &rows[index];
        let mut run = self.search.subject.start(settings, Purpose::Search)?;
        run.shards[0].activity = Some(Box::default());
        if !self.advance_to(&mut run, Instant::MAX) {
            output.record_interruption(&run);
            return Ok(());
        }
        if fault.round == Round::Requests {
            self.record_scenario(index, &run, output);
            return Ok(());
        }
        output.witnessed.add(&*run);
        output.row = Observation::of(&self.search.table_plan, index, &run);
        let mut failed = None;
        if run.scheduler.ended == Some(Outcome::Completed) {
            output.totals = Summary { seeds: 0, ..totals_of(&*run) };
        } else {
            output.failure = Some(Failed::of(&self.search.subject, &run, None));
            failed = Some(fault.text.as_str());
        }
        output.runs.push(take_coverage(&mut run, Path::of_seed(settings.seed)));
        (self.search.progress)(Progress::Tabled { rows: rows.len(), failed });
        Ok(())
    }

    /// Records the end of a scenario. It is no evidence for other properties, and its coverage guides nothing.
    fn record_scenario(&self, index: usize, run: &CheckedEngine, output: &mut JobOutput) {
        let subject = &self.search.subject;
        let mut judgement = None;
        if run.scheduler.ended == Some(Outcome::Completed) {
            judgement = (1..=run.settings.peers).find_map(|peer| (subject.judgement)(run.state(peer)?.as_any()));
        } else {
            output.failure = Some(Failed::of(subject, run, None));
        }
        output.scenario = Some((index, judgement));
        (self.search.progress)(Progress::Tabled { rows: self.search.table_plan.rows.len(), failed: None });
    }

    fn run_audit(&self, seed: u64, output: &mut JobOutput) -> Result<(), RunError> {
        let mut run = self.search.subject.start_cold(&self.search.settings_of(seed), Purpose::Audit)?;
        self.record_visits(&mut run);
        if self.advance_to(&mut run, Instant::MAX) {
            output.record_end(&self.search.subject, &run);
        }
        Ok(())
    }

    /// Runs settings to their end. If the run passes, counts it as a seed, and returns it.
    fn run_as_seed(&self, settings: &Settings, output: &mut JobOutput) -> Result<Option<Box<CheckedEngine>>, RunError> {
        let mut run = self.start(settings)?;
        run.shards[0].activity = Some(Box::default());
        if !self.advance_to(&mut run, Instant::MAX) {
            output.record_interruption(&run);
            return Ok(None);
        }
        let report = output.record_end(&self.search.subject, &run);
        if output.failure.is_some() {
            output.totals.events = report.events;
            return Ok(None);
        }
        output.totals = totals_of(&*run);
        Ok(Some(run))
    }

    /// Starts a run that records the coverage that this search uses.
    pub(super) fn start(&self, settings: &Settings) -> Result<Box<CheckedEngine>, RunError> {
        let mut run = self.search.subject.start(settings, Purpose::Search)?;
        // The changes of fields only serve for guidance. No report shows them.
        if !self.search.is_guided
            && let Some(coverage) = &mut run.shards[0].coverage
        {
            coverage.fields = None;
        }
        self.record_visits(&mut run);
        Ok(run)
    }

    /// Makes a run of a guided search list the sites that its servers visit. Audits do so too, because runs share their
    /// cached activations only while they watch the same sites.
    fn record_visits(&self, run: &mut CheckedEngine) {
        if self.search.is_guided && Director::of(run).is_some_and(Director::has_servers) {
            Director::instruct(run, |director| director.survey = Some(Survey::default()));
        }
    }

    /// Advances a run to `until`, or to its end if that comes first. Returns false if it was interrupted.
    pub(super) fn advance_to(&self, run: &mut CheckedEngine, until: Instant) -> bool {
        advance(run, until, &mut |_| {}, self.is_over).is_some()
    }
}

/// Gives a run the new random choices of a turn, now or at the turn's visit of a site.
pub(crate) fn take_turn(run: &mut CheckedEngine, turn: &Turn) {
    Director::instruct(run, |director| director.expect(turn));
}

/// Returns the time during which a run has random faults, in nanoseconds.
pub(super) fn fault_window(run: &CheckedEngine) -> Range<u64> {
    Director::of(run).and_then(Director::fault_window).unwrap_or_default()
}

/// Takes what a run has reached since the last call. `path` is how to repeat the run.
pub(super) fn take_coverage(run: &mut CheckedEngine, path: Path) -> Reached {
    let mut reached = Reached::nothing(path, run.settings.peers);
    Director::instruct(run, |director| {
        if let Some(survey) = &mut director.survey {
            reached.visits = survey.take();
        }
    });
    if let Some(coverage) = run.shards[0].coverage.as_deref_mut() {
        let fresh = coverage.fork();
        let recorded = std::mem::replace(coverage, fresh);
        reached.hits = recorded.hits;
        reached.timeouts = recorded.timeouts;
        reached.work = recorded.work;
    }
    reached.fault_window = fault_window(run);
    reached
}

#[test]
fn hosts_get_fewer_audits_after_the_first_two() {
    let audited = |reuses_work| Vec::from_iter((0..=128).filter(|earlier| is_audited(*earlier, reuses_work)));
    assert_eq!(audited(true), [0, 16, 64, 128]);
    assert_eq!(audited(false), [0, 16, 32, 48, 64, 80, 96, 112, 128]);
}
