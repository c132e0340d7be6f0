//! Describes what an activation did: the fields that it changed, its notes, its writes and its messages.

use std::collections::BTreeMap;
use std::fmt::Debug;

use rumormill_core::dynamic::Dynamic;
use rumormill_core::explanation::Change;
use rumormill_core::trace::{COMPLETED, GAVE_UP, Kind, REACHED};
use rumormill_core::view::{CELL, FAILED, INVOKED, LOG, MATRIX, RETURNED, ROLE};

use super::journal::Input;
use crate::catch_panic;
use crate::recording::text_within;
use crate::search::subject::StateView;
use crate::shard::buffer::{Effect, Observed};
use crate::tree::{Tree, bytes_text, changes};

/// The maximum number of characters shown of a message or timer.
const TEXT_MAX: usize = 4_000;

pub(super) fn whole_text(value: &dyn Debug) -> String {
    text_within(value, TEXT_MAX)
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct Details {
    /// The text of the message or timer that was handled.
    pub text: String,
    pub changes: Vec<Change>,
    pub notes: Vec<String>,
    /// The disk writes, as (verb for display, key, content hash).
    pub writes: Vec<(&'static str, String, u64)>,
    /// The sent messages, as (receiver, input at the receiver, text).
    pub sends: Vec<(u64, Input, String)>,
}

/// Tracks the peers' states and published views.
pub(super) struct Describer {
    view: StateView,
    /// Each peer's state after its last activation, if details were recorded for that activation.
    states: BTreeMap<u32, Option<Tree>>,
    /// The last value that each peer published for each view (a role, a log or a table cell).
    pub published: BTreeMap<(String, u32), String>,
}

impl Describer {
    pub fn new(view: StateView) -> Self {
        Self { view, states: BTreeMap::new(), published: BTreeMap::new() }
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

    pub fn after(&mut self, peer: u32, state: &Dynamic, effects: &[Effect<Dynamic>], details: Option<&mut Details>) {
        let observed = || effects.iter().filter_map(|it| if let Effect::Observe(it) = it { Some(&**it) } else { None });
        let views: BTreeMap<String, String> = observed().filter_map(published).collect();
        let views = views.into_iter().map(|(path, value)| Change {
            before: self.published.insert((path.clone(), peer), value.clone()),
            after: Some(value),
            path,
        });
        let views = views.filter(|change| change.before != change.after).collect();
        let (before, Some(details)) = (self.states.remove(&peer).flatten(), details) else { return };
        let after = self.tree(state);
        (details.changes, details.notes) = (views, observed().filter_map(note).collect());
        changes("", before.as_ref(), after.as_ref(), &mut details.changes);
        self.states.insert(peer, after);
        for effect in effects {
            match effect {
                Effect::Send { message, .. } if Input::message(peer, message).is_transport() => {}
                Effect::Send { to, message } => {
                    details.sends.push((to.0, Input::message(peer, message), whole_text(message)));
                }
                Effect::Persist(write, is_awaited) => {
                    let verb = match (&write.1, is_awaited) {
                        (None, _) => "deletes",
                        (_, true) => "writes",
                        (_, false) => "writes, without waiting for the disk,",
                    };
                    details.writes.push((verb, bytes_text(&write.0), crate::digest::hash_write(write)));
                }
                _ => {}
            }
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

fn note(Observed { kind, name, text, value, .. }: &Observed) -> Option<String> {
    Some(match (kind, name.as_str()) {
        (Kind::Entered, _) => format!("becomes {name}"),
        (Kind::Indicated, _) => format!("indicates {text}"),
        (Kind::Crashed, _) => format!("halts: {text}"),
        (Kind::Note, "" | GAVE_UP) => format!("note: {text}"),
        (Kind::Note, "warning") => format!("warning: {text}"),
        (Kind::Note, REACHED) => format!("reaches {text:?}"),
        (Kind::Note, INVOKED) => format!("begins #{value}: {}", text.split('\t').next()?),
        (Kind::Note, COMPLETED | RETURNED) => format!("completes #{value}: {text}"),
        (Kind::Note, FAILED) => format!("fails #{value}: {text}"),
        _ => return None,
    })
}
