//! Collects how hosts judge themselves: their test commands, their health, and the output that has a value of a failed
//! assertion.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_check::workload::success_of;
use rumormill_core::facts::Symptom;
use rumormill_core::facts::health::{HEALTH, Health, TESTS};
use rumormill_core::trace::{COMMAND_STARTED, COMPLETED, Event, Kind};

use super::narrate::seconds;

/// How many of the last commands are told.
const COMMANDS_MAX: usize = 6;

/// How many of the first lines with a value of the assertion are told.
const MENTIONS_MAX: usize = 6;

/// The minimum length of such a value. Shorter numbers appear everywhere.
const VALUE_CHARS_MIN: usize = 4;

/// Something that has happened at a host, in words.
#[derive(Clone)]
pub(super) struct HostEvent {
    pub time: u64,
    pub peer: u32,
    pub text: String,
}

/// A test command that has been started.
struct Command {
    start: HostEvent,
    /// The clause that says how the command has ended. It is empty while the command runs.
    ending: String,
}

/// A way in which a host is judged.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Check {
    Health,
    Tests,
}

#[derive(Default)]
pub(super) struct Commands {
    /// The commands, by the ids of their calls.
    started: BTreeMap<u64, Command>,
    /// The values in the details of the failed assertion.
    values: BTreeSet<String>,
    /// The first lines of output that have one of those values.
    mentions: Vec<HostEvent>,
    /// For each host and check that is failing, the note with which it began to fail.
    illnesses: BTreeMap<(u32, Check), HostEvent>,
}

impl Commands {
    /// Prepares for a run that fails in this way.
    pub fn new(symptom: &Symptom) -> Self {
        let Symptom::Assertion { details, .. } = symptom else { return Self::default() };
        let values = words(details).filter(|word| is_value(word)).map(String::from).collect();
        Self { values, ..Self::default() }
    }

    /// Takes in the next event of the trace.
    pub fn add(&mut self, event: &Event) {
        if event.kind != Kind::Note {
            return;
        }
        let text = event.text.as_str();
        match &*event.name {
            COMMAND_STARTED => {
                let start = HostEvent::new(event, format!("starts #{} {text}", event.value));
                self.started.insert(event.value, Command { start, ending: String::new() });
            }
            COMPLETED => self.end_command(event),
            HEALTH => self.update_health(Check::Health, event),
            TESTS => self.update_health(Check::Tests, event),
            "" if self.mentions.len() < MENTIONS_MAX && words(text).any(|word| self.values.contains(word)) => {
                self.mentions.push(HostEvent::new(event, format!("logs: {text}")));
            }
            _ => {}
        }
    }

    fn end_command(&mut self, note: &Event) {
        let Some(command) = self.started.get_mut(&note.value) else { return };
        let verb = match success_of(&note.text) {
            Some(true) => "exits with 0",
            Some(false) => "fails",
            None => "is killed",
        };
        command.ending = format!(", which {verb} at {}", seconds(note.time.as_nanos()));
    }

    fn update_health(&mut self, check: Check, note: &Event) {
        let key = (note.peer.0 as u32, check);
        match Health::of(note.value) {
            Some(Health::Well) => {
                self.illnesses.remove(&key);
            }
            Some(Health::Ill) => {
                self.illnesses.entry(key).or_insert_with(|| HostEvent::new(note, note.text.clone()));
            }
            _ => {}
        }
    }

    /// Returns the notes with which hosts began to fail a check for good.
    pub fn illnesses(&self) -> impl Iterator<Item = &HostEvent> {
        self.illnesses.values()
    }

    /// Returns the time from which a host has failed its health check for good.
    pub fn unhealthy_since(&self, peer: u32) -> Option<u64> {
        self.illnesses.get(&(peer, Check::Health)).map(|illness| illness.time)
    }

    /// Returns the last commands, and then the lines that have a value of the failed assertion.
    pub fn events(&self) -> Vec<HostEvent> {
        let mut events = Vec::new();
        for Command { start, ending } in self.started.values().skip(self.omitted_count()) {
            events.push(HostEvent { text: format!("{}{ending}", start.text), ..*start });
        }
        events.extend_from_slice(&self.mentions);
        events
    }

    /// Returns how many earlier commands [`Self::events`] leaves out.
    pub fn omitted_count(&self) -> usize {
        self.started.len().saturating_sub(COMMANDS_MAX)
    }
}

impl HostEvent {
    fn new(note: &Event, text: String) -> Self {
        Self { time: note.time.as_nanos(), peer: note.peer.0 as u32, text }
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter))
}

fn is_value(word: &str) -> bool {
    word.len() >= VALUE_CHARS_MIN && word.contains(|letter: char| letter.is_ascii_digit())
}
