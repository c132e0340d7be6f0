//! Estimates the offset of another host's clock from round trips, like NTP's clock filter (RFC 5905, section 10).

/// The assumed maximum drift between two clocks, in parts per million.
const DRIFT_PPM: u64 = 100;

/// The estimated offset of a remote clock. All times are nanoseconds on monotonic clocks.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ClockOffset {
    /// The best sample, as (remote minus local time, error bound, time of measurement).
    best: Option<(i64, u64, u64)>,
    /// The offset estimate that was used to convert the run's start time to the remote clock.
    base: Option<i64>,
}

impl ClockOffset {
    /// Records a round trip from `sent` to `received`, during which the remote clock read `remote`.
    pub fn sample(&mut self, sent: u64, remote: u64, received: u64) {
        let error = received.saturating_sub(sent) / 2;
        let aged = |(_, error, at): (i64, u64, u64)| error + received.saturating_sub(at) / (1_000_000 / DRIFT_PPM);
        if self.best.is_none_or(|best| error <= aged(best)) {
            self.best = Some((remote.wrapping_sub(sent + error) as i64, error, received));
        }
    }

    fn current(&self) -> i64 {
        self.best.map_or(0, |(offset, ..)| offset)
    }

    /// Converts the run's start time to the remote clock. All processes of the host get the same result.
    pub fn start(&mut self, start: u64) -> u64 {
        let current = self.current();
        start.saturating_add_signed(*self.base.get_or_insert(current))
    }

    /// Returns the drift correction accumulated since [`ClockOffset::start`].
    pub fn correction(&self) -> i64 {
        self.base.map_or(0, |base| base - self.current())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offset_estimate_tracks_drift_despite_slow_round_trips() {
        const SECOND: u64 = 1_000_000_000;
        // The remote clock is 500 s behind and runs 80 ppm fast.
        let remote = |time: u64| time - 500 * SECOND + time / 12_500;
        let (mut offset, start) = (ClockOffset::default(), 1_000 * SECOND);
        offset.sample(start, remote(start + 100_000), start + 200_000);
        let remote_start = offset.start(start);
        for second in 1..600 {
            let (now, queued) = (start + second * SECOND, if second % 5 == 0 { 0 } else { 50_000_000 });
            offset.sample(now, remote(now + 100_000), now + 200_000 + queued);
            let corrected = (remote(now) - remote_start).saturating_add_signed(offset.correction());
            assert!(corrected.abs_diff(now - start) < 500_000, "at {second} s");
        }
    }
}
