//! Per-kind message statistics: sent, delivered and lost counts, and latency.

use super::latency::Latencies;
use super::tracks::{Fold, TrackId, Tracks};

/// Maximum number of message kinds that are counted separately. Further ones are counted as `OTHERS`.
const KINDS_MAX: usize = 32;

const OTHERS: &str = "others";

/// Whether a message event is a send, a delivery or a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Sent,
    Delivered,
    Lost,
}

impl Direction {
    pub(super) const ALL: [Self; 3] = [Self::Sent, Self::Delivered, Self::Lost];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Sent => "sent",
            Self::Delivered => "delivered",
            Self::Lost => "lost",
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct MessageKind {
    pub(super) name: String,
    messages: [TrackId; 3],
    bytes: [TrackId; 3],
    /// The sum of the latencies, in seconds, of the messages that arrived in each time bucket. `arrived` counts them.
    pub(super) latency_sum: TrackId,
    pub(super) arrived: TrackId,
    pub(super) latencies: Latencies,
}

impl MessageKind {
    fn new(name: &str, tracks: &mut Tracks) -> Self {
        let mut open = || tracks.open(Fold::Sum);
        let messages = [(); 3].map(|()| open());
        let bytes = [(); 3].map(|()| open());
        let (latency_sum, arrived) = (open(), open());
        Self { name: name.into(), messages, bytes, latency_sum, arrived, latencies: Latencies::default() }
    }

    pub(super) fn count(&self, tracks: &mut Tracks, column: usize, direction: Direction, bytes: u64) {
        tracks.add(self.messages(direction), column, 1.0);
        tracks.add(self.bytes(direction), column, bytes as f64);
    }

    /// Records the latency of a message that arrived in the time bucket `column`.
    pub(super) fn time(&mut self, tracks: &mut Tracks, column: usize, nanos: u64) {
        self.latencies.add(nanos);
        tracks.add(self.latency_sum, column, nanos as f64 / 1e9);
        tracks.add(self.arrived, column, 1.0);
    }

    pub(super) fn messages(&self, direction: Direction) -> TrackId {
        self.messages[direction as usize]
    }

    pub(super) fn bytes(&self, direction: Direction) -> TrackId {
        self.bytes[direction as usize]
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct MessageKinds(Vec<MessageKind>);

impl MessageKinds {
    /// Returns the statistics of this message kind, or those of the overflow kind if there are too many kinds.
    pub(super) fn of(&mut self, tracks: &mut Tracks, name: &str) -> &mut MessageKind {
        // A linear search beats a map: there are few names, and their lengths are compared first.
        let known = |kinds: &[MessageKind], name| kinds.iter().position(|kind| kind.name == name);
        let index = known(&self.0, name).or_else(|| known(&self.0, OTHERS).filter(|_| self.0.len() >= KINDS_MAX));
        let index = index.unwrap_or_else(|| {
            let name = if self.0.len() < KINDS_MAX { name } else { OTHERS };
            self.0.push(MessageKind::new(name, tracks));
            self.0.len() - 1
        });
        &mut self.0[index]
    }

    pub(super) fn all(&self) -> &[MessageKind] {
        &self.0
    }

    /// Returns the merged latencies of all kinds.
    pub(super) fn latencies(&self) -> Latencies {
        let mut all = Latencies::default();
        self.0.iter().for_each(|kind| all.merge(&kind.latencies));
        all
    }
}
