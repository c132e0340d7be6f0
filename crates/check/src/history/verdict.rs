//! The result of a checker.

use std::fmt;

use rumormill_core::facts::Complaint;
use rumormill_core::property::{self, UNDECIDED};
use serde::Serialize;

use super::{Malformed, Operation, OperationId};

/// Whether a history satisfies a guarantee.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Verdict {
    /// The guarantee holds.
    Holds {
        /// The number of operations or replica executions checked. If zero, the guarantee holds vacuously.
        checked: usize,
    },
    /// The guarantee is violated.
    Violated(Witness),
    /// The history has too little information, or the check would be too expensive.
    Undecided {
        /// Why the check is undecided, and what to record or change to obtain a verdict.
        why: String,
    },
}

/// The part of a history that demonstrates a violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Witness {
    /// The anomaly's name in the literature.
    pub pattern: &'static str,
    /// A human-readable explanation.
    pub text: String,
    /// The operations involved.
    pub operations: Vec<OperationId>,
}

impl Verdict {
    /// Returns whether the guarantee holds.
    #[must_use]
    pub fn holds(&self) -> bool {
        matches!(self, Self::Holds { .. })
    }

    /// Returns whether the guarantee is violated.
    #[must_use]
    pub fn is_violated(&self) -> bool {
        self.witness().is_some()
    }

    /// Returns the witness of a violation.
    #[must_use]
    pub fn witness(&self) -> Option<&Witness> {
        match self {
            Self::Violated(witness) => Some(witness),
            _ => None,
        }
    }

    /// Converts the verdict to a property result. The error names the witness's operations as `#ID`, using their trace
    /// ids, so that the lab and the report can draw them.
    ///
    /// # Errors
    /// When the verdict is violated or undecided.
    pub fn naming(self, id_in_trace: impl Fn(OperationId) -> Option<u64>) -> Result<(), String> {
        Ok(self.citing(id_in_trace)?)
    }

    /// Like [`Verdict::naming`], with the cited operations as values.
    pub(crate) fn citing(self, id_in_trace: impl Fn(OperationId) -> Option<u64>) -> Result<(), Complaint> {
        let Witness { pattern, text, operations } = match self {
            Self::Holds { .. } => return Ok(()),
            Self::Undecided { why } => return Err(Complaint::Undecided(why)),
            Self::Violated(witness) => witness,
        };
        let name = |id: OperationId| id_in_trace(id).map(|id| format!("#{id}"));
        let rename = |id: &str| {
            let (session, number) = id.split_once('.')?;
            name(OperationId { session: session.parse().ok()?, number: number.parse().ok()? })
        };
        let text = replace_numbers(&text, "operation ", rename);
        let text = replace_numbers(&text, "\" (", |id| Some(format!("\" ({}", rename(id)?)));
        let names: Vec<String> = operations.iter().copied().filter_map(name).collect();
        let list = if names.is_empty() { String::new() } else { format!(" (operations {})", names.join(", ")) };
        let cited = operations.into_iter().filter_map(id_in_trace);
        Err(Complaint::anomaly(pattern, cited, format!("{pattern}: {text}{list}")))
    }

    /// Creates a violation whose witness is these operations.
    pub(crate) fn violated(pattern: &'static str, text: String, operations: &[&Operation]) -> Self {
        let operations = operations.iter().map(|operation| operation.id).collect();
        Self::Violated(Witness { pattern, text, operations })
    }
}

/// Replaces each `prefix` and its following number (digits and dots) with `replace(number)`, unless that is `None`.
pub(crate) fn replace_numbers(text: &str, prefix: &str, mut replace: impl FnMut(&str) -> Option<String>) -> String {
    let mut parts = text.split(prefix);
    let first = parts.next().unwrap_or_default().to_string();
    parts.fold(first, |text, part| {
        let (number, rest) = part.split_at(part.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(part.len()));
        text + &replace(number).unwrap_or_else(|| format!("{prefix}{number}")) + rest
    })
}

impl From<Malformed> for Verdict {
    fn from(malformed: Malformed) -> Self {
        Self::Undecided { why: malformed.to_string() }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Holds { checked } => write!(f, "holds ({checked} checked)"),
            Self::Violated(witness) => write!(f, "violated: {witness}"),
            Self::Undecided { why } => write!(f, "{UNDECIDED}{why}"),
        }
    }
}

impl fmt::Display for Witness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ids: Vec<String> = self.operations.iter().map(ToString::to_string).collect();
        write!(f, "{}: {} (operations {})", self.pattern, self.text, ids.join(", "))
    }
}

/// Lets a property return a checker's verdict. An undecided verdict makes a run inconclusive.
impl property::CheckResult for Verdict {
    fn verdict(self) -> Result<(), String> {
        match self {
            Self::Holds { .. } => Ok(()),
            Self::Violated(witness) => Err(witness.to_string()),
            Self::Undecided { .. } => Err(self.to_string()),
        }
    }
}
