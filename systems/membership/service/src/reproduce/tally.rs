//! Collects a run's membership events and message counts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::trace::{Event, Kind, Sink};
use rumormill_core::{Instant, PeerId};

pub(super) const PERIOD: Duration = Duration::from_secs(1);

/// Messages are counted from this time on, when all peers have joined.
const BEGIN: Duration = Duration::from_secs(30);

/// The measurements of one run.
#[derive(Clone, Debug)]
pub(super) struct Tally {
    slow: u32,
    until: Instant,
    pub(super) crashes: Vec<Crash>,
    /// The peers that are down, each with its index in `crashes`.
    down: BTreeMap<u64, usize>,
    /// Messages sent since `BEGIN`.
    pub(super) sent: u64,
    /// The number of times that a healthy peer was wrongly declared failed.
    pub(super) false_about_healthy: u64,
    pub(super) false_about_slow: u64,
}

/// A crash, and the peers that detected it.
#[derive(Clone, Debug)]
pub(super) struct Crash {
    at: Instant,
    detected_by: BTreeSet<PeerId>,
    first: Option<Instant>,
    last: Option<Instant>,
}

impl Crash {
    /// Returns the number of protocol periods from the crash to its first detection.
    pub(super) fn first(&self) -> Option<f64> {
        self.first.map(|first| periods(first.since(self.at)))
    }

    /// Returns the number of protocol periods from the first to the last detection of the crash, or `None` unless all
    /// `others` peers detected it.
    pub(super) fn spread(&self, others: u32) -> Option<f64> {
        let is_known = self.detected_by.len() as u64 == u64::from(others);
        Some(periods(self.last.filter(|_| is_known)?.since(self.first?)))
    }
}

fn periods(span: Duration) -> f64 {
    span.as_secs_f64() / PERIOD.as_secs_f64()
}

impl Tally {
    /// Starts counting for a run of length `span` in which the first `slow` peers may be slow.
    pub(super) fn new(slow: u32, span: Duration) -> Self {
        Self {
            slow,
            until: Instant::ZERO + span,
            crashes: Vec::new(),
            down: BTreeMap::new(),
            sent: 0,
            false_about_healthy: 0,
            false_about_slow: 0,
        }
    }

    /// Returns the number of messages sent per peer per period.
    pub(super) fn load(&self, peers: u32) -> f64 {
        let counted = periods(self.until.since(Instant::ZERO + BEGIN));
        self.sent as f64 / f64::from(peers) / counted
    }

    fn failed(&mut self, event: &Event) {
        let digits = event.text.split("peer: #").nth(1).unwrap_or_default();
        let digits = digits.split(|char: char| !char.is_ascii_digit()).next().unwrap_or_default();
        let Ok(about) = digits.parse::<u64>() else { return };
        match self.down.get(&about).and_then(|index| self.crashes.get_mut(*index)) {
            Some(crash) => {
                crash.detected_by.insert(event.peer);
                crash.first.get_or_insert(event.time);
                crash.last = Some(event.time);
            }
            None if about <= self.slow.into() => self.false_about_slow += 1,
            None => self.false_about_healthy += 1,
        }
    }
}

impl Sink for Tally {
    fn event(&mut self, event: &Event) {
        match event.kind {
            Kind::Sent if event.time >= Instant::ZERO + BEGIN => self.sent += 1,
            Kind::Crashed => {
                self.down.insert(event.peer.0, self.crashes.len());
                self.crashes.push(Crash { at: event.time, detected_by: BTreeSet::new(), first: None, last: None });
            }
            Kind::Restarted => _ = self.down.remove(&event.peer.0),
            Kind::Indicated if event.name == "Failed" => self.failed(event),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::trace::EventId;

    use super::*;

    fn record(tally: &mut Tally, seconds: u64, peer: u64, kind: Kind, about: u64) {
        let at = Instant::from_nanos(seconds * 1_000_000_000);
        let mut event = Event::new(EventId::new(peer as u32, seconds), at, PeerId(peer), kind);
        if kind == Kind::Indicated {
            (event.name, event.text) = ("Failed".into(), format!("Failed {{ peer: #{about} }}"));
        }
        tally.event(&event);
    }

    #[test]
    fn crash_detections_and_false_positives_are_counted_separately() {
        let mut tally = Tally::new(2, Duration::from_secs(130));
        record(&mut tally, 40, 7, Kind::Crashed, 0);
        record(&mut tally, 42, 5, Kind::Indicated, 7);
        record(&mut tally, 45, 6, Kind::Indicated, 7);
        record(&mut tally, 46, 6, Kind::Indicated, 1);
        record(&mut tally, 50, 7, Kind::Restarted, 0);
        record(&mut tally, 51, 6, Kind::Indicated, 7);
        let crash = &tally.crashes[0];
        assert_eq!((crash.first(), crash.spread(2), crash.spread(3)), (Some(2.0), Some(3.0), None));
        assert_eq!((tally.false_about_healthy, tally.false_about_slow), (1, 1));
        (0..130).for_each(|second| record(&mut tally, second, 3, Kind::Sent, 0));
        assert_eq!(tally.load(2), 0.5);
    }
}
