//! `--report FILE`: writes the result of a search as a self-contained page.

use std::path::Path;
use std::time::{Duration, Instant};

use rumormill_core::Outcome;
use rumormill_run::{Cell, Effect, Found, Mutant, MutantFate, Order, Row, legend};
use rumormill_trace::{Finding, Run, SearchPage, SearchRow, Trend};

use super::{Reporter, counters, coverage, cut_short, findings, headline, pass, table, untried};
use crate::{Failure, heartbeat, output, temp_dir};

const SHARE_MIN: Duration = Duration::from_secs(1);

impl Reporter<'_> {
    pub(super) fn write_page(
        &self,
        found: &Found,
        all: &[Finding],
        doubt: Option<&str>,
        mutants: &[Mutant],
        path: &Path,
    ) -> Result<(), Failure> {
        let mut page = SearchPage::default();
        page.title = self.title.into();
        page.verdict = headline(found, all);
        page.outcome = match all.iter().any(findings::is_open) {
            true => Some(found.failure.as_ref().map_or(Outcome::Failed, |failure| failure.outcome)),
            false => (!found.cancelled && doubt.is_none()).then_some(Outcome::Completed),
        };
        page.remarks.extend(doubt.map(|why| format!("Inconclusive: {why}")));
        page.remarks
            .extend((found.cancelled && !found.causes.is_empty()).then(|| "The search was interrupted.".into()));
        page.remarks.extend(untried(found));
        page.remarks.extend(found.basis.iter().cloned());
        page.remarks.extend(strength(mutants, found.safeguards.len()));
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
        page.remarks.extend(cut_short(found));
        let mut unrecorded = 0;
        for (done, finding) in all.iter().enumerate() {
            heartbeat::say(|| format!("writing the report: finding {} of {}", done + 1, all.len()));
            let failure = findings::failures(found).find(|failure| failure.name == finding.name);
            let left = all[done..].iter().filter(|finding| finding.trend != Trend::Gone).count() as u32;
            let run = failure.and_then(|failure| self.record(failure, left, folder.path()));
            unrecorded +=
                u64::from(failure.is_some() && run.is_none() && self.budget.left_for_report(self.interrupt).is_some());
            page.findings.push((finding.clone(), run));
        }
        if unrecorded > 0 {
            let count = output::plural(unrecorded, "finding");
            page.remarks.push(format!("The time was up before the diagrams and logs of {count} were made."));
        }
        page.runs = findings::runs(found);
        page.exercised = pass::lines(found).join("\n");
        page.details = counters(found);
        page.curves = coverage::curves(found);
        page.unreached = coverage::unreached(found);
        output::write_text(path, &page.html())
    }

    fn is_out_of_time(&self) -> bool {
        self.budget.left_for_report(self.interrupt) == Some(Duration::ZERO)
    }

    /// Records the shrunk run, whose diagrams the page shows. It shares the time with the others of `left` findings.
    fn record(&self, failure: &rumormill_run::Failure, left: u32, folder: &Path) -> Option<Run> {
        if self.is_out_of_time() {
            return None;
        }
        let mut order = Order::new(failure.file.to_string_lossy());
        order.seed = failure.seed;
        order.record = Some(folder.into());
        // A run that is stopped has nothing to show, so a share is at least that of a few runs.
        let share = self.budget.left_for_report(self.interrupt).map(|time| (time / left).max(SHARE_MIN));
        let began = Instant::now();
        let is_over = || self.is_out_of_time() || share.is_some_and(|share| began.elapsed() >= share);
        let file = self.workbench.wait_until(self.workbench.resolve(order).ok()?, &is_over)?;
        file.outcome.filter(|outcome| *outcome != Outcome::Stopped)?;
        Run::open(&file.name, folder).ok()
    }
}

/// Says which of `total` mutants the same search has noticed. After an interrupt, `mutants` lacks some.
fn strength(mutants: &[Mutant], total: usize) -> Option<String> {
    let noticed = mutants.iter().filter(|mutant| matches!(mutant.fate, MutantFate::Noticed { .. })).count();
    let missed = Vec::from_iter(mutants.iter().filter(|mutant| mutant.fate == MutantFate::Missed).map(|it| &*it.name));
    let undecided = total.saturating_sub(noticed + missed.len());
    let all = output::plural(total as u64, "mutant");
    let mut text = format!("Noticed {noticed} of {all}, in which the servers lack one sync or lock each.");
    if !missed.is_empty() {
        text += &format!(" Not noticed: {}.", missed.join(", "));
    }
    if undecided > 0 {
        text += &format!(" {} got no verdict.", output::plural(undecided as u64, "mutant"));
    }
    (!mutants.is_empty()).then_some(text)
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
