//! The interned parts of global states, and the memoized outcomes of their events.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rumormill_core::Wire;
use rumormill_core::dynamic::{Dynamic, Message};
use rumormill_core::property::{Invariant, Rule};
use rumormill_sim::peers::{FixedState, Sparse};

use crate::ExhaustiveError;
use crate::draws::Draws;
use crate::history::Entry;
use crate::model::{Model, RESULTS_MAX, SAMPLES, SAMPLES_MAX};
use crate::probes::Probes;
use crate::properties::Question;
use crate::raising::{CRASH, DOWN, OPERATION, TIMEOUT};
use crate::step::{Action, Choice, Local, Output, Status};
use crate::symmetry::Symmetry;

/// An item's index, then four bits for the peer that has or receives it. 0 is no item.
pub(crate) type Id = u32;

/// Marks the id of a violation.
pub(crate) const VIOLATION: Id = 1 << 31;

/// An event is a message's id, or one of these: a start or a request of the plan, a timer, a crash, or the operation
/// with index 0, 1 and so on.
pub(crate) const OWN: u32 = VIOLATION;
pub(crate) const TIMERS: u32 = OWN + 1;
pub(crate) const CRASHES: u32 = OWN + 2;
pub(crate) const FIRST_CALL: u32 = OWN + 3;

/// With clocks, every random duration gives another state, so sampling ends at this many results.
pub(crate) const TIMED_RESULTS_MAX: usize = 3;

#[inline]
pub(crate) const fn index(id: Id) -> usize {
    (id & !VIOLATION) as usize >> 4
}

/// Returns the peer of a local state or the receiver of a message, from 0.
#[inline]
pub(crate) const fn owner(id: Id) -> usize {
    id as usize & 15
}

/// Why a check cannot go on.
#[derive(Clone, Debug)]
pub(crate) enum Stop {
    /// It must begin again, with clocks.
    ReadsClock,
    /// It must begin again without this property, for this reason.
    Unchecked(&'static str, &'static str),
    Invalid(ExhaustiveError),
}

impl From<ExhaustiveError> for Stop {
    fn from(error: ExhaustiveError) -> Self {
        Self::Invalid(error)
    }
}

pub(crate) enum Item {
    None,
    Local(Box<Local>),
    Message(u32, Message),
    /// The states of all stateful invariants.
    Memory(Vec<Box<dyn Invariant<Dynamic>>>),
    /// A whole history, or what one step adds to it.
    History(Vec<Entry>),
    /// The points that one step reaches.
    Reached(Vec<String>),
    Violation(&'static str, String),
}

/// What the search needs of an outcome.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Edge {
    pub next: Id,
    /// The state in which the handler has left the peer, or 0 if none has run. Invariants see it even if a crash follows.
    pub seen: Id,
    pub entries: Id,
    pub reached: Id,
    pub violation: Id,
    pub cost: u32,
    /// Whether it leads to nothing new, unless it changes the state of an invariant.
    pub is_redundant: bool,
    /// Whether a run does not end while it is possible.
    pub is_due: bool,
    /// Whether its message could be delivered again.
    pub may_repeat: bool,
}

/// One of the different results of an event.
#[derive(Clone)]
pub(crate) struct Outcome {
    pub edge: Edge,
    pub sends: Vec<Id>,
    pub action: Action,
    /// Whether it changes nothing, apart from using up its message or timer.
    pub is_idle: bool,
    /// Of the choices that give it, those with the shortest and the longest timers.
    pub variants: [Arc<Variant>; 2],
}

pub(crate) struct Variant {
    pub choice: Choice,
    pub timers: Vec<(String, u64)>,
    pub writes: usize,
    pub waits: bool,
    pub has_drawn: bool,
    pub has_read_disk: bool,
}

/// What any handler has used.
#[derive(Default)]
pub(crate) struct Used {
    /// Whether one has drawn random numbers whose alternatives were not all tried.
    pub sampled_draws: bool,
    pub sampled_operations: bool,
    /// Whether any but `on_start` has run.
    pub inputs: bool,
    /// Whether one has read the clock.
    pub clock: bool,
    pub targets: bool,
    /// A struct with a field that is not serialized.
    pub incomplete: Option<&'static str>,
}

pub(crate) struct Space<'a> {
    pub model: &'a Model<'a>,
    pub items: Vec<Item>,
    ids: hashbrown::HashMap<Vec<u8>, Id, FixedState>,
    outcomes: Sparse<Vec<Outcome>>,
    pub answers: Sparse<Id>,
    operations: BTreeMap<u32, BTreeSet<String>>,
    pub symmetry: Symmetry,
    /// The initial memory and history, then the peers before their starts.
    pub initial: Vec<Id>,
    /// The properties that had something to check, and the assertions that were satisfied.
    pub evidence: BTreeSet<String>,
    pub used: Used,
    pub probes: Probes,
    /// An estimate of the memory in use.
    pub bytes: u64,
}

impl<'a> Space<'a> {
    pub fn new(model: &'a Model<'a>, groups: &[Vec<u32>]) -> Result<Self, Stop> {
        let items = vec![Item::None];
        let symmetry = Symmetry::new(groups, model.settings.peers)?;
        let mut space = Self {
            model,
            items,
            ids: Default::default(),
            outcomes: Default::default(),
            answers: Default::default(),
            operations: Default::default(),
            symmetry,
            initial: Default::default(),
            evidence: Default::default(),
            used: Default::default(),
            probes: Default::default(),
            bytes: 0,
        };
        let invariants = model.properties.iter().filter_map(|property| match &property.rule {
            Rule::Incremental(invariant) => Some(invariant.fork()),
            _ => None,
        });
        space.initial =
            vec![space.intern_memory(invariants.collect())?, space.intern(vec![], 0, || Item::History(vec![]))];
        for peer in 1..=model.settings.peers {
            let local = space.intern_local(model.unstarted(peer)?);
            space.initial.push(local);
        }
        space.symmetry.begin(&space.initial);
        Ok(space)
    }

    pub fn intern(&mut self, key: Vec<u8>, owner: u32, item: impl FnOnce() -> Item) -> Id {
        let bytes = self.model.item_bytes + 4 * key.len() as u64;
        *self.ids.entry(key).or_insert_with(|| {
            assert!(self.items.len() < index(!0), "there are too many different states of single peers");
            self.bytes += bytes;
            self.items.push(item());
            (self.items.len() as u32 - 1) << 4 | owner
        })
    }

    pub fn find(&self, key: &[u8]) -> Option<Id> {
        self.ids.get(key).copied()
    }

    fn intern_local(&mut self, local: Local) -> Id {
        self.intern(local.rest.key(), local.rest.peer - 1, || Item::Local(local.into()))
    }

    fn intern_unless_empty<T: serde::Serialize>(&mut self, tag: u8, list: &[T], item: impl FnOnce() -> Item) -> Id {
        if list.is_empty() {
            0
        } else {
            self.intern(postcard::serialize_with_flavor(list, vec![tag]).unwrap_or_default(), 0, item)
        }
    }

    pub fn local(&self, id: Id) -> &Local {
        match &self.items[index(id)] {
            Item::Local(local) => local,
            _ => unreachable!("{id} is not the id of a peer's state"),
        }
    }

    /// Returns the outcomes of an event at a peer. With symmetry, also finds and verifies their images.
    pub fn outcomes(&mut self, local: Id, event: u32) -> Result<&[Outcome], Stop> {
        let key = |local: Id, event: u32| u64::from(local) << 32 | u64::from(event);
        if !self.outcomes.contains_key(&key(local, event)) {
            let images = self.symmetry.images_of(&[local, event]);
            let all = images.iter().map(|image| self.compute(image[0], image[1])).collect::<Result<Vec<_>, _>>()?;
            self.symmetry.relate_outcomes(&all).ok_or_else(|| self.asymmetry(local, event))?;
            for (image, outcomes) in images.iter().zip(all) {
                self.bytes += 200 + 600 * outcomes.len() as u64;
                self.outcomes.entry(key(image[0], image[1])).or_insert(outcomes);
            }
        }
        Ok(&self.outcomes[&key(local, event)])
    }

    fn asymmetry(&self, local: Id, event: u32) -> ExhaustiveError {
        let input = match self.items.get(index(event)).filter(|_| event < OWN) {
            Some(Item::Message(from, message)) => {
                format!("{} from peer {from}", rumormill_sim::recording::text_of(message))
            }
            _ => "a start, a timer, a request or a crash".into(),
        };
        ExhaustiveError::AsymmetricHandler { peer: owner(local) + 1, input }
    }

    fn compute(&mut self, local: Id, event: u32) -> Result<Vec<Outcome>, Stop> {
        let model = self.model;
        let rest = &self.local(local).rest;
        let actions = match event {
            OWN..FIRST_CALL => {
                let event_of = |action: &Action| match action {
                    Action::Timer(_) => TIMERS,
                    Action::Crash => CRASHES,
                    _ => OWN,
                };
                model.own_actions(rest).into_iter().filter(|action| event_of(action) == event).collect()
            }
            _ if rest.status != Status::Up => Vec::new(),
            FIRST_CALL.. if !model.roles[owner(local)].takes_calls => Vec::new(),
            FIRST_CALL.. => {
                if !self.operations.contains_key(&event) {
                    let (texts, is_sample) = model.operations(event - FIRST_CALL)?;
                    self.used.sampled_operations |= is_sample;
                    self.operations.insert(event, texts);
                }
                let texts = &self.operations[&event];
                texts.iter().map(|text| Action::Request { text: text.clone(), is_planned: false }).collect()
            }
            _ => match &self.items[index(event)] {
                Item::Message(from, message) => vec![Action::Deliver(*from, message.clone())],
                _ => unreachable!("{event} is not the id of a message"),
            },
        };
        let mut outcomes = Vec::new();
        actions.iter().try_for_each(|action| self.enumerate(local, action, &mut outcomes)).map(|()| outcomes)
    }

    /// Runs an action with every choice that can matter.
    fn enumerate(&mut self, id: Id, action: &Action, outcomes: &mut Vec<Outcome>) -> Result<(), Stop> {
        let model = self.model;
        let mut tried = BTreeSet::new();
        let mut untried = BTreeSet::from([Choice::default()]);
        // The draws so far, for each choice apart from its random stream.
        let mut probed = Vec::new();
        let mut drawn = BTreeMap::<Choice, Draws>::new();
        let results_max = outcomes.len() + if model.is_timed { TIMED_RESULTS_MAX } else { RESULTS_MAX };
        while let Some(choice) = untried.pop_first() {
            if !tried.insert(choice.clone()) {
                continue;
            }
            let (after, mut output) = model.step(self.local(id), action, &choice, 0)?;
            let result = (after.rest.key(), output.key());
            if (output.has_read_clock || !model.is_remote) && !model.is_timed && !probed.contains(&result) {
                output.has_drawn |= self.probe(id, action, &choice, &result, output.has_drawn)?;
                probed.push(result);
            }
            let local = self.local(id);
            if output.has_read_disk && local.rest.status == Status::Up {
                untried.extend((1..=local.rest.pending.len()).map(|durable| Choice { durable, ..choice.clone() }));
            }
            for point in &output.points {
                let fired = BTreeSet::from_iter(choice.fired.iter().chain([point]).cloned());
                untried.insert(Choice { fired: fired.into_iter().collect(), ..choice.clone() });
            }
            let next_sample = Choice { sample: choice.sample + 1, ..choice.clone() };
            self.used.inputs |= !matches!(action, Action::Start { .. } | Action::Crash);
            self.used.clock |= output.has_read_clock;
            self.used.targets |= output.has_targets;
            self.used.incomplete = self.used.incomplete.or(output.incomplete);
            let draws = drawn.entry(Choice { sample: 0, ..choice.clone() }).or_default();
            draws.add(if output.has_drawn { output.draws.clone() } else { Some(Vec::new()) });
            for outcome in self.outcomes_of(id, action, choice, after, output)? {
                merge(outcomes, outcome);
            }
            let goes_on = match draws.is_enumerable() {
                true => !draws.is_complete() && next_sample.sample < SAMPLES_MAX,
                false => next_sample.sample < SAMPLES && outcomes.len() < results_max,
            };
            if goes_on {
                untried.insert(next_sample);
            }
        }
        self.used.sampled_draws |= !drawn.values().all(Draws::is_complete);
        Ok(())
    }

    /// Interns the result of a step. If it waits for its writes, a second outcome has a crash before they are durable.
    fn outcomes_of(
        &mut self,
        before: Id,
        action: &Action,
        choice: Choice,
        mut after: Local,
        mut output: Output,
    ) -> Result<Vec<Outcome>, Stop> {
        let model = self.model;
        let old = &self.local(before).rest;
        let peer = after.rest.peer;
        if !model.has(|rule| matches!(rule, Rule::Trace(_))) {
            output.entries.clear();
        }
        let Output { sends, timers, mut entries, reached, writes, waits, panic, has_drawn, has_read_disk, .. } = output;
        let is_silent = sends.is_empty() && entries.is_empty() && writes == 0 && panic.is_none();
        let is_same_state = (old.status, &old.state_key) == (after.rest.status, &after.rest.state_key);
        // A timer that does nothing still moves the clock to its deadline.
        let is_unchanged = is_silent && is_same_state && old.clock == after.rest.clock;
        let timers_left = if matches!(action, Action::Timer(_)) { old.timers.len() - 1 } else { old.timers.len() };
        let is_stale = is_unchanged && timers.is_empty() && after.rest.timers.len() == timers_left;
        let (cost, is_due) = match (action, old.status) {
            (Action::Start { .. }, Status::Crashed) => (DOWN.wrapping_neg(), true),
            (Action::Start { .. }, Status::Halted) => (CRASH, false),
            (Action::Crash, _) => (CRASH + DOWN, false),
            (Action::Request { is_planned: false, .. }, _) => (OPERATION, false),
            (Action::Timer(_), _) if !is_stale => (TIMEOUT, true),
            (Action::Deliver(from, _), _) => (0, *from == peer || !model.is_lossy),
            _ => (0, true),
        };
        let has_memory = model.has(|rule| matches!(rule, Rule::Incremental(_)));
        let may_tear = waits && model.roles[owner(before)].may_crash && (writes > 1 || has_memory);
        let torn = if may_tear { Some(model.copy(&after)) } else { None };
        after.rest.flush(if waits { after.rest.pending.len() } else { 0 });
        let next = if panic.is_some() { before } else { self.intern_local(after) };
        let is_loop = is_silent && next == before && matches!(action, Action::Timer(_));
        let is_idle = is_loop || is_stale && matches!(action, Action::Timer(_) | Action::Deliver(..));
        let is_due = is_due && !is_loop;
        let seen = if matches!(action, Action::Crash) { 0 } else { next };
        let edge = Edge {
            next,
            seen,
            entries: self.intern_unless_empty(b'e', &entries, || Item::History(entries.clone())),
            reached: self.intern_unless_empty(b'r', &reached, || Item::Reached(reached.clone())),
            violation: match panic {
                Some(why) => self.intern_violation(("no_panic", why)),
                None if seen != 0 && model.has(|rule| matches!(rule, Rule::Each(_))) => {
                    self.answer(Question::Each, &[seen])?
                }
                None => 0,
            },
            cost,
            // A run can end early because an input came too early, so final states need the idle steps.
            is_redundant: is_idle && !(is_due && model.has(|rule| matches!(rule, Rule::Eventually(_)))),
            is_due,
            may_repeat: !is_idle && matches!(action, Action::Deliver(from, _) if *from != peer),
        };
        let sends = Vec::from_iter(sends.into_iter().map(|(to, message)| {
            let mut key = vec![b'm', peer as u8, to as u8];
            message.encode(&mut key);
            self.intern(key, to - 1, || Item::Message(peer, message))
        }));
        let variant = Arc::new(Variant { choice, timers, writes, waits, has_drawn, has_read_disk });
        let outcome = Outcome { edge, sends, action: action.clone(), is_idle, variants: [variant.clone(), variant] };
        let torn = torn.filter(|_| edge.violation == 0).map(|mut local| {
            local.rest.stop(Status::Crashed);
            entries.retain(|entry| entry.phase == crate::history::Phase::Requested);
            let entries = self.intern_unless_empty(b'e', &entries, || Item::History(entries.clone()));
            let next = self.intern_local(local);
            let cost = cost.wrapping_add(CRASH + DOWN);
            let edge = Edge { next, entries, cost, is_redundant: writes == 1, is_due: false, ..edge };
            Outcome { edge, sends: Vec::new(), ..outcome.clone() }
        });
        Ok([outcome].into_iter().chain(torn).collect())
    }
}

/// Adds an outcome, unless the list has it already. Then only its timers' durations can be new.
fn merge(outcomes: &mut Vec<Outcome>, new: Outcome) {
    let Some(known) = outcomes.iter_mut().find(|known| (known.edge, &known.sends) == (new.edge, &new.sends)) else {
        return outcomes.push(new);
    };
    let length = |variant: &Variant| variant.timers.iter().map(|timer| u128::from(timer.1)).sum::<u128>();
    let is_same_action = match (&known.action, &new.action) {
        (Action::Start { lost: one }, Action::Start { lost: other }) | (Action::Timer(one), Action::Timer(other)) => {
            one == other
        }
        (Action::Request { text: one, .. }, Action::Request { text: other, .. }) => one == other,
        _ => true,
    };
    let [variant, _] = new.variants;
    if is_same_action && length(&variant) < length(&known.variants[0]) {
        known.variants[0] = variant;
    } else if is_same_action && length(&variant) > length(&known.variants[1]) {
        known.variants[1] = variant;
    }
}
