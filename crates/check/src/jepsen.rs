//! Histories in Jepsen's format, and checkers for Jepsen's models.
//!
//! [`History::read`] parses a file, and a [`Checker`] analyzes it. `rumormill check`, `rumormill maelstrom` and
//! simulations ([`Checker::property`]) all use these checkers. The guide "Checking histories" (`docs/test/histories.md`)
//! describes each model.

mod bank;
mod checker;
mod counter;
mod datum;
mod events;
mod history;
mod keys;
mod linear;
mod log;
mod order;
mod queue;
mod read;
mod sets;
mod syntax;
#[cfg(test)]
mod tests;
mod timeline;
mod txn;
mod vacuity;
mod workload;

use serde::Serialize;

pub use checker::Checker;
pub use datum::Datum;
pub use events::EventCounts;
pub use history::{BadInput, History, Operation, Outcome};
pub use linear::Linearization;
pub use order::Order;
pub use read::{BYTES_MAX, fuzz};
pub use syntax::DEPTH_MAX;
pub use timeline::timeline;
pub use txn::Consistency;

/// The maximum number of witness operations listed in an explanation.
const LISTED_MAX: usize = 20;

const RAISE_LIMIT: &str = "; `rumormill check` raises the limit with --scale-limits";

/// The data type that a history's operations are checked against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Model {
    /// A linearizable register with `read`, `write` and `cas`.
    CasRegister,
    /// A linearizable key-value store of strings, with `get`, `put` and `append`.
    Kv,
    /// A linearizable lock with `acquire` and `release`.
    Mutex,
    /// A counter with `add` and `read`.
    Counter,
    /// A set with `add`, and a final `read`.
    Set,
    /// A set with `add`, and a `read` at any time.
    SetFull,
    /// Accounts with `transfer`, and a `read` of all balances.
    Bank,
    /// Transactions that read and write registers.
    RwRegister,
    /// Transactions that read and append to lists.
    ListAppend,
    /// A linearizable register with `read` and `write`.
    Register,
    /// Linearizable transactions that read and write registers. Values may be written more than once.
    MultiRegister,
    /// A queue with `enqueue` and `dequeue`, which delivers each element at least once, in any order.
    Queue,
}

impl Model {
    /// Every model with its name.
    pub const NAMED: &[(&str, Self)] = &[
        ("cas-register", Self::CasRegister),
        ("kv", Self::Kv),
        ("mutex", Self::Mutex),
        ("counter", Self::Counter),
        ("set", Self::Set),
        ("set-full", Self::SetFull),
        ("bank", Self::Bank),
        ("rw-register", Self::RwRegister),
        ("list-append", Self::ListAppend),
        ("register", Self::Register),
        ("multi-register", Self::MultiRegister),
        ("queue", Self::Queue),
    ];

    fn is_register(self) -> bool {
        matches!(self, Self::Register | Self::CasRegister | Self::Kv)
    }

    fn is_transactional(self) -> bool {
        matches!(self, Self::RwRegister | Self::ListAppend | Self::MultiRegister)
    }
}

impl std::str::FromStr for Model {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::NAMED.iter().find(|(known, _)| *known == name).map(|(_, model)| *model);
        let names = || Self::NAMED.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ");
        found.ok_or_else(|| format!("unknown model {name:?}; choose {}", names()))
    }
}

/// The result of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Analysis {
    /// The number of operation results that were checked.
    pub checked: usize,
    /// The first anomaly of each kind.
    pub anomalies: Vec<Anomaly>,
    /// Why the check is incomplete, if it is.
    pub undecided: Option<String>,
    /// Notes on ignored input, assumptions, and anomalies that the checker could not rule out.
    pub notes: Vec<String>,
    /// For `set-full`: how long each element took to become visible to all later reads, in nanoseconds and sorted.
    #[serde(skip)]
    pub stable_latencies: Vec<u64>,
    /// Whether the check is undecided because it exceeded a search limit.
    #[serde(skip)]
    is_over_limit: bool,
}

/// A violation of the model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Anomaly {
    /// The anomaly's name in Jepsen or in the literature.
    pub name: String,
    /// An explanation.
    pub text: String,
    /// The witness, as indexes into [`History::operations`].
    #[serde(skip)]
    pub operations: Vec<usize>,
    /// Operations that are shown for context: the checker considered them, but they do not explain the anomaly.
    #[serde(skip)]
    context: Vec<usize>,
}

impl Analysis {
    /// Returns whether the history is valid, or `None` if that is undecided.
    #[must_use]
    pub fn is_valid(&self) -> Option<bool> {
        (!self.anomalies.is_empty() || self.undecided.is_none()).then_some(self.anomalies.is_empty())
    }

    /// Adds an anomaly, unless one with this name was already reported.
    pub fn report(&mut self, name: &str, operations: impl IntoIterator<Item = usize>, text: impl FnOnce() -> String) {
        if !self.has(name) {
            self.anomalies.push(Anomaly {
                name: name.into(),
                text: text(),
                operations: operations.into_iter().collect(),
                context: Vec::new(),
            });
        }
    }

    fn give_up(&mut self, why: &str) {
        (self.undecided, self.is_over_limit) = (Some(format!("{why}{RAISE_LIMIT}")), true);
    }

    /// Adds a note, unless it is a duplicate.
    fn note(&mut self, text: String) {
        if !self.notes.contains(&text) {
            self.notes.push(text);
        }
    }

    fn has(&self, name: &str) -> bool {
        self.anomalies.iter().any(|anomaly| anomaly.name == name)
    }

    /// Describes each anomaly, followed by the operations of its witness.
    #[must_use]
    pub fn explain(&self, history: &History) -> Vec<String> {
        let lines = |anomaly: &Anomaly| {
            let omitted = anomaly.operations.len().saturating_sub(LISTED_MAX);
            let earlier = (omitted > 0).then(|| format!("    ({omitted} earlier operations)"));
            let witness =
                anomaly.operations[omitted..].iter().map(|&index| format!("    {}", history.operations[index]));
            [format!("{}: {}", anomaly.name, anomaly.text)]
                .into_iter()
                .chain(earlier)
                .chain(witness)
                .collect::<Vec<_>>()
        };
        self.anomalies.iter().flat_map(lines).collect()
    }
}

/// An operation as passed to a model. If keys are checked independently, the key is stripped from its values.
#[derive(Clone, Copy)]
struct Entry<'a> {
    index: usize,
    operation: &'a Operation,
    argument: &'a Datum,
    result: &'a Datum,
}

/// A transaction's micro-operation: `(is_write, key, value)`.
type Step<'a> = (bool, &'a Datum, &'a Datum);

impl<'a> Entry<'a> {
    fn is_ok(&self) -> bool {
        self.operation.outcome == Outcome::Ok
    }

    /// Returns an update's value. As in Knossos, a successful completion's value overrides the invocation's, unless it
    /// is a bare acknowledgement such as `:ok`.
    fn value(&self) -> &'a Datum {
        let is_acknowledgement = match self.result {
            Datum::Nil => true,
            Datum::Bool(true) => !matches!(self.argument, Datum::Bool(_)),
            other => other.text().is_some_and(|text| text.eq_ignore_ascii_case("ok")),
        };
        if self.is_ok() && (!is_acknowledgement || *self.argument == Datum::Nil) { self.result } else { self.argument }
    }

    /// Parses a transaction's micro-operations. `write` lists the names that denote a write. `[:r key]` reads nil.
    fn steps(&self, write: &[&str]) -> Result<impl Iterator<Item = Result<Step<'a>, BadInput>>, BadInput> {
        let malformed = move || self.expected(&format!("a list of [:r key value] and [:{} key value]", write[0]));
        let parse = move |step: &'a Datum| {
            let (f, key, value) = match step.items()? {
                [f, key] => (f, key, None),
                [f, key, value] => (f, key, Some(value)),
                _ => return None,
            };
            match f.text()?.trim_start_matches(':') {
                "r" | "read" => Some((false, key, value.unwrap_or(&Datum::Nil))),
                f => value.filter(|_| write.contains(&f)).map(|value| (true, key, value)),
            }
        };
        let invoked = self.argument.items().unwrap_or_default();
        let steps = self.value().items().ok_or_else(malformed)?;
        let is_unanswered = self.is_ok() && std::ptr::eq(self.value(), self.argument);
        if steps.len() < invoked.len() || is_unanswered && steps.iter().filter_map(parse).any(|(writes, ..)| !writes) {
            return Err(
                self.refuse("its completion must have the steps of its invocation, with the values that they read")
            );
        }
        Ok(steps.iter().map(move |step| parse(step).ok_or_else(malformed)))
    }

    fn refuse(&self, why: &str) -> BadInput {
        BadInput { line: 0, text: format!("{}: {why}", self.operation) }
    }

    fn expected(&self, what: &str) -> BadInput {
        self.refuse(&format!("expected {what}; is this the right model?"))
    }
}

/// How the note ends that goes with the anomaly `lost` of a set.
#[doc(hidden)]
pub const ELEMENTS_LOST: &str = "elements are lost";
