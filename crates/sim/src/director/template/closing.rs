//! Ends a run of a template with an `eventually_` or a `finally_` command.
//!
//! It goes only by the hosts' notes, so it also keeps the rules in a plan that has been shrunk.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_check::workload::success_of;
use rumormill_core::plan::Fault;
use rumormill_core::plan::templates::{Command, KILL_COMMANDS, Role};
use rumormill_core::trace::{COMMAND_STARTED, COMPLETED, LABEL};

use super::{Template, call};
use crate::director::goals;
use crate::event::Observed;
use crate::steering::{RunView, one};

/// How often it looks whether the commands have ended, in nanoseconds.
const POLL: u64 = 20_000_000;

/// The share of the runs in which an `eventually_` command does not wait for the others.
const EARLY_KILL_CHANCE: f64 = 0.25;

#[derive(Clone)]
pub(in crate::director) struct Closing {
    template: Template,
    /// How long the other commands have to end, and then its own.
    within: u64,
    /// The host of each running command, by its call.
    running: BTreeMap<u64, u32>,
    has_started_driver: bool,
    has_killed: bool,

    stage: Stage,
}

#[derive(Clone)]
enum Stage {
    NotBegun,
    Draining { until: u64 },
    Chosen(Command),
    Running { name: String, until: u64 },

    Unfinished(String),
    Over,
}

impl Closing {
    pub fn new(template: Template, within: u64) -> Self {
        let stage = Stage::NotBegun;
        Self { template, within, running: BTreeMap::new(), has_started_driver: false, has_killed: false, stage }
    }

    /// Returns the name of its command, if that has not ended in time.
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
                self.has_killed |= self.running.remove(&note.value).is_some() && success_of(&note.text).is_none()
            }
            // A host shows its name when it boots.
            LABEL => {
                self.has_killed |= self.running.extract_if(.., |_, host| *host == peer).count() > 0;
            }

            _ => {}
        }
    }

    /// Takes its next step, and returns when the one after that is due.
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
                    entries.extend(
                        hosts.into_iter().map(|host| Fault::Request { peers: one(host), text: KILL_COMMANDS.into() }),
                    );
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
        (!matches!(self.stage, Stage::Unfinished(_) | Stage::Over)).then_some(time + POLL)
    }

    fn choose(&self) -> Option<Command> {
        let have_all_ended = !self.has_killed && self.running.is_empty();
        // The order does not depend on which may run, so that shrinking seldom changes the choice.
        let mut commands = self.template.with_role(|role| matches!(role, Role::Eventually | Role::Finally));
        self.template.rng("closing").shuffle(&mut commands);
        commands
            .into_iter()
            .find(|command| self.has_started_driver && (command.role == Role::Eventually || have_all_ended))
    }
}
