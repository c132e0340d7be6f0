//! Formats steps as text, for the list of steps in an explanation.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::explanation::{self, Change};
use rumormill_core::plan::words::span;
use rumormill_core::plan::{DiskFate, Fault, Peers};
use rumormill_core::{Instant, Link};
use rumormill_sim::report::counted;

use super::Recorded;
use super::abridge::abridge;
use super::details::{Details, Note, SentMessage, Write, WriteKind};
use super::journal::{Input, Sent, Step};
use super::output::Output;

/// The maximum number of state changes listed per step. The same limit applies to notes, and to other effects.
const ITEMS_MAX: usize = 12;

/// The maximum number of consecutive writes that are listed.
const WRITES_MAX: usize = 4;

/// What precedes a note that the nearest passing run lacks.
pub(super) const MARK: &str = "! ";

/// The maximum number of characters shown of a field's value, or of a message whose delivery is not shown.
pub(super) const VALUE_MAX: usize = 240;

/// A sent message that is longer than this is named by its kind, unless it is lost.
const SHORT_MESSAGE_MAX: usize = 40;

pub(super) fn seconds(time: u64) -> String {
    format!("{:.3} s", Instant::from_nanos(time).as_secs_f64())
}

/// Cuts a text after `limit` characters, and marks the cut with an ellipsis.
pub(super) fn shorten_to(text: &str, limit: usize) -> String {
    match text.char_indices().nth(limit) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.into(),
    }
}

/// Returns the line that ends a list of timed events, and says `what` the list leaves out.
pub(super) fn left_out(what: &str) -> String {
    format!("{:12}Left out: {what}.", "")
}

/// Describes a single step, without cross-references to other steps.
pub(super) fn alone(run: &Recorded, step: &Step) -> explanation::Step {
    in_list(run, None, &[], step)
}

/// Describes one of the `shown` steps of `run`. Notes that the `passing` run lacks are marked.
pub(super) fn in_list(run: &Recorded, passing: Option<&Output>, shown: &[Step], step: &Step) -> explanation::Step {
    let no_details = Details::default();
    let details = run.journal.details.get(&step.id).unwrap_or(&no_details);
    let narrator = Narrator { run, shown, step, details };

    let mut told = explanation::Step::default();
    told.time = Instant::from_nanos(step.time);
    told.peer = step.peer;
    told.event = step.event;
    told.input = narrator.input().into();
    told.summary = narrator.summary();
    if let Input::Message { from, kind, .. } = step.input
        && let Some(origin) = narrator.origin()
    {
        told.sent = Some((from, Instant::from_nanos(origin.time), kind.into()));
    }
    told.changes = details.changes.iter().take(ITEMS_MAX).map(shorten_change).collect();
    told.effects = notes(details, passing, step.peer);
    told.effects.extend(narrator.effects());
    told
}

/// Describes the parts of one step.
struct Narrator<'a> {
    run: &'a Recorded,
    /// The steps to which the description may refer by their numbers.
    shown: &'a [Step],
    step: &'a Step,
    details: &'a Details,
}

/// Whether a host's own kernel applies a fault. That is an activation without an input, as a start is.
const fn is_applied_by_kernel(fault: &Fault) -> bool {
    use Fault::{ForgetConnections, Pause, ResetConnections, Resume};
    matches!(fault, Pause { .. } | Resume { .. } | ResetConnections { .. } | ForgetConnections { .. })
}

const fn is_restart(fault: &Fault) -> bool {
    matches!(fault, Fault::Restart { .. })
}

impl Narrator<'_> {
    /// Returns the text of the message, timer or request that the step handles.
    fn input(&self) -> &str {
        let text = self.details.text.as_str();
        match self.step.input {
            Input::Timer { .. } if matches!(text, "()" | "null") => "",
            Input::Request(index) if let Fault::Request { text, .. } = self.fault_at(index) => text,
            _ => text,
        }
    }

    /// Says who handles which kind of input, or which fault happens.
    fn summary(&self) -> String {
        let names = &self.run.facts.names;
        let name = names.of(self.step.peer);
        match self.step.input {
            Input::Fault(index) => names.in_fault(&self.fault_at(index).describe(self.run.engine.settings.peers)),
            Input::Start if self.step.activation == 0 => format!("{name} starts"),
            Input::Start if self.is_hit_by(|fault| matches!(fault, Fault::Restart { disk: DiskFate::Lost, .. })) => {
                format!("{name} restarts with an empty disk")
            }
            Input::Start if self.is_hit_by(is_applied_by_kernel) && !self.is_hit_by(is_restart) => {
                format!("{name} goes on")
            }
            Input::Start => format!("{name} restarts"),
            Input::Stop if self.is_hit_by(|fault| matches!(fault, Fault::Kill { .. })) => format!("{name} is killed"),
            Input::Stop => format!("{name} shuts down"),
            Input::Link(other, Link::Up) => format!("{name} is connected to {}", names.of(other)),
            Input::Link(other, Link::Down) => format!("{name} notices that it is not connected to {}", names.of(other)),
            // A machine also waits for its disk with a timer, which its program knows nothing of.
            Input::Timer { .. } if self.details.writes.iter().any(|write| write.kind == WriteKind::FileRecord) => {
                format!("{name} goes on")
            }
            Input::Timer { .. } => format!("{name}'s timer fires"),
            Input::Request(_) => format!("{name} is asked"),
            Input::Message { from, .. } => {
                let again = if self.step.is_duplicate { " a duplicate" } else { "" };
                format!("{name} receives{again} from {}{}", names.of(from), self.when_sent())
            }
        }
    }

    fn fault_at(&self, index: usize) -> &Fault {
        &self.run.engine.shards[0].timeline[index].fault
    }

    /// Whether a fault of some kind names the step's peer at the step's time.
    fn is_hit_by(&self, is_of_kind: fn(&Fault) -> bool) -> bool {
        let timeline = &self.run.engine.shards[0].timeline;
        timeline
            .iter()
            .any(|entry| entry.at == self.step.time && entry.names(self.step.peer) && is_of_kind(&entry.fault))
    }

    /// Returns the step that has sent this step's message, if it is recorded.
    fn origin(&self) -> Option<&Step> {
        self.run.journal.step(self.step.origin?)
    }

    /// Returns a phrase such as ` (sent in step 3, 12ms earlier)`, or nothing if the sender's step is unknown.
    fn when_sent(&self) -> String {
        let Some(origin) = self.origin() else { return String::new() };
        // The age is rounded down to a tenth of a millisecond.
        let age = span(Duration::from_micros((self.step.time - origin.time) / 100_000 * 100));
        match self.shown.iter().position(|other| other.id == origin.id) {
            Some(index) => format!(" (sent in step {}, {age} earlier)", index + 1),
            None => format!(" (sent {age} earlier)"),
        }
    }

    /// Describes the step's writes and messages, and counts the changes and effects that are too many to list.
    fn effects(&self) -> Vec<String> {
        let Details { changes, writes, sends, .. } = self.details;
        let mut effects: Vec<String> =
            writes.chunk_by(|one, other| one.kind == other.kind).map(describe_writes).collect();
        let sent: Vec<&Sent> =
            self.run.journal.sends.values().filter(|sent| sent.origin == Some(self.step.id)).collect();
        for copies in sends.chunk_by(|one, other| one.input == other.input) {
            effects.extend(self.describe_message(copies, &sent));
        }

        let count = effects.len();
        effects.truncate(ITEMS_MAX);
        if changes.len() > ITEMS_MAX {
            effects.push(format!("({} more changes)", changes.len() - ITEMS_MAX));
        }
        if count > ITEMS_MAX {
            effects.push(format!("({} more effects)", count - ITEMS_MAX));
        }
        effects
    }

    /// Describes the `copies` of a message, one for each receiver. `sent` has the fates of all the step's messages.
    fn describe_message(&self, copies: &[SentMessage], sent: &[&Sent]) -> Option<String> {
        let SentMessage { input, text, .. } = copies.first()?;
        let Input::Message { kind, .. } = *input else { return None };

        // The receivers, by the reason why their copies were lost.
        let mut receivers: BTreeMap<Option<&str>, Vec<u32>> = BTreeMap::new();
        for copy in copies {
            let undelivered = sent.iter().find(|sent| sent.to == copy.to && sent.input == *input && !sent.is_delivered);
            let loss = undelivered.and_then(|sent| sent.loss.as_deref());
            receivers.entry(loss).or_default().push(copy.to as u32);
        }

        let is_delivery_shown =
            self.shown.iter().any(|other| other.origin == Some(self.step.id) && other.input == *input);
        let are_all_lost = !receivers.contains_key(&None);
        let message = if !is_delivery_shown && (text.len() <= SHORT_MESSAGE_MAX || are_all_lost) {
            shorten_to(text, VALUE_MAX)
        } else if kind == "message" {
            "a message".into()
        } else {
            kind.into()
        };

        let mut destinations = Vec::new();
        for (loss, peers) in receivers {
            let peers = self.run.facts.names.in_fault(&Peers::Numbers(peers).to_string());
            match loss {
                Some(reason) => destinations.push(format!("to {peers} (lost: {reason})")),
                None => destinations.push(format!("to {peers}")),
            }
        }
        Some(format!("sends {message} {}", destinations.join(" and ")))
    }
}

/// Describes consecutive writes of one kind.
fn describe_writes(writes: &[Write]) -> String {
    let mut listed: Vec<String> = writes.iter().take(WRITES_MAX).map(|write| write.text.clone()).collect();
    if writes.len() > WRITES_MAX {
        listed.push(format!("and {} more", writes.len() - WRITES_MAX));
    }
    format!("{} {}", writes[0].kind.verb(), listed.join(", "))
}

fn shorten_change(change: &Change) -> Change {
    Change {
        path: change.path.clone(),
        before: change.before.as_ref().map(|value| abridge(value, VALUE_MAX)),
        after: change.after.as_ref().map(|value| abridge(value, VALUE_MAX)),
    }
}

/// Returns a step's notes. Of too many, it cuts ordinary output first, and then marked output.
fn notes(details: &Details, passing: Option<&Output>, peer: u32) -> Vec<String> {
    let mut notes: Vec<(usize, &Note)> = details.notes.iter().enumerate().collect();
    notes.sort_by_key(|(_, note)| (matches!(note, Note::Line(_)), !is_marked(note, passing, peer)));
    let cut = details.cut_notes + notes.len().saturating_sub(ITEMS_MAX);
    notes.truncate(ITEMS_MAX);
    notes.sort_by_key(|(position, _)| *position);

    let mut lines = Vec::new();
    for (_, note) in notes {
        let mark = if is_marked(note, passing, peer) { MARK } else { "" };
        lines.push(format!("{mark}{}", note.describe()));
    }
    if cut > 0 {
        lines.push(format!("({})", counted(cut, "more note")));
    }
    lines
}

/// Whether a note is a line that its peer does not print in the `passing` run.
fn is_marked(note: &Note, passing: Option<&Output>, peer: u32) -> bool {
    let Note::Line(line) = note else { return false };
    passing.is_some_and(|passing| passing.lacks(peer, line))
}

/// Whether a step has a note that the `passing` run lacks.
pub(super) fn has_marks(run: &Recorded, passing: Option<&Output>, step: &Step) -> bool {
    let Some(details) = run.journal.details.get(&step.id) else { return false };
    details.notes.iter().any(|note| is_marked(note, passing, step.peer))
}
