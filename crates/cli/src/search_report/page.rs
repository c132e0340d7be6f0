//! `--report FILE`: writes the result of a search as a self-contained page.

use std::path::Path;
use std::time::{Duration, Instant};

use rumormill_core::Outcome;
use rumormill_core::secrets::Masks;
use rumormill_run::{Cell, Effect, Found, Mutant, MutantFate, Row, RunRequest, Table, legend};
use rumormill_trace::{Finding, Run, SearchPage, SearchRow, Trend};

use super::{Reporter, counters, coverage, findings, headline, table, unfinished_shrinking, untried_rows};
use crate::{Failure, heartbeat, output, temp_dir};

/// The least time for recording one finding's run. A run that is stopped early has nothing to show.
const SHARE_MIN: Duration = Duration::from_secs(1);

impl Reporter<'_> {
    /// Writes the page to `path`. The failure of each finding is run again, to record its diagrams and logs.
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
        page.outcome = outcome(found, all, doubt);
        page.remarks = remarks(found, doubt, mutants);
        if let Some(table) = &found.table {
            page.services.clone_from(&table.services);
            page.rows = table.rows.iter().map(|row| self.page_row(table, row, &found.masks)).collect();
            page.legend = legend(table);
        }
        // The recordings are read when the page is rendered, so their folder must live until then.
        let folder = temp_dir::folder("report").map_err(Failure::run)?;
        self.add_findings(&mut page, found, all, folder.path());
        page.runs = found.runs();
        page.exercised = found.exercised().join("\n");
        page.details = counters(found);
        page.curves = coverage::curves(found);
        page.unreached = coverage::unreached(found);
        output::write_text(path, &page.html())
    }

    fn page_row(&self, table: &Table, row: &Row, masks: &Masks) -> SearchRow {
        SearchRow {
            fault: row.fault.clone(),
            cells: row.cells.iter().map(|cell| (css_class(cell), cell.to_string())).collect(),
            failure: table::hidden_failure(row).map(String::from),
            command: self.command.of(table, row, masks),
        }
    }

    /// Adds each finding to the page, with a recording in `folder` of its shrunk run if the time allows one.
    fn add_findings(&self, page: &mut SearchPage, found: &Found, all: &[Finding], folder: &Path) {
        let mut unrecorded = 0;
        for (done, finding) in all.iter().enumerate() {
            heartbeat::say(|| format!("writing the report: finding {} of {}", done + 1, all.len()));
            let mut run = None;
            if let Some(failure) = findings::failure_named(found, &finding.name) {
                let left = all[done..].iter().filter(|finding| finding.trend != Trend::Gone).count() as u32;
                run = self.record(failure, left, folder);
                if run.is_none() && self.budget.left_for_report(self.interrupt).is_some() {
                    unrecorded += 1;
                }
            }
            page.findings.push((finding.clone(), run));
        }
        if unrecorded > 0 {
            let count = output::plural(unrecorded, "finding");
            page.remarks.push(format!("The time was up before the diagrams and logs of {count} were made."));
        }
    }

    fn is_out_of_time(&self) -> bool {
        self.budget.left_for_report(self.interrupt) == Some(Duration::ZERO)
    }

    /// Records a failure's shrunk run. The remaining time is divided among `left` findings, this one included.
    fn record(&self, failure: &rumormill_run::Failure, left: u32, folder: &Path) -> Option<Run> {
        if self.is_out_of_time() {
            return None;
        }
        let mut run_request = RunRequest::new(failure.file.to_string_lossy());
        run_request.seed = failure.seed;
        run_request.record = Some(folder.into());
        let share = self.budget.left_for_report(self.interrupt).map(|time| (time / left).max(SHARE_MIN));
        let began = Instant::now();
        let is_over = || self.is_out_of_time() || share.is_some_and(|share| began.elapsed() >= share);
        let file = self.workbench.wait_until(self.workbench.resolve(run_request).ok()?, &is_over)?;
        if matches!(file.outcome, None | Some(Outcome::Stopped)) {
            return None;
        }
        Run::open(&file.name, folder).ok()
    }
}

/// Returns the outcome that colours the page's verdict, or `None` if the search is inconclusive or interrupted.
fn outcome(found: &Found, all: &[Finding], doubt: Option<&str>) -> Option<Outcome> {
    if all.iter().any(findings::is_open) {
        Some(found.failure.as_ref().map_or(Outcome::Failed, |failure| failure.outcome))
    } else if found.cancelled || doubt.is_some() {
        None
    } else {
        Some(Outcome::Completed)
    }
}

/// Returns the sentences that qualify the verdict.
fn remarks(found: &Found, doubt: Option<&str>, mutants: &[Mutant]) -> Vec<String> {
    let mut remarks = Vec::new();
    if let Some(why) = doubt {
        remarks.push(format!("Inconclusive: {why}"));
    }
    if found.cancelled && !found.causes.is_empty() {
        remarks.push("The search was interrupted.".into());
    }
    remarks.extend(untried_rows(found));
    remarks.extend_from_slice(&found.basis);
    if !mutants.is_empty() {
        remarks.push(mutation_score(mutants, found.safeguards.len()));
    }
    remarks.extend(unfinished_shrinking(found));
    remarks
}

/// Says which of `total` mutants the same search has noticed. After an interrupt, `mutants` lacks some.
fn mutation_score(mutants: &[Mutant], total: usize) -> String {
    let noticed = mutants.iter().filter(|mutant| matches!(mutant.fate, MutantFate::Noticed { .. })).count();
    let missed: Vec<&str> =
        mutants.iter().filter(|mutant| mutant.fate == MutantFate::Missed).map(|mutant| mutant.name.as_str()).collect();
    let undecided = total.saturating_sub(noticed + missed.len());
    let all = output::plural(total as u64, "mutant");
    let mut text = format!("Noticed {noticed} of {all}, in which the servers lack one sync or lock each.");
    if !missed.is_empty() {
        text += &format!(" Not noticed: {}.", missed.join(", "));
    }
    if undecided > 0 {
        text += &format!(" {} got no verdict.", output::plural(undecided as u64, "mutant"));
    }
    text
}

fn css_class(cell: &Cell) -> &'static str {
    match cell.effect {
        Effect::Unaffected => "unaffected",
        Effect::Unchecked => "unchecked",
        Effect::FailsRequests => "fails_requests",
        Effect::Recovers => "recovers",
        Effect::Restarts => "restarts",
        Effect::NeverRecovers => "never_recovers",
        _ => "unknown",
    }
}
