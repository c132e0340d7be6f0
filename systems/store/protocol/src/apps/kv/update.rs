//! Update execution for the key-value store.

use super::cell::{Action, integer};
use super::entry::{Entry, Register};
use super::{Answer, Deadline, Error, ExpireIf, HashedKey, KeyValue, Kind, Put, Update, part};
use crate::apps::Bytes;
use crate::{Changed, HlcTimestamp, Op};

impl Update {
    /// Returns the update's name in traces.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Set(_) | Self::Put(_) => "set",
            Self::Delete(_) => "delete",
            Self::Add { .. } => "add",
            Self::HashSet { .. } => "hash set",
            Self::HashDelete { .. } => "hash delete",
            Self::HashAdd { .. } => "hash add",
            Self::SetAdd { .. } => "set add",
            Self::SetRemove { .. } => "set remove",
            Self::Expire { .. } => "expire",
            Self::Persist(_) => "persist",
            Self::Clear => "clear",
            Self::Transaction(_) => "transaction",
        }
    }

    /// Whether the update is conditional or a `Clear`. Such updates cannot be re-evaluated when an older one arrives.
    pub(super) fn needs_total_order(&self) -> bool {
        match self {
            Self::Put(put) => put.is_conditional(),
            Self::Expire { only, .. } => *only != ExpireIf::default(),
            Self::Clear => true,
            Self::Transaction(steps) => {
                steps.iter().any(|step| matches!(step, Op::Update(it) if it.needs_total_order()))
            }
            _ => false,
        }
    }
}

/// One write within an update of a hash or a set.
type Write<'a> = (Register, Action, Option<&'a Bytes>);

impl KeyValue {
    pub(super) fn execute(&mut self, hlc: HlcTimestamp, update: &Update, changed: &mut Changed) -> Answer {
        match update {
            Update::Set(pairs) => {
                for (key, value) in pairs.iter() {
                    self.reset(hlc, key, Some(value), changed);
                }
                Answer::Ok
            }
            Update::Delete(keys) => {
                let gone = keys.iter().filter(|key| self.reset(hlc, key, None, changed)).count();
                Answer::Number(gone as i64)
            }
            Update::Add { key, by } => self.add(hlc, key, &Register::Text, *by, changed),
            Update::HashAdd { key, field, by } => self.add(hlc, key, &Register::Field(field.clone()), *by, changed),
            Update::HashSet { key, fields } => {
                let writes = fields.iter().map(|(name, value)| (field(name), Action::Put, Some(value)));
                self.write(hlc, key, Kind::Hash, writes, changed)
            }
            Update::HashDelete { key, fields } => {
                let writes = fields.iter().map(|name| (field(name), Action::Remove, None));
                self.write(hlc, key, Kind::Hash, writes, changed)
            }
            Update::SetAdd { key, members } => {
                let writes = members.iter().map(|name| (member(name), Action::Put, None));
                self.write(hlc, key, Kind::Set, writes, changed)
            }
            Update::SetRemove { key, members } => {
                let writes = members.iter().map(|name| (member(name), Action::Remove, None));
                self.write(hlc, key, Kind::Set, writes, changed)
            }
            Update::Put(put) => self.put(hlc, put, changed).unwrap_or_else(Answer::Error),
            Update::Expire { key, deadline, only } => self.expire(hlc, key, *deadline, *only, changed),
            Update::Persist(key) => {
                let had_one = self.deadline(hlc.time, key).flatten().is_some();
                let hashed_key = HashedKey::of(key.clone());
                self.with(&hashed_key, |state| state.expire(&hashed_key, hlc, None, changed));
                Answer::Number(had_one.into())
            }
            Update::Clear => {
                // No older update can arrive after a totally ordered one, so no tombstones are needed.
                self.entries.iter().for_each(|(hashed_key, state)| state.note_all_parts(hashed_key, changed));
                *self = Self::default();
                Answer::Ok
            }
            Update::Transaction(steps) => self.transact(hlc, steps, changed),
        }
    }

    /// Returns `None` if the key does not exist at time `now`, and otherwise its deadline, if it has one.
    fn deadline(&self, now: u64, key: &Bytes) -> Option<Option<u64>> {
        self.state(key).filter(|state| state.at(now).is_some()).map(|state| state.deadline())
    }

    fn put(&mut self, hlc: HlcTimestamp, put: &Put, changed: &mut Changed) -> Result<Answer, Error> {
        let previous = put.get.then(|| self.seen_in(hlc.time, &put.key, &Register::Text)).transpose()?;
        let previous = previous.map(|value| Answer::Value(value.cloned()));
        let old = self.deadline(hlc.time, &put.key);
        if put.if_exists.is_some_and(|wanted| wanted != old.is_some()) {
            return Ok(previous.unwrap_or(Answer::Value(None)));
        }
        let kept = old.flatten().filter(|_| put.keep_deadline);
        let deadline = put.deadline.map(|deadline| deadline.resolve(hlc.time)).or(kept);
        let hashed_key = HashedKey::of(put.key.clone());
        self.with(&hashed_key, |state| {
            state.reset(&hashed_key, hlc, Some(&put.value), changed);
            if deadline.is_some() {
                state.expire(&hashed_key, hlc, deadline, changed);
            }
        });
        Ok(previous.unwrap_or(Answer::Ok))
    }

    fn expire(
        &mut self,
        hlc: HlcTimestamp,
        key: &Bytes,
        new: Deadline,
        only: ExpireIf,
        changed: &mut Changed,
    ) -> Answer {
        let (old, new) = (self.deadline(hlc.time, key), new.resolve(hlc.time));
        let is_set = old.is_some_and(|old| only.holds(old, new));
        // Record an unconditional deadline even for a missing key, because an older write may still create it.
        if is_set || only == ExpireIf::default() {
            let hashed_key = HashedKey::of(key.clone());
            self.with(&hashed_key, |state| state.expire(&hashed_key, hlc, Some(new), changed));
        }
        Answer::Number(is_set.into())
    }

    /// Sets a key to a string, or deletes it. Returns whether an existing key was removed.
    fn reset(&mut self, hlc: HlcTimestamp, key: &Bytes, value: Option<&Bytes>, changed: &mut Changed) -> bool {
        let hashed_key = HashedKey::of(key.clone());
        self.with(&hashed_key, |state| {
            let existed = state.at(hlc.time).is_some();
            state.reset(&hashed_key, hlc, value, changed);
            existed && state.at(hlc.time).is_none()
        })
    }

    fn add(&mut self, hlc: HlcTimestamp, key: &Bytes, register: &Register, by: i64, changed: &mut Changed) -> Answer {
        let hashed_key = HashedKey::of(key.clone());
        changed.part_with(|| part::encode(&hashed_key, Some(register), Some(part::bucket(hlc))));
        let result = self.write_cells(&hashed_key, hlc, false, |entry| {
            entry.write(hlc, register, Action::Add(by), None)?;
            if entry.kind != Kind::None && entry.kind != register.kind() {
                return Err(Error::WrongType);
            }
            let error = if *register == Register::Text { Error::NotAnInteger } else { Error::FieldNotAnInteger };
            entry.seen(register).map_or(Ok(0), |digits| integer(digits).ok_or(error))
        });
        result.map_or_else(Answer::Error, Answer::Number)
    }

    /// Writes to a hash or a set. Returns the number of fields or members that were added or removed.
    fn write<'a>(
        &mut self,
        hlc: HlcTimestamp,
        key: &Bytes,
        kind: Kind,
        writes: impl Iterator<Item = Write<'a>> + Clone,
        changed: &mut Changed,
    ) -> Answer {
        let hashed_key = HashedKey::of(key.clone());
        let may_remove = writes.clone().next().is_some_and(|(_, action, _)| action == Action::Remove);
        self.write_cells(&hashed_key, hlc, may_remove, |entry| {
            let mut differences = 0;
            for (register, action, value) in writes.clone() {
                changed.part_with(|| part::encode(&hashed_key, Some(&register), Some(part::bucket(hlc))));
                if entry.is_void(hlc) {
                    continue;
                }
                let before = entry.cell_mut(&register).seen.is_some();
                // A type error is detected by the kind check below.
                let _ = entry.write(hlc, &register, action, value);
                let after = entry.seen(&register).is_some();
                let expected = (action == Action::Remove, action != Action::Remove);
                differences += i64::from((before, after) == expected);
            }
            if entry.kind == Kind::None || entry.kind == kind {
                Answer::Number(differences)
            } else {
                Answer::Error(Error::WrongType)
            }
        })
    }

    #[inline]
    fn write_cells<T>(
        &mut self,
        hashed_key: &HashedKey,
        hlc: HlcTimestamp,
        may_remove: bool,
        write: impl FnMut(&mut Entry) -> T,
    ) -> T {
        self.with(hashed_key, |state| state.write(hlc, may_remove, write))
    }
}

fn field(name: &Bytes) -> Register {
    Register::Field(name.clone())
}

fn member(name: &Bytes) -> Register {
    Register::Member(name.clone())
}
