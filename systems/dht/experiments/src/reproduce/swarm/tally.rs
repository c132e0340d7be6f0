//! Collects each peer's completion time and the total traffic.

use std::collections::BTreeMap;

use rumormill_core::trace::{Event, Kind, Sink};
use rumormill_core::{Instant, PeerId};

#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    done: BTreeMap<PeerId, Instant>,
    /// The total size of all messages.
    pub(super) bytes: u64,
}

impl Tally {
    /// Returns when the last downloader completed, in seconds; 0 if none did.
    pub(super) fn last(&self) -> f64 {
        self.downloaders().fold(0.0, f64::max)
    }

    /// Returns when the first downloader completed, in seconds.
    pub(super) fn first(&self) -> f64 {
        self.downloaders().reduce(f64::min).unwrap_or_default()
    }

    /// Returns the completion times of the downloaders, which are all peers but the first.
    fn downloaders(&self) -> impl Iterator<Item = f64> {
        self.done.iter().filter(|(peer, _)| peer.0 != 1).map(|(_, time)| time.as_secs_f64())
    }
}

impl Sink for Tally {
    fn event(&mut self, event: &Event) {
        match event.kind {
            Kind::Sent => self.bytes += event.bytes,
            Kind::Done => _ = self.done.insert(event.peer, event.time),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::trace::EventId;

    use super::*;

    #[test]
    fn the_seeder_is_excluded_from_completion_times() {
        let mut tally = Tally::default();
        for (peer, second) in [(1, 1), (2, 7), (3, 5)] {
            let at = Instant::from_nanos(second * 1_000_000_000);
            tally.event(&Event::new(EventId::new(peer, 1), at, PeerId(peer.into()), Kind::Done));
        }
        assert_eq!((tally.first(), tally.last()), (5.0, 7.0));
    }
}
