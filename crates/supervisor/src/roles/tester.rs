//! A host that runs a team's own tests: once before the faults, as load during them, and afterwards until they pass.
//!
//! Tests leave data behind, above all when they fail halfway. A [trial](crate::deployment::trial) finds out how often
//! they can run on one database, so that they never trip over what an earlier run has left.

use rumormill_core::assertions::{ANY_CHECK, Standing};
use rumormill_core::escape::without_colours;
use rumormill_core::facts::health::{HEALTH, Health, TESTS};
use rumormill_core::trace::READY;
use rumormill_core::{Duration, Instant};
use rumormill_kernel::linux::JOB_STREAMS;

use super::{Cx, Next, Role};
use crate::deployment::declared::Test;
use crate::deployment::trial::{Repeats, Suite};
use crate::machine::job::{Job, JobEnd, Purpose};
use crate::peer::tail::Tail;
use crate::{Supervised, lock};

const POLL: Duration = Duration::from_millis(250);

/// The least pause between two runs. It grows with the time so far, since each run costs the start of a test runner.
const PAUSE_MIN: Duration = Duration::from_secs(2);
const RUNS_PER_DOUBLING: u32 = 4;

/// Tests hang if they take this much longer than three times their usual time.
const EXTRA_TIME: Duration = Duration::from_secs(60);
const FIRST_TIMEOUT: Duration = Duration::from_secs(600);

/// A trial interrupts the tests at this many evenly spaced moments.
const CUTS: u32 = 16;

/// How often in a row tests that can repeat must pass after the faults. With a pool that has repaired only some of its
/// connections, one pass can be luck.
const PASSES: u32 = 3;

/// How often tests that passed in the trial may fail after another start of the services.
const EARLY_FAILURES_MAX: u32 = 5;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Before,
    Load,
    After,
    Over,
    /// In a trial: the second run, those that are cut short, and the one that follows them.
    Again,
    Cut(u32),
    AfterCuts,
}

#[derive(Default)]
pub(crate) struct Tester {
    stage: Stage,
    /// When the stage has begun, and how many of its runs have failed.
    since: Instant,
    failures: u32,
    /// How many of its latest runs have passed in a row.
    passes: u32,
    /// When the next run starts, or the running one is killed.
    due: Instant,
    running_since: Option<Instant>,
    output: Tail,
    /// How a run has failed, with its output.
    complaint: String,
    suite: Suite,
    is_recovering: bool,
}

impl Supervised {
    /// Returns the job that runs the team's tests on this host.
    #[must_use]
    pub fn tests(&self, cx: &Cx<'_>) -> Job {
        let command = match &cx.config.deployment.declared(self.number).test {
            Test::Command(words) => self.resolve(cx.config, words),
            Test::Own(_) => self.spec(cx.config).command.clone(),
        };
        Job { purpose: Purpose::TeamTests, command }
    }
}

/// Returns the name of the note with the tests' health. That is the host's own if it does nothing else.
fn note_of(host: &Supervised, cx: &Cx<'_>) -> &'static str {
    if cx.config.deployment.declared(host.number).only_runs_tests() { HEALTH } else { TESTS }
}

impl Tester {
    /// Returns what a trial has found out, once it is over.
    pub fn finding(&self) -> Option<Suite> {
        (self.stage == Stage::Over).then_some(self.suite)
    }

    fn enter(&mut self, stage: Stage, now: Instant) {
        self.stage = stage;
        self.since = now;
        self.due = now;
        self.failures = 0;
        self.passes = 0;
    }

    fn timeout(&self) -> Duration {
        let usual = Duration::from_millis(self.suite.milliseconds.into());
        match self.stage {
            Stage::Cut(number) => usual * number / (CUTS + 1),
            _ if self.suite.repeats == Repeats::Never => FIRST_TIMEOUT,
            _ => 3 * usual + EXTRA_TIME,
        }
    }

    fn let_faults_begin(&mut self, host: &Supervised, cx: &mut Cx<'_>) {
        cx.publish(READY, 1, format_args!("{} is ready", host.name(cx.config)));
        self.enter(Stage::Load, cx.monotonic());
    }

    fn may_start(&self, host: &Supervised, cx: &Cx<'_>) -> bool {
        let is_due = match (self.stage, &host.calm) {
            (Stage::Before, _) => cx.config.are_all_ready(),
            (Stage::After, Some(calm)) => !lock(&cx.config.ailing).contains(&true) || cx.monotonic() > calm.end,
            _ => true,
        };
        // Two suites would get in each other's way.
        is_due && !host.fate.has_ended && lock(&cx.config.tester).is_none()
    }

    fn end_in_trial(&mut self, now: Instant, has_passed: bool) {
        let (repeats, stage) = match self.stage {
            Stage::Cut(CUTS) => (Repeats::Whole, Stage::AfterCuts),
            Stage::Cut(number) => (Repeats::Whole, Stage::Cut(number + 1)),
            // A test that fails may still clean up.
            Stage::AfterCuts if self.failures == 1 && !has_passed => return,
            _ if !has_passed => (self.suite.repeats, Stage::Over),
            Stage::Before => (Repeats::Once, Stage::Again),
            Stage::Again => (Repeats::Whole, Stage::Cut(1)),
            _ => (Repeats::Freely, Stage::Over),
        };
        self.suite.repeats = repeats;
        self.enter(stage, now + PAUSE_MIN);
    }

    fn fail(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, when: &str) {
        self.stage = Stage::Over;
        host.tail = Tail::default();
        let why = match host.diagnosis(cx) {
            Some(diagnosis) => format!("has tests that {when}. {diagnosis}.\n{}", self.complaint),
            None => format!("has tests that {when}: {}", self.complaint),
        };
        host.never_recover(cx, note_of(host, cx), &why);
    }
}

impl Role for Tester {
    fn on_boot(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        lock(&cx.config.tester).take_if(|tester| *tester == host.number);
        self.suite = cx.config.deployment.usual(host.number).suite.unwrap_or_default();
        self.enter(if host.is_awaited() { Stage::Before } else { Stage::Load }, cx.monotonic());
    }

    fn step(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) -> Option<Next> {
        let now = cx.monotonic();
        self.is_recovering = host.calm.is_some() && self.stage != Stage::Over;
        match self.stage {
            _ if host.is_awaited() => return None,
            Stage::Before if self.suite.repeats == Repeats::Once => self.let_faults_begin(host, cx),
            Stage::Load if host.calm.is_some() && self.running_since.is_none() => {
                self.enter(Stage::After, now);
                // Such tests have only one fair attempt.
                if self.suite.repeats != Repeats::Freely {
                    self.due = now + cx.config.stay;
                }
            }
            Stage::After if host.has_finished(cx.config) => {
                host.refuse(cx.config, "has exited, so its tests cannot run; name it with --test instead")
            }
            _ => {}
        }
        let is_load_wanted = self.suite.repeats == Repeats::Freely && cx.config.has_test_load;
        if self.stage == Stage::Over || self.stage == Stage::Load && !is_load_wanted {
            return None;
        }
        let mut next = None;
        if now >= self.due {
            self.due = now + POLL;
            if self.running_since.is_some() {
                next = Some(Next::Kill(Purpose::TeamTests));
            } else if self.may_start(host, cx) {
                *lock(&cx.config.tester) = Some(host.number);
                self.running_since = Some(now);
                self.due = now + self.timeout();
                self.output = Tail::default();
                if self.stage == Stage::Before {
                    cx.publish(READY, 0, format_args!("{} has not finished its tests", host.name(cx.config)));
                }
                next = Some(Next::Start(host.tests(cx)));
            }
        }
        host.wake_at(cx, self.due);
        next
    }

    fn is_recovering(&self) -> bool {
        self.is_recovering
    }

    fn takes_line(&mut self, _: &mut Supervised, cx: &mut Cx<'_>, stream: u8, line: &str) -> bool {
        if self.running_since.is_some() && JOB_STREAMS.contains(&stream) {
            self.output.push(&cx.config.masks().mask(&without_colours(line)));
        }
        false
    }

    fn on_job_end(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, purpose: Purpose, end: &JobEnd) {
        let Some(began) = self.running_since.take_if(|_| purpose == Purpose::TeamTests) else { return };
        *lock(&cx.config.tester) = None;
        let now = cx.monotonic();
        let has_passed = matches!(end, JobEnd::Exited(0));
        self.failures += u32::from(!has_passed);
        self.passes = if has_passed { self.passes + 1 } else { 0 };
        self.due = now + PAUSE_MIN.max((now - self.since) / RUNS_PER_DOUBLING);
        if cx.config.is_trial {
            if has_passed && matches!(self.stage, Stage::Before | Stage::Again) {
                self.suite.milliseconds = (now - began).as_millis() as u32;
            }
            return self.end_in_trial(now, has_passed);
        }
        // Later attempts of other tests may only trip over the first.
        if !has_passed && (self.failures == 1 || self.suite.repeats == Repeats::Freely) {
            let how = if let JobEnd::Interrupted = end { "did not end".into() } else { end.to_string() };
            let command = host.tests(cx).shown(cx.config.masks());
            self.complaint = format!("{command} {how}{}", self.output.describe());
        }
        let (health, result) = if has_passed { (Health::Well, "pass") } else { (Health::Ill, "fail") };
        cx.publish(note_of(host, cx), health as u64, format_args!("the tests in {} {result}", host.name(cx.config)));
        // A service that is ill by then says more than the tests, and so fails first.
        let is_late = host.calm.as_ref().is_some_and(|calm| began > calm.end + PAUSE_MIN);
        match self.stage {
            Stage::Before if has_passed => self.let_faults_begin(host, cx),
            Stage::Before if self.suite.repeats == Repeats::Never => {
                host.tail = Tail::default();
                host.refuse_soon(cx, &format!("has tests that fail without any fault: {}", self.complaint));
            }
            Stage::Before if self.failures >= EARLY_FAILURES_MAX => {
                self.fail(host, cx, "fail if the services start in this order");
            }
            Stage::After if has_passed && self.suite.repeats == Repeats::Freely && self.passes < PASSES => {
                self.due = now + cx.config.stay / PASSES;
            }
            Stage::After if has_passed => {
                host.publish_standing(cx, ANY_CHECK, Standing::Satisfied);
                self.stage = Stage::Over;
            }
            Stage::After if is_late => self.fail(host, cx, "no longer pass reliably, although all faults have ended"),
            Stage::After => self.due = now + PAUSE_MIN.max((now - self.since) / 2),
            _ => {}
        }
    }
}
