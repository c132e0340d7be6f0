//! The runs from which an explanation is made: normal runs that are recorded, and replays of some of their steps.

use std::collections::BTreeMap;
use std::ops::Range;

use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, Outcome};
use rumormill_sim::engine::{CheckedEngine, Control};
use rumormill_sim::shard::activity::activity_of;
use rumormill_sim::subject::liveness::is_liveness_failure;
use rumormill_sim::subject::{Purpose, Subject, advance, advance_within, with_grace_to_repeat};
use rumormill_sim::{Report, Settings, catch_panic};

use super::details::Describer;
use super::facts::Facts;
use super::journal::{Journal, Step};
use super::script::{self, Matching};
use super::{ExplainError, Explainer, REDUCED_MAX};

/// How many events a replay may have, beyond ten times those of the failing run.
const EXTRA_EVENTS_MAX: u64 = 10_000;

/// How much a journal records of each step.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Depth {
    /// Only what is needed to replay the step.
    Steps,
    /// Also what the step did, in words.
    Details,
}

/// A finished run with its journal.
pub(super) struct Recorded {
    pub engine: Box<CheckedEngine>,
    pub journal: Journal,
    /// The facts from the run's trace. A replay has none.
    pub facts: Facts,
    pub report: Report,
}

impl Recorded {
    fn new(mut engine: Box<CheckedEngine>, facts: Facts) -> Self {
        let journal = Journal::of(&mut engine).map(std::mem::take).unwrap_or_default();
        Self { report: engine.report(), engine, journal, facts }
    }
}

/// Reads the trace of a run while it is recorded.
struct TraceReader {
    facts: Facts,
    /// The reason for the loss of each dropped message, by the event that sent it.
    loss_reasons: BTreeMap<EventId, String>,
}

impl TraceReader {
    fn read(&mut self, event: &Event) {
        self.facts.add(event);
        if event.kind == Kind::Dropped
            && (self.loss_reasons.len() as u64) < REDUCED_MAX
            && let Some(sent) = event.cause
        {
            self.loss_reasons.insert(sent, event.text.clone());
        }
    }
}

impl<'a> Explainer<'a> {
    /// Simulates the run once, to learn how it fails and which faults it has.
    pub(super) fn new(
        subject: &'a Subject,
        settings: &Settings,
        is_cancelled: &'a dyn Fn() -> bool,
        is_late: &'a dyn Fn() -> bool,
    ) -> Result<Self, ExplainError> {
        if is_late() {
            return Err(ExplainError::TimeWasUp);
        }
        let mut run = subject.start(settings, Purpose::Audit)?;
        for shard in &mut run.shards {
            shard.activity = Some(Box::default());
        }
        let is_grace_over = with_grace_to_repeat(subject, is_cancelled);
        if advance(&mut run, Instant::MAX, &mut |_| {}, &|| is_late() || is_grace_over()).is_none() {
            return Err(ExplainError::TimeWasUp);
        }
        let omitted = activity_of(&run.shards, false).omitted.into_iter().collect();
        let report = run.report();
        if report.outcome == Outcome::Completed {
            return Err(ExplainError::Passed);
        }
        let concrete = Settings { plan: run.concrete_plan(), ..settings.clone() };
        let settings = Settings { plan: run.scripted_plan(), ..settings.clone() };
        Ok(Self { subject, settings, concrete, report, omitted, is_cancelled, is_late })
    }

    /// Simulates a run normally, and records the steps up to the time `until` whose indices are in `window`.
    pub(super) fn record(
        &self,
        settings: &Settings,
        window: Range<usize>,
        until: u64,
        depth: Depth,
    ) -> Result<Recorded, ExplainError> {
        if (self.is_late)() {
            return Err(ExplainError::TimeWasUp);
        }
        let purpose = match depth {
            Depth::Steps => Purpose::Audit,
            Depth::Details => Purpose::Record,
        };
        let mut engine = self.subject.start(settings, purpose).map_err(ExplainError::CannotRun)?;
        // The failing run must reach its end, because its final states are shown. Other runs may be cut short.
        let events_max = (2 * self.report.events).max(window.end as u64);
        engine.shards[0].observer = Some(Box::new(self.journal(window, until, depth)));

        let mut reader = TraceReader { facts: Facts::new(self.report.symptom()), loss_reasons: BTreeMap::new() };
        let is_grace_over = with_grace_to_repeat(self.subject, self.is_cancelled);
        let ended = advance_within(&mut engine, Instant::MAX, events_max, &mut |event| reader.read(event), &|| {
            (self.is_late)() || is_grace_over()
        });
        if ended.is_none() && engine.events() <= events_max {
            return Err(ExplainError::TimeWasUp);
        }

        reader.facts.output.is_partial = ended.is_none();
        let mut recorded = Recorded::new(engine, reader.facts);
        for (id, sent) in &mut recorded.journal.sends {
            sent.loss = reader.loss_reasons.remove(id);
        }
        Ok(recorded)
    }

    fn journal(&self, window: Range<usize>, until: u64, depth: Depth) -> Journal {
        let describer = match depth {
            Depth::Steps => None,
            Depth::Details => Some(Describer::new(self.subject)),
        };
        let mut journal = Journal::new(window, until, describer);
        if journal.describer.is_some() && self.subject.interleaving.is_some() {
            journal.passages = Some(Vec::new());
        }
        journal
    }

    /// Executes only `steps`, and checks only the violated property. Returns `None` if that panics or cannot start.
    pub(super) fn replay(
        &self,
        settings: &Settings,
        steps: &[Step],
        matching: Matching,
        depth: Depth,
    ) -> Option<Recorded> {
        let result = catch_panic(|| {
            let mut engine = self.execute(settings, steps, matching, depth)?;
            script::finish(&mut engine, self.end());
            Some(Recorded::new(engine, Facts::default()))
        });
        result.unwrap_or_default()
    }

    /// Starts a replay, and executes its steps without ending it.
    fn execute(
        &self,
        settings: &Settings,
        steps: &[Step],
        matching: Matching,
        depth: Depth,
    ) -> Option<Box<CheckedEngine>> {
        let mut engine = self.subject.start(settings, Purpose::Record).ok()?;
        let property = self.report.violations.first().map_or("", |violation| &violation.property);
        self.subject.check_only(&mut engine, property, depth == Depth::Details);
        script::replay(&mut engine, self.journal(0..usize::MAX, self.end(), depth), steps, matching)?;
        // What follows the steps may be a message storm, which the original run was spared.
        let shard = &mut engine.shards[0];
        shard.event_limit = shard.event_limit.min(10 * self.report.events + EXTRA_EVENTS_MAX);
        Some(engine)
    }

    /// Whether an end-of-run property is still violated if the run continues normally after `steps`. If not, the
    /// reduced run fails only because steps were removed.
    pub(super) fn is_permanent(&self, steps: &[Step], whole: &Journal) -> bool {
        let last_time = steps.last().map_or(0, |step| step.time);
        let continued = catch_panic(|| {
            let mut engine = self.execute(&self.settings, steps, Matching::Exact, Depth::Steps)?;
            script::release(&mut engine, last_time, whole);
            script::finish(&mut engine, last_time.saturating_add(self.end()));
            Some(engine.report())
        });
        let Ok(Some(report)) = continued else { return false };
        !report.violations.is_empty()
            && !is_liveness_failure(self.subject, &self.settings, &self.report, self.is_cancelled)
    }

    /// Whether a replay has followed its script, and has the same first violation as the failing run.
    pub(super) fn is_same_failure(&self, replay: &Recorded) -> bool {
        let has_same_violation = match (self.report.violations.first(), replay.report.violations.first()) {
            (Some(original), Some(replayed)) => {
                original.property == replayed.property
                    && original.time == replayed.time
                    && original.peer == replayed.peer
                    && original.text == replayed.text
            }
            (None, None) => true,
            _ => false,
        };
        has_same_violation && replay.journal.script.as_ref().is_some_and(|script| !script.has_diverged)
    }
}
