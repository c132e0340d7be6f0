//! Picks the events that matter: the cause, the cited operations, the faults, what they destroyed, and unusual output.
//!
//! Each is a fact of the whole run. Only the cause is measured; which other facts are told is a heuristic.

mod faults;
mod losses;
mod operations;
mod output;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use rumormill_core::Instant;
use rumormill_core::explanation::{Explanation, Highlight};
use rumormill_core::plan::Fault;

use super::cause::Cause;
use super::details::Details;
use super::journal::{Input, Step};
use super::losses::Loss;
use super::narrate::{self, seconds, shorten_to};
use super::{Explainer, Recorded, wording};
use crate::report::counted;

/// How many steps are told, and how many of them for their lost messages.
const STEPS_MAX: usize = 12;
const IN_VAIN_MAX: usize = 2;

/// The maximum number of characters shown of the cause.
const CAUSE_MAX: usize = 130;

/// What a headline calls several servers, or unknown ones.
pub(super) const SERVICE: &str = "the service";

/// The [ranks](Highlight::rank) of events.
mod rank {
    pub const ESSENTIAL: u8 = 0;
    pub const LEAD: u8 = 1;
    pub const DETAIL: u8 = 2;
    pub const BACKGROUND: u8 = 3;
}

struct Story<'a> {
    explainer: &'a Explainer<'a>,
    run: &'a Recorded,
    cause: &'a Cause,
    /// The time at which the failure was visible.
    end: u64,
    events: Vec<Highlight>,
    /// The hosts that have answered a cited operation, or lost data.
    involved: BTreeSet<u32>,
    /// The clients whose exchanges are told.
    quoted_clients: BTreeSet<u32>,
    /// What is left out, such as `3 faults`.
    omitted: Vec<String>,
}

/// Returns the time at which the failure was visible.
pub(super) fn end_of(explainer: &Explainer<'_>, run: &Recorded) -> u64 {
    let ends = run.facts.operations.values().map(|operation| *operation.span().end());
    ends.max().filter(|_| explainer.is_at_end() && !explainer.never_recovers()).unwrap_or(explainer.end())
}

/// Fills in the headline, the events and the cause. `steps` are the shown ones, with the scores of all in the journal.
pub(super) fn tell(
    explainer: &Explainer<'_>,
    run: &Recorded,
    cause: &Cause,
    steps: (&[Step], &[u32]),
    explanation: &mut Explanation,
) {
    let has_machines = explainer.subject.hides_idle_steps;
    let end = end_of(explainer, run);
    let (events, involved, quoted_clients, omitted) = Default::default();
    let mut story = Story { explainer, run, cause, end, events, involved, quoted_clients, omitted };
    story.add_faults();
    story.add_operations();
    story.add_losses();
    story.add_lost_messages();
    if has_machines {
        story.add_race();
        story.add_hang();
        story.add_conversation();
        story.add_output();
        story.add_commands();
    }
    // Without cited calls, what machines say to each other is all that there is.
    if !has_machines || run.facts.operations.is_empty() && story.events.len() < STEPS_MAX / 2 {
        story.add_steps(steps);
    }
    explanation.headline = wording::headline(&explainer.report, &run.facts.names, &story.system());
    explanation.curve.clone_from(&cause.curve);
    explanation.cause = cause.step().map(|step| step.event);
    explanation.turning_point = vec![cause.describe(cause.step().map(|step| story.clause(&step)))];
    // A reply ends its instant.
    story.events.sort_by_key(|event| (event.time, event.text.starts_with('#')));
    explanation.events = story.events;
    if (has_machines || !run.facts.operations.is_empty()) && !explanation.events.is_empty() {
        let omitted = (!story.omitted.is_empty()).then(|| format!("{:12}Left out: {}.", "", story.omitted.join(", ")));
        let line = |it: &Highlight| {
            format!("{:>10}  {}", seconds(it.time.as_nanos()), [&*it.who, &it.text].join(" ").trim_start())
        };
        let events = explanation.events.iter().map(line);
        explanation.story = ["What happened:".into()].into_iter().chain(events).chain(omitted).collect();
    }
}

impl<'a> Story<'a> {
    fn name(&self, peer: u32) -> String {
        self.run.facts.names.of(peer)
    }

    /// Adds an event of a peer, or of the network for 0.
    fn add(&mut self, time: u64, peer: u32, rank: u8, text: String) {
        let mut event = Highlight::default();
        event.time = Instant::from_nanos(time);
        event.who = if peer == 0 { String::new() } else { self.name(peer) };
        event.text = wording::without_line_ends(&text);
        event.rank = rank;
        // A restart is both a fault and a step, and a rename may also be a loss.
        let results = event.text.strip_prefix("restarts;");
        let mut simultaneous =
            self.events.iter_mut().filter(|known| (known.time, &known.who) == (event.time, &event.who));
        let is_same = |known: &&mut Highlight| {
            known.text.starts_with(&event.text)
                || event.text.starts_with(&known.text)
                || results.is_some() && known.text.starts_with("restarts ")
        };
        let Some(known) = simultaneous.find(is_same) else { return self.events.push(event) };
        known.rank = known.rank.min(rank);
        match results {
            _ if event.text.starts_with(&known.text) => known.text = event.text,
            Some(results) if !known.text.ends_with(results) => known.text += &format!(";{results}"),
            _ => {}
        }
    }

    /// Returns the name of the one host that has served the clients, if there is only one.
    fn system(&self) -> String {
        let clients = BTreeSet::from_iter(self.run.facts.calls.values().map(|(client, ..)| *client));
        let is_client = |(peer, name): &(u64, &str)| clients.contains(&(*peer as u32)) || name.starts_with("client");
        match Vec::from_iter(self.run.facts.names.iter().filter(|host| !is_client(host)))[..] {
            [(peer, name)] if self.involved.contains(&(peer as u32)) && !clients.is_empty() => name.into(),
            _ => SERVICE.into(),
        }
    }

    fn is_cause(&self, step: &Step) -> bool {
        self.cause.step().is_some_and(|cause| cause.id == step.id)
    }

    /// Returns the peer that a step is about, or 0, and the rest of a sentence about it.
    fn words(&self, step: &Step) -> (u32, String) {
        let names = &self.run.facts.names;
        let Some(fault) = self.explainer.fault(step) else {
            let mut told = narrate::alone(self.run, step);
            if let Some(details) = self.run.journal.details.get(&step.id).filter(|it| it.payload.is_some()) {
                told.input = details.payload().into();
            }
            let mut text = if self.explainer.subject.hides_idle_steps {
                let has_data = self.run.journal.details.get(&step.id).is_some_and(Details::has_payload);
                let is_kernels = step.input.is_transport() && !has_data || matches!(step.input, Input::Timer { .. });
                wording::step_of_machine(told, is_kernels, self.is_cause(step), names)
            } else {
                wording::step(&told, names)
            };
            // The violation has the traceback.
            text.truncate(text.find(": Traceback").unwrap_or(text.len()));
            return (step.peer, text);
        };
        let settings = self.explainer.settings;
        let text = names.in_fault(&fault.describe(settings.peers));
        let hit = fault.peers().first().map(|peers| peers.resolve(settings.seed, settings.peers));
        let Some(&[peer]) = hit.as_deref() else { return (0, text) };
        let name = self.name(peer);
        let has_lost =
            |loss: &Loss| loss.peer == peer && loss.written < Some(step.time + 1) && step.time <= loss.booted;
        match text.strip_prefix(&format!("{name} ")).or_else(|| text.strip_prefix(&format!("at {name}, "))) {
            Some(_)
                if matches!(fault, Fault::Crash { .. })
                    && (self.explainer.subject.hides_idle_steps || self.losses().any(has_lost)) =>
            {
                (peer, "loses power".into())
            }
            Some(rest) if fault.waits_for_a_visit() => {
                (peer, format!("gets a fault: {}", rest.replace(" /host/", " ")))
            }
            Some(rest) => (peer, rest.into()),
            None => (0, text),
        }
    }

    fn add_step(&mut self, step: &Step, rank: u8) {
        let (peer, text) = self.words(step);
        if self.is_cause(step) {
            self.add(step.time, peer, rank::ESSENTIAL, text);
        } else if text != wording::WAKES_UP {
            self.add(step.time, peer, rank, text);
        }
    }

    fn clause(&self, step: &Step) -> String {
        let text = match self.words(step) {
            (0, text) => text,
            (peer, text) if text.starts_with("timer ") => format!("{}'s {text}", self.name(peer)),
            (peer, text) => format!("{} {text}", self.name(peer)),
        };
        let text = wording::without_line_ends(&text);
        // Its own line has the results that do not fit.
        let ends =
            text.match_indices("; ").chain(text.match_indices(" (from ")).map(|(end, _)| end).chain([text.len()]);
        shorten_to(&text[..ends.filter(|end| *end <= CAUSE_MAX).max().unwrap_or(text.len())], CAUSE_MAX)
    }

    fn losses(&self) -> impl Iterator<Item = &'a Loss> + use<'a> {
        self.run.journal.describer.iter().flat_map(|describer| &describer.losses.all)
    }

    /// Tells a protocol's steps: the cause and its messages, what removes data, the last step, and the best of the rest.
    fn add_steps(&mut self, (shown, scores): (&[Step], &[u32])) {
        let journal = &self.run.journal;
        let is_first_start = |step: &Step| step.input == Input::Start && step.activation == 0;
        let mut steps = Vec::from_iter(shown.iter().filter(|step| step.peer > 0 && step.time <= self.end));
        let last = steps.last().map(|step| step.id).filter(|_| !self.explainer.is_at_end());
        steps.retain(|step| !is_first_start(step) || Some(step.id) == last);
        let cause = self.cause.step().map(|step| step.id);
        // Further losses would only say the same again.
        let in_vain =
            Vec::from_iter(steps.iter().filter(|it| self.sends_in_vain(it)).map(|it| it.id).take(IN_VAIN_MAX));
        let rank_of = |step: &Step| {
            let details = journal.details.get(&step.id);
            let removes = details.is_some_and(|details| {
                details.changes.iter().any(|it| it.path.starts_with("view.") && wording::is_removal(it))
            });
            match details {
                _ if Some(step.id) == last || Some(step.id) == cause => rank::ESSENTIAL,
                _ if self.sets_cited_value(step, last) => rank::ESSENTIAL,
                _ if removes || in_vain.contains(&step.id) || cause.is_some() && step.origin == cause => rank::LEAD,
                Some(details) if !details.only_sends() => rank::DETAIL,
                _ => rank::BACKGROUND,
            }
        };
        let score = |step: &Step| journal.position(step.id).map_or(0, |index| scores[index]);
        let mut ranked = Vec::from_iter(steps.into_iter().map(|step| (rank_of(step), step)));
        ranked.sort_by_key(|(rank, step)| (*rank, Reverse((score(step), step.id))));
        // The faults and the operations already have the first ranks.
        for (place, (rank, step)) in (0..).zip(ranked.into_iter().take(STEPS_MAX)) {
            self.add_step(step, if rank <= rank::LEAD { rank } else { rank + place });
        }
    }

    /// Whether a step is the first to give a field another value that the violation names, as the `last` step does. In
    /// "100 and 200 were both decided", that is the other decision.
    fn sets_cited_value(&self, step: &Step, last: Option<usize>) -> bool {
        let journal = &self.run.journal;
        let words = Vec::from_iter(self.explainer.report.failure_text().split([' ', ',', '"', '\'']));
        let cited = |id: usize| {
            let changes = journal.details.get(&id).into_iter().flat_map(|details| &details.changes);
            let values = changes.filter_map(|change| Some((&change.path, change.after.as_deref()?.trim_matches('"'))));
            // A single digit may just as well be a peer's number.
            Vec::from_iter(values.filter(|(_, value)| value.len() > 1 && words.contains(value)))
        };
        let final_values = last.map(cited).unwrap_or_default();
        let is_rival = |(path, value): &(&String, &str)| final_values.iter().any(|it| it.0 == *path && it.1 != *value);
        let is_first =
            |set: &(&String, &str)| journal.details.range(..step.id).all(|(id, _)| !cited(*id).contains(set));
        cited(step.id).iter().any(|set| is_rival(set) && is_first(set))
    }

    /// Whether a step that changes its peer sends a message that is lost. A heartbeat's loss says little.
    fn sends_in_vain(&self, step: &Step) -> bool {
        let journal = &self.run.journal;
        journal.details.get(&step.id).is_some_and(|details| !details.only_sends())
            && journal.sends.values().any(|sent| sent.origin == Some(step.id) && sent.loss.is_some())
    }

    fn omit(&mut self, count: usize, noun: &str) {
        if count > 0 {
            self.omitted.push(counted(count, noun));
        }
    }

    /// Tells a cause that is no fault. The story would otherwise begin only with the symptom.
    fn add_race(&mut self) {
        if let Some(step) = self.cause.step().filter(|step| step.peer > 0) {
            self.add_step(&step, rank::ESSENTIAL);
        }
    }

    fn add_commands(&mut self) {
        let commands = &self.run.facts.commands;
        for (&(peer, _), (time, text)) in commands.illnesses.iter().filter(|_| self.explainer.is_of_health()) {
            let (peer, text) =
                text.strip_prefix(&format!("{} ", self.name(peer))).map_or((0, &**text), |rest| (peer, rest));
            self.add(*time, peer, rank::ESSENTIAL, format!("{text}; it is never well again"));
        }
        let (told, skipped) = commands.told();
        self.omit(skipped, "earlier command");
        let others = std::mem::take(&mut self.events);
        for (time, peer, text) in told {
            self.add(time, peer, rank::LEAD, text);
        }
        // A start comes before all else of its instant.
        let is_new =
            |other: &Highlight| self.events.iter().all(|told| (told.time, &told.text) != (other.time, &other.text));
        let others = Vec::from_iter(others.into_iter().filter(is_new));
        self.events.extend(others);
    }
}
