//! Vacuity tracking: whether a run exercised a property, and why a search may be inconclusive.

use serde::{Deserialize, Serialize};

/// Whether one run exercised a property. A search reports a property as checked only if some run did.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Evidence {
    /// The run had events relevant to the property.
    Seen,
    /// The run had no events relevant to the property, so the property holds vacuously.
    Absent,
    /// The client history lacks the operations that the string describes, such as "a successful read". If every run
    /// lacks them, the search is inconclusive.
    NeedsOperations(&'static str),
}

impl Evidence {
    /// Returns `Seen` if `is_seen`, and `Absent` otherwise.
    #[must_use]
    pub const fn seen_if(is_seen: bool) -> Self {
        if is_seen { Self::Seen } else { Self::Absent }
    }

    /// Classifies a history, given an (observes state, updates state) pair for each successful operation. A history
    /// without both an observation and an update is vacuously consistent.
    pub fn of_history(successes: impl IntoIterator<Item = (bool, bool)>) -> Self {
        match successes.into_iter().fold((false, false), |any, it| (any.0 || it.0, any.1 || it.1)) {
            (true, true) => Self::Seen,
            _ => Self::NeedsOperations("a successful read and a successful update"),
        }
    }
}

/// A kind of evidence that the runs lacked. It makes a search inconclusive unless explicitly allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Gap {
    /// A property checks the clients' history, but no client made a call.
    NoClients,
    /// Most histories have no successful operation, or all lack a kind that a property needs.
    NoSuccess,
    /// The runs ended at time zero with timers or messages pending, or nothing happened after `on_start`.
    Idle,
    /// None of the protocol's properties had anything to check.
    NoEvidence,
    /// The service was not seen to answer again after its faults. Allowing this also turns off the check `recovers`.
    NoRecovery,
    /// A checker could not decide whether a history is valid.
    Undecided,
    /// A run was given up for having too many events.
    Storm,
    /// An exhaustive check tried only some random numbers, clock readings or operations.
    Sampled,
    /// An exhaustive check compared states without one of their fields.
    HiddenState,
}

impl Gap {
    /// All variants.
    pub const ALL: &[Self] = &[
        Self::NoClients,
        Self::NoSuccess,
        Self::Idle,
        Self::NoEvidence,
        Self::NoRecovery,
        Self::Undecided,
        Self::Storm,
        Self::Sampled,
        Self::HiddenState,
    ];

    /// Returns the name used in experiment files and in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoClients => "no-clients",
            Self::NoSuccess => "no-success",
            Self::Idle => "idle",
            Self::NoEvidence => "no-evidence",
            Self::NoRecovery => "no-recovery",
            Self::Undecided => "undecided",
            Self::Storm => "storm",
            Self::Sampled => "sampled",
            Self::HiddenState => "hidden-state",
        }
    }
}
