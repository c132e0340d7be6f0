//! Ends a run of a template with an `eventually_` or a `finally_` command.
//!
//! The decisions depend only on the hosts' notes, so the rules of templates also hold in a plan that has been shrunk.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_check::workload::success_of;
use rumormill_core::plan::Fault;
use rumormill_core::plan::templates::{Command, KILL_COMMANDS, Role};
use rumormill_core::trace::{COMMAND_STARTED, COMPLETED, LABEL};

use super::{Template, call};
use crate::director::goals;
use crate::event::Observed;
use crate::steering::{RunView, one};

/// The interval between two checks whether the commands have ended, in nanoseconds.
const POLL: u64 = 20_000_000;

/// The share of the runs in which an `eventually_` command does not wait for the others.
const EARLY_KILL_CHANCE: f64 = 0.25;

/// The last command of a run, and the wait for the commands before it.
#[derive(Clone)]
pub(in crate::director) struct Closing {
    template: Template,
    /// How long the other commands have to end. The closing command then gets as long again.
    within: u64,
    /// The host of each running command, by its call.
    running: BTreeMap<u64, u32>,
    has_started_driver: bool,
    /// Whether a command has ended without an outcome, because it or its host was killed.
    has_killed: bool,
    stage: Stage,
}

#[derive(Clone)]
enum Stage {
    NotBegun,
    /// The other commands may still end.
    Draining {
        until: u64,
    },
    /// The other commands have ended or been killed, and this one starts at the next step.
    Chosen(Command),
    /// The closing command runs.
    Running {
        name: String,
        until: u64,
    },
    /// The closing command of this name has not ended in time.
    Unfinished(String),
    Over,
}

impl Closing {
    pub fn new(template: Template, within: u64) -> Self {
        let stage = Stage::NotBegun;
        Self { template, within, running: BTreeMap::new(), has_started_driver: false, has_killed: false, stage }
    }

    /// Returns the name of the closing command, if that has not ended in time.
    pub fn unfinished(&self) -> Option<&str> {
        if let Stage::Unfinished(name) = &self.stage { Some(name) } else { None }
    }

    pub fn noted(&mut self, peer: u32, note: &Observed) {
        match note.name.as_str() {
            COMMAND_STARTED if let Some(role) = Role::of(&note.text) => {
                self.has_started_driver |= role.is_driver();
                self.running.insert(note.value, peer);
            }
            COMPLETED => {
                let was_running = self.running.remove(&note.value).is_some();
                self.has_killed |= was_running && success_of(&note.text).is_none();
            }
            // A host shows its name when it boots.
            LABEL => {
                self.has_killed |= self.running.values().any(|host| *host == peer);
                self.running.retain(|_, host| *host != peer);
            }
            _ => {}
        }
    }

    /// Takes the next step, and returns when the one after that is due, or `None` if there is none.
    pub fn wake(&mut self, time: u64, run_view: &dyn RunView, entries: &mut Vec<Fault>) -> Option<u64> {
        self.stage = match self.stage.clone() {
            Stage::NotBegun => {
                let may_kill = !self.template.with_role(|role| role == Role::Eventually).is_empty();
                let kills_at_once = may_kill && self.template.rng("early kill").chance(EARLY_KILL_CHANCE);
                Stage::Draining { until: if kills_at_once { time } else { time + self.within } }
            }
            stage @ (Stage::Draining { until } | Stage::Running { until, .. })
                if time < until && !self.running.is_empty() =>
            {
                stage
            }
            // Nothing can be demanded while a fault lasts.
            Stage::Draining { .. } if !run_view.is_calm(time..u64::MAX) => Stage::Over,
            Stage::Draining { .. } => match self.choose() {
                Some(command) => {
                    let hosts: BTreeSet<u32> = self.running.values().copied().collect();
                    for host in hosts {
                        entries.push(Fault::Request { peers: one(host), text: KILL_COMMANDS.into() });
                    }
                    Stage::Chosen(command)
                }
                None => Stage::Over,
            },
            Stage::Chosen(command) => {
                entries.push(call(&command, goals::last_id(&run_view.requests()) + 1));
                Stage::Running { name: command.name, until: time + self.within }
            }
            Stage::Running { name, .. } if !self.running.is_empty() => Stage::Unfinished(name),
            Stage::Running { .. } => Stage::Over,
            last @ (Stage::Unfinished(_) | Stage::Over) => last,
        };
        match self.stage {
            Stage::Unfinished(_) | Stage::Over => None,
            _ => Some(time + POLL),
        }
    }

    /// Draws the closing command. None runs unless a driver has started, and a `finally_` command runs only if all
    /// commands have ended by themselves.
    fn choose(&self) -> Option<Command> {
        if !self.has_started_driver {
            return None;
        }
        let have_all_ended = !self.has_killed && self.running.is_empty();
        // The order does not depend on which may run, so that shrinking seldom changes the choice.
        let mut commands = self.template.with_role(|role| matches!(role, Role::Eventually | Role::Finally));
        self.template.rng("closing").shuffle(&mut commands);
        commands.into_iter().find(|command| command.role == Role::Eventually || have_all_ended)
    }
}
