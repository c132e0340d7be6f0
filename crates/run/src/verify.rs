//! Checks whether a saved failure is fixed, on the current code, experiment and environment variables.
//!
//! [`rumormill_search::verification`] has the method. It runs the failure's *neighbours*: runs with the same faults and
//! another timing. A *doubt* is a reason why passing runs would not prove a fix, such as a check that was removed.

mod today;

use std::path::{Path, PathBuf};

use rumormill_experiment::{Experiment, Problem, Problems};
use rumormill_search::verification::{Goal, Verification};
use rumormill_search::{Case, Counterexample, Search};
use serde::Serialize;

use crate::explore::screen;
use crate::found_by::FoundBy;
use crate::registry::own_projects;
use crate::saved::{Run, ending_of, save};
use crate::{RunRequest, Workbench};

/// The result of [`Workbench::verify`].
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Verified {
    /// The verdict.
    #[serde(flatten)]
    pub verification: Verification,
    /// The verdict in a sentence.
    pub text: String,
    /// The run that fails, as lines.
    pub screen: Vec<String>,
    /// The experiment file of that run, if it is a neighbour and was saved.
    pub neighbour: Option<PathBuf>,
}

impl Verified {
    /// Describes a verdict. If a run fails and is not the saved run itself, it is passed to `save`.
    fn of(
        verification: Verification,
        save: impl FnOnce(&Counterexample) -> Result<Option<PathBuf>, Problem>,
    ) -> Result<Self, Problem> {
        let mut verified = Self::from_verdict(verification);
        let Some(found) = &verified.verification.counterexample else {
            return Ok(verified);
        };
        let violation = found.report.violations.first().map(crate::checks::recorded);
        verified.screen = screen(&found.story, violation.as_ref(), found.report.failure.as_deref(), "");
        let is_another_run = verified.verification.runs > 0 || verified.verification.has_new_faults;
        if is_another_run {
            verified.neighbour = save(found)?;
        }
        Ok(verified)
    }

    /// Returns the verdict "cannot tell" for a failure that could not be run, with `doubt` as the reason.
    fn cannot_tell(doubt: String) -> Self {
        let mut verification = Verification::default();
        verification.withdraw(doubt);
        Self::from_verdict(verification)
    }

    fn from_verdict(verification: Verification) -> Self {
        Self { text: verification.to_string(), verification, screen: Vec::new(), neighbour: None }
    }
}

/// What to verify, and how.
struct Task<'a> {
    /// The user's options. Their `experiment` is the path of the failure's file.
    run_request: RunRequest,
    /// The failure, as the experiment that was saved.
    failure: Experiment,
    /// The failure's JSON file. A failure of release 0.1.0 has none.
    case: Option<Case>,
    goal: &'a Goal<'a>,
    /// Where to save another run that fails.
    folder: Option<&'a Path>,
}

impl Workbench {
    /// Runs a saved failure, its neighbours and a new search. `run_request` names its file, which must have been
    /// [opened](Workbench::open), and has the threads of that search. Another run that fails is saved in `folder`.
    ///
    /// # Errors
    /// When the file is not a saved failure, or cannot be run.
    pub fn verify(
        &self,
        mut run_request: RunRequest,
        goal: &Goal<'_>,
        folder: Option<&Path>,
    ) -> Result<Verified, Problems> {
        let opened = self.gallery.find(&run_request.experiment)?;
        if !opened.is_saved_run() {
            let problem = Problem::new("this file is not a saved failure")
                .next("pass one of the files that `rumormill explore` writes to failures/");
            return Err(problem.in_file(&run_request.experiment).into());
        }
        run_request.seed = opened.seed().unwrap_or(run_request.seed);
        let case = read_case(&run_request.experiment)?;
        let failure = self.trusted_experiment_beside(&run_request.experiment).unwrap_or(opened);
        let task = Task { run_request, failure, case, goal, folder };

        let Some(found_by) = FoundBy::of(&task.failure) else {
            return self.verify_as_saved(&task, today::change_of_hosts(&task.failure, &self.gallery));
        };
        if !today::exists(&found_by, &self.gallery) {
            let doubt = format!(
                "{} is gone, so only the copy in the failure's file was run; search again",
                found_by.experiment
            );
            return self.verify_as_saved(&task, Some(doubt));
        }
        self.verify_today(&task, &found_by)
    }

    /// Returns the `.star` file that was saved with a `.json` file. An experiment file can name any program, so it
    /// must be in the current project, or be one that this user has saved or run.
    fn trusted_experiment_beside(&self, json_file: &str) -> Option<Experiment> {
        if !json_file.ends_with(".json") {
            return None;
        }
        let path = Path::new(json_file).with_extension("star");
        let experiment = self.gallery.find(&path.to_string_lossy()).ok()?;
        if !experiment.is_saved_run() {
            return None;
        }
        let is_trusted = own_projects::is_in_current_project(&path)
            || (experiment.program().is_some() && own_projects::is_own(&experiment));
        if is_trusted { Some(experiment) } else { None }
    }

    /// Verifies a failure with its saved settings, because its experiment is unknown, as that of a Rust test is.
    fn verify_as_saved(&self, task: &Task<'_>, doubt: Option<String>) -> Result<Verified, Problems> {
        let Task { run_request, case, goal, folder, .. } = task;
        let resolved = self.resolve(RunRequest { threads: 1, ..run_request.clone() })?;
        let protocol = self.protocol_of(&resolved.experiment)?;
        let subject = protocol.subject(&resolved.checks(&protocol.properties())?);
        let subject = subject
            .ok_or_else(|| Problem::new("the failure's protocol does not support searches, which verify needs"))?;
        let settings = resolved.settings();
        let search = Search::around(subject, case.as_ref(), &settings).threads(run_request.threads);
        let verification = search.verify(case.as_ref(), Some(&settings), goal, u64::MAX);
        let mut verification = verification.map_err(|why| Problem::of(why).in_file(&run_request.experiment))?;
        if let Some(doubt) = &doubt {
            verification.withdraw(doubt.clone());
        }
        let mut verified = Verified::of(verification, |found| {
            let Some(folder) = folder else { return Ok(None) };
            let ends = &ending_of(&found.report);
            let run = Run { json: &found.json, ends, explanation: &found.explanation, is_unshrunk: false };
            save(&resolved, protocol.program(), &run, None, folder).map(Some)
        })?;
        // The verdict "still fails" stands in spite of a doubt, which its sentence then lacks.
        if let Some(doubt) = doubt
            && verified.verification.doubt.is_none()
        {
            verified.text += &format!(", but {doubt}");
        }
        Ok(verified)
    }
}

/// Reads the JSON file of the failure in `file`, if it has one.
fn read_case(file: &str) -> Result<Option<Case>, Problem> {
    let path = Path::new(file).with_extension("json");
    if !path.exists() {
        return Ok(None);
    }
    match Case::read(&path) {
        Ok(case) => Ok(Some(case)),
        Err(why) => Err(Problem::of(why).in_file(path.to_string_lossy())),
    }
}
