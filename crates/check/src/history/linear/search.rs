//! The search for a linearization.

use std::collections::BTreeMap;

use rumormill_core::Instant;

use super::super::OperationId;
use super::{Model, Timed};

/// The memory limit of one search in 8-byte words (64 MiB), excluding the model's states. A memoized configuration
/// takes a dozen words or more, so the limit is about half a million configurations.
pub const REMEMBERED_MAX: usize = 1 << 23;

/// The size of a memoized configuration in words, without its lists.
const ATTEMPT_WORDS: usize = 12;

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// A linearization, as indices into the list of operations.
    Order(Vec<usize>),
    /// No linearization exists.
    NoOrder,
    /// The search exceeded its memory limit.
    TooMuch,
}

/// An invocation or a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Asked(usize),
    Answered(usize),
}

/// A memoized configuration: the set of linearized completed operations, and the state after them.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Attempt<S> {
    /// The length of the prefix of completed operations that are all linearized.
    upto: usize,
    /// A bit set of the linearized operations after that prefix.
    further: Vec<u64>,
    state: S,
}

/// Searches for an order of the operations in which the model allows all their results.
pub(super) fn search<M: Model>(model: &M, operations: &[Timed<&M::Operation>]) -> Found {
    search_within(model, operations, REMEMBERED_MAX)
}

/// Like [`search`], with a memory limit in words.
pub(crate) fn search_within<M: Model>(model: &M, operations: &[Timed<&M::Operation>], limit: usize) -> Found {
    Search::new(model, operations).run(limit)
}

struct Search<'s, M: Model> {
    model: &'s M,
    /// The completed operations by invocation time, followed by those that never returned.
    operations: Vec<&'s Timed<&'s M::Operation>>,
    /// Each operation's index in the caller's list.
    given: Vec<usize>,
    answered: usize,
    /// Each operation's predecessor in its session.
    after: Vec<Option<usize>>,
    /// For each completed operation, the number of completed operations that were invoked before it returned.
    overlap: Vec<usize>,
    events: List,
    taken: Vec<bool>,
    /// The first completed operation that is not linearized.
    upto: usize,
    open: Vec<usize>,
    /// For each configuration, the sets of pending operations with which it was reached.
    tried: BTreeMap<Attempt<M::State>, Vec<Vec<usize>>>,
    remembered: usize,
}

impl<'s, M: Model> Search<'s, M> {
    fn new(model: &'s M, given: &'s [Timed<&'s M::Operation>]) -> Self {
        let mut places: Vec<usize> = (0..given.len()).collect();
        places.sort_by_key(|&place| (given[place].returned.is_none(), given[place].invoked, given[place].id));
        let operations: Vec<&Timed<&M::Operation>> = places.iter().map(|&place| &given[place]).collect();
        let answered = operations.partition_point(|operation| operation.returned.is_some());
        let overlap = operations[..answered]
            .iter()
            .map(|operation| operations[..answered].partition_point(|other| Some(other.invoked) <= operation.returned));
        Self {
            model,
            answered,
            after: after(&operations),
            overlap: overlap.collect(),
            events: List::new(&operations),
            taken: vec![false; operations.len()],
            upto: 0,
            open: Vec::new(),
            tried: BTreeMap::new(),
            remembered: 0,
            given: places,
            operations,
        }
    }

    fn run(mut self, limit: usize) -> Found {
        let mut order: Vec<(usize, M::State)> = Vec::new();
        let mut state = self.model.start();
        // Pending operations are tried in a second pass, so that configurations with fewer of them come first.
        let (mut at, mut is_second_pass) = (self.events.first(), false);
        while self.upto < self.answered {
            if let Some(Event::Asked(operation)) = self.events.event(at) {
                if is_second_pass == (operation >= self.answered)
                    && let Some(next) = self.take(operation, &state)
                {
                    if self.remembered > limit {
                        return Found::TooMuch;
                    }
                    order.push((operation, std::mem::replace(&mut state, next)));
                    (at, is_second_pass) = (self.events.first(), false);
                } else {
                    at = self.events.next(at);
                }
                continue;
            }
            if !is_second_pass && self.answered < self.operations.len() {
                (at, is_second_pass) = (self.events.first(), true);
                continue;
            }
            // This is the response of an operation that is not linearized yet, so backtrack.
            loop {
                let Some((operation, before)) = order.pop() else { return Found::NoOrder };
                self.put_back(operation);
                state = before;
                // Linearizing a completed read as early as possible never hurts, so there is no need to try it later.
                let timed = self.operations[operation];
                if timed.returned.is_none() || !self.model.is_read(timed.operation) {
                    (at, is_second_pass) = (self.events.next(self.events.asked[operation]), operation >= self.answered);
                    break;
                }
            }
        }
        Found::Order(order.iter().map(|(operation, _)| self.given[*operation]).collect())
    }

    /// Linearizes an operation next and returns the new state, unless that is illegal or was already tried.
    fn take(&mut self, operation: usize, state: &M::State) -> Option<M::State> {
        let timed = self.operations[operation];
        let next = self.model.step(state, timed.operation, timed.returned.is_some())?;
        if !self.is_possible(operation) || self.stands_back(operation, state) {
            return None;
        }
        self.mark(operation, true);
        let attempt = self.attempt(next.clone());
        let words = ATTEMPT_WORDS + attempt.further.len() + self.open.len();
        // The same configuration with a subset of these pending operations had every choice that this one has.
        let earlier = self.tried.entry(attempt).or_default();
        if earlier.iter().any(|open| open.iter().all(|&other| self.taken[other])) {
            self.mark(operation, false);
            return None;
        }
        earlier.push(self.open.clone());
        self.remembered += words;
        self.events.lift(operation);
        Some(next)
    }

    /// Returns whether the operation's predecessor in its session is already linearized.
    fn is_possible(&self, operation: usize) -> bool {
        self.after[operation].is_none_or(|before| self.taken[before])
    }

    /// Returns whether an equivalent operation that returns earlier can be linearized now, which is at least as good.
    fn stands_back(&self, operation: usize, state: &M::State) -> bool {
        let end = |operation: usize| match self.operations[operation].returned {
            Some(returned) => (returned, 0),
            None => (Instant::MAX, operation),
        };
        let alike = |other: usize| {
            let (other, this) = (self.operations[other], self.operations[operation]);
            self.model.is_alike(other.operation, this.operation)
                && self.model.step(state, other.operation, other.returned.is_some()).is_some()
        };
        let mut at = self.events.first();
        while let Some(Event::Asked(other)) = self.events.event(at) {
            if end(other) < end(operation) && alike(other) && self.is_possible(other) {
                return true;
            }
            at = self.events.next(at);
        }
        false
    }

    fn put_back(&mut self, operation: usize) {
        self.mark(operation, false);
        self.events.unlift(operation);
    }

    fn mark(&mut self, operation: usize, taken: bool) {
        self.taken[operation] = taken;
        if operation >= self.answered {
            match self.open.binary_search(&operation) {
                Ok(place) => _ = self.open.remove(place),
                Err(place) => self.open.insert(place, operation),
            }
        } else if taken {
            while self.upto < self.answered && self.taken[self.upto] {
                self.upto += 1;
            }
        } else {
            self.upto = self.upto.min(operation);
        }
    }

    fn attempt(&self, state: M::State) -> Attempt<M::State> {
        // Every linearized operation was invoked before the first unlinearized one returned.
        let end = self.overlap.get(self.upto).copied().unwrap_or(self.upto);
        let mut further = vec![0_u64; (end - self.upto).div_ceil(64)];
        for place in self.upto..end {
            if self.taken[place] {
                further[(place - self.upto) / 64] |= 1 << ((place - self.upto) % 64);
            }
        }
        Attempt { upto: self.upto, further, state }
    }
}

/// Returns each operation's last completed predecessor in its session.
fn after<O>(operations: &[&Timed<O>]) -> Vec<Option<usize>> {
    let ids: BTreeMap<OperationId, usize> = operations
        .iter()
        .enumerate()
        .filter(|(_, operation)| operation.returned.is_some())
        .map(|(place, operation)| (operation.id, place))
        .collect();
    let before = |id: OperationId| {
        let first = OperationId { number: 0, ..id };
        ids.range(first..id).next_back().map(|(_, &place)| place)
    };
    operations.iter().map(|operation| before(operation.id)).collect()
}

/// A doubly linked list of events in time order. Removed operations must be restored in reverse order.
struct List {
    events: Vec<Event>,
    /// The links of each event. The sentinel head has the last index.
    next: Vec<usize>,
    before: Vec<usize>,
    /// The indices of each operation's events.
    asked: Vec<usize>,
    answered: Vec<Option<usize>>,
}

impl List {
    fn new<O>(operations: &[&Timed<O>]) -> Self {
        let asked = operations.iter().enumerate().map(|(place, one)| (one.invoked, Event::Asked(place)));
        let answered = operations
            .iter()
            .enumerate()
            .filter_map(|(place, one)| one.returned.map(|returned| (returned, Event::Answered(place))));
        let mut events: Vec<_> = asked.chain(answered).collect();
        // At equal times, invocations sort before responses, so the operations overlap.
        events.sort();
        let count = events.len();
        let mut list = Self {
            events: events.into_iter().map(|(_, event)| event).collect(),
            next: (1..=count).chain([0]).collect(),
            before: [count].into_iter().chain(0..count).collect(),
            asked: vec![0; operations.len()],
            answered: vec![None; operations.len()],
        };
        for (place, event) in list.events.iter().enumerate() {
            match *event {
                Event::Asked(operation) => list.asked[operation] = place,
                Event::Answered(operation) => list.answered[operation] = Some(place),
            }
        }
        list
    }

    fn first(&self) -> usize {
        self.next[self.events.len()]
    }

    fn next(&self, at: usize) -> usize {
        self.next[at]
    }

    /// Returns `None` at the sentinel.
    fn event(&self, at: usize) -> Option<Event> {
        self.events.get(at).copied()
    }

    fn lift(&mut self, operation: usize) {
        self.unlink(self.asked[operation]);
        if let Some(answered) = self.answered[operation] {
            self.unlink(answered);
        }
    }

    fn unlift(&mut self, operation: usize) {
        if let Some(answered) = self.answered[operation] {
            self.link(answered);
        }
        self.link(self.asked[operation]);
    }

    fn unlink(&mut self, at: usize) {
        let (before, next) = (self.before[at], self.next[at]);
        self.next[before] = next;
        self.before[next] = before;
    }

    fn link(&mut self, at: usize) {
        let (before, next) = (self.before[at], self.next[at]);
        self.next[before] = at;
        self.before[next] = at;
    }
}
