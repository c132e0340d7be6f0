//! Dissemination in a very large run: a histogram of the hop counts at which peers first made progress.

use rumormill_core::trace::{Event, EventId};
use serde::Serialize;

use super::chunks::Chunks;

/// A histogram bucket: the number of peers reached, and the first and last arrival times in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(super) struct Hop(u32, f64, f64);

#[derive(Clone, Debug)]
pub(super) struct Spread {
    /// For each peer: its hop count plus one, or 0 if it has made no progress.
    reached: Chunks<u8>,
    hops: Vec<Hop>,
    peers: u32,
    /// The latest delivery event and its sender. Earlier ones are not needed, because the events that a delivery causes
    /// directly follow it in the trace.
    delivery: (EventId, u32),
}

impl Spread {
    pub fn new(peers: u32) -> Self {
        Self { reached: Chunks::new(peers as usize + 1), hops: Vec::new(), peers: 0, delivery: Default::default() }
    }

    pub const fn delivered(&mut self, event: EventId, from: u32) {
        self.delivery = (event, from);
    }

    /// Records a peer's hop count at its first progress event. It is one more than the hop count of the peer whose
    /// message caused the event, or 0 if no message did.
    pub fn progress(&mut self, event: &Event, peerid: u32) {
        if event.value == 0 || self.reached.get(peerid as usize) != Some(0) {
            return;
        }
        let sender = (event.cause == Some(self.delivery.0)).then_some(self.delivery.1 as usize);
        let hop = sender.and_then(|sender| self.reached.get(sender)).unwrap_or(0).min(u8::MAX - 1);
        if let Some(own) = self.reached.get_mut(peerid as usize) {
            *own = hop + 1;
        }
        let time = event.time.as_secs_f64();
        match self.hops.get_mut(usize::from(hop)) {
            Some(Hop(peers, _, last)) => (*peers, *last) = (*peers + 1, time),
            None => self.hops.push(Hop(1, time, time)),
        }
        self.peers += 1;
    }

    /// The number of peers reached.
    pub const fn peers(&self) -> u32 {
        self.peers
    }

    pub fn hops(&self) -> &[Hop] {
        &self.hops
    }

    /// Marks the data as copy-on-write, so that later clones share it.
    pub fn share(&mut self) {
        self.reached.share();
    }

    /// Returns the approximate memory use, excluding memory shared with `other`.
    pub fn bytes(&self, other: Option<&Self>) -> usize {
        self.reached.bytes(other.map(|other| &other.reached))
    }
}
