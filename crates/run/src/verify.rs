//! Verifies a saved failure on today's code, experiment and variables: see [`rumormill_sim::verification`].

mod today;

use std::path::{Path, PathBuf};

use rumormill_experiment::{Experiment, Problem, Problems};
use rumormill_sim::search::{Case, Counterexample, Search};
use rumormill_sim::verification::{Goal, Verification};
use serde::Serialize;

use crate::explore::screen;
use crate::found_by::FoundBy;
use crate::registry::own_projects;
use crate::saved::{Run, ending_of, save};
use crate::{Order, Workbench};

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
    /// `save` gets the run that fails, unless that is the saved run itself.
    fn of(
        verification: Verification,
        save: impl FnOnce(&Counterexample) -> Result<Option<PathBuf>, Problem>,
    ) -> Result<Self, Problem> {
        let mut verified = Self { text: verification.to_string(), verification, screen: Vec::new(), neighbour: None };
        let Verification { counterexample: Some(found), runs, has_new_faults, .. } = &verified.verification else {
            return Ok(verified);
        };
        let violation = found.report.violations.first().map(crate::checks::recorded);
        verified.screen = screen(&found.story, violation.as_ref(), found.report.failure.as_deref(), "");
        if *runs > 0 || *has_new_faults {
            verified.neighbour = save(found)?;
        }
        Ok(verified)
    }

    fn doubting(doubt: String) -> Self {
        let mut verification = Verification::default();
        verification.withdraw(doubt);
        Self { text: verification.to_string(), verification, screen: Vec::new(), neighbour: None }
    }
}

/// What to verify, and how.
struct Task<'a> {
    /// The user's own options. It names the failure's file.
    order: Order,
    failure: Experiment,
    /// Release 0.1.0 has saved only the experiment file.
    case: Option<Case>,
    goal: &'a Goal<'a>,
    folder: Option<&'a Path>,
}

impl Workbench {
    /// Runs a saved failure, its neighbours and a new search. `order` names its file, which must have been
    /// [opened](Workbench::open), and has the threads of that search. Another run that fails is saved in `folder`.
    ///
    /// # Errors
    /// When the file is no saved failure, or cannot be run.
    pub fn verify(&self, mut order: Order, goal: &Goal<'_>, folder: Option<&Path>) -> Result<Verified, Problems> {
        let mut failure = self.gallery.find(&order.experiment)?;
        if !failure.is_saved_run() {
            let problem = Problem::new("it is no saved failure").next("pass a file that `rumormill explore` has saved");
            return Err(problem.in_file(&order.experiment).into());
        }
        order.seed = failure.seed().unwrap_or(order.seed);
        let [json, star] = ["json", "star"].map(|ending| Path::new(&order.experiment).with_extension(ending));
        let case = json.exists().then(|| Case::read(&json)).transpose();
        let case = case.map_err(|why| Problem::new(why).in_file(json.to_string_lossy()))?;
        if let Ok(twin) = self.gallery.find(&star.to_string_lossy())
            && order.experiment.ends_with(".json")
            && twin.is_saved_run()
            && (own_projects::is_in_current_project(&star) || twin.program().is_some() && own_projects::is_own(&twin))
        {
            failure = twin;
        }
        let task = Task { order, failure, case, goal, folder };
        match FoundBy::of(&task.failure) {
            Some(found_by) if today::exists(&found_by, &self.gallery) => self.verify_today(&task, &found_by),
            Some(FoundBy { experiment, .. }) => {
                let doubt = format!("{experiment} is gone, so only its saved copy was judged; search again");
                self.verify_as_saved(&task, Some(doubt))
            }
            None => self.verify_as_saved(&task, today::change_of_hosts(&task.failure, &self.gallery)),
        }
    }

    /// Verifies a failure whose experiment is unknown, such as that of a Rust test, with the settings that it has saved.
    fn verify_as_saved(&self, task: &Task<'_>, doubt: Option<String>) -> Result<Verified, Problems> {
        let Task { order, case, goal, folder, .. } = task;
        let resolved = self.resolve(Order { threads: 1, ..order.clone() })?;
        let protocol = self.protocol_of(&resolved.experiment)?;
        let subject = protocol.subject(&resolved.checks(&protocol.properties())?);
        let subject = subject.ok_or_else(|| Problem::new("its protocol cannot be explored"))?;
        let settings = resolved.settings();
        let search = Search::around(subject, case.as_ref(), &settings).threads(order.threads);
        let verification = search.verify(case.as_ref(), Some(&settings), goal);
        let mut verification = verification.map_err(|why| Problem::new(why).in_file(&order.experiment))?;
        if let Some(doubt) = &doubt {
            verification.withdraw(doubt.clone());
        }
        let mut verified = Verified::of(verification, |found| {
            let ends = &ending_of(&found.report);
            let run = Run { json: &found.json, ends, explanation: &found.explanation, is_unshrunk: false };
            folder.map(|folder| save(&resolved, protocol.program(), &run, None, folder)).transpose()
        })?;
        if let Some(doubt) = doubt.filter(|_| verified.verification.doubt.is_none()) {
            verified.text += &format!(", but {doubt}");
        }
        Ok(verified)
    }
}
