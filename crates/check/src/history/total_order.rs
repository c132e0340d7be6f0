//! Total order: every replica executes forced updates in the same order, which respects causality.

use std::collections::BTreeMap;

use super::index::Index;
use super::{Operation, OperationId, Order, Replica, SessionHistory, Step, Verdict, Version, causal};

/// Checks that forced updates are totally ordered: every replica executes a prefix of one sequence, the sequence
/// respects causality, and [`Operation::version`] increases along it.
///
/// The check uses the replicas' executions. Immediate updates are part of the sequence, because they are ordered
/// relative to all operations.
#[must_use]
pub fn one_order(history: &SessionHistory) -> Verdict {
    let index = match Index::new(history) {
        Ok(index) => index,
        Err(malformed) => return malformed.into(),
    };
    let calls: BTreeMap<OperationId, &Operation> = history
        .operations
        .iter()
        .filter(|operation| operation.is_update() && operation.order != Order::Causal)
        .map(|operation| (operation.id, operation))
        .collect();
    let mut sequence = Sequence { calls, order: Vec::new(), place: BTreeMap::new(), names: Vec::new() };
    let checked = match sequence.read_all(&history.replicas) {
        Ok(checked) => checked,
        Err(verdict) => return verdict,
    };
    if checked == 0 && sequence.calls.values().any(|call| call.is_answered()) {
        let why = "no replica is known to have executed a forced update; record the calls that replicas execute";
        return Verdict::Undecided { why: why.into() };
    }
    let found = sequence.is_causal(&index).and_then(|()| sequence.is_by_version());
    found.err().unwrap_or(Verdict::Holds { checked })
}

/// The part of the total order of forced updates that has been reconstructed so far.
struct Sequence<'a> {
    /// The forced and immediate updates.
    calls: BTreeMap<OperationId, &'a Operation>,
    order: Vec<OperationId>,
    place: BTreeMap<OperationId, usize>,
    /// For each position in the order, the first replica that was seen to execute the update at that position.
    names: Vec<u64>,
}

impl<'a> Sequence<'a> {
    /// Merges the replicas' execution orders into one sequence. A replica that installed a snapshot is processed only
    /// once other replicas have revealed the order of the snapshot's updates.
    fn read_all(&mut self, replicas: &[Replica]) -> Result<usize, Verdict> {
        let mut checked = 0;
        let mut open: Vec<&Replica> = replicas.iter().collect();
        while !open.is_empty() {
            let mut later = Vec::new();
            for &replica in &open {
                match self.read(replica)? {
                    Some(count) => checked += count,
                    None => later.push(replica),
                }
            }
            if later.len() == open.len() {
                let why = format!(
                    "replica {} installed a snapshot with forced updates whose order no replica recorded; also \
                     record the calls that removed replicas executed",
                    later[0].replica
                );
                return Err(Verdict::Undecided { why });
            }
            open = later;
        }
        Ok(checked)
    }

    /// Merges one replica's execution order into the sequence, and returns the number of updates checked. Returns
    /// `None` if the replica installed a snapshot with updates that are not in the sequence yet.
    fn read(&mut self, replica: &Replica) -> Result<Option<usize>, Verdict> {
        let (mut at, mut checked) = (0, 0);
        for step in &replica.steps {
            match step {
                Step::Executed(call) if self.calls.contains_key(call) => {
                    self.execute(replica, at, *call)?;
                    at += 1;
                    checked += 1;
                }
                Step::Executed(_) => {}
                Step::Received(calls) => {
                    let forced: Vec<OperationId> =
                        calls.iter().filter(|call| self.calls.contains_key(call)).copied().collect();
                    if forced.iter().any(|call| !self.place.contains_key(call)) {
                        return Ok(None);
                    }
                    at = self.receive(replica, &forced)?;
                }
            }
        }
        Ok(Some(checked))
    }

    fn execute(&mut self, replica: &Replica, at: usize, call: OperationId) -> Result<(), Verdict> {
        match self.order.get(at) {
            Some(&known) if known == call => Ok(()),
            Some(&known) => {
                let text = format!(
                    "after a common prefix of {at} forced updates, replica {} executed {}, but replica {} executed {}",
                    replica.replica,
                    self.describe(call),
                    self.names[at],
                    self.describe(known)
                );
                Err(self.violated("ForcedOrder", text, &[known, call]))
            }
            None if self.place.contains_key(&call) => {
                let text =
                    format!("replica {} executed {} twice in the forced order", replica.replica, self.describe(call));
                Err(self.violated("ForcedOrder", text, &[call]))
            }
            None => {
                self.place.insert(call, at);
                self.order.push(call);
                self.names.push(replica.replica);
                Ok(())
            }
        }
    }

    /// Checks that the updates in a state transfer form a prefix of the total order, and returns the prefix's length.
    fn receive(&self, replica: &Replica, calls: &[OperationId]) -> Result<usize, Verdict> {
        let Some(&last) = calls.iter().max_by_key(|call| self.place[call]) else { return Ok(0) };
        let missing = self.order[..self.place[&last]].iter().find(|call| !calls.contains(call));
        let Some(&missing) = missing else { return Ok(calls.len()) };
        let text = format!(
            "replica {} installed a snapshot with {} but without {}, which precedes it in the forced order",
            replica.replica,
            self.describe(last),
            self.describe(missing)
        );
        Err(self.violated("ForcedOrder", text, &[missing, last]))
    }

    /// Checks that the sequence respects the causal order.
    fn is_causal(&self, index: &Index<'a>) -> Result<(), Verdict> {
        let order = causal::order(index)?;
        // The forced updates of each chain, in chain order.
        let mut forced: Vec<Vec<u32>> = vec![Vec::new(); index.chains.len()];
        for &call in self.calls.keys() {
            if let Some(node) = index.node(call) {
                forced[index.place[node as usize].0 as usize].push(node);
            }
        }
        for (at, &call) in self.order.iter().enumerate() {
            for (chain, count) in order.before_call(call).into_iter().flatten().enumerate() {
                let Some(last) = index.last_before(&forced[chain], count) else { continue };
                let last = index.operations[last as usize].id;
                if self.place.get(&last).is_none_or(|&place| place > at) {
                    let text = format!(
                        "the forced order has {} before {}, on which it depends",
                        self.describe(call),
                        self.describe(last)
                    );
                    return Err(self.violated("ForcedAgainstCausal", text, &[last, call]));
                }
            }
        }
        Ok(())
    }

    /// Checks that versions increase along the sequence.
    fn is_by_version(&self) -> Result<(), Verdict> {
        let versioned = self.order.iter().filter_map(|call| Some((self.calls[call].version?, *call)));
        let versioned: Vec<(Version, OperationId)> = versioned.collect();
        let Some(pair) = versioned.windows(2).find(|pair| pair[0].0 >= pair[1].0) else { return Ok(()) };
        let (first, second) = (pair[0].1, pair[1].1);
        let text = format!(
            "{} follows {} in the forced order, but has the lower version",
            self.describe(second),
            self.describe(first)
        );
        Err(self.violated("ForcedOrder", text, &[first, second]))
    }

    fn describe(&self, call: OperationId) -> String {
        self.calls.get(&call).map_or_else(|| call.to_string(), |operation| format!("\"{operation}\" ({call})"))
    }

    fn violated(&self, pattern: &'static str, text: String, calls: &[OperationId]) -> Verdict {
        let operations: Vec<&Operation> = calls.iter().filter_map(|call| self.calls.get(call).copied()).collect();
        Verdict::violated(pattern, text, &operations)
    }
}
