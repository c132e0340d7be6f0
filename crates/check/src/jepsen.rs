//! Histories in Jepsen's format, and checkers for Jepsen's models.
//!
//! [`History::read`] parses a file, and a [`Checker`] analyzes it. `rumormill check`, `rumormill maelstrom` and
//! simulations ([`Workload`]) all use these checkers. The guide "Checking histories" (`docs/histories.md`) defines each
//! model and anomaly.

mod counts;
mod datum;
mod edn;
mod history;
mod linear;
mod read;
mod sets;
#[cfg(test)]
mod tests;
mod timeline;
mod txn;
mod workload;

use std::collections::BTreeMap;

use serde::Serialize;

pub use datum::Datum;
pub use edn::DEPTH_MAX;
pub use history::{BadInput, History, Operation, Outcome};
pub use read::{BYTES_MAX, fuzz};
pub use timeline::timeline;
pub use txn::Consistency;
pub use workload::Workload;

/// The most operations of a witness that an explanation lists.
const LISTED_MAX: usize = 20;

/// What the operations of a history mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Model {
    /// A linearizable register with `read`, `write` and `cas`.
    CasRegister,
    /// Linearizable strings under keys, with `get`, `put` and `append`.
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
}

impl Model {
    /// Every model with its name.
    pub const ALL: [(&str, Self); 9] = [
        ("cas-register", Self::CasRegister),
        ("kv", Self::Kv),
        ("mutex", Self::Mutex),
        ("counter", Self::Counter),
        ("set", Self::Set),
        ("set-full", Self::SetFull),
        ("bank", Self::Bank),
        ("rw-register", Self::RwRegister),
        ("list-append", Self::ListAppend),
    ];
}

impl std::str::FromStr for Model {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|(known, _)| *known == name).map(|(_, model)| model);
        found.ok_or_else(|| format!("unknown model {name:?}; choose {}", Self::ALL.map(|(name, _)| name).join(", ")))
    }
}

/// A model and its options.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Checker {
    /// The model.
    pub model: Model,
    /// Transactions must satisfy all of these. The default is strict serializability.
    pub consistency: Vec<Consistency>,
    /// Whether every value is a pair `[key value]`, and each key is checked by itself. For registers this is detected.
    pub is_independent: bool,
    /// The sum of a bank's balances. The default is that of the first read.
    pub total: Option<i64>,
    /// Whether a bank's balances may be negative.
    pub allows_negative_balances: bool,
}

/// The result of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Analysis {
    /// The number of results that were checked.
    pub checked: usize,
    /// The first anomaly of each kind.
    pub anomalies: Vec<Anomaly>,
    /// Why the check is incomplete, if it is.
    pub undecided: Option<String>,
    /// Remarks that do not affect the verdict.
    pub notes: Vec<String>,
    /// For `set-full`: the nanoseconds until each element was in all later reads, in ascending order.
    #[serde(skip)]
    pub stable_latencies: Vec<u64>,
}

/// A violation of the model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Anomaly {
    /// Its name in Jepsen or in the literature.
    pub name: String,
    /// An explanation.
    pub text: String,
    /// The witness, as indexes into [`History::operations`].
    #[serde(skip)]
    pub operations: Vec<usize>,
    /// Other operations that were considered, and do not explain it.
    #[serde(skip)]
    context: Vec<usize>,
}

impl Analysis {
    /// Returns whether the history is valid, or `None` if that is undecided.
    #[must_use]
    pub fn is_valid(&self) -> Option<bool> {
        (!self.anomalies.is_empty() || self.undecided.is_none()).then_some(self.anomalies.is_empty())
    }

    /// Adds an anomaly, unless one of this name is known.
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

/// An operation as a model sees it: without its key, if keys are independent.
#[derive(Clone, Copy)]
struct Entry<'a> {
    index: usize,
    operation: &'a Operation,
    argument: &'a Datum,
    result: &'a Datum,
}

impl Entry<'_> {
    fn is_ok(&self) -> bool {
        self.operation.outcome == Outcome::Ok
    }

    fn expected(&self, what: &str) -> BadInput {
        let text = format!("{}: expected {what}; is this the right model?", self.operation);
        BadInput { line: 0, text }
    }
}

impl Checker {
    /// Creates a checker with the default options.
    #[must_use]
    pub fn new(model: Model) -> Self {
        let consistency = vec![Consistency::STRICT_SERIALIZABLE];
        Self { model, consistency, is_independent: false, total: None, allows_negative_balances: false }
    }

    /// Checks a history.
    ///
    /// # Errors
    /// When an operation does not belong to the model.
    pub fn check(&self, history: &History) -> Result<Analysis, BadInput> {
        let mut analysis = Analysis::default();
        let is_txn = matches!(self.model, Model::RwRegister | Model::ListAppend);
        if history.is_unordered && (!is_txn || self.consistency.iter().any(|model| model.is_real_time())) {
            let text = "the history has no invocations, so its real-time order is unknown; add them, or check \
                        transactions against a model such as serializable";
            return Err(BadInput { line: 0, text: text.into() });
        }
        for entries in self.partition(history)?.values() {
            match self.model {
                Model::CasRegister | Model::Kv | Model::Mutex => linear::check(self.model, entries, &mut analysis),
                Model::Counter => counts::counter(entries, &mut analysis),
                Model::Bank => counts::bank(self, entries, &mut analysis),
                Model::Set | Model::SetFull => sets::check(self.model, entries, &mut analysis),
                Model::RwRegister | Model::ListAppend => txn::check(self, entries, &mut analysis),
            }?;
        }
        if history.operations.iter().all(|operation| operation.outcome != Outcome::Ok) {
            analysis.undecided = Some("no operation succeeded, so there is nothing to check".into());
        } else if analysis.checked == 0 && analysis.undecided.is_none() {
            analysis.notes.push("no read succeeded, so the history is valid only vacuously".into());
        }
        analysis.stable_latencies.sort_unstable();
        Ok(analysis)
    }

    /// Groups the operations by key.
    fn partition<'a>(&self, history: &'a History) -> Result<BTreeMap<Option<&'a Datum>, Vec<Entry<'a>>>, BadInput> {
        let is_keyed = |operation: &Operation| match (operation.argument.pair(), &*operation.f) {
            (Some((_, value)), "cas") => value.pair().is_some(),
            (Some((_, value)), "read" | "get") => *value == Datum::Nil,
            (pair, _) => pair.is_some(),
        };
        let is_independent = self.is_independent
            || matches!(self.model, Model::CasRegister | Model::Kv) && history.operations.iter().all(is_keyed);
        let mut parts: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (index, operation) in history.operations.iter().enumerate() {
            let mut entry = Entry { index, operation, argument: &operation.argument, result: &operation.result };
            let mut key = operation.key.as_ref();
            if is_independent {
                let (own, argument) = entry.argument.pair().ok_or_else(|| entry.expected("a pair [key value]"))?;
                let result = entry.result.pair().filter(|(key, _)| *key == own).map(|(_, result)| result);
                (key, entry.argument, entry.result) = (Some(own), argument, result.unwrap_or(entry.result));
            }
            parts.entry(key).or_default().push(entry);
        }
        Ok(parts)
    }
}
