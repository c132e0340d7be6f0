//! Client workloads: generates operations, records their history, and checks its consistency.
//!
//! A [`Workload`] is a set of operations with their sequential specification: [`Register`], [`KeyValue`], [`Set`],
//! [`Counter`], or a model of your own. A protocol takes [`Call`]s as its requests, forwards
//! [`Launch::request`](rumormill_core::Launch::request) to [`Call::parse`] and
//! [`Launch::operation`](rumormill_core::Launch::operation) to [`Call::draw`], calls [`Call::complete`] with each reply,
//! and lists [`linearizable`] among its properties. [`Clients`](rumormill_core::plan::Clients) in the plan make the
//! calls. The guide "Find a bug in your protocol" has a complete example.
//!
//! Invocations and completions are trace events, so a history survives crashes and is unaffected by clock skew.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};

use rumormill_core::facts::{ClientCall, Complaint};
use rumormill_core::property::Property;
use rumormill_core::{Context, Instant, Protocol, Rng};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::history::linear::{Model, Timed, linearizability_of};
use crate::history::{Kind, Operation, OperationId, SessionHistory, Verdict, replace_numbers};

mod models;
mod recorder;
mod recovery;

pub use models::{Counter, CounterOp, KeyValue, KeyValueOp, Register, RegisterOp, Set, SetOp};
pub use recovery::{RECOVERS, recovers, recovers_finally};

/// Operations and their sequential specification. `Self` is the state, and `Self::default()` is the initial state.
pub trait Workload: Clone + Default + Ord + Send + Sync + 'static {
    /// A client's operation.
    type Operation: Clone + Debug + Send + Serialize + DeserializeOwned;
    /// The reply to an operation.
    type Reply: Clone + Debug + PartialEq + Send + Serialize + DeserializeOwned;

    /// Generates a random operation. `id` is unique in the run, so it can serve as a unique value to write.
    fn draw(rng: &mut Rng, id: u64) -> Self::Operation;

    /// Applies an operation to a single copy of the state.
    fn apply(&mut self, operation: &Self::Operation) -> Self::Reply;

    /// Converts an operation for the [`history`](crate::history) checkers, or returns `None` if they do not support it.
    /// `reply` is `None` if the operation never completed.
    fn kind(operation: &Self::Operation, reply: Option<&Self::Reply>) -> Option<Kind> {
        let _ = (operation, reply);
        None
    }
}

/// A client's request. Its text form is the call ID followed by the operation in JSON: `#7 {"write":7}`.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Call<W: Workload> {
    /// The call's id, unique in the run.
    pub id: u64,
    /// The operation.
    pub operation: W::Operation,
}

impl<W: Workload> Call<W> {
    /// Generates a random call in text form.
    #[must_use]
    pub fn draw(rng: &mut Rng, id: u64) -> Option<String> {
        Self::text(id, &W::draw(rng, id))
    }

    /// Returns the text forms of calls with these operations, for
    /// [`Launch::all_operations`](rumormill_core::Launch::all_operations).
    #[must_use]
    pub fn texts(id: u64, operations: &[W::Operation]) -> Option<Vec<String>> {
        operations.iter().map(|operation| Self::text(id, operation)).collect()
    }

    fn text(id: u64, operation: &W::Operation) -> Option<String> {
        Some(ClientCall { id, operation: serde_json::to_string(operation).ok()? }.to_string())
    }

    /// Parses the text of a call.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::decode(ClientCall::parse(text)?)
    }

    fn decode(ClientCall { id, operation }: ClientCall<&str>) -> Option<Self> {
        Some(Self { id, operation: serde_json::from_str(operation).ok()? })
    }

    /// Replies to the client. A call that is never completed may or may not have taken effect.
    pub fn complete<P: Protocol>(&self, cx: &mut Context<'_, P>, reply: &W::Reply) {
        cx.complete(self.id, &serde_json::to_string(reply).unwrap_or_else(|error| error.to_string()));
    }
}

impl<W: Workload> Debug for Call<W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{} {:?}", self.id, self.operation)
    }
}

/// Returns whether the call with this reply succeeded: false for Jepsen's `fail` or a serialized `Err`, and `None` for
/// `info`.
#[doc(hidden)]
#[must_use]
pub fn success_of(reply: &str) -> Option<bool> {
    let may_differ = reply.starts_with('{') && ["\"fail\"", "\"info\"", "\"Err\""].iter().any(|it| reply.contains(it));
    let json = may_differ.then(|| serde_json::from_str::<serde_json::Value>(reply).ok()).flatten().unwrap_or_default();
    (json["type"] != "info").then(|| json["type"] != "fail" && json.get("Err").is_none())
}

/// One operation of a typed history.
#[derive(Clone)]
pub struct Record<W: Workload> {
    /// The operation's ID: `number` is the call's ID, and `session` groups calls completed sequentially at one peer.
    pub id: OperationId,
    /// The operation.
    pub operation: W::Operation,
    /// The invocation time on the run's clock.
    pub invoked: Instant,
    /// The completion time and the reply, or `None` if the outcome is unknown.
    pub completed: Option<(Instant, W::Reply)>,
}

/// Creates the `linearizable` property: every call appears to take effect atomically between invocation and reply.
#[must_use]
pub fn linearizable<P: Protocol, W: Workload>() -> Property<P> {
    let about = "every operation appears to take effect at one instant between its call and its reply";
    on_records("linearizable", about, |records: &[Record<W>]| match to_history(records) {
        Some(history) => crate::history::linear::linearizability(&history).citing(|id| Some(id.number)),
        None => {
            let timed = records.iter().map(|record| {
                let returned = record.completed.as_ref().map(|(time, _)| *time);
                Timed { id: record.id, operation: record.clone(), invoked: record.invoked, returned }
            });
            linearizability_of(&Sequential(W::default()), &timed.collect::<Vec<_>>()).citing(|id| Some(id.number))
        }
    })
}

/// Creates a property from a [`history`](crate::history) checker, such as
/// [`read_your_writes`](crate::history::session::read_your_writes). The workload must implement [`Workload::kind`].
#[must_use]
pub fn checked_by<P: Protocol, W: Workload>(
    name: &'static str,
    checker: fn(&SessionHistory) -> Verdict,
) -> Property<P> {
    on_records(name, "the clients' history passes this checker", move |records: &[Record<W>]| {
        match to_history(records) {
            Some(history) => {
                checker(&history).citing(|id| Some(id.number)).map_err(|complaint| complaint.reworded(letter_sessions))
            }
            None => Err(Complaint::invalid("the checker does not know these operations; implement Workload::kind")),
        }
    })
}

/// Creates a property that checks the typed history at the end of a run.
#[must_use]
pub fn on_history<P: Protocol, W: Workload, V: rumormill_core::property::CheckResult>(
    name: &'static str,
    about: &'static str,
    check: impl Fn(&[Record<W>]) -> V + Send + Sync + 'static,
) -> Property<P> {
    on_records(name, about, move |records: &[Record<W>]| check(records).verdict().map_err(Complaint::parse))
}

fn on_records<P: Protocol, W: Workload>(
    name: &'static str,
    about: &'static str,
    check: impl Fn(&[Record<W>]) -> Result<(), Complaint> + Send + Sync + 'static,
) -> Property<P> {
    let check = std::sync::Arc::new(check);
    Property::on_trace(name, about, move || recorder::Recorder::new(check.clone()))
}

/// Replaces session numbers with A, B and so on. Sessions are numbered by their first call's ID, which is confusing.
fn letter_sessions(text: &str) -> String {
    let mut letters = BTreeMap::<u64, Option<char>>::new();
    replace_numbers(text, "session ", |number| {
        let next = ('A'..='Z').nth(letters.len());
        letters.entry(number.parse().ok()?).or_insert(next).map(|letter| format!("session {letter}"))
    })
}

fn to_history<W: Workload>(records: &[Record<W>]) -> Option<SessionHistory> {
    let operation = |record: &Record<W>| {
        let (returned, reply) = record.completed.as_ref().map(|(time, reply)| (*time, reply)).unzip();
        let kind = W::kind(&record.operation, reply)?;
        Some(Operation { returned, ..Operation::new(record.id.session, record.id.number, kind, record.invoked) })
    };
    Some(SessionHistory {
        operations: records.iter().map(operation).collect::<Option<_>>()?,
        ..SessionHistory::default()
    })
}

/// Adapts a workload to the linearizability checker. Holds the initial state.
struct Sequential<W>(W);

impl<W: Workload> Model for Sequential<W> {
    type Operation = Record<W>;
    type State = W;

    fn start(&self) -> W {
        self.0.clone()
    }

    fn step(&self, state: &W, record: &Record<W>, answered: bool) -> Option<W> {
        let mut next = state.clone();
        let reply = next.apply(&record.operation);
        record.completed.as_ref().is_none_or(|(_, given)| !answered || *given == reply).then_some(next)
    }

    fn deed(&self, record: &Record<W>) -> String {
        match &record.completed {
            Some((_, reply)) => format!("got {reply:?} for {:?}", record.operation),
            None => format!("called {:?}", record.operation),
        }
    }
}

#[cfg(test)]
mod tests;
