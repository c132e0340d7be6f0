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

/// The range of the number of commands that a run starts for each client. Each costs the start of a process.
const STARTS: (u64, u64) = (2, 8);

/// Commands that begin within this many nanoseconds can race, even if they are short.
const RACE_WINDOW: u64 = 5_000_000;

#[derive(Clone)]
pub(in crate::director) struct Drivers {
    window: Range<u64>,
    running_max: usize,
    /// The only driver of this run, until it has started.
    singleton: Option<Command>,
    /// The commands that may repeat, and those of them that the latest seed has enabled (swarm testing).
    repeating: Vec<Command>,
    enabled: Vec<Command>,
    /// A command that waits for others to end. Drawing anew would starve the serial drivers.
    waiting: Option<Command>,
    running: BTreeMap<u64, Command>,
    next: u64,
    /// The mean time between two starts, and the probability that one follows at once.
    gap: u64,
    race_chance: f64,
    rng: Rng,
}

impl Drivers {
    pub fn new(template: &Template, clients: &Clients, from: u64) -> Self {
        let mut rng = template.rng("drivers");
        let singleton =
            rng.choose(&template.with_role(Role::is_driver)).filter(|command| command.role == Role::Singleton).cloned();
        let repeats =
            |role| role == Role::Anytime || singleton.is_none() && matches!(role, Role::Parallel | Role::Serial);
        Self {
            window: from..from + nanos(clients.duration),
            running_max: clients.count as usize,
            repeating: template.with_role(repeats),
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

    pub fn reseed(&mut self, seed: u64, time: u64) {
        self.rng = Rng::new(seed);
        self.enabled = self.repeating.iter().filter(|_| self.rng.chance(ENABLED_CHANCE)).cloned().collect();
        if !self.enabled.iter().any(|command| command.role.is_driver()) {
            self.enabled.clone_from(&self.repeating);
        }
        let count = self.running_max as u64;
        self.gap =
            (self.window.end - self.window.start) / log_uniform(&mut self.rng, count * STARTS.0, count * STARTS.1);
        self.race_chance = pick(&mut self.rng, RACE_CHANCES);
        self.next = time.max(self.window.start) + self.rng.below(self.gap / 4 + 1);
    }

    pub fn due(&self) -> Option<u64> {
        Some(self.next).filter(|next| *next < self.window.end)
    }

    /// Returns a command that starts now, as the call `id`.
    pub fn wake(&mut self, time: u64, run_view: &dyn RunView, id: u64) -> Option<Command> {
        self.due().filter(|due| *due <= time)?;
        let longest_pause = match self.rng.chance(self.race_chance) {
            true => log_uniform(&mut self.rng, RACE_WINDOW / 100, RACE_WINDOW),
            false => (2.0 * self.gap as f64 / (1.0 - self.race_chance)) as u64,
        };
        self.next = time + 1 + self.rng.below(longest_pause + 1);
        let command = self.choose(run_view)?;
        self.running.insert(id, command.clone());
        Some(command)
    }

    fn may_start(&self, command: &Command) -> bool {
        // Commands that watch for a long time must leave room for the drivers.
        let alike = self.running.values().filter(|other| other.role.is_driver() == command.role.is_driver());
        alike.count() < self.running_max && self.running.values().all(|other| other.role.may_overlap(command.role))
    }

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
