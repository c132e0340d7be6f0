//! The operations of a session.

use std::fmt;

use rumormill_core::Instant;
use serde::{Deserialize, Serialize};

/// The name of a register, counter or set.
pub type Key = String;

/// Identifies an operation (a call) by session and sequence number. Retries of a call share one ID.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OperationId {
    /// The session's number.
    pub session: u64,
    /// The operation's sequence number. It increases within a session, possibly with gaps.
    pub number: u64,
}

/// A written value, as text. Checkers only compare values.
///
/// Checking is most precise if no value is written twice to a key, because a value then identifies its write.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Value(pub String);

/// A write's position in the store's per-key order, such as (clock, session, number). Versions are compared
/// lexicographically, and the greater one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Version(pub u64, pub u64, pub u64);

/// A vector timestamp with one counter for each replica. A missing counter is 0.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Label(pub Vec<u64>);

/// The ordering guarantee of an operation (Ladin, Liskov, Shrira, Ghemawat, "Providing High Availability Using Lazy
/// Replication", TOCS 10(4), 1992).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Order {
    /// Takes effect after everything that its session has observed.
    #[default]
    Causal,
    /// Causally ordered, and executed in the same order relative to other forced operations at every replica.
    Forced,
    /// Totally ordered with respect to all other operations, as if the store were not replicated.
    Immediate,
}

/// An invocation and its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[non_exhaustive]
pub enum Kind {
    /// A key was written or deleted.
    Write {
        /// The key.
        key: Key,
        /// The new value; `None` deletes the key.
        value: Option<Value>,
    },
    /// A key was read.
    Read {
        /// The key.
        key: Key,
        /// The value that was read, or `None` if the key was absent.
        value: Option<Value>,
        /// The write that the read observed, if the store reports it. It is needed only if the value is ambiguous: it
        /// was written more than once, or the key is absent either initially or because of a delete. If some reads of a
        /// history name their source, an absent key without a source counts as initially absent.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<OperationId>,
    },
    /// An amount was added to a counter.
    Add {
        /// The counter.
        key: Key,
        /// The amount.
        by: i64,
    },
    /// A counter was read.
    Total {
        /// The counter.
        key: Key,
        /// The total that was read.
        total: i64,
    },
    /// A member was inserted into a set.
    Insert {
        /// The set.
        key: Key,
        /// The member.
        member: Value,
    },
    /// A member was removed from a set.
    Remove {
        /// The set.
        key: Key,
        /// The member.
        member: Value,
    },
    /// A set was read.
    Members {
        /// The set.
        key: Key,
        /// The members that were read, in any order.
        members: Vec<Value>,
    },
}

/// One operation: its session, invocation, result and times.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operation {
    /// The operation's id.
    pub id: OperationId,
    /// The invocation and its result. The result is meaningless if the operation's outcome is unknown.
    pub kind: Kind,
    /// The ordering guarantee.
    #[serde(default)]
    pub order: Order,
    /// The invocation time.
    pub invoked: Instant,
    /// The response time, or `None` if the operation never returned. Such an operation may have taken effect, may do so
    /// later, or may never do so.
    pub returned: Option<Instant>,
    /// A completed operation in another session that this one depends on through a session token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<OperationId>,
    /// The vector timestamp of the response, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<Label>,
    /// The position of this write in the store's order for its key, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<Version>,
}

impl Operation {
    /// Creates a causal operation that was invoked at this time and has not returned.
    #[must_use]
    pub fn new(session: u64, number: u64, kind: Kind, invoked: Instant) -> Self {
        let id = OperationId { session, number };
        Self { id, kind, order: Order::Causal, invoked, returned: None, after: None, label: None, version: None }
    }

    /// Returns the key that the operation accesses.
    #[must_use]
    pub fn key(&self) -> &str {
        match &self.kind {
            Kind::Write { key, .. }
            | Kind::Read { key, .. }
            | Kind::Add { key, .. }
            | Kind::Total { key, .. }
            | Kind::Insert { key, .. }
            | Kind::Remove { key, .. }
            | Kind::Members { key, .. } => key,
        }
    }

    /// Returns whether the operation changes the store.
    #[must_use]
    pub fn is_update(&self) -> bool {
        matches!(self.kind, Kind::Write { .. } | Kind::Add { .. } | Kind::Insert { .. } | Kind::Remove { .. })
    }

    /// Returns whether the operation returned.
    #[must_use]
    pub fn is_answered(&self) -> bool {
        self.returned.is_some()
    }

    /// Describes the operation as a verb phrase: `wrote x = 5`.
    #[must_use]
    pub fn deed(&self) -> String {
        let tried = if self.is_answered() { "" } else { " (outcome unknown)" };
        self.done() + tried
    }

    /// Describes the operation in the past perfect: `had written x = 5`.
    #[must_use]
    pub fn deed_before(&self) -> String {
        let deed = self.done();
        match deed.split_once(' ') {
            Some(("wrote", rest)) => format!("had written {rest}"),
            Some(("took", rest)) => format!("had taken {rest}"),
            _ => format!("had {deed}"),
        }
    }

    fn done(&self) -> String {
        match &self.kind {
            Kind::Write { key, value: Some(value) } => format!("wrote {key} = {value}"),
            Kind::Write { key, value: None } => format!("deleted {key}"),
            Kind::Read { key, value: Some(value), .. } => format!("read {key} = {value}"),
            Kind::Read { key, value: None, .. } => format!("found {key} absent"),
            Kind::Add { key, by } => format!("added {by} to {key}"),
            Kind::Total { key, total } => format!("read {key} as {total} in total"),
            Kind::Insert { key, member } => format!("put {member} into {key}"),
            Kind::Remove { key, member } => format!("took {member} out of {key}"),
            Kind::Members { key, members } => format!("found {} members in {key}", members.len()),
        }
    }
}

/// Formats the operation as a sentence, such as `session 3 wrote x = 5`.
impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "session {} {}", self.id.session, self.deed())
    }
}

/// Formats operation 7 of session 3 as `3.7`.
impl fmt::Display for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.session, self.number)
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// For example `[3, 0, 1]`.
impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self(text.into())
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl From<i32> for Value {
    fn from(number: i32) -> Self {
        Self(number.to_string())
    }
}

impl From<u64> for Value {
    fn from(number: u64) -> Self {
        Self(number.to_string())
    }
}

impl Label {
    /// Returns whether every counter is at most the corresponding counter of `other`.
    #[must_use]
    pub fn is_within(&self, other: &Self) -> bool {
        self.0.iter().enumerate().all(|(place, &count)| count <= other.0.get(place).copied().unwrap_or(0))
    }
}

impl PartialEq for Label {
    fn eq(&self, other: &Self) -> bool {
        self.is_within(other) && other.is_within(self)
    }
}

impl Eq for Label {}
