//! The variants of an experiment: its runs with other parameter values, for searching and for shrinking.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rumormill_core::Value;
use rumormill_experiment::{Kind, Parameter, Setup, Values};
use rumormill_search::WORKLOAD_SIZES;
use rumormill_sim::{Report, Settings};
use serde::Serialize;

use super::Resolved;

/// The maximum number of runs that shrinking tries.
pub const TRIES_MAX: u32 = rumormill_search::SHRINK_TRIES_MAX;

/// The simplest values of a per-peer expression, smallest first.
const SIMPLEST_EXPRESSIONS: [&str; 2] = ["1 if peerid == 1 else 0", "1"];

/// The size of a run, as reported during shrinking.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Size {
    /// The number of peers.
    pub peers: u32,
    /// The number of faults in its plan.
    pub faults: usize,
    /// The total workload: per-peer parameters, such as the number of messages to create, summed over all peers.
    pub total: u64,
    /// The virtual time of the failure, in seconds.
    pub seconds: f64,
}

impl Size {
    pub(super) fn of(settings: &Settings, report: &Report) -> Self {
        let mut total = 0;
        for value in settings.parameters.0.values() {
            if let Value::PerPeer(counts) = value {
                total += counts.iter().sum::<u64>();
            }
        }
        let faults = settings.plan.faults.iter().filter(|timed| !timed.fault.is_scaffolding()).count();
        Self { peers: settings.peers, faults, total, seconds: report.virtual_time.as_secs_f64() }
    }
}

/// One experiment, resolved with several sets of parameter values.
pub(super) struct Variants {
    /// The variants to search, assigned to seeds round-robin.
    searched: Vec<Resolved>,
    /// Whether the experiment asks for shared starts. Seeds that share a start then need the same variant.
    has_shared_starts: bool,
    /// The variants that belong to no seed: those from shrinking, and those that were [added](Variants::add).
    derived: Mutex<Vec<Resolved>>,
}

impl Variants {
    pub(super) fn new(searched: Vec<Resolved>) -> Self {
        let has_shared_starts = searched.first().is_some_and(asks_for_shared_starts);
        let searched = if has_shared_starts { most_varied_first(searched) } else { searched };
        Self { searched, has_shared_starts, derived: Mutex::default() }
    }

    fn derived(&self) -> MutexGuard<'_, Vec<Resolved>> {
        self.derived.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a variant that no seed has, but whose failure may be saved.
    pub(super) fn add(&self, variant: Resolved) {
        self.derived().push(variant);
    }

    /// Returns the number of variants that the seeds have.
    pub(super) fn count(&self) -> u64 {
        self.searched.len() as u64
    }

    /// Returns the variant of a seed, which is that of its start if it shares one.
    pub(super) fn of_seed(&self, seed: u64) -> &Resolved {
        let seed = match self.searched[0].setup.plan.shared_start(seed) {
            Some(start) if self.has_shared_starts => start.seed,
            _ => seed,
        };
        &self.searched[(seed % self.count()) as usize]
    }

    /// Returns the variant whose parameters match `settings`, or else the variant assigned to the seed in `settings`.
    pub(super) fn of_settings(&self, settings: &Settings) -> Resolved {
        match self.derived().iter().find(|variant| variant.setup.parameters == settings.parameters) {
            Some(variant) => variant.clone(),
            None => self.of_seed(settings.seed).clone(),
        }
    }

    /// Returns the shrinking candidates for these settings. Each simplifies the value of one parameter.
    pub(super) fn smaller(&self, settings: &Settings) -> Vec<Settings> {
        let current = self.of_settings(settings);
        let mut derived = self.derived();
        let mut candidates = Vec::new();
        for parameter in &current.experiment.parameters {
            let value = current.run_request.values.get(&parameter.name).unwrap_or(&parameter.default);
            for value in simpler(parameter, value) {
                let mut values = current.run_request.values.clone();
                values.insert(parameter.name.clone(), value);
                let Some(variant) = derive(&current, values, &mut derived) else { continue };
                if workload_of(&variant) <= workload_of(&current) {
                    candidates.push(Settings { seed: settings.seed, ..variant.settings() });
                }
            }
        }
        candidates
    }
}

/// Whether the experiment's own plan has shared starts. A plan that only has them by default does not count.
fn asks_for_shared_starts(variant: &Resolved) -> bool {
    variant.experiment.resolve(&variant.run_request.values).is_ok_and(|setup| setup.plan.shared_start(0).is_some())
}

/// Returns `current` with other values, or `None` if they are invalid. `derived` caches the result, and keeps it for
/// saving a failure.
fn derive(current: &Resolved, values: Values, derived: &mut Vec<Resolved>) -> Option<Resolved> {
    let known = derived.iter().find(|known| known.run_request.values == values);
    let setup = match known {
        Some(known) => known.setup.clone(),
        None => current.experiment.resolve(&values).ok()?,
    };
    let mut variant = current.clone();
    variant.run_request.values = values;
    variant.setup = Setup { stop: current.setup.stop, ..setup };
    if known.is_none() {
        derived.push(variant.clone());
    }
    Some(variant)
}

/// Returns the sum of the per-peer parameters over all peers.
fn workload_of(variant: &Resolved) -> u64 {
    variant.setup.totals.values().sum()
}

/// Orders variants so that each has few values in common with earlier ones. A search with shared starts only gets to
/// the first few variants.
fn most_varied_first(mut rest: Vec<Resolved>) -> Vec<Resolved> {
    let mut ordered = Vec::new();
    while let Some(next) = (0..rest.len()).min_by_key(|&index| overlap(&rest[index], &ordered)) {
        ordered.push(rest.remove(next));
    }
    ordered
}

/// Counts the pairs of values that a variant has in common with each of the others.
fn overlap(variant: &Resolved, others: &[Resolved]) -> usize {
    let values = &variant.run_request.values;
    let mut pairs = 0;
    for other in others {
        let common = other.run_request.values.iter().filter(|(name, value)| values.get(*name) == Some(value)).count();
        pairs += common.pow(2);
    }
    pairs
}

/// Returns shrinking candidates for a parameter's value, smallest first.
fn simpler(parameter: &Parameter, value: &serde_json::Value) -> Vec<serde_json::Value> {
    let text = match value.as_str() {
        Some(text) => text.to_string(),
        None => value.to_string(),
    };
    let is_size = parameter.name == "peers" || WORKLOAD_SIZES.contains(&parameter.name.as_str());
    let mut candidates = Vec::new();
    match parameter.kind {
        Kind::Count if is_size => {
            for count in smaller_counts(parameter, &text) {
                candidates.push(count.into());
            }
        }
        Kind::Expression => {
            for expression in SIMPLEST_EXPRESSIONS {
                if expression == text {
                    break;
                }
                candidates.push(expression.into());
            }
            for count in smaller_counts(parameter, &text) {
                // A count of 1 is among the simplest expressions.
                if count > 1 {
                    candidates.push(count.to_string().into());
                }
            }
        }
        _ => {}
    }
    candidates
}

/// Returns a few positive counts that the parameter allows below the one in `text`. Returns none if that is no number.
fn smaller_counts(parameter: &Parameter, text: &str) -> BTreeSet<u64> {
    let Ok(count) = text.replace(['_', ' '], "").parse::<u64>() else { return BTreeSet::new() };
    let least = parameter.min.map_or(1, |min| min as u64).max(1);
    let mut counts = BTreeSet::from([least, 2, 3, count / 4, count / 2, count / 4 * 3, count.saturating_sub(1)]);
    counts.retain(|smaller| (least..count).contains(smaller));
    counts
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Returns the shrinking candidates for a parameter of the experiment `flood`.
    fn of(name: &str, value: serde_json::Value) -> Vec<serde_json::Value> {
        let flood = crate::tests::workbench().gallery.find("flood").unwrap();
        simpler(flood.parameter(name).unwrap(), &value)
    }

    #[test]
    fn shrinker_proposes_smaller_parameter_values() {
        assert_eq!(of("peers", json!("20")), [1, 2, 3, 5, 10, 15, 19]);
        assert_eq!(of("peers", json!(2)), [json!(1)]);
        assert!(of("peers", json!(1)).is_empty());
        assert_eq!(of("messages", json!("5")), ["1 if peerid == 1 else 0", "1", "2", "3", "4"]);
        assert!(of("messages", json!("1 if peerid == 1 else 0")).is_empty());
        assert!(of("degree", json!(8)).is_empty());
    }
}
