//! Query execution for the key-value store.

use super::entry::{Entry, Register};
use super::expiry::{MILLISECOND, has_passed};
use super::key_state::KeyState;
use super::scan::scan_collection;
use super::{Answer, Error, HashedKey, KeyValue, Kind, Query, glob};
use crate::apps::Bytes;

impl Query {
    /// Returns the query's name in traces.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Get(_) | Self::GetMany(_) => "get",
            Self::Exists(_) => "exists",
            Self::Kind(_) => "kind",
            Self::HashGet { .. } | Self::HashGetMany { .. } => "hash get",
            Self::HashAll(_) => "hash all",
            Self::HashLen(_) => "hash length",
            Self::HashNames(_) => "hash names",
            Self::HashValues(_) => "hash values",
            Self::HashExists { .. } => "hash exists",
            Self::Members(_) => "members",
            Self::IsMember { .. } => "is member",
            Self::MemberCount(_) => "member count",
            Self::Scan { .. } | Self::ScanCollection { .. } => "scan",
            Self::Size => "size",
            Self::Keys(_) => "keys",
            Self::TimeToLive(_) => "time to live",
            Self::Batch(_) => "batch",
        }
    }
}

impl KeyValue {
    /// Evaluates a query at the time `now`, which determines which keys have expired.
    pub(super) fn answer(&self, now: u64, query: &Query) -> Answer {
        self.try_answer(now, query).unwrap_or_else(Answer::Error)
    }

    fn try_answer(&self, now: u64, query: &Query) -> Result<Answer, Error> {
        let fields = |key| Ok(self.entry(now, key, Kind::Hash)?.into_iter().flat_map(Entry::fields));
        let field = |key, name: &Bytes| self.seen_in(now, key, &Register::Field(name.clone()));
        let kind = |key| self.state(key).and_then(|state| state.at(now)).map_or(Kind::None, |entry| entry.kind);
        Ok(match query {
            Query::Get(key) => Answer::Value(self.seen_in(now, key, &Register::Text)?.cloned()),
            Query::GetMany(keys) => {
                let values = keys.iter().map(|key| self.seen_in(now, key, &Register::Text).ok().flatten().cloned());
                Answer::Values(values.collect())
            }
            Query::Exists(keys) => number(keys.iter().filter(|key| kind(key) != Kind::None).count()),
            Query::Kind(key) => Answer::Kind(kind(key)),
            Query::HashGet { key, field: name } => Answer::Value(field(key, name)?.cloned()),
            Query::HashGetMany { key, fields } => {
                Answer::Values(fields.iter().map(|name| Ok(field(key, name)?.cloned())).collect::<Result<_, _>>()?)
            }
            Query::HashExists { key, field: name } => Answer::Number(field(key, name)?.is_some().into()),
            Query::HashAll(key) => {
                Answer::Fields(fields(key)?.map(|(name, value)| (name.clone(), value.clone())).collect())
            }
            Query::HashNames(key) => list(fields(key)?.map(|(name, _)| name)),
            Query::HashValues(key) => list(fields(key)?.map(|(_, value)| value)),
            Query::HashLen(key) => number(self.entry(now, key, Kind::Hash)?.map_or(0, |entry| entry.count)),
            Query::Members(key) => {
                let members = self.entry(now, key, Kind::Set)?.into_iter().flat_map(Entry::members);
                Answer::Members(members.cloned().collect())
            }
            Query::IsMember { key, member } => {
                Answer::Number(self.seen_in(now, key, &Register::Member(member.clone()))?.is_some().into())
            }
            Query::MemberCount(key) => number(self.entry(now, key, Kind::Set)?.map_or(0, |entry| entry.count)),
            Query::Scan { cursor, pattern, count, kind } => self.scan(now, *cursor, pattern.as_ref(), *count, *kind),
            Query::ScanCollection { key, kind, cursor, pattern, count } => {
                scan_collection(self.entry(now, key, *kind)?, *cursor, pattern.as_ref(), *count)
            }
            Query::Keys(pattern) => {
                let keys = self.entries.iter().filter_map(|(hashed_key, state)| state.at(now).map(|_| &hashed_key.key));
                list(keys.filter(|key| glob::matches(pattern, key)))
            }
            Query::Size => {
                let expired = self.deadlines.iter().take_while(|(deadline, _)| has_passed(Some(*deadline), now));
                number(self.size - expired.count())
            }
            Query::TimeToLive(key) => {
                let left = |deadline: u64| (deadline - now / MILLISECOND).try_into().unwrap_or(i64::MAX);
                let state = self.state(key).filter(|state| state.at(now).is_some());
                Answer::Number(state.map_or(-2, |state| state.deadline().map_or(-1, left)))
            }
            Query::Batch(queries) => self.answer_batch(now, queries),
        })
    }

    pub(super) fn state(&self, key: &Bytes) -> Option<&KeyState> {
        self.entries.get(&HashedKey::of(key.clone()))
    }

    /// Returns the key's entry if it exists, or `Error::WrongType` if it has another kind.
    fn entry(&self, now: u64, key: &Bytes, kind: Kind) -> Result<Option<&Entry>, Error> {
        match self.state(key).and_then(|state| state.at(now)) {
            Some(entry) if entry.kind != kind => Err(Error::WrongType),
            entry => Ok(entry),
        }
    }

    pub(super) fn seen_in(&self, now: u64, key: &Bytes, register: &Register) -> Result<Option<&Bytes>, Error> {
        Ok(self.entry(now, key, register.kind())?.and_then(|entry| entry.seen(register)))
    }
}

fn number(count: usize) -> Answer {
    Answer::Number(count as i64)
}

fn list<'a>(items: impl Iterator<Item = &'a Bytes>) -> Answer {
    Answer::Values(items.cloned().map(Some).collect())
}
