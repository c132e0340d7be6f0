//! Causal delivery: compares each replica's execution order with the dependencies of its updates.

use std::collections::BTreeSet;

use super::causal::{self, relation::Relation};
use super::index::{Index, Node, Source};
use super::{OperationId, Replica, SessionHistory, Step, Verdict};

/// Selects the dependencies that a replica must execute before an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Needs {
    /// The session's earlier updates.
    OwnUpdates,
    /// The writes that the session has read.
    ReadWrites,
    /// All updates in the causal past.
    Everything,
}

/// Checks causal delivery: no replica executes an update before its dependencies.
///
/// This is stricter than client-visible [`causal::consistency`], and covers all updates, not just register writes.
#[must_use]
pub fn causal_delivery(history: &SessionHistory) -> Verdict {
    let index = match Index::new(history) {
        Ok(index) => index,
        Err(malformed) => return malformed.into(),
    };
    let executed = |step: &Step| matches!(step, Step::Executed(_));
    let checked = history.replicas.iter().flat_map(|replica| &replica.steps).filter(|step| executed(step)).count();
    if checked == 0 && history.operations.iter().any(super::Operation::is_update) {
        let why = "no replica's executed calls are known; record the calls that replicas execute".into();
        return Verdict::Undecided { why };
    }
    check(history, &index, Needs::Everything).err().unwrap_or(Verdict::Holds { checked })
}

/// Searches for an update that a replica executed before one of its dependencies.
pub(super) fn check(history: &SessionHistory, index: &Index<'_>, needs: Needs) -> Result<(), Verdict> {
    let order = match needs {
        Needs::Everything => Some(causal::order(index)?),
        _ => None,
    };
    let checker = Checker { index, needs, order };
    history.replicas.iter().try_for_each(|replica| checker.replica(replica))
}

struct Checker<'i, 'a> {
    index: &'i Index<'a>,
    needs: Needs,
    order: Option<Relation<'i, 'a>>,
}

/// The calls that a replica's state includes.
#[derive(Default)]
struct State {
    executed: BTreeSet<OperationId>,
    /// For each chain, the number of leading operations whose dependencies are known to have been executed.
    complete: Vec<u32>,
}

impl Checker<'_, '_> {
    fn replica(&self, replica: &Replica) -> Result<(), Verdict> {
        let empty = || State { executed: BTreeSet::new(), complete: vec![0; self.index.chains.len()] };
        let mut state = empty();
        for step in &replica.steps {
            match step {
                Step::Executed(call) => {
                    self.execute(replica, *call, &mut state)?;
                    state.executed.insert(*call);
                }
                Step::Received(calls) => {
                    state = State { executed: calls.iter().copied().collect(), ..empty() };
                }
            }
        }
        Ok(())
    }

    fn execute(&self, replica: &Replica, call: OperationId, state: &mut State) -> Result<(), Verdict> {
        if let Some(order) = &self.order {
            let mut past = order.before_call(call).into_iter().flatten().enumerate();
            let missing = past.try_for_each(|(chain, count)| self.complete(chain, count, state));
            return missing.map_err(|missing| self.explain(replica, call, missing));
        }
        let before = match self.index.node(call) {
            Some(node) => self.index.before[node as usize],
            None => self.index.unseen.get(&call).copied().flatten(),
        };
        let Some(before) = before else { return Ok(()) };
        let (chain, place) = self.index.place[before as usize];
        self.complete(chain as usize, place + 1, state).map_err(|missing| self.explain(replica, call, missing))
    }

    /// Checks that the replica has executed the dependencies of a chain's first `count` operations. Returns a missing
    /// dependency as the error.
    fn complete(&self, chain: usize, count: u32, state: &mut State) -> Result<(), Node> {
        while state.complete[chain] < count {
            let node = self.index.chains[chain][state.complete[chain] as usize];
            if let Some(needed) = self.needed(node)
                && !state.executed.contains(&self.index.operations[needed as usize].id)
            {
                return Err(needed);
            }
            state.complete[chain] += 1;
        }
        Ok(())
    }

    fn needed(&self, node: Node) -> Option<Node> {
        match (self.needs, self.index.source[node as usize]) {
            (Needs::ReadWrites, Source::Write(write)) => Some(write),
            (Needs::ReadWrites, _) => None,
            _ => self.index.operations[node as usize].is_update().then_some(node),
        }
    }

    fn explain(&self, replica: &Replica, call: OperationId, missing: Node) -> Verdict {
        let (name, missing) = (replica.replica, self.index.operations[missing as usize]);
        let (pattern, why) = match self.needs {
            Needs::OwnUpdates => ("MonotonicWrites", "that came earlier in the same session"),
            Needs::ReadWrites => ("WritesFollowReads", "which that session had read before"),
            Needs::Everything => ("CausalDelivery", "on which it depends"),
        };
        let node = self.index.node(call).map(|node| self.index.operations[node as usize]);
        let what = node.map_or_else(|| format!("call {call}"), |operation| format!("\"{operation}\" ({call})"));
        let text =
            format!("replica {name} executed {what} before it had executed \"{missing}\" ({}), {why}", missing.id);
        let operations: Vec<_> = [missing].into_iter().chain(node).collect();
        Verdict::violated(pattern, text, &operations)
    }
}
