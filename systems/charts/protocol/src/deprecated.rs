//! Deprecated aliases that keep the former names of renamed items working.

use crate::Chart;

/// Former name of [`topic_matches`](crate::topic_matches).
#[deprecated(note = "renamed to `topic_matches`")]
#[must_use]
pub fn hears(pattern: &str, key: &str) -> bool {
    crate::topic_matches(pattern, key)
}

impl<D, P> Chart<D, P> {
    /// Former name of [`unhandled`](Self::unhandled).
    #[deprecated(note = "renamed to `unhandled`")]
    #[must_use]
    pub fn unheard<'a>(&self, signals: &[&'a str]) -> Vec<(&'static str, &'a str)> {
        self.unhandled(signals)
    }
}
