//! A builder for hand-written histories.

use std::collections::BTreeMap;

use rumormill_core::Instant;

use super::{Key, Kind, Label, Operation, OperationId, Order, Replica, SessionHistory, Step, Value, Version};

/// Builds a history. Each operation lasts one second and the next starts one second after it returns, unless
/// [`Session::during`] sets other times.
///
/// ```
/// use rumormill_check::history::SessionHistory;
///
/// let mut build = SessionHistory::build();
/// build.session(1).write("x", 1).write("y", 2);
/// build.session(2).read("y", 2).read("x", 1);
/// let history = build.history();
/// assert_eq!(history.operations.len(), 4);
/// ```
#[derive(Clone, Debug, Default)]
pub struct Builder {
    history: SessionHistory,
    next: BTreeMap<u64, u64>,
    /// The current time in seconds.
    clock: u64,
}

impl Builder {
    /// Starts or continues a session.
    pub fn session(&mut self, session: u64) -> Session<'_> {
        Session { build: self, session }
    }

    /// Adds a replica that executed the given (session, number) calls, and whose final state has this `digest`.
    pub fn replica(&mut self, replica: u64, executed: &[(u64, u64)], digest: &str) -> &mut Self {
        let replica = Replica { digest: Some(digest.into()), ..Replica::executed(replica, ids(executed)) };
        self.history.replicas.push(replica);
        self
    }

    /// Extends the most recently added replica: it obtains `received` by state transfer, then executes `executed`.
    pub fn received(&mut self, received: &[(u64, u64)], executed: &[(u64, u64)]) -> &mut Self {
        if let Some(replica) = self.history.replicas.last_mut() {
            replica.steps.push(Step::Received(ids(received).collect()));
            replica.steps.extend(ids(executed).map(Step::Executed));
        }
        self
    }

    /// Marks the start of quiescence: from now on every replica has every update.
    pub fn quiet(&mut self) -> &mut Self {
        self.history.quiet = Some(seconds(self.clock));
        self
    }

    /// Returns the history built so far.
    #[must_use]
    pub fn history(&self) -> SessionHistory {
        self.history.clone()
    }
}

/// A session of a history under construction. Each method adds an operation, numbered from 0, or amends the last one.
#[derive(Debug)]
pub struct Session<'a> {
    build: &'a mut Builder,
    session: u64,
}

impl Session<'_> {
    /// Adds an operation.
    pub fn does(&mut self, kind: Kind) -> &mut Self {
        let number = self.build.next.entry(self.session).or_default();
        let mut operation = Operation::new(self.session, *number, kind, seconds(self.build.clock));
        *number += 1;
        self.build.clock += 1;
        operation.returned = Some(seconds(self.build.clock));
        self.build.clock += 1;
        self.build.history.operations.push(operation);
        self
    }

    /// Overwrites a key.
    pub fn write(&mut self, key: &str, value: impl Into<Value>) -> &mut Self {
        self.does(Kind::Write { key: Key::from(key), value: Some(value.into()) })
    }

    /// Deletes a key.
    pub fn delete(&mut self, key: &str) -> &mut Self {
        self.does(Kind::Write { key: key.into(), value: None })
    }

    /// Reads a key and gets this value.
    pub fn read(&mut self, key: &str, value: impl Into<Value>) -> &mut Self {
        self.does(Kind::Read { key: key.into(), value: Some(value.into()), from: None })
    }

    /// Reads a key that is absent.
    pub fn absent(&mut self, key: &str) -> &mut Self {
        self.does(Kind::Read { key: key.into(), value: None, from: None })
    }

    /// Adds to a counter.
    pub fn add(&mut self, key: &str, by: i64) -> &mut Self {
        self.does(Kind::Add { key: key.into(), by })
    }

    /// Reads a counter.
    pub fn total(&mut self, key: &str, total: i64) -> &mut Self {
        self.does(Kind::Total { key: key.into(), total })
    }

    /// Inserts a member into a set.
    pub fn insert(&mut self, key: &str, member: impl Into<Value>) -> &mut Self {
        self.does(Kind::Insert { key: key.into(), member: member.into() })
    }

    /// Removes a member from a set.
    pub fn remove(&mut self, key: &str, member: impl Into<Value>) -> &mut Self {
        self.does(Kind::Remove { key: key.into(), member: member.into() })
    }

    /// Reads a set.
    pub fn members(&mut self, key: &str, members: &[&str]) -> &mut Self {
        let members = members.iter().copied().map(Value::from).collect();
        self.does(Kind::Members { key: key.into(), members })
    }

    /// Sets the invocation and return times of the last operation, in seconds.
    pub fn during(&mut self, invoked: u64, returned: u64) -> &mut Self {
        self.build.clock = self.build.clock.max(returned + 1);
        self.last(|last| (last.invoked, last.returned) = (seconds(invoked), Some(seconds(returned))))
    }

    /// Marks the last operation as invoked at this second and never returned.
    pub fn unanswered(&mut self, invoked: u64) -> &mut Self {
        self.last(|last| (last.invoked, last.returned) = (seconds(invoked), None))
    }

    /// Marks the last operation as never returned.
    pub fn lost(&mut self) -> &mut Self {
        self.last(|last| last.returned = None)
    }

    /// Records that the last operation read the value written by operation (session, number).
    pub fn from(&mut self, session: u64, number: u64) -> &mut Self {
        self.last(|last| {
            if let Kind::Read { from, .. } = &mut last.kind {
                *from = Some(OperationId { session, number });
            }
        })
    }

    /// Records that, before the last operation, the session received a token that covers operation (session, number).
    pub fn after(&mut self, session: u64, number: u64) -> &mut Self {
        self.last(|last| last.after = Some(OperationId { session, number }))
    }

    /// Sets the ordering guarantee of the last operation.
    pub fn order(&mut self, order: Order) -> &mut Self {
        self.last(|last| last.order = order)
    }

    /// Sets the vector timestamp that the last operation returned.
    pub fn label(&mut self, counters: &[u64]) -> &mut Self {
        self.last(|last| last.label = Some(Label(counters.to_vec())))
    }

    /// Sets the version of the last operation's write, using `clock` as its timestamp.
    pub fn version(&mut self, clock: u64) -> &mut Self {
        self.last(|last| last.version = Some(Version(clock, last.id.session, last.id.number)))
    }

    fn last(&mut self, change: impl FnOnce(&mut Operation)) -> &mut Self {
        let mine = |operation: &&mut Operation| operation.id.session == self.session;
        if let Some(last) = self.build.history.operations.iter_mut().rev().find(mine) {
            change(last);
        }
        self
    }
}

fn seconds(count: u64) -> Instant {
    Instant::from_nanos(count.saturating_mul(1_000_000_000))
}

fn ids(calls: &[(u64, u64)]) -> impl Iterator<Item = OperationId> {
    calls.iter().map(|&(session, number)| OperationId { session, number })
}
