//! Tells a failure in a few lines: the cited operations, the faults, what they destroyed, and unusual output.
//!
//! Each line is a fact of the whole run. Which facts are told is a heuristic, so no line claims to be the cause.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::explanation;
use rumormill_core::facts::health::FaultsEnded;
use rumormill_core::facts::{Author, ClientCall, FileChange, LostChange};
use rumormill_core::plan::{DiskFate, Fault};
use rumormill_core::property::label;
use rumormill_core::time::nanos;

use super::facts::Operation;
use super::journal::{Input, Journal, Step};
use super::losses::Loss;
use super::narrate::{self, MARK, counted, seconds, shorten_to};
use super::output::{Line, most_telling, weight};
use super::turning_point::TurningPoint;
use super::{Explainer, Recorded};
use crate::recoveries::is_input;
use crate::search::gravity::Gravity;

// How many facts of each kind are told. The last line counts the others.
const OPERATIONS_MAX: usize = 4;
const FAULTS_MAX: usize = 6;
const FILES_MAX: usize = 4;
const RENAMES_MAX: usize = 2;
const LINKS_MAX: usize = 3;
const OUTPUT_MAX: usize = 8;
const EFFECTS_MAX: usize = 2;

/// The maximum number of characters shown of a call, a reply or a message.
const QUOTE_MAX: usize = 160;

struct Story<'a> {
    explainer: &'a Explainer<'a>,
    run: &'a Recorded,
    turning_point: Option<&'a TurningPoint>,
    /// The time at which the failure was visible.
    end: u64,
    /// The time and the lines of each entry.
    entries: Vec<(u64, Vec<String>)>,
    /// The hosts that have answered a cited operation, or lost data.
    involved: BTreeSet<u32>,
    /// What is left out, such as `3 faults`.
    omitted: Vec<String>,
    has_marks: bool,
}

/// Returns a heading and the story's lines. A protocol whose violation cites no operation has none.
pub(super) fn tell(explainer: &Explainer<'_>, run: &Recorded, turning_point: Option<&TurningPoint>) -> Vec<String> {
    let has_machines = explainer.subject.hides_idle_steps;
    if !has_machines && run.facts.operations.is_empty() {
        return Vec::new();
    }
    let ends = run.facts.operations.values().map(|operation| *operation.span().end());
    let end = ends.max().filter(|_| explainer.is_at_end() && !explainer.never_recovers()).unwrap_or(explainer.end());
    let mut story = Story {
        explainer,
        run,
        turning_point,
        end,
        entries: Vec::new(),
        involved: BTreeSet::new(),
        omitted: Vec::new(),
        has_marks: false,
    };
    story.add_faults();
    story.add_operations();
    story.add_losses();
    story.add_lost_messages();
    if has_machines {
        story.add_race();
        story.add_output();
        story.add_commands();
    }
    story.into_lines()
}

/// Returns the deliveries of the last data that an operation's client sent to a host, and of that host's answer.
pub(super) fn last_exchange<'a>(journal: &'a Journal, operation: &Operation) -> Option<[&'a Step; 2]> {
    let client = operation.reply.as_ref()?.peer;
    let during = journal.steps.iter().rev().filter(|step| operation.span().contains(&step.time));
    let mut deliveries = during.filter_map(|step| match step.input {
        Input::Message { from, .. } if journal.details.get(&step.id)?.has_payload() => Some((from, step)),
        _ => None,
    });
    // Where the journal ends before the reply, the last exchange is unknown.
    journal.steps.iter().rfind(|step| step.peer == client).filter(|step| step.time >= *operation.span().end())?;
    let (server, answer) = deliveries.find(|(_, step)| step.peer == client)?;
    let (_, request) = deliveries.find(|(from, step)| (*from, step.peer) == (client, server))?;
    Some([request, answer])
}

/// Returns the step of the last strike that still lasts at the step `lead`. Its site tells what a crash has interrupted.
fn strike_in_effect(faults: &[(&Step, &Fault)], lead: usize) -> Option<usize> {
    let (lead, _) = faults.iter().find(|(step, _)| step.id == lead)?;
    faults.iter().rev().find_map(|(step, fault)| {
        let Fault::Strike { strike, .. } = fault else { return None };
        (step.id < lead.id && lead.time <= step.time + nanos(strike.length()?)).then_some(step.id)
    })
}

fn in_one_line(step: explanation::Step) -> String {
    let parts = [step.headline()].into_iter().chain(step.effects.into_iter().take(EFFECTS_MAX));
    let parts = Vec::from_iter(parts.map(|part| shorten_to(&part, QUOTE_MAX)));
    format!("at {}: {}", seconds(step.time.as_nanos()), parts.join("; "))
}

impl Story<'_> {
    fn name(&self, peer: u32) -> String {
        self.run.facts.names.of(peer)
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
        let turning_step = self.turning_point.and_then(|point| point.step).map(|step| step.id);
        // What an operation has done is at risk soon after it, however much later that is noticed.
        let focus =
            self.run.facts.operations.values().map(|operation| *operation.span().end()).min().unwrap_or(self.end);
        let ends_life = |fault: &Fault| matches!(fault, Fault::Crash { .. } | Fault::Kill { .. });
        let crashes = faults.iter().filter(|(_, fault)| self.explainer.subject.hides_idle_steps && ends_life(fault));
        let next_crash = crashes.map(|(step, _)| step).find(|step| step.time >= focus).map(|step| step.id);
        let struck = [turning_step, next_crash].map(|lead| strike_in_effect(&faults, lead?));
        faults.sort_by_key(|(step, fault)| {
            let is_mild = matches!(fault, Fault::Link { .. } | Fault::Conditions(_) | Fault::Intercept { .. });
            let is_lead = [turning_step, next_crash].contains(&Some(step.id)) || struck.contains(&Some(step.id));
            (!is_lead, is_mild, Gravity::of(fault), step.time.abs_diff(focus))
        });
        self.omit(faults.len().saturating_sub(FAULTS_MAX), "fault");
        faults.truncate(FAULTS_MAX);
        faults.sort_by_key(|(step, _)| step.id);
        for (step, fault) in faults {
            let mut text = self.run.facts.names.in_fault(&fault.describe(self.explainer.settings.peers));
            if Some(step.id) == turning_step {
                text += " (the turning point)";
            }
            let last_act = self.last_act_before(step, fault).or_else(|| self.last_renames_before(step));
            let last_input = (Some(step.id) == turning_step).then(|| self.last_input_before(step)).flatten();
            self.entries.push((step.time, [text].into_iter().chain(last_input).chain(last_act).collect()));
        }
    }

    /// Tells a turning point that is the arrival of a message. Without faults, the story would begin only with the symptom.
    fn add_race(&mut self) {
        let step = self.turning_point.and_then(|point| point.step);
        if let Some(step) = step.filter(|step| matches!(step.input, Input::Message { .. }) && step.time <= self.end) {
            let arrival = shorten_to(&narrate::alone(self.run, &step).headline(), QUOTE_MAX);
            self.entries.push((step.time, vec![format!("{arrival} (the turning point)")]));
        }
    }

    /// An assertion cites no operation, so what a fault has interrupted is often the only lead.
    fn last_act_before(&self, fault_step: &Step, fault: &Fault) -> Option<String> {
        let (Fault::Crash { peers } | Fault::Kill { peers } | Fault::Shutdown { peers } | Fault::Pause { peers }) =
            fault
        else {
            return None;
        };
        let journal = &self.run.journal;
        let settings = self.explainer.settings;
        let hit = self.explainer.is_of_assertion().then(|| peers.resolve(settings.seed, settings.peers))?;
        let own = journal.steps.iter().rev().filter(|step| step.id < fault_step.id && hit.contains(&step.peer));
        let active = own.filter(|step| {
            journal.details.get(&step.id).is_some_and(|details| details.has_payload() || !details.only_sends())
        });
        let told = active
            .map(|step| narrate::alone(self.run, step))
            .find(|told| told.sent.is_some() || !told.effects.is_empty())?;
        Some(format!("its last step, {}", in_one_line(told)))
    }

    /// What a machine has forgotten is often the request that it was serving.
    fn last_input_before(&self, crash: &Step) -> Option<String> {
        let journal = &self.run.journal;
        if self.explainer.is_of_assertion() || !self.explainer.subject.hides_idle_steps {
            return None;
        }
        let ids = self.explainer.interrupted(journal, crash).into_iter();
        let mut steps = ids.filter_map(|id| Some(journal.steps[journal.position(id)?]));
        let step = steps
            .find(|step| matches!(step.input, Input::Message { .. }) && journal.details[&step.id].has_payload())?;
        let is_told = self.explainer.cited(self.run).contains(&step.id);
        (!is_told).then(|| format!("before that, {}", in_one_line(narrate::alone(self.run, &step))))
    }

    /// A crash can leave a rotation or a checkpoint half done, without the loss of any change.
    fn last_renames_before(&self, crash: &Step) -> Option<String> {
        let journal = &self.run.journal;
        let [peer] = self.explainer.taken_down(crash)[..] else { return None };
        let start =
            journal.steps.iter().rfind(|step| step.peer == peer && step.input == Input::Start && step.id < crash.id)?;
        let changes = journal.describer.as_ref()?.losses.renames_and_removals(peer);
        let latest = changes.filter(|(time, _)| (start.time..crash.time).contains(time)).take(RENAMES_MAX);
        let mut told = Vec::from_iter(latest.map(|(time, change)| format!("{change} at {}", seconds(time))));
        told.reverse();
        (!told.is_empty()).then(|| format!("its last renames or removals: {}", told.join("; ")))
    }

    fn add_commands(&mut self) {
        for (time, text) in self.run.facts.commands.illnesses.values().filter(|_| self.explainer.is_of_health()) {
            self.entries.push((*time, vec![format!("{text}; it is never well again")]));
        }
        let (told, skipped) = self.run.facts.commands.told();
        self.omit(skipped, "earlier command");
        // A start comes before all else of its instant.
        for (time, peer, text) in told.into_iter().rev() {
            let text = format!("{} {text}", self.name(peer));
            if !self.entries.iter().any(|(at, lines)| *at == time && lines[0].ends_with(&text)) {
                self.entries.insert(0, (time, vec![text]));
            }
        }
    }

    fn add_operations(&mut self) {
        let Recorded { facts, journal, .. } = self.run;
        let skipped = facts.operations.len().saturating_sub(OPERATIONS_MAX);
        self.omit(skipped, "cited operation");
        let cited = facts.operations.values().skip(skipped);
        let sources = cited.clone().filter_map(|read| facts.source_of(read));
        for operation in
            BTreeMap::from_iter(cited.chain(sources).map(|operation| (operation.id, operation))).into_values()
        {
            let call = format!("#{} {}", operation.id, shorten_to(&operation.text, QUOTE_MAX));
            let Some(reply) = &operation.reply else {
                self.entries.push((operation.invoked, vec![format!("{call} is called, and gets no reply")]));
                continue;
            };
            let verb = if reply.is_success { "is acknowledged" } else { "ends without success" };
            let client = self.name(reply.peer);
            let invoked = seconds(operation.invoked);
            let result = shorten_to(&reply.text, QUOTE_MAX);
            let mut lines = vec![format!("{call}, called at {invoked}, {verb} at {client}: {result}")];
            if let Some(steps) = last_exchange(journal, operation).filter(|_| self.explainer.subject.hides_idle_steps) {
                let [request, answer] = steps.map(|step| shorten_to(journal.details[&step.id].payload(), QUOTE_MAX));
                lines.push(format!("last exchange, with {}: {request} → {answer}", self.name(steps[0].peer)));
                self.involved.insert(steps[0].peer);
            }
            self.entries.push((reply.time, lines));
        }
    }

    /// Returns the cited operation that was in progress when a lost change was made, and that was acknowledged.
    fn operation_of(&self, loss: &Loss) -> Option<u64> {
        let written = loss.written?;
        let mut during = self.run.facts.operations.values().filter(|operation| operation.span().contains(&written));
        during
            .find(|operation| operation.reply.as_ref().is_some_and(|reply| reply.is_success))
            .map(|operation| operation.id)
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
        let all = self.run.journal.describer.iter().flat_map(|describer| &describer.losses.all);
        let mut losses = Vec::from_iter(all.filter(|loss| loss.booted <= self.end && !self.has_other_cause(loss)));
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
        for loss in losses {
            self.involved.insert(loss.peer);
            self.entries.push((loss.booted, vec![self.describe_loss(loss)]));
        }
    }

    fn describe_loss(&self, loss: &Loss) -> String {
        let host = self.name(loss.peer);
        let lost = LostChange { change: &loss.change, harm: loss.harm };
        let during = self.operation_of(loss).map(|id| format!(", during #{id}")).unwrap_or_default();
        let when = loss.written.map(|time| format!("done at {}{during}; ", seconds(time))).unwrap_or_default();
        let object = if loss.change.is_of_directory() { "the directory" } else { "it" };
        let renamed = loss.renamed.as_ref().map(|path| format!(", later renamed to {path}")).unwrap_or_default();
        format!("at {host}, {lost}{renamed} ({when}no later sync of {object} had finished)")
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
        self.entries.push((first, vec![format!("messages lost from here on: {}", Vec::from_iter(told).join(", "))]));
    }

    fn is_marked(&self, line: &Line) -> bool {
        self.turning_point.is_some_and(|point| point.passing.facts.output.lacks(line.peer, &line.text))
    }

    /// Returns the lines that are new since the story's first entry. The passing run may share most of the faults, so
    /// its lines count too if they report trouble.
    fn unusual_output(&self) -> Vec<&Line> {
        let Some(start) = self.entries.iter().map(|(time, _)| *time).min() else { return Vec::new() };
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
        let is_unusual = |line: &Line| self.turning_point.is_none() || self.is_marked(line);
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
        let entry = |line: &Line| {
            let mark = if self.is_marked(line) { MARK } else { "" };
            let name = self.name(line.peer);
            let text = &line.text;
            let told = if line.author == Author::Disk {
                format!("at {name}, {text}")
            } else {
                format!("{mark}{name} logs: {text}")
            };
            (line.time, vec![told])
        };
        let telling = most_telling(&lines, bonus, OUTPUT_MAX);
        let entries = Vec::from_iter(telling.iter().copied().map(entry));
        self.has_marks = telling.iter().any(|line| line.author == Author::Peer && self.is_marked(line));
        self.omit(count - entries.len(), "new log line");
        self.entries.extend(entries);
    }

    fn into_lines(mut self) -> Vec<String> {
        if self.entries.is_empty() {
            return Vec::new();
        }
        if let Some(violation) = self.explainer.report.violations.first().filter(|violation| violation.peer > 0)
            && !self.explainer.is_of_health()
        {
            let text = format!("{} violates {}", self.name(violation.peer), label(&violation.property));
            self.entries.push((self.explainer.end(), vec![text]));
        }
        self.entries.sort_by_key(|(time, _)| *time);
        let legend = if self.has_marks { " (! marks a line that the nearest passing run lacks)" } else { "" };
        let mut lines = vec![format!("What happened{legend}:")];
        for (time, entry) in &self.entries {
            lines.push(format!("{:>10}  {}", seconds(*time), entry[0]));
            lines.extend(entry[1..].iter().map(|line| format!("{:14}{line}", "")));
        }
        if !self.omitted.is_empty() {
            lines.push(format!("{:12}Left out: {}.", "", self.omitted.join(", ")));
        }
        lines
    }
}
