//! Continues a state by random steps without faults, to see whether it settles or starts a message storm.
//!
//! `eventually` is checked in final states, so it says nothing of an execution that a budget cuts off, or that cycles.
//! Such an execution must reach a final state once faults end and timers are free.

use rumormill_core::Rng;
use rumormill_core::property::listed;
use rumormill_sim::peers::Sparse;
use rumormill_sim::recording::text_of;

use crate::space::{Edge, Id, Item, OWN, Space, Stop, TIMERS, index, owner};
use crate::successors::{PEERS, Step, Successors, lock, sum};
use crate::timing::describe_path;
use crate::verdict::Counterpath;

/// A state must settle within this many steps.
const SETTLING_STEPS: usize = 2_000;

/// The chance that a timer fires although messages are in flight. Frequent timeouts would keep any protocol busy.
const EARLY_TIMEOUT: f64 = 1.0 / 64.0;

/// The number of settled states that a thread remembers, after which it forgets them.
const SETTLED_MAX: usize = 1 << 20;

/// A storm has more messages than this in flight, or this many deliveries of which most are new to their peers.
const STORM_MESSAGES: usize = 1_000;
const STORM_STEPS: usize = 10_000;

/// What a continuation has met instead of a final state in which the properties hold.
#[derive(Clone, Copy)]
pub(crate) enum Unsettled {
    Endless,
    Violation(Id),
}

/// What one thread remembers of its continuations.
#[derive(Default)]
pub(crate) struct Continuations {
    /// The fingerprints of the states that settle.
    settled: Sparse<()>,
    is_losable: Sparse<bool>,
}

impl Continuations {
    /// Loses the messages of a state that the plan can lose, and runs to a final state.
    pub fn settle(&mut self, successors: &mut Successors<'_, '_>, state: &[u32]) -> Result<Option<Unsettled>, Stop> {
        let (locals, messages) = state[PEERS..].split_at(successors.peers);
        let is_losable = |message: Id| {
            let space = lock(successors.space);
            let is_own =
                matches!(space.items[index(message)], Item::Message(from, _) if from as usize == owner(message) + 1);
            space.model.is_lossy && !is_own
        };
        let mut messages = messages.to_vec();
        messages.retain(|&message| !*self.is_losable.entry(message.into()).or_insert_with(|| is_losable(message)));
        let mut walk = Walk::new(successors, locals, messages);
        let mut visited = Vec::new();
        while !self.settled.contains_key(&walk.fingerprint()) {
            if visited.len() == SETTLING_STEPS {
                return Ok(Some(Unsettled::Endless));
            }
            visited.push(walk.fingerprint());
            let has_moved = walk.step()?;
            let violation = if has_moved { walk.violation } else { walk.successors.check_final(&walk.locals)? };
            if violation != 0 {
                return Ok(Some(Unsettled::Violation(violation)));
            }
            if !has_moved {
                break;
            }
        }
        if self.settled.len() > SETTLED_MAX {
            self.settled.clear();
        }
        self.settled.extend(visited.into_iter().map(|fingerprint| (fingerprint, ())));
        Ok(None)
    }
}

impl Unsettled {
    /// Describes what happens after the path.
    pub fn describe(self, space: &mut Space<'_>, path: &[Step]) -> Result<Counterpath, Stop> {
        let steps = describe_path(space, path)?;
        let lost = if space.model.is_lossy { " and the loss of the messages in flight" } else { "" };
        let (property, end) = match self {
            Self::Violation(id) if let Item::Violation(name, why) = &space.items[index(id)] => {
                (name.to_string(), format!("violates {} beyond the budgets: {why}", listed(&[name])))
            }
            _ => (space.model.eventual().join(", "), format!("reaches no final state in {SETTLING_STEPS} steps")),
        };
        Ok(Counterpath {
            property,
            text: format!("after these steps{lost}, a run without further faults {end}"),
            steps,
        })
    }
}

/// Delivers the messages of a state and those that they cause, which no budget limits. Returns one of them if that does
/// not end.
pub(crate) fn storm(
    successors: &mut Successors<'_, '_>,
    state: &[u32],
    is_over: &dyn Fn() -> bool,
) -> Result<Option<Id>, Stop> {
    let (locals, messages) = state[PEERS..].split_at(successors.peers);
    let known = successors.cached.len();
    let mut walk = Walk::new(successors, locals, messages.into());
    for _ in 0..STORM_STEPS {
        // The search never delivers a message that is ignored, so those stay in flight.
        if walk.messages.len() + walk.ignored > STORM_MESSAGES {
            return Ok(walk.messages.last().copied());
        }
        if !walk.deliver()? || walk.violation != 0 || is_over() {
            return Ok(None);
        }
    }
    let is_unbounded = walk.successors.cached.len() - known > STORM_STEPS / 2;
    Ok(walk.messages.last().copied().filter(|_| is_unbounded))
}

pub(crate) fn describe_storm(space: &Space<'_>, id: Id) -> String {
    let Item::Message(from, message) = &space.items[index(id)] else { unreachable!("{id} is not the id of a message") };
    format!(
        "a message storm: messages such as {} from peer {from} to peer {} cause ever more messages or states. Bound what \
         a handler sends in reply, or search seeds instead",
        text_of(message),
        owner(id) + 1
    )
}

/// One execution, without the budgets, the history and the memory of properties.
struct Walk<'w, 's, 'a> {
    successors: &'w mut Successors<'s, 'a>,
    locals: Vec<Id>,
    messages: Vec<Id>,
    rng: Rng,
    /// The violation of the last step, or 0.
    violation: Id,
    /// The number of delivered messages that had no effect.
    ignored: usize,
}

impl<'w, 's, 'a> Walk<'w, 's, 'a> {
    fn new(successors: &'w mut Successors<'s, 'a>, locals: &[Id], messages: Vec<Id>) -> Self {
        Self { successors, locals: locals.into(), messages, rng: Rng::new(0), violation: 0, ignored: 0 }
    }

    fn fingerprint(&self) -> u64 {
        sum(&self.locals).wrapping_add(sum(&self.messages))
    }

    /// Takes a step that is due, and returns whether there was one. Restarts come first, so that no message is lost.
    fn step(&mut self) -> Result<bool, Stop> {
        let is_early = self.rng.chance(EARLY_TIMEOUT);
        Ok(self.take_due(OWN)? || is_early && self.take_due(TIMERS)? || self.deliver()? || self.take_due(TIMERS)?)
    }

    fn take_due(&mut self, event: u32) -> Result<bool, Stop> {
        let mut due = Vec::new();
        for peer in 0..self.locals.len() {
            due.extend(self.outcomes(peer, event, |edge| edge.is_due)?);
        }
        Ok(self.take_one_of(&due))
    }

    fn deliver(&mut self) -> Result<bool, Stop> {
        if self.messages.is_empty() {
            return Ok(false);
        }
        let message = self.messages.swap_remove(self.rng.below(self.messages.len() as u64) as usize);
        let without_crash = self.outcomes(owner(message), message, |edge| edge.next == edge.seen)?;
        if !self.take_one_of(&without_crash) {
            self.ignored += 1;
        }
        Ok(true)
    }

    /// Returns the indices of an event's cached outcomes.
    fn outcomes(&mut self, peer: usize, event: u32, is_wanted: fn(&Edge) -> bool) -> Result<Vec<u32>, Stop> {
        let (first, end) = self.successors.range(self.locals[peer], event)?;
        Ok((first..end).filter(|&index| is_wanted(&self.successors.cached[index as usize].edge)).collect())
    }

    fn take_one_of(&mut self, outcomes: &[u32]) -> bool {
        let Some(&chosen) = self.rng.choose(outcomes) else { return false };
        let outcome = &self.successors.cached[chosen as usize];
        self.locals[owner(outcome.edge.next)] = outcome.edge.next;
        self.messages.extend_from_slice(&outcome.sends);
        self.violation = outcome.edge.violation;
        true
    }
}
