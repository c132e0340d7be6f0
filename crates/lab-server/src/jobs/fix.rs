//! The jobs on a saved failure: `rumormill verify` and `rumormill pack`.

use std::path::Path;
use std::time::{Duration, Instant};

use rumormill_experiment::Problems;
use rumormill_run::RunRequest;
use rumormill_search::verification::{CONFIDENCE, Goal, Status};
use serde_json::json;

use super::{Bench, Job, Verdict};

/// Verifies the failure whose file `run_request` names. Another run that fails is saved beside it.
pub(crate) fn verify(job: &Job, bench: &Bench, run_request: RunRequest, budget: Duration) -> Result<(), Problems> {
    let began = Instant::now();
    let is_over = |passes: u32, needed: u32| {
        job.show_progress(passes.into(), Some(needed.into()), format!("{passes} of {needed} runs with other timing"));
        job.is_cancelled() || began.elapsed() >= budget
    };
    let goal = Goal { confidence: CONFIDENCE, is_over: &is_over };
    let workbench = bench.workbench.clone().open(&run_request.experiment)?;
    let verified = workbench.verify(run_request, &goal, bench.workbench.gallery.home())?;

    let mut status = job.status();
    status.verdict = Some(match verified.verification.status {
        Status::Fixed => Verdict::Passed,
        Status::CannotTell => Verdict::Inconclusive,
        _ => Verdict::Failed,
    });
    status.lines = [vec![verified.text], verified.screen].concat();
    drop(status);
    if let Some(file) = &verified.neighbour {
        job.record_failure(bench, file, json!({}));
    }
    Ok(())
}

/// Packs the failure in `file` into an archive beside it. Only the command line can add private files or secrets.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn pack(job: &Job, bench: &Bench, file: &Path) -> Result<(), Problems> {
    let name = file.to_string_lossy();
    let workbench = bench.workbench.clone().open(&name)?;
    job.show_progress(0, Some(2), "running the failure, to see which files it reads".into());
    let packing = workbench.prepare_pack(&name, false)?;
    if let Err(problem) = packing.refuse_private_files() {
        let command = format!("`rumormill pack {}`", file.display());
        return Err(rumormill_experiment::Problem::new(format!("{problem}. These are options of {command}")).into());
    }
    if job.is_cancelled() {
        return Ok(());
    }
    job.show_progress(1, Some(2), "writing the pack, and replaying it".into());
    let path = file.with_extension("pack");
    let is_identical = workbench.write_pack(&packing, &path)?;
    job.status().lines = packing.describe(&path, is_identical);
    Ok(())
}

#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
pub(crate) fn pack(_: &Job, _: &Bench, _: &Path) -> Result<(), Problems> {
    Err(rumormill_experiment::Problem::new("packs need Linux on x86-64").into())
}
