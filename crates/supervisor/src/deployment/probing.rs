//! The timing of a health check, with Docker's defaults.

use std::time::Duration;

use rumormill_images::Image;
use serde::Deserialize;

const INTERVAL: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(30);
const START_INTERVAL: Duration = Duration::from_secs(5);
const RETRIES: u32 = 3;

/// The range to which all times are limited. Each check costs the start of a process.
const TIME_MIN: Duration = Duration::from_millis(50);
const TIME_MAX: Duration = Duration::from_secs(24 * 3600);

/// What differs from the image's health check.
#[derive(Clone, Default, Hash, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct HealthCheck {
    command: Option<Vec<String>>,
    #[serde(deserialize_with = "seconds")]
    interval: Option<Duration>,
    #[serde(deserialize_with = "seconds")]
    timeout: Option<Duration>,
    #[serde(deserialize_with = "seconds")]
    start_period: Option<Duration>,
    #[serde(deserialize_with = "seconds")]
    start_interval: Option<Duration>,
    retries: u32,
}

/// As for Docker, zero is the default.
fn seconds<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    let time = Duration::try_from_secs_f64(f64::deserialize(deserializer)?).map_err(serde::de::Error::custom)?;
    Ok(Some(time).filter(|time| !time.is_zero()))
}

/// How a health check is made.
#[derive(Clone, Copy, Hash)]
pub(crate) struct Probing {
    pub interval: Duration,
    pub timeout: Duration,
    pub start_period: Duration,
    start_interval: Duration,
    /// So many failures in a row make a container unhealthy.
    pub retries: u32,
    /// Whether an exit with 0 counts too. A task can have the image of a server, and so its health check.
    pub may_exit: bool,
}

impl HealthCheck {
    /// Returns the command and its timing, if the host or its image has a check.
    pub fn complete(self, image: Option<&Image>, may_exit: bool) -> Option<(Vec<String>, Probing)> {
        let of_image = image.and_then(|image| image.config.health_check.clone()).unwrap_or_default();
        let command = Some(self.command.unwrap_or(of_image.command)).filter(|command| !command.is_empty())?;
        let tolerance = image.map(|image| image.health_tolerance).unwrap_or_default();
        let probing = Probing {
            interval: self.interval.or(of_image.interval).unwrap_or(INTERVAL).clamp(TIME_MIN, TIME_MAX),
            timeout: self.timeout.or(of_image.timeout).unwrap_or(TIMEOUT).min(TIME_MAX),
            start_period: self.start_period.or(tolerance.start_period).unwrap_or_default().min(TIME_MAX),
            start_interval: self
                .start_interval
                .or(tolerance.start_interval)
                .unwrap_or(START_INTERVAL)
                .clamp(TIME_MIN, TIME_MAX),
            retries: if self.retries == 0 { tolerance.retries.unwrap_or(RETRIES) } else { self.retries },
            may_exit,
        };
        Some((command, probing))
    }
}

impl Probing {
    /// Returns Docker's pause between the checks of a container that has yet to pass one.
    pub fn pause_while_starting(self, uptime: Duration) -> Duration {
        if uptime < self.start_period { self.start_interval } else { self.interval }
    }

    /// Returns the timing of a check that only says when a host is ready, which should not take long.
    pub fn hurried(self) -> Self {
        Self { interval: self.interval.min(START_INTERVAL), timeout: self.timeout.min(TIMEOUT), ..self }
    }
}
