//! The causal metadata of a message: its sender, time and cause. Python nodes ignore it.

use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use crate::Keys;

/// Nobody's clock is believed to be further ahead, in microseconds: an hour.
pub(crate) const AHEAD_MAX: u64 = 3_600_000_000;

/// Who said something, when, and what led to it. Also what charts tell of themselves has one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// The chart.
    pub by: String,
    /// Microseconds since 1970, and always later than whatever this chart had said or heard before, unless that was more than an
    /// hour ahead of its own clock: a hybrid logical clock (Kulkarni et al., 2014). With the name, it says which message it is.
    pub time: u64,
    /// The message that led to it, if one did.
    pub cause: Option<Cause>,
    /// What its statechart is called, which others may follow, too.
    #[serde(default)] // those of before do not say it
    pub chart: Option<String>,
}

/// A message that led to something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// Who said it; of nodes that do not say who they are, such as those in Python, the address.
    pub by: String,
    /// When: see [`Stamp::time`].
    pub time: u64,
    /// Its signal.
    pub signal: String,
}

impl Stamp {
    /// The text that travels.
    pub(crate) fn seal(&self, keys: &Keys) -> String {
        // Names and numbers are always JSON.
        keys.seal(&serde_json::to_vec(self).unwrap_or_default())
    }

    /// What such a text says; none when it was encrypted with another key.
    pub(crate) fn open(keys: &Keys, text: &[u8]) -> Option<Self> {
        serde_json::from_slice(&keys.open(text)?).ok()
    }
}

/// Microseconds since 1970.
pub(crate) fn micros(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |since| u64::try_from(since.as_micros()).unwrap_or(u64::MAX))
}

/// A chart's clock: the last time that it gave or heard of.
#[derive(Debug, Default)]
pub(crate) struct Clock(u64);

impl Clock {
    /// A time that is later than all before.
    pub(crate) fn next(&mut self, now: SystemTime) -> u64 {
        self.0 = micros(now).max(self.0 + 1);
        self.0
    }

    /// Somebody else was at this time already.
    pub(crate) fn hear(&mut self, time: u64, now: SystemTime) {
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
    fn what_follows_is_later_whatever_the_clocks_say() {
        let (early, late) = (UNIX_EPOCH + Duration::from_secs(10), UNIX_EPOCH + Duration::from_secs(12));
        let (mut behind, mut ahead) = (Clock::default(), Clock::default());
        let said = ahead.next(late);
        assert_eq!(said, 12_000_000);
        behind.hear(said, early);
        assert_eq!([behind.next(early), behind.next(early)], [12_000_001, 12_000_002]);
        // Who is years ahead takes nobody along.
        behind.hear(u64::MAX, early);
        assert_eq!(behind.next(late), 12_000_003);
        assert_eq!(behind.next(late + Duration::from_secs(1)), 13_000_000);
    }

    #[test]
    fn a_stamp_comes_back_with_its_key_only() {
        let [keys, other]: [Keys; 2] = [(); 2].map(|()| Keys::generate().parse().unwrap());
        let cause = Cause { by: "east".into(), time: 1, signal: "GO".into() };
        let stamp = Stamp { by: "north".into(), time: 2, cause: Some(cause), chart: None };
        let sealed = stamp.seal(&keys);
        assert_eq!(Stamp::open(&keys, sealed.as_bytes()), Some(stamp));
        assert_eq!(Stamp::open(&other, sealed.as_bytes()), None);
    }
}
