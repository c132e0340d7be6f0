//! Picks the events that matter: the cause, the cited operations, the faults, what they destroyed, and unusual output.
//!
//! The *story* is the short list of these events on a failure's screen. Each event is a fact of the whole run. Only the
//! cause is measured; which other facts are told is a heuristic. Each submodule adds one kind of event.

mod commands;
mod faults;
mod losses;
mod operations;
mod output;
mod sentences;
mod steps;

use std::collections::BTreeSet;

use rumormill_core::Instant;
use rumormill_core::explanation::{Explanation, Highlight};
use rumormill_sim::report::counted;

use super::analysis::{Analysis, Selection};
use super::cause::Cause;
use super::harm::Harms;
use super::journal::Step;
use super::losses::Loss;
use super::narrate::{left_out, seconds};
use super::wording::Room;
use super::{Explainer, Recorded, wording};

/// What a headline calls several servers, or unknown ones.
pub(super) const SERVICE: &str = "the service";

/// A story of machines that has fewer events than this, and no cited operation, is filled up with steps.
const FEW_EVENTS: usize = 6;

/// The [ranks](Highlight::rank) of events. A screen that is too short leaves out the highest numbers first.
mod rank {
    pub const ESSENTIAL: u8 = 0;
    pub const IMPORTANT: u8 = 1;
    pub const DETAIL: u8 = 2;
    pub const BACKGROUND: u8 = 3;
    /// Behind all steps of a protocol.
    pub const FILLER: u8 = 20;
}

/// A story while its events are collected.
struct Story<'a> {
    explainer: &'a Explainer<'a>,
    /// The whole run.
    run: &'a Recorded,
    cause: &'a Cause,
    harms: &'a Harms<'a>,
    /// The step that has done the harm, if one is suspect.
    harmful: Option<Step>,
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

/// Returns the time at which the failure was visible. If a check at the end of the run has found fault with some
/// operations, that is the end of the last of them.
pub(super) fn end_of(explainer: &Explainer<'_>, run: &Recorded) -> u64 {
    if !explainer.is_at_end() || explainer.never_recovers() {
        return explainer.end();
    }
    let last_end = run.facts.operations.values().map(|operation| operation.end()).max();
    last_end.unwrap_or(explainer.end())
}

/// Fills in the headline, the events and the cause.
pub(super) fn tell(analysis: &Analysis<'_>, harms: &Harms<'_>, selection: &Selection, explanation: &mut Explanation) {
    let Analysis { explainer, whole: run, cause, scores, .. } = analysis;
    let has_machines = explainer.has_machines();
    let cites_operations = !run.facts.operations.is_empty();

    let mut story = Story::new(analysis, harms, selection.harmful);
    story.add_faults();
    story.add_operations();
    story.add_losses();
    story.add_lost_messages();
    if has_machines {
        story.add_decisive_activation();
        story.add_hang();
        story.add_conversation();
        story.add_output();
        story.add_illnesses();
        story.add_commands();
    }
    // Without cited calls, what machines say to each other is all that there is.
    if !has_machines || (!cites_operations && story.events.len() < FEW_EVENTS) {
        story.add_steps(&selection.steps, &analysis.candidates, scores);
    }
    // The event of an operation begins with its number. It is told last in its instant, as the result of the others.
    story.events.sort_by_key(|event| (event.time, event.text.starts_with('#')));

    explanation.headline = wording::headline(&explainer.report, &run.facts.names, &story.system_name());
    explanation.curve.clone_from(&cause.curve);
    let lead = story.lead();
    explanation.cause = lead.as_ref().map(|lead| lead.step.event);
    explanation.turning_point = vec![cause.describe(lead)];
    if (has_machines || cites_operations) && !story.events.is_empty() {
        explanation.story = story.lines();
    }
    explanation.events = story.events;
}

impl<'a> Story<'a> {
    fn new(analysis: &'a Analysis<'a>, harms: &'a Harms<'a>, harmful: Option<Step>) -> Self {
        let Analysis { explainer, whole: run, cause, .. } = analysis;
        Self {
            explainer,
            run,
            cause,
            harms,
            harmful,
            end: end_of(explainer, run),
            events: Vec::new(),
            involved: BTreeSet::new(),
            quoted_clients: BTreeSet::new(),
            omitted: Vec::new(),
        }
    }

    /// Adds an event of a peer, or of the network if `peer` is 0. An event that is already told is merged into that
    /// one.
    fn add(&mut self, time: u64, peer: u32, rank: u8, text: String) {
        let mut event = Highlight::default();
        event.time = Instant::from_nanos(time);
        event.who = if peer == 0 { String::new() } else { self.name(peer) };
        event.text = wording::without_line_ends(&text);
        event.rank = rank;
        match self.events.iter_mut().find(|known| is_same_event(known, &event)) {
            Some(known) => merge(known, event),
            None => self.events.push(event),
        }
    }

    /// Adds a step as an event. The cause is always essential, and another step is left out if it does nothing.
    fn add_step(&mut self, step: &Step, rank: u8) {
        let is_important = rank <= rank::IMPORTANT || self.is_cause(step);
        let sentence = self.sentence(step, if is_important { Room::TWO_LINES } else { Room::ONE_LINE });
        if self.is_cause(step) {
            self.add(step.time, sentence.peer, rank::ESSENTIAL, sentence.text);
        } else if sentence.text != wording::WAKES_UP {
            self.add(step.time, sentence.peer, rank, sentence.text);
        }
    }

    /// Tells a cause that is no fault, as in a race. The story would otherwise begin only with the symptom.
    fn add_decisive_activation(&mut self) {
        if let Some(step) = self.cause.step
            && step.is_activation()
        {
            self.add_step(&step, rank::ESSENTIAL);
        }
    }

    /// Notes that `count` things of one kind are left out.
    fn omit(&mut self, count: usize, noun: &str) {
        if count > 0 {
            self.omitted.push(counted(count, noun));
        }
    }

    /// Formats the story as lines of text.
    fn lines(&self) -> Vec<String> {
        let mut lines = vec!["What happened:".to_string()];
        for event in &self.events {
            let sentence = format!("{} {}", event.who, event.text);
            lines.push(format!("{:>10}  {}", seconds(event.time.as_nanos()), sentence.trim_start()));
        }
        if !self.omitted.is_empty() {
            lines.push(left_out(&self.omitted.join(", ")));
        }
        lines
    }

    /// Returns the name of the host that has served the clients if there is only one, and otherwise [`SERVICE`].
    fn system_name(&self) -> String {
        let clients = self.run.facts.clients();
        let hosts = self.run.facts.names.iter().map(|(peer, name)| (peer as u32, name));
        let servers: Vec<_> =
            hosts.filter(|(peer, name)| !clients.contains(peer) && !name.starts_with("client")).collect();
        match servers[..] {
            [(peer, name)] if self.involved.contains(&peer) && !clients.is_empty() => name.into(),
            _ => SERVICE.into(),
        }
    }

    fn name(&self, peer: u32) -> String {
        self.run.facts.names.of(peer)
    }

    fn is_cause(&self, step: &Step) -> bool {
        self.cause.step.is_some_and(|cause| cause.id == step.id)
    }

    /// Returns the changes of files that the run has lost.
    fn losses(&self) -> impl Iterator<Item = &'a Loss> + use<'a> {
        self.run.journal.describer.iter().flat_map(|describer| &describer.losses.all)
    }
}

/// How the text of a restart begins if it goes on with the results of that step.
const RESTART_WITH_RESULTS: &str = "restarts;";

/// Whether two events tell the same thing. A restart is both a fault and a step, and a rename may also be a loss.
fn is_same_event(known: &Highlight, new: &Highlight) -> bool {
    if known.time != new.time || known.who != new.who {
        return false;
    }
    let are_restarts = new.text.starts_with(RESTART_WITH_RESULTS) && known.text.starts_with("restarts ");
    known.text.starts_with(&new.text) || new.text.starts_with(&known.text) || are_restarts
}

/// Gives an event the better rank and the fuller text of another one that tells the same thing.
fn merge(known: &mut Highlight, new: Highlight) {
    known.rank = known.rank.min(new.rank);
    if new.text.starts_with(&known.text) {
        known.text = new.text;
    } else if let Some(results) = new.text.strip_prefix(RESTART_WITH_RESULTS)
        && !known.text.ends_with(results)
    {
        known.text += &format!(";{results}");
    }
}
