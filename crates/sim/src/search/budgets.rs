//! The bounds of an exhaustive check, which a search reports as its progress.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The largest budget.
pub(crate) const BUDGET_MAX: u32 = 30;

const NAMES: [&str; 4] = ["timeouts", "crashes", "duplicates", "operations"];

/// The most events of each kind in one execution, over all peers. Each is at most 30.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budgets {
    /// Timers that fire. One that has no effect is free.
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
        let parts = NAMES.iter().zip(self.to_array()).map(|(name, count)| format!("{name}={count}"));
        f.write_str(&Vec::from_iter(parts).join(","))
    }
}

/// Parses `timeouts=2,crashes=1`. The budgets that are not named are 0.
impl std::str::FromStr for Budgets {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut counts = [None; 4];
        for part in text.split([',', ';']).map(str::trim).filter(|part| !part.is_empty()) {
            let (name, count) = part.split_once('=').unwrap_or((part, ""));
            let index = NAMES.iter().position(|known| known.eq_ignore_ascii_case(name.trim()));
            let index = index.ok_or_else(|| format!("{name:?} is not a budget; choose from {}", NAMES.join(", ")))?;
            let count = count.trim().parse().ok().filter(|count| *count <= BUDGET_MAX);
            let count = count.ok_or_else(|| format!("write {}=N, with N from 0 to {BUDGET_MAX}", NAMES[index]))?;
            if counts[index].replace(count).is_some() {
                return Err(format!("{} is given twice; keep one", NAMES[index]));
            }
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
