//! Follows a running search: reports its steps, and saves the failures of whole programs before they are shrunk.
//!
//! Whole programs are real processes on simulated machines, as opposed to protocols that the simulator calls.

use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Once, PoisonError};

use rumormill_core::Outcome;
use rumormill_core::facts::quotation::without_output;
use rumormill_core::secrets::Masks;
use rumormill_experiment::{Problem, ProgramKind};
use rumormill_search::{Cause, Progress, Search, Table};
use rumormill_sim::{Report, Settings};

use super::prepared::NO_FAULT;
use super::{Prepared, Size};
use crate::saved::{self, Run, ending_of};

/// A progress report of a search.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum Step<'a> {
    /// A seed was tried. Seeds are reported in no particular order.
    Tried {
        /// The seed.
        seed: u64,
        /// The outcome of its run.
        outcome: Outcome,
    },
    /// A failing seed is being shrunk, in at most [`TRIES_MAX`](super::TRIES_MAX) runs.
    Shrinking {
        /// The seed.
        seed: u64,
        /// The number of runs tried.
        tries: u32,
        /// The size of the failing run before shrinking.
        was: Size,
        /// The size of the smallest run found that fails in the same way.
        now: Size,
    },
    /// A row of the [`Table`] was run.
    Tabled {
        /// The number of rows in the whole table, including those that have not run yet.
        rows: usize,
    },
    /// The [`Table`] is complete, and the seeds follow. The masks are [`Found::masks`](crate::Found::masks).
    Table(&'a Table, &'a Masks),
}

/// Puts the fields of [`Step::Shrinking`] into words.
#[must_use]
pub fn shrinking_progress(seed: u64, tries: u32, was: Size, now: Size) -> String {
    let Size { faults, .. } = now;
    format!("seed {seed} failed; shrinking: {faults} of {} faults and operations left after {tries} runs", was.faults)
}

/// The first failing run of a cause, as it was found.
pub(super) struct Unshrunk {
    pub(super) size: Size,
    /// The file that holds the run until its shrunk form is saved. Only runs of whole programs get one.
    file: Option<PathBuf>,
}

impl Unshrunk {
    pub(super) fn remove_file(&self) {
        if let Some(file) = &self.file {
            saved::remove(file);
        }
    }
}

impl Prepared {
    /// Builds the simulator's search for the time that is left, and has it report its steps to `progress`.
    pub(crate) fn watched_search<'a>(
        &'a self,
        progress: &'a (dyn Fn(Step<'_>) + Sync),
        cancel: &'a AtomicBool,
    ) -> Result<Search<'a>, Problem> {
        let time_left = self.time_left();
        let watcher = Watcher { prepared: self, progress, first_failing_row: Once::new() };
        Ok(self.search()?.time_budget(time_left).watch(move |event| watcher.handle(event), cancel))
    }

    /// Removes and returns the record of the first failing run of a cause.
    pub(super) fn take_unshrunk(&self, cause: &Cause) -> Option<Unshrunk> {
        self.unshrunk.lock().unwrap_or_else(PoisonError::into_inner).remove(&cause.key())
    }

    /// Records a failing run, if it is the first of its cause, and returns the size of that first run.
    /// `when_shrunk` is the phrase that tells the user when the run will be shrunk.
    fn record_unshrunk(&self, settings: &Settings, report: &Report, when_shrunk: &str) -> Size {
        let mut by_cause = self.unshrunk.lock().unwrap_or_else(PoisonError::into_inner);
        // The key does not depend on the seed, so any seed will do.
        let first = by_cause.entry(Cause::of(report, 0).key()).or_insert_with(|| Unshrunk {
            size: Size::of(settings, report),
            file: self.save_unshrunk(settings, report, when_shrunk),
        });
        first.size
    }

    /// Saves and announces a failure of whole programs before it is shrunk, since shrinking can take minutes.
    fn save_unshrunk(&self, settings: &Settings, report: &Report, when_shrunk: &str) -> Option<PathBuf> {
        if !self.runs_whole_programs() {
            return None;
        }
        let json = rumormill_search::Case::json_of(&self.subject().ok()?, settings, report);
        let ending = ending_of(report);
        let run = Run { json: &json, ends: &ending, explanation: &[], is_unshrunk: true };
        let file = self.save_run(&run, &self.request.failures);

        let name = match self.row_of(settings) {
            Some(fault) => format!("`{fault}`"),
            None => format!("seed {}", settings.seed),
        };
        // The note has only the first line of the ending. The rest of a crash report follows with the shrunk failure.
        let own_text = without_output(&ending);
        let first_line = own_text.lines().next().unwrap_or_default();
        let place = match &file {
            Ok(file) => format!("until then it is saved as {}", file.display()),
            Err(problem) => format!("it is not saved: {problem}"),
        };
        self.note(&format!("{name} {first_line}\n{when_shrunk}; {place}"));
        file.ok()
    }

    /// Whether the peers are whole programs: servers, Maelstrom nodes, or a Python program whose peers are machines.
    fn runs_whole_programs(&self) -> bool {
        match self.program_kind() {
            Some(ProgramKind::Servers | ProgramKind::Maelstrom) => true,
            Some(ProgramKind::Python) => self.protocol.may_have_machines(),
            _ => false,
        }
    }
}

/// Translates the simulator's progress into steps and notes.
struct Watcher<'a> {
    prepared: &'a Prepared,
    progress: &'a (dyn Fn(Step<'_>) + Sync),
    /// Limits the notes on failing rows to one.
    first_failing_row: Once,
}

impl Watcher<'_> {
    fn handle(&self, event: Progress<'_>) {
        match event {
            Progress::Tried { seed, outcome } => (self.progress)(Step::Tried { seed, outcome }),
            Progress::Tabled { rows, failed } => {
                if let Some(fault) = failed
                    && fault != NO_FAULT
                {
                    let text = format!("`{fault}` fails; completing the table");
                    self.first_failing_row.call_once(|| self.prepared.note(&text));
                }
                (self.progress)(Step::Tabled { rows });
            }
            Progress::Table(table) => (self.progress)(Step::Table(table, &self.prepared.protocol.masks())),
            Progress::Found { settings, report } => {
                self.prepared.record_unshrunk(settings, report, "it will be shrunk at the end");
            }
            Progress::Shrinking { tries, settings, report } => {
                let was = self.prepared.record_unshrunk(settings, report, "shrinking it");
                let now = Size::of(settings, report);
                (self.progress)(Step::Shrinking { seed: settings.seed, tries, was, now });
            }
            _ => {}
        }
    }
}
