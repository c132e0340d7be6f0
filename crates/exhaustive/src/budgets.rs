//! The bounds of an exhaustive check.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The largest budget.
pub(crate) const BUDGET_MAX: u32 = 30;

const NAMES: [&str; 4] = ["timeouts", "crashes", "duplicates", "operations"];

/// The most events of each kind in one execution, over all peers. Each is at most 30.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budgets {
    /// Timers that fire. A timer that has no effect is not counted.
    pub timeouts: u32,
    /// Crashes. The peer may restart at any later point.
    pub crashes: u32,
    /// Repeated deliveries of messages.
    pub duplicates: u32,
    /// Operations of clients.
    pub operations: u32,
}

/// Writes the form that `from_str` parses.
impl fmt::Display for Budgets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (name, count)) in NAMES.iter().zip(self.to_array()).enumerate() {
            let separator = if index == 0 { "" } else { "," };
            write!(f, "{separator}{name}={count}")?;
        }
        Ok(())
    }
}

/// Why a text does not describe [`Budgets`]. Each variant has the name of the budget.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ParseBudgetsError {
    /// No budget has this name.
    #[error("{0:?} is not a budget; choose from {names}", names = NAMES.join(", "))]
    UnknownName(String),
    /// The count is missing, not a number, or too large.
    #[error("write {0}=N, with N from 0 to {BUDGET_MAX}")]
    InvalidCount(&'static str),
    /// The budget is given twice.
    #[error("{0} is given twice; keep one")]
    Repeated(&'static str),
}

/// Parses `timeouts=2,crashes=1`. The budgets that are not named are 0.
impl std::str::FromStr for Budgets {
    type Err = ParseBudgetsError;

    fn from_str(text: &str) -> Result<Self, ParseBudgetsError> {
        let mut counts = [None; 4];
        for part in text.split([',', ';']).map(str::trim).filter(|part| !part.is_empty()) {
            let (name, count) = part.split_once('=').unwrap_or((part, ""));
            let Some(index) = NAMES.iter().position(|known| known.eq_ignore_ascii_case(name.trim())) else {
                return Err(ParseBudgetsError::UnknownName(name.into()));
            };
            let Ok(count @ 0..=BUDGET_MAX) = count.trim().parse() else {
                return Err(ParseBudgetsError::InvalidCount(NAMES[index]));
            };
            if counts[index].is_some() {
                return Err(ParseBudgetsError::Repeated(NAMES[index]));
            }
            counts[index] = Some(count);
        }
        Ok(Self::from_array(counts.map(Option::unwrap_or_default)))
    }
}

impl Budgets {
    pub(crate) const fn to_array(self) -> [u32; 4] {
        [self.timeouts, self.crashes, self.duplicates, self.operations]
    }

    pub(crate) const fn from_array([timeouts, crashes, duplicates, operations]: [u32; 4]) -> Self {
        Self { timeouts, crashes, duplicates, operations }
    }
}
