//! Probabilistic delta debugging (Wang et al., ESEC/FSE 2021), for runs in which a removal may fail by mere timing.
//!
//! Each entry has a chance of being needed. A try removes the unlikeliest entries, as many as promise most. If the
//! failure is lost, their chances rise by Bayes's rule. So what can hardly have reached the violation goes first.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::facts::ClientCall;
use rumormill_core::plan::Fault;

use super::Shrinker;
use super::entries::is_removable;
use crate::recoveries::remove_redundant_recoveries;
use crate::search::gravity::Gravity;
use crate::{Settings, calls};

/// How often a plan that has all it needs is first assumed to fail, and how many tries that guess is worth. Hosts
/// cannot afford to doubt for long.
const REPEATS: f64 = 0.25;
const REPEATS_OF_HOSTS: f64 = 0.6;
const GUESS_WEIGHT: f64 = 2.0;

/// Tries also pass when far more entries are needed than expected, so the estimate has a bound.
const REPEATS_MIN: f64 = 0.2;

/// An entry with this chance is kept. None begins above `PRIOR_MAX`, unless the violation cites it.
const NEEDED: f64 = 0.8;
const PRIOR_MAX: f64 = 0.4;

/// After so many tries in a row have passed, the failure counts as too fragile.
const PASSES_MAX: u32 = 64;

/// Entries that are alike in how they can reach a violation.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    Cited,
    /// Reads that it does not cite.
    Reads,
    /// The other calls of one kind.
    Calls(String),
    /// Partitions and lost messages. A nemesis makes them as often as crashes, but few failures need both.
    Network,
    Faults(Gravity),
}

impl Class {
    fn of(fault: &Fault, cited: &BTreeSet<u64>) -> Self {
        let text = match fault {
            Fault::Request { text, .. } => text,
            Fault::Partition { .. }
            | Fault::Cut { .. }
            | Fault::Link { .. }
            | Fault::Conditions(_)
            | Fault::Intercept { .. }
            | Fault::DropInFlight => return Self::Network,
            _ => return Self::Faults(Gravity::of(fault)),
        };
        let operation = calls::operation_of(text);
        match ClientCall::parse(text) {
            Some(call) if cited.contains(&call.id) => Self::Cited,
            _ if calls::is_read(operation) => Self::Reads,
            _ => Self::Calls(calls::kind_of(operation)),
        }
    }

    /// Returns how many of its entries a failure is expected to need.
    const fn expected(&self) -> f64 {
        match self {
            Self::Cited => f64::INFINITY,
            Self::Reads | Self::Faults(Gravity::Jitter) => 0.3,
            Self::Calls(_) => 0.5,
            Self::Network => 0.7,
            Self::Faults(Gravity::Damage) => 1.0,
            Self::Faults(Gravity::Outage) => 2.0,
        }
    }
}

/// A removable entry of the best plan.
struct Suspect {
    fault: Fault,
    chance: f64,
}

/// Returns the suspects whose removal promises most, by their places: the greatest product of their number and the
/// chance that none is needed.
fn choose(suspects: &[Suspect]) -> BTreeSet<usize> {
    // Among equals the latest go first, since all that precedes them repeats exactly.
    let mut places = Vec::from_iter((0..suspects.len()).rev().filter(|place| suspects[*place].chance < NEEDED));
    places.sort_by(|one, other| suspects[*one].chance.total_cmp(&suspects[*other].chance));
    // One more entry raises that product as long as its chance is below one in their number.
    let pays = |(count, place): &(u32, usize)| *count == 1 || suspects[*place].chance * f64::from(*count) < 1.0;
    (1..).zip(places).take_while(pays).map(|(_, place)| place).collect()
}

/// Returns the chance that none of these suspects is needed.
fn all_needless(suspects: &[Suspect], places: &BTreeSet<usize>) -> f64 {
    places.iter().map(|place| 1.0 - suspects[*place].chance).product()
}

/// Raises the chances of the entries without which a run has passed.
fn suspect_more(suspects: &mut [Suspect], removed: &BTreeSet<usize>, repeats: f64) {
    let passes = 1.0 - repeats * all_needless(suspects, removed);
    removed.iter().for_each(|place| suspects[*place].chance /= passes);
}

/// How often a way of trying has kept the failure, and how often it would have if timing did not matter.
#[derive(Clone, Copy)]
struct Record {
    successes: f64,
    expected: f64,
}

impl Record {
    /// Estimates how often a plan that has all it needs fails.
    fn repeats(self) -> f64 {
        (self.successes / self.expected).min(1.0)
    }
}

impl Shrinker<'_> {
    fn suspects(&self) -> Vec<Suspect> {
        let cited = self.report.symptom().cited();
        let faults = self.best.plan.faults.iter().filter(|timed| is_removable(timed)).map(|timed| &timed.fault);
        let mut counts = BTreeMap::<Class, u32>::new();
        faults.clone().for_each(|fault| *counts.entry(Class::of(fault, &cited)).or_default() += 1);
        let suspect = |fault: &Fault| {
            let class = Class::of(fault, &cited);
            let most = if class == Class::Cited { NEEDED } else { PRIOR_MAX };
            Suspect { fault: fault.clone(), chance: (class.expected() / f64::from(counts[&class])).min(most) }
        };
        faults.map(suspect).collect()
    }

    /// Returns the suspects of a new best run, with what is known of those that have stayed.
    fn carry_over(&self, stayed: &[Suspect]) -> Vec<Suspect> {
        let mut suspects = self.suspects();
        let mut rest = stayed;
        for suspect in suspects.iter_mut().filter(|suspect| suspect.chance < NEEDED) {
            if let Some(place) = rest.iter().position(|known| known.fault == suspect.fault) {
                suspect.chance = rest[place].chance;
                rest = &rest[place + 1..];
            }
        }
        suspects
    }

    /// Returns the best settings without some suspects, unless a fault would then lack its recovery.
    fn without(&self, removed: &BTreeSet<usize>) -> Option<Settings> {
        let mut candidate = self.best.clone();
        let mut places = 0..;
        candidate
            .plan
            .faults
            .retain(|timed| !is_removable(timed) || places.next().is_none_or(|it| !removed.contains(&it)));
        remove_redundant_recoveries(&mut candidate).is_subset(&self.active).then_some(candidate)
    }

    /// Removes entries until all others are likely needed. A try runs the smaller plan or one of its neighbours,
    /// whichever has worked better. With `only_neighbours`, no single entry can go otherwise.
    pub(super) fn remove_unlikely(&mut self, only_neighbours: bool) {
        // A liveness failure keeps the times of its operations and recoveries.
        let has_neighbours = !self.is_liveness;
        let guess = if self.search.subject.reuses_work() { REPEATS_OF_HOSTS } else { REPEATS };
        let [mut exact, mut nearby] = [Record { successes: guess * GUESS_WEIGHT, expected: GUESS_WEIGHT }; 2];
        let mut suspects = self.suspects();
        let mut tried = BTreeSet::new();
        let mut passes = 0;
        while passes < PASSES_MAX && !self.is_exhausted() && (has_neighbours || !only_neighbours) {
            let mut removed = choose(&suspects);
            if removed.is_empty() {
                break;
            }
            let prefers_exact = !has_neighbours || !only_neighbours && exact.repeats() >= nearby.repeats();
            // The same plan would only pass again.
            while prefers_exact && removed.len() > 1 && tried.contains(&removed) {
                removed = removed.iter().skip(removed.len().div_ceil(4)).copied().collect();
            }
            let is_exact = prefers_exact && tried.insert(removed.clone());
            let is_kept = self.without(&removed).is_some_and(|candidate| {
                if is_exact { self.attempt(candidate) } else { has_neighbours && self.attempt_neighbour(&candidate) }
            });
            let record = if is_exact { &mut exact } else { &mut nearby };
            record.expected += all_needless(&suspects, &removed);
            record.successes += f64::from(is_kept);
            let repeats = record.repeats().clamp(REPEATS_MIN, REPEATS_OF_HOSTS);
            if is_kept {
                let stayed = suspects.into_iter().enumerate().filter(|(place, _)| !removed.contains(place));
                suspects = self.carry_over(&Vec::from_iter(stayed.map(|(_, suspect)| suspect)));
                tried.clear();
                passes = 0;
            } else {
                suspect_more(&mut suspects, &removed, repeats);
                passes += 1;
            }
        }
    }
}

#[test]
fn three_needed_entries_of_300_are_found_although_every_third_try_passes_by_chance() {
    let needed = [17, 150, 151].map(|id| Fault::Retime(rumormill_core::plan::Timing(id)));
    let suspect = |id| Suspect { fault: Fault::Retime(rumormill_core::plan::Timing(id)), chance: 0.01 };
    let mut suspects = Vec::from_iter((0..300).map(suspect));
    for attempt in 1..=70 {
        let removed = choose(&suspects);
        if attempt % 3 == 0 || removed.iter().any(|place| needed.contains(&suspects[*place].fault)) {
            suspect_more(&mut suspects, &removed, REPEATS_OF_HOSTS);
        } else {
            removed.iter().rev().for_each(|place| drop(suspects.remove(*place)));
        }
    }
    let left = Vec::from_iter(suspects.into_iter().map(|suspect| suspect.fault));
    assert!(left.len() <= 4 && needed.iter().all(|fault| left.contains(fault)), "{left:?}");
}
