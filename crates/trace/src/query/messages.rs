//! Pairs each send with its delivery or loss, using cause links.

use rumormill_core::Instant;
use rumormill_core::rng::mix;
use rumormill_core::trace::{EventId, Kind};

use super::spacetime::Rows;
use crate::batch::EventRef;
use crate::hash::FastMap;

/// A message between two peers of a diagram. A duplicated message appears once for each delivery.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Message {
    /// Its `Sent` event.
    pub sent: EventId,
    /// The message's delivery or drop event, or `None` if neither was recorded.
    pub end: Option<EventId>,
    /// The sender's number.
    pub from: u32,
    /// The receiver's number.
    pub to: u32,
    /// The time at which the message was sent.
    pub sent_at: Instant,
    /// The time at which the message was delivered or dropped.
    pub ended_at: Option<Instant>,
    /// The kind of message.
    pub kind: String,
    /// Whether it was dropped.
    pub is_lost: bool,
    /// The size of its body.
    pub bytes: u64,
}

/// Pairs each send with its delivery or drop. Samples uniformly by a hash of the send's id, so pairs are never split.
pub(super) struct Messages<'a> {
    rows: &'a Rows,
    sample_max: usize,
    /// The sampling threshold. A message is left out if the hash of its send event's id exceeds it.
    threshold: u64,
    all: Vec<Message>,
    /// Maps each send event to its message's index in `all`.
    indices: FastMap<EventId, usize>,
    /// The number of sampled messages still in flight.
    open: usize,
}

impl<'a> Messages<'a> {
    /// Samples at most `sample_max` messages between the peers in `rows`, and buffers up to twice as many.
    pub(super) fn new(rows: &'a Rows, sample_max: usize) -> Self {
        Self { rows, sample_max, threshold: u64::MAX, all: Vec::new(), indices: FastMap::default(), open: 0 }
    }

    /// Processes the next event, and returns whether it is a send between two displayed peers.
    pub(super) fn take(&mut self, event: &EventRef<'_>) -> bool {
        match event.kind {
            Kind::Sent => self.leave(event),
            Kind::Delivered | Kind::Dropped => {
                if let Some(&index) = event.cause.and_then(|cause| self.indices.get(&cause)) {
                    self.end(index, event);
                }
                false
            }
            _ => false,
        }
    }

    /// Processes an event after the time range, where only deliveries and drops of in-flight messages matter.
    pub(super) fn finish(&mut self, event: &EventRef<'_>) {
        if let Some(&index) = event.cause.and_then(|cause| self.indices.get(&cause))
            && matches!(event.kind, Kind::Delivered | Kind::Dropped)
            && self.all[index].end.is_none()
        {
            self.end(index, event);
        }
    }

    fn leave(&mut self, event: &EventRef<'_>) -> bool {
        let (from, to) = (event.id.peerid(), event.other.and_then(|other| u32::try_from(other.0).ok()).unwrap_or(0));
        if !self.rows.has(from) || !self.rows.has(to) {
            return false;
        }
        if mix(event.id.0) <= self.threshold {
            self.indices.insert(event.id, self.all.len());
            self.open += 1;
            self.all.push(Message {
                sent: event.id,
                end: None,
                from,
                to,
                sent_at: event.time,
                ended_at: None,
                kind: event.name.into(),
                is_lost: false,
                bytes: event.bytes,
            });
            if self.all.len() > self.sample_max.saturating_mul(2) {
                self.thin();
            }
        }
        true
    }

    fn end(&mut self, index: usize, event: &EventRef<'_>) {
        let message = &self.all[index];
        let is_first = message.end.is_none();
        let ended = Message {
            end: Some(event.id),
            ended_at: Some(event.time),
            is_lost: event.kind == Kind::Dropped,
            ..message.clone()
        };
        if is_first {
            self.open -= 1;
            self.all[index] = ended;
        } else if self.all.len() < self.sample_max.saturating_mul(2) {
            // A duplicate delivery.
            self.all.push(ended);
        }
    }

    /// Halves the sampling rate.
    fn thin(&mut self) {
        self.threshold /= 2;
        self.all.retain(|message| mix(message.sent.0) <= self.threshold);
        self.open = self.all.iter().filter(|message| message.end.is_none()).count();
        self.indices.clear();
        for (index, message) in self.all.iter().enumerate() {
            self.indices.entry(message.sent).or_insert(index);
        }
    }

    /// Whether any sampled message is still in flight.
    pub(super) fn is_open(&self) -> bool {
        self.open > 0
    }

    /// Returns the messages in flight during a time range, in send order, and whether the list is complete.
    pub(super) fn between(mut self, from: Instant, to: Instant) -> (Vec<Message>, bool) {
        self.all.retain(|message| {
            let ends_after = message.ended_at.map_or(message.sent_at >= from, |end| end >= from);
            message.sent_at <= to && ends_after
        });
        let is_whole = self.threshold == u64::MAX && self.all.len() <= self.sample_max;
        if self.all.len() > self.sample_max {
            self.all.sort_by_key(|message| mix(message.sent.0));
            self.all.truncate(self.sample_max);
        }
        self.all.sort_by_key(|message| (message.sent_at, message.sent, message.end));
        (self.all, is_whole)
    }
}
