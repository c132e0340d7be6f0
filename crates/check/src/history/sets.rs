//! Sets with insertion and removal: finds the updates that explain why a read did or did not return a member.
//!
//! A member is present if its newest applied update is an insert. Updates are ordered by [`Version`], or by causal
//! order if versions are unknown. Unordered updates may resolve either way.

use std::collections::BTreeMap;

use super::index::Node;
use super::{Kind, Operation, OperationId, Value, Version};

/// A set insertion or removal, together with its position in the `Index` if it has one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Update<'a> {
    pub operation: &'a Operation,
    pub node: Option<Node>,
}

/// The updates of one member of one set, including those that never returned.
#[derive(Clone, Debug, Default)]
pub(super) struct Updates<'a> {
    inserts: Vec<Update<'a>>,
    removals: Vec<Update<'a>>,
}

/// The updates of all set members by key, and the results of all set reads.
#[derive(Clone, Debug, Default)]
pub(super) struct Sets<'a> {
    keys: BTreeMap<&'a str, Vec<(&'a Value, Updates<'a>)>>,
    reads: BTreeMap<OperationId, Found<'a>>,
}

#[derive(Clone, Debug, Default)]
struct Found<'a> {
    /// For the returned members that were inserted or removed: their sorted indices in the set's list of members.
    members: Vec<u32>,
    /// The returned members that no operation inserted or removed.
    unknown: Vec<&'a Value>,
}

/// The explanation for a member's presence or absence in a read.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reason<'a> {
    /// The result is explained by the initial state, or by an update that is known to precede the read.
    Known,
    /// Only this update explains the result, so it must precede the read.
    Only(Update<'a>),
    /// Several updates could explain the result.
    Several,
    /// No update explains the result. Holds a contradicting earlier update, or `None` for a never-inserted member.
    None(Option<Update<'a>>),
}

/// What is known about the order of updates relative to one set read.
pub(super) trait Knowledge {
    /// Returns whether the update certainly precedes the read.
    fn is_known(&self, update: Update<'_>) -> bool;

    /// Returns whether the update may precede the read.
    fn is_possible(&self, update: Update<'_>) -> bool;

    /// Returns whether `first` certainly precedes `second` in the causal order.
    fn is_before(&self, first: Update<'_>, second: Update<'_>) -> bool;
}

impl<'a> Sets<'a> {
    pub fn new(operations: &[&'a Operation]) -> Self {
        let mut keys: BTreeMap<&str, BTreeMap<&Value, Updates<'_>>> = BTreeMap::new();
        for &operation in operations {
            let (Kind::Insert { key, member } | Kind::Remove { key, member }) = &operation.kind else { continue };
            let updates = keys.entry(key).or_default().entry(member).or_default();
            let list = match operation.kind {
                Kind::Remove { .. } => &mut updates.removals,
                _ => &mut updates.inserts,
            };
            list.push(Update { operation, node: None });
        }
        let keys = keys.into_iter().map(|(key, members)| (key, members.into_iter().collect())).collect();
        let mut sets = Self { keys, reads: BTreeMap::new() };
        sets.reads = operations.iter().filter_map(|operation| Some((operation.id, sets.found(operation)?))).collect();
        sets
    }

    /// Sets each update's `node` by looking up its operation ID.
    pub fn number(&mut self, node: impl Fn(OperationId) -> Option<Node>) {
        for (_, updates) in self.keys.values_mut().flatten() {
            for update in updates.inserts.iter_mut().chain(&mut updates.removals) {
                update.node = node(update.operation.id);
            }
        }
    }

    fn found(&self, read: &'a Operation) -> Option<Found<'a>> {
        let Kind::Members { key, members } = &read.kind else { return None };
        let mut found = Found::default();
        for member in members {
            match self.place(key, member) {
                Some(place) => found.members.push(place as u32),
                None => found.unknown.push(member),
            }
        }
        found.members.sort_unstable();
        Some(found)
    }

    fn place(&self, key: &str, member: &Value) -> Option<usize> {
        self.keys.get(key)?.binary_search_by_key(&member, |(name, _)| *name).ok()
    }

    /// Yields `(member, is_present, reason)` for every member that was updated or that the read returned.
    pub fn reasons<'s>(
        &'s self,
        read: &Operation,
        knowledge: &'s impl Knowledge,
    ) -> impl Iterator<Item = (&'a Value, bool, Reason<'a>)> {
        let found = self.reads.get(&read.id);
        let mut there = found.map_or(&[][..], |found| &found.members).iter().copied().peekable();
        let known = found.and_then(|_| self.keys.get(read.key())).into_iter().flatten();
        let members = (0..).zip(known).map(move |(place, (member, updates))| {
            let mut is_present = false;
            while there.next_if_eq(&place).is_some() {
                is_present = true;
            }
            (*member, is_present, updates.reason(is_present, knowledge))
        });
        let unknown = found.map_or(&[][..], |found| &found.unknown).iter();
        members.chain(unknown.map(|&member| (member, true, Reason::None(None))))
    }

    /// Returns the inserts of a member. A read that returns the member proves that one of them took effect.
    pub fn inserts(&self, key: &str, member: &Value) -> &[Update<'a>] {
        self.place(key, member).map_or(&[], |place| &self.keys[key][place].1.inserts)
    }
}

impl<'a> Updates<'a> {
    fn reason(&self, is_present: bool, knowledge: &impl Knowledge) -> Reason<'a> {
        let (like, unlike) = if is_present { (&self.inserts, &self.removals) } else { (&self.removals, &self.inserts) };
        let contradicting = Contradicting::new(unlike, knowledge);
        if !is_present && contradicting.is_empty() {
            // The member's absence needs no removal, because no insert is known to precede the read.
            return Reason::Known;
        }
        let known = like.iter().filter(|update| knowledge.is_known(**update));
        if known.into_iter().any(|update| !contradicting.is_newer(*update, knowledge)) {
            return Reason::Known;
        }
        let mut left = like.iter().copied().filter(|update| !contradicting.is_newer(*update, knowledge));
        let mut left = left.by_ref().filter(|update| knowledge.is_possible(*update));
        match (left.next(), left.next()) {
            (Some(only), None) => Reason::Only(only),
            (Some(_), Some(_)) => Reason::Several,
            (None, _) => Reason::None(contradicting.newest()),
        }
    }
}

/// The updates that are known to precede a read and that contradict its result.
struct Contradicting<'a> {
    /// The contradicting update with the highest version.
    newest: Option<(Version, Update<'a>)>,
    all: Vec<Update<'a>>,
    all_have_versions: bool,
}

impl<'a> Contradicting<'a> {
    fn new(updates: &[Update<'a>], knowledge: &impl Knowledge) -> Self {
        let all: Vec<Update<'_>> = updates.iter().copied().filter(|update| knowledge.is_known(*update)).collect();
        let versioned = all.iter().filter_map(|update| Some((update.operation.version?, *update)));
        let newest = versioned.max_by_key(|(version, _)| *version);
        let all_have_versions = all.iter().all(|update| update.operation.version.is_some());
        Self { newest, all, all_have_versions }
    }

    fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Returns whether one of these updates is certainly newer than `update`.
    fn is_newer(&self, update: Update<'_>, knowledge: &impl Knowledge) -> bool {
        let version = update.operation.version;
        if version.is_some() && self.newest.as_ref().is_some_and(|(newest, _)| Some(*newest) > version) {
            return true;
        }
        // If either update has no version, compare them by causal order instead.
        let lacks_version = |other: &&Update<'_>| version.is_none() || other.operation.version.is_none();
        let ask = version.is_none() || !self.all_have_versions;
        ask && self.all.iter().filter(lacks_version).any(|other| knowledge.is_before(update, *other))
    }

    /// Returns the contradicting update to report: the one with the highest version, or else the last one.
    fn newest(&self) -> Option<Update<'a>> {
        self.newest.map(|(_, update)| update).or(self.all.last().copied())
    }
}
