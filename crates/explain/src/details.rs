//! Describes what an activation did: the fields that it changed, its notes, its writes and its messages.

use std::collections::BTreeMap;
use std::fmt::Debug;

use rumormill_core::dynamic::Dynamic;
use rumormill_core::explanation::Change;
use rumormill_core::facts::{JournalKey, Payload};
use rumormill_core::trace::{COMPLETED, GAVE_UP, Kind, OUTPUT, REACHED};
use rumormill_core::view::{CELL, FAILED, INVOKED, LOG, MATRIX, RETURNED, ROLE};
use rumormill_sim::catch_panic;
use rumormill_sim::event::Observed;
use rumormill_sim::recording::text_within;
use rumormill_sim::shard::buffer::Effect;
use rumormill_sim::subject::{StateView, Subject};
use rumormill_sim::tree::{Tree, bytes_text, changes};

use super::journal::Input;
use super::losses::Losses;
use super::narrate::shorten_to;

/// How the path of a change begins if it is that of a published view, and not of a field of the state.
pub(super) const VIEW_PREFIX: &str = "view.";

/// The maximum number of characters shown of a message or timer.
const TEXT_MAX: usize = 4_000;

/// The maximum number of characters shown of a written value.
const VALUE_MAX: usize = 80;

/// The maximum number of notes that are kept of one activation. The others are only counted.
const NOTES_MAX: usize = 200;

/// The maximum number of equal entries of a log that are written out. More are shown as `entry×count`.
const REPEATED_ENTRIES_MAX: usize = 8;

/// Formats a message or a timer.
pub(super) fn whole_text(value: &dyn Debug) -> String {
    text_within(value, TEXT_MAX)
}

/// What one activation got and did.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Details {
    /// The text of the message or timer that was handled.
    pub text: String,
    /// What the message carries, if it is a packet.
    pub payload: Option<Payload>,
    pub changes: Vec<Change>,
    pub notes: Vec<Note>,
    /// The number of notes and lines of output beyond `notes`.
    pub cut_notes: usize,
    pub writes: Vec<Write>,
    /// The sent messages, without the control segments and retransmissions of TCP.
    pub sends: Vec<SentMessage>,
}

/// A write to a peer's disk.
#[derive(Clone, PartialEq)]
pub(super) struct Write {
    pub kind: WriteKind,
    /// The key and the value, shortened.
    pub text: String,
    /// The hash of the key and the value, which tells apart writes with the same text.
    hash: u64,
}

#[derive(Clone, PartialEq)]
pub(super) struct SentMessage {
    pub to: u64,
    /// The input that the message is for its receiver.
    pub input: Input,
    pub text: String,
}

/// Something that a peer has reported during an activation.
#[derive(Clone, PartialEq)]
pub(super) enum Note {
    /// A plain note, or a line of a program's output.
    Line(String),
    /// What else a peer has done, such as `becomes leader`.
    Act(String),
}

impl Note {
    pub fn text(&self) -> &String {
        let (Self::Line(text) | Self::Act(text)) = self;
        text
    }

    pub fn describe(&self) -> String {
        match self {
            Self::Line(line) => format!("note: {line}"),
            Self::Act(act) => act.clone(),
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum WriteKind {
    /// A write that must be durable before the peer's later effects happen.
    Awaited,
    /// A write for which the peer does not wait.
    Unawaited,
    Deletion,
    /// A record in the journal of a machine's files.
    FileRecord,
}

impl WriteKind {
    pub const fn verb(self) -> &'static str {
        match self {
            Self::Awaited => "writes",
            Self::Unawaited => "writes, without waiting for the disk,",
            Self::Deletion => "deletes",
            Self::FileRecord => "files:",
        }
    }
}

impl Details {
    /// Whether the activation has had no effect, apart from any messages.
    pub fn only_sends(&self) -> bool {
        self.changes.is_empty() && self.notes.is_empty() && self.writes.is_empty()
    }

    /// Returns the input's text, without the ports of a TCP segment.
    pub fn payload(&self) -> &str {
        match &self.payload {
            Some(Payload::Text(shown) | Payload::Binary(shown)) => shown,
            _ => &self.text,
        }
    }

    /// Whether the input is more than a TCP segment without data.
    pub fn has_payload(&self) -> bool {
        self.payload != Some(Payload::Empty)
    }

    /// Adds an observation as a note, or only counts it.
    fn add_note(&mut self, observed: &Observed) {
        match (observed.kind, observed.name.as_str()) {
            (Kind::Note, OUTPUT) => self.cut_notes += observed.text.matches('\n').count(),
            (Kind::Note, "") if self.notes.len() >= NOTES_MAX => self.cut_notes += 1,
            _ => self.notes.extend(note(observed)),
        }
    }
}

/// Tracks the peers' states and published views.
pub(super) struct Describer {
    view: StateView,
    /// Whether the peers are simulated machines, whose disks hold the journals of their files.
    has_machines: bool,
    pub losses: Losses,
    /// Each peer's state after its last activation, if details were recorded for that activation.
    states: BTreeMap<u32, Option<Tree>>,
    /// The last published value of each view (a role, a log or a table cell), by its path and its peer.
    pub published: BTreeMap<(String, u32), String>,
}

impl Describer {
    pub fn new(subject: &Subject) -> Self {
        Self {
            view: subject.view,
            has_machines: subject.hides_idle_steps,
            losses: Losses::default(),
            states: BTreeMap::new(),
            published: BTreeMap::new(),
        }
    }

    /// Converts a state to a tree. Catches panics, because a handler's panic can leave the state inconsistent.
    fn tree(&self, state: &Dynamic) -> Option<Tree> {
        catch_panic(|| (self.view)(state.as_any())).ok()?
    }

    /// Returns a peer's state after its last activation in the journal. `current` is its state in the simulator.
    pub fn state(&self, peer: u32, current: &Dynamic) -> Option<Tree> {
        match self.states.get(&peer) {
            Some(saved) => saved.clone(),
            None => self.tree(current),
        }
    }

    /// Saves a peer's state before an activation, for diffing. After a restart, the pre-crash state is kept instead, so
    /// that the diff shows what was lost.
    pub fn before(&mut self, peer: u32, state: &Dynamic) {
        if !self.states.contains_key(&peer) {
            self.states.insert(peer, self.tree(state));
        }
    }

    /// Takes in the results of an activation, and fills in its `details` if it is recorded.
    pub fn after(
        &mut self,
        time: u64,
        peer: u32,
        state: &Dynamic,
        effects: &[Effect<Dynamic>],
        details: Option<&mut Details>,
    ) {
        if self.has_machines {
            self.losses.add(time, peer, effects);
        }
        let view_changes = self.update_views(peer, effects);
        let before = self.states.remove(&peer).flatten();
        let Some(details) = details else { return };

        let after = self.tree(state);
        details.changes = view_changes;
        changes("", before.as_ref(), after.as_ref(), &mut details.changes);
        self.states.insert(peer, after);

        for effect in effects {
            match effect {
                Effect::Observe(observed) => details.add_note(observed),
                Effect::Send { to, message } => {
                    let input = Input::message(peer, message);
                    if !input.is_transport() {
                        details.sends.push(SentMessage { to: to.0, input, text: whole_text(message) });
                    }
                }
                Effect::Persist(write, is_awaited) => details.writes.push(self.describe_write(write, *is_awaited)),
                _ => {}
            }
        }
    }

    /// Stores the views that an activation has published, and returns those that have changed.
    fn update_views(&mut self, peer: u32, effects: &[Effect<Dynamic>]) -> Vec<Change> {
        let mut latest = BTreeMap::new();
        for effect in effects {
            if let Effect::Observe(observed) = effect
                && let Some(View { path, value }) = published_view(observed)
            {
                latest.insert(path, value);
            }
        }
        let mut changes = Vec::new();
        for (path, value) in latest {
            let before = self.published.insert((path.clone(), peer), value.clone());
            if before.as_ref() != Some(&value) {
                changes.push(Change { path, before, after: Some(value) });
            }
        }
        changes
    }

    /// Describes the write of a key and its value, or the deletion of a key.
    fn describe_write(&self, write: &(Vec<u8>, Option<Vec<u8>>), is_awaited: bool) -> Write {
        let hash = rumormill_sim::digest::hash_write(write);
        let (key, value) = write;
        let Some(value) = value else { return Write { kind: WriteKind::Deletion, text: bytes_text(key), hash } };
        if self.has_machines
            && let Some(record) = JournalKey::parse(key)
        {
            return Write { kind: WriteKind::FileRecord, text: record.description.into(), hash };
        }
        let kind = if is_awaited { WriteKind::Awaited } else { WriteKind::Unawaited };
        Write { kind, text: format!("{} = {}", bytes_text(key), value_text(value)), hash }
    }
}

/// Formats a written value: text as it is, and other bytes in hexadecimal.
fn value_text(value: &[u8]) -> String {
    match str::from_utf8(value) {
        Ok("") => bytes_text(value),
        Ok(text) if !text.contains(char::is_control) => shorten_to(&super::wording::unescaped(text), VALUE_MAX),
        _ => {
            let digits: String = value.iter().take(VALUE_MAX).map(|byte| format!("{byte:02x}")).collect();
            shorten_to(&format!("0x{digits}"), VALUE_MAX)
        }
    }
}

/// Something that a protocol publishes for people to see: a role, a log or a table cell.
struct View {
    path: String,
    value: String,
}

impl View {
    fn new(name: &str, value: String) -> Self {
        Self { path: format!("{VIEW_PREFIX}{name}"), value }
    }
}

/// Returns the view that an observation publishes, if any.
fn published_view(observed: &Observed) -> Option<View> {
    if observed.kind != Kind::Note {
        return None;
    }
    let fields: Vec<&str> = observed.text.split('\t').collect();
    match (observed.name.as_str(), fields.as_slice()) {
        (ROLE, _) => Some(View::new(ROLE, observed.text.trim().replace('\t', ", "))),
        (CELL | MATRIX, [title, column, value]) => Some(View::new(&format!("{title}.{column}"), value.to_string())),
        (LOG, [title, first, committed, runs @ ..]) => Some(View::new(title, log_text(first, committed, runs))),
        _ => None,
    }
}

/// Formats a log that begins at the index `first`. Each of the `runs` is a count and the entry that repeats so often.
fn log_text(first: &str, committed: &str, runs: &[&str]) -> String {
    let mut entries = Vec::new();
    for (count, entry) in runs.iter().filter_map(|run| run.split_once(' ')) {
        match count.parse() {
            Ok(count @ ..=REPEATED_ENTRIES_MAX) => entries.push(vec![entry; count].join(" ")),
            _ => entries.push(format!("{entry}×{count}")),
        }
    }
    let start = if first == "1" { String::new() } else { format!(" from index {first}") };
    format!("[{}]{start}, {committed} committed", entries.join(" "))
}

/// Returns the note for an observation, if an explanation shows it.
fn note(observed: &Observed) -> Option<Note> {
    let Observed { kind, name, text, value, .. } = observed;
    let act = match (kind, name.as_str()) {
        (Kind::Note, "" | GAVE_UP) => return Some(Note::Line(text.clone())),
        (Kind::Entered, _) => format!("becomes {name}"),
        (Kind::Indicated, _) => format!("indicates {text}"),
        (Kind::Crashed, _) => format!("halts: {text}"),
        (Kind::Note, "warning") => format!("warning: {text}"),
        (Kind::Note, REACHED) => format!("reaches {text:?}"),
        (Kind::Note, INVOKED) => format!("begins #{value}: {}", text.split('\t').next()?),
        (Kind::Note, COMPLETED | RETURNED) => format!("completes #{value}: {text}"),
        (Kind::Note, FAILED) => format!("fails #{value}: {text}"),
        _ => return None,
    };
    Some(Note::Act(act))
}
