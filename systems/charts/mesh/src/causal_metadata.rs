//! The causal metadata of a message: its sender, time and cause. Python nodes ignore it.

use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use crate::Keys;

/// How far ahead of the local clock a received timestamp may be, in microseconds (one hour).
pub(crate) const AHEAD_MAX: u64 = 3_600_000_000;

/// The sender, time and cause of a message, including trace and spy lines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// The name of the sending chart.
    pub by: String,
    /// A hybrid logical clock (Kulkarni et al., 2014) in microseconds since 1970. It exceeds the time of every message
    /// that the chart has sent or received, except those more than an hour ahead. Together with `by`, it identifies the
    /// message.
    pub time: u64,
    /// The message that caused this one, if any.
    pub cause: Option<Cause>,
    /// The name of the sender's statechart definition, which several charts can share.
    #[serde(default)] // absent in stamps of older senders
    pub chart: Option<String>,
}

/// Identifies the message that caused a chart to take a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// The sender's name, or its address if the message had no `Stamp`, as with Python nodes.
    pub by: String,
    /// The causing message's timestamp: see [`Stamp::time`].
    pub time: u64,
    /// The causing message's signal.
    pub signal: String,
}

impl Stamp {
    /// Encodes and encrypts the metadata.
    pub(crate) fn seal(&self, keys: &Keys) -> String {
        // Serializing strings and integers cannot fail.
        keys.seal(&serde_json::to_vec(self).unwrap_or_default())
    }

    /// Decrypts and decodes the metadata, or returns `None` if that fails.
    pub(crate) fn open(keys: &Keys, text: &[u8]) -> Option<Self> {
        serde_json::from_slice(&keys.open(text)?).ok()
    }
}

/// Microseconds since 1970.
pub(crate) fn micros(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |since| u64::try_from(since.as_micros()).unwrap_or(u64::MAX))
}

/// A hybrid logical clock: the latest timestamp that a chart has issued or received.
#[derive(Debug, Default)]
pub(crate) struct Clock(u64);

impl Clock {
    /// Returns a timestamp later than all earlier ones.
    pub(crate) fn next(&mut self, now: SystemTime) -> u64 {
        self.0 = micros(now).max(self.0 + 1);
        self.0
    }

    /// Merges a received timestamp, unless it is implausibly far ahead.
    pub(crate) fn observe(&mut self, time: u64, now: SystemTime) {
        if time < micros(now).saturating_add(AHEAD_MAX) {
            self.0 = self.0.max(time);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn timestamps_follow_causality_despite_clock_skew() {
        let (early, late) = (UNIX_EPOCH + Duration::from_secs(10), UNIX_EPOCH + Duration::from_secs(12));
        let (mut behind, mut ahead) = (Clock::default(), Clock::default());
        let sent = ahead.next(late);
        assert_eq!(sent, 12_000_000);
        behind.observe(sent, early);
        assert_eq!([behind.next(early), behind.next(early)], [12_000_001, 12_000_002]);
        // A timestamp far in the future is ignored.
        behind.observe(u64::MAX, early);
        assert_eq!(behind.next(late), 12_000_003);
        assert_eq!(behind.next(late + Duration::from_secs(1)), 13_000_000);
    }

    #[test]
    fn decrypting_causal_metadata_requires_the_matching_key() {
        let [keys, other]: [Keys; 2] = [(); 2].map(|()| Keys::generate().parse().unwrap());
        let cause = Cause { by: "east".into(), time: 1, signal: "GO".into() };
        let stamp = Stamp { by: "north".into(), time: 2, cause: Some(cause), chart: None };
        let sealed = stamp.seal(&keys);
        assert_eq!(Stamp::open(&keys, sealed.as_bytes()), Some(stamp));
        assert_eq!(Stamp::open(&other, sealed.as_bytes()), None);
    }
}
