//! A browser client's playback position in a run.

use serde::Serialize;

use super::View;
use super::log::LogLine;

/// A browser client's playback position, as sent in frames.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Playhead {
    /// Seconds since the start of the run.
    pub t: f64,
    /// Number of events before this position.
    pub n: u64,
    /// Number of events recorded so far.
    pub of: u64,
    /// The last event before this position.
    pub event: Option<LogLine>,
    /// The speed, in run seconds per wall-clock second; 0 when paused.
    pub speed: f64,
    /// Whether the browser client follows the live run, rather than a playback.
    pub live: bool,
}

impl View {
    /// Returns the playback position for a browser client that follows the live run.
    pub(super) fn present(&self) -> Playhead {
        let n = self.log.seen();
        let event = self.log.last().map(LogLine::from);
        Playhead { t: self.clock.as_secs_f64(), n, of: n, event, speed: 0.0, live: true }
    }
}
