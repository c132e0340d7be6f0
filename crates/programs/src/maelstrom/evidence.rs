//! Checks that a test exercised enough behavior to be declared valid.

use std::collections::BTreeSet;

use rumormill_check::jepsen::{Datum, Operation, Outcome};

use super::{FaultKind, Options, Step, Workload, kafka};

/// The observations of a test.
pub(super) struct Evidence<'a> {
    pub(super) options: &'a Options,
    pub(super) operations: &'a [Operation],
    /// The index of the first operation in the final phase, if the test reached that phase.
    pub(super) final_start: Option<usize>,
    pub(super) steps: &'a [Step],
}

impl<'a> Evidence<'a> {
    /// Returns the successful operations starting at index `from`, with their indexes.
    pub(super) fn succeeded(&self, from: usize) -> impl Iterator<Item = (usize, &'a Operation)> + use<'a> {
        self.operations.iter().enumerate().skip(from).filter(|(_, operation)| operation.outcome == Outcome::Ok)
    }

    /// The final reads or polls that succeeded, with their indexes.
    pub(super) fn final_reads(&self) -> impl Iterator<Item = (usize, &'a Operation)> + use<'a> {
        self.succeeded(self.final_start.unwrap_or(usize::MAX))
    }

    /// Returns the name of the node that received an operation.
    pub(super) fn node(&self, operation: &Operation) -> &'a str {
        &self.options.nodes[self.options.node_of(operation.process)]
    }

    /// Returns the indexes of the nodes that received none of these operations.
    fn nodes_without(&self, operations: impl Iterator<Item = (usize, &'a Operation)>) -> Vec<usize> {
        let asked: BTreeSet<usize> = operations.map(|(_, operation)| self.options.node_of(operation.process)).collect();
        (0..self.options.nodes.len()).filter(|node| !asked.contains(node)).collect()
    }

    /// Returns the indexes of the nodes on which no final read or poll has succeeded.
    pub(super) fn unread(&self) -> Vec<usize> {
        self.nodes_without(self.final_reads())
    }

    /// Formats a list of nodes, unless it is empty.
    fn names(&self, nodes: &[usize]) -> Option<String> {
        let names: Vec<&str> = nodes.iter().map(|&node| &*self.options.nodes[node]).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }

    /// Whether the nemesis had killed or paused an operation's node at some time during the operation.
    pub(super) fn is_disturbed(&self, operation: &Operation) -> bool {
        let node = self.options.node_of(operation.process);
        let [invoked, completed] = operation.times;
        [FaultKind::Kill, FaultKind::Pause].into_iter().any(|kind| {
            let steps =
                self.steps.iter().filter(|step| step.action.kind == kind && step.action.targets.contains(&node));
            let last = steps.take_while(|step| step.time <= completed).last();
            last.is_some_and(|step| step.action.is_start || step.time >= invoked)
        })
    }

    /// Describes what the test failed to exercise, if anything, and which options would fix that.
    pub(super) fn missing(&self) -> Option<String> {
        let lengthen = |lack: &str| format!("{lack}; if the nodes are correct, raise --time-limit or --rate");
        self.missing_function()
            .or_else(|| self.missing_effect().map(lengthen))
            .or_else(|| self.missing_final_read())
            .or_else(|| self.missing_fault())
    }

    fn missing_function(&self) -> Option<String> {
        let functions = self.options.workload.functions().iter();
        let f = functions.copied().find(|f| self.succeeded(0).all(|(_, operation)| operation.f != *f))?;
        Some(if self.operations.iter().any(|operation| operation.f == f) {
            format!("no {f} succeeded")
        } else {
            format!("no {f} was invoked; raise --time-limit or --rate")
        })
    }

    /// Returns a reason if the successful operations are too trivial for the checker to detect anomalies.
    fn missing_effect(&self) -> Option<&'static str> {
        let mut all = self.succeeded(0).map(|(_, operation)| operation);
        let (is_shown, lack) = match self.options.workload {
            Workload::UniqueIds => (all.count() > 1, "only one id was generated"),
            Workload::GCounter | Workload::PnCounter => {
                (all.any(|add| add.argument.int().is_some_and(|delta| delta != 0)), "only additions of 0 succeeded")
            }
            Workload::LinKv => {
                let has_value = |read: &Operation| read.result.pair().is_some_and(|(_, value)| *value != Datum::Nil);
                (all.any(|read| read.f == "read" && has_value(read)), "no read returned a value")
            }
            Workload::ListAppend | Workload::RwRegister => {
                (all.any(|txn| reads_from_another(&txn.result)), "no transaction read what another one wrote")
            }
            Workload::Echo | Workload::Broadcast | Workload::GSet | Workload::Kafka => return None,
        };
        (!is_shown).then_some(lack)
    }

    fn missing_final_read(&self) -> Option<String> {
        let f = self.options.workload.final_function()?;
        if let Some(nodes) = self.names(&self.unread()) {
            return Some(format!("no final {f} succeeded on {nodes}; see node-logs, or raise --recovery-time"));
        }
        let nonempty_polls = self.succeeded(0).filter(|(_, poll)| kafka::has_messages(poll));
        let empty =
            self.names(&self.nodes_without(nonempty_polls)).filter(|_| self.options.workload == Workload::Kafka)?;
        Some(format!("no poll on {empty} returned a message; see node-logs, or raise --recovery-time"))
    }

    fn missing_fault(&self) -> Option<String> {
        let kinds = self.options.nemesis.iter();
        let kind = kinds.copied().find(|&kind| self.steps.iter().all(|step| step.action.kind != kind))?;
        let is_impossible = kind == FaultKind::Partition && self.options.nodes.len() == 1;
        let remedy = if is_impossible { "it takes at least two nodes" } else { "raise --time-limit" };
        Some(format!("the nemesis never started a {}; {remedy}", kind.name()))
    }

    /// Lists the nodes on which no operation succeeded. This is not always a bug: followers may reject clients.
    pub(super) fn untested_nodes(&self) -> Option<String> {
        let nodes = self.nodes_without(self.succeeded(0));
        let has_no_client = nodes.iter().any(|&node| node >= self.options.concurrency);
        let remedy = if has_no_client { "; --concurrency 1n gives each node a client" } else { "" };
        Some(format!("no operation succeeded on {}{remedy}", self.names(&nodes)?))
    }
}

/// Whether a transaction has an external read: its first access to some key is a read that returns a value.
fn reads_from_another(txn: &Datum) -> bool {
    let mut keys = BTreeSet::new();
    txn.items().unwrap_or_default().iter().filter_map(Datum::items).any(|step| {
        matches!(step, [f, key, value]
            if keys.insert(key) && f.text() == Some("r") && value.items().is_none_or(|list| !list.is_empty()))
    })
}
