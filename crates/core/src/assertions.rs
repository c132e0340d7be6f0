//! The assertions that whole programs declare while they run. A search learns of them from notes.

/// The name of the property that they all share, and of their coverage item.
pub const ASSERTIONS: &str = "assertions";

/// The name of the note whose text names an assertion, and whose value is a [`Standing`].
pub const ASSERTION: &str = "assertion";

/// The assertion that any check at all is made, for programs that are not their own judges.
pub const ANY_CHECK: &str = "";

/// What a note says of an assertion.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// A search lists it if no run satisfies it.
    Expected,
    /// A search is inconclusive if no run satisfies it.
    Required,
    /// This run satisfies it.
    Satisfied,
}
