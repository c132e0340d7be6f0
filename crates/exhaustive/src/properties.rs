//! Evaluates properties and assertions on the parts of a global state.

use std::cell::Cell;

use rumormill_core::Instant;
use rumormill_core::coverage::Probe;
use rumormill_core::dynamic::Dynamic;
use rumormill_core::facts::Complaint;
use rumormill_core::property::{Evidence, Invariant, Peer, Peers, Rule, World};
use rumormill_core::rng::mix;
use rumormill_sim::monitor::checked;
use rumormill_sim::subject::RunError;

use crate::ExhaustiveError;
use crate::history;
use crate::model::Model;
use crate::space::{Id, Item, Space, Stop, VIOLATION, index, owner};
use crate::step::{Local, Status};

/// A property's name, and why it does not hold.
pub(crate) type Violation = (&'static str, Complaint);

/// A function of some ids. Its answer is the id of a violation, or else 0 or what is said here.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Question {
    /// Checks one peer.
    Each,
    /// Checks the invariants and assertions of all peers.
    World,
    /// Checks all peers in a final state.
    Final,
    /// Given a memory and the peer that was activated, returns the next memory, or 0 if that depends on other peers.
    OwnMemory,
    /// Like `OwnMemory`, but is also given all peers.
    Memory,
    /// Given a history and more entries, returns the longer history.
    History,
    /// Notes that some points were reached.
    Reach,
}

/// Returns the summand of a part in the fingerprint of a state. Sums need no order, and are cheap to update.
#[inline]
pub(crate) const fn term(id: Id) -> u64 {
    mix(id as u64 + 0x9e37_79b9_7f4a_7c15)
}

impl Question {
    /// Returns the key of an answer, given the sum of the ids' terms.
    #[inline]
    pub const fn key(self, sum: u64) -> u64 {
        sum.wrapping_add(term(VIOLATION + self as u32))
    }
}

/// All peers in order, and whether a property has looked at any.
pub(crate) struct Locals<'a>(Vec<&'a Local>, Cell<bool>);

impl<'a> FromIterator<&'a Local> for Locals<'a> {
    fn from_iter<T: IntoIterator<Item = &'a Local>>(locals: T) -> Self {
        Self(locals.into_iter().collect(), Cell::new(false))
    }
}

impl Peers<Dynamic> for Locals<'_> {
    fn count(&self) -> u32 {
        self.0.len() as u32
    }

    fn peer(&self, peerid: u32) -> (&Dynamic, bool) {
        self.1.set(true);
        let local = self.0[peerid as usize - 1];
        (&local.state, local.rest.status == Status::Up)
    }
}

impl Model<'_> {
    pub fn world<'a>(&'a self, locals: &'a Locals<'_>, time: Instant) -> World<'a, Dynamic> {
        World::new(time, self.settings.seed, &self.config, locals)
    }
}

impl Space<'_> {
    pub fn intern_violation(&mut self, (name, why): Violation) -> Id {
        self.intern(format!("v{name} {why}").into(), 0, || Item::Violation(name, why.into())) | VIOLATION
    }

    pub fn intern_memory(&mut self, invariants: Vec<Box<dyn Invariant<Dynamic>>>) -> Result<Id, ExhaustiveError> {
        let keys: Option<Vec<_>> = invariants.iter().map(|invariant| invariant.key()).collect();
        let key = keys.and_then(|keys| postcard::serialize_with_flavor(&keys, vec![b'i']).ok());
        let key = key.ok_or(ExhaustiveError::OpaqueProperty)?;
        Ok(self.intern(key, 0, || Item::Memory(invariants)))
    }

    /// Answers a question. With symmetry, also verifies that the images of its ids have the image of that answer.
    pub fn ask(&mut self, question: Question, ids: &[Id]) -> Result<Id, Stop> {
        let all = self.symmetry.images_of(ids);
        let answers = all.iter().map(|ids| self.answer(question, ids)).collect::<Result<Vec<_>, _>>()?;
        self.symmetry.relate(&answers).ok_or(ExhaustiveError::AsymmetricProperty)?;
        Ok(answers[0])
    }

    pub fn answer(&mut self, question: Question, ids: &[Id]) -> Result<Id, Stop> {
        let key = question.key(ids.iter().fold(0, |sum, id| sum.wrapping_add(term(*id))));
        if let Some(answer) = self.answers.get(&key) {
            return Ok(*answer);
        }
        let answer = match self.evaluate(question, ids)? {
            Err((_, Complaint::Refused(refusal))) => {
                return Err(Stop::Invalid(RunError::Refused(refusal.why().into()).into()));
            }
            Err((name, Complaint::Undecided(_))) => {
                return Err(Stop::Unchecked(name, "its checker could not decide a history"));
            }
            result => result.unwrap_or_else(|violation| self.intern_violation(violation)),
        };
        self.bytes += 100;
        self.answers.insert(key, answer);
        Ok(answer)
    }

    fn evaluate(&mut self, question: Question, ids: &[Id]) -> Result<Result<Id, Violation>, Stop> {
        let model = self.model;
        let mut peers = match question {
            Question::Each | Question::OwnMemory => vec![ids[ids.len() - 1]; model.roles.len()],
            Question::World | Question::Final => ids.to_vec(),
            Question::Memory => ids[2..].to_vec(),
            Question::History | Question::Reach => return Ok(self.evaluate_history(ids)),
        };
        peers.sort_by_key(|id| owner(*id));
        let mut other_times = if model.is_remote { Vec::new() } else { self.probes.times() };
        let locals = Locals::from_iter(peers.iter().map(|id| self.local(*id)));
        let world = model.world(&locals, Instant::ZERO);
        let has_memory = matches!(question, Question::OwnMemory | Question::Memory);
        let activated = world.peer(owner(ids[usize::from(has_memory)]) as u32 + 1);
        locals.1.set(false);
        other_times
            .extend(locals.0.iter().map(|local| local.rest.clock).filter(|clock| *clock > 0 && !model.is_remote));
        let mut memory = Vec::new();
        let mut evidence = Vec::new();
        let mut result = Ok(());
        for property in &model.properties {
            // Returns the property's result at a time, and an invariant's next state.
            let check_at = |nanos| {
                let time = Instant::from_nanos(nanos);
                let world = model.world(&locals, time);
                let mut next = None;
                let result =
                    checked(|| match (&property.rule, question, activated.map(|peer| Peer { time, ..peer })) {
                        (Rule::Each(check), Question::Each, Some(peer)) => check(&peer),
                        (Rule::Always(check), Question::World, _) | (Rule::Eventually(check), Question::Final, _) => {
                            check(&world)
                        }
                        (Rule::Incremental(_), Question::OwnMemory | Question::Memory, Some(peer))
                            if let Item::Memory(old) = &self.items[index(ids[0])] =>
                        {
                            next.insert(old[memory.len()].fork()).check(&peer, &world)
                        }
                        _ => Ok(()),
                    });
                (result, next)
            };
            let (outcome, next) = check_at(0);
            let depends_on_time = other_times.iter().any(|time| check_at(*time).0.is_ok() != outcome.is_ok());
            if question == Question::OwnMemory && locals.1.get() {
                return Ok(Ok(0));
            }
            if depends_on_time {
                return Err(Stop::Unchecked(property.name, "it depends on the time"));
            }
            memory.extend(next);
            if let Err(why) = outcome {
                result = Err((property.name, why));
                break;
            }
        }
        for item in model
            .subject
            .coverage
            .iter()
            .filter(|item| question == Question::World && !self.evidence.contains(item.name))
        {
            if let (Probe::Sometimes(probe), Some(peer)) = (&item.probe, world.peers().next()) {
                probe(&peer, &world, &mut |_| evidence.push(item.name));
            }
        }
        self.evidence.extend(evidence.into_iter().map(String::from));
        let next = if has_memory && result.is_ok() { self.intern_memory(memory)? } else { 0 };
        Ok(result.map(|()| next))
    }

    fn evaluate_history(&mut self, ids: &[Id]) -> Result<Id, Violation> {
        let mut entries = Vec::new();
        for id in ids {
            match &self.items[index(*id)] {
                Item::History(more) => entries.extend_from_slice(more),
                Item::Reached(points) => self.evidence.extend(points.iter().cloned()),
                _ => {}
            }
        }
        if entries.is_empty() {
            return Ok(0);
        }
        let key = history::key(&entries);
        if let Some(known) = self.find(&key) {
            return Ok(known);
        }
        for property in &self.model.properties {
            let Rule::Trace(monitor) = &property.rule else { continue };
            let result = checked::<Complaint>(|| {
                let mut monitor = monitor();
                history::events(&entries).try_for_each(|event| monitor.event(&event))?;
                monitor.conclude()?;
                if monitor.evidence() == Evidence::Seen {
                    self.evidence.insert(property.name.into());
                }
                Ok(())
            });
            result.map_err(|why| (property.name, why))?;
        }
        Ok(self.intern(key, 0, || Item::History(entries)))
    }
}
