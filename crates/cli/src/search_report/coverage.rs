//! Describes the code coverage of a search, for the terminal and for the page.
//!
//! A file here is an executable or a library. Edges are those of the control flow, and are counted only in programs
//! that are instrumented for Antithesis.

use rumormill_run::{FileReached, Found};
use rumormill_trace::{CoverageCurve, UnreachedFunctions};

use crate::output;

/// The maximum number of files that are named on the terminal.
const FILES_MAX: usize = 3;

/// The note for a search that had to turn coverage off. Coverage is recorded with breakpoints, which can change a
/// run, as they do for a program that hashes its own code.
pub(super) const GIVEN_UP: &str =
    "runs have differed, so the search was repeated without its breakpoints for code coverage";

/// Formats how many of a file's functions were reached.
fn share_of(file: &FileReached) -> String {
    format!("{} of {}", output::count(file.reached), output::plural(file.functions, "function"))
}

/// Summarizes the coverage in one line, which is empty if no program's coverage was measured.
pub(super) fn line(found: &Found) -> String {
    let mut parts = Vec::new();
    for file in found.code.files.iter().take(FILES_MAX) {
        let name = file.path.rsplit('/').next().unwrap_or_default();
        parts.push(format!("{} of {name}", share_of(file)));
    }
    if found.code.edges > 0 {
        parts.push(output::plural(found.code.edges, "edge"));
    }
    let mut line = parts.join(", ");
    if !line.is_empty()
        && let Some((last_run_with_new_code, _)) = found.growth.code.0.last()
    {
        line += &format!("; the last new code in run {}", output::count(*last_run_with_new_code));
    }
    line
}

/// Returns the page's charts of how the coverage grew from run to run.
pub(super) fn curves(Found { growth, .. }: &Found) -> Vec<CoverageCurve> {
    let curves = [
        ("States and events reached, by run", &growth.situations),
        ("Functions and edges reached in all processes, by run", &growth.code),
    ];
    curves.map(|(title, curve)| CoverageCurve { title, runs: growth.runs, counts: curve.0.clone() }).into()
}

/// Returns the page's lists of the functions that no run reached, one for each file.
pub(super) fn unreached(found: &Found) -> Vec<UnreachedFunctions> {
    found.code.files.iter().map(unreached_in).collect()
}

/// Lists a file's unreached functions by name. Those that have no name are only counted, in the title.
fn unreached_in(file: &FileReached) -> UnreachedFunctions {
    let mut title = format!("{}: {} reached", file.path, share_of(file));
    let unnamed = file.functions - file.reached - file.never_reached.len() as u64;
    if unnamed > 0 {
        title += &format!("; {} others have no name, as it is stripped", output::count(unnamed));
    }
    UnreachedFunctions { title, names: file.never_reached.clone() }
}
