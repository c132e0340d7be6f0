//! Picks the events that matter: the cause, the cited operations, the faults, what they destroyed, and unusual output.
//!
//! Each is a fact of the whole run. Only the cause is measured; which other facts are told is a heuristic.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::Instant;
use rumormill_core::explanation::{Explanation, Highlight};
use rumormill_core::facts::health::FaultsEnded;
use rumormill_core::facts::{Author, ClientCall, FileChange, Harm, LostChange};
use rumormill_core::plan::{DiskFate, Fault};
use rumormill_core::time::nanos;

use super::cause::Cause;
use super::exchanges::{self, Exchange};
use super::facts::Operation;
use super::journal::{Input, Step};
use super::losses::Loss;
use super::narrate::{self, seconds, shorten_to};
use super::output::{Line, most_telling, weight};
use super::{Explainer, Recorded, wording};
use crate::engine::TypedControl;
use crate::recoveries::{is_input, is_recovery};
use crate::report::counted;
use crate::search::gravity::Gravity;

// How many facts of each kind are told. The last line counts the others.
const OPERATIONS_MAX: usize = 4;
const EXCHANGES_MAX: u8 = 8;
const FAULTS_MAX: usize = 6;
const FILES_MAX: usize = 4;
const RENAMES_MAX: usize = 2;
const LINKS_MAX: usize = 3;
const OUTPUT_MAX: usize = 8;
const STEPS_MAX: usize = 12;

/// The maximum number of characters shown of a call, a reply or a message, and of the cause.
const QUOTE_MAX: usize = 160;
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
    let mut story =
        Story { explainer, run, cause, end, events: Vec::new(), involved: BTreeSet::new(), omitted: Vec::new() };
    story.add_faults();
    story.add_operations();
    story.add_losses();
    story.add_lost_messages();
    if has_machines {
        story.add_race();
        story.add_hang();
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

/// Returns the step of the last strike that still lasts at the step `lead`. Its site tells what a crash has interrupted.
fn strike_in_effect(faults: &[(&Step, &Fault)], lead: usize) -> Option<usize> {
    let (lead, _) = faults.iter().find(|(step, _)| step.id == lead)?;
    faults.iter().rev().find_map(|(step, fault)| {
        let Fault::Strike { strike, .. } = fault else { return None };
        (step.id < lead.id && lead.time <= step.time + nanos(strike.length()?)).then_some(step.id)
    })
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
        // The end of a quoted line says nothing.
        event.text = text.replace("\\r\\n`", "`").replace("\\n`", "`");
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
            let mut text = wording::step(&told, names);
            // The violation has the traceback.
            text.truncate(text.find(": Traceback").unwrap_or(text.len()));
            // A machine's timer is its kernel's.
            let woken = text.strip_prefix("timer fires;").filter(|_| self.explainer.subject.hides_idle_steps);
            return (step.peer, woken.map(|effects| format!("wakes up;{effects}")).unwrap_or(text));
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
        self.add(step.time, peer, if self.is_cause(step) { rank::ESSENTIAL } else { rank }, text);
    }

    fn clause(&self, step: &Step) -> String {
        let text = match self.words(step) {
            (0, text) => text,
            (peer, text) if text.starts_with("timer ") => format!("{}'s {text}", self.name(peer)),
            (peer, text) => format!("{} {text}", self.name(peer)),
        };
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
        let rank_of = |step: &Step| {
            let details = journal.details.get(&step.id);
            let removes = details.is_some_and(|details| {
                details.changes.iter().any(|it| it.path.starts_with("view.") && wording::is_removal(it))
            });
            match details {
                _ if Some(step.id) == last || Some(step.id) == cause => rank::ESSENTIAL,
                _ if removes || self.sends_in_vain(step) || cause.is_some() && step.origin == cause => rank::LEAD,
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

    fn add_faults(&mut self) {
        let steps = self.run.journal.steps.iter().filter(|step| step.time <= self.end);
        let mut faults = Vec::from_iter(steps.filter_map(|step| Some((step, self.explainer.fault(step)?))));
        // A request to a host that is no call is an operator's command or signal.
        let is_action = |fault: &Fault| {
            self.explainer.subject.hides_idle_steps
                && matches!(fault, Fault::Request { text, .. } if ClientCall::parse(text).is_none() && FaultsEnded::parse(text).is_none())
        };
        faults.retain(|(_, fault)| is_action(fault) || !is_input(fault));
        faults.retain(|(_, fault)| !matches!(fault, Fault::DropInFlight | Fault::Sessions { .. }));
        let decisive = self.cause.step().map(|step| step.id);
        // What an operation has done is at risk soon after it, however much later that is noticed.
        let focus =
            self.run.facts.operations.values().map(|operation| *operation.span().end()).min().unwrap_or(self.end);
        let ends_life = |fault: &Fault| matches!(fault, Fault::Crash { .. } | Fault::Kill { .. });
        let crashes = faults.iter().filter(|(_, fault)| self.explainer.subject.hides_idle_steps && ends_life(fault));
        let next_crash = crashes.map(|(step, _)| step).find(|step| step.time >= focus).map(|step| step.id);
        let struck = [decisive, next_crash].map(|lead| strike_in_effect(&faults, lead?));
        let is_lead = |step: &Step| [decisive, next_crash].contains(&Some(step.id)) || struck.contains(&Some(step.id));
        faults.sort_by_key(|(step, fault)| {
            let is_mild = matches!(fault, Fault::Link { .. } | Fault::Conditions(_) | Fault::Intercept { .. });
            (!is_lead(step), is_mild, Gravity::of(fault), step.time.abs_diff(focus))
        });
        self.omit(faults.len().saturating_sub(FAULTS_MAX), "fault");
        faults.truncate(FAULTS_MAX);
        faults.sort_by_key(|(step, _)| step.id);
        for (step, fault) in faults {
            let rank = if is_recovery(fault) { rank::DETAIL } else { rank::LEAD };
            self.add_step(step, if is_lead(step) { rank::ESSENTIAL } else { rank });
            let last_input = self.is_cause(step).then(|| self.last_input_before(step)).flatten();
            for interrupted in last_input.into_iter().chain(self.last_act_before(step, fault)) {
                self.add_step(&interrupted, rank::DETAIL);
            }
            self.add_last_renames_before(step);
        }
    }

    /// Tells a cause that is no fault. The story would otherwise begin only with the symptom.
    fn add_race(&mut self) {
        if let Some(step) = self.cause.step().filter(|step| step.peer > 0) {
            self.add_step(&step, rank::ESSENTIAL);
        }
    }

    /// Tells since when the servers have left their clients waiting, and where they wait themselves.
    fn add_hang(&mut self) {
        let Recorded { journal, facts, engine, .. } = self.run;
        let called = facts.operations.values().map(|operation| operation.invoked).max();
        let is_known = journal.steps.iter().rfind(|step| step.peer > 0).is_some_and(|last| Some(last.time) >= called);
        for step in
            exchanges::first_unanswered(self.run).into_iter().filter(|_| self.explainer.never_recovers() && is_known)
        {
            let waits = engine.state(step.peer).and_then(|state| (self.explainer.subject.waits)(state.as_any()));
            let place = waits.map(|calls| format!("; in the end its threads wait in {calls}")).unwrap_or_default();
            let request = self.quoted(&[step]).unwrap_or("a request".into());
            self.add(
                step.time,
                step.peer,
                rank::ESSENTIAL,
                format!("gets {request}, and answers no client from here on{place}"),
            );
        }
    }

    /// An assertion cites no operation, so what a fault has interrupted is often the only lead.
    fn last_act_before(&self, fault_step: &Step, fault: &Fault) -> Option<Step> {
        let (Fault::Crash { peers } | Fault::Kill { peers } | Fault::Shutdown { peers } | Fault::Pause { peers }) =
            fault
        else {
            return None;
        };
        let journal = &self.run.journal;
        let settings = self.explainer.settings;
        let hit = self.explainer.is_of_assertion().then(|| peers.resolve(settings.seed, settings.peers))?;
        let mut own = journal.steps.iter().rev().filter(|step| step.id < fault_step.id && hit.contains(&step.peer));
        let is_active = |step: &&Step| {
            let has_data = |details: &super::details::Details| details.payload.is_some() && details.has_payload();
            journal.details.get(&step.id).is_some_and(|details| has_data(details) || !details.only_sends())
        };
        own.find(is_active).copied()
    }

    /// What a machine has forgotten is often the request that it was serving.
    fn last_input_before(&self, crash: &Step) -> Option<Step> {
        let journal = &self.run.journal;
        if self.explainer.is_of_assertion() || !self.explainer.subject.hides_idle_steps {
            return None;
        }
        let ids = self.explainer.interrupted(journal, crash).into_iter();
        let mut steps = ids.filter_map(|id| Some(journal.steps[journal.position(id)?]));
        let step = steps
            .find(|step| matches!(step.input, Input::Message { .. }) && journal.details[&step.id].has_payload())?;
        (!self.explainer.cited(self.run).contains(&step.id)).then_some(step)
    }

    /// A crash can leave a rotation or a checkpoint half done, without the loss of any change. Those of a start are routine.
    fn add_last_renames_before(&mut self, crash: &Step) {
        let journal = &self.run.journal;
        let [peer] = self.explainer.taken_down(crash)[..] else { return };
        let is_input =
            |step: &&Step| step.peer == peer && matches!(step.input, Input::Message { .. } | Input::Request(_));
        let start =
            journal.steps.iter().rfind(|step| step.peer == peer && step.input == Input::Start && step.id < crash.id);
        let serving =
            start.and_then(|start| journal.steps.iter().filter(is_input).find(|step| step.id > start.id)).or(start);
        let Some((serving, describer)) = serving.zip(journal.describer.as_ref()) else { return };
        let changes = describer.losses.renames_and_removals(peer);
        for (time, change) in changes.filter(|(time, _)| (serving.time..crash.time).contains(time)).take(RENAMES_MAX) {
            self.add(time, peer, rank::DETAIL, wording::file_change(change));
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

    fn add_operations(&mut self) {
        let facts = &self.run.facts;
        let skipped = facts.operations.len().saturating_sub(OPERATIONS_MAX);
        self.omit(skipped, "cited operation");
        let cited = facts.operations.values().skip(skipped);
        let sources = cited.clone().filter_map(|read| facts.source_of(read));
        let mut ranked = BTreeMap::from_iter(cited.chain(sources).map(|it| (it.id, (it, rank::ESSENTIAL))));
        // A wrong count cites only its read. After shrinking, a few other calls are likely to matter too.
        for other in facts.other_writes.values().filter(|_| facts.other_writes.len() <= OPERATIONS_MAX) {
            ranked.entry(other.id).or_insert((other, rank::DETAIL));
        }
        for (operation, rank) in ranked.into_values() {
            let call = format!("#{} {}", operation.id, shorten_to(&wording::operation(&operation.text), QUOTE_MAX));
            let Some(reply) = &operation.reply else {
                let client = operation.owner.or(facts.calls.get(&operation.id).map(|(client, ..)| *client));
                self.add(operation.invoked, client.unwrap_or(0), rank, format!("{call}: no reply"));
                continue;
            };
            let result = shorten_to(&wording::reply(&operation.text, &reply.text), QUOTE_MAX);
            let text = format!("{call}: {result} (called at {})", seconds(operation.invoked));
            self.add(reply.time, reply.peer, rank, text);
            if self.explainer.subject.hides_idle_steps && rank == rank::ESSENTIAL {
                self.add_exchanges(operation);
            }
        }
    }

    /// Returns the data of deliveries, unless that is only bytes without words.
    fn quoted(&self, steps: &[&Step]) -> Option<String> {
        let payloads = steps.iter().map(|step| self.run.journal.details[&step.id].payload());
        let readable = Vec::from_iter(payloads.filter(|payload| !payload.starts_with("b\"")));
        (!readable.is_empty()).then(|| shorten_to(&readable.join(" "), QUOTE_MAX))
    }

    /// A client may greet a server first. So the exchanges begin with the first that has the operation's argument.
    fn add_exchanges(&mut self, operation: &Operation) {
        let exchanges = exchanges::of(self.run, operation);
        let call = wording::operation(&operation.text);
        let argument = call.split_once(' ').map(|(_, argument)| argument);
        let has_argument = |exchange: &Exchange<'_>| {
            let request = self.quoted(&exchange.requests).unwrap_or_default();
            request.split([' ', '`']).any(|word| Some(word) == argument)
        };
        let first = exchanges.iter().position(has_argument).unwrap_or(0);
        for (age, exchange) in (0..EXCHANGES_MAX).zip(exchanges[first..].iter().rev()) {
            self.add_exchange(operation.id, exchange, age == 0);
        }
    }

    fn add_exchange(&mut self, id: u64, Exchange { requests, answer }: &Exchange<'_>, is_last: bool) {
        let Step { time, peer, .. } = *requests[0];
        self.involved.insert(peer);
        // A hang has an event of its own.
        if answer.is_none() && self.explainer.never_recovers() {
            return;
        }
        let answer = answer.and_then(|answer| self.quoted(&[answer])).map(|text| format!(", and answers {text}"));
        let request = self.quoted(requests);
        let (rank, part) = if is_last { (rank::DETAIL, "last exchange of") } else { (rank::BACKGROUND, "for") };
        let rank = rank + u8::from(request.is_none());
        let request = request.unwrap_or("a request".into());
        self.add(time, peer, rank, format!("gets {request}{} ({part} #{id})", answer.unwrap_or_default()));
    }

    /// Returns the cited operation that was in progress when a lost change was made, and that was acknowledged.
    fn operation_of(&self, loss: &Loss) -> Option<u64> {
        let written = loss.written?;
        let during = self.run.facts.operations.values().filter(|operation| operation.span().contains(&written));
        let acknowledged = during.filter(|operation| operation.reply.as_ref().is_some_and(|reply| reply.is_success));
        // A call that has long been waiting is unlikely to have made it.
        acknowledged.max_by_key(|operation| operation.invoked).map(|operation| operation.id)
    }

    /// Whether a fault of the disk, and not a power cut, may have removed the change.
    fn has_other_cause(&self, loss: &Loss) -> bool {
        self.run.engine.shards[0].timeline.iter().any(|entry| {
            matches!(entry.fault, Fault::Disk { .. } | Fault::Restart { disk: DiskFate::Lost, .. })
                && (loss.written.unwrap_or(0)..=loss.booted).contains(&entry.at)
                && entry.names(loss.peer)
        })
    }

    /// Tells a few losses, or of many one for each of a few files.
    ///
    /// It prefers what was written during a cited operation, then files that
    /// the violation or unusual output names, then changes of contents or names over creations, and then the latest.
    fn add_losses(&mut self) {
        let mut losses =
            Vec::from_iter(self.losses().filter(|loss| loss.booted <= self.end && !self.has_other_cause(loss)));
        let output = self.unusual_output();
        let texts = output.iter().map(|line| line.text.as_str()).chain([self.explainer.report.failure_text()]);
        let words =
            texts.flat_map(|text| text.split(|letter: char| !letter.is_alphanumeric() && !"._-".contains(letter)));
        let words = BTreeSet::from_iter(words.filter(|word| word.contains(char::is_alphabetic)));
        losses.sort_by_cached_key(|loss| {
            let is_named = loss.last_path().rsplit('/').next().is_some_and(|name| words.contains(name));
            let has_data = matches!(loss.change, FileChange::Write { .. } | FileChange::Rename { .. });
            Reverse((self.operation_of(loss).is_some(), is_named, has_data, loss.written))
        });
        let count = losses.len();
        let mut files = BTreeSet::new();
        // With such a lead, the losses of earlier power cuts would only distract.
        let lead = losses.iter().filter(|loss| self.operation_of(loss).is_some()).filter_map(|loss| loss.written).min();
        losses.retain(|loss| Some(loss.booted) >= lead);
        let are_few = losses.len() <= FILES_MAX;
        losses.retain(|loss| are_few || files.len() < FILES_MAX && files.insert((loss.peer, loss.last_path())));
        self.omit(count - losses.len(), "lost file change");
        for (place, loss) in losses.into_iter().enumerate() {
            self.involved.insert(loss.peer);
            let rank = if place == 0 { rank::ESSENTIAL } else { rank::DETAIL };
            self.add(loss.written.unwrap_or(loss.booted), loss.peer, rank, self.describe_loss(loss));
        }
    }

    fn describe_loss(&self, loss: &Loss) -> String {
        let during = self.operation_of(loss).map(|id| format!(" during #{id}")).unwrap_or_default();
        let renamed =
            loss.renamed.as_ref().map(|path| format!(" (later renamed to {})", path.trim_start_matches("/host/")));
        let object = if loss.change.is_of_directory() { "the directory" } else { "the file" };
        let harm = match loss.harm {
            Harm::Lost => "undoes this",
            Harm::Torn => "tears this",
            _ => "leaves zeros there",
        };
        let change = wording::file_change(&loss.change);
        let renamed = renamed.unwrap_or_default();
        format!("{change}{renamed}{during}, but has not synced {object} when the power cut {harm}")
    }

    /// Counts the messages that were lost on each link between the first cited call and the failure.
    fn add_lost_messages(&mut self) {
        let Recorded { facts, journal, .. } = self.run;
        let Some(start) = facts.operations.values().map(|operation| operation.invoked).min() else { return };
        let mut links: BTreeMap<(u32, u32, &str), Vec<u64>> = BTreeMap::new();
        for sent in journal.sends.values().filter(|sent| !sent.is_delivered && !sent.input.is_transport()) {
            if let Some(why) = &sent.loss
                && let Some(step) = sent.origin.and_then(|id| journal.position(id)).map(|index| journal.steps[index])
                && (start..=self.end).contains(&step.time)
            {
                links.entry((step.peer, sent.to as u32, why)).or_default().push(step.time);
            }
        }
        let Some(&first) = links.values().flatten().min() else { return };
        let mut links = Vec::from_iter(links);
        links.sort_by_key(|((from, to, _), times)| {
            Reverse(([from, to].iter().filter(|peer| self.involved.contains(peer)).count(), times.len()))
        });
        self.omit(links.iter().skip(LINKS_MAX).map(|(_, times)| times.len()).sum(), "lost message");
        let told = links.iter().take(LINKS_MAX).map(|((from, to, why), times)| {
            format!("{} from {} to {} ({why})", times.len(), self.name(*from), self.name(*to))
        });
        let text = format!("messages lost from here on: {}", Vec::from_iter(told).join(", "));
        self.add(first, 0, rank::DETAIL, text);
    }

    fn is_marked(&self, line: &Line) -> bool {
        self.cause.passing.as_ref().is_some_and(|run| run.facts.output.lacks(line.peer, &line.text))
    }

    /// Returns the lines that are new since the story's first entry. The passing run may share most of the faults, so
    /// its lines count too if they report trouble.
    fn unusual_output(&self) -> Vec<&'a Line> {
        let Some(start) = self.events.iter().map(|event| event.time.as_nanos()).min().or(self
            .run
            .facts
            .calls
            .is_empty()
            .then_some(0))
        else {
            return Vec::new();
        };
        let mut lines = self.run.facts.output.lines();
        lines.retain(|line| (start..=self.end).contains(&line.time));
        // An indented line continues another.
        lines.retain(|line| !line.text.starts_with(char::is_whitespace));
        // Faults and losses have entries of their own.
        lines.retain(|line| match line.author {
            Author::Fault => false,
            Author::Disk => LostChange::parse(&line.text).is_none(),
            _ => true,
        });
        // The few lines of a quiet program need no choice.
        if lines.len() <= OUTPUT_MAX {
            return lines;
        }
        // A host that restarts has much to say that is new, and harmless.
        let restarts = self.run.journal.steps.iter().filter(|step| step.input == Input::Start && step.activation > 0);
        let restarted = BTreeSet::from_iter(restarts.map(|step| step.peer));
        let is_unusual = |line: &Line| self.cause.passing.is_none() || self.is_marked(line);
        // An assertion has few other leads.
        let may_be_harmless = |line: &Line| restarted.contains(&line.peer) && !self.explainer.is_of_assertion();
        lines.retain(|line| weight(&line.text) > 0 || is_unusual(line) && !may_be_harmless(line));
        lines
    }

    fn add_output(&mut self) {
        let mut lines = self.unusual_output();
        let count = lines.len();
        // The violation of a crash quotes what matters of its report.
        if let Some(violation) = self.explainer.report.violations.first() {
            let is_quoted = |line: &Line| line.peer == violation.peer && violation.text.contains(&line.text);
            let quoted = lines.iter().find(|line| is_quoted(line)).map_or(u64::MAX, |line| line.time);
            // A service that never recovers repeats itself, and the first time is what matters.
            lines.retain(|line| line.peer != violation.peer || line.time < quoted || self.explainer.is_of_health());
        }
        let bonus =
            |line: &Line| 2 * (usize::from(self.involved.contains(&line.peer)) + usize::from(self.is_marked(line)));
        let telling = most_telling(&lines, bonus, OUTPUT_MAX);
        self.omit(count - telling.len(), "new log line");
        for line in telling {
            let is_marked = self.is_marked(line);
            let rank = match weight(&line.text) {
                0 => rank::BACKGROUND + u8::from(!is_marked),
                _ => rank::LEAD + u8::from(!is_marked),
            };
            let verb = if line.author == Author::Disk { "" } else { "logs: " };
            self.add(line.time, line.peer, rank, format!("{verb}{}", wording::log_line(&line.text)));
        }
    }
}
