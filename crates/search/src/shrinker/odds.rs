//! Probabilistic delta debugging (Wang et al., ESEC/FSE 2021), for runs in which a removal may fail by mere timing.
//!
//! Each entry has a chance of being needed for the failure. A try removes the entries with the lowest chances. If the
//! run then passes, their chances rise by Bayes's rule. So what can hardly have reached the violation goes first.
//!
//! Even a plan with all the needed entries can pass, because its timing has changed. The *reproduction rate* is the
//! chance that such a plan fails. It is estimated from the tries.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::facts::ClientCall;
use rumormill_core::plan::Fault;
use rumormill_sim::recoveries::remove_redundant_recoveries;
use rumormill_sim::severity::Severity;
use rumormill_sim::{Settings, calls};

use super::Shrinker;
use super::entries::is_removable;

/// The first guess of the reproduction rate.
const RATE_GUESS: f64 = 0.25;

/// The first guess for hosts. It is higher, because they cannot afford many tries for each entry.
const RATE_GUESS_OF_HOSTS: f64 = 0.6;

/// The number of tries that the first guess is worth.
const GUESS_WEIGHT: f64 = 2.0;

/// The bounds of the rate in Bayes's rule. Tries also pass when far more entries are needed than expected, which makes
/// the estimate too low.
const RATE_MIN: f64 = 0.2;
const RATE_MAX: f64 = RATE_GUESS_OF_HOSTS;

/// The chance at which an entry counts as needed, and is kept.
const NEEDED: f64 = 0.8;

/// The highest chance with which an entry begins, unless the violation cites it.
const PRIOR_MAX: f64 = 0.4;

/// After this many passing tries in a row, the failure counts as too fragile to shrink further.
const PASSES_MAX: u32 = 64;

/// A class of entries that are alike in how they can reach a violation.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    /// The calls that the violation cites.
    Cited,
    /// The other reads.
    Reads,
    /// The other calls of one kind.
    Calls(String),
    /// Partitions and lost messages. A nemesis makes them as often as crashes, but few failures need both.
    Network,
    /// The other faults of one severity.
    Faults(Severity),
}

impl Class {
    /// Classifies an entry. `cited` has the ids of the calls that the violation cites.
    fn of(fault: &Fault, cited: &BTreeSet<u64>) -> Self {
        match fault {
            Fault::Request { text, .. } => Self::of_request(text, cited),
            Fault::Partition { .. }
            | Fault::Cut { .. }
            | Fault::Link { .. }
            | Fault::Conditions(_)
            | Fault::Intercept { .. }
            | Fault::DropInFlight => Self::Network,
            _ => Self::Faults(Severity::of(fault)),
        }
    }

    fn of_request(text: &str, cited: &BTreeSet<u64>) -> Self {
        if ClientCall::parse(text).is_some_and(|call| cited.contains(&call.id)) {
            return Self::Cited;
        }
        let operation = calls::operation_of(text);
        if calls::is_read(operation) { Self::Reads } else { Self::Calls(calls::kind_of(operation)) }
    }

    /// Returns the chance with which each entry begins, if the class has `size` entries.
    fn prior(&self, size: u32) -> f64 {
        let expected_needed = match self {
            Self::Cited => return NEEDED,
            Self::Reads | Self::Faults(Severity::Jitter) => 0.3,
            Self::Calls(_) => 0.5,
            Self::Network => 0.7,
            Self::Faults(Severity::Damage) => 1.0,
            Self::Faults(Severity::Outage) => 2.0,
        };
        (expected_needed / f64::from(size)).min(PRIOR_MAX)
    }
}

/// A removable entry of the best plan.
struct Suspect {
    fault: Fault,
    /// The chance that the failure needs this entry.
    chance: f64,
}

/// Returns the indices of the suspects to remove next. They maximize the expected gain, which is their number times
/// the chance that none of them is needed.
fn choose(suspects: &[Suspect]) -> BTreeSet<usize> {
    // Among equals the latest go first, since all that precedes them repeats exactly.
    let mut indices: Vec<usize> = (0..suspects.len()).rev().filter(|&index| suspects[index].chance < NEEDED).collect();
    indices.sort_by(|&one, &other| suspects[one].chance.total_cmp(&suspects[other].chance));

    let mut chosen = BTreeSet::new();
    for index in indices {
        // The nth entry raises the expected gain only if its chance is below 1/n.
        let count = chosen.len() + 1;
        if count > 1 && suspects[index].chance * count as f64 >= 1.0 {
            break;
        }
        chosen.insert(index);
    }
    chosen
}

/// Returns the chance that none of the suspects at `indices` is needed.
fn chance_none_needed(suspects: &[Suspect], indices: &BTreeSet<usize>) -> f64 {
    indices.iter().map(|&index| 1.0 - suspects[index].chance).product()
}

/// Raises the chances of the `removed` suspects by Bayes's rule, after a run without them has passed.
fn raise_chances(suspects: &mut [Suspect], removed: &BTreeSet<usize>, reproduction_rate: f64) {
    let chance_of_passing = 1.0 - reproduction_rate * chance_none_needed(suspects, removed);
    for &index in removed {
        suspects[index].chance /= chance_of_passing;
    }
}

/// Drops the first quarter of a removal until it is new or has one entry, because the same plan would only pass again.
fn narrow_to_untried(mut removed: BTreeSet<usize>, tried: &BTreeSet<BTreeSet<usize>>) -> BTreeSet<usize> {
    while removed.len() > 1 && tried.contains(&removed) {
        removed = removed.iter().skip(removed.len().div_ceil(4)).copied().collect();
    }
    removed
}

/// An estimate of the reproduction rate for one way of trying.
#[derive(Clone, Copy)]
struct RateEstimate {
    /// The number of tries that have kept the failure.
    accepted: f64,
    /// The number of tries that would have kept it if timing did not matter.
    expected: f64,
}

impl RateEstimate {
    fn new(guess: f64) -> Self {
        Self { accepted: guess * GUESS_WEIGHT, expected: GUESS_WEIGHT }
    }

    fn add_try(&mut self, chance_none_needed: f64, is_accepted: bool) {
        self.expected += chance_none_needed;
        self.accepted += f64::from(is_accepted);
    }

    fn rate(self) -> f64 {
        (self.accepted / self.expected).min(1.0)
    }
}

impl Shrinker<'_> {
    /// Removes entries until all others are likely needed.
    ///
    /// A try runs either exactly the smaller plan or one of its neighbours, whichever has worked better. The caller
    /// sets `only_neighbours` if it knows that no single entry can be removed exactly.
    pub(super) fn remove_unlikely(&mut self, only_neighbours: bool) {
        // A liveness failure keeps the times of its operations and recoveries.
        let has_neighbours = !self.is_liveness;
        if only_neighbours && !has_neighbours {
            return;
        }
        let guess = if self.has_hosts() { RATE_GUESS_OF_HOSTS } else { RATE_GUESS };
        let mut exact = RateEstimate::new(guess);
        let mut nearby = RateEstimate::new(guess);
        let mut suspects = self.suspects();
        let mut tried_exactly = BTreeSet::new();
        let mut passes = 0;

        while passes < PASSES_MAX && !self.is_exhausted() {
            let mut removed = choose(&suspects);
            if removed.is_empty() {
                break;
            }
            let prefers_exact = !has_neighbours || (!only_neighbours && exact.rate() >= nearby.rate());
            let mut is_exact = false;
            if prefers_exact {
                removed = narrow_to_untried(removed, &tried_exactly);
                is_exact = tried_exactly.insert(removed.clone());
            }

            let is_accepted = match self.best_without(&removed) {
                Some(candidate) if is_exact => self.attempt(candidate),
                Some(candidate) if has_neighbours => self.attempt_neighbour(&candidate),
                _ => false,
            };
            let estimate = if is_exact { &mut exact } else { &mut nearby };
            estimate.add_try(chance_none_needed(&suspects, &removed), is_accepted);

            if is_accepted {
                suspects = self.suspects_after_removal(suspects, &removed);
                tried_exactly.clear();
                passes = 0;
            } else {
                raise_chances(&mut suspects, &removed, estimate.rate().clamp(RATE_MIN, RATE_MAX));
                passes += 1;
            }
        }
    }

    /// Returns the removable entries of the best plan, with their prior chances.
    fn suspects(&self) -> Vec<Suspect> {
        let cited = self.report.symptom().cited();
        let removable = self.best.plan.faults.iter().filter(|timed| is_removable(timed));
        let mut class_sizes = BTreeMap::<Class, u32>::new();
        for timed in removable.clone() {
            *class_sizes.entry(Class::of(&timed.fault, &cited)).or_default() += 1;
        }
        let mut suspects = Vec::new();
        for timed in removable {
            let class = Class::of(&timed.fault, &cited);
            suspects.push(Suspect { fault: timed.fault.clone(), chance: class.prior(class_sizes[&class]) });
        }
        suspects
    }

    /// Returns the suspects of a new best run. Those that were among the `previous` ones keep their chances.
    fn suspects_after_removal(&self, mut previous: Vec<Suspect>, removed: &BTreeSet<usize>) -> Vec<Suspect> {
        for &index in removed.iter().rev() {
            previous.remove(index);
        }
        let mut suspects = self.suspects();
        let mut unmatched = previous.as_slice();
        for suspect in suspects.iter_mut().filter(|suspect| suspect.chance < NEEDED) {
            if let Some(index) = unmatched.iter().position(|known| known.fault == suspect.fault) {
                suspect.chance = unmatched[index].chance;
                unmatched = &unmatched[index + 1..];
            }
        }
        suspects
    }

    /// Returns the best settings without the suspects at these indices, unless a fault would then lack its recovery.
    fn best_without(&self, removed: &BTreeSet<usize>) -> Option<Settings> {
        let mut candidate = self.best.clone();
        let mut suspect_index = 0;
        candidate.plan.faults.retain(|timed| {
            if !is_removable(timed) {
                return true;
            }
            let stays = !removed.contains(&suspect_index);
            suspect_index += 1;
            stays
        });
        let unrecovered = remove_redundant_recoveries(&mut candidate);
        if unrecovered.is_subset(&self.unrecovered) { Some(candidate) } else { None }
    }
}

#[test]
fn three_needed_entries_of_300_are_found_although_every_third_try_passes_by_chance() {
    use rumormill_core::plan::Timing;

    let needed = [17, 150, 151].map(|id| Fault::Retime(Timing(id)));
    let mut suspects: Vec<_> = (0..300).map(|id| Suspect { fault: Fault::Retime(Timing(id)), chance: 0.01 }).collect();
    for attempt in 1..=70 {
        let removed = choose(&suspects);
        if attempt % 3 == 0 || removed.iter().any(|&index| needed.contains(&suspects[index].fault)) {
            raise_chances(&mut suspects, &removed, RATE_GUESS_OF_HOSTS);
        } else {
            for &index in removed.iter().rev() {
                suspects.remove(index);
            }
        }
    }
    let left: Vec<Fault> = suspects.into_iter().map(|suspect| suspect.fault).collect();
    assert!(left.len() <= 4 && needed.iter().all(|fault| left.contains(fault)), "{left:?}");
}
