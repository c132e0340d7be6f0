//! Computes the successors of global states from one thread's copy of the memoized outcomes.
//!
//! A global state is a slice of words: the budgets that it has spent, its memory, its history, each peer's state, and
//! the messages in flight in ascending order. Loss needs no step, because a lost message is one that is never delivered.

use std::sync::{Mutex, MutexGuard, PoisonError};

use rumormill_core::coverage::Probe;
use rumormill_core::property::Rule;
use rumormill_core::rng::mix;
use rumormill_sim::peers::Sparse;

use crate::properties::{Question, term};
use crate::raising::{CRASH, DUPLICATE, OPERATION, TIMEOUT, exceeded};
use crate::space::{CRASHES, Edge, FIRST_CALL, Id, OWN, Space, Stop, TIMERS, VIOLATION, index, owner};

/// The index of the first peer in a global state.
pub(crate) const PEERS: usize = 3;

const EMPTY_SLOTS: usize = 1 << 13;

/// An outcome, as a thread keeps it.
pub(crate) struct Cached {
    pub edge: Edge,
    /// What it adds to a fingerprint, apart from the first three words and the delivered message.
    delta: u64,
    pub sends: Box<[Id]>,
    /// Its event, and its index among that event's outcomes.
    source: (u32, u32),
}

/// A transition from a global state.
#[derive(Clone, Copy)]
pub(crate) struct Move {
    pub fingerprint: u64,
    /// The sum of the terms of the peers after it.
    world: u64,
    pub violation: Id,
    head: [u32; PEERS],
    cached: u32,
    /// The index of the message that it removes, or 0.
    removed: u32,
}

/// A step of a counterexample.
pub(crate) struct Step {
    pub local: Id,
    pub event: u32,
    pub outcome: usize,
    /// Whether its message stays in flight.
    pub is_repeated: bool,
}

pub(crate) struct Successors<'s, 'a> {
    pub space: &'s Mutex<Space<'a>>,
    pub peers: usize,
    has_memory: bool,
    checks_worlds: bool,
    pub checks_finals: bool,
    /// The ranges of `cached`, by local state and event.
    ranges: Sparse<(u32, u32)>,
    pub cached: Vec<Cached>,
    /// A direct-mapped cache of the keys of `ranges` that have no outcomes. Most have none, and this is much faster.
    empty: Box<[u64; EMPTY_SLOTS]>,
    answers: Sparse<Id>,
    /// The number of renumberings, the terms of each item's images, and how many rows of the symmetry these include.
    order: usize,
    image_terms: Vec<u64>,
    rows: usize,
    /// The units of the budgets that have prevented a step.
    pub limiting: u32,
    /// Whether it may have run handlers or properties, which can be slow, since this was last cleared.
    pub has_missed: bool,
}

/// Spins at first, because a handler takes less time than waking a thread.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    let mut tries = (0..2_000).map(|_| mutex.try_lock().inspect_err(|_| std::hint::spin_loop()));
    tries.find_map(Result::ok).unwrap_or_else(|| mutex.lock().unwrap_or_else(PoisonError::into_inner))
}

pub(crate) fn sum(ids: &[Id]) -> u64 {
    ids.iter().fold(0, |sum, id| sum.wrapping_add(term(*id)))
}

#[inline]
fn spent_term(spent: u32) -> u64 {
    mix(u64::from(spent) << 32)
}

impl<'s, 'a> Successors<'s, 'a> {
    pub fn new(space: &'s Mutex<Space<'a>>) -> Self {
        let Space { model, ref symmetry, .. } = *lock(space);
        let has_assertions = model.subject.coverage.iter().any(|item| matches!(item.probe, Probe::Sometimes(_)));
        Self {
            space,
            peers: model.roles.len(),
            has_memory: model.has(|rule| matches!(rule, Rule::Incremental(_))),
            checks_worlds: has_assertions || model.has(|rule| matches!(rule, Rule::Always(_))),
            checks_finals: model.has(|rule| matches!(rule, Rule::Eventually(_))),
            ranges: Sparse::default(),
            cached: Vec::new(),
            empty: Box::new([0; EMPTY_SLOTS]),
            answers: Sparse::default(),
            order: symmetry.order(),
            image_terms: Vec::new(),
            rows: 0,
            limiting: 0,
            has_missed: false,
        }
    }

    /// Copies the images that are new. Other threads may have found some.
    pub fn update_images(&mut self, space: &Space<'_>) {
        self.image_terms.resize(if self.order > 1 { self.order * space.items.len() } else { 0 }, 0);
        for row in &space.symmetry.rows[std::mem::replace(&mut self.rows, space.symmetry.rows.len())..] {
            let terms = &mut self.image_terms[index(row[0]) * self.order..];
            for (slot, image) in terms.iter_mut().zip(row) {
                *slot = term(*image);
            }
        }
    }

    /// Returns the range of `cached` that has the outcomes of an event.
    #[inline(always)]
    pub fn range(&mut self, local: Id, event: u32) -> Result<(u32, u32), Stop> {
        match self.ranges.get(&(u64::from(local) << 32 | u64::from(event))) {
            Some(range) => Ok(*range),
            None => self.fetch(local, event),
        }
    }

    #[cold]
    fn fetch(&mut self, local: Id, event: u32) -> Result<(u32, u32), Stop> {
        let mut space = lock(self.space);
        let first = self.cached.len() as u32;
        for (number, outcome) in (0..).zip(space.outcomes(local, event)?) {
            let edge = outcome.edge;
            if !edge.is_redundant || self.has_memory || edge.reached != 0 {
                let delta = sum(&outcome.sends).wrapping_add(term(edge.next)).wrapping_sub(term(local));
                self.cached.push(Cached { edge, delta, sends: outcome.sends[..].into(), source: (event, number) });
            }
        }
        // Timers are not run once their budget is spent. This edge only notes that it has prevented one.
        if event == OWN && !space.local(local).rest.timers.is_empty() {
            let edge = Edge { cost: TIMEOUT, is_redundant: true, ..Edge::default() };
            self.cached.push(Cached { edge, delta: 0, sends: Box::default(), source: (event, 0) });
        }
        self.update_images(&space);
        self.has_missed = true;
        self.ranges.insert(u64::from(local) << 32 | u64::from(event), (first, self.cached.len() as u32));
        Ok((first, self.cached.len() as u32))
    }

    /// Answers a question about ids whose terms have this sum.
    #[inline]
    fn ask(&mut self, question: Question, sum: u64, ids: impl FnOnce() -> Vec<Id>) -> Result<Id, Stop> {
        if let Some(answer) = self.answers.get(&question.key(sum)) {
            return Ok(*answer);
        }
        let mut space = lock(self.space);
        let answer = space.ask(question, &ids())?;
        self.update_images(&space);
        self.has_missed = true;
        self.answers.insert(question.key(sum), answer);
        Ok(answer)
    }

    /// Appends the moves from a state within the budgets `limit`. The first steps are the starts of the peers in order.
    /// Returns whether the state is final.
    pub fn moves(&mut self, state: &[u32], depth: usize, limit: u32, moves: &mut Vec<Move>) -> Result<bool, Stop> {
        let (locals, messages) = state[PEERS..].split_at(self.peers);
        let from = From { state, limit, world: sum(locals), rest: sum(messages) };
        if depth < self.peers {
            return self.add(&from, depth, OWN, 0, moves).map(|_| false);
        }
        let mut is_final = true;
        let mut last = 0;
        for (place, &message) in (PEERS + self.peers..).zip(messages) {
            if std::mem::replace(&mut last, message) != message {
                is_final &= self.add(&from, owner(message), message, place as u32, moves)?;
            }
        }
        let spent = exceeded(state[0] + TIMEOUT + CRASH + OPERATION, limit);
        self.limiting |= spent & (CRASH | OPERATION);
        let events = [
            (OWN, true),
            (TIMERS, spent & TIMEOUT == 0 || self.checks_finals),
            (CRASHES, spent & CRASH == 0),
            (FIRST_CALL + state[0] / OPERATION % 64, spent & OPERATION == 0),
        ];
        for (event, _) in events.into_iter().filter(|(_, is_possible)| *is_possible) {
            for peer in 0..self.peers {
                is_final &= self.add(&from, peer, event, 0, moves)?;
            }
        }
        Ok(is_final)
    }

    /// Appends the moves of one event. Returns false if one of them is due, even if it exceeds the budgets.
    #[inline(always)]
    fn add(
        &mut self,
        from: &From<'_>,
        peer: usize,
        event: u32,
        place: u32,
        moves: &mut Vec<Move>,
    ) -> Result<bool, Stop> {
        let local = from.state[PEERS + peer];
        let key = u64::from(local) << 32 | u64::from(event);
        let slot = (key.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - EMPTY_SLOTS.ilog2())) as usize;
        if self.empty[slot] == key {
            return Ok(true);
        }
        let (first, end) = self.range(local, event)?;
        if first == end {
            self.empty[slot] = key;
        }
        let mut may_end = true;
        for cached in first..end {
            let Cached { edge, delta, .. } = self.cached[cached as usize];
            may_end &= !edge.is_due;
            let spent = from.state[0].wrapping_add(edge.cost);
            if let units @ 1.. = exceeded(spent, from.limit) {
                self.limiting |= units;
                continue;
            }
            let Some((head, violation)) = self.observe(from, edge, spent)? else { continue };
            let world = from.world.wrapping_add(term(edge.next)).wrapping_sub(term(local));
            let kept = from.world.wrapping_add(from.rest).wrapping_add(delta).wrapping_add(sum(&head[1..]));
            let fingerprint =
                kept.wrapping_add(spent_term(spent)).wrapping_sub(if place > 0 { term(event) } else { 0 });
            let next = Move { fingerprint, world, violation, head, cached, removed: place };
            moves.push(next);
            if edge.may_repeat && violation == 0 && exceeded(spent + DUPLICATE, from.limit) == 0 {
                let fingerprint = kept.wrapping_add(spent_term(spent + DUPLICATE));
                let head = [spent + DUPLICATE, head[1], head[2]];
                moves.push(Move { fingerprint, head, removed: 0, ..next });
            } else if edge.may_repeat {
                self.limiting |= DUPLICATE;
            }
        }
        Ok(may_end)
    }

    /// Returns the first words of the state after an edge, and its violation. Returns `None` if the edge is redundant.
    #[inline(always)]
    fn observe(&mut self, from: &From<'_>, edge: Edge, spent: u32) -> Result<Option<([u32; PEERS], Id)>, Stop> {
        let mut memory = from.state[1];
        let mut history = from.state[2];
        let locals = &from.state[PEERS..][..self.peers];
        if edge.reached != 0 {
            self.ask(Question::Reach, term(edge.reached), || vec![edge.reached])?;
        }
        if self.has_memory && edge.seen != 0 && edge.violation == 0 {
            memory = self.ask(Question::OwnMemory, sum(&[memory, edge.seen]), || vec![memory, edge.seen])?;
        }
        if memory == 0 {
            let local = locals[owner(edge.seen)];
            let old = from.state[1];
            let terms = from.world.wrapping_sub(term(local)).wrapping_add(sum(&[old, edge.seen, edge.seen]));
            let after = locals.iter().map(|&id| if id == local { edge.seen } else { id });
            memory = self.ask(Question::Memory, terms, || [old, edge.seen].into_iter().chain(after).collect())?;
        }
        if edge.is_redundant && memory == from.state[1] {
            return Ok(None);
        }
        if edge.entries != 0 {
            history = self.ask(Question::History, sum(&[history, edge.entries]), || vec![history, edge.entries])?;
        }
        let violation = [edge.violation, memory, history].into_iter().find(|id| id & VIOLATION != 0);
        Ok(Some(([spent, memory, history], violation.unwrap_or(0))))
    }

    /// Appends the state that a move leads to.
    #[inline]
    pub fn apply(&self, state: &[u32], next: &Move, words: &mut Vec<u32>) {
        let start = words.len();
        let cached = &self.cached[next.cached as usize];
        let (before, after) = state.split_at(next.removed as usize);
        words.extend_from_slice(before);
        words.extend_from_slice(&after[usize::from(next.removed > 0)..]);
        words[start..][..PEERS].copy_from_slice(&next.head);
        words[start + PEERS + owner(cached.edge.next)] = cached.edge.next;
        for &message in &cached.sends {
            let mut place = words.len();
            words.push(message);
            while place > start + PEERS + self.peers && words[place - 1] > message {
                words.swap(place - 1, place);
                place -= 1;
            }
        }
    }

    /// With symmetry, gives each move the least fingerprint of the images of its state.
    pub fn canonicalize(&self, state: &[u32], moves: &mut [Move]) {
        let mut words = Vec::new();
        let mut sums = Vec::new();
        for next in moves.iter_mut().filter(|next| self.order > 1 && next.violation == 0) {
            words.clear();
            self.apply(state, next, &mut words);
            sums.clear();
            sums.resize(self.order, spent_term(words[0]));
            for terms in words[1..].iter().map(|id| &self.image_terms[index(*id) * self.order..]) {
                for (sum, term) in sums.iter_mut().zip(terms) {
                    *sum = sum.wrapping_add(*term);
                }
            }
            next.fingerprint = mix(sums.iter().copied().min().unwrap_or(0));
        }
    }

    /// Checks the invariants of the state that a move has led to.
    #[inline]
    pub fn check(&mut self, next: &Move, state: &[u32]) -> Result<Id, Stop> {
        let locals = &state[PEERS..][..self.peers];
        if self.checks_worlds { self.ask(Question::World, next.world, || locals.into()) } else { Ok(0) }
    }

    /// Whether a run without further faults could take this move.
    pub fn is_due(&self, state: &[u32], next: &Move) -> bool {
        let edge = self.cached[next.cached as usize].edge;
        edge.is_due && next.head[0] == state[0].wrapping_add(edge.cost)
    }

    pub fn check_final(&mut self, locals: &[Id]) -> Result<Id, Stop> {
        self.ask(Question::Final, sum(locals), || locals.into())
    }

    pub fn step(&self, state: &[u32], next: &Move) -> Step {
        let Cached { edge, source: (event, outcome), .. } = self.cached[next.cached as usize];
        let local = state[PEERS + owner(edge.next)];
        let is_repeated = event < OWN && next.removed == 0;
        Step { local, event, outcome: outcome as usize, is_repeated }
    }
}

/// The state whose moves are being found, with the sums of the terms of its peers and of its messages.
struct From<'a> {
    state: &'a [u32],
    limit: u32,
    world: u64,
    rest: u64,
}
