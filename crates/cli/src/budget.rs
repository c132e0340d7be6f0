//! `--time-budget`, which bounds a whole command: its preparation, its searches and its report.

use std::time::{Duration, Instant};

use rumormill_sim::search::overtime;

use crate::interrupt::Interrupt;

/// A time budget, counted from the start of its command.
#[derive(Clone, Copy)]
pub(crate) struct Budget {
    began: Instant,
    pub(crate) whole: Option<Duration>,
}

impl Budget {
    pub(crate) fn starting_now(whole: Option<Duration>) -> Self {
        Self { began: Instant::now(), whole }
    }

    pub(crate) fn left(self) -> Option<Duration> {
        self.whole.map(|whole| whole.saturating_sub(self.began.elapsed()))
    }

    /// Returns how long a report may still spend on runs. The last fifth of the overtime is for writing it.
    pub(crate) fn left_for_report(self, interrupt: &Interrupt) -> Option<Duration> {
        let after = |budget: Duration, since: &Instant| {
            budget.saturating_add(overtime(budget) / 5 * 4).saturating_sub(since.elapsed())
        };
        let of_interrupt = interrupt.asked_at().map(|since| after(Duration::ZERO, since));
        self.whole.map(|whole| after(whole, &self.began)).into_iter().chain(of_interrupt).min()
    }
}
