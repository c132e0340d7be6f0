//! Push-pull anti-entropy: two peers exchange digests, and each sends the messages that the other lacks.

use std::sync::Arc;

use rumormill_core::{Context, PeerId, Rng};
use serde::{Deserialize, Serialize};

use super::id_set::Author;
use super::{Flood, Held, Indication, ItemId, Message};

/// The maximum number of authors in one anti-entropy summary, which limits the summary to about 60 kB.
const BUCKETS_MAX: usize = 4_096;
/// Maximum number of out-of-order sequence numbers in one anti-entropy summary, across all authors.
const AHEAD_MAX: usize = 16_384;
/// Maximum number of messages in one batch.
const BATCH_MAX: usize = 500;
/// The approximate maximum size of a batch in bytes. It is below the size limit of a [`Message`].
const BATCH_BYTES_MAX: usize = 128 * 1024;
/// Maximum number of batches in response to one summary. The rest waits for the next exchange.
const BATCHES_MAX: usize = 8;

/// An anti-entropy digest: the messages that a peer has from the authors `low` to `high`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// The first author covered.
    pub low: PeerId,
    /// The last author covered. If an author in the range has no bucket, the peer has none of its messages.
    pub high: PeerId,
    /// Digest buckets, one per author, in ascending order of author.
    pub buckets: Vec<DigestBucket>,
    /// Whether the receiver should respond with its own summary if it lacks a message.
    pub answer: bool,
}

/// One author's entry in an anti-entropy digest: the sequence numbers that the peer has received.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DigestBucket {
    /// The author.
    pub author: PeerId,
    /// The peer has all sequence numbers from 1 to this one.
    pub prefix: u32,
    /// The sequence numbers above `prefix` that the peer has received, in ascending order.
    pub ahead: Vec<u32>,
}

impl Summary {
    /// Summarizes `held`. If it has too many authors, the summary covers a random range of them.
    pub fn of(held: &Held, rng: &mut Rng, answer: bool) -> Self {
        let authors = held.authors();
        if authors.len() <= BUCKETS_MAX {
            return Self::of_range(held, PeerId(0), PeerId(u64::MAX), answer);
        }
        let start = rng.below((authors.len() - BUCKETS_MAX) as u64 + 1) as usize;
        // Extend the range to the adjacent known authors, so that the unknown authors in between are covered too.
        let low = if start == 0 { PeerId(0) } else { PeerId(authors[start - 1].author.0 + 1) };
        let last = authors[start..].get(BUCKETS_MAX);
        let high = last.map_or(PeerId(u64::MAX), |next| PeerId(next.author.0 - 1));
        Self::of_range(held, low, high, answer)
    }

    fn of_range(held: &Held, low: PeerId, high: PeerId, answer: bool) -> Self {
        let mut room = AHEAD_MAX;
        let buckets = within(held, low, high).iter().take(BUCKETS_MAX).map(|author| {
            let ahead: Vec<u32> = author.ahead.iter().flat_map(|ahead| ahead.iter().copied()).take(room).collect();
            room -= ahead.len();
            DigestBucket { author: author.author, prefix: author.prefix, ahead }
        });
        Self { low, high, buckets: buckets.collect(), answer }
    }

    /// Returns whether the buckets are sorted and within the range, as those of a correct peer are.
    fn is_well_formed(&self) -> bool {
        let ordered = self.buckets.windows(2).all(|pair| pair[0].author < pair[1].author);
        let in_range = self.buckets.iter().all(|bucket| (self.low..=self.high).contains(&bucket.author));
        let ahead = self.buckets.iter().all(|bucket| {
            bucket.ahead.first().is_none_or(|&first| first > bucket.prefix)
                && bucket.ahead.windows(2).all(|pair| pair[0] < pair[1])
        });
        ordered && in_range && ahead && self.low <= self.high
    }

    fn bucket(&self, author: PeerId) -> Option<&DigestBucket> {
        let index = self.buckets.binary_search_by_key(&author, |bucket| bucket.author).ok()?;
        self.buckets.get(index)
    }
}

impl DigestBucket {
    fn contains(&self, number: u32) -> bool {
        number <= self.prefix || self.ahead.binary_search(&number).is_ok()
    }
}

impl Flood {
    /// Sends the messages that the sender of `theirs` lacks, and requests those that this peer lacks.
    pub(super) fn compare(&mut self, cx: &mut Context<'_, Self>, from: PeerId, theirs: &Summary) {
        if !theirs.is_well_formed() {
            cx.indicate(Indication::Misbehaved { peer: from, why: "an unsorted digest" });
            return;
        }
        let missing = self.missing(theirs);
        for batch in self.batches(cx.config.signed, missing).into_iter().take(BATCHES_MAX) {
            cx.send(from, batch);
        }
        if theirs.answer && self.lacks(theirs) {
            let mine = Summary::of_range(&self.held, theirs.low, theirs.high, false);
            cx.send(from, Message::Compare(Arc::new(mine)));
        }
    }

    /// Returns the messages that this peer has and `theirs` lacks.
    fn missing(&self, theirs: &Summary) -> impl Iterator<Item = ItemId> {
        within(&self.held, theirs.low, theirs.high)
            .iter()
            .flat_map(|held| {
                let bucket = theirs.bucket(held.author);
                let numbers =
                    held.numbers().filter(move |&number| !bucket.is_some_and(|bucket| bucket.contains(number)));
                numbers.map(|number| ItemId { author: held.author, number })
            })
            .take(BATCH_MAX * BATCHES_MAX)
    }

    /// Returns whether `theirs` includes a message that this peer lacks.
    fn lacks(&self, theirs: &Summary) -> bool {
        theirs.buckets.iter().any(|bucket| {
            let held = |number| self.held.contains(ItemId { author: bucket.author, number });
            self.held.prefix(bucket.author) < bucket.prefix || bucket.ahead.iter().any(|&number| !held(number))
        })
    }

    /// Packs messages into batches within the size limit.
    pub(super) fn batches(&self, signed: bool, ids: impl IntoIterator<Item = ItemId>) -> Vec<Message> {
        let ids: Vec<ItemId> = ids.into_iter().collect();
        if !signed {
            return ids.chunks(BATCH_MAX).map(|chunk| Message::Bare(Arc::new(chunk.to_vec()))).collect();
        }
        let mut batches: Vec<Vec<Arc<super::Item>>> = Vec::new();
        let mut bytes = usize::MAX;
        for item in ids.iter().filter_map(|id| self.item(id)) {
            let size = item.body.len() + 96;
            bytes = bytes.saturating_add(size);
            match batches.last_mut() {
                Some(batch) if bytes <= BATCH_BYTES_MAX && batch.len() < BATCH_MAX => batch.push(Arc::clone(item)),
                _ => {
                    batches.push(vec![Arc::clone(item)]);
                    bytes = size;
                }
            }
        }
        batches.into_iter().map(|batch| Message::Signed(Arc::new(batch))).collect()
    }
}

/// Returns the received sequence numbers of each author in `low..=high`.
fn within(held: &Held, low: PeerId, high: PeerId) -> &[Author] {
    let authors = held.authors();
    let first = authors.partition_point(|held| held.author < low);
    let end = authors.partition_point(|held| held.author <= high);
    authors.get(first..end).unwrap_or(&[])
}
