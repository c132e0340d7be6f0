//! The key-value store's synthetic workload, and the translation of its operations for the checkers.

use std::ops::Range;

use rumormill_check::history::{Kind as Recorded, Value};
use rumormill_core::Rng;

use super::{Answer, KeyValue, Query, Update};
use crate::apps::{Bytes, text};
use crate::{Op, OpOf, SessionId, Workload};

/// Fraction of set updates that are removals.
const REMOVALS: f64 = 0.4;

/// Number of set members that all clients share, and concurrently add and remove.
const COMMON: u64 = 3;

/// Number of consecutive operations for which a client keeps using the same private set member.
const SAME: u64 = 16;

/// Of every five keys, three are strings, one is a counter and one is a set. A key's name tells the checkers its type:
/// `text:0`, `counter:3`, `set:4`. Written values consist of the session and `nth`, and increments are by 1. Keys are
/// never deleted, because a read of a missing key could not be attributed to a particular deletion. Set members are
/// removed and added again; some are shared by all clients, and some are private to one.
impl Workload for KeyValue {
    fn draw(rng: &mut Rng, session: SessionId, nth: u64, updates: f64, keys: Range<u32>) -> OpOf<Self> {
        let number = keys.start + rng.below(u64::from((keys.end - keys.start).max(1))) as u32;
        if !rng.chance(updates) {
            return Op::Query(read_query(number));
        }
        Op::Update(match read_query(number) {
            Query::Members(key) => {
                let members = vec![member(rng, session, nth)];
                if rng.chance(REMOVALS) { Update::SetRemove { key, members } } else { Update::SetAdd { key, members } }
            }
            Query::Get(key) if is_counter(&key) => Update::Add { key, by: 1 },
            _ => Update::Set([(name(number), Bytes::from(format!("{}.{nth}", { session.0 })))].into()),
        })
    }

    fn survey(keys: Range<u32>) -> Vec<Query> {
        keys.map(read_query).collect()
    }

    fn recorded(op: &OpOf<Self>, answer: Option<&Answer>) -> Vec<Recorded> {
        match op {
            Op::Update(_) if matches!(answer, Some(Answer::Error(_))) => vec![refused()],
            Op::Update(update) => {
                let mut records = written(update);
                if let (Update::Add { key, .. }, Some(Answer::Number(total))) = (update, answer) {
                    records.push(Recorded::Total { key: key.to_string(), total: *total });
                }
                records
            }
            Op::Query(query) => answer.map(|answer| seen(query, answer)).unwrap_or_default(),
        }
    }

    fn parse(text: &str) -> Option<OpOf<Self>> {
        text::key_value(text).ok()
    }
}

/// Draws a set member: either a shared one or the client's current private one.
fn member(rng: &mut Rng, session: SessionId, nth: u64) -> Bytes {
    if rng.chance(0.5) {
        return Bytes::from(format!("all.{}", rng.below(COMMON)));
    }
    Bytes::from(format!("{}.{}", { session.0 }, nth / SAME))
}

fn name(number: u32) -> Bytes {
    let kind = match number % 5 {
        3 => "counter",
        4 => "set",
        _ => "text",
    };
    Bytes::from(format!("{kind}:{number}"))
}

/// Returns the query that reads a key's whole value.
fn read_query(number: u32) -> Query {
    if number % 5 == 4 { Query::Members(name(number)) } else { Query::Get(name(number)) }
}

fn is_counter(key: &[u8]) -> bool {
    key.starts_with(b"counter:")
}

/// Represents a failed update as a write to a dummy key: the update changed nothing, but was still executed.
fn refused() -> Recorded {
    Recorded::Write { key: "refused".into(), value: None }
}

/// Returns the checkers' key for a field of a hash.
fn field(key: &Bytes, field: &Bytes) -> String {
    format!("{key}/{field}")
}

fn value(bytes: &Bytes) -> Value {
    Value(bytes.to_string())
}

/// Translates an update into writes for the checkers.
fn written(update: &Update) -> Vec<Recorded> {
    match update {
        Update::Set(pairs) => {
            let write =
                |(key, bytes): &(Bytes, Bytes)| Recorded::Write { key: key.to_string(), value: Some(value(bytes)) };
            pairs.iter().map(write).collect()
        }
        Update::Delete(keys) => keys.iter().map(|key| Recorded::Write { key: key.to_string(), value: None }).collect(),
        Update::Add { key, by } => vec![Recorded::Add { key: key.to_string(), by: *by }],
        Update::HashAdd { key, field: name, by } => vec![Recorded::Add { key: field(key, name), by: *by }],
        Update::HashSet { key, fields } => {
            let write =
                |(name, bytes): &(Bytes, Bytes)| Recorded::Write { key: field(key, name), value: Some(value(bytes)) };
            fields.iter().map(write).collect()
        }
        Update::HashDelete { key, fields } => {
            fields.iter().map(|name| Recorded::Write { key: field(key, name), value: None }).collect()
        }
        Update::SetAdd { key, members } => {
            members.iter().map(|name| Recorded::Insert { key: key.to_string(), member: value(name) }).collect()
        }
        Update::SetRemove { key, members } => {
            members.iter().map(|name| Recorded::Remove { key: key.to_string(), member: value(name) }).collect()
        }
        // Neither `draw` nor `parse` produces these: the checkers do not model expiry, conditions or transactions.
        Update::Put(_) | Update::Expire { .. } | Update::Persist(_) | Update::Clear | Update::Transaction(_) => {
            Vec::new()
        }
    }
}

/// Translates a query and its result into reads for the checkers.
fn seen(query: &Query, answer: &Answer) -> Vec<Recorded> {
    let read =
        |key: String, bytes: &Option<Bytes>| Recorded::Read { key, value: bytes.as_ref().map(value), from: None };
    match (query, answer) {
        (Query::Get(key), Answer::Value(digits)) if is_counter(key) => {
            let total = digits.as_ref().map_or(Some(0), |digits| super::cell::integer(digits));
            total.into_iter().map(|total| Recorded::Total { key: key.to_string(), total }).collect()
        }
        (Query::Get(key), Answer::Value(bytes)) => vec![read(key.to_string(), bytes)],
        (Query::GetMany(keys), Answer::Values(values)) => {
            keys.iter().zip(values).map(|(key, bytes)| read(key.to_string(), bytes)).collect()
        }
        (Query::HashGet { key, field: name }, Answer::Value(bytes)) => vec![read(field(key, name), bytes)],
        (Query::HashAll(key), Answer::Fields(fields)) => {
            fields.iter().map(|(name, bytes)| read(field(key, name), &Some(bytes.clone()))).collect()
        }
        (Query::Members(key), Answer::Members(members)) => {
            vec![Recorded::Members { key: key.to_string(), members: members.iter().map(value).collect() }]
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;
    use crate::{Application, CallId, Changed, HlcTimestamp};

    #[test]
    fn written_values_are_unique_and_visible_to_the_final_reads() {
        let (mut rng, mut values, mut updates) = (Rng::new(7), BTreeSet::new(), 0);
        let mut sets: BTreeMap<(String, Value), [usize; 2]> = BTreeMap::new();
        let (mut state, mut adds) = (KeyValue::default(), 0);
        for nth in 1..=1_000 {
            for session in [SessionId(1), SessionId(2)] {
                let op = KeyValue::draw(&mut rng, session, nth, 0.5, 5..15);
                let Op::Update(update) = &op else { continue };
                updates += 1;
                let hlc = HlcTimestamp { time: nth, call: CallId { session, number: nth } };
                let answer = state.update(hlc, update, &mut Changed::default());
                match &KeyValue::recorded(&op, Some(&answer))[..] {
                    [Recorded::Write { key, value: Some(value) }] => {
                        assert!(key.starts_with("text:") && values.insert(value.clone()));
                    }
                    [Recorded::Insert { key, member } | Recorded::Remove { key, member }] => {
                        assert!(key.starts_with("set:"));
                        let done = sets.entry((key.clone(), member.clone())).or_default();
                        done[usize::from(matches!(update, Update::SetRemove { .. }))] += 1;
                    }
                    [Recorded::Add { key, by: 1 }, Recorded::Total { .. }] => {
                        assert!(key.starts_with("counter:"));
                        adds += 1;
                    }
                    other => panic!("{other:?}"),
                }
            }
        }
        assert!((900..1_100).contains(&updates), "about half are updates: {updates}");
        let (mut total, mut members, mut texts) = (0, 0, 0);
        for query in KeyValue::survey(5..15) {
            let answer = state.query(&query);
            for record in KeyValue::recorded(&Op::Query(query), Some(&answer)) {
                match record {
                    Recorded::Total { total: count, .. } => total += count,
                    Recorded::Members { members: all, .. } => members += all.len(),
                    Recorded::Read { value, .. } => texts += usize::from(values.contains(&value.unwrap())),
                    other => panic!("{other:?}"),
                }
            }
        }
        assert_eq!((total, texts), (adds, 6));
        let both = sets.values().filter(|done| done.iter().all(|&count| count > 0)).count();
        assert!(members > 20 && both > 10, "{members} are left, {both} were added and removed");
    }
}
