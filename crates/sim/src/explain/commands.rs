//! What a story tells of hosts that judge themselves: their test commands, their health, and the output that has a value
//! of a failed assertion.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_check::workload::success_of;
use rumormill_core::facts::Symptom;
use rumormill_core::facts::health::{HEALTH, Health, TESTS};
use rumormill_core::trace::{COMMAND_STARTED, COMPLETED, Event, Kind};

use super::narrate::seconds;

/// How many of the last commands, and of the first lines with a value, are told.
const COMMANDS_MAX: usize = 6;
const MENTIONS_MAX: usize = 6;

/// Shorter numbers appear everywhere.
const VALUE_CHARS_MIN: usize = 4;

/// A time, a host, and the rest of a sentence about that host.
type Told = (u64, u32, String);

#[derive(Default)]
pub(super) struct Commands {
    /// By the ids of their calls, each with its end.
    started: BTreeMap<u64, (Told, Option<String>)>,
    values: BTreeSet<String>,
    mentions: Vec<Told>,
    /// For each host, and for its tests: when it has fallen ill for good, and the note that says how.
    pub illnesses: BTreeMap<(u32, bool), (u64, String)>,
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter))
}

impl Commands {
    pub fn new(symptom: &Symptom) -> Self {
        let Symptom::Assertion { details, .. } = symptom else { return Self::default() };
        let is_value =
            |word: &&str| word.len() >= VALUE_CHARS_MIN && word.contains(|letter: char| letter.is_ascii_digit());
        let values = words(details).filter(is_value);
        Self { values: values.map(String::from).collect(), ..Self::default() }
    }

    pub fn add(&mut self, event: &Event) {
        let time = event.time.as_nanos();
        let peer = event.peer.0 as u32;
        let text = event.text.as_str();
        match (event.kind, &*event.name) {
            (Kind::Note, COMMAND_STARTED) => {
                self.started.insert(event.value, ((time, peer, format!("starts #{} {text}", event.value)), None));
            }
            (Kind::Note, COMPLETED) if let Some((_, end)) = self.started.get_mut(&event.value) => {
                let verb = success_of(text)
                    .map_or("is killed", |is_success| if is_success { "exits with 0" } else { "fails" });
                *end = Some(format!(", which {verb} at {}", seconds(time)));
            }
            (Kind::Note, name @ (HEALTH | TESTS)) => match Health::of(event.value) {
                Some(Health::Well) => _ = self.illnesses.remove(&(peer, name == TESTS)),
                Some(Health::Ill) => _ = self.illnesses.entry((peer, name == TESTS)).or_insert((time, text.into())),
                _ => {}
            },
            (Kind::Note, "")
                if self.mentions.len() < MENTIONS_MAX && words(text).any(|word| self.values.contains(word)) =>
            {
                self.mentions.push((time, peer, format!("logs: {text}")));
            }
            _ => {}
        }
    }

    /// Returns what to tell, and how many earlier commands that leaves out.
    pub fn told(&self) -> (Vec<Told>, usize) {
        let skipped = self.started.len().saturating_sub(COMMANDS_MAX);
        let commands = self.started.values().skip(skipped).cloned();
        let commands = commands.map(|((time, peer, start), end)| (time, peer, start + &end.unwrap_or_default()));
        (commands.chain(self.mentions.iter().cloned()).collect(), skipped)
    }
}
