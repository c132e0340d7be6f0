//! Messages per operation compared with the formulas of Ladin et al. (1992), and the savings from batching gossip.

use std::time::Duration;

use super::setting::Setting;
use super::tally::Tally;
use rumormill_cli::reproduce::{Cell, Table, Unit, deviation};

/// Tolerated deviation of the measured message count from the paper's formula, in percent.
const TOLERANCE_PERCENT: f64 = 5.0;

/// A type of operation and its predicted cost.
struct Operation {
    name: &'static str,
    /// The fractions of (updates, forced updates, immediate calls) in the workload.
    shares: [f64; 3],
    /// The paper's formula.
    formula: Formula,
    expectation: Expected,
}

/// Computes the messages per operation from the number of replicas and the number of updates per gossip message.
type Formula = fn(f64, f64) -> f64;

/// The expected relation between an operation's measured message count and the paper's formula.
enum Expected {
    /// The count matches the formula.
    Formula,
    /// The count is lower than the formula predicts, because concurrent operations are batched into the same messages.
    Fewer,
}

const OPERATIONS: [Operation; 5] = [
    Operation { name: "query", shares: [0.0, 0.0, 0.0], formula: |_, _| 2.0, expectation: Expected::Formula },
    Operation { name: "causal update", shares: [1.0, 0.0, 0.0], formula: causal, expectation: Expected::Formula },
    Operation { name: "forced update", shares: [1.0, 1.0, 0.0], formula: forced, expectation: Expected::Formula },
    Operation { name: "forced, concurrent", shares: [1.0, 1.0, 0.0], formula: forced, expectation: Expected::Fewer },
    Operation { name: "immediate update", shares: [1.0, 0.0, 1.0], formula: immediate, expectation: Expected::Formula },
];

fn causal(replicas: f64, batch: f64) -> f64 {
    2.0 + (replicas - 1.0) / batch
}

fn forced(replicas: f64, batch: f64) -> f64 {
    causal(replicas, batch) + 2.0 * (replicas / 2.0).floor()
}

fn immediate(replicas: f64, batch: f64) -> f64 {
    forced(replicas, batch) + 2.0 * replicas
}

/// Total number of clients in the runs that measure concurrent calls.
const CONCURRENT_CLIENTS: u32 = 420;

/// Returns the runs that measure the messages per operation type.
pub(super) fn operations(quick: bool) -> Vec<Setting> {
    OPERATIONS.iter().flat_map(|operation| [3, 5, 7].map(|replicas| operation.setting(replicas, quick))).collect()
}

impl Operation {
    fn setting(&self, replicas: u32, quick: bool) -> Setting {
        let [updates, forced, immediate] = self.shares;
        let setting = Setting { updates, forced, immediate, ..Setting::new(replicas) };
        let (clients, front_ends, seconds) = match self.expectation {
            Expected::Fewer => (CONCURRENT_CLIENTS / replicas, replicas, if quick { 1 } else { 10 }),
            // Use a single client, because concurrent calls would be batched into the same messages.
            _ if setting.is_ordered() => (1, 1, if quick { 20 } else { 120 }),
            _ => (1, replicas, if quick { 20 } else { 120 }),
        };
        Setting { clients, front_ends, span: Duration::from_secs(seconds), ..setting }
    }

    /// Returns whether the measured message count, `ours`, relates to the `formula` value as expected.
    fn holds(&self, ours: f64, formula: f64) -> bool {
        match self.expectation {
            Expected::Formula => deviation(ours, formula).abs() <= TOLERANCE_PERCENT,
            Expected::Fewer => ours < formula,
        }
    }

    fn claim(&self) -> String {
        match self.expectation {
            Expected::Formula => format!("{}: within {TOLERANCE_PERCENT} % of the formula", self.name),
            Expected::Fewer => format!("{}: fewer than the formula predicts", self.name),
        }
    }
}

pub(super) fn operations_table(measured: &[(Setting, Tally)]) -> Table {
    let mut table = Table::new(
        "Messages per operation",
        &[
            ("operation", Unit::Plain),
            ("replicas", Unit::Plain),
            ("K", Unit::Number),
            ("ours", Unit::Number),
            ("formula", Unit::Number),
            ("deviation", Unit::Deviation),
            ("periodic /s", Unit::Number),
        ],
    );
    let (mut before, mut costlier) = (vec![0.0; measured.len() / OPERATIONS.len()], true);
    for (operation, rows) in OPERATIONS.iter().zip(measured.chunks(before.len())) {
        let costs: Vec<f64> = rows.iter().map(|(_, tally)| needed(tally)).collect();
        if !matches!(operation.expectation, Expected::Fewer) {
            costlier &= costs.iter().zip(&before).all(|(cost, before)| cost > before);
            before.clone_from(&costs);
        }
        let mut holds = true;
        for ((setting, tally), ours) in rows.iter().zip(costs) {
            let batch = (tally.updates > 0).then(|| setting.updates_per_gossip(tally));
            let formula = (operation.formula)(setting.replicas.into(), batch.unwrap_or(1.0));
            holds &= operation.holds(ours, formula);
            table.row([
                operation.name.into(),
                u64::from(setting.replicas).into(),
                batch.map_or(Cell::Nothing, Cell::from),
                ours.into(),
                formula.into(),
                deviation(ours, formula).into(),
                (tally.periodic as f64 / f64::from(setting.replicas) / tally.span.as_secs_f64()).into(),
            ]);
        }
        table.claim(&operation.claim(), holds);
    }
    table.claim("stricter ordering takes more messages", costlier);
    table
}

/// Returns the runs that measure how the gossip interval affects the message count.
pub(super) fn batches(quick: bool) -> Vec<Setting> {
    let rounds = if quick { 20 } else { 60 };
    [100, 200, 400, 800, 1_600]
        .map(Duration::from_millis)
        .map(|gossip_every| Setting { clients: 4, gossip_every, span: gossip_every * rounds, ..Setting::new(5) })
        .into()
}

pub(super) fn batches_table(measured: &[(Setting, Tally)]) -> Table {
    let mut table = Table::new(
        "Messages per causal update, by gossip interval (5 replicas)",
        &[
            ("interval", Unit::Seconds),
            ("K", Unit::Number),
            ("carried", Unit::Number),
            ("ours", Unit::Number),
            ("formula", Unit::Number),
            ("deviation", Unit::Deviation),
        ],
    );
    let (mut before, mut falls, mut near) = (f64::INFINITY, true, true);
    for (setting, tally) in measured {
        let batch = setting.updates_per_gossip(tally);
        let (ours, formula) = (needed(tally), causal(setting.replicas.into(), batch));
        let off = deviation(ours, formula);
        falls &= ours < before;
        near &= off.abs() <= TOLERANCE_PERCENT;
        before = ours;
        table.row([
            setting.gossip_every.as_secs_f64().into(),
            batch.into(),
            (tally.carried as f64 / tally.gossip_messages as f64).into(),
            ours.into(),
            formula.into(),
            off.into(),
        ]);
    }
    table.claim("the cost falls with more updates per gossip message", falls);
    table.claim(&format!("within {TOLERANCE_PERCENT} % of the formula"), near);
    table
}

/// Returns the number of messages per call. Like the paper's formulas, it excludes periodic messages.
fn needed(tally: &Tally) -> f64 {
    let Tally { updates, queries, replies, orders, gossip_messages, .. } = tally;
    (updates + queries + replies + orders + gossip_messages) as f64 / tally.calls()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a fake measurement that matches the formulas, but with `gossip` times as many gossip messages.
    fn measured(setting: Setting, gossip: u64) -> (Setting, Tally) {
        let (_, mut tally) = setting.ordered();
        let [replicas, seconds] = [u64::from(setting.replicas), tally.span.as_secs()];
        let calls = 10 * replicas * seconds;
        *(if setting.updates > 0.0 { &mut tally.updates } else { &mut tally.queries }) = calls;
        tally.replies = calls;
        if setting.updates > 0.0 {
            let rounds = (seconds as f64 / setting.gossip_every.as_secs_f64()).round() as u64;
            tally.gossip_messages = rounds * replicas * (replicas - 1) * gossip;
            tally.carried = calls * (replicas - 1);
        }
        (setting, tally)
    }

    fn holds(table: &Table) -> Vec<bool> {
        table.claims.iter().map(|claim| claim.holds).collect()
    }

    #[test]
    fn formulas_match_the_published_message_counts() {
        assert_eq!(causal(3.0, 10.0), 2.2);
        assert_eq!([forced(5.0, 2.0), forced(4.0, 3.0)], [8.0, 7.0]);
        assert_eq!(immediate(5.0, 2.0), 18.0);
    }

    #[test]
    fn the_message_count_check_fails_if_gossip_exceeds_the_formula() {
        let all = || operations(true).into_iter();
        let table = |gossip| operations_table(&all().map(|setting| measured(setting, gossip)).collect::<Vec<_>>());
        assert_eq!(holds(&table(1))[..2], [true, true], "{:#?}", table(1).rows);
        assert_eq!(holds(&table(2))[..2], [true, false], "{:#?}", table(2).rows);
    }

    #[test]
    fn the_batching_check_fails_if_batching_saves_no_messages() {
        let all = || batches(true).into_iter();
        let good = batches_table(&all().map(|setting| measured(setting, 1)).collect::<Vec<_>>());
        assert_eq!(holds(&good), [true, true], "{:#?}", good.rows);
        let same: Vec<_> = all().map(|_| measured(Setting::new(5), 1)).collect();
        assert_eq!(holds(&batches_table(&same)), [false, true]);
    }
}
