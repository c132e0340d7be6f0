//! The replicated application: any state machine with updates and queries.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::ops::Range;

use rumormill_check::history::Kind;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{HlcTimestamp, Order, SessionId};

/// The trait bounds for operations and their results, which are sent in messages.
pub trait Operation: Serialize + DeserializeOwned + Clone + Debug + PartialEq + Send + Sync + 'static {}

impl<T: Serialize + DeserializeOwned + Clone + Debug + PartialEq + Send + Sync + 'static> Operation for T {}

/// A state machine that replicas execute.
///
/// Every replica executes each update exactly once, after its dependencies. Concurrent updates may be executed in
/// different orders at different replicas, so the state must depend only on the set of updates, as if they had been
/// executed in HLC timestamp order, which extends the causal order. Replicas then converge (Shapiro et al.,
/// "Conflict-Free Replicated Data Types", SSS 2011).
///
/// The state is divided into parts, each with a key, so that only the parts that changed have to be written.
pub trait Application: Clone + Default + Debug + Serialize + Send + Sync + 'static {
    /// Example commands and their descriptions, which the lab's UI suggests when a user types a request.
    const REQUESTS: &'static [(&'static str, &'static str)] = &[];

    /// An operation that changes the state.
    type Update: Operation;
    /// An operation that reads the state.
    type Query: Operation;
    /// The result of an update or a query.
    type Answer: Operation;

    /// Executes an update and returns its result in this replica's current state. Records the keys of the changed
    /// parts in `changed`.
    fn update(&mut self, hlc: HlcTimestamp, update: &Self::Update, changed: &mut Changed) -> Self::Answer;

    /// Evaluates a query.
    fn query(&self, query: &Self::Query) -> Self::Answer;

    /// Evaluates a query at the HLC time `now`, in nanoseconds. Replicas call this method, which differs from
    /// [`Application::query`] only if parts of the state expire.
    fn query_at(&self, now: u64, query: &Self::Query) -> Self::Answer {
        let _ = now;
        self.query(query)
    }

    /// Returns the weakest ordering under which replicas converge for this update. A front end upgrades any call that
    /// requests a weaker ordering.
    fn least_order(update: &Self::Update) -> Order {
        let _ = update;
        Order::Causal
    }

    /// Compaction: no update with a time before `low_watermark` will be executed from now on, so state that
    /// is kept only to order such updates (tombstones, individual increments) can be dropped. Records the parts that it
    /// changes. It does a bounded amount of work, so it may have to be called again.
    fn compact(&mut self, low_watermark: u64, changed: &mut Changed);

    /// Returns the encoded part of the state that has this key, or `None` if there is none.
    fn part(&self, key: &[u8]) -> Option<Vec<u8>>;

    /// Returns the smallest part key greater than `after`, or the first key if `after` is `None`.
    fn next_part(&self, after: Option<&[u8]>) -> Option<Vec<u8>>;

    /// Restores a part from disk or from a snapshot, replacing any existing one.
    ///
    /// # Errors
    /// If `value` is not an encoded part.
    fn restore(&mut self, key: &[u8], value: &[u8]) -> Result<(), PartError>;

    /// Returns the name of an update in traces and legends, for example `rate`.
    fn name_of_update(update: &Self::Update) -> &'static str {
        let _ = update;
        "update"
    }

    /// Returns the name of a query in traces and legends.
    fn name_of_query(query: &Self::Query) -> &'static str {
        let _ = query;
        "query"
    }

    /// Returns a hash of the whole state. Equal states have equal digests.
    fn digest(&self) -> u64 {
        let (mut digest, mut after) = (0, None);
        while let Some(key) = self.next_part(after.as_deref()) {
            let value = self.part(&key).unwrap_or_default();
            digest = rumormill_core::rng::mix(digest ^ fingerprint(&key)) ^ fingerprint(&value);
            after = Some(key);
        }
        digest
    }

    /// Returns a hash of the state at time `now`, which must not be below the low watermark. It differs from
    /// [`Application::digest`] only if parts of the state expire.
    fn digest_at(&self, now: u64) -> u64 {
        let _ = now;
        self.digest()
    }
}

/// Returns a non-cryptographic 64-bit hash.
pub(super) fn fingerprint(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let last = rest.iter().rev().map(|&byte| u64::from(byte)).reduce(|word, byte| word << 8 | byte);
    let words = words.iter().map(|&word| u64::from_le_bytes(word)).chain(last);
    words.fold(bytes.len() as u64, |hash, word| rumormill_core::rng::mix(hash ^ word))
}

/// The error for bytes that are not a valid part of the application's state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid state part: {why}")]
pub struct PartError {
    /// The reason.
    pub why: String,
}

/// The dirty set: the keys of the parts of the application state that have changed.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Changed {
    keys: BTreeSet<Vec<u8>>,
    /// The prefix that [`Changed::under`] adds to each recorded key.
    prefix: Vec<u8>,
    #[serde(rename = "noted")]
    tracked: Tracked,
}

/// The range of keys whose changes are tracked.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
enum Tracked {
    #[default]
    All,
    /// Keys up to and including this one.
    Upto(Vec<u8>),
    Nothing,
}

impl Changed {
    /// Records that the part with this key changed.
    pub fn part(&mut self, key: &[u8]) {
        self.part_with(|| key);
    }

    /// Like `part`, but computes the key only if changes are being tracked.
    pub fn part_with<K: AsRef<[u8]>>(&mut self, key: impl FnOnce() -> K) {
        if self.tracked == Tracked::Nothing {
            return;
        }
        let key = [&self.prefix, key().as_ref()].concat();
        if !matches!(&self.tracked, Tracked::Upto(last) if key > *last) {
            self.keys.insert(key);
        }
    }

    /// Runs `work`, prefixing the keys that it records with the byte `first`. A composite application uses this to
    /// keep the parts of its components apart.
    pub fn under<T>(&mut self, first: u8, work: impl FnOnce(&mut Self) -> T) -> T {
        self.prefix.push(first);
        let result = work(self);
        self.prefix.pop();
        result
    }

    /// Returns the number of changed parts.
    #[must_use]
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Returns whether no part has changed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Removes and returns all recorded keys.
    pub fn take(&mut self) -> BTreeSet<Vec<u8>> {
        std::mem::take(&mut self.keys)
    }

    /// Removes and returns the smallest recorded key.
    pub(super) fn pop(&mut self) -> Option<Vec<u8>> {
        self.keys.pop_first()
    }

    pub(super) fn track_all(&mut self) {
        self.tracked = Tracked::All;
    }

    /// Restricts tracking to keys up to and including `last`.
    pub(super) fn track_upto(&mut self, last: Vec<u8>) {
        self.tracked = Tracked::Upto(last);
    }

    /// Stops tracking changes and discards the recorded keys.
    pub(super) fn track_nothing(&mut self) {
        self.tracked = Tracked::Nothing;
        self.keys.clear();
    }
}

/// An application that can generate a synthetic workload and translate its operations for the history checkers.
pub trait Workload: Application {
    /// Generates a client's next operation, which is an update with probability `updates` and uses only the keys
    /// numbered `keys`. `nth` counts the client's operations from 1. Written values must be unique, so that checkers
    /// can match each read to its write; the pair of `session` and `nth` is unique.
    fn draw(
        rng: &mut rumormill_core::Rng,
        session: SessionId,
        nth: u64,
        updates: f64,
        keys: Range<u32>,
    ) -> Op<Self::Update, Self::Query>;

    /// Returns queries that together read everything that [`Workload::draw`] may have written to these keys.
    fn survey(keys: Range<u32>) -> Vec<Self::Query>;

    /// Translates an operation for the history checkers. An update's result may be missing. Several results (the fields
    /// of a hash, the members of a set) are recorded as consecutive operations. For an immediate operation only the
    /// first is recorded, because it has a single linearization point.
    fn recorded(op: &Op<Self::Update, Self::Query>, answer: Option<&Self::Answer>) -> Vec<Kind>;

    /// Parses an operation typed at a front end, such as `set x 5`. Returns `None` if the text is not one.
    fn parse(text: &str) -> Option<Op<Self::Update, Self::Query>>;
}

/// An operation of an application.
pub type OpOf<A> = Op<<A as Application>::Update, <A as Application>::Query>;

/// An update or a query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, serde::Deserialize)]
pub enum Op<U, Q> {
    /// Changes the state.
    Update(U),
    /// Reads the state.
    Query(Q),
}
