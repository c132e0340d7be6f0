//! The budgets that bound an exhaustive check, and the order in which it raises them.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Extent;

/// The largest budget.
pub(super) const BUDGET_MAX: u32 = 30;

/// What a state has spent is one word, with six bits for each budget and for the number of peers that are down.
pub(super) const TIMEOUT: u32 = 1;
pub(super) const CRASH: u32 = 1 << 6;
pub(super) const DUPLICATE: u32 = 1 << 12;
pub(super) const OPERATION: u32 = 1 << 18;
pub(super) const DOWN: u32 = 1 << 24;
pub(super) const UNITS: [u32; 4] = [TIMEOUT, CRASH, DUPLICATE, OPERATION];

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

impl Budgets {
    pub(super) const fn to_array(self) -> [u32; 4] {
        [self.timeouts, self.crashes, self.duplicates, self.operations]
    }

    const fn from_array([timeouts, crashes, duplicates, operations]: [u32; 4]) -> Self {
        Self { timeouts, crashes, duplicates, operations }
    }

    pub(super) fn pack(self, down_max: u32) -> u32 {
        UNITS.iter().zip(self.to_array()).map(|(unit, count)| unit * count).sum::<u32>() + DOWN * down_max
    }
}

/// Returns the units of the budgets that `spent` exceeds.
#[inline]
pub(super) const fn exceeded(spent: u32, limit: u32) -> u32 {
    const ALL: u32 = TIMEOUT | CRASH | DUPLICATE | OPERATION | DOWN;
    !((limit | ALL << 5) - spent) >> 5 & ALL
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

impl Extent {
    /// Whether every execution within these budgets is also within the extent's.
    pub(super) fn covers(&self, budgets: [u32; 4]) -> bool {
        (0..4).all(|kind| budgets[kind] <= self.budgets.to_array()[kind] || !self.is_limiting[kind])
    }
}

/// Returns the budgets to check next: those of a completed check, with one of the `raised` kinds raised by one.
///
/// It takes the cheapest, so that one kind that multiplies the states does not hold back the others. Each unit of a
/// budget counts as a further factor, because most bugs need few faults of a kind.
pub(super) fn next(completed: &[Extent], raised: [bool; 4]) -> Option<Budgets> {
    let states = |budgets: [u32; 4]| completed.iter().find(|it| it.budgets.to_array() == budgets).map(|it| it.states);
    let growth = |kind: usize| {
        let ratio = |extent: &Extent| {
            let mut lower = extent.budgets.to_array();
            lower[kind] = lower[kind].checked_sub(1)?;
            Some(extent.states as f64 / states(lower)? as f64)
        };
        completed.iter().rev().find_map(ratio).unwrap_or(1.0)
    };
    let mut costs = std::collections::BTreeMap::<[u32; 4], f64>::new();
    for (extent, kind) in
        completed.iter().flat_map(|it| (0..4).filter(|&kind| raised[kind]).map(move |kind| (it, kind)))
    {
        let mut budgets = extent.budgets.to_array();
        budgets[kind] += 1;
        if budgets[kind] <= BUDGET_MAX && !completed.iter().any(|it| it.covers(budgets)) {
            let faults = (1..=budgets[1] + budgets[2]).map(|count| f64::from(2 * count + 2)).product::<f64>();
            let cost = extent.states as f64 * growth(kind) * faults * f64::from(1_u32 << budgets[0]);
            let known = costs.entry(budgets).or_default();
            *known = known.max(cost);
        }
    }
    costs.into_iter().min_by(|one, other| one.1.total_cmp(&other.1)).map(|(budgets, _)| Budgets::from_array(budgets))
}
