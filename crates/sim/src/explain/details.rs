//! Describes what an activation did: the fields that it changed, its notes, its writes and its messages.

use std::collections::BTreeMap;
use std::fmt::Debug;

use rumormill_core::dynamic::Dynamic;
use rumormill_core::explanation::Change;
use rumormill_core::facts::{JournalKey, Payload};
use rumormill_core::trace::{COMPLETED, GAVE_UP, Kind, OUTPUT, REACHED};
use rumormill_core::view::{CELL, FAILED, INVOKED, LOG, MATRIX, RETURNED, ROLE};

use super::journal::Input;
use super::losses::Losses;
use super::narrate::shorten_to;
use crate::catch_panic;
use crate::event::Observed;
use crate::recording::text_within;
use crate::search::subject::{StateView, Subject};
use crate::shard::buffer::Effect;
use crate::tree::{Tree, bytes_text, changes};

/// The maximum number of characters shown of a message or timer.
const TEXT_MAX: usize = 4_000;

/// The maximum number of characters shown of a written value.
const VALUE_MAX: usize = 80;

/// The maximum number of notes that are kept of one activation. The others are only counted.
const NOTES_MAX: usize = 200;

pub(super) fn whole_text(value: &dyn Debug) -> String {
    text_within(value, TEXT_MAX)
}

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
    /// The disk writes, as (kind, key and value, content hash).
    pub writes: Vec<(Write, String, u64)>,
    /// The sent messages, as (receiver, input at the receiver, text).
    pub sends: Vec<(u64, Input, String)>,
}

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

/// What a write to a peer's disk is.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Write {
    Awaited,
    Behind,
    Deletion,
    /// A record in the journal of a host's files.
    OfFiles,
}

impl Write {
    pub const fn verb(self) -> &'static str {
        match self {
            Self::Awaited => "writes",
            Self::Behind => "writes, without waiting for the disk,",
            Self::Deletion => "deletes",
            Self::OfFiles => "files:",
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
}

/// Tracks the peers' states and published views.
pub(super) struct Describer {
    view: StateView,
    /// Whether the peers are simulated machines, whose disks hold the journals of their files.
    has_machines: bool,
    pub losses: Losses,
    /// Each peer's state after its last activation, if details were recorded for that activation.
    states: BTreeMap<u32, Option<Tree>>,
    /// The last value that each peer published for each view (a role, a log or a table cell).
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
        self.states.get(&peer).cloned().unwrap_or_else(|| self.tree(current))
    }

    /// Saves a peer's state before an activation, for diffing. After a restart, the pre-crash state is kept instead, so
    /// that the diff shows what was lost.
    pub fn before(&mut self, peer: u32, state: &Dynamic) {
        if !self.states.contains_key(&peer) {
            self.states.insert(peer, self.tree(state));
        }
    }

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
        let observed = || {
            effects
                .iter()
                .filter_map(|effect| if let Effect::Observe(effect) = effect { Some(&**effect) } else { None })
        };
        let views: BTreeMap<String, String> = observed().filter_map(published).collect();
        let views = views.into_iter().map(|(path, value)| Change {
            before: self.published.insert((path.clone(), peer), value.clone()),
            after: Some(value),
            path,
        });
        let views = views.filter(|change| change.before != change.after).collect();
        let (before, Some(details)) = (self.states.remove(&peer).flatten(), details) else { return };
        let after = self.tree(state);
        details.changes = views;
        for observed in observed() {
            match (observed.kind, observed.name.as_str()) {
                (Kind::Note, OUTPUT) => details.cut_notes += observed.text.matches('\n').count(),
                (Kind::Note, "") if details.notes.len() >= NOTES_MAX => details.cut_notes += 1,
                _ => details.notes.extend(note(observed)),
            }
        }
        changes("", before.as_ref(), after.as_ref(), &mut details.changes);
        self.states.insert(peer, after);
        for effect in effects {
            match effect {
                Effect::Send { message, .. } if Input::message(peer, message).is_transport() => {}
                Effect::Send { to, message } => {
                    details.sends.push((to.0, Input::message(peer, message), whole_text(message)));
                }
                Effect::Persist(write, is_awaited) => {
                    let key = JournalKey::parse(&write.0).filter(|_| self.has_machines);
                    let (kind, text) = match (&write.1, key) {
                        (None, _) => (Write::Deletion, bytes_text(&write.0)),
                        (Some(_), Some(key)) => (Write::OfFiles, key.description.into()),
                        (Some(value), None) => {
                            let kind = if *is_awaited { Write::Awaited } else { Write::Behind };
                            (kind, format!("{} = {}", bytes_text(&write.0), value_text(value)))
                        }
                    };
                    details.writes.push((kind, text, crate::digest::hash_write(write)));
                }
                _ => {}
            }
        }
    }
}

/// Formats a written value: text as it is, and other bytes in hexadecimal.
fn value_text(value: &[u8]) -> String {
    match str::from_utf8(value) {
        Ok("") => bytes_text(value),
        Ok(text) if !text.contains(char::is_control) => shorten_to(&super::wording::unescaped(text), VALUE_MAX),
        _ => {
            let digits = value.iter().take(VALUE_MAX).map(|byte| format!("{byte:02x}"));
            shorten_to(&format!("0x{}", String::from_iter(digits)), VALUE_MAX)
        }
    }
}

/// Returns the path and value of a view that the protocol published: a role, a log or a table cell.
fn published(observed: &Observed) -> Option<(String, String)> {
    let fields: Vec<&str> = observed.text.split('\t').collect();
    let (name, value) = match (observed.name.as_str(), fields.as_slice()) {
        _ if observed.kind != Kind::Note => return None,
        (ROLE, _) => (ROLE.into(), observed.text.trim().replace('\t', ", ")),
        (CELL | MATRIX, [title, column, value]) => (format!("{title}.{column}"), value.to_string()),
        (LOG, [title, first, committed, runs @ ..]) => {
            let runs = runs.iter().filter_map(|run| run.split_once(' ')).map(|(count, entry)| match count.parse() {
                Ok(count @ ..=8) => vec![entry; count].join(" "),
                _ => format!("{entry}×{count}"),
            });
            let first = if *first == "1" { String::new() } else { format!(" from index {first}") };
            (title.to_string(), format!("[{}]{first}, {committed} committed", runs.collect::<Vec<_>>().join(" ")))
        }
        _ => return None,
    };
    Some((format!("view.{name}"), value))
}

fn note(Observed { kind, name, text, value, .. }: &Observed) -> Option<Note> {
    Some(Note::Act(match (kind, name.as_str()) {
        (Kind::Entered, _) => format!("becomes {name}"),
        (Kind::Indicated, _) => format!("indicates {text}"),
        (Kind::Crashed, _) => format!("halts: {text}"),
        (Kind::Note, "" | GAVE_UP) => return Some(Note::Line(text.clone())),
        (Kind::Note, "warning") => format!("warning: {text}"),
        (Kind::Note, REACHED) => format!("reaches {text:?}"),
        (Kind::Note, INVOKED) => format!("begins #{value}: {}", text.split('\t').next()?),
        (Kind::Note, COMPLETED | RETURNED) => format!("completes #{value}: {text}"),
        (Kind::Note, FAILED) => format!("fails #{value}: {text}"),
        _ => return None,
    }))
}
