//! The job that searches for a failure, as `rumormill explore` does.

use std::sync::atomic::{AtomicU64, Ordering};

use rumormill_experiment::{Experiment, Problem, Problems};
use rumormill_run::{Found, SearchRequest, Step, TRIES_MAX, Table, legend, shrinking_progress};
use rumormill_trace::formatting::{count, plural};
use serde_json::{Value, json};

use super::{Bench, Job, Verdict};

pub(crate) fn run(job: &Job, bench: &Bench, request: &SearchRequest) -> Result<(), Problems> {
    let experiment = bench.workbench.gallery.find(&request.run_request.experiment)?;
    let (first, last) = (*request.seeds.start(), *request.seeds.end());
    let seeds_total = if last == u64::MAX { None } else { Some(last - first + 1) };
    let (seeds_done, rows_done) = (AtomicU64::new(0), AtomicU64::new(0));
    let show = |step: Step<'_>| match step {
        Step::Tried { .. } => {
            let done = seeds_done.fetch_add(1, Ordering::Relaxed) + 1;
            job.show_progress(done, seeds_total, format!("{} tried", plural(done, "seed")));
            job.status().extend(json!({ "done": done }));
        }
        Step::Tabled { rows } => {
            let (done, rows) = (rows_done.fetch_add(1, Ordering::Relaxed) + 1, rows as u64);
            job.show_progress(done, Some(rows), format!("{} of {}", count(done), plural(rows, "row")));
        }
        Step::Table(table, _) => job.status().extend(json!({ "table": table_json(table, &experiment) })),
        Step::Shrinking { seed, tries, was, now } => {
            job.show_progress(tries.into(), Some(TRIES_MAX.into()), shrinking_progress(seed, tries, was, now));
        }
        _ => {}
    };
    let found = bench.workbench.search(request, show, &job.cancel)?;

    let mut status = job.status();
    let table = found.table.as_ref().map(|table| table_json(table, &experiment));
    let failing = Vec::from_iter(found.causes.iter().flat_map(|cause| &cause.seeds));
    status.extend(json!({ "table": table, "failing": failing, "summary": found.summary, "done": found.summary.seeds }));
    (status.verdict, status.lines) = result_of(&found);
    drop(status);
    if let Some(problem) = &found.unsaved {
        return Err(Problem::new(format!("the failure is not saved: {problem}")).into());
    }
    if let Some(failure) = &found.failure {
        job.record_failure(bench, &failure.file, json!(failure));
    } else if let Some(file) = &found.storm {
        job.record_failure(bench, file, json!({}));
    }
    Ok(())
}

/// Returns the verdict, which a search that was stopped before any failure lacks, and the lines that show it.
fn result_of(found: &Found) -> (Option<Verdict>, Vec<String>) {
    if let Some(failure) = &found.failure {
        return (Some(Verdict::Failed), failure.screen.clone());
    }
    if let Some(differing) = &found.nondeterminism {
        return (Some(Verdict::Failed), vec![format!("FAILED: seed {}: {}", differing.seed, differing.text)]);
    }
    let mut lines = vec![found.headline_without_failure()];
    lines.extend(found.evidence());
    if found.cancelled {
        return (None, lines);
    }
    let Some(why) = &found.inconclusive else { return (Some(Verdict::Passed), lines) };
    lines.push(format!("inconclusive: {}", why.text));
    (Some(Verdict::Inconclusive), lines)
}

/// Adds what the page needs: the legend, each cell's text, and each column's peer.
fn table_json(table: &Table, experiment: &Experiment) -> Value {
    let hosts = experiment.program().and_then(|program| program.arguments.get("hosts")?.as_array().cloned());
    let peer_of = |column: &String| {
        // A column is `NAME` or `tests in NAME`.
        let name = column.rsplit(' ').next()?;
        Some(hosts.as_ref()?.iter().position(|host| host["name"] == name)? + 1)
    };
    let mut body = json!(table);
    body["peers"] = table.services.iter().map(peer_of).collect();
    body["legend"] = legend(table).into();
    for (index, row) in table.rows.iter().enumerate() {
        for (column, cell) in row.cells.iter().enumerate() {
            body["rows"][index]["cells"][column]["text"] = cell.to_string().into();
        }
    }
    body
}
