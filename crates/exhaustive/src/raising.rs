//! How budgets are packed into a word, and the order in which a check raises them.

use crate::Extent;
use crate::budgets::{BUDGET_MAX, Budgets};

/// What a state has spent is one word, with six bits for each budget and for the number of peers that are down.
pub(crate) const TIMEOUT: u32 = 1;
pub(crate) const CRASH: u32 = 1 << 6;
pub(crate) const DUPLICATE: u32 = 1 << 12;
pub(crate) const OPERATION: u32 = 1 << 18;
pub(crate) const DOWN: u32 = 1 << 24;
pub(crate) const UNITS: [u32; 4] = [TIMEOUT, CRASH, DUPLICATE, OPERATION];

impl Budgets {
    pub(crate) fn pack(self, down_max: u32) -> u32 {
        UNITS.iter().zip(self.to_array()).map(|(unit, count)| unit * count).sum::<u32>() + DOWN * down_max
    }
}

/// Returns the units of the budgets that `spent` exceeds.
#[inline]
pub(crate) const fn exceeded(spent: u32, limit: u32) -> u32 {
    const ALL: u32 = TIMEOUT | CRASH | DUPLICATE | OPERATION | DOWN;
    !((limit | ALL << 5) - spent) >> 5 & ALL
}

impl Extent {
    /// Whether every execution within these budgets is also within the extent's.
    pub(crate) fn covers(&self, budgets: [u32; 4]) -> bool {
        (0..4).all(|kind| budgets[kind] <= self.budgets.to_array()[kind] || !self.is_limiting[kind])
    }
}

/// Returns the budgets to check next: those of a completed check, with one of the `raised` kinds raised by one.
///
/// It takes the cheapest, so that one kind that multiplies the states does not hold back the others. Each unit of a
/// budget counts as a further factor, because most bugs need few faults of a kind.
pub(crate) fn next(completed: &[Extent], raised: [bool; 4]) -> Option<Budgets> {
    let states = |budgets: [u32; 4]| {
        completed.iter().find(|extent| extent.budgets.to_array() == budgets).map(|extent| extent.states)
    };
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
        completed.iter().flat_map(|extent| (0..4).filter(|&kind| raised[kind]).map(move |kind| (extent, kind)))
    {
        let mut budgets = extent.budgets.to_array();
        budgets[kind] += 1;
        if budgets[kind] <= BUDGET_MAX && !completed.iter().any(|extent| extent.covers(budgets)) {
            let faults = (1..=budgets[1] + budgets[2]).map(|count| f64::from(2 * count + 2)).product::<f64>();
            let cost = extent.states as f64 * growth(kind) * faults * f64::from(1_u32 << budgets[0]);
            let known = costs.entry(budgets).or_default();
            *known = known.max(cost);
        }
    }
    costs.into_iter().min_by(|one, other| one.1.total_cmp(&other.1)).map(|(budgets, _)| Budgets::from_array(budgets))
}
