//! Checks the session guarantees against the values that reads returned.

use std::collections::BTreeMap;

use super::super::causal::relation::Relation;
use super::super::index::{Index, Node, Source};
use super::super::{Order, Verdict};
use super::Guarantee;

/// For each (key, chain): the chain's operations on that key in order, each paired with the write that later reads must
/// reflect because of it.
type Accesses = BTreeMap<(u32, u32), Vec<(Node, Node)>>;

struct Search<'o, 'i, 'a> {
    guarantee: Guarantee,
    order: &'o Relation<'i, 'a>,
    required: Accesses,
}

/// Searches for a violation of the guarantee: a read that misses a required write, or writes in the wrong order.
pub(super) fn find(guarantee: Guarantee, order: &Relation<'_, '_>) -> Result<(), Verdict> {
    let search = Search { guarantee, order, required: required(guarantee, order.index) };
    order.index.chains.iter().try_for_each(|chain| search.session(chain))
}

fn required(guarantee: Guarantee, index: &Index<'_>) -> Accesses {
    let mut required = Accesses::new();
    for node in index.nodes() {
        if let Some(write) = guarantee.required_write(index, node) {
            let list = required.entry((index.key[node as usize], index.place[node as usize].0)).or_default();
            // Consecutive duplicates add no constraint.
            if list.last().is_none_or(|(_, last)| *last != write) {
                list.push((node, write));
            }
        }
    }
    required
}

impl<'a> Search<'_, '_, 'a> {
    fn index(&self) -> &Index<'a> {
        self.order.index
    }

    fn session(&self, chain: &[Node]) -> Result<(), Verdict> {
        // For each chain, the number of leading operations that constrain this session's reads.
        let mut upto: BTreeMap<u32, u32> = BTreeMap::new();
        for &node in chain {
            let (own, place) = self.index().place[node as usize];
            if self.guarantee.is_own() {
                upto.insert(own, place);
            } else {
                self.written(node)?;
            }
            if self.index().source[node as usize] == Source::None {
                continue;
            }
            for (&chain, &upto) in &upto {
                self.read(node, chain, upto)?;
            }
            if let Source::Write(write) = self.index().source[node as usize]
                && !self.guarantee.is_own()
                && let Some(before) = self.index().before[write as usize]
            {
                let (chain, place) = self.index().place[before as usize];
                let known = upto.entry(chain).or_default();
                *known = (*known).max(place + 1);
            }
        }
        Ok(())
    }

    /// Returns the entries of `self.required` for this key among the chain's first `upto` operations, latest first.
    fn required(&self, key: u32, chain: u32, upto: u32) -> impl Iterator<Item = (Node, Node)> {
        let list = self.required.get(&(key, chain)).map_or(&[][..], Vec::as_slice);
        let known = list.partition_point(|(node, _)| self.index().place[*node as usize].1 < upto);
        list[..known].iter().rev().copied()
    }

    /// Checks that a read is not older than any write required by a chain's first `upto` operations.
    fn read(&self, read: Node, chain: u32, upto: u32) -> Result<(), Verdict> {
        let index = self.index();
        let one = [index.source[read as usize]];
        let sources = index.ambiguous.get(&read).map_or(&one[..], Vec::as_slice);
        let stale = |newer: Node| sources.iter().all(|&source| self.is_older(source, newer));
        match self.required(index.key[read as usize], chain, upto).find(|&(_, write)| stale(write)) {
            Some((origin, write)) => Err(self.explain_read(read, origin, write)),
            None => Ok(()),
        }
    }

    /// Checks that a write is not older than the writes that its session made or read earlier.
    fn written(&self, node: Node) -> Result<(), Verdict> {
        let index = self.index();
        let Some(before) = index.before[node as usize] else { return Ok(()) };
        if !index.operations[node as usize].is_update() {
            return Ok(());
        }
        let (chain, place) = index.place[before as usize];
        let older = |write: Node| write != node && self.is_older(Source::Write(node), write);
        match self.required(index.key[node as usize], chain, place + 1).find(|&(_, write)| older(write)) {
            Some((origin, _)) => Err(self.explain_write(node, origin)),
            None => Ok(()),
        }
    }

    fn is_older(&self, source: Source, newer: Node) -> bool {
        let old = match source {
            Source::Initial => return true,
            Source::Write(old) if old != newer => old,
            _ => return false,
        };
        let (one, two) = (self.index().operations[old as usize], self.index().operations[newer as usize]);
        if let (Some(one), Some(two)) = (one.version, two.version) {
            return one < two;
        }
        // Compare vector timestamps only for causal writes: those of others may also encode the total order.
        let is_plain = [one, two].iter().all(|write| write.version.is_none() && write.order == Order::Causal);
        if let (true, Some(one), Some(two)) = (is_plain, &one.label, &two.label) {
            return one.is_within(two) && !two.is_within(one);
        }
        self.order.is_before(old, newer)
    }

    fn explain_read(&self, read: Node, origin: Node, write: Node) -> Verdict {
        let index = self.index();
        let [read_, origin_, write_] = [read, origin, write].map(|node| index.operations[node as usize]);
        let newer = match index.source[read as usize] {
            Source::Initial => "although the key was absent only before that",
            _ => "which is newer",
        };
        let text = if self.guarantee.is_own() {
            format!("{read_} after it {}, {newer}", origin_.deed_before())
        } else {
            let seen = self.seen_of(origin, read);
            let seen = index.operations[seen as usize];
            format!(
                "{read_} though it had seen that {seen}, before which that session {}, {newer}",
                origin_.deed_before()
            )
        };
        let mut operations = vec![write_];
        for operation in [origin_, read_] {
            if operation.id != write_.id {
                operations.push(operation);
            }
        }
        Verdict::violated(self.guarantee.name(), text, &operations)
    }

    /// Finds the write that makes `read` depend on `origin`. Among the writes that follow `origin` in its session, this
    /// is the last one that the reading session observed before `read`.
    fn seen_of(&self, origin: Node, read: Node) -> Node {
        let index = self.index();
        let (chain, place) = index.place[read as usize];
        let (origin_chain, origin_place) = index.place[origin as usize];
        let after = |write: &Node| {
            index.before[*write as usize].is_some_and(|before| {
                let (chain, place) = index.place[before as usize];
                chain == origin_chain && place >= origin_place
            })
        };
        let earlier = &index.chains[chain as usize][..place as usize];
        let mut sources = earlier.iter().filter_map(|&node| match index.source[node as usize] {
            Source::Write(write) => Some(write),
            _ => None,
        });
        sources.rfind(after).unwrap_or(origin)
    }

    fn explain_write(&self, write: Node, origin: Node) -> Verdict {
        let [write, origin] = [write, origin].map(|node| self.index().operations[node as usize]);
        let text = format!("{write} after it {}, but the later write has the lower version", origin.deed_before());
        Verdict::violated(self.guarantee.name(), text, &[origin, write])
    }
}
