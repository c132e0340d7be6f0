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
        let is_small = resolved.order.mode == Mode::Sim && resolved.setup.peers <= PEERS_MAX;
        // Ignore a panic here, because the actual run will report it.
        let seconds = is_small.then(|| rumormill_sim::catch_panic(|| self.virtual_seconds(resolved)).ok()?).flatten();
        Speed::Times(seconds.map_or(1.0, speed_for))
    }

    fn virtual_seconds(&self, resolved: &Resolved) -> Option<f64> {
        let (began, protocol) = (Wall::now(), self.protocol_of(&resolved.experiment).ok()?);
        let mut simulation = protocol.simulate(&resolved.setup.parameters, resolved.settings(), None).ok()?;
        let mut until = Duration::from_millis(1);
        while simulation.run_until(Instant::ZERO + until).is_none() {
            until = until.checked_add(until / 8).filter(|_| began.elapsed() < TRIAL_MAX)?;
        }
        Some(simulation.report().virtual_time.as_secs_f64()).filter(|&seconds| seconds > 0.0)
    }
}

fn speed_for(seconds: f64) -> f64 {
    let steps = (0..6).flat_map(|power| [1, 2, 5].map(|digit| f64::from(digit * 10_u32.pow(power)) / 1_000.0));
    steps.into_iter().find(|speed| seconds / speed <= WATCH_SECONDS).unwrap_or(1_000.0)
}

#[cfg(test)]
mod tests {
    #[test]
    fn default_playback_speed_scales_with_run_duration() {
        assert_eq!([0.06, 4.9, 22.0, 60.0, 128.0].map(super::speed_for), [0.005, 0.2, 1.0, 5.0, 10.0]);
    }
}
