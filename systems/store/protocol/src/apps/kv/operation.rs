//! The key-value store's updates, queries and results.

use std::ops::Deref;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::{Deadline, ExpireIf, Put, nesting_limit};
use crate::Op;
use crate::apps::Bytes;

/// An update of the key-value store. The corresponding Redis commands are in parentheses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Update {
    /// Atomically sets keys to strings, replacing values of any kind (SET, MSET). Answer: [`Answer::Ok`].
    Set(Pairs),
    /// Deletes keys (DEL). Answer: [`Answer::Number`], the number of keys that existed.
    Delete(Vec<Bytes>),
    /// Increments an integer string; a missing key counts as 0 (INCR, INCRBY, DECR, DECRBY).
    /// Answer: [`Answer::Number`], the sum.
    Add {
        /// The key.
        key: Bytes,
        /// The increment.
        by: i64,
    },
    /// Sets fields of a hash (HSET). Answer: [`Answer::Number`], the number of new fields.
    HashSet {
        /// The key.
        key: Bytes,
        /// Fields and their values. If a field occurs twice, the last value wins.
        fields: Vec<(Bytes, Bytes)>,
    },
    /// Deletes fields of a hash (HDEL). Answer: [`Answer::Number`], the number of fields that existed.
    HashDelete {
        /// The key.
        key: Bytes,
        /// The fields.
        fields: Vec<Bytes>,
    },
    /// Increments an integer field; a missing field counts as 0 (HINCRBY).
    /// Answer: [`Answer::Number`], the sum.
    HashAdd {
        /// The key.
        key: Bytes,
        /// The field.
        field: Bytes,
        /// The increment.
        by: i64,
    },
    /// Adds members to a set (SADD). Answer: [`Answer::Number`], the number of new members.
    SetAdd {
        /// The key.
        key: Bytes,
        /// The members.
        members: Vec<Bytes>,
    },
    /// Removes members from a set (SREM). Answer: [`Answer::Number`], the number of members removed.
    SetRemove {
        /// The key.
        key: Bytes,
        /// The members.
        members: Vec<Bytes>,
    },
    /// Sets a key to a string, with options (SET, SETEX, SETNX). Answer: [`Answer::Ok`], or an empty [`Answer::Value`]
    /// if the condition does not hold. With [`Put::get`], the previous value.
    Put(Box<Put>),
    /// Sets a key's deadline (EXPIRE and its variants). Answer: [`Answer::Number`], 1 if it was set and otherwise 0.
    Expire {
        /// The key.
        key: Bytes,
        /// When the key expires. A time in the past deletes the key.
        deadline: Deadline,
        /// The conditions under which the deadline is set.
        only: ExpireIf,
    },
    /// Removes a key's deadline (PERSIST). Answer: [`Answer::Number`], 1 if it had one and otherwise 0.
    Persist(Bytes),
    /// Deletes all keys (FLUSHDB). Answer: [`Answer::Ok`].
    Clear,
    /// Executes operations as one update (MULTI, EXEC). A failed operation does not roll back the others. Nested
    /// transactions and batches are not allowed. Answer: [`Answer::Each`].
    Transaction(#[serde(deserialize_with = "nesting_limit::steps")] Vec<Op<Self, Query>>),
}

/// Keys or fields with their values. A single pair needs no allocation.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Pairs(SmallVec<(Bytes, Bytes), 1>);

/// Adds a fast path for a single pair, which is the common case and is slow with the derived implementation.
impl Clone for Pairs {
    fn clone(&self) -> Self {
        match &self.0[..] {
            [pair] => [pair.clone()].into(),
            pairs => Self(pairs.iter().cloned().collect()),
        }
    }
}

impl Deref for Pairs {
    type Target = [(Bytes, Bytes)];

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl From<[(Bytes, Bytes); 1]> for Pairs {
    fn from(pair: [(Bytes, Bytes); 1]) -> Self {
        Self(SmallVec::from(pair))
    }
}

impl From<Vec<(Bytes, Bytes)>> for Pairs {
    fn from(pairs: Vec<(Bytes, Bytes)>) -> Self {
        Self(pairs.into())
    }
}

/// A query of the key-value store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Query {
    /// A string (GET). Answer: [`Answer::Value`].
    Get(Bytes),
    /// Several strings; a key of another kind counts as missing (MGET). Answer: [`Answer::Values`].
    GetMany(Vec<Bytes>),
    /// The number of these keys that exist, counting repeated ones each time (EXISTS). Answer: [`Answer::Number`].
    Exists(Vec<Bytes>),
    /// The kind of a key's value (TYPE). Answer: [`Answer::Kind`].
    Kind(Bytes),
    /// A field of a hash (HGET). Answer: [`Answer::Value`].
    HashGet {
        /// The key.
        key: Bytes,
        /// The field.
        field: Bytes,
    },
    /// All fields of a hash in order of their names (HGETALL). Answer: [`Answer::Fields`].
    HashAll(Bytes),
    /// The number of fields in a hash (HLEN). Answer: [`Answer::Number`].
    HashLen(Bytes),
    /// All members of a set in order (SMEMBERS). Answer: [`Answer::Members`].
    Members(Bytes),
    /// Whether a set has a member (SISMEMBER). Answer: [`Answer::Number`], 1 or 0.
    IsMember {
        /// The key.
        key: Bytes,
        /// The member to look for.
        member: Bytes,
    },
    /// The number of members in a set (SCARD). Answer: [`Answer::Number`].
    MemberCount(Bytes),
    /// A page of keys, starting at a cursor (SCAN). Answer: [`Answer::Page`].
    ///
    /// Keys are ordered by their hash, so a cursor is a number. A client that follows the cursors from 0 until it gets
    /// 0 again sees each key that existed throughout exactly once, regardless of concurrent writes and of which replica
    /// serves each page.
    Scan {
        /// 0, or the [`Answer::Page::cursor`] of the previous page.
        cursor: u64,
        /// Only keys that match this pattern, with `*`, `?`, `[a-z]`, `[^a]` and `\` as in Redis (MATCH).
        pattern: Option<Bytes>,
        /// Approximate number of keys to visit, at most [`MAX_SCAN`](super::MAX_SCAN) (COUNT; Redis's default is 10).
        count: u32,
        /// Only keys of this kind (TYPE).
        kind: Option<Kind>,
    },
    /// The number of keys (DBSIZE). Answer: [`Answer::Number`].
    Size,
    /// Several fields of a hash (HMGET). Answer: [`Answer::Values`].
    HashGetMany {
        /// The key.
        key: Bytes,
        /// The fields.
        fields: Vec<Bytes>,
    },
    /// Whether a hash has a field (HEXISTS). Answer: [`Answer::Number`], 1 or 0.
    HashExists {
        /// The key.
        key: Bytes,
        /// The field.
        field: Bytes,
    },
    /// The names of a hash's fields, in order (HKEYS). Answer: [`Answer::Values`].
    HashNames(Bytes),
    /// The values of a hash's fields, in the order of their names (HVALS). Answer: [`Answer::Values`].
    HashValues(Bytes),
    /// A page of a set's members, or of a hash's fields and values (SSCAN, HSCAN). Cursors work as in [`Query::Scan`].
    /// Answer: [`Answer::Page`].
    ScanCollection {
        /// The key.
        key: Bytes,
        /// [`Kind::Set`] or [`Kind::Hash`].
        kind: Kind,
        /// 0, or the cursor of the previous page.
        cursor: u64,
        /// Only names that match this pattern.
        pattern: Option<Bytes>,
        /// Number of items to visit. A large collection uses larger pages.
        count: u32,
    },
    /// All keys that match a pattern (KEYS). Answer: [`Answer::Values`].
    Keys(Bytes),
    /// The milliseconds until a key expires (PTTL). Answer: [`Answer::Number`], which is -1 if the key has no deadline
    /// and -2 if it does not exist.
    TimeToLive(Bytes),
    /// Evaluates several queries against the same state. Batches cannot be nested. Answer: [`Answer::Each`].
    Batch(#[serde(deserialize_with = "nesting_limit::queries")] Vec<Self>),
}

/// The result of a key-value update or query.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Answer {
    /// The update succeeded.
    Ok,
    /// A number.
    Number(i64),
    /// A string or a field, or `None` if it does not exist.
    Value(Option<Bytes>),
    /// Several strings, in the order of the request.
    Values(Vec<Option<Bytes>>),
    /// The fields of a hash, and their values.
    Fields(Vec<(Bytes, Bytes)>),
    /// The members of a set.
    Members(Vec<Bytes>),
    /// The kind of a value.
    Kind(Kind),
    /// One page of a scan.
    Page {
        /// The cursor of the next page, or 0 after the last one.
        cursor: u64,
        /// The keys.
        keys: Vec<Bytes>,
    },
    /// The operation failed and had no effect.
    Error(Error),
    /// The results of the operations in a transaction or batch.
    Each(#[serde(deserialize_with = "nesting_limit::answers")] Vec<Self>),
}

/// The kind of a key's value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// There is no such key.
    #[default]
    None,
    /// A string, which may hold a number.
    String,
    /// A hash: fields with values.
    Hash,
    /// A set of members.
    Set,
}

impl Kind {
    /// Returns the name that Redis uses: `none`, `string`, `hash` or `set`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::String => "string",
            Self::Hash => "hash",
            Self::Set => "set",
        }
    }
}

/// The reason why an operation failed. It is displayed with Redis's error code and wording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The key holds another kind of value.
    #[error("WRONGTYPE Operation against a key holding the wrong kind of value")]
    WrongType,
    /// The string is not a 64-bit integer.
    #[error("ERR value is not an integer or out of range")]
    NotAnInteger,
    /// The field is not a 64-bit integer.
    #[error("ERR hash value is not an integer")]
    FieldNotAnInteger,
    /// The sum would overflow a 64-bit integer.
    #[error("ERR increment or decrement would overflow")]
    Overflow,
    /// The result was omitted because its transaction or batch exceeded the size limit. Any writes were applied.
    #[error("ERR the replies of a transaction exceed 1 MiB; its writes were applied, so read the rest separately")]
    TooLarge,
}
