//! The time that is left for a search's failures, once its time budget is spent or it is cancelled.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use crate::Search;

/// Returns by how much a command may exceed its time budget: a tenth, or five seconds if that is more. After an
/// interruption, it has as long as with a budget of zero.
#[must_use]
pub fn overtime(budget: Duration) -> Duration {
    (budget / 10).max(Duration::from_secs(5))
}

/// Returns the part of the overtime for shrinking and explaining. The rest is for the files and the report.
fn grace(budget: Duration) -> Duration {
    overtime(budget) / 5 * 2
}

/// The moment after which no further run is spent on any failure.
pub(crate) struct Deadline<'a> {
    search: &'a Search<'a>,
    began: Instant,
    /// When the cancellation was first noticed.
    cancelled_at: OnceLock<Instant>,
}

impl<'a> Deadline<'a> {
    /// Counts the time budget from now.
    pub(crate) fn of(search: &'a Search<'a>) -> Self {
        Self { search, began: Instant::now(), cancelled_at: OnceLock::new() }
    }

    /// Returns what is left of the time budget.
    pub(crate) fn budget_left(&self) -> Option<Duration> {
        let budget = self.search.time_budget?;
        Some(budget.saturating_sub(self.began.elapsed()))
    }

    /// Returns the time until the deadline, which is the time budget and its [grace].
    pub(crate) fn time_left(&self) -> Option<Duration> {
        let budget = self.search.time_budget?;
        Some(budget.saturating_add(grace(budget)).saturating_sub(self.began.elapsed()))
    }

    /// Whether no time is left, or the search has been cancelled for longer than the shortest [grace].
    pub(crate) fn has_passed(&self) -> bool {
        if self.time_left() == Some(Duration::ZERO) {
            return true;
        }
        if !self.search.is_cancelled() {
            return false;
        }
        let cancelled_at = self.cancelled_at.get_or_init(Instant::now);
        cancelled_at.elapsed() >= grace(Duration::ZERO)
    }
}

impl Search<'_> {
    /// Returns the time for each of the five steps that can follow an exhaustive check.
    pub(crate) fn step_time(&self) -> Duration {
        let usual = overtime(Duration::ZERO);
        match self.time_budget {
            Some(budget) => usual.min(overtime(budget) / 6),
            None => usual,
        }
    }
}
