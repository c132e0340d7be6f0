//! The replicated application: any state machine with updates and queries.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::ops::Range;

use rumormill_check::history::Kind;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{HlcTimestamp, Order, SessionId};

/// What travels as an operation or an answer.
pub trait Operation: Serialize + DeserializeOwned + Clone + Debug + PartialEq + Send + Sync + 'static {}

impl<T: Serialize + DeserializeOwned + Clone + Debug + PartialEq + Send + Sync + 'static> Operation for T {}

/// A state machine that replicas execute.
///
/// Every replica executes the same updates, each once, an update after those that it may depend on. But two
/// concurrent updates may come in another order elsewhere, so the state must depend on the set of updates
/// alone: as though they had been executed in the order of their stamps, which agrees with the causal order.
/// Then replicas converge (Shapiro et al., "Conflict-Free Replicated Data Types", SSS 2011).
///
/// The state is a set of parts, each with a key, so that a change writes only the parts that it touched.
pub trait Application: Clone + Default + Debug + Serialize + Send + Sync + 'static {
    /// Examples of typed operations, and what each does, for the lab's request box.
    const REQUESTS: &'static [(&'static str, &'static str)] = &[];

    /// What changes the state.
    type Update: Operation;
    /// What looks at it.
    type Query: Operation;
    /// What either returns.
    type Answer: Operation;

    /// Executes an update and returns its answer: what its caller would see of it here and now. Notes the keys
    /// of the parts that it changed.
    fn update(&mut self, stamp: HlcTimestamp, update: &Self::Update, changed: &mut Changed) -> Self::Answer;

    /// Answers a query.
    fn query(&self, query: &Self::Query) -> Self::Answer;

    /// Answers a query at the time `now`, in the nanoseconds of timestamps. Replicas call this one. It differs from
    /// [`Application::query`] only if parts of the state expire.
    fn query_at(&self, now: u64, query: &Self::Query) -> Self::Answer {
        let _ = now;
        self.query(query)
    }

    /// The weakest order in which this update converges. A front end raises a call's order to it.
    fn least_order(update: &Self::Update) -> Order {
        let _ = update;
        Order::Causal
    }

    /// Compaction: no update with a time before the low watermark `floor` will be executed from now on, so state that
    /// is kept only to order such updates (tombstones, individual increments) can be dropped. Records the parts that it
    /// changes. It does a bounded amount of work, so it may have to be called again.
    #[doc(alias = "compact")]
    fn settle(&mut self, floor: u64, changed: &mut Changed);

    /// The part with this key, encoded; `None` when there is none (any more).
    fn part(&self, key: &[u8]) -> Option<Vec<u8>>;

    /// The least key of a part after `after`, or the least of all.
    fn next_part(&self, after: Option<&[u8]>) -> Option<Vec<u8>>;

    /// Takes a part from a disk or a snapshot, in place of what was there.
    ///
    /// # Errors
    /// When `value` is no encoded part.
    fn restore(&mut self, key: &[u8], value: &[u8]) -> Result<(), PartError>;

    /// The name of an update in traces and legends, for example `rate`.
    fn name_of_update(update: &Self::Update) -> &'static str {
        let _ = update;
        "update"
    }

    /// The name of a query in traces and legends.
    fn name_of_query(query: &Self::Query) -> &'static str {
        let _ = query;
        "query"
    }

    /// A hash of the whole state: equal states have equal ones.
    fn digest(&self) -> u64 {
        let (mut digest, mut after) = (0, None);
        while let Some(key) = self.next_part(after.as_deref()) {
            let value = self.part(&key).unwrap_or_default();
            digest = rumormill_core::rng::mix(digest ^ fingerprint(&key)) ^ fingerprint(&value);
            after = Some(key);
        }
        digest
    }

    /// A hash of the state at the time `now`, which must not be below the low watermark. It differs from
    /// [`Application::digest`] only if parts of the state expire.
    fn digest_at(&self, now: u64) -> u64 {
        let _ = now;
        self.digest()
    }
}

/// A 64-bit hash of bytes; not for security.
pub(super) fn fingerprint(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let last = rest.iter().rev().map(|&byte| u64::from(byte)).reduce(|word, byte| word << 8 | byte);
    let words = words.iter().map(|&word| u64::from_le_bytes(word)).chain(last);
    words.fold(bytes.len() as u64, |hash, word| rumormill_core::rng::mix(hash ^ word))
}

/// Bytes that are no part of this application's state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid state part: {why}")]
pub struct PartError {
    /// What is wrong with them.
    pub why: String,
}

/// The keys of parts that changed, as far as somebody wants to know.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Changed {
    keys: BTreeSet<Vec<u8>>,
    /// What the names begin with: see [`Changed::under`].
    prefix: Vec<u8>,
    noted: Noted,
}

/// Which changes are noted.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
enum Noted {
    #[default]
    All,
    /// Those of parts up to this one.
    Upto(Vec<u8>),
    Nothing,
}

impl Changed {
    /// Notes that the part with this key changed.
    pub fn part(&mut self, key: &[u8]) {
        self.part_with(|| key);
    }

    /// The same of a key that is only made when somebody wants to know.
    pub fn part_with<K: AsRef<[u8]>>(&mut self, key: impl FnOnce() -> K) {
        if self.noted == Noted::Nothing {
            return;
        }
        let key = [&self.prefix, key().as_ref()].concat();
        if !matches!(&self.noted, Noted::Upto(last) if key > *last) {
            self.keys.insert(key);
        }
    }

    /// Notes what `work` changes under names that begin with one byte more: so an application made of others
    /// tells their parts apart.
    pub fn under<T>(&mut self, first: u8, work: impl FnOnce(&mut Self) -> T) -> T {
        self.prefix.push(first);
        let result = work(self);
        self.prefix.pop();
        result
    }

    /// How many parts have changed.
    #[must_use]
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Has none changed?
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// All of them; none has changed any more.
    pub fn take(&mut self) -> BTreeSet<Vec<u8>> {
        std::mem::take(&mut self.keys)
    }

    /// The first of them, which has not changed any more.
    pub(super) fn pop(&mut self) -> Option<Vec<u8>> {
        self.keys.pop_first()
    }

    /// From now on all changes are noted.
    pub(super) fn note_all(&mut self) {
        self.noted = Noted::All;
    }

    /// From now on changes of parts up to `last` are noted.
    pub(super) fn note_upto(&mut self, last: Vec<u8>) {
        self.noted = Noted::Upto(last);
    }

    /// From now on no change is noted, and those that were are forgotten.
    pub(super) fn note_nothing(&mut self) {
        self.noted = Noted::Nothing;
        self.keys.clear();
    }
}

/// An application that can generate a synthetic workload and translate its operations for the history checkers.
pub trait Workload: Application {
    /// A made-up operation of a client: an update in a fraction `updates` of all cases. `nth` counts the
    /// client's operations from 1; written values must be unique, so that a reader's source is known: `session`
    /// and `nth` together are. It uses only keys that have these numbers.
    fn draw(
        rng: &mut rumormill_core::Rng,
        session: SessionId,
        nth: u64,
        updates: f64,
        keys: Range<u32>,
    ) -> Op<Self::Update, Self::Query>;

    /// Queries that together see everything that [`Workload::draw`] may have written to these keys.
    fn survey(keys: Range<u32>) -> Vec<Self::Query>;

    /// What was done, as checkers of histories understand it. Of an update, the answer may be missing. Several
    /// kinds are recorded as operations that follow each other (the fields of a hash, the members of a set); of
    /// an immediate operation only the first, for it has one moment.
    fn recorded(op: &Op<Self::Update, Self::Query>, answer: Option<&Self::Answer>) -> Vec<Kind>;

    /// The operation that a person typed at a front end, for example `set x 5`; `None` when it is none.
    fn parse(text: &str) -> Option<Op<Self::Update, Self::Query>>;
}

/// An operation of an application.
pub type OpOf<A> = Op<<A as Application>::Update, <A as Application>::Query>;

/// An operation: what a caller asks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, serde::Deserialize)]
pub enum Op<U, Q> {
    /// Changes the state.
    Update(U),
    /// Looks at it.
    Query(Q),
}
