//! The records of one member, and the rules by which they are admitted, undone and removed.
//!
//! A stored record is *active* while it is permitted and not undone. Only active records are synchronized. An inactive
//! record has no effect on any other, except that it fills its sequence number. Members with the same active records
//! therefore make the same decisions, and the first active record that a member lacks is always admitted.

use std::collections::{BTreeMap, BTreeSet};

use crate::member::MemberId;
use crate::policy::{Authentication, Distribution, MessageType, Permission};
use crate::sync::{Index, Key};
use crate::timeline::Timeline;
use crate::{Body, Dropped, InjectedBug, MemberKey, Record};

/// The records that a member stores.
#[derive(Clone, Default)]
pub struct Database {
    /// Each record, and whether it is active.
    records: BTreeMap<Key, (Record, bool)>,
    active: Index,
    by_author: BTreeMap<(MemberKey, u64), Key>,
    slots: BTreeSet<(Slot, Key)>,
    /// The active undo records, indexed by the author, global time and type of the record that they undo.
    undos: BTreeSet<((MemberKey, u64, u8), Key)>,
    members: BTreeMap<MemberId, MemberKey>,
    blacklist: BTreeMap<MemberKey, Key>,
    timeline: Timeline,
    bug: Option<InjectedBug>,
    /// The slots (groups of competing records) that gained an active record, which may have superseded others.
    grown: Vec<Slot>,
    pub(crate) changes: Vec<(Change, Record)>,
}

/// A group of competing records, of which only a limited number are kept.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Slot {
    /// Records with the same author, type and sequence number. The oldest wins.
    Sequence(MemberKey, u8, u32),
    /// Records with the same signers and type. The newest N win, where N is the last field.
    History([MemberKey; 2], u8, u16),
    /// Undo records with the same author and target. The oldest wins.
    Undo(MemberKey, (MemberKey, u64, u8)),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    Stored,
    Activated,
    Deactivated,
    Deleted,
}

/// Why a record is not admitted.
pub(crate) enum Refusal {
    Drop(Dropped),
    /// The author also signed this other record for the same global time.
    DoubleSigned(Record),
    NotPermitted,
    /// The record is ahead of a gap in its author's sequence numbers. Contains the first missing number.
    Gap(u32),
}

fn slot(record: &Record) -> Option<Slot> {
    let (author, kind) = (record.author()?, record.kind());
    match (record.body(), kind.distribution) {
        (&Body::Undo { member, kind, time }, _) => Some(Slot::Undo(author, (member, time, kind))),
        (_, Distribution::Last(size)) => {
            let other = record.cosigner().unwrap_or(author);
            Some(Slot::History([author.min(other), author.max(other)], kind.id, size))
        }
        _ => Some(Slot::Sequence(author, kind.id, record.sequence()?)),
    }
}

impl Database {
    pub(crate) fn new(master: Option<MemberKey>, types: &'static [MessageType], bug: Option<InjectedBug>) -> Self {
        let mut database = Self { bug, ..Self::default() };
        (database.timeline.master, database.timeline.types) = (master, types);
        database.timeline.has_no_tie_break = bug == Some(InjectedBug::NoTieBreak);
        database
    }

    /// Returns the active records from `first` on, in their total order.
    pub fn records_from(&self, first: Key) -> impl Iterator<Item = &Record> {
        self.records.range(first..).filter(|(_, (_, is_active))| *is_active).map(|(_, (record, _))| record)
    }

    /// Returns the active records, in their total order.
    pub fn records(&self) -> impl Iterator<Item = &Record> {
        self.records_from(Key::MIN)
    }

    /// Returns the keys of the active records.
    #[must_use]
    pub fn index(&self) -> &Index {
        &self.active
    }

    /// Returns the record that `author` signed at global time `time`, and whether it is active.
    #[must_use]
    pub fn find(&self, author: MemberKey, time: u64) -> Option<(&Record, bool)> {
        self.records.get(self.by_author.get(&(author, time))?).map(|(record, is_active)| (record, *is_active))
    }

    /// Returns whether a member holds a permission for a type at a global time.
    #[must_use]
    pub fn allows(&self, member: MemberKey, kind: u8, permission: Permission, time: u64) -> bool {
        self.timeline.allows(member, kind, permission, Key::at(time), &mut |_| {})
    }

    /// Returns the members that have signed two records for one global time.
    pub fn blacklist(&self) -> impl Iterator<Item = MemberKey> {
        self.blacklist.keys().copied()
    }

    pub(crate) fn get(&self, key: &Key) -> Option<&Record> {
        self.records.get(key).map(|(record, _)| record)
    }

    pub(crate) fn stored(&self) -> impl Iterator<Item = &(Record, bool)> {
        self.records.values()
    }

    pub(crate) fn member(&self, id: &MemberId) -> Option<MemberKey> {
        self.members.get(id).copied()
    }

    pub(crate) fn is_blacklisted(&self, member: MemberKey) -> bool {
        self.blacklist.contains_key(&member)
    }

    pub(crate) fn is_permitted(&self, record: &Record) -> bool {
        self.timeline.permits(record, &mut |_| {})
    }

    /// Returns the chain of grant and settings records that authorizes a record, oldest first.
    pub(crate) fn proof(&self, record: &Record) -> impl Iterator<Item = &Record> {
        let (mut keys, mut unvisited) = (BTreeSet::new(), vec![record]);
        while let Some(record) = unvisited.pop() {
            self.timeline.permits(record, &mut |key| unvisited.extend(self.get(&key).filter(|_| keys.insert(key))));
        }
        keys.into_iter().filter_map(|key| self.get(&key))
    }

    /// Returns a member's records of type `kind` with sequence numbers in `first..=last`, active or not.
    pub(crate) fn sequence(
        &self,
        member: MemberKey,
        kind: u8,
        [first, last]: [u32; 2],
    ) -> impl DoubleEndedIterator<Item = &Record> {
        let slot = |number| Slot::Sequence(member, kind, number);
        self.slots
            .range((slot(first), Key::MIN)..(slot(last.max(first)), Key::MAX))
            .filter_map(|(_, key)| self.get(key))
    }

    /// Returns a member's highest sequence number up to `limit` for the message type `kind`, or 0 if there is none.
    pub(crate) fn last_sequence(&self, member: MemberKey, kind: u8, limit: u32) -> u32 {
        self.sequence(member, kind, [0, limit]).next_back().and_then(Record::sequence).unwrap_or(0)
    }

    /// Admits an authenticated record, and stores it unless its type uses direct distribution. A record without
    /// permission is admitted only if `fills_gap` reports that a permitted record is waiting for its sequence number.
    pub(crate) fn admit(&mut self, record: &Record, fills_gap: impl FnOnce() -> bool) -> Result<(), Refusal> {
        let Some(author) = record.author() else { return Ok(()) };
        if self.is_blacklisted(author) {
            return Err(Refusal::Drop(Dropped::Blacklisted));
        }
        match self.find(author, record.time()).filter(|_| record.kind().is_stored()) {
            Some((other, _)) if other.key() == record.key() => return Err(Refusal::Drop(Dropped::Replayed)),
            Some((other, _)) => return Err(Refusal::DoubleSigned(other.clone())),
            None if !self.is_permitted(record) && !fills_gap() => return Err(Refusal::NotPermitted),
            None if !record.kind().is_stored() => return Ok(()),
            None => {}
        }
        if let Some(previous @ 1..) = record.sequence().map(|number| number - 1) {
            let kind = record.kind().id;
            if !self.sequence(author, kind, [previous; 2]).any(|earlier| earlier.time() < record.time()) {
                return Err(Refusal::Gap(self.last_sequence(author, kind, previous - 1) + 1));
            }
        }
        if slot(record).is_some_and(|slot| self.is_superseded(slot, record.key())) {
            return Err(Refusal::Drop(Dropped::Superseded));
        }
        self.insert(record);
        Ok(())
    }

    /// Inserts a record read from disk. Call this in key order. Loading adds nothing to `changes`, except for deletions
    /// that a crash interrupted.
    pub(crate) fn restore(&mut self, record: &Record) {
        if record.author().is_some_and(|author| self.is_blacklisted(author)) {
            return self.changes.push((Change::Deleted, record.clone()));
        }
        self.insert(record);
        self.changes.retain(|(change, _)| *change == Change::Deleted);
    }

    /// Stores a record, then evaluates it and every record that it can affect.
    pub(crate) fn insert(&mut self, record: &Record) {
        let (key, Some(author)) = (record.key(), record.author()) else { return };
        self.records.insert(key, (record.clone(), false));
        self.changes.push((Change::Stored, record.clone()));
        self.slots.extend(slot(record).map(|slot| (slot, key)));
        if record.kind().authentication == Authentication::MemberId {
            self.members.insert(author.id(), author);
        }
        let is_proof = matches!(record.body(), Body::Proof(_));
        if !is_proof {
            self.by_author.insert((author, key.time), key);
        }
        self.evaluate(key);
        match record.body() {
            Body::Proof(_) => {
                self.blacklist.insert(author, key);
                let own: Vec<Key> = self.by_author.range((author, 0)..=(author, u64::MAX)).map(|it| *it.1).collect();
                own.iter().for_each(|&key| self.delete(key));
                own.first().into_iter().for_each(|&first| self.evaluate_from(first));
            }
            Body::Grant { is_granted: false, .. } if self.bug == Some(InjectedBug::NoReevaluation) => {}
            Body::Grant { .. } | Body::Settings { .. } => self.evaluate_from(key),
            _ => {}
        }
        while let Some(slot) = self.grown.pop() {
            let superseded: Vec<Key> = self.ranking(slot).1.collect();
            superseded.into_iter().for_each(|key| self.delete(key));
        }
    }

    fn evaluate_from(&mut self, first: Key) {
        let later: Vec<Key> = self.records.range(first..).map(|(key, _)| *key).collect();
        later.into_iter().for_each(|key| self.evaluate(key));
    }

    fn evaluate(&mut self, key: Key) {
        let Some(record) = self.get(&key) else { return };
        let target = (record.author().unwrap_or_default(), key.time, record.kind().id);
        let is_undone = self.undos.range((target, Key::MIN)..(target, Key::MAX)).next().is_some();
        self.set_active(key, !is_undone && self.is_permitted(record));
    }

    fn set_active(&mut self, key: Key, is_active: bool) {
        let Some((record, was_active)) = self.records.get_mut(&key).filter(|it| it.1 != is_active) else { return };
        *was_active = is_active;
        let record = record.clone();
        self.timeline.set(&record, is_active);
        self.changes.push((if is_active { Change::Activated } else { Change::Deactivated }, record.clone()));
        if is_active {
            self.active.insert(key);
            self.grown.extend(slot(&record));
        } else {
            self.active.remove(key);
        }
        if let Body::Undo { member, kind, time } = *record.body() {
            let entry = ((member, time, kind), key);
            let _ = if is_active { self.undos.insert(entry) } else { self.undos.remove(&entry) };
            self.by_author.get(&(member, time)).copied().into_iter().for_each(|target| self.evaluate(target));
        }
    }

    fn delete(&mut self, key: Key) {
        self.set_active(key, false);
        let Some((record, _)) = self.records.remove(&key) else { return };
        self.by_author.remove(&(record.author().unwrap_or_default(), key.time));
        slot(&record).into_iter().for_each(|slot| _ = self.slots.remove(&(slot, key)));
        self.changes.push((Change::Deleted, record));
    }

    /// Ranks the competing records in `slot`. Returns the key of the lowest-ranked record that is kept (`None` if the
    /// slot is not full), and the keys of the records that rank below it.
    fn ranking(&self, slot: Slot) -> (Option<Key>, impl Iterator<Item = Key>) {
        let mut keys: Vec<Key> = self.slots.range((slot, Key::MIN)..(slot, Key::MAX)).map(|(_, key)| *key).collect();
        let mut capacity = 1;
        if let Slot::History(_, _, size) = slot {
            keys.reverse();
            capacity = usize::from(size);
        }
        let mut keys = keys.into_iter();
        let last = keys.by_ref().filter(|key| self.records.get(key).is_some_and(|it| it.1)).nth(capacity - 1);
        (last, keys)
    }

    fn is_superseded(&self, slot: Slot, key: Key) -> bool {
        self.ranking(slot).0.is_some_and(|last| if matches!(slot, Slot::History(..)) { key < last } else { key > last })
    }
}
