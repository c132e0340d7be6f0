//! The test template of one run: which commands it has, and how they become calls.
//!
//! The first command is part of the [start](super::readiness), [`Drivers`] take the place of clients, and a [`Closing`]
//! command that of the final reads. Only the drivers' calls are in a concrete plan, so shrinking removes only those.

mod closing;
mod drivers;

use std::collections::BTreeSet;
use std::sync::Arc;

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::facts::ClientCall;
use rumormill_core::plan::Fault;
use rumormill_core::plan::templates::{Command, Role};
use serde_json::json;

use crate::steering::one;

pub(super) use closing::Closing;
pub(super) use drivers::Drivers;

/// The id of the call of the first command. Those of other calls begin at 1.
pub(super) const FIRST_CALL: u64 = 0;

/// The commands of the template that a run uses.
#[derive(Clone)]
pub(super) struct Template {
    commands: Arc<[Command]>,
    seed: u64,
}

impl Template {
    /// Selects the template of a seed from the commands of all templates. Successive seeds rotate through them.
    pub(super) fn choose(all: &[Command], seed: u64) -> Self {
        let names: BTreeSet<&String> = all.iter().map(|command| &command.template).collect();
        let name = seed.checked_rem(names.len() as u64).and_then(|index| names.into_iter().nth(index as usize));
        Self { commands: all.iter().filter(|command| Some(&command.template) == name).cloned().collect(), seed }
    }

    /// Returns random numbers that depend on nothing but the run's seed, and so are the same in a concrete plan.
    fn rng(&self, purpose: &str) -> Rng {
        Rng::new(hash(&(purpose, self.seed)))
    }

    /// Returns the commands whose role is wanted.
    fn with_role(&self, is_wanted: impl Fn(Role) -> bool) -> Vec<Command> {
        self.commands.iter().filter(|command| is_wanted(command.role)).cloned().collect()
    }

    /// Draws the command that runs before all others, if the template has any such commands.
    pub(super) fn first_command(&self) -> Option<Command> {
        self.rng("first").choose(&self.with_role(|role| role == Role::First)).cloned()
    }
}

/// Returns the request that starts a command, as the call `id`.
pub(super) fn call(command: &Command, id: u64) -> Fault {
    let text = ClientCall { id, operation: json!({ "f": command.name, "template": command.template }) }.to_string();
    Fault::Request { peers: one(command.peer), text }
}
