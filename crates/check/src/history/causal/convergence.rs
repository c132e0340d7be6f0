//! Causal convergence: checks that all sessions agree on an order of concurrent writes.

use super::super::Verdict;
use super::super::index::{Node, Source};
use super::relation::{Edge, NoOrder, Relation, Why};
use super::{explain, too_large};

/// Searches for a cycle in the union of the causal order and the conflict order. Write `a` precedes write `b` of the
/// same key in the conflict order if a read with `a` in its causal past returned `b`, or if `b` has the higher version.
pub(super) fn find(order: &Relation<'_, '_>) -> Result<(), Verdict> {
    let index = order.index;
    let edges: Vec<Edge> = order.further().chain(conflicts(order, index.nodes())).chain(versions(order)).collect();
    match Relation::new(index, &edges) {
        Ok(_) => Ok(()),
        Err(NoOrder::Cycle(cycle)) => Err(explain::cycle(index, "CyclicCF", &cycle)),
        Err(NoOrder::TooLarge) => Err(too_large(index)),
    }
}

/// Returns the conflict edges implied by `reads`, omitting those already in the causal order. Only each chain's last
/// write in a read's past needs an edge; the others follow by transitivity.
pub(super) fn conflicts(order: &Relation<'_, '_>, reads: impl Iterator<Item = Node>) -> Vec<Edge> {
    let mut edges = Vec::new();
    for read in reads {
        let Source::Write(preferred) = order.index.source[read as usize] else { continue };
        let known = |write: &Node| order.is_before(*write, preferred);
        let others = order.last_writes(read).filter(|write| !known(write));
        edges.extend(others.map(|from| Edge { from, to: preferred, why: Why::Conflict(read) }));
    }
    edges
}

/// Returns the edges implied by the store's reported versions, omitting those already in the causal order.
fn versions(order: &Relation<'_, '_>) -> Vec<Edge> {
    let index = order.index;
    let version = |write: Node| index.operations[write as usize].version;
    let mut edges = Vec::new();
    for chains in &index.writes {
        let writes = chains.iter().flat_map(|(_, writes)| writes).copied();
        let mut versioned: Vec<Node> = writes.filter(|&write| version(write).is_some()).collect();
        versioned.sort_by_key(|&write| version(write));
        let pairs = versioned.windows(2).map(|pair| (pair[0], pair[1]));
        let pairs = pairs.filter(|&(from, to)| version(from) < version(to) && !order.is_before(from, to));
        edges.extend(pairs.map(|(from, to)| Edge { from, to, why: Why::Version }));
    }
    edges
}
