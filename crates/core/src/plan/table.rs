//! The order in which a search tries the single faults of a Compose file.

/// The rounds in which the rows of a table of faults run. Cheap ones come first, in case the time runs out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Round {
    /// No fault. If this fails, no fault can be blamed.
    Calm,
    /// A brief fault of one service.
    Brief,
    /// A fault of one service that outlasts the usual timeouts.
    Long,
    /// A fault of two services at once, which tells nothing new as long as a fault of one service fails.
    Pairs,
}
