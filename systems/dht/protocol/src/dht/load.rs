//! Synthetic load: reads and writes that nodes issue themselves, so that a run has activity to show and check.
//!
//! Each node is the only writer of its own keys, so it knows their expected values. It reads any node's keys, or its
//! own to verify them.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Context, ParameterError, Parameters};
use serde::{Deserialize, Serialize};

use super::config::{count, span};
use super::coordinator::{Caller, Operation, Outcome};
use super::{Content, Dht, Options, TARGET, Timer, Value, signed_key};
use crate::ring::Id;
use rumormill_core::parameters::flag;

/// The disk key under which a node records its writes.
const KEY: &[u8] = b"load";

/// The configuration of each node's synthetic load.
#[derive(Clone, Debug)]
pub struct Config {
    /// The number of operations that each node issues.
    pub operations: usize,
    /// The number of keys that each node writes.
    pub keys: usize,
    /// The mean interval between operations.
    pub pause: Duration,
    /// Whether each node reads only its own keys, and reports whether the result was correct.
    pub own: bool,
    /// Whether writes are signed. If so, each node reads only its own keys, as it cannot derive other nodes' keys.
    pub signed: bool,
    peers: u32,
    /// Only peers numbered up to this value issue operations.
    writers: usize,
    /// Whether an old value may survive as a sibling of a later write that did not see it. Sloppy quorums allow this
    /// after a partition.
    pub(super) stale_siblings: bool,
}

/// The progress and write history of a node's synthetic load.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Load {
    #[serde(rename = "begun")]
    started: usize,
    #[serde(rename = "over")]
    finished: usize,
    failed: usize,
    #[serde(skip)]
    false_misses: usize,
    mine: BTreeMap<Id, Mine>,
    /// For each key, the causal context of the last acknowledged write.
    #[serde(skip)]
    pub(super) seen: BTreeMap<Id, super::VersionVector>,
}

/// The history of a node's writes to one of its keys. `None` stands for a delete.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mine {
    /// The last acknowledged write.
    pub acknowledged: Option<Option<Value>>,
    /// Unacknowledged writes issued after the last acknowledged write.
    pub tried: Vec<Option<Value>>,
    /// Unacknowledged writes issued before the last acknowledged write. Their values may still appear.
    pub unknown: Vec<Option<Value>>,
}

impl Config {
    /// Reads the parameters `operations`, `keys`, `pause`, `own`, `signed`, `writers` and `stale_siblings`.
    pub(super) fn from_parameters(parameters: &Parameters) -> Result<Self, ParameterError> {
        let signed = flag(parameters, "signed")?;
        Ok(Self {
            own: signed || flag(parameters, "own")?,
            signed,
            stale_siblings: flag(parameters, "stale_siblings")?,
            operations: count(parameters, "operations", 0, 0, 1 << 20)?,
            keys: count(parameters, "keys", 4, 1, 1 << 20)?,
            pause: span(parameters, "operation_interval", Duration::from_millis(200))?,
            peers: parameters.peers()?,
            writers: count(parameters, "writers", usize::MAX, 0, usize::MAX)?,
        })
    }
}

impl Load {
    /// Restores the load generator's state from disk. An operation that was in flight at the crash counts as finished.
    pub(super) fn restored(cx: &Context<'_, Dht>) -> Self {
        let stored = cx.stored(KEY).and_then(|bytes| postcard::from_bytes::<Self>(&bytes).ok());
        stored.map(|load| Self { finished: load.started, ..load }).unwrap_or_default()
    }

    fn store(&self, cx: &mut Context<'_, Dht>) {
        cx.write(KEY.to_vec(), postcard::to_vec(self).ok());
    }

    /// Returns the write history of each of this node's keys.
    #[must_use]
    pub const fn mine(&self) -> &BTreeMap<Id, Mine> {
        &self.mine
    }

    /// Returns whether `content` is a valid result of reading `key`, or `None` if this node never wrote that key.
    fn is_correct(&self, key: Id, content: &Content) -> Option<bool> {
        let Mine { acknowledged, tried, unknown } = self.mine.get(&key)?;
        let found = match content {
            Content::Values { values, .. } if values.len() > 1 => return Some(false),
            Content::Values { values, .. } => values.first(),
            Content::Missing | Content::Tombstone { .. } => None,
        };
        let is = |write: &Option<Value>| write.as_ref() == found;
        Some(acknowledged.as_ref().map_or(found.is_none(), is) || tried.iter().chain(unknown).any(is))
    }

    /// Returns how many reads since startup reported a key as missing despite an acknowledged write.
    #[must_use]
    pub const fn false_misses(&self) -> usize {
        self.false_misses
    }

    /// Records that a read found no value. This is a false miss if the last acknowledged write to `key` stored one.
    pub(super) fn note_miss(&mut self, key: Id) {
        self.false_misses += usize::from(matches!(self.mine.get(&key), Some(Mine { acknowledged: Some(Some(_)), .. })));
    }

    /// Returns the number of failed calls.
    #[must_use]
    pub const fn failed(&self) -> usize {
        self.failed
    }
}

fn key(peerid: u32, number: u64) -> Id {
    Id::of(format!("{peerid}/{number}").as_bytes())
}

impl Dht {
    fn operations(&self, cx: &Context<'_, Self>) -> usize {
        if self.seat.peerid as usize <= cx.config.load.writers { cx.config.load.operations } else { 0 }
    }

    /// Schedules the next call, or the end of the load.
    pub(super) fn start_load(&mut self, cx: &mut Context<'_, Self>) {
        // Report the last operation as finished only once it has had time to replicate.
        let operations = self.operations(cx);
        cx.progress(TARGET, self.load.finished.min(operations.saturating_sub(1)) as u64, operations as u64);
        if self.load.finished >= operations {
            return cx.set_timer(cx.config.sync_every * 4, Timer::Load);
        }
        let pause = cx.config.load.pause;
        let pause = cx.rng.between(pause / 2, pause * 3 / 2);
        cx.set_timer(pause, Timer::Load);
    }

    pub(super) fn next_call(&mut self, cx: &mut Context<'_, Self>) {
        let operations = self.operations(cx);
        if self.load.finished >= operations {
            cx.progress(TARGET, self.load.finished as u64, operations as u64);
            return cx.done();
        }
        if self.attack(cx) == Some(super::Attack::Flood) {
            return self.flood(cx);
        }
        let config = &cx.config.load;
        if !self.is_member() || self.load.started > self.load.finished {
            return;
        }
        self.load.started += 1;
        let caller = Caller::Load(self.load.started as u64);
        let number = cx.rng.below(config.keys as u64);
        let name = key(self.seat.peerid, number);
        let own = if config.signed { signed_key(&cx.public_key(), name) } else { name };
        if cx.rng.chance(0.5) {
            let of = |cx: &mut Context<'_, Self>| cx.rng.below(config.peers.into()) as u32 + 1;
            let key = if config.own { own } else { key(of(cx), number) };
            return self.call(cx, caller, key, Operation::Get, &Options::default());
        }
        let value = format!("{}.{}", self.seat.peerid, self.load.started);
        let value = (!cx.rng.chance(0.1)).then(|| Value::from(value.as_str()));
        self.load.mine.entry(own).or_default().tried.push(value.clone());
        // Record the write durably before any other node sees it.
        self.load.store(cx);
        let operation = match config.signed {
            true => Operation::Sign { name, value, keep_for: None },
            false => Operation::Write(value.map(|value| (value, None)), None),
        };
        self.call(cx, caller, own, operation, &Options::default());
    }

    /// Records the outcome of a call, and schedules the next.
    pub(super) fn handle_load(&mut self, cx: &mut Context<'_, Self>, key: Id, outcome: &Outcome) {
        self.load.finished += 1;
        match outcome {
            Outcome::Done(Ok(seen)) => {
                self.load.seen.insert(key, seen.clone().unwrap_or_default());
                if let Some(mine) = self.load.mine.get_mut(&key) {
                    mine.acknowledged = mine.tried.pop();
                    mine.unknown.append(&mut mine.tried);
                }
                self.load.store(cx);
            }
            Outcome::Got(Ok(content)) if cx.config.load.own => {
                if let Some(is_correct) = self.load.is_correct(key, content) {
                    cx.measure("correct", u64::from(is_correct));
                }
            }
            Outcome::Got(Ok(Content::Values { values, .. })) => cx.measure("values", values.len() as u64),
            Outcome::Got(Err(_)) | Outcome::Done(Err(_)) => self.load.failed += 1,
            _ => {}
        }
        self.start_load(cx);
    }
}
