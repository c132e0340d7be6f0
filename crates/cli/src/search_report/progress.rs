//! Shows how far a local search is: the rows of its table, its seeds, and the shrinking of a failure.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use rumormill_run::Step;

use super::show_shrinking;
use crate::bar::{Bar, note_above};
use crate::output;

/// The progress bar of a search, which all of its threads update.
pub(crate) struct SearchBar {
    bar: Bar,
    /// How many seeds the search is expected to try. It may go on beyond these.
    seeds: u64,
    time_budget: Option<Duration>,
    rows_tried: AtomicU64,
    seeds_tried: AtomicU64,
}

impl SearchBar {
    pub(crate) fn new(seeds: u64, time_budget: Option<Duration>) -> Self {
        Self { bar: Bar::new(), seeds, time_budget, rows_tried: AtomicU64::new(0), seeds_tried: AtomicU64::new(0) }
    }

    pub(crate) fn show(&self, step: Step) {
        match step {
            Step::Tabled { rows } => {
                let tried = self.rows_tried.fetch_add(1, Relaxed) + 1;
                self.bar.set(tried, rows as u64, || format!("planned faults: {tried} of {rows} tried"));
            }
            Step::Tried { .. } => self.count_seed(),
            _ => show_shrinking(&self.bar, step),
        }
    }

    fn count_seed(&self) {
        let tried = self.seeds_tried.fetch_add(1, Relaxed) + 1;
        let rows = self.rows_tried.load(Relaxed);
        // The first seed is the first sign that the search goes on after its table.
        if tried == 1 && rows > 0 && self.seeds > 1 {
            note_above("the table is done, and random faults follow; Ctrl-C ends them and shows the result");
        }
        match self.time_budget {
            Some(budget) => self.bar.set_by_time(budget, || self.message(tried, rows)),
            None if tried > self.seeds => self.bar.set_words(|| self.message(tried, rows)),
            None => self.bar.set(tried, self.seeds, || self.message(tried, rows)),
        }
    }

    fn message(&self, seeds_tried: u64, rows_tried: u64) -> String {
        if rows_tried > 0 {
            return format!("random faults: {} tried", output::plural(seeds_tried, "seed"));
        }
        format!("{} seeds tried, {:.1} a second", output::count(seeds_tried), self.bar.rate(seeds_tried))
    }

    pub(crate) fn clear(&self) {
        self.bar.clear();
    }
}
