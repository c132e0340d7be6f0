//! The throughput capacity of several replicas, relative to that of a single replica.

use std::time::Duration;

use super::setting::Setting;
use super::tally::Tally;
use rumormill_cli::reproduce::{Cell, Table, Unit, deviation};

/// The fraction of calls that are updates in each table column, with the column's title.
const SHARES: [(f64, &str); 4] = [(0.0, "0 % updates"), (0.05, "5 %"), (0.2, "20 %"), (0.5, "50 %")];

/// Number of updates after which a replica gossips.
const BATCH: u32 = 10;

/// Tolerated deviation of the measured capacity from the predicted one, in percent.
const TOLERANCE_PERCENT: f64 = 10.0;

pub(super) fn runs(quick: bool) -> Vec<Setting> {
    let replicas: &[u32] = if quick { &[1, 3, 5] } else { &[1, 2, 3, 5, 7] };
    let of = |replicas: u32, updates: f64| Setting {
        updates,
        clients: 10,
        think: Duration::from_millis(50),
        gossip_every: Duration::from_secs(10),
        gossip_after: Some(BATCH),
        span: Duration::from_secs(if quick { 2 } else { 20 }),
        ..Setting::new(replicas)
    };
    replicas.iter().flat_map(|&replicas| SHARES.map(|(share, _)| of(replicas, share))).collect()
}

/// Builds the capacity table. `weight` is the cost of executing another replica's update, in messages.
pub(super) fn table(measured: &[(Setting, Tally)], weight: f64, title: &str) -> Table {
    let mut columns = vec![("replicas", Unit::Plain)];
    columns.extend(SHARES.map(|(_, name)| (name, Unit::Number)));
    columns.push(("largest deviation", Unit::Deviation));
    let mut table = Table::new(title, &columns);
    let rows: Vec<&[(Setting, Tally)]> = measured.chunks(SHARES.len()).collect();
    let alone: Vec<f64> = rows[0].iter().map(|run| capacity(run, weight)).collect();
    let (mut before, mut grows, mut less, mut near) = (0.0, true, true, true);
    for row in rows {
        let gains: Vec<f64> = row.iter().zip(&alone).map(|(run, alone)| capacity(run, weight) / alone).collect();
        let off = row.iter().zip(&gains).map(|((setting, _), &gain)| deviation(gain, expected(setting, weight)));
        let off = off.fold(0.0, |far: f64, off| if off.abs() > far.abs() { off } else { far });
        grows &= gains[0] > before;
        before = gains[0];
        less &= row[0].0.replicas == 1 || gains.windows(2).all(|pair| pair[1] < pair[0]);
        near &= off.abs() <= TOLERANCE_PERCENT;
        let cells = [Cell::from(u64::from(row[0].0.replicas))].into_iter();
        table.row(cells.chain(gains.into_iter().map(Cell::from)).chain([Cell::from(off)]));
    }
    table.claim("query capacity grows with every replica", grows);
    table.claim("the gain shrinks as the share of updates grows", less);
    table.claim(&format!("within {TOLERANCE_PERCENT} % of the value predicted from message counts"), near);
    table
}

/// Returns the number of calls served per unit of work at the busiest replica, assuming evenly spread load.
fn capacity((setting, tally): &(Setting, Tally), weight: f64) -> f64 {
    f64::from(setting.replicas) / tally.busiest(weight)
}

/// Returns the predicted capacity relative to one replica. A call and its reply are handled by one replica. Each update
/// also costs its share of a gossip batch at both sender and receiver, and is executed at every other replica.
fn expected(setting: &Setting, weight: f64) -> f64 {
    let (replicas, others) = (f64::from(setting.replicas), f64::from(setting.replicas - 1));
    let gossip_cost = setting.updates * others * (2.0 / f64::from(BATCH) + weight);
    2.0 * replicas / (2.0 + gossip_cost)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Evaluates the claims on fake data. `shared` maps the replica count to the number of replicas that share the
    /// work, and `costlier` multiplies the cost of updates.
    fn holds(shared: fn(u32) -> u32, costlier: f64) -> Vec<bool> {
        let measure = |setting: Setting| {
            let (_, mut tally) = setting.ordered();
            let gain = expected(&Setting { updates: setting.updates * costlier, ..setting.clone() }, 0.0);
            let gain = gain * f64::from(shared(setting.replicas)) / f64::from(setting.replicas);
            let replicas = f64::from(setting.replicas);
            for work in tally.work.values_mut() {
                (work.answered, work.messages) = (1_000_000, (2_000_000.0 * replicas / gain) as u64);
            }
            (setting, tally)
        };
        let measured: Vec<_> = runs(true).into_iter().map(measure).collect();
        table(&measured, 0.0, "").claims.iter().map(|claim| claim.holds).collect()
    }

    #[test]
    fn scaling_checks_fail_when_more_replicas_add_no_capacity() {
        assert_eq!(holds(|replicas| replicas, 1.0), [true, true, true]);
        assert_eq!(holds(|_| 1, 1.0), [false, true, false]);
    }

    #[test]
    fn capacity_checks_fail_when_update_costs_are_mispredicted() {
        assert_eq!(holds(|replicas| replicas, 0.0), [true, false, false]);
        assert_eq!(holds(|replicas| replicas, 4.0), [true, true, false]);
    }

    #[test]
    fn expected_capacity_gain_accounts_for_gossip_overhead() {
        let setting = |updates| Setting { updates, ..Setting::new(5) };
        assert_eq!([expected(&setting(0.0), 1.0), expected(&Setting::new(1), 1.0)], [5.0, 1.0]);
        // Each call costs 2 messages, plus 0.5 updates * 4 receivers * 0.1 messages at both sender and receiver.
        assert!((expected(&setting(0.5), 0.0) - 10.0 / 2.4).abs() < 1e-12);
    }
}
