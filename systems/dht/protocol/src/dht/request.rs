//! The hash table's interface to the layer above: requests and indications.

use std::time::Duration;

use rumormill_core::PeerId;
use serde::Serialize;

use super::{Value, VersionVector};
use crate::ring::{Id, Node};
use rumormill_core::Bytes;

/// A request from the layer above. Any node can coordinate it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Reads a key. The response is [`Indication::Got`].
    Get {
        /// The request's id, echoed in the response.
        call: u64,
        /// The key. Use [`Id::of`] to derive one from a name.
        key: Id,
        /// The options of the call.
        options: Options,
    },
    /// Writes a value. The response is [`Indication::Done`].
    Put {
        /// The request's id, echoed in the response.
        call: u64,
        /// The key.
        key: Id,
        /// The value, which may be empty.
        value: Value,
        /// The options of the call.
        options: Options,
    },
    /// Deletes a key. The response is [`Indication::Done`].
    Delete {
        /// The request's id, echoed in the response.
        call: u64,
        /// The key.
        key: Id,
        /// The options of the call.
        options: Options,
    },
    /// Writes or deletes a value under a key that only this node can write: the [`signed_key`](super::signed_key) of
    /// its public key and the name. The response is [`Indication::Done`], with that key.
    Sign {
        /// The request's id, echoed in the response.
        call: u64,
        /// The hash of the name.
        name: Id,
        /// The value; `None` deletes.
        value: Option<Value>,
        /// The options of the call. The causal context is ignored, because the last value replaces all earlier ones.
        options: Options,
    },
    /// Stores a block under its hash, [`Id::of`] its bytes. The response is [`Indication::Done`], with that key. To
    /// store more than [`VALUE_MAX`](super::VALUE_MAX) bytes, split them with
    /// [`content::Builder`](crate::content::Builder), put the blocks a few at a time, and then put a [`Value::Content`]
    /// under the key.
    PutBlock {
        /// The request's id, echoed in the response.
        call: u64,
        /// The block, of 1 to [`BLOCK_MAX`](crate::content::BLOCK_MAX) bytes.
        block: Bytes,
        /// The options of the call. The causal context is ignored.
        options: Options,
    },
    /// Reads a block. The response is [`Indication::Block`].
    GetBlock {
        /// The request's id, echoed in the response.
        call: u64,
        /// The block's hash.
        hash: Id,
        /// The request options. The quorum is ignored, because a response from any replica with the block suffices.
        options: Options,
    },
    /// Finds a key's replicas. The response is [`Indication::Located`].
    Locate {
        /// The request's id, echoed in the response.
        call: u64,
        /// The key.
        key: Id,
    },
    /// Lists the keys that this node stores. The response is [`Indication::Held`].
    Held {
        /// The request's id, echoed in the response.
        call: u64,
        /// The listing starts after this key, or at the first key for `None`.
        after: Option<Id>,
    },
    /// Requests an [`Indication::Status`].
    Status,
    /// Runs stabilization immediately.
    Stabilize,
    /// Rejoins the ring after a leave.
    Join,
    /// Hands off all keys and leaves the ring. [`Indication::Left`] reports the completion.
    Leave,
}

/// The options of a call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// The read or write quorum. `None` uses the configured one.
    pub quorum: Option<usize>,
    /// Causal context, from [`Content`] or [`Indication::Done`]. A write supersedes the values that the context covers,
    /// and becomes a sibling of concurrent writes. With `None`, the write supersedes all current values.
    pub seen: Option<VersionVector>,
    /// The value's time to live. With `None`, the value never expires.
    pub ttl: Option<Duration>,
    /// Timeout of the operation. `None` uses the configured one.
    pub timeout: Option<Duration>,
}

/// An indication to the layer above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Indication {
    /// The response to [`Request::Get`].
    Got {
        /// The request's id.
        call: u64,
        /// The key.
        key: Id,
        /// The key's content, or why the read failed.
        result: Result<Content, Failure>,
    },
    /// The response to [`Request::GetBlock`].
    Block {
        /// The request's id.
        call: u64,
        /// The block's hash.
        hash: Id,
        /// The verified block, `None` if no replica has it, or why the read failed.
        result: Result<Option<Bytes>, Failure>,
    },
    /// The response to [`Request::Put`], [`Request::Sign`], [`Request::PutBlock`] and [`Request::Delete`].
    Done {
        /// The request's id.
        call: u64,
        /// The key.
        key: Id,
        /// The writer's new causal context if the write has no siblings, or why the write failed.
        result: Result<Option<VersionVector>, Failure>,
    },
    /// The response to [`Request::Locate`].
    Located {
        /// The request's id.
        call: u64,
        /// The key.
        key: Id,
        /// The preference list (the owner, then its successors on distinct peers), or why the lookup failed.
        result: Result<Vec<Node>, Failure>,
    },
    /// The response to [`Request::Held`].
    Held {
        /// The request's id.
        call: u64,
        /// The next keys in ascending order. A batch with fewer than [`HELD_MAX`] keys is the last one.
        held: Vec<Held>,
    },
    /// The node's status.
    Status(Box<Status>),
    /// The node has joined the ring.
    Joined,
    /// The node's neighbors have changed.
    Moved,
    /// The node has left the ring.
    Left {
        /// The number of keys that could not be handed off. Other nodes may or may not have them.
        behind: usize,
    },
    /// A peer violated the protocol.
    Misbehaved {
        /// The sender.
        peer: PeerId,
        /// The violation.
        why: &'static str,
    },
}

/// Maximum number of keys in one page of a node's listing.
pub const HELD_MAX: usize = 256;

/// A key that a node stores, as its owner or as a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    /// The key.
    pub key: Id,
    /// The key's values. Empty if the key is a tombstone or holds only a block.
    pub values: Vec<Value>,
    /// The length of the block whose hash is this key, if it is stored.
    pub block: Option<usize>,
}

/// The result of reading a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    /// The key has no value and no tombstone.
    Missing,
    /// Tombstone: the value was deleted or has expired.
    Tombstone {
        /// Causal context for the next write.
        seen: VersionVector,
    },
    /// The key's value, or several siblings after concurrent writes.
    Values {
        /// The distinct values; never empty.
        values: Vec<Value>,
        /// Causal context for the next write, which then replaces all these values.
        seen: VersionVector,
    },
}

/// Why a call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// No quorum: too few replicas responded in time. A write may nevertheless have been applied.
    #[error("no quorum: {answered} of {needed} replicas responded in time; a write may or may not have taken effect")]
    NoQuorum {
        /// The number of replicas that responded.
        answered: usize,
        /// The quorum.
        needed: usize,
    },
    /// The lookup of the key's replicas timed out.
    #[error("the lookup of the key's replicas failed; is the ring partitioned?")]
    NotLocated,
    /// Not a member: the node has not joined a ring, or has left it.
    #[error("this node is not a member of a ring: join one first")]
    Away,
    /// The sibling limit is reached: the key has too many concurrent values that the writer has not read.
    #[error("the key has too many concurrent values: read it, then write")]
    TooManySiblings,
    /// The value exceeds the size limit, or a block is empty or too large.
    #[error("the value is too large for one key: split it into blocks")]
    Large,
    /// The key is a signed key, which only its author can write.
    #[error("only the key's author can write it")]
    Authors,
    /// Overloaded: the node has too many calls in flight.
    #[error("the node is overloaded: try again later")]
    Full,
    /// No replica with complete data for the key could be reached.
    #[error(
        "the nodes that store this key are unreachable; start them or, if they are permanently lost, bootstrap the \
         ring again"
    )]
    Unavailable,
    /// A replica has reached its [quota](super::Config::quota). Other replicas may have stored the write.
    #[error("a node has reached its storage quota; delete keys and collect garbage, raise the quota, or add nodes")]
    Quota,
}

/// A summary of a node's state, for display.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Status {
    /// The node.
    pub node: Node,
    /// Whether the node is a member of a ring.
    pub is_member: bool,
    /// The node's predecessor, if known.
    pub predecessor: Option<Node>,
    /// The node's successor list, nearest first.
    pub successors: Vec<Node>,
    /// The number of stored keys, including tombstones.
    pub keys: usize,
    /// Hinted handoff backlog: the number of keys waiting to be transferred to their replicas.
    pub handoff_backlog: usize,
    /// The total size of all values in bytes.
    pub bytes: u64,
    /// The number of operations that the node is coordinating.
    pub calls: usize,
}
