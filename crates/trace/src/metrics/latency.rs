//! Message latency, measured from a send to its first delivery.

use std::fmt;

use hdrhistogram::Histogram as Recorded;
use rumormill_core::trace::EventId;
use rumormill_core::{Instant, PeerId};

use super::Histogram;
use crate::hash::FastMap;
use crate::peer_table::PeerTable;

/// Maximum number of tracked in-flight messages, which fills a table of 2²⁰ slots (18 MB). At the limit the older half
/// is evicted, because real processes may never report a delivery.
const IN_FLIGHT_MAX: usize = 900_000;

/// Maximum number of tracked deliveries that were reported before their send, as happens across processes.
const EARLY_MAX: usize = 1 << 16;

/// Longer latencies are recorded as this value, one hour.
const LONGEST_NS: u64 = 3_600_000_000_000;

/// Maximum number of bars in a histogram.
const BARS: usize = 40;

/// If the latencies span more than this factor, the bars have a logarithmic scale.
const WIDE: f64 = 50.0;

#[derive(Clone, Debug, Default)]
pub(super) struct InFlight {
    /// Each sender's latest burst of simultaneous sends. In a large run, this avoids a hash lookup for most messages.
    bursts: PeerTable<Burst>,
    /// The send times of messages that are not part of a burst.
    sent: FastMap<EventId, Instant>,
    /// Deliveries whose send has not been reported yet.
    early: FastMap<EventId, Instant>,
    /// The number of messages evicted from `sent`.
    pub(super) evicted: u64,
}

/// Messages that one peer sent at the same time.
#[derive(Clone, Copy, Debug, Default)]
struct Burst {
    at: Instant,
    first: EventId,
    /// Bit `i` is set if the message with id `first + i` is in flight.
    in_flight: u32,
}

impl Burst {
    fn bit(&self, sent: EventId) -> u32 {
        sent.0.checked_sub(self.first.0).filter(|&offset| offset < 32).map_or(0, |offset| 1 << offset)
    }
}

impl InFlight {
    /// Records a send. Returns the arrival time if the arrival was reported before the send.
    pub(super) fn record_send(&mut self, sent: EventId, at: Instant) -> Option<Instant> {
        if !self.early.is_empty()
            && let Some(arrived) = self.early.remove(&sent)
        {
            return Some(arrived);
        }
        let burst = self.bursts.entry(PeerId(sent.peerid().into()));
        if burst.in_flight == 0 {
            (burst.at, burst.first) = (at, sent);
        }
        if burst.at == at && burst.bit(sent) != 0 {
            burst.in_flight |= burst.bit(sent);
            return None;
        }
        if self.sent.len() == IN_FLIGHT_MAX {
            self.evict_oldest();
        }
        self.sent.insert(sent, at);
        None
    }

    /// Records a message's delivery or drop, and returns its send time. Only the first such event is counted.
    pub(super) fn record_arrival(&mut self, sent: EventId, at: Instant) -> Option<Instant> {
        let burst = self.bursts.entry(PeerId(sent.peerid().into()));
        if burst.in_flight & burst.bit(sent) != 0 {
            burst.in_flight ^= burst.bit(sent);
            return Some(burst.at);
        }
        let left = self.sent.remove(&sent);
        if left.is_none() {
            if self.early.len() == EARLY_MAX {
                // Most entries are duplicate deliveries whose send was already matched, so clearing them loses little.
                self.early.clear();
            }
            self.early.entry(sent).or_insert(at);
        }
        left
    }

    pub(super) fn touch(&self, sent: EventId) {
        self.bursts.touch(PeerId(sent.peerid().into()));
    }

    /// Frees the tables of in-flight messages once the run has ended.
    pub(super) fn close(&mut self) {
        *self = Self { evicted: self.evicted, ..Self::default() };
    }

    fn evict_oldest(&mut self) {
        let mut times: Vec<Instant> = self.sent.values().copied().collect();
        let middle = times.len() / 2;
        let (.., &mut median, _) = times.select_nth_unstable(middle);
        let before = self.sent.len();
        self.sent.retain(|_, &mut sent| sent > median);
        self.evicted += (before - self.sent.len()) as u64;
    }
}

/// The latency distribution of one kind of message.
#[derive(Clone)]
pub(super) struct Latencies {
    recorded: Recorded<u64>,
    least: u64,
    most: u64,
    sum: u128,
}

impl Default for Latencies {
    fn default() -> Self {
        // The histogram grows with the largest latency, to at most 256 KiB for one hour.
        let recorded = Recorded::new(3).expect("three significant digits are supported");
        Self { recorded, least: u64::MAX, most: 0, sum: 0 }
    }
}

impl fmt::Debug for Latencies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} latencies", self.recorded.len())
    }
}

impl Latencies {
    pub(super) fn add(&mut self, nanos: u64) {
        (self.least, self.most) = (self.least.min(nanos), self.most.max(nanos));
        self.sum += u128::from(nanos);
        // This cannot fail, because the histogram resizes itself and the value is clamped.
        let _ = self.recorded.record(nanos.min(LONGEST_NS));
    }

    pub(super) fn merge(&mut self, others: &Self) {
        (self.least, self.most) = (self.least.min(others.least), self.most.max(others.most));
        self.sum += others.sum;
        // This cannot fail, because the histogram resizes itself.
        let _ = self.recorded.add(&others.recorded);
    }

    /// Returns the distribution in seconds, or `None` if no message arrived.
    pub(super) fn histogram(&self, name: &str) -> Option<Histogram> {
        let n = self.recorded.len();
        (n > 0).then(|| {
            // Clamp the quantile, because a bucket's bounds can lie outside the range of the recorded latencies.
            let at = |quantile| seconds(self.recorded.value_at_quantile(quantile).clamp(self.least, self.most));
            Histogram {
                id: format!("latency:{name}"),
                name: if name.is_empty() { "all messages".into() } else { name.into() },
                unit: "s",
                buckets: self.bars(),
                p50: at(0.5),
                p90: at(0.9),
                p99: at(0.99),
                min: seconds(self.least),
                max: seconds(self.most),
                mean: self.sum as f64 / n as f64 / 1e9,
                n,
            }
        })
    }

    fn bars(&self) -> Vec<(f64, f64, u64)> {
        let (least, most) = (self.least.max(1) as f64, self.most.max(self.least.max(1) + 1) as f64);
        let even = most / least <= WIDE;
        // The bar count grows with the square root of the sample size, so that small samples leave no empty bars.
        let is_one = most / least < 1.001;
        let bars =
            if is_one { 1 } else { ((self.recorded.len() as f64).sqrt() * 2.0).ceil().min(BARS as f64) as usize };
        let edge = |bar: usize| {
            let share = bar as f64 / bars as f64;
            if even { least + (most - least) * share } else { least * (most / least).powf(share) }
        };
        let mut counts = vec![0; bars];
        for recorded in self.recorded.iter_recorded() {
            let nanos = recorded.value_iterated_to().clamp(self.least, self.most) as f64;
            let share =
                if even { (nanos - least) / (most - least) } else { (nanos / least).ln() / (most / least).ln() };
            counts[((share * bars as f64).max(0.0) as usize).min(bars - 1)] += recorded.count_since_last_iteration();
        }
        (0..bars).map(|bar| (edge(bar) / 1e9, edge(bar + 1) / 1e9, counts[bar])).collect()
    }
}

fn seconds(nanos: u64) -> f64 {
    nanos as f64 / 1e9
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn send_and_first_arrival_are_matched_in_either_order() {
        let mut messages = InFlight::default();
        let [one, other] = [EventId::new(1, 1), EventId::new(1, 2)];
        let at = Instant::from_nanos;
        assert_eq!(messages.record_send(one, at(5)), None);
        assert_eq!((messages.record_arrival(one, at(9)), messages.record_arrival(one, at(10))), (Some(at(5)), None));
        assert_eq!(messages.record_arrival(other, at(7)), None);
        assert_eq!(messages.record_send(other, at(6)), Some(at(7)));
    }

    #[test]
    fn undelivered_messages_are_evicted_at_the_limit() {
        let mut messages = InFlight::default();
        // The first message is stored in `bursts`, so it does not count towards the limit.
        for count in 0..=IN_FLIGHT_MAX as u64 + 1 {
            messages.record_send(EventId::new(1, count), Instant::from_nanos(count));
        }
        assert!((messages.sent.len(), messages.evicted) == (IN_FLIGHT_MAX / 2, IN_FLIGHT_MAX as u64 / 2 + 1));
        assert!(
            messages.record_arrival(EventId::new(1, IN_FLIGHT_MAX as u64), Instant::MAX).is_some(),
            "the newest are kept"
        );
    }

    proptest! {
        #[test]
        fn histogram_approximates_exact_percentiles(times in prop::collection::vec(0..=2_000_000_000_000_u64, 1..300)) {
            let mut latencies = Latencies::default();
            times.iter().for_each(|&nanos| latencies.add(nanos));
            let mut times = times;
            times.sort_unstable();
            let histogram = latencies.histogram("x").unwrap();
            prop_assert_eq!(histogram.n as usize, times.len());
            prop_assert_eq!(histogram.buckets.iter().map(|bucket| bucket.2).sum::<u64>(), histogram.n);
            prop_assert_eq!((histogram.min, histogram.max), (seconds(times[0]), seconds(times[times.len() - 1])));
            for (quantile, reported) in [(0.5, histogram.p50), (0.9, histogram.p90), (0.99, histogram.p99)] {
                let index = (quantile * times.len() as f64).ceil() as usize - 1;
                let exact = seconds(times[index]);
                prop_assert!((reported - exact).abs() <= exact * 0.002 + 1e-9, "{}: {} for {}", quantile, reported, exact);
            }
        }
    }
}
