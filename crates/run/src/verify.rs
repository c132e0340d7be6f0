//! Verifies a saved failure on today's code: see [`rumormill_sim::verification`].

use std::path::{Path, PathBuf};

use rumormill_core::property::label;
use rumormill_experiment::{Problem, Problems};
use rumormill_sim::search::Case;
use rumormill_sim::verification::{Goal, Status, Verification};
use serde::Serialize;

use crate::checks::{EXCEPT, RECOVERS};
use crate::explore::screen;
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
    /// Passes prove nothing about a property that was not checked.
    fn withdraw(&mut self, property: &str) {
        self.verification.status = Status::CannotTell;
        self.verification.confidence = 0.0;
        self.verification.passes = 0;
        self.text =
            format!("cannot tell: {} was not checked; restore that property, and do not skip it", label(property));
    }
}

impl Workbench {
    /// Runs a saved failure and its neighbours. `order` names its file, which must have been [opened](Workbench::open).
    /// A neighbour that fails is saved in `folder`.
    ///
    /// # Errors
    /// When the file is no saved failure, or cannot be run.
    pub fn verify(&self, mut order: Order, goal: &Goal<'_>, folder: Option<&Path>) -> Result<Verified, Problems> {
        let experiment = self.gallery.find(&order.experiment)?;
        let file = order.experiment.clone();
        let json = Path::new(&file).with_extension("json");
        if !experiment.is_saved_run() {
            let problem = Problem::new("it is no saved failure").next("pass a file that `rumormill explore` has saved");
            return Err(problem.in_file(&file).into());
        }
        order.seed = experiment.seed().unwrap_or(order.seed);
        let skips_recovery = order.check.iter().flatten().any(|name| name.strip_prefix(EXCEPT) == Some(RECOVERS));
        let resolved = self.resolve(order)?;
        let protocol = self.protocol_of(&resolved.experiment)?;
        let checks = resolved.checks(&protocol.properties())?;
        let subject = protocol.subject(&checks);
        let subject = subject.ok_or_else(|| Problem::new("its protocol cannot be explored"))?;
        // Release 0.1.0 has saved only the experiment file.
        let case = json.exists().then(|| Case::read(&json)).transpose();
        let case = case.map_err(|why| Problem::new(why).in_file(json.to_string_lossy()))?;
        let verification = subject.verify(case.as_ref(), &resolved.settings(), goal);
        let verification = verification.map_err(|why| Problem::new(why).in_file(&file))?;

        let mut verified =
            Verified { text: verification.to_string(), verification, screen: Vec::new(), neighbour: None };
        let unchecked = match case.as_ref().and_then(Case::property) {
            Some(property) => Some(property).filter(|property| !checks.iter().any(|name| name == property)),
            None => skips_recovery.then_some(RECOVERS),
        };
        if let Some(property) = unchecked.filter(|_| verified.verification.counterexample.is_none()) {
            verified.withdraw(property);
        }
        if let Some(found) = &verified.verification.counterexample {
            let violation = found.report.violations.first().map(crate::checks::recorded);
            verified.screen = screen(&found.story, violation.as_ref(), found.report.failure.as_deref(), "");
            let ends = &ending_of(&found.report);
            let run = Run { json: &found.json, ends, explanation: &found.explanation, is_unshrunk: false };
            let folder = folder.filter(|_| verified.verification.runs > 0);
            verified.neighbour = folder.map(|folder| save(&resolved, protocol.program(), &run, folder)).transpose()?;
        }
        Ok(verified)
    }
}
