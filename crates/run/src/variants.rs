//! Generates parameter variants for searching and shrinking.

use std::sync::{Mutex, PoisonError};

use rumormill_core::Value;
use rumormill_experiment::{Kind, Parameter, Setup};
use rumormill_sim::{Report, Settings};
use serde::Serialize;

use super::Resolved;

/// The maximum number of runs that shrinking tries.
pub const TRIES_MAX: u32 = rumormill_sim::search::SHRINK_TRIES_MAX;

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
        let sums = settings.parameters.0.values().map(|value| match value {
            Value::PerPeer(each) => each.iter().sum(),
            _ => 0,
        });
        let faults = settings.plan.faults.iter().filter(|it| !it.fault.is_scaffolding()).count();
        Self { peers: settings.peers, faults, total: sums.sum(), seconds: report.virtual_time.as_secs_f64() }
    }
}

/// One experiment, resolved with several sets of parameter values.
pub(super) struct Variants {
    /// The variants to search, assigned to seeds round-robin.
    searched: Vec<Resolved>,
    /// Whether the experiment asks for shared starts. The seeds of one then need the same variant.
    follows_starts: bool,
    /// Variants derived by shrinking.
    derived: Mutex<Vec<Resolved>>,
}

impl Variants {
    pub(super) fn new(searched: Vec<Resolved>) -> Self {
        let as_written = searched.first().and_then(|first| first.experiment.resolve(&first.order.values).ok());
        let follows_starts = as_written.is_some_and(|setup| setup.plan.shared_start(0).is_some());
        let searched = if follows_starts { most_varied_first(searched) } else { searched };
        Self { searched, follows_starts, derived: Mutex::default() }
    }

    /// Adds a variant that no seed has, but whose failure may be saved.
    pub(super) fn add(&self, variant: Resolved) {
        self.derived.lock().unwrap_or_else(PoisonError::into_inner).push(variant);
    }

    pub(super) fn count(&self) -> u64 {
        self.searched.len() as u64
    }

    pub(super) fn of_seed(&self, seed: u64) -> &Resolved {
        let start = self.searched[0].setup.plan.shared_start(seed).filter(|_| self.follows_starts);
        &self.searched[(start.map_or(seed, |start| start.seed) % self.count()) as usize]
    }

    /// Returns the variant whose parameters match `settings`, or else the variant assigned to the seed in `settings`.
    pub(super) fn of_settings(&self, settings: &Settings) -> Resolved {
        let derived = self.derived.lock().unwrap_or_else(PoisonError::into_inner);
        let found = derived.iter().find(|resolved| resolved.setup.parameters == settings.parameters);
        found.unwrap_or_else(|| self.of_seed(settings.seed)).clone()
    }

    /// Returns the shrinking candidates for these settings. Each simplifies the value of one parameter.
    pub(super) fn smaller(&self, settings: &Settings) -> Vec<Settings> {
        let (current, mut all) = (self.of_settings(settings), Vec::new());
        let derived = &mut *self.derived.lock().unwrap_or_else(PoisonError::into_inner);
        for parameter in &current.experiment.parameters {
            let value = current.order.values.get(&parameter.name).unwrap_or(&parameter.default);
            for value in simpler(parameter, value) {
                let mut smaller = current.clone();
                smaller.order.values.insert(parameter.name.clone(), value);
                let known = derived.iter().find(|known| known.order.values == smaller.order.values);
                let setup = known
                    .map(|known| known.setup.clone())
                    .or_else(|| current.experiment.resolve(&smaller.order.values).ok());
                let (is_new, Some(setup)) = (known.is_none(), setup) else { continue };
                smaller.setup = Setup { stop: current.setup.stop, ..setup };
                if smaller.setup.totals.values().sum::<u64>() <= current.setup.totals.values().sum() {
                    all.push(Settings { seed: settings.seed, ..smaller.settings() });
                }
                derived.extend(is_new.then_some(smaller));
            }
        }
        all
    }
}

/// Orders variants so that each has few pairs of values in common with earlier ones. A search sees only a few starts.
fn most_varied_first(mut rest: Vec<Resolved>) -> Vec<Resolved> {
    let overlap = |one: &Resolved, other: &Resolved| {
        one.order.values.iter().filter(|(name, value)| other.order.values.get(*name) == Some(value)).count().pow(2)
    };
    let mut ordered = Vec::new();
    while let Some(next) =
        (0..rest.len()).min_by_key(|&at| ordered.iter().map(|it| overlap(it, &rest[at])).sum::<usize>())
    {
        ordered.push(rest.remove(next));
    }
    ordered
}

/// Returns shrinking candidates for a parameter's value, smallest first.
fn simpler(parameter: &Parameter, value: &serde_json::Value) -> Vec<serde_json::Value> {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_string);
    let least = parameter.min.map_or(1, |min| min as u64).max(1);
    let fewer = |count: u64| {
        let all = std::collections::BTreeSet::from([
            least,
            2,
            3,
            count / 4,
            count / 2,
            count / 4 * 3,
            count.saturating_sub(1),
        ]);
        all.into_iter().filter(move |fewer| (least..count).contains(fewer))
    };
    let counts = text.replace(['_', ' '], "").parse().into_iter().flat_map(fewer);
    match parameter.kind {
        Kind::Count
            if parameter.name == "peers"
                || rumormill_sim::search::WORKLOAD_SIZES.contains(&parameter.name.as_str()) =>
        {
            counts.map(Into::into).collect()
        }
        Kind::Expression => {
            let simplest = ["1 if peerid == 1 else 0", "1"].into_iter().take_while(|simple| *simple != text);
            simplest
                .map(Into::into)
                .chain(counts.filter(|&count| count > 1).map(|count| count.to_string().into()))
                .collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn shrinker_proposes_smaller_parameter_values() {
        let flood = rumormill_experiment::Gallery::new().find("flood").unwrap();
        let of = |name: &str, value| simpler(flood.parameter(name).unwrap(), &value);
        assert_eq!(of("peers", json!("20")), [1, 2, 3, 5, 10, 15, 19]);
        assert_eq!(of("peers", json!(2)), [json!(1)]);
        assert!(of("peers", json!(1)).is_empty());
        assert_eq!(of("messages", json!("5")), ["1 if peerid == 1 else 0", "1", "2", "3", "4"]);
        assert!(of("messages", json!("1 if peerid == 1 else 0")).is_empty());
        assert!(of("degree", json!(8)).is_empty());
    }
}
