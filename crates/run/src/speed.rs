//! Chooses a playback speed that makes a simulation easy to follow.

use std::time::{Duration, Instant as Wall};

use rumormill_core::Instant;

use super::{Mode, Resolved, Speed, Workbench};

/// The maximum playback time. The default speed is the slowest of ..., 0.5, 1, 2, 5, 10, ... that stays within it.
const WATCH_SECONDS: f64 = 25.0;

/// Limits on the trial run that measures a simulation's length. A simulation that exceeds them plays in real time.
const PEERS_MAX: u32 = 2_000;
const TRIAL_MAX: Duration = Duration::from_millis(1_500);

impl Workbench {
    /// Returns the speed at which this simulation plays in 10 to 25 seconds, based on an unrecorded trial run.
    #[must_use]
    pub fn watchable_speed(&self, resolved: &Resolved) -> Speed {
        let is_small = resolved.run_request.mode == Mode::Sim && resolved.setup.peers <= PEERS_MAX;
        // Ignore a panic here, because the actual run will report it.
        if is_small && let Ok(Some(seconds)) = rumormill_sim::catch_panic(|| self.virtual_seconds(resolved)) {
            return Speed::Times(speed_for(seconds));
        }
        Speed::Times(1.0)
    }

    /// Measures how long a simulation lasts. Returns `None` if it cannot run, is empty, or takes too long to measure.
    fn virtual_seconds(&self, resolved: &Resolved) -> Option<f64> {
        let began = Wall::now();
        let protocol = self.protocol_of(&resolved.experiment).ok()?;
        let mut simulation = protocol.simulate(&resolved.setup.parameters, resolved.settings(), None).ok()?;
        let mut until = Duration::from_millis(1);
        while simulation.run_until(Instant::ZERO + until).is_none() {
            if began.elapsed() >= TRIAL_MAX {
                return None;
            }
            until = until.checked_add(until / 8)?;
        }
        let seconds = simulation.report().virtual_time.as_secs_f64();
        if seconds > 0.0 { Some(seconds) } else { None }
    }
}

/// Returns the slowest of the speeds 0.001, 0.002, 0.005, 0.01, ... at which a run plays within [`WATCH_SECONDS`].
fn speed_for(seconds: f64) -> f64 {
    for power in 0..6 {
        for digit in [1, 2, 5] {
            let speed = f64::from(digit * 10_u32.pow(power)) / 1_000.0;
            if seconds / speed <= WATCH_SECONDS {
                return speed;
            }
        }
    }
    1_000.0
}

#[cfg(test)]
mod tests {
    #[test]
    fn default_playback_speed_scales_with_run_duration() {
        assert_eq!([0.06, 4.9, 22.0, 60.0, 128.0].map(super::speed_for), [0.005, 0.2, 1.0, 5.0, 10.0]);
    }
}
