//! A minimal reference model of Redis's semantics.

use std::collections::{BTreeMap, BTreeSet};

use crate::Op;
use crate::apps::Bytes;
use crate::apps::kv::{Answer, Deadline, Error, Update};

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Value {
    String(Bytes),
    Hash(BTreeMap<Bytes, Bytes>),
    Set(BTreeSet<Bytes>),
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Model(pub(super) BTreeMap<Bytes, Value>);

impl Model {
    pub(super) fn execute(&mut self, update: &Update) -> Answer {
        let answer = self.try_execute(update).unwrap_or_else(Answer::Error);
        self.0.retain(|_, value| match value {
            Value::String(_) => true,
            Value::Hash(fields) => !fields.is_empty(),
            Value::Set(members) => !members.is_empty(),
        });
        answer
    }

    fn hash(&mut self, key: &Bytes) -> Result<&mut BTreeMap<Bytes, Bytes>, Error> {
        match self.0.entry(key.clone()).or_insert_with(|| Value::Hash(BTreeMap::new())) {
            Value::Hash(fields) => Ok(fields),
            _ => Err(Error::WrongType),
        }
    }

    fn set(&mut self, key: &Bytes) -> Result<&mut BTreeSet<Bytes>, Error> {
        match self.0.entry(key.clone()).or_insert_with(|| Value::Set(BTreeSet::new())) {
            Value::Set(members) => Ok(members),
            _ => Err(Error::WrongType),
        }
    }

    fn try_execute(&mut self, update: &Update) -> Result<Answer, Error> {
        let count = match update {
            Update::Set(pairs) => {
                for (key, value) in pairs.iter() {
                    self.0.insert(key.clone(), Value::String(value.clone()));
                }
                return Ok(Answer::Ok);
            }
            Update::Delete(keys) => keys.iter().filter(|key| self.0.remove(*key).is_some()).count(),
            Update::Add { key, by } => {
                let old = match self.0.get(key) {
                    None => 0,
                    Some(Value::String(text)) => number(text).ok_or(Error::NotAnInteger)?,
                    Some(_) => return Err(Error::WrongType),
                };
                let sum = old.checked_add(*by).ok_or(Error::Overflow)?;
                self.0.insert(key.clone(), Value::String(sum.into()));
                return Ok(Answer::Number(sum));
            }
            Update::HashAdd { key, field, by } => {
                let fields = self.hash(key)?;
                let old = fields.get(field).map_or(Some(0), number).ok_or(Error::FieldNotAnInteger)?;
                let sum = old.checked_add(*by).ok_or(Error::Overflow)?;
                fields.insert(field.clone(), sum.into());
                return Ok(Answer::Number(sum));
            }
            Update::HashSet { key, fields } => {
                let hash = self.hash(key)?;
                fields.iter().filter(|(name, value)| hash.insert(name.clone(), value.clone()).is_none()).count()
            }
            Update::HashDelete { key, fields } => {
                let hash = self.hash(key)?;
                fields.iter().filter(|name| hash.remove(*name).is_some()).count()
            }
            Update::SetAdd { key, members } => {
                let set = self.set(key)?;
                members.iter().filter(|name| set.insert((*name).clone())).count()
            }
            Update::SetRemove { key, members } => {
                let set = self.set(key)?;
                members.iter().filter(|name| set.remove(*name)).count()
            }
            _ => unreachable!("`Timed` executes {update:?}"),
        };
        Ok(Answer::Number(count as i64))
    }
}

/// The reference model, extended with expiry deadlines in milliseconds.
#[derive(Clone, Debug, Default)]
pub(super) struct Timed {
    pub(super) model: Model,
    pub(super) deadlines: BTreeMap<Bytes, u64>,
}

impl Timed {
    /// Deletes the keys that have expired by `time`, in nanoseconds.
    pub(super) fn advance(&mut self, time: u64) {
        self.model.0.retain(|key, _| self.deadlines.get(key).is_none_or(|deadline| *deadline > time / 1_000_000));
        self.deadlines.retain(|key, _| self.model.0.contains_key(key));
    }

    pub(super) fn execute(&mut self, time: u64, update: &Update) -> Answer {
        self.advance(time);
        let resolve = |deadline: Deadline| match deadline {
            Deadline::After(span) => (time / 1_000_000).saturating_add_signed(span),
            Deadline::At(at) => at as u64,
        };
        let answer = match update {
            Update::Put(put) => {
                self.execute(time, &Update::Set([(put.key.clone(), put.value.clone())].into()));
                self.deadlines.extend(put.deadline.map(|deadline| (put.key.clone(), resolve(deadline))));
                Answer::Ok
            }
            Update::Expire { key, deadline, .. } => {
                self.deadlines.insert(key.clone(), resolve(*deadline));
                Answer::Number(self.model.0.contains_key(key).into())
            }
            Update::Persist(key) => Answer::Number(self.deadlines.remove(key).is_some().into()),
            Update::Transaction(steps) => {
                let updates = steps.iter().filter_map(|step| if let Op::Update(it) = step { Some(it) } else { None });
                Answer::Each(updates.map(|update| self.execute(time, update)).collect())
            }
            Update::Set(pairs) => {
                pairs.iter().for_each(|(key, _)| _ = self.deadlines.remove(key));
                self.model.execute(update)
            }
            _ => self.model.execute(update),
        };
        self.advance(time);
        answer
    }
}

fn number(text: &Bytes) -> Option<i64> {
    let number: i64 = std::str::from_utf8(text).ok()?.parse().ok()?;
    (number.to_string().as_bytes() == &**text).then_some(number)
}
