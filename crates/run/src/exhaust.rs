//! Checks an experiment exhaustively, and saves its counterexample as an experiment file.

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;

use rumormill_experiment::{Problem, Problems};
use rumormill_search::{Exhaustive, Progress, Verdict};

use super::explore::Prepared;
use super::variants::Variants;
use super::{Mode, Resolved, RunRequest, SearchRequest, Workbench};

/// The result of [`Workbench::exhaust`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Exhausted {
    /// What was proved or found.
    pub verdict: Verdict,
    /// The experiment file of the verdict's counterexample, and a line of code that replays it as a test.
    pub saved: Option<(PathBuf, String)>,
    /// Why the counterexample could not be saved.
    pub unsaved: Option<String>,
}

impl Workbench {
    /// Checks a request exhaustively, with the first of the search's seeds and none of the experiment's `explore`
    /// values. `configure` sets the check's other options.
    ///
    /// # Errors
    /// When the request is invalid, or its protocol cannot be checked exhaustively. A counterexample that cannot be
    /// saved is no error: see [`Exhausted::unsaved`].
    pub fn exhaust(
        &self,
        request: &SearchRequest,
        configure: impl FnOnce(Exhaustive<'_>) -> Exhaustive<'_>,
        progress: impl Fn(Progress<'_>) + Sync,
        cancel: &AtomicBool,
    ) -> Result<Exhausted, Problems> {
        let run_request = RunRequest { mode: Mode::Sim, threads: 1, ..request.run_request.clone() };
        let resolved = Resolved::of(self.gallery.find(&run_request.experiment)?, run_request.clone(), &self.registry)?;
        let unguided = SearchRequest { run_request, is_guided: false, ..request.clone() };
        let protocol = self.protocol_of(&resolved.experiment)?;
        let prepared = Prepared::new(self, &unguided, Variants::new(vec![resolved]), protocol)?;
        let check = Exhaustive::of(prepared.search()?.watch(progress, cancel));
        let verdict = configure(check).run().map_err(Problem::of)?;
        let mut exhausted = Exhausted { verdict, saved: None, unsaved: None };
        if let Some(found) = &exhausted.verdict.counterexample {
            match prepared.save(found, &request.failures) {
                Ok(saved) => exhausted.saved = Some(saved),
                Err(problem) => exhausted.unsaved = Some(problem.to_string()),
            }
        }
        Ok(exhausted)
    }
}
