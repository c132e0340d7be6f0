//! The hash table's interface to the layer above: requests and indications.

use std::time::Duration;

use rumormill_core::PeerId;
use serde::Serialize;

use super::{Value, VersionVector};
use crate::ring::{Id, Node};
use rumormill_core::Bytes;

/// What the layer above asks of a node. Whichever node is asked sees to the rest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// What is there under a key? [`Indication::Got`] answers.
    Get {
        /// Comes back with the answer.
        call: u64,
        /// The key. A name's is [`Id::of`] it.
        key: Id,
        /// How.
        options: Options,
    },
    /// Write a value. [`Indication::Done`] answers.
    Put {
        /// Comes back with the answer.
        call: u64,
        /// The key.
        key: Id,
        /// The value: any bytes, also none.
        value: Value,
        /// How.
        options: Options,
    },
    /// Delete what is there. [`Indication::Done`] answers.
    Delete {
        /// Comes back with the answer.
        call: u64,
        /// The key.
        key: Id,
        /// How.
        options: Options,
    },
    /// Write a value, or delete it, under a key where nobody else can: [`signed_key`](super::signed_key) of this node's
    /// public key and the name. [`Indication::Done`] answers, with that key.
    Sign {
        /// Comes back with the answer.
        call: u64,
        /// The hash of the name.
        name: Id,
        /// The value; none deletes.
        value: Option<Value>,
        /// How; what was seen does not matter, for the last value replaces those before.
        options: Options,
    },
    /// Keep a block: its key is its hash, [`Id::of`] its bytes. [`Indication::Done`] answers, with that key. What is larger
    /// than [`VALUE_MAX`](super::VALUE_MAX) is kept like this: [`content::Builder`](crate::content::Builder) cuts it into
    /// blocks, to be put a few at a time, and then a [`Value::Content`] is put under the key.
    PutBlock {
        /// Comes back with the answer.
        call: u64,
        /// The block: of 1 to [`BLOCK_MAX`](crate::content::BLOCK_MAX) bytes.
        block: Bytes,
        /// How; what was seen does not matter.
        options: Options,
    },
    /// Give back a block. [`Indication::Block`] answers.
    GetBlock {
        /// Comes back with the answer.
        call: u64,
        /// Its hash.
        hash: Id,
        /// How; one holder that has it is enough.
        options: Options,
    },
    /// Who holds a key? [`Indication::Located`] answers.
    Locate {
        /// Comes back with the answer.
        call: u64,
        /// The key.
        key: Id,
    },
    /// What does this node itself hold? [`Indication::Held`] answers.
    Held {
        /// Comes back with the answer.
        call: u64,
        /// Begins with the first key after this one; none: with the first of all.
        after: Option<Id>,
    },
    /// Report [`Indication::Status`].
    Status,
    /// Look after the successors now, and not only in the next round.
    Stabilize,
    /// Join the ring, after having left it.
    Join,
    /// Hand over what it holds, and leave the ring; [`Indication::Left`] says that it has.
    Leave,
}

/// How a call is made.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// So many holders must answer a read, or have written; none: as configured.
    pub quorum: Option<usize>,
    /// What the writer has seen, from [`Content`] or [`Indication::Done`]: that is what a write replaces, and what others
    /// wrote in the meantime stays beside it. None: it replaces whatever is there.
    pub seen: Option<VersionVector>,
    /// Time to live of the value. `None` never expires.
    #[doc(alias = "ttl")]
    pub keep_for: Option<Duration>,
    /// Timeout of the operation. `None` uses the configured one.
    #[doc(alias = "timeout")]
    pub patience: Option<Duration>,
}

/// What a node reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// The answer to [`Request::Get`].
    Got {
        /// The request's number.
        call: u64,
        /// The key.
        key: Id,
        /// What is there, or why that is not known.
        result: Result<Content, Failure>,
    },
    /// The answer to [`Request::GetBlock`].
    Block {
        /// The request's number.
        call: u64,
        /// Its hash.
        hash: Id,
        /// The block, which has this hash; none when nobody has it. Or why that is not known.
        result: Result<Option<Bytes>, Failure>,
    },
    /// The answer to [`Request::Put`], [`Request::Sign`], [`Request::PutBlock`] and [`Request::Delete`].
    Done {
        /// The request's number.
        call: u64,
        /// The key.
        key: Id,
        /// It is written: and when nothing else stands beside it, this is what the writer has seen now. Or why it is not.
        result: Result<Option<VersionVector>, Failure>,
    },
    /// The answer to [`Request::Locate`].
    Located {
        /// The request's number.
        call: u64,
        /// The key.
        key: Id,
        /// Its owner, and those after it: the first few, each a peer of its own, hold the key. Or why that is not known.
        result: Result<Vec<Node>, Failure>,
    },
    /// The answer to [`Request::Held`].
    Held {
        /// The request's number.
        call: u64,
        /// The next keys, in the order of their numbers, at most [`HELD_MAX`]: none are left when there are fewer.
        held: Vec<Held>,
    },
    /// How it is.
    Status(Box<Status>),
    /// It is a member of the ring.
    Joined,
    /// Who is next to it has changed.
    Moved,
    /// It is no member any more.
    Left {
        /// So many keys could not be handed over: others may have them, or not.
        behind: usize,
    },
    /// A peer sent something that no correct peer sends.
    Misbehaved {
        /// Who sent it.
        peer: PeerId,
        /// What was wrong.
        why: &'static str,
    },
}

/// Keys that a node tells of at a time, at most.
pub const HELD_MAX: usize = 256;

/// What a node itself holds of a key, as owner or as one of those that keep copies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    /// The key.
    pub key: Id,
    /// Its values; none when it was deleted, or there is only a block.
    pub values: Vec<Value>,
    /// The length of the block that has the key as its hash, if it is there.
    pub block: Option<usize>,
}

/// What is there under a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// Nothing, and nobody remembers that there ever was.
    Missing,
    /// Tombstone: the value was deleted or has expired.
    #[doc(alias = "tombstone")]
    Deleted {
        /// For the next write.
        seen: VersionVector,
    },
    /// This. There are several values when they were written by some who did not know of each other's.
    Values {
        /// The values, each different: never none.
        values: Vec<Value>,
        /// For the next write, which then replaces all of them.
        seen: VersionVector,
    },
}

/// Why a call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// No quorum: too few replicas responded in time. A write may nevertheless have been applied.
    #[doc(alias = "no_quorum")]
    #[error("no quorum: {answered} of {needed} replicas responded in time; a write may or may not have taken effect")]
    TooFew {
        /// So many did.
        answered: usize,
        /// So many were needed.
        needed: usize,
    },
    /// Nobody could tell in time who holds the key.
    #[error("the lookup of the key's replicas failed; is the ring partitioned?")]
    NotLocated,
    /// The node is no member of a ring.
    #[error("this node is not a member of a ring: join one first")]
    Away,
    /// Sibling limit reached: the key already has too many unread concurrent values.
    #[doc(alias = "too_many_siblings")]
    #[error("the key has too many concurrent values: read it, then write")]
    Crowded,
    /// The value is larger than may be under one key, or a block has no bytes or too many.
    #[error("the value is too large for one key: split it into blocks")]
    Large,
    /// The key is an author's.
    #[error("only the key's author can write it")]
    Authors,
    /// Too many calls are under way at this node.
    #[error("the node is overloaded: try again later")]
    Full,
    /// No node that would know the key could be reached.
    #[error(
        "the nodes that store this key are unreachable; start them or, if they are permanently lost, bootstrap the \
         ring again"
    )]
    Unavailable,
    /// A replica has reached its [quota](super::Config::quota). Other replicas may have stored the write.
    #[error("a node has reached its storage quota; delete keys and collect garbage, raise the quota, or add nodes")]
    Quota,
}

/// How a node is, for people.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Status {
    /// The node.
    pub node: Node,
    /// Is it a member of a ring?
    pub is_member: bool,
    /// Who is before it, if that is known.
    pub predecessor: Option<Node>,
    /// Those after it, the nearest first.
    pub successors: Vec<Node>,
    /// Keys that it holds, also deleted ones that it remembers.
    pub keys: usize,
    /// Hinted handoff backlog: how many of these keys are stored for other nodes until they take them.
    #[doc(alias = "hinted_handoff")]
    pub strays: usize,
    /// Bytes of all values.
    pub bytes: u64,
    /// Calls that it sees to at the moment.
    pub calls: usize,
}
