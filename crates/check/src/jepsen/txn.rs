//! A transaction checker modelled on Elle (Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental
//! Observations", VLDB 14(3), 2020). It infers Adya's dependency graph from the values and searches it for cycles.

mod append;
mod consistency;
mod cycles;
mod register;
mod version_order;

use std::collections::BTreeMap;

use super::{Analysis, BadInput, Checker, Datum, Entry, Model, Outcome};
pub use consistency::Consistency;
use cycles::{EDGES_MAX, Graph, REALTIME};
use version_order::{Found, Version};

const CYCLIC_VERSIONS: &str = "cyclic-versions";

/// A micro-operation: one read or write within a transaction.
#[derive(Clone, Copy)]
struct Step<'a> {
    key: u32,
    is_write: bool,
    value: &'a Datum,
}

#[derive(Clone, Copy)]
struct Writer {
    txn: u32,
    /// The number of earlier writes to the key in the same transaction.
    rank: u32,
    /// Whether this is the transaction's last write to the key.
    is_final: bool,
    /// The write's index in `Txns::versions`.
    version: u32,
}

/// The transactions, indexed like `entries`, and their inferred dependencies.
struct Txns<'a> {
    entries: &'a [Entry<'a>],
    /// Each transaction's micro-operations. Reads are kept only for successful transactions.
    steps: Vec<Vec<Step<'a>>>,
    keys: Vec<&'a Datum>,
    /// For each key, the writer of each value.
    writers: Vec<BTreeMap<&'a Datum, Writer>>,
    /// The (key, transaction) of each write, indexed by version.
    versions: Vec<(u32, u32)>,
    /// Whether each transaction is known to have committed: it was acknowledged, or one of its writes was read.
    is_committed: Vec<bool>,
    graph: Graph,
    /// All anomalies, whether or not the consistency models allow them.
    found: Analysis,
    /// For each key with several of them, the versions whose order the inferred dependencies may leave open.
    unordered: Vec<Vec<Version>>,
}

pub(super) fn check(checker: &Checker, entries: &[Entry<'_>], analysis: &mut Analysis) -> Result<(), BadInput> {
    let mut txns = Txns::new(checker, entries)?;
    if checker.model == Model::ListAppend {
        append::infer(&mut txns)
    } else {
        register::infer(&mut txns, checker)
    }
    let Txns { keys, mut graph, found, unordered, .. } = txns;
    let (cyclic, others): (Vec<_>, _) = found.anomalies.into_iter().partition(|it| it.name == CYCLIC_VERSIONS);
    for anomaly in others {
        if checker.consistency.iter().any(|model| model.forbids(&anomaly.name)) {
            analysis.report(&anomaly.name, anomaly.operations, || anomaly.text);
        }
    }
    analysis.checked += entries.iter().filter(|entry| entry.is_ok() && entry.value().items() != Some(&[])).count();
    if graph.is_incomplete {
        analysis.give_up("there are too many dependencies; use more keys, with fewer writes to each");
    }
    graph.add_client_orders(entries);
    graph.report_cycles(&checker.consistency, entries, &keys, analysis);
    // Report a version cycle only as a last resort: a transaction cycle is a clearer witness.
    if analysis.anomalies.is_empty() {
        analysis.anomalies = cyclic;
    }
    let has_readers = unordered.iter().flatten().any(|version| !version.readers.is_empty());
    for &model in &checker.consistency {
        // Otherwise any topological order of the graph is a valid order of the versions.
        let is_open = model.forbids_anti_dependencies() && has_readers || model.is_snapshot() && !unordered.is_empty();
        if !is_open || graph.is_incomplete || !analysis.anomalies.is_empty() {
            continue;
        }
        // Most databases keep real-time order even where they need not, and it leaves far fewer choices.
        let mut strong = model;
        strong.orders |= REALTIME;
        if strong.orders != model.orders
            && matches!(version_order::search(&graph, entries, &unordered, strong), Found::Order)
        {
            continue;
        }
        match version_order::search(&graph, entries, &unordered, model) {
            Found::Order => {}
            Found::Cycles(txns) => {
                let witness = txns.into_iter().map(|txn| entries[txn as usize].index);
                let text = || format!("every order of these transactions' writes has a cycle that {model} forbids");
                analysis.report("no-version-order", witness, text);
            }
            Found::Undecided => analysis.give_up("too many orders of the writes are possible; use fewer clients"),
        }
    }
    Ok(())
}

impl<'a> Txns<'a> {
    fn new(checker: &Checker, entries: &'a [Entry<'a>]) -> Result<Self, BadInput> {
        let is_list = checker.model == Model::ListAppend;
        let (mut numbers, mut keys, mut writers, mut all) = (BTreeMap::new(), Vec::new(), Vec::new(), Vec::new());
        let mut versions = Vec::new();
        for (entry, txn) in entries.iter().zip(0..) {
            let mut steps = Vec::new();
            for step in entry.steps(if is_list { &["append"] } else { &["w", "write"] })? {
                let (is_write, key, value) = step?;
                if is_write && (*value == Datum::Nil || value == checker.initial_of(key)) {
                    return Err(entry.expected("writes that differ from nil and from the initial value"));
                } else if !is_write && is_list && value.items().is_none() {
                    return Err(entry.expected("reads of lists"));
                }
                let key = *numbers.entry(key).or_insert_with(|| {
                    keys.push(key);
                    writers.push(BTreeMap::new());
                    keys.len() as u32 - 1
                });
                steps.extend((is_write || entry.is_ok()).then_some(Step { key, is_write, value }));
            }
            // The stable sort preserves program order within each key.
            steps.sort_by_key(|step| step.key);
            for of_key in steps.chunk_by(|one, next| one.key == next.key) {
                let writes = of_key.iter().filter(|step| step.is_write);
                let count = writes.clone().count() as u32;
                for (step, rank) in writes.zip(0..) {
                    let writer = Writer { txn, rank, is_final: rank + 1 == count, version: versions.len() as u32 };
                    versions.push((step.key, txn));
                    if writers[step.key as usize].insert(step.value, writer).is_some() {
                        let (value, key) = (step.value.brief(), keys[step.key as usize].brief());
                        return Err(
                            entry.expected(&format!("unique writes, but {value} was written to key {key} before"))
                        );
                    }
                }
            }
            all.push(steps);
        }
        let is_committed = entries.iter().map(Entry::is_ok).collect();
        let graph = Graph::new(entries.len(), EDGES_MAX.saturating_mul(checker.limit_scale));
        let found = Analysis::default();
        Ok(Self { entries, steps: all, keys, writers, versions, is_committed, graph, found, unordered: Vec::new() })
    }

    /// Takes the micro-operations out of `self`, so that the caller can iterate over them while mutating `self`.
    fn take_steps(&mut self) -> Vec<Vec<Step<'a>>> {
        std::mem::take(&mut self.steps)
    }

    fn report(&mut self, name: &str, key: u32, txns: &[u32], text: impl FnOnce() -> String) {
        let witness = txns.iter().map(|&txn| self.entries[txn as usize].index);
        self.found.report(name, witness, || format!("key {}: {}", self.keys[key as usize].brief(), text()));
    }

    /// Records that `reader` read a value. Returns the value's writer, or `None` if there is none or it aborted.
    fn observe(&mut self, reader: u32, key: u32, value: &Datum) -> Option<Writer> {
        let writer = *self.writers[key as usize].get(value)?;
        if self.entries[writer.txn as usize].operation.outcome == Outcome::Fail {
            let text = || format!("{} was read, but its transaction aborted", value.brief());
            self.report("G1a", key, &[writer.txn, reader], text);
            return None;
        }
        self.is_committed[writer.txn as usize] = true;
        Some(writer)
    }

    /// Adds the write-read (`wr`) dependency from `writer` to `reader`.
    fn read_from(&mut self, reader: u32, key: u32, value: &Datum, writer: Writer) {
        if writer.txn == reader {
            self.report("future-read", key, &[reader], || format!("{} was read before it was written", value.brief()));
        } else if !writer.is_final {
            let text = || format!("{} was read, but is not its transaction's last write", value.brief());
            self.report("G1b", key, &[writer.txn, reader], text);
        }
        self.graph.add(writer.txn, reader, cycles::WR, key);
    }

    fn internal(&mut self, txn: u32, key: u32, read: &Datum) {
        self.report("internal", key, &[txn], || {
            format!("{} contradicts the transaction's earlier steps", read.brief())
        });
    }

    fn lost_update(&mut self, key: u32, txns: [u32; 2]) {
        self.report("lost-update", key, &txns, || "both transactions read the same version, and both wrote".into());
    }
}
