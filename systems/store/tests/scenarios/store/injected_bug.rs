//! A key-value store with an injected bug in the removal of set members.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_check::history::Kind;
use rumormill_core::Rng;
use rumormill_store_protocol::apps::KeyValue;
use rumormill_store_protocol::{Application, Changed, HlcTimestamp, Op, OpOf, PartError, SessionId, Workload};
use serde::Serialize;

type Update = <KeyValue as Application>::Update;
type Query = <KeyValue as Application>::Query;
type Answer = <KeyValue as Application>::Answer;

/// Selects the bug: `true` drops a set removal that arrives late, and `false` applies it as if it were the newest
/// update. This is a static because a type parameter would instantiate the whole store again for a single test.
pub static LOSES: AtomicBool = AtomicBool::new(false);

/// A key-value store with the bug that `LOSES` selects.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Buggy {
    store: KeyValue,
    /// The time of the newest update.
    newest: u64,
}

impl Application for Buggy {
    type Update = Update;
    type Query = Query;
    type Answer = Answer;

    fn update(&mut self, hlc: HlcTimestamp, update: &Update, changed: &mut Changed) -> Answer {
        let is_late = hlc.time < self.newest;
        self.newest = self.newest.max(hlc.time);
        match update {
            Update::SetRemove { .. } if is_late && LOSES.load(Ordering::Relaxed) => Answer::Number(0),
            Update::SetRemove { .. } if is_late => {
                self.store.update(HlcTimestamp { time: self.newest, ..hlc }, update, changed)
            }
            _ => self.store.update(hlc, update, changed),
        }
    }

    fn query(&self, query: &Query) -> Answer {
        self.store.query(query)
    }

    fn compact(&mut self, low_watermark: u64, changed: &mut Changed) {
        self.store.compact(low_watermark, changed);
    }

    fn part(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.store.part(key)
    }

    fn next_part(&self, after: Option<&[u8]>) -> Option<Vec<u8>> {
        self.store.next_part(after)
    }

    fn restore(&mut self, key: &[u8], value: &[u8]) -> Result<(), PartError> {
        self.store.restore(key, value)
    }
}

impl Workload for Buggy {
    fn draw(rng: &mut Rng, session: SessionId, nth: u64, updates: f64, keys: Range<u32>) -> OpOf<Self> {
        match KeyValue::draw(rng, session, nth, updates, keys) {
            Op::Update(update) => Op::Update(update),
            Op::Query(query) => Op::Query(query),
        }
    }

    fn survey(keys: Range<u32>) -> Vec<Query> {
        KeyValue::survey(keys)
    }

    fn recorded(op: &OpOf<Self>, answer: Option<&Answer>) -> Vec<Kind> {
        KeyValue::recorded(op, answer)
    }

    fn parse(text: &str) -> Option<OpOf<Self>> {
        KeyValue::parse(text)
    }
}
