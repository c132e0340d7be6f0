//! Starts the drivers and `anytime_` commands of a template, at random times.

use std::collections::BTreeMap;
use std::ops::Range;

use rumormill_core::Rng;
use rumormill_core::plan::Clients;
use rumormill_core::plan::templates::{Command, Role};
use rumormill_core::time::nanos;
use rumormill_core::trace::{COMPLETED, LABEL};

use super::Template;
use crate::draws::{log_uniform, pick};
use crate::event::Observed;
use crate::steering::RunView;

/// The chance that a run uses a given driver.
const ENABLED_CHANCE: f64 = 0.7;

/// The values of `race_chance` among which a run picks.
const RACE_CHANCES: [f64; 3] = [0.0, 0.3, 0.6];

/// The fewest and the most commands that a run starts for each client. Each costs the start of a process.
const STARTS_MIN: u64 = 2;
const STARTS_MAX: u64 = 8;

/// Commands that begin within this many nanoseconds can race, even if they are short.
const RACE_WINDOW: u64 = 5_000_000;

/// The generator that starts a template's commands during a run.
#[derive(Clone)]
pub(in crate::director) struct Drivers {
    /// The period in which commands start.
    window: Range<u64>,
    /// The most drivers that run at once. As many `anytime_` commands may run beside them.
    running_max: usize,
    /// The only driver of this run, until it has started.
    singleton: Option<Command>,
    /// The commands that may repeat.
    repeating: Vec<Command>,
    /// The repeating commands that the latest seed has enabled (swarm testing).
    enabled: Vec<Command>,
    /// A command that waits for others to end. Drawing anew would starve the serial drivers.
    waiting: Option<Command>,
    /// The running commands, by the ids of their calls.
    running: BTreeMap<u64, Command>,
    /// The time of the next attempt to start a command.
    next: u64,
    /// The mean time between two starts.
    gap: u64,
    /// The probability that a start follows the previous one at once.
    race_chance: f64,
    rng: Rng,
}

impl Drivers {
    pub fn new(template: &Template, clients: &Clients, from: u64) -> Self {
        let mut rng = template.rng("drivers");
        let drivers = template.with_role(Role::is_driver);
        let singleton = rng.choose(&drivers).filter(|command| command.role == Role::Singleton).cloned();
        let repeating = template.with_role(|role| match role {
            Role::Anytime => true,
            Role::Parallel | Role::Serial => singleton.is_none(),
            _ => false,
        });
        Self {
            window: from..from + nanos(clients.duration),
            running_max: clients.count as usize,
            repeating,
            singleton,
            enabled: Vec::new(),
            waiting: None,
            running: BTreeMap::new(),
            next: from,
            gap: 1,
            race_chance: 0.0,
            rng,
        }
    }

    /// Draws the enabled commands and their pace from a new seed, from `time` on.
    pub fn reseed(&mut self, seed: u64, time: u64) {
        self.rng = Rng::new(seed);
        self.enabled.clear();
        for command in &self.repeating {
            if self.rng.chance(ENABLED_CHANCE) {
                self.enabled.push(command.clone());
            }
        }
        if !self.enabled.iter().any(|command| command.role.is_driver()) {
            self.enabled.clone_from(&self.repeating);
        }
        let count = self.running_max as u64;
        let starts = log_uniform(&mut self.rng, count * STARTS_MIN, count * STARTS_MAX);
        self.gap = (self.window.end - self.window.start) / starts;
        self.race_chance = pick(&mut self.rng, RACE_CHANCES);
        self.next = time.max(self.window.start) + self.rng.below(self.gap / 4 + 1);
    }

    pub fn due(&self) -> Option<u64> {
        if self.next < self.window.end { Some(self.next) } else { None }
    }

    /// Returns a command that starts now, as the call `id`.
    pub fn wake(&mut self, time: u64, run_view: &dyn RunView, id: u64) -> Option<Command> {
        if self.due()? > time {
            return None;
        }
        let longest_pause = if self.rng.chance(self.race_chance) {
            log_uniform(&mut self.rng, RACE_WINDOW / 100, RACE_WINDOW)
        } else {
            // The other pauses are longer, so that the mean stays `gap`.
            (2.0 * self.gap as f64 / (1.0 - self.race_chance)) as u64
        };
        self.next = time + 1 + self.rng.below(longest_pause + 1);
        let command = self.choose(run_view)?;
        self.running.insert(id, command.clone());
        Some(command)
    }

    /// Whether a command may start beside those that are running.
    fn may_start(&self, command: &Command) -> bool {
        // Commands that watch for a long time must leave room for the drivers.
        let alike = self.running.values().filter(|other| other.role.is_driver() == command.role.is_driver());
        alike.count() < self.running_max && self.running.values().all(|other| other.role.may_overlap(command.role))
    }

    /// Returns the command to start: the singleton, the waiting command, or else a random one. A driver that may not
    /// start yet becomes the waiting command.
    fn choose(&mut self, run_view: &dyn RunView) -> Option<Command> {
        if self.singleton.is_some() {
            return self.singleton.take_if(|command| run_view.is_up(command.peer));
        }
        if self.waiting.as_ref().is_some_and(|command| self.may_start(command)) {
            return self.waiting.take().filter(|command| run_view.is_up(command.peer));
        }
        let drawn = self.rng.choose(&self.enabled).filter(|command| run_view.is_up(command.peer))?.clone();
        if self.may_start(&drawn) && (self.waiting.is_none() || drawn.role == Role::Anytime) {
            return Some(drawn);
        }
        if drawn.role.is_driver() {
            self.waiting.get_or_insert(drawn);
        }
        None
    }

    /// Forgets the commands that a note shows to have ended, and starts the waiting command soon if there is room now.
    pub fn noted(&mut self, time: u64, peer: u32, note: &Observed) {
        match note.name.as_str() {
            COMPLETED => _ = self.running.remove(&note.value),
            // A host shows its name when it boots.
            LABEL => self.running.retain(|_, command| command.peer != peer),
            _ => return,
        }
        if self.waiting.as_ref().is_some_and(|command| self.may_start(command)) {
            self.next = self.next.min(time + 1);
        }
    }
}
