//! `--time-budget`, which bounds a whole command: its preparation, its searches and its report.

use std::time::{Duration, Instant};

use rumormill_search::overtime;

use crate::interrupt::Interrupt;

/// A time budget, counted from the start of its command.
#[derive(Clone, Copy)]
pub(crate) struct Budget {
    began: Instant,
    /// The length of the budget, or `None` if there is no limit.
    pub(crate) whole: Option<Duration>,
}

impl Budget {
    pub(crate) fn starting_now(whole: Option<Duration>) -> Self {
        Self { began: Instant::now(), whole }
    }

    pub(crate) fn left(self) -> Option<Duration> {
        self.whole.map(|whole| whole.saturating_sub(self.began.elapsed()))
    }

    /// Returns how long a report may still spend on recording the runs of its failures, or `None` if there is no limit.
    /// An interrupt counts as a budget of zero from that moment, which still has its [`overtime`].
    pub(crate) fn left_for_report(self, interrupt: &Interrupt) -> Option<Duration> {
        let by_budget = self.whole.map(|whole| left_with_overtime(whole, self.began));
        let by_interrupt = interrupt.asked_at().map(|asked_at| left_with_overtime(Duration::ZERO, *asked_at));
        [by_budget, by_interrupt].into_iter().flatten().min()
    }
}

/// Returns what is left of `budget` and of its [`overtime`], the time by which a command may exceed it. The last fifth
/// of the overtime is kept for writing the report.
fn left_with_overtime(budget: Duration, began: Instant) -> Duration {
    budget.saturating_add(overtime(budget) / 5 * 4).saturating_sub(began.elapsed())
}
