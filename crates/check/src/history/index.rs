//! An indexed form of a history, with integers in place of names, for the checkers of causal order.

use std::collections::{BTreeMap, BTreeSet};

use super::sets::Sets;
use super::{Kind, Malformed, Operation, OperationId, SessionHistory, Value};

/// The index of an operation.
pub(super) type Node = u32;

/// The origin of the value that a read returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The operation is not a register read.
    None,
    /// The key was initially absent.
    Initial,
    Write(Node),
    /// No operation wrote the value.
    NeverWritten,
    /// There are several candidates: see [`Index::ambiguous`].
    Ambiguous,
}

/// The operations of a history, arranged in totally ordered chains. Each session is one chain.
///
/// An operation that never returned forms a chain of its own. It follows its session's previous operation, but the
/// session's next operation need not follow it.
#[derive(Clone, Debug)]
pub(super) struct Index<'a> {
    /// The operations, sorted by (session, number).
    pub operations: Vec<&'a Operation>,
    /// Each operation's chain and its position in that chain.
    pub place: Vec<(u32, u32)>,
    pub chains: Vec<Vec<Node>>,
    /// Each operation's predecessor in its session.
    pub before: Vec<Option<Node>>,
    /// Each operation's cross-session dependency through a session token, if any.
    pub after: Vec<Option<Node>>,
    pub source: Vec<Source>,
    /// Each operation's key, as an index.
    pub key: Vec<u32>,
    /// Each key's writes, grouped by chain and in chain order.
    pub writes: Vec<Vec<(u32, Vec<Node>)>>,
    /// The possible sources of each ambiguous read. Each is a write or [`Source::Initial`].
    pub ambiguous: BTreeMap<Node, Vec<Source>>,
    /// The updates that never returned and were never read, each mapped to the previous operation of its session. They
    /// are not in `operations`.
    pub unseen: BTreeMap<OperationId, Option<Node>>,
    /// The inserts and removals of all sets, including unobserved ones.
    pub sets: Sets<'a>,
}

/// The write operations for each (key, value) pair.
type Writers<'a> = BTreeMap<(&'a str, Option<&'a Value>), Vec<&'a Operation>>;

impl<'a> Index<'a> {
    pub fn new(history: &'a SessionHistory) -> Result<Self, Malformed> {
        let sorted = history.sorted()?;
        let mut writers = Writers::new();
        for operation in &sorted {
            if let Kind::Write { key, value } = &operation.kind {
                writers.entry((key, value.as_ref())).or_default().push(operation);
            }
        }
        let sets = Sets::new(&sorted);
        let mut seen = seen(&sorted, &writers)?;
        seen.extend(observed_inserts(&sorted, &sets));
        let mut index = Self { sets, ..Self::empty() };
        let mut last: Option<Node> = None;
        for operation in sorted {
            last = last.filter(|&last| index.operations[last as usize].id.session == operation.id.session);
            if operation.is_answered() {
                last = Some(index.push(operation, last, last));
            } else if seen.contains(&operation.id) {
                index.push(operation, None, last);
            } else if operation.is_update() {
                index.unseen.insert(operation.id, last);
            }
        }
        let mut sets = std::mem::take(&mut index.sets);
        sets.number(|id| index.node(id));
        index.sets = sets;
        index.after = index.find_after()?;
        index.name_keys();
        index.find_sources(&writers);
        Ok(index)
    }

    pub fn len(&self) -> usize {
        self.operations.len()
    }

    pub fn nodes(&self) -> impl Iterator<Item = Node> + use<> {
        0..self.operations.len() as Node
    }

    /// Returns an operation's index, unless the operation was omitted.
    pub fn node(&self, id: OperationId) -> Option<Node> {
        self.operations.binary_search_by_key(&id, |operation| operation.id).ok().map(|place| place as Node)
    }

    /// Returns the last of `writes` whose chain position is below `count`. All `writes` must belong to one chain.
    pub fn last_before(&self, writes: &[Node], count: u32) -> Option<Node> {
        let known = writes.partition_point(|&write| self.place[write as usize].1 < count);
        known.checked_sub(1).map(|place| writes[place])
    }

    fn empty() -> Self {
        Self {
            operations: Vec::new(),
            place: Vec::new(),
            chains: Vec::new(),
            before: Vec::new(),
            after: Vec::new(),
            source: Vec::new(),
            key: Vec::new(),
            writes: Vec::new(),
            ambiguous: BTreeMap::new(),
            unseen: BTreeMap::new(),
            sets: Sets::default(),
        }
    }

    /// Appends an operation to the chain that contains `behind`, or starts a new chain if `behind` is `None`.
    fn push(&mut self, operation: &'a Operation, behind: Option<Node>, before: Option<Node>) -> Node {
        let node = self.operations.len() as Node;
        let chain = behind.map_or_else(
            || {
                self.chains.push(Vec::new());
                self.chains.len() - 1
            },
            |behind| self.place[behind as usize].0 as usize,
        );
        self.place.push((chain as u32, self.chains[chain].len() as u32));
        self.chains[chain].push(node);
        self.operations.push(operation);
        self.before.push(before);
        node
    }

    fn find_after(&self) -> Result<Vec<Option<Node>>, Malformed> {
        let find = |operation: &&Operation| {
            let Some(after) = operation.after else { return Ok(None) };
            let node = self.node(after).filter(|&node| self.operations[node as usize].is_answered());
            node.map(Some).ok_or(Malformed::After(operation.id, after))
        };
        self.operations.iter().map(find).collect()
    }

    fn name_keys(&mut self) {
        let names: BTreeSet<&str> = self.operations.iter().map(|operation| operation.key()).collect();
        let numbers: BTreeMap<&str, u32> = names.iter().zip(0..).map(|(&name, number)| (name, number)).collect();
        self.key = self.operations.iter().map(|operation| numbers[operation.key()]).collect();
        let mut writes: Vec<BTreeMap<u32, Vec<Node>>> = vec![BTreeMap::new(); numbers.len()];
        for node in self.nodes() {
            let at = node as usize;
            if matches!(self.operations[at].kind, Kind::Write { .. }) {
                writes[self.key[at] as usize].entry(self.place[at].0).or_default().push(node);
            }
        }
        self.writes = writes.into_iter().map(|chains| chains.into_iter().collect()).collect();
    }

    fn find_sources(&mut self, writers: &Writers<'_>) {
        let names_sources = |operation: &&Operation| matches!(operation.kind, Kind::Read { from: Some(_), .. });
        let names_sources = self.operations.iter().any(names_sources);
        for node in self.nodes() {
            let mut candidates = Vec::new();
            let Kind::Read { key, value, from } = &self.operations[node as usize].kind else {
                self.source.push(Source::None);
                continue;
            };
            if value.is_none() && from.is_none() {
                candidates.push(Source::Initial);
            }
            for writer in writers.get(&(key.as_str(), value.as_ref())).into_iter().flatten() {
                let initial = value.is_none() && from.is_none() && names_sources;
                if from.is_none_or(|from| from == writer.id) && !initial {
                    candidates.extend(self.node(writer.id).map(Source::Write));
                }
            }
            self.source.push(match candidates[..] {
                [] => Source::NeverWritten,
                [source] => source,
                _ => {
                    self.ambiguous.insert(node, candidates);
                    Source::Ambiguous
                }
            });
        }
    }
}

/// Returns inserts that must have taken effect: a read returned the member, and no other operation inserted it.
fn observed_inserts(operations: &[&Operation], sets: &Sets<'_>) -> BTreeSet<OperationId> {
    let mut seen = BTreeSet::new();
    for read in operations.iter().filter(|operation| operation.is_answered()) {
        let Kind::Members { key, members } = &read.kind else { continue };
        seen.extend(members.iter().filter_map(|member| match sets.inserts(key, member) {
            [only] => Some(only.operation.id),
            _ => None,
        }));
    }
    seen
}

/// Returns the writes whose value a read returned. They count as applied even if they never returned.
fn seen(operations: &[&Operation], writers: &Writers<'_>) -> Result<BTreeSet<OperationId>, Malformed> {
    let known: BTreeSet<OperationId> = operations.iter().map(|operation| operation.id).collect();
    let mut seen = BTreeSet::new();
    for read in operations.iter().filter(|operation| operation.is_answered()) {
        let Kind::Read { key, value, from } = &read.kind else { continue };
        let candidates = writers.get(&(key.as_str(), value.as_ref())).map_or(&[][..], Vec::as_slice);
        match from {
            Some(from) if candidates.iter().any(|writer| writer.id == *from) => _ = seen.insert(*from),
            Some(from) if known.contains(from) => return Err(Malformed::Source(read.id, *from)),
            Some(_) => {}
            None => seen.extend(candidates.iter().map(|writer| writer.id)),
        }
    }
    Ok(seen)
}
