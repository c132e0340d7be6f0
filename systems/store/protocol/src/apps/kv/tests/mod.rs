//! Tests of the key-value store against a reference model that executes the same updates in HLC timestamp order.

mod convergence;
mod expiry;
mod model;
mod redis;

use std::collections::BTreeMap;

use self::model::Value;
use super::{KeyValue, Seen};
use crate::apps::Bytes;
use crate::{Application, CallId, HlcTimestamp, SessionId};

fn hlc(time: u64) -> HlcTimestamp {
    HlcTimestamp { time, call: CallId { session: SessionId(u128::from(time % 3)), number: time } }
}

/// Returns the visible state in the model's form.
fn seen(state: &KeyValue) -> BTreeMap<Bytes, Value> {
    seen_at(state, 0)
}

fn seen_at(state: &KeyValue, now: u64) -> BTreeMap<Bytes, Value> {
    let value = |seen| match seen {
        Seen::String(text) => Value::String(text.clone()),
        Seen::Hash(fields) => {
            Value::Hash(fields.into_iter().map(|(name, value)| (name.clone(), value.clone())).collect())
        }
        Seen::Set(members) => Value::Set(members.into_iter().cloned().collect()),
    };
    state.seen(now).map(|(key, seen, _)| (key.clone(), value(seen))).collect()
}

fn parts(state: &KeyValue) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut parts = BTreeMap::new();
    let mut after = None;
    while let Some(key) = state.next_part(after.as_deref()) {
        assert!(after.is_none_or(|after| after < key), "parts come in order");
        parts.insert(key.clone(), state.part(&key).unwrap());
        after = Some(key);
    }
    parts
}
