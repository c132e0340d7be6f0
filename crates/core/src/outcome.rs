//! The outcome of a run.

use std::fmt;

use serde::{Deserialize, Serialize};

/// How a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Outcome {
    /// Every peer was done and every target met, or the run lasted for the duration that the experiment specified.
    Completed,
    /// The time limit was reached before the run completed.
    TimeLimit,
    /// A user or a program stopped the run.
    Stopped,
    /// A property was violated.
    Violated,
    /// The run could not continue; its record gives the reason.
    Failed,
}

impl Outcome {
    /// Returns the name used in files, in the lab and in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Completed => "completed",
            Self::TimeLimit => "time-limit",
            Self::Stopped => "stopped",
            Self::Violated => "violated",
            Self::Failed => "failed",
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
