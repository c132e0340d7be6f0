//! Describes the code coverage of a search, for the page.
//!
//! A file here is an executable or a library.

use rumormill_run::{FileReached, Found, share_of_functions};
use rumormill_trace::{CoverageCurve, UnreachedFunctions};

use crate::output;

/// The note for a search that had to turn coverage off. Coverage is recorded with breakpoints, which can change a
/// run, as they do for a program that hashes its own code.
pub(super) const GIVEN_UP: &str =
    "runs have differed, so the search was repeated without its breakpoints for code coverage";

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
    let mut title = format!("{}: {} reached", file.path, share_of_functions(file));
    let unnamed = file.functions - file.reached - file.never_reached.len() as u64;
    if unnamed > 0 {
        title += &format!("; {} others have no name, as it is stripped", output::count(unnamed));
    }
    UnreachedFunctions { title, names: file.never_reached.clone() }
}
