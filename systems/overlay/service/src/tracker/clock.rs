//! A monotonic wall clock: the time of day at the tracker's start, plus the time elapsed since.

use std::time::{Instant as Monotonic, SystemTime};

use rumormill_core::Instant;

pub(super) struct Clock {
    began: Monotonic,
    at: Instant,
}

impl Clock {
    pub(super) fn start() -> Self {
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        Self { began: Monotonic::now(), at: Instant::ZERO + since }
    }

    /// Returns the time since the Unix epoch.
    pub(super) fn now(&self) -> Instant {
        self.at + self.began.elapsed()
    }
}
