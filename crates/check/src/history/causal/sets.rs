//! Checks that reads of sets reflect their causal past.

use super::super::index::{Index, Node};
use super::super::sets::{Knowledge, Reason, Update};
use super::super::{Kind, Verdict};
use super::explain;
use super::relation::{Edge, Relation, Why};

/// The causal past of a read.
struct Past<'o, 'i, 'a> {
    order: &'o Relation<'i, 'a>,
    read: Node,
}

impl Knowledge for Past<'_, '_, '_> {
    fn is_known(&self, update: Update<'_>) -> bool {
        update.node.is_some_and(|node| self.order.is_before(node, self.read))
    }

    fn is_possible(&self, update: Update<'_>) -> bool {
        update.node.is_none_or(|node| !self.order.is_before(self.read, node))
    }

    fn is_before(&self, first: Update<'_>, second: Update<'_>) -> bool {
        before(self.order, first, second)
    }
}

/// Returns whether one update strictly precedes another in the causal order.
pub(in super::super) fn before(order: &Relation<'_, '_>, first: Update<'_>, second: Update<'_>) -> bool {
    first.node.zip(second.node).is_some_and(|(first, second)| first != second && order.is_before(first, second))
}

fn reads(index: &Index<'_>) -> impl Iterator<Item = Node> {
    index.nodes().filter(|&node| matches!(index.operations[node as usize].kind, Kind::Members { .. }))
}

/// Infers a reads-from edge wherever exactly one update can explain a member's presence or absence in a set read.
pub(super) fn shown(order: &Relation<'_, '_>) -> Vec<Edge> {
    let index = order.index;
    let mut edges = Vec::new();
    for read in reads(index) {
        let past = Past { order, read };
        for (_, _, reason) in index.sets.reasons(index.operations[read as usize], &past) {
            // An update that never returned has a node only if it is certain to have taken effect.
            if let Reason::Only(update) = reason
                && let Some(from) = update.node
            {
                edges.push(Edge { from, to: read, why: Why::Reads });
            }
        }
    }
    edges
}

/// Searches for a set read that returned a member removed in its causal past, or missed one inserted there.
pub(super) fn find(order: &Relation<'_, '_>) -> Result<(), Verdict> {
    let index = order.index;
    reads(index).try_for_each(|read| {
        let past = Past { order, read };
        let mut reasons = index.sets.reasons(index.operations[read as usize], &past);
        let wrong = reasons.find_map(|(member, is_present, reason)| match reason {
            Reason::None(update) => Some((member, is_present, update)),
            _ => None,
        });
        match wrong {
            Some((member, is_present, update)) => {
                Err(explain::member(order, read, (member, is_present), update.and_then(|update| update.node)))
            }
            None => Ok(()),
        }
    })
}
