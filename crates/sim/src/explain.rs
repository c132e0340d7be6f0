//! Explains a failing run by running it again.
//!
//! A safety violation of a protocol is reduced to the steps needed to reproduce it. A liveness failure persists whichever
//! step is removed, and runs of processes are dear, so there the steps are ranked instead. Either way they are told as
//! they are in the whole run.
//!
//! It records the run as steps through the shard's observer, and replays subsets of them with their original times and
//! random numbers. The result is plain data and a function of the settings, so a counterexample stores no schedule.

mod cause;
mod commands;
mod details;
mod exchanges;
mod facts;
mod journal;
mod losses;
mod narrate;
mod output;
mod power_cuts;
mod rank;
mod reduce;
mod routine;
mod script;
mod select;
mod story;
mod wording;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rumormill_check::workload::RECOVERS;
use rumormill_core::explanation::{Explanation, Names, named_peers};
use rumormill_core::facts::Symptom;
use rumormill_core::plan::Fault;
use rumormill_core::time::nanos;
use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::{Instant, Outcome, Parameters};

use crate::engine::{CheckedEngine, Control};
use crate::search::liveness::is_liveness_failure;
use crate::search::subject::{Purpose, Subject, advance, advance_within, guarded, with_grace_to_repeat};
use crate::shard::activity::activity_of;
use crate::{Report, Settings, catch_panic};
use details::Describer;
use facts::Facts;
use journal::{Input, Journal, Step};
use script::Matching;
use select::best;

/// The maximum number of steps in an explanation.
const STEPS_MAX: usize = 40;

/// The maximum number of peers whose final states are shown.
const PEERS_MAX: usize = 7;

/// Only runs of up to this many activations are reduced to their necessary steps.
const REDUCED_MAX: u64 = 50_000;

/// The maximum number of consecutive steps that are described and ranked.
const DESCRIBED_MAX: usize = 5_000;

/// The same for machines, most of whose steps are their kernels'.
const MACHINE_STEPS_MAX: usize = 20_000;

/// The number of steps at the end of a longer run in which a cycle is looked for.
const END_STEPS: usize = 2_000;

/// How many steps are shown of a service that never recovers.
const ONSET_STEPS: usize = 4;

const TIME_WAS_UP: &str = "the time was up";

impl Subject {
    /// Explains why the run with these settings fails, or returns `None` if it passes. The result depends only on the
    /// settings, unless `is_cancelled` ends the replays early.
    ///
    /// # Errors
    /// When the settings are invalid, or the protocol panics outside of its handlers.
    pub fn explain(&self, settings: &Settings, is_cancelled: &dyn Fn() -> bool) -> Result<Option<Explanation>, String> {
        with_explainer(self, settings, is_cancelled, &|| false, |explainer| Ok(explainer.explain()?.0))
    }

    /// Like [`Subject::explain`], for a run known to fail. Errors become remarks, so the failure is still reported.
    pub(crate) fn story(
        &self,
        settings: &Settings,
        report: &Report,
        names: Names,
        is_cancelled: &dyn Fn() -> bool,
        is_late: &dyn Fn() -> bool,
    ) -> Explanation {
        with_explainer(self, settings, is_cancelled, is_late, |explainer| Ok(explainer.explain()?.0))
            .and_then(|explanation| explanation.ok_or("it passed when it ran again".into()))
            .unwrap_or_else(|why| unexplained(report, names, &why))
    }

    /// Replays the explained execution with `corrected` parameters, and returns the peer and event of the first
    /// activation that behaves differently. Used to test explanations.
    #[doc(hidden)]
    pub fn first_difference(&self, settings: &Settings, corrected: Parameters) -> Option<(u32, EventId)> {
        let corrected = Settings { parameters: corrected, ..settings.clone() };
        let compare = |explainer: &Explainer<'_>| {
            let steps = explainer.explain()?.1.journal.steps;
            let [one, other] =
                [settings, &corrected].map(|settings| explainer.replay(settings, &steps, Matching::Exact, true));
            let (one, other) = one.zip(other).map(|both| (both.0.journal, both.1.journal)).unwrap_or_default();
            Ok(steps.into_iter().find(|step| one.details.get(&step.id) != other.details.get(&step.id)))
        };
        with_explainer(self, settings, &|| false, &|| false, compare).ok()??.map(|step| (step.peer, step.event))
    }
}

/// Returns an explanation that only names the failure, and says why it has no more.
fn unexplained(report: &Report, names: Names, why: &str) -> Explanation {
    let mut explanation = Explanation::default();
    explanation.headline = wording::headline(report, &names, story::SERVICE);
    explanation.names = names;
    explanation.remarks.push(format!("The run could not be explained: {why}"));
    explanation.advice.clone_from(&explanation.remarks);
    explanation
}

/// Simulates the run once and, if it fails, calls `then` with an explainer for it.
fn with_explainer<T>(
    subject: &Subject,
    settings: &Settings,
    is_cancelled: &dyn Fn() -> bool,
    is_late: &dyn Fn() -> bool,
    then: impl FnOnce(&Explainer<'_>) -> Result<T, String>,
) -> Result<Option<T>, String> {
    if is_late() {
        return Err(TIME_WAS_UP.into());
    }
    guarded(|| {
        let mut run = subject.start(settings, Purpose::Audit)?;
        run.shards.iter_mut().for_each(|shard| shard.activity = Some(Box::default()));
        let is_over = with_grace_to_repeat(subject, is_cancelled);
        advance(&mut run, Instant::MAX, &mut |_| {}, &|| is_late() || is_over()).ok_or(TIME_WAS_UP)?;
        let omitted = activity_of(&run.shards, false).omitted.into_iter().collect();
        let report = run.report();
        let concrete = &Settings { plan: run.concrete_plan(), ..settings.clone() };
        let settings = &Settings { plan: run.scripted_plan(), ..settings.clone() };
        drop(run);
        let fails = report.outcome != Outcome::Completed;
        fails
            .then(|| then(&Explainer { subject, settings, concrete, report, omitted, is_cancelled, is_late }))
            .transpose()
    })
}

/// How many events a replay may have, beyond ten times those of the failing run.
const CONTINUED_MAX: u64 = 10_000;

/// Explains one failing run. Its plan is concrete and sorted by time, so plan and timeline indices are the same.
struct Explainer<'a> {
    subject: &'a Subject,
    /// The settings with the calls of the final reads as requests.
    settings: &'a Settings,
    /// The settings for runs with other faults, whose final reads differ.
    concrete: &'a Settings,
    report: Report,
    /// What the simulated Linux has ignored or declined in the run.
    omitted: Vec<String>,
    /// Ends the runs that an explanation can do without.
    is_cancelled: &'a dyn Fn() -> bool,
    /// Ends all runs.
    is_late: &'a dyn Fn() -> bool,
}

struct Recorded {
    engine: Box<CheckedEngine>,
    journal: Journal,
    /// Empty for a replay.
    facts: Facts,
    report: Report,
}

impl Recorded {
    fn new(mut engine: Box<CheckedEngine>) -> Self {
        let journal = Journal::of(&mut engine).map(std::mem::take).unwrap_or_default();
        Self { report: engine.report(), engine, journal, facts: Facts::default() }
    }
}

impl Explainer<'_> {
    /// Returns the explanation, and an execution of its steps.
    fn explain(&self) -> Result<(Explanation, Recorded), String> {
        let report = &self.report;
        let is_at_end = self.is_at_end();
        let needed = self.needed_steps();
        let described = match needed {
            Some(_) => usize::MAX,
            None if self.subject.hides_idle_steps => MACHINE_STEPS_MAX,
            None => DESCRIBED_MAX,
        };
        // A run that fails an end-of-run check usually went wrong early, and then idled until its time limit.
        let is_early = is_at_end || self.is_of_health();
        let first = if is_early { 0 } else { ((report.events + report.faults) as usize).saturating_sub(described) };
        let whole = self.record(self.settings, first..first + described, self.end(), true)?;
        let journal = &whole.journal;
        let mut peers = self.named_peers(&whole);
        let reduced = (needed.as_ref())
            .filter(|steps| !is_at_end || self.is_permanent(steps, journal))
            .and_then(|steps| self.replay(self.settings, steps, Matching::Exact, true))
            .filter(|replay| self.is_same_failure(replay));

        let all = self.candidates(journal, &peers);
        let mut candidates = match &reduced {
            Some(replay) => {
                let original = |step: Step| Some(journal.steps[journal.position(step.id)?]);
                self.candidates(&replay.journal, &peers).into_iter().filter_map(original).collect()
            }
            None => all.clone(),
        };
        let cause = cause::find(self, &whole, &candidates, story::end_of(self, &whole));
        let needed = needed.iter().flatten().filter(|step| !step.is_lifecycle()).map(|step| step.id).collect();
        let mut targeted = &self.targeted(journal) | &self.cited(&whole);
        targeted.extend(cause.step().iter().flat_map(|step| self.interrupted(journal, step)));
        let passing = cause.passing.as_ref();
        let clues = rank::Clues {
            text: report.failure_text(),
            peers: &peers.clone(),
            needed: &needed,
            targeted: &targeted,
            passing: passing.map(|run| &run.journal),
            ends_with_violation: !is_at_end || reduced.is_some(),
        };
        if self.is_of_health() {
            self.keep_onset(&whole, &mut candidates);
        }
        let total = journal.count;
        let count = candidates.len();
        let folded = self.fold(journal, &targeted, &mut candidates);

        let mut explanation = Explanation::default();
        explanation.is_sufficient = reduced.is_some() && candidates.len() <= STEPS_MAX;
        let mut shown = if candidates.len() <= STEPS_MAX { candidates } else { best(journal, &candidates, &clues) };
        let replies = whole.facts.operations.values().filter_map(|operation| operation.reply.as_ref());
        peers.extend(replies.map(|reply| reply.peer));
        select::add_named(reduced.as_ref().map_or(journal, |replay| &replay.journal), &peers, &mut shown);
        if reduced.is_some() {
            self.add_context(journal, &mut shown);
        }
        // Never show a per-message fault as a step, because it may be scheduled long before the message it affects.
        let decisive = cause.step().and_then(|step| self.shown_as(&step, &all));
        shown.extend(decisive.filter(|_| shown.len() < STEPS_MAX));
        let mut shown = Vec::from_iter(shown.iter().filter_map(|step| Some(journal.steps[journal.position(step.id)?])));
        shown.sort_by_key(|step| step.id);
        shown.dedup_by_key(|step| step.id);
        let replayed = format!("{} of the run's {total} steps suffice for the same violation", count.max(shown.len()));
        let is_complete = all.iter().all(|step| shown.iter().any(|other| other.id == step.id));
        explanation.method = match reduced {
            _ if is_complete && total <= described => "The run's steps:".into(),
            Some(_) if explanation.is_sufficient && folded.is_none() => format!("{replayed}:"),
            Some(_) => format!("{replayed}. The {} most notable:", shown.len()),
            None => format!("The {} most notable of the run's {total} steps:", shown.len()),
        };
        if total > described {
            let part = if first == 0 { "first" } else { "last" };
            explanation.remarks.push(format!("Only the {part} {described} steps were considered."));
        }
        explanation.remarks.extend(folded);
        let output = passing.map(|run| &run.facts.output);
        explanation.steps = shown.iter().map(|step| narrate::narrate(&whole, output, &shown, step)).collect();
        if shown.iter().any(|step| narrate::has_marks(&whole, output, step)) {
            explanation.remarks.push("! marks a note that its peer lacks in a passing run, numbers aside.".into());
        }
        explanation.names.clone_from(&whole.facts.names);
        explanation.turning_step = decisive.and_then(|decisive| shown.iter().position(|step| step.id == decisive.id));
        story::tell(self, &whole, &cause, (&shown, &rank::scores(journal, &clues)), &mut explanation);
        if self.never_recovers() || is_at_end && reduced.is_none() && whole.facts.operations.is_empty() {
            explanation.cycle = self.cycle(&whole, &peers);
        }
        explanation.advice = self.advice(&whole);
        explanation.remarks.extend_from_slice(&explanation.advice);
        let mut involved = BTreeSet::new();
        for peer in peers.into_iter().chain(shown.iter().rev().map(|step| step.peer).filter(|&peer| peer > 0)) {
            involved.extend((involved.len() < PEERS_MAX).then_some(peer));
        }
        explanation.peers = involved.into_iter().collect();
        narrate::add_states(&whole, &mut explanation);
        Ok((explanation, reduced.unwrap_or(whole)))
    }

    /// Returns steps that suffice for a violation.
    ///
    /// A run whose program hung is not reduced, because every replay would wait for the timeout. Nor one that has too many
    /// events, of which none can go. And a program's assertion may be false for any missing step.
    fn needed_steps(&self) -> Option<Vec<Step>> {
        let report = &self.report;
        let is_reducible = !report.violations.is_empty()
            && !self.subject.reuses_work()
            && !self.is_of_assertion()
            && !matches!(report.symptom(), Symptom::Hang | Symptom::EventLimit | Symptom::Unrecovered { .. })
            && report.events.max(report.messages.sent) <= REDUCED_MAX
            && !(self.is_cancelled)();
        let all = is_reducible.then(|| self.record(self.settings, 0..usize::MAX, self.end(), false))?.ok()?;
        reduce::reduce(self, &all.journal.steps)
    }

    /// Returns the reasons to doubt that the program is to blame.
    fn advice(&self, whole: &Recorded) -> Vec<String> {
        let omitted = (!self.omitted.is_empty()).then(|| self.omitted.join(", "));
        let omitted = omitted.map(|what| format!("Before the failure, the simulated Linux {what}."));
        let differs = "Two runs with these settings differ, so the steps may not be those of the failure. Is the protocol deterministic?";
        let differs = (whole.report.digest != self.report.digest).then(|| differs.into());
        [self.remark_on_power_cuts(), omitted, differs].into_iter().flatten().collect()
    }

    /// Whether the failure was detected only at the end of the run.
    fn is_at_end(&self) -> bool {
        self.report
            .violations
            .first()
            .map_or(self.report.outcome == Outcome::TimeLimit, |violation| violation.event.is_none())
    }

    fn is_of_assertion(&self) -> bool {
        matches!(self.report.symptom(), Symptom::Assertion { .. })
    }

    fn is_of_health(&self) -> bool {
        matches!(self.report.symptom(), Symptom::Unrecovered { .. })
    }

    /// Keeps the faults, and what the service last got before it fell ill. The minutes of checks that follow say nothing.
    fn keep_onset(&self, whole: &Recorded, steps: &mut Vec<Step>) {
        let peer = self.report.violations.first().map_or(0, |violation| violation.peer);
        let onset = whole.facts.commands.illnesses.get(&(peer, false)).map_or(u64::MAX, |(time, _)| *time);
        let is_input = |step: &&Step| {
            step.peer == peer && step.time <= onset && matches!(step.input, Input::Message { .. } | Input::Start)
        };
        let last = BTreeSet::from_iter(steps.iter().rev().filter(is_input).take(ONSET_STEPS).map(|step| step.id));
        steps.retain(|step| step.peer == 0 || last.contains(&step.id));
    }

    fn never_recovers(&self) -> bool {
        self.report.violations.first().is_some_and(|violation| violation.property == RECOVERS)
    }

    /// Returns the peer of the violation, and those that its text has by number or by name.
    fn named_peers(&self, whole: &Recorded) -> BTreeSet<u32> {
        let text = self.report.failure_text();
        let words = BTreeSet::from_iter(text.split(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter)));
        let mut peers = named_peers(text);
        peers.extend(whole.facts.names.iter().filter(|(_, name)| words.contains(name)).map(|(peer, _)| peer as u32));
        peers.extend(self.report.violations.first().map(|violation| violation.peer));
        peers.retain(|peer| (1..=self.settings.peers).contains(peer));
        peers
    }

    /// Describes the steps that repeat at the end. If `whole` lacks the last steps, that takes another run.
    fn cycle(&self, whole: &Recorded, named: &BTreeSet<u32>) -> Vec<String> {
        let count = whole.journal.count;
        let record_end = || self.record(self.settings, count.saturating_sub(END_STEPS)..count, self.end(), true);
        let Ok(end) = (count > whole.journal.window.end).then(record_end).transpose() else { return Vec::new() };
        let run = end.as_ref().unwrap_or(whole);
        routine::cycle(run, &self.candidates(&run.journal, named), named, self.end())
    }

    /// The time of the failure.
    fn end(&self) -> u64 {
        nanos(self.report.virtual_time)
    }

    fn fault(&self, step: &Step) -> Option<&Fault> {
        let Input::Fault(index) = step.input else { return None };
        Some(&self.settings.plan.faults.get(index)?.fault)
    }

    /// Simulates the run normally up to the time `until`, and records the steps whose indices are in `window`.
    fn record(
        &self,
        settings: &Settings,
        window: Range<usize>,
        until: u64,
        describe: bool,
    ) -> Result<Recorded, String> {
        if (self.is_late)() {
            return Err(TIME_WAS_UP.into());
        }
        let mut engine = self.subject.start(settings, if describe { Purpose::Record } else { Purpose::Audit })?;
        let describer = describe.then(|| Describer::new(self.subject));
        // The failing run must reach its end, because its final states are shown. Other runs may be cut short.
        let events_max = (2 * self.report.events).max(window.end as u64);
        engine.shards[0].observer = Some(Box::new(Journal::new(window, until, describer)));
        let mut losses = BTreeMap::new();
        let mut facts = Facts::new(self.report.symptom());
        let mut sink = |event: &Event| {
            facts.add(event);
            if event.kind == Kind::Dropped && (losses.len() as u64) < REDUCED_MAX {
                losses.extend(event.cause.map(|sent| (sent, event.text.clone())));
            }
        };
        let is_over = with_grace_to_repeat(self.subject, self.is_cancelled);
        let ended = advance_within(&mut engine, Instant::MAX, events_max, &mut sink, &|| (self.is_late)() || is_over());
        if ended.is_none() && engine.events() <= events_max {
            return Err(TIME_WAS_UP.into());
        }
        facts.output.is_partial = ended.is_none();
        let mut recorded = Recorded { facts, ..Recorded::new(engine) };
        recorded.journal.sends.iter_mut().for_each(|(id, sent)| sent.loss = losses.remove(id));
        Ok(recorded)
    }

    /// Executes only `steps`, and checks only the violated property.
    fn replay(&self, settings: &Settings, steps: &[Step], matching: Matching, describe: bool) -> Option<Recorded> {
        self.replay_then(settings, steps, matching, describe, &|run| script::finish(run, self.end()))
    }

    fn replay_then(
        &self,
        settings: &Settings,
        steps: &[Step],
        matching: Matching,
        describe: bool,
        finish: &dyn Fn(&mut CheckedEngine),
    ) -> Option<Recorded> {
        let replay = || {
            let mut engine = self.subject.start(settings, Purpose::Record).ok()?;
            let property = self.report.violations.first().map_or("", |violation| &violation.property);
            self.subject.check_only(&mut engine, property, describe);
            let journal = Journal::new(0..usize::MAX, self.end(), describe.then(|| Describer::new(self.subject)));
            script::replay(&mut engine, journal, steps, matching)?;
            // What follows the steps may be a message storm, which the original run was spared.
            let shard = &mut engine.shards[0];
            shard.event_limit = shard.event_limit.min(10 * self.report.events + CONTINUED_MAX);
            finish(&mut engine);
            Some(Recorded::new(engine))
        };
        catch_panic(replay).ok()?
    }

    /// Returns whether an end-of-run property is still violated if the run continues normally after `steps`. If not,
    /// the reduced run fails only because steps were removed.
    fn is_permanent(&self, steps: &[Step], whole: &Journal) -> bool {
        let last = steps.last().map_or(0, |step| step.time);
        let extended = self.replay_then(self.settings, steps, Matching::Exact, false, &|run| {
            script::release(run, last, whole);
            script::finish(run, last.saturating_add(self.end()));
        });
        extended.is_some_and(|run| !run.report.violations.is_empty())
            && !is_liveness_failure(self.subject, self.settings, &self.report, self.is_cancelled)
    }

    fn is_same_failure(&self, replay: &Recorded) -> bool {
        let [original, replayed] = [&self.report, &replay.report].map(|report| {
            report
                .violations
                .first()
                .map(|violation| (&violation.property, violation.time, violation.peer, &violation.text))
        });
        original == replayed && replay.journal.script.as_ref().is_some_and(|script| !script.has_diverged)
    }
}
