//! The search for a linearization.

use std::collections::BTreeMap;

use rumormill_core::Instant;

use super::super::OperationId;
use super::memo::{Linearized, Memo};
use super::{Model, Timed};

/// The memory limit of one search in 8-byte words (64 MiB), excluding the model's states. A memoized configuration
/// takes a dozen words or more, so the limit is about half a million configurations.
pub const REMEMBERED_MAX: usize = 1 << 23;

/// The fixed size of a memoized configuration in 8-byte words, excluding its variable-length vectors.
const CONFIGURATION_WORDS: usize = 12;

/// How far the search looks for a result that rules out a state. A long history without overwrites would otherwise
/// take quadratic time.
const LOOKAHEAD_EVENTS: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// A linearization, as indices into the list of operations.
    Order(Vec<usize>),
    /// No linearization exists.
    NoOrder,
    /// The search exceeded its memory limit.
    LimitExceeded,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Invoked(usize),
    Returned(usize),
}

/// Searches for an order of the operations in which the model allows all their results, in `limit` words of memory.
pub(crate) fn search<M: Model>(model: &M, operations: &[Timed<&M::Operation>], limit: usize) -> Found {
    Search::new(model, operations).run(limit)
}

struct Search<'s, M: Model> {
    model: &'s M,
    /// The completed operations by invocation time, followed by those that never returned.
    operations: Vec<&'s Timed<&'s M::Operation>>,
    /// Each operation's index in the caller's list.
    given: Vec<usize>,
    completed: usize,
    /// Each operation's predecessor in its session.
    after: Vec<Option<usize>>,
    /// For each completed operation, the number of completed operations that were invoked before it returned.
    overlap: Vec<usize>,
    /// Whether some concurrent operation is like it.
    has_twin: Vec<bool>,
    events: List,
    taken: Vec<bool>,
    /// The first completed operation that is not linearized.
    upto: usize,
    pending: Vec<usize>,
    tried: Memo<M::State>,
    memory_used: usize,
}

impl<'s, M: Model> Search<'s, M> {
    fn new(model: &'s M, given: &'s [Timed<&'s M::Operation>]) -> Self {
        let mut indices: Vec<usize> = (0..given.len()).collect();
        indices.sort_by_key(|&place| (given[place].returned.is_none(), given[place].invoked, given[place].id));
        let operations: Vec<&Timed<&M::Operation>> = indices.iter().map(|&place| &given[place]).collect();
        let completed = operations.partition_point(|operation| operation.returned.is_some());
        let overlap = operations[..completed].iter().map(|operation| {
            operations[..completed].partition_point(|other| Some(other.invoked) <= operation.returned)
        });
        let events = List::new(&operations);
        Self {
            model,
            completed,
            after: after(&operations),
            overlap: overlap.collect(),
            has_twin: twins(model, &operations, &events),
            events,
            taken: vec![false; operations.len()],
            upto: 0,
            pending: Vec::new(),
            tried: Memo::new(),
            memory_used: 0,
            given: indices,
            operations,
        }
    }

    fn run(mut self, limit: usize) -> Found {
        let mut order: Vec<(usize, M::State)> = Vec::new();
        let mut state = self.model.start();
        // Try pending operations in a second pass, so that configurations that need fewer of them are explored first.
        let (mut at, mut is_second_pass) = (self.events.first(), false);
        while self.upto < self.completed {
            if let Some(Event::Invoked(operation)) = self.events.event(at) {
                if is_second_pass == (operation >= self.completed)
                    && let Some(next) = self.take(operation, &state)
                {
                    if self.memory_used > limit {
                        return Found::LimitExceeded;
                    }
                    order.push((operation, std::mem::replace(&mut state, next)));
                    (at, is_second_pass) = (self.events.first(), false);
                } else {
                    at = self.events.next(at);
                }
                continue;
            }
            if !is_second_pass && self.completed < self.operations.len() {
                (at, is_second_pass) = (self.events.first(), true);
                continue;
            }
            // The scan reached the response of an operation that is not linearized yet, so backtrack.
            loop {
                let Some((operation, before)) = order.pop() else { return Found::NoOrder };
                self.undo(operation);
                state = before;
                // A completed read can always be linearized as early as possible, so skip its later positions.
                let timed = self.operations[operation];
                if timed.returned.is_none() || !self.model.is_read(timed.operation) {
                    (at, is_second_pass) =
                        (self.events.next(self.events.invocations[operation]), operation >= self.completed);
                    break;
                }
            }
        }
        Found::Order(order.iter().map(|(operation, _)| self.given[*operation]).collect())
    }

    /// Appends an operation to the linearization and returns the new state. Returns `None` if the operation is not
    /// allowed here, or if this branch of the search is redundant.
    fn take(&mut self, operation: usize, state: &M::State) -> Option<M::State> {
        let timed = self.operations[operation];
        let next = self.model.step(state, timed.operation, timed.returned.is_some())?;
        if !self.is_possible(operation) || self.has_twin[operation] && self.is_dominated(operation, state) {
            return None;
        }
        if self.is_dead_end(operation, &next) {
            return None;
        }
        self.mark(operation, true);
        let linearized = self.linearized();
        let words = CONFIGURATION_WORDS + linearized.further.len() + self.pending.len();
        // Prune if this configuration was already reached with a subset of these pending operations.
        let earlier = self.tried.ways_to(linearized, &next);
        if earlier.iter().any(|pending| pending.iter().all(|&other| self.taken[other])) {
            self.mark(operation, false);
            return None;
        }
        earlier.push(self.pending.as_slice().into());
        self.memory_used += words;
        self.events.lift(operation);
        Some(next)
    }

    /// Returns whether the operation's predecessor in its session is already linearized.
    fn is_possible(&self, operation: usize) -> bool {
        self.after[operation].is_none_or(|before| self.taken[before])
    }

    /// Returns whether an equivalent operation with an earlier response can be linearized instead.
    fn is_dominated(&self, operation: usize, state: &M::State) -> bool {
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
        while let Some(Event::Invoked(other)) = self.events.event(at) {
            if end(other) < end(operation) && alike(other) && self.is_possible(other) {
                return true;
            }
            at = self.events.next(at);
        }
        false
    }

    /// Returns whether some result rules out the state after an operation, and no overwrite can come between them.
    fn is_dead_end(&self, operation: usize, next: &M::State) -> bool {
        let mut at = self.events.first();
        for _ in 0..LOOKAHEAD_EVENTS {
            match self.events.event(at) {
                Some(Event::Invoked(other) | Event::Returned(other)) if other == operation => {}
                Some(Event::Invoked(other)) if !self.model.is_overwrite(self.operations[other].operation) => {}
                Some(Event::Returned(other)) if self.model.may_lead_to(next, self.operations[other].operation) => {}
                Some(Event::Returned(_)) => return true,
                Some(Event::Invoked(_)) | None => return false,
            }
            at = self.events.next(at);
        }
        false
    }

    fn undo(&mut self, operation: usize) {
        self.mark(operation, false);
        self.events.unlift(operation);
    }

    fn mark(&mut self, operation: usize, taken: bool) {
        self.taken[operation] = taken;
        if operation >= self.completed {
            match self.pending.binary_search(&operation) {
                Ok(place) => _ = self.pending.remove(place),
                Err(place) => self.pending.insert(place, operation),
            }
        } else if taken {
            while self.upto < self.completed && self.taken[self.upto] {
                self.upto += 1;
            }
        } else {
            self.upto = self.upto.min(operation);
        }
    }

    fn linearized(&self) -> Linearized {
        // An operation can be linearized only if it was invoked before the first unlinearized operation returned.
        let end = self.overlap.get(self.upto).copied().unwrap_or(self.upto);
        let bits = |taken: &[bool]| taken.iter().fold(0, |bits, &is_taken| bits << 1 | u64::from(is_taken));
        Linearized { upto: self.upto, further: self.taken[self.upto..end].chunks(64).map(bits).collect() }
    }
}

/// Returns for each operation whether it is like one that overlaps it. Most are not, and nothing can dominate those.
fn twins<M: Model>(model: &M, operations: &[&Timed<&M::Operation>], events: &List) -> Vec<bool> {
    let mut has_twin = vec![false; operations.len()];
    let mut open: Vec<usize> = Vec::new();
    for event in &events.events {
        match *event {
            Event::Invoked(new) => {
                for &old in &open {
                    let [one, other] = [old, new].map(|index| operations[index].operation);
                    has_twin[new] = has_twin[new] || model.is_alike(one, other);
                    has_twin[old] = has_twin[old] || model.is_alike(other, one);
                }
                open.push(new);
            }
            Event::Returned(returned) => open.retain(|other| *other != returned),
        }
    }
    has_twin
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
    /// The linked-list pointers of each event. The sentinel head node has the last index.
    next: Vec<usize>,
    before: Vec<usize>,
    /// The indices of each operation's events.
    invocations: Vec<usize>,
    completed: Vec<Option<usize>>,
}

impl List {
    fn new<O>(operations: &[&Timed<O>]) -> Self {
        let invocations = operations.iter().enumerate().map(|(place, one)| (one.invoked, Event::Invoked(place)));
        let completed = operations
            .iter()
            .enumerate()
            .filter_map(|(place, one)| one.returned.map(|returned| (returned, Event::Returned(place))));
        let mut events: Vec<_> = invocations.chain(completed).collect();
        // At equal times, invocations sort before responses, so the operations overlap.
        events.sort();
        let count = events.len();
        let mut list = Self {
            events: events.into_iter().map(|(_, event)| event).collect(),
            next: (1..=count).chain([0]).collect(),
            before: [count].into_iter().chain(0..count).collect(),
            invocations: vec![0; operations.len()],
            completed: vec![None; operations.len()],
        };
        for (place, event) in list.events.iter().enumerate() {
            match *event {
                Event::Invoked(operation) => list.invocations[operation] = place,
                Event::Returned(operation) => list.completed[operation] = Some(place),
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

    /// Returns the event at index `at`, or `None` for the sentinel node.
    fn event(&self, at: usize) -> Option<Event> {
        self.events.get(at).copied()
    }

    fn lift(&mut self, operation: usize) {
        self.unlink(self.invocations[operation]);
        if let Some(completed) = self.completed[operation] {
            self.unlink(completed);
        }
    }

    fn unlift(&mut self, operation: usize) {
        if let Some(completed) = self.completed[operation] {
            self.link(completed);
        }
        self.link(self.invocations[operation]);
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
