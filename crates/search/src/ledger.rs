//! Shares work among alternatives, by what each has lately found for its work.
//!
//! This is stride scheduling (Waldspurger and Weihl, 1995): each alternative has a *pass*, which is its work so far
//! divided by its share, and the one with the lowest pass runs next. A share is the alternative's weight, adjusted by
//! its *novelty*: the number of coverage values that its runs were the first to reach.

use std::collections::BTreeMap;

/// The factor by which the earlier runs of an alternative fade with each new one.
const DECAY: f64 = 0.95;

/// The largest factor by which novelty changes a share. Novelty is only a sign of bugs, so it must starve no
/// alternative.
const FACTOR_MAX: f64 = 2.0;

/// The state of one alternative.
#[derive(Default)]
struct Account {
    /// The alternative's share before novelty counts.
    weight: f64,
    /// The work so far, each part divided by the share at that time.
    pass: f64,
    /// What the runs that are planned for this round are expected to add to `pass`.
    reserved: f64,
    /// The number of recent runs. This sum and the next two fade by [`DECAY`].
    runs: f64,
    work: f64,
    novelty: f64,
}

impl Account {
    fn has_run(&self) -> bool {
        self.runs > 0.0
    }

    fn novelty_per_work(&self) -> f64 {
        (self.novelty + 1.0) / (self.work + 1.0)
    }

    /// Returns the pass after the runs that are planned.
    fn planned_pass(&self) -> f64 {
        self.pass + self.reserved
    }
}

/// Decides which of several alternatives gets the next run.
pub(super) struct Ledger<Key> {
    accounts: BTreeMap<Key, Account>,
}

impl<Key: Copy + Ord> Ledger<Key> {
    pub(super) const fn new() -> Self {
        Self { accounts: BTreeMap::new() }
    }

    /// Adds an alternative, or changes its weight.
    pub(super) fn set_weight(&mut self, key: Key, weight: f64) {
        self.accounts.entry(key).or_default().weight = weight;
    }

    /// Charges the reservations of the last round that no run has settled. Otherwise an alternative whose jobs make no
    /// runs would stay first for ever.
    pub(super) fn begin_round(&mut self) {
        for account in self.accounts.values_mut() {
            account.pass += account.reserved;
            account.reserved = 0.0;
        }
    }

    /// Returns the alternative that is furthest behind its share, and reserves the work of `runs(key)` runs for it.
    pub(super) fn next(&mut self, runs: impl Fn(Key) -> u64) -> Option<Key> {
        let (&key, account) =
            self.accounts.iter().min_by(|(_, a), (_, b)| a.planned_pass().total_cmp(&b.planned_pass()))?;
        let stride = runs(key) as f64 * self.expected_work(account) / self.share(account);
        self.accounts.get_mut(&key)?.reserved += stride;
        Some(key)
    }

    /// Takes back what an alternative has reserved in this round.
    pub(super) fn cancel(&mut self, key: Key) {
        self.accounts.entry(key).or_default().reserved = 0.0;
    }

    /// Counts one run of an alternative, in place of its reservation. Ignores an alternative that has no weight yet.
    pub(super) fn record(&mut self, key: Key, work: u64, novelty: u64) {
        let Some(account) = self.accounts.get(&key) else { return };
        let share = self.share(account);
        let work = work.max(1) as f64;
        let account = self.accounts.entry(key).or_default();
        account.reserved = 0.0;
        account.pass += work / share;
        account.runs = account.runs * DECAY + 1.0;
        account.work = account.work * DECAY + work;
        account.novelty = account.novelty * DECAY + novelty as f64;
    }

    /// Returns an alternative's weight, scaled by how its novelty compares with the mean of all that have run.
    fn share(&self, account: &Account) -> f64 {
        if !account.has_run() {
            return account.weight;
        }
        let mean = self.tried().map(Account::novelty_per_work).sum::<f64>() / self.tried().count() as f64;
        let factor = account.novelty_per_work() / mean;
        account.weight * factor.clamp(1.0 / FACTOR_MAX, FACTOR_MAX)
    }

    /// Estimates the work of an alternative's next run from its recent runs or, if it has none, from another's.
    fn expected_work(&self, account: &Account) -> f64 {
        if account.has_run() {
            return account.work / account.runs;
        }
        self.tried().next().map_or(1.0, |other| other.work / other.runs)
    }

    fn tried(&self) -> impl Iterator<Item = &Account> {
        self.accounts.values().filter(|account| account.has_run())
    }
}

#[cfg(test)]
mod tests {
    use super::Ledger;

    /// Returns the runs of two alternatives of equal weight, given the work and the novelty of a run of each.
    fn runs(costs: [(u64, u64); 2]) -> [u64; 2] {
        let mut ledger = Ledger::new();
        ledger.set_weight(0, 1.0);
        ledger.set_weight(1, 1.0);
        let mut runs = [0; 2];
        for _ in 0..1000 {
            ledger.begin_round();
            for key in [(); 8].map(|()| ledger.next(|_| 1).unwrap()) {
                ledger.record(key, costs[key].0, costs[key].1);
                runs[key] += 1;
            }
        }
        runs
    }

    #[test]
    fn a_cancelled_turn_earns_the_others_no_share() {
        let mut ledger = Ledger::new();
        ledger.set_weight(0, 1.0);
        ledger.set_weight(1, 1.0);
        for _ in 0..3 {
            ledger.begin_round();
            assert_eq!(ledger.next(|_| 1), Some(0));
            ledger.cancel(0);
        }
    }

    #[test]
    fn a_cheap_alternative_gets_more_runs_for_the_same_work() {
        let [cheap, dear] = runs([(100, 10), (1000, 100)]);
        assert!((9 * dear..11 * dear).contains(&cheap), "{cheap} and {dear}");
    }

    #[test]
    fn a_novel_alternative_gets_more_work_but_starves_no_other() {
        let [novel, stale] = runs([(100, 50), (100, 0)]);
        assert!((3 * stale..5 * stale).contains(&novel), "{novel} and {stale}");
    }
}
