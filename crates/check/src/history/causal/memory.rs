//! Causal memory: checks that no session contradicts an order that it has observed.

use super::super::Verdict;
use super::super::index::{Node, Source};
use super::relation::{Edge, NoOrder, Relation, Why};
use super::{explain, too_large};

/// Searches each session's happened-before relation for a contradiction. That relation is the least extension of the
/// causal order in which write `a` precedes write `b` of the same key if the session read `b` after `a` happened.
///
/// The relation only grows along a session, so it suffices to check it once, for all of the session's reads.
pub(super) fn find(order: &Relation<'_, '_>) -> Result<(), Verdict> {
    order.index.chains.iter().try_for_each(|chain| {
        let mut relation = HappenedBefore::new(order, chain);
        if relation.is_consistent() { Ok(()) } else { Err(relation.explain_contradiction()) }
    })
}

/// The happened-before relation of one session.
///
/// Every inferred edge ends at a write that the session read, so only the pasts of those writes are stored in addition
/// to the causal order.
struct HappenedBefore<'o, 'i, 'a> {
    order: &'o Relation<'i, 'a>,
    /// The session's reads that observed a write, each paired with that write's index in the `read` field.
    reads: Vec<(Node, usize)>,
    /// The session's reads of initially absent keys.
    absent: Vec<Node>,
    /// The writes that the session read, sorted.
    read: Vec<Node>,
    /// The vector clock of each write in `read` under happened-before, or `None` if it equals the causal one.
    past: Vec<Option<Vec<u32>>>,
    /// The inferred edges, each with the index in `read` of the write that it points to.
    edges: Vec<(Edge, usize)>,
    contradicts: bool,
}

impl<'o, 'i, 'a> HappenedBefore<'o, 'i, 'a> {
    fn new(order: &'o Relation<'i, 'a>, session: &[Node]) -> Self {
        let source = |node: Node| order.index.source[node as usize];
        let written = |&node: &Node| match source(node) {
            Source::Write(write) => Some((node, write)),
            _ => None,
        };
        let reads: Vec<(Node, Node)> = session.iter().filter_map(written).collect();
        let mut read: Vec<Node> = reads.iter().map(|&(_, write)| write).collect();
        read.sort_unstable();
        read.dedup();
        let place = |write: Node| read.binary_search(&write).unwrap_or(0);
        Self {
            order,
            reads: reads.iter().map(|&(node, write)| (node, place(write))).collect(),
            absent: session.iter().copied().filter(|&node| source(node) == Source::Initial).collect(),
            past: vec![None; read.len()],
            read,
            edges: Vec::new(),
            contradicts: false,
        }
    }

    /// Infers edges until a fixpoint is reached, and returns whether the result has no contradiction.
    fn is_consistent(&mut self) -> bool {
        let mut more = true;
        while more && !self.contradicts {
            more = false;
            for place in 0..self.read.len() {
                more |= self.extend_past(self.known(self.read[place]), place);
            }
            for at in 0..self.edges.len() {
                let (edge, place) = self.edges[at];
                more |= self.apply_edge(edge, place);
            }
            for at in 0..self.reads.len() {
                more |= self.infer_from_read(self.reads[at].0, self.reads[at].1);
            }
        }
        let unexpected = |&read: &Node| self.order.last_writes_in(&self.known(read), read).next().is_some();
        !self.contradicts && !self.absent.iter().any(unexpected)
    }

    /// Adds edges to the write that `read` returned from all other writes to that key in the read's past. Returns
    /// whether anything changed.
    fn infer_from_read(&mut self, read: Node, place: usize) -> bool {
        let preferred = self.read[place];
        let mut others: Vec<Node> = self.order.last_writes_in(&self.known(read), read).collect();
        // Start with the latest writes: their pasts probably contain the earlier writes, which then need no edge.
        others.sort_unstable_by_key(|&write| self.order.index.operations[write as usize].invoked);
        let mut more = false;
        for from in others.into_iter().rev().filter(|&write| write != preferred) {
            let before = match &self.past[place] {
                Some(past) => self.order.is_in(from, past),
                None => self.order.is_before(from, preferred),
            };
            if !before {
                let edge = Edge { from, to: preferred, why: Why::Conflict(read) };
                self.edges.push((edge, place));
                more |= self.apply_edge(edge, place);
            }
        }
        more
    }

    /// Adds the past of `edge.from` to that of `edge.to`, and records any cycle. Returns whether anything changed.
    fn apply_edge(&mut self, edge: Edge, place: usize) -> bool {
        let known = self.known(edge.from);
        self.contradicts |= self.order.is_in(edge.to, &known);
        self.extend_past(known, place)
    }

    /// Merges the vector clock `known` into the past of `self.read[place]`. Returns whether anything changed.
    fn extend_past(&mut self, known: Vec<u32>, place: usize) -> bool {
        let past = self.past[place].as_deref().unwrap_or_else(|| self.order.past(self.read[place]));
        if known.iter().zip(past).all(|(known, past)| known <= past) {
            return false;
        }
        let both = known.iter().zip(past).map(|(known, past)| *known.max(past)).collect();
        self.past[place] = Some(both);
        true
    }

    /// Returns the vector clock of an operation's past, including the edges inferred so far.
    fn known(&self, node: Node) -> Vec<u32> {
        let mut known = self.order.past(node).to_vec();
        for (&write, past) in self.read.iter().zip(&self.past) {
            let Some(past) = past.as_ref().filter(|_| self.order.is_in(write, &known)) else { continue };
            for (known, past) in known.iter_mut().zip(past) {
                *known = (*known).max(*past);
            }
        }
        known
    }

    fn explain_contradiction(&self) -> Verdict {
        let edges: Vec<Edge> = self.order.further().chain(self.edges.iter().map(|(edge, _)| *edge)).collect();
        let index = self.order.index;
        match Relation::new(index, &edges) {
            Err(NoOrder::Cycle(cycle)) => explain::cycle(index, "CyclicHB", &cycle),
            Err(NoOrder::TooLarge) => too_large(index),
            Ok(happened) => {
                let write = |&read: &Node| Some((happened.last_writes(read).next()?, read));
                let (write, read) = self.absent.iter().find_map(write).unwrap_or_default();
                explain::found_absent(&happened, write, read)
            }
        }
    }
}
