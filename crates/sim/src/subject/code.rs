//! What a search knows about the code of whole programs.

use serde::Serialize;

/// Records the functions and edges that programs reach, as the values of the item
/// [`CODE`](rumormill_core::coverage::CODE).
pub trait CodeGuidance: Send + Sync {
    /// Makes later runs record them.
    fn begin(&self);

    /// Makes later runs leave out these values, which have no more to say. No run may be in progress.
    fn ignore(&self, values: &[u64]);

    /// Whether the recording has changed the code of any program.
    fn has_breakpoints(&self) -> bool;

    /// Ends the recording and returns true if that may have changed a run, as it does for a program that hashes its own
    /// code. `have_runs_differed` is whether the search has found nondeterminism.
    fn end_if_suspect(&self, have_runs_differed: bool) -> bool;
}

/// The code that the programs of a search have reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CodeReached {
    /// The executables and libraries. The one with the most reached functions comes first.
    pub files: Vec<FileReached>,
    /// The edges of programs that are instrumented for Antithesis.
    pub edges: u64,
    /// Whether the search has been repeated without recording any.
    #[serde(skip)]
    pub is_given_up: bool,
}

/// The functions of an executable or a library, without those of its language's standard library.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FileReached {
    /// Where its hosts have it.
    pub path: String,
    /// How many it has.
    pub functions: u64,
    /// How many of them some run has called.
    pub reached: u64,
    /// The names of the others, as far as the file has names.
    pub never_reached: Vec<String>,
}
