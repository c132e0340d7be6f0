//! Turns the simulator's findings into the result of a search: names and saves the failures, and judges a pass.

use std::path::PathBuf;
use std::time::Duration;

use rumormill_experiment::{Problem, Problems, ProgramKind};
use rumormill_search::testing::Summary;
use rumormill_search::{Cause, Counterexample, Finding, Findings, Gap, Inconclusive, Table};
use rumormill_sim::subject::code::CodeReached;

use super::naming::Source;
use super::{Failure, Found, Nondeterminism, Prepared};
use crate::mistakes::{is_unfinished, mistake, visible_breakpoint};
use crate::saved::Run;

const RACES_WITHOUT_KEYS: &str =
    "races between system calls, since this machine has no protection keys (pku in /proc/cpuinfo)";

impl Prepared {
    /// Saves the failures among the findings, and returns the result of the search.
    ///
    /// # Errors
    /// When a seed's settings are invalid, or a failure only shows a mistake in the experiment.
    pub(crate) fn conclude(&self, findings: Findings) -> Result<Found, Problems> {
        let Findings { mut summary, finding, further, causes, mut inconclusive, is_cancelled, table, growth, .. } =
            findings;
        let mut saver = Saver::new(self, causes, is_cancelled);
        let mut failures = Vec::new();
        let mut nondeterminism = None;
        // The first failure is saved first, since once the time is up, no later one is examined for a mistake.
        match finding {
            Some(Finding::Counterexample(first)) => failures.push(saver.save_failure(*first)?),
            Some(Finding::Nondeterminism { seed, text }) => nondeterminism = Some(Nondeterminism { seed, text }),
            Some(Finding::Invalid { seed, text }) => {
                let message = format!("seed {seed}: {text}");
                if further.is_empty() {
                    return Err(Problem::new(message).into());
                }
                // An error would lose the other failures. The invalid seed is still listed among the causes.
                self.note(&message);
            }
            None => {}
        }
        for counterexample in further {
            failures.push(saver.save_failure(counterexample)?);
        }

        let ended_without_failure = failures.is_empty() && nondeterminism.is_none() && !is_cancelled;
        if ended_without_failure && inconclusive.is_none() {
            inconclusive = self.lack_of_checks(&summary, table.as_ref());
        }
        let has_passed = ended_without_failure && inconclusive.is_none();
        let mut storm = None;
        if let Some(why) = &mut inconclusive {
            self.adapt_advice(why);
            storm = saver.save_storm(why);
        }
        summary.hidden_races = if self.protocol.hides_breakpoints() { None } else { Some(RACES_WITHOUT_KEYS) };

        // Nondeterminism is reported in place of the first failure.
        let failure = if failures.is_empty() || nondeterminism.is_some() { None } else { Some(failures.remove(0)) };
        Ok(Found {
            table,
            masks: self.protocol.masks(),
            basis: if has_passed { self.basis.clone() } else { Vec::new() },
            held: summary.seeds,
            cancelled: is_cancelled,
            failure,
            further: failures,
            nondeterminism,
            faults_planned: summary.faults_planned,
            faults_applied: summary.faults_applied,
            causes: saver.causes,
            inconclusive,
            storm,
            unsaved: saver.unsaved,
            checked: summary.properties.iter().map(ToString::to_string).collect(),
            summary,
            safeguards: self.protocol.mutants(),
            mutant: self.protocol.mutant(),
            growth,
            code: demangled(self.protocol.code_reached()),
            snapshot_obstacles: self.protocol.snapshot_obstacles(),
        })
    }

    /// Returns why a search is inconclusive if it has had no run or no property to check.
    fn lack_of_checks(&self, summary: &Summary, table: Option<&Table>) -> Option<Inconclusive> {
        if summary.seeds == 0 && !table.is_some_and(Table::has_faults) {
            return Some(Inconclusive::without_runs());
        }
        let has_properties = !summary.properties.is_empty() || !summary.vacuous.is_empty();
        if has_properties || self.experiment().allowed_gaps().contains(&Gap::NoEvidence) {
            return None;
        }
        Some(Inconclusive::without_properties())
    }

    /// Adapts the advice on how to allow a gap, for users who have no experiment file to write that in.
    fn adapt_advice(&self, why: &mut Inconclusive) {
        if self.experiment().is_compose_file() {
            why.omit_waiver();
        } else if self.program_kind() == Some(ProgramKind::Maelstrom) {
            why.offer_flag();
        }
    }

    /// Returns the mistake in the experiment, if a counterexample shows that and no bug of the protocol.
    fn mistake_of(&self, found: &Counterexample) -> Option<Problem> {
        if let Some(problem) = visible_breakpoint(&*self.protocol, &found.settings, &self.checked) {
            return Some(problem);
        }
        let violated = found.report.violations.first().map(|violation| &*violation.property);
        if !is_unfinished(found.report.outcome, violated) {
            return None;
        }
        mistake(self.experiment(), &*self.protocol, &found.settings)
    }
}

/// Saves the failing runs of a search that has ended.
struct Saver<'a> {
    prepared: &'a Prepared,
    source: Source,
    /// The causes of all failures, with their final names.
    causes: Vec<Cause>,
    is_cancelled: bool,
    has_looked_for_mistake: bool,
    /// Why the last file that could not be written is missing.
    unsaved: Option<String>,
}

impl<'a> Saver<'a> {
    fn new(prepared: &'a Prepared, causes: Vec<Cause>, is_cancelled: bool) -> Self {
        let source = Source::new(prepared.protocol.program().map(|program| &*program.folder));
        let causes = source.name_all(causes);
        Self { prepared, source, causes, is_cancelled, has_looked_for_mistake: false, unsaved: None }
    }

    /// Saves a shrunk counterexample in place of its unshrunk run, and describes it.
    ///
    /// # Errors
    /// When the counterexample only shows a mistake in the experiment.
    fn save_failure(&mut self, found: Counterexample) -> Result<Failure, Problem> {
        let prepared = self.prepared;
        let unshrunk = prepared.take_unshrunk(&Cause::of(&found.report, found.settings.seed));
        if let Some(mistake) = self.look_for_mistake(&found) {
            if let Some(unshrunk) = &unshrunk {
                unshrunk.remove_file();
            }
            return Err(mistake);
        }

        let saved = prepared.save(&found, &prepared.request.failures);
        let row = prepared.row_of(&found.settings);
        let cause = found.cause();
        let mut failure = Failure::of(found, unshrunk.as_ref().map(|unshrunk| unshrunk.size), row);
        match saved {
            Ok((file, test)) => {
                failure.file = file;
                failure.test = test;
                if let Some(unshrunk) = &unshrunk {
                    unshrunk.remove_file();
                }
            }
            // The unshrunk file stays, as the only copy of the failure.
            Err(problem) => self.unsaved = Some(problem.to_string()),
        }
        failure.name = self.source.name_among(&self.causes, cause);
        failure.has_hosts = matches!(prepared.program_kind(), Some(ProgramKind::Servers | ProgramKind::Maelstrom));
        Ok(failure)
    }

    /// Looks for a mistake in the experiment. That takes runs, so only one failure gets them once the time is up.
    fn look_for_mistake(&mut self, found: &Counterexample) -> Option<Problem> {
        let is_over = self.is_cancelled || self.prepared.time_left() == Some(Duration::ZERO);
        if is_over && self.has_looked_for_mistake {
            return None;
        }
        self.has_looked_for_mistake = true;
        self.prepared.mistake_of(found)
    }

    /// Takes the run with a message storm or an endless loop out of `why`, if there is one, and saves it.
    fn save_storm(&mut self, why: &mut Inconclusive) -> Option<PathBuf> {
        let json = why.run.take()?;
        let ends = if why.gap == Gap::Storm { "violates no_storm" } else { "does not end" };
        let run = Run { json: &json, ends, explanation: &[], is_unshrunk: false };
        match self.prepared.save_run(&run, &self.prepared.request.failures) {
            Ok(file) => Some(file),
            Err(problem) => {
                self.unsaved = Some(problem.to_string());
                None
            }
        }
    }
}

/// Replaces the symbols of C++ functions by their names in the source, and sorts each file's list again.
fn demangled(mut code: CodeReached) -> CodeReached {
    for file in &mut code.files {
        for name in &mut file.never_reached {
            if let Some(readable) = demangle(name) {
                *name = readable;
            }
        }
        file.never_reached.sort();
    }
    code
}

fn demangle(symbol: &str) -> Option<String> {
    if !symbol.starts_with("_Z") {
        return None;
    }
    cpp_demangle::Symbol::new(symbol.as_bytes()).ok()?.demangle().ok()
}
