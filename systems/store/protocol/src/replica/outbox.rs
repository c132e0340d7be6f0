//! Buffers the replies produced while handling one event, batched per front end.

use std::collections::BTreeMap;

use rumormill_core::{Context, PeerId};

use crate::{
    Application, CallId, Message, Refusal, Replicas, Replies, Reply, RetiredIncarnation, Slot, Store, Timestamp,
};

/// Approximate maximum size of the replies in one message.
const REPLIES_BYTES: usize = 1 << 20;

/// Maximum number of replies in one message.
const MAX_REPLIES: usize = 4096;

/// Maximum size of one reply, chosen so that it still fits into a partly filled message.
const MAX_ANSWER_BYTES: usize = 2 << 20;

/// Maximum encoded size of a vector-clock entry.
const PART_BYTES: usize = 25;

#[derive(Clone, Debug)]
pub(super) struct Outbox<A: Application> {
    pending: BTreeMap<PeerId, PendingReplies<A>>,
    /// Expected number of replies per message, for preallocation.
    expected: usize,
}

/// The pending replies to one front end.
#[derive(Clone, Debug)]
struct PendingReplies<A: Application> {
    labels: Vec<Timestamp>,
    replies: Vec<Reply<A>>,
    bytes: usize,
    /// Index of the reply label that is filled in with the value timestamp just before the message is sent.
    value: Option<u32>,
    /// Maps the index of each request label to the index of its shared reply label.
    shared: Vec<Option<u32>>,
    /// The current membership, to be sent if the front end's copy is outdated.
    replicas: Option<Replicas>,
    /// Retired incarnations that the front end can drop from its labels.
    retired: BTreeMap<Slot, RetiredIncarnation>,
}

/// The label (vector clock) to attach to a reply.
#[derive(Clone, Copy, Debug)]
pub(super) enum Seen<'a> {
    /// The replica's value timestamp at the time of sending. It may have advanced since the reply was computed, which
    /// is harmless: a label may cover more updates than necessary.
    Value,
    Exactly(&'a Timestamp),
    /// A label shared by the replies to all updates in a batch that had the same request label. The timestamps of these
    /// updates differ only in the update number, so every reply can carry the greatest one.
    Shared {
        /// Index of the request label that the updates arrived with.
        from: u32,
        /// The update's own timestamp.
        ts: &'a Timestamp,
    },
    /// No label, because the call was refused.
    Nothing,
}

impl<A: Application> Default for Outbox<A> {
    fn default() -> Self {
        Self { pending: BTreeMap::new(), expected: 0 }
    }
}

impl<A: Application> Default for PendingReplies<A> {
    fn default() -> Self {
        let (labels, replies, shared) = (Vec::new(), Vec::new(), Vec::new());
        Self { labels, replies, bytes: 0, value: None, shared, replicas: None, retired: BTreeMap::new() }
    }
}

impl<A: Application> Outbox<A> {
    /// Prepares for the replies to a message with `count` calls. Forgets the shared labels of the previous message,
    /// because label indices are local to a message.
    pub(super) fn next_calls(&mut self, front: PeerId, count: usize) {
        self.expected = count.min(MAX_REPLIES);
        if let Some(draft) = self.pending.get_mut(&front) {
            draft.shared.clear();
        }
    }

    /// Adds the membership to the next message to a front end.
    pub(super) fn add_membership(&mut self, front: PeerId, replicas: &Replicas) {
        self.pending.entry(front).or_default().replicas.get_or_insert_with(|| replicas.clone());
    }

    /// Adds a retired incarnation to the next message to a front end, which can then drop it from its labels.
    pub(super) fn add_retired(&mut self, front: PeerId, retired: RetiredIncarnation) {
        self.pending.entry(front).or_default().retired.insert(retired.slot, retired);
    }

    /// Adds a reply and returns whether to flush the outbox. An oversized query result becomes a refusal. An oversized
    /// update result is omitted instead, because the update has already taken effect.
    pub(super) fn answer(
        &mut self,
        front: PeerId,
        (id, update): (CallId, bool),
        seen: Seen<'_>,
        result: Result<Option<A::Answer>, Refusal>,
    ) -> bool {
        let draft = self.pending.entry(front).or_default();
        let answer_bytes = |answer: &A::Answer| postcard::serialized_size(answer).unwrap_or(usize::MAX);
        let bytes = result.as_ref().ok().and_then(Option::as_ref).map_or(0, answer_bytes);
        let result = match result {
            Ok(_) if bytes > MAX_ANSWER_BYTES && update => Ok(None),
            Ok(_) if bytes > MAX_ANSWER_BYTES => Err(Refusal::Large),
            result => {
                draft.bytes += bytes;
                result
            }
        };
        let label = draft.label(seen);
        if draft.replies.is_empty() {
            draft.replies.reserve_exact(self.expected);
        }
        draft.replies.push(Reply { id, update, label, result });
        draft.bytes >= REPLIES_BYTES || draft.replies.len() >= MAX_REPLIES
    }

    pub(super) fn send(&mut self, cx: &mut Context<'_, Store<A>>, value: &Timestamp, time: u64) {
        while let Some((front, mut draft)) = self.pending.pop_first() {
            if let Some(index) = draft.value {
                draft.labels[index as usize].clone_from(value);
            }
            let PendingReplies { labels, replies, replicas, retired, .. } = draft;
            let retired = retired.into_values().collect();
            cx.send(front, Message::Replies(Replies { labels, replies, time, replicas, retired }));
        }
    }
}

impl<A: Application> PendingReplies<A> {
    fn label(&mut self, seen: Seen<'_>) -> u32 {
        let next = self.labels.len() as u32;
        match seen {
            // A refusal needs no label, but it must still carry a valid label index.
            Seen::Nothing | Seen::Value => {
                if self.value.is_none() {
                    self.labels.push(Timestamp::new());
                }
                *self.value.get_or_insert(next)
            }
            Seen::Exactly(ts) => self.push(ts),
            Seen::Shared { from, ts } => {
                let from = from as usize;
                if self.shared.len() <= from {
                    self.shared.resize(from + 1, None);
                }
                if let Some(index) = self.shared[from] {
                    self.labels[index as usize].merge(ts);
                    return index;
                }
                self.shared[from] = Some(next);
                self.push(ts)
            }
        }
    }

    fn push(&mut self, ts: &Timestamp) -> u32 {
        self.bytes += ts.len() * PART_BYTES;
        self.labels.push(ts.clone());
        self.labels.len() as u32 - 1
    }
}
