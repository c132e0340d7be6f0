//! The verdict of a search in words, as the terminal and the lab show it.

use rumormill_trace::formatting::{count, plural};

use super::{Found, pass};
use crate::Row;

impl Found {
    /// Returns the rows of the table, or none if the search has no table.
    #[must_use]
    pub fn rows(&self) -> &[Row] {
        match &self.table {
            Some(table) => &table.rows,
            None => &[],
        }
    }

    /// Returns the number of runs that the search has judged.
    #[must_use]
    pub fn runs(&self) -> u64 {
        let passed_rows = self.rows().iter().filter(|row| row.failure.is_none()).count() as u64;
        let failed: u64 = self.causes.iter().map(|cause| cause.count).sum();
        self.held + self.summary.branches + passed_rows + self.passed_scenarios() + failed
    }

    fn passed_scenarios(&self) -> u64 {
        self.table.as_ref().map_or(0, |table| table.scenarios.passed)
    }

    /// Formats the number of completed seeds and branches.
    #[must_use]
    pub fn completed_seeds(&self) -> String {
        let seeds = plural(self.held, "seed");
        match self.summary.branches {
            0 => seeds,
            branches => format!("{seeds} and {} branches", count(branches)),
        }
    }

    /// Says in one line how a search has ended that has no failure to show.
    #[must_use]
    pub fn headline_without_failure(&self) -> String {
        let rows = self.rows();
        let all_rows = plural(rows.len() as u64, "row");
        let failed_rows = rows.iter().filter(|row| row.failure.is_some()).count();
        if self.cancelled && failed_rows > 0 {
            return format!("Interrupted: {failed_rows} of {all_rows} failed");
        }
        let runs = plural(self.runs(), "run");
        let seeds = self.completed_seeds();
        let mut parts = if rows.is_empty() { seeds } else { format!("{all_rows}, and {seeds} with random faults") };
        if self.passed_scenarios() > 0 {
            parts = format!("{} races, crashes and retries of requests; {parts}", self.passed_scenarios());
        }
        if self.cancelled {
            format!("Interrupted, with no failure in {runs} ({parts})")
        } else if self.inconclusive.is_some() {
            format!("No verdict after {runs} ({parts})")
        } else {
            format!("No failure in {runs} ({parts})")
        }
    }

    /// Returns the lines that say what the passing runs have checked and tried, and what they have not.
    #[must_use]
    pub fn exercised(&self) -> Vec<String> {
        pass::lines(self)
    }

    /// Returns the properties that had nothing to check, apart from the simulator's own.
    #[must_use]
    pub fn unchecked(&self) -> Vec<&'static str> {
        pass::unchecked(self)
    }

    /// Returns the lines that follow the headline of a search without a failure.
    #[must_use]
    pub fn evidence(&self) -> Vec<String> {
        let mut lines = self.exercised();
        if self.table.is_some()
            && let Some(adds) = self.summary.activity.operations.get("add")
        {
            lines.push(format!("{} of {} creates were acknowledged", adds.succeeded, adds.invoked));
        }
        lines.extend(self.table.iter().flat_map(|table| table.scenarios.lines()));
        lines.extend_from_slice(&self.basis);
        lines
    }
}
