//! `--report FILE`: writes the result of a search as a self-contained page.

use std::path::Path;

use rumormill_core::Outcome;
use rumormill_run::{Cell, Effect, Found, Order, Row, legend};
use rumormill_trace::{Run, SearchPage, SearchRow};

use super::{Reporter, headline, program, shell_word, table, untried};
use crate::{Failure, output, temp_dir};

impl Reporter<'_> {
    pub(super) fn write_page(&self, found: &Found, path: &Path) -> Result<(), Failure> {
        let mut page = SearchPage::default();
        page.title = self.title.into();
        page.verdict = console::strip_ansi_codes(&headline(found)).into();
        page.outcome = match &found.failure {
            Some(failure) => Some(failure.outcome),
            None if found.nondeterminism.is_some() => Some(Outcome::Failed),
            None => (!found.cancelled && found.inconclusive.is_none()).then_some(Outcome::Completed),
        };
        page.remarks.extend(found.inconclusive.iter().map(|why| format!("Inconclusive: {why}")));
        page.remarks.extend(untried(found));
        page.remarks.extend(found.basis.iter().cloned());
        if let Some(table) = &found.table {
            let row = |row: &Row| SearchRow {
                fault: row.fault.clone(),
                cells: row.cells.iter().map(|cell| (class_of(cell), cell.to_string())).collect(),
                failure: table::hidden_failure(row).map(String::from),
                command: self.command.of(table, row),
            };
            page.services.clone_from(&table.services);
            page.rows = table.rows.iter().map(row).collect();
            page.legend = legend(table);
        }
        let folder = temp_dir::folder("report").map_err(Failure::run)?;
        let saved = found.failure.as_ref().filter(|_| found.unsaved.is_none());
        let run = saved.and_then(|failure| self.record(failure, folder.path()));
        page.command = saved.map(|it| format!("{} run {}", program(), shell_word(&it.file.to_string_lossy())));
        page.details = match &found.failure {
            Some(failure) => {
                let violation = failure.violation.iter().map(|it| failure.names.in_violation(&it.text));
                Vec::from_iter(violation.chain(failure.error.clone()).chain(failure.explanation.clone())).join("\n")
            }
            None => found.summary.exercised(),
        };
        output::write_text(path, &page.html(run.as_ref()))
    }

    /// Records the shrunk run, whose diagrams the page shows.
    fn record(&self, failure: &rumormill_run::Failure, folder: &Path) -> Option<Run> {
        let mut order = Order::new(failure.file.to_string_lossy());
        order.seed = failure.seed;
        order.record = Some(folder.into());
        let file = self.workbench.wait_for(self.workbench.resolve(order).ok()?, self.interrupt.flag())?;
        Run::open(&file.name, folder).ok()
    }
}

fn class_of(cell: &Cell) -> &'static str {
    match cell.effect {
        Effect::Unaffected => "unaffected",
        Effect::Recovers => "recovers",
        Effect::Restarts => "restarts",
        Effect::NeverRecovers => "never_recovers",
        _ => "unknown",
    }
}
