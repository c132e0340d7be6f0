//! Lookups in Chord (Stoica et al., SIGCOMM 2001 and ToN 2003) and Kademlia (Maymounkov and Mazières, IPTPS 2002;
//! Baumgart and Mies, ICPADS 2007), measured under the same workload.

mod balance;
mod chord;
mod churn;
mod failures;
mod kademlia;
mod latency;
mod malicious_nodes;
mod paths;
mod setting;
mod tally;

use anyhow::anyhow;
use rumormill_experiment::Experiment;

use rumormill_cli::reproduce::Table;
use rumormill_cli::reproduce::{Halt, Session};
use setting::Setting;
use tally::{Lookup, Tally};

pub(super) use chord::REPRODUCTION as CHORD;
pub(super) use kademlia::REPRODUCTION as KADEMLIA;

const EXPERIMENT: &str = include_str!("../../../reproduce/ring.star");

/// A run's parameters and measurements.
type Run = (Setting, Tally);

/// Executes the runs of several tables in one batch, and returns their results by table.
fn measure<const TABLES: usize>(
    session: &Session<'_>,
    tables: [Vec<Setting>; TABLES],
) -> Result<[Vec<Run>; TABLES], Halt> {
    let experiment = Experiment::read("ring", EXPERIMENT, None).map_err(|problem| Halt::Broken(anyhow!(problem)))?;
    let orders = tables.iter().flatten().map(Setting::order_and_tally).collect();
    let mut tallies = session.measure(&experiment, orders)?.into_iter();
    Ok(tables.map(|runs| runs.into_iter().zip(tallies.by_ref()).collect()))
}

/// One section of a reproduction: a function that lists its runs (given the `quick` flag), and one that tabulates them.
type Part = (fn(bool) -> Vec<Setting>, fn(&[Run]) -> Table);

/// Runs the parts that the user selected, and returns their tables.
fn tables(session: &Session<'_>, names: &[&str], parts: &[Part]) -> Result<Vec<Table>, Halt> {
    let wanted = names.iter().zip(parts).filter(|(name, _)| session.wants(name));
    wanted.map(|(_, (runs, table))| measure(session, [runs(session.quick)]).map(|[runs]| table(&runs))).collect()
}

/// Measures Chord's lookups under a misrouting attack.
pub(super) fn misrouting_table(session: &Session<'_>) -> Result<Table, Halt> {
    let [measured] = measure(session, [malicious_nodes::runs("chord", "liars", session.quick)])?;
    Ok(malicious_nodes::table("liars", 0.9, &measured))
}

fn lookups(runs: &[Run]) -> Vec<Lookup> {
    runs.iter().flat_map(|(_, tally)| tally.lookups.iter().copied()).collect()
}

fn mean<T>(of: &[T], what: impl Fn(&T) -> f64) -> f64 {
    of.iter().map(what).sum::<f64>() / of.len().max(1) as f64
}

/// Returns the standard error of the mean, from the means of several runs.
fn standard_error(runs: &[Run], what: impl Fn(&Lookup) -> f64) -> f64 {
    let means: Vec<f64> = runs.iter().map(|(_, tally)| mean(&tally.lookups, &what)).collect();
    let middle = mean(&means, |mean| *mean);
    let squares = mean(&means, |mean| (mean - middle) * (mean - middle));
    (squares / (means.len().max(2) - 1) as f64).sqrt()
}

/// Returns the `part` quantile (0.0 to 1.0), without interpolation.
fn percentile(values: &mut [f64], part: f64) -> f64 {
    values.sort_unstable_by(f64::total_cmp);
    let place = (values.len() as f64 * part) as usize;
    values.get(place.min(values.len().saturating_sub(1))).copied().unwrap_or_default()
}

/// Returns the fraction of finished lookups that failed or found the wrong owner.
fn failure_rate(runs: &[Run]) -> f64 {
    let over: u64 = runs.iter().map(|(_, tally)| tally.over()).sum();
    let right = lookups(runs).iter().filter(|lookup| lookup.is_right).count();
    1.0 - right as f64 / over.max(1) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentile_does_not_interpolate() {
        let mut values: Vec<f64> = (0..100).rev().map(f64::from).collect();
        assert_eq!([0.0, 0.01, 0.99, 1.0].map(|part| percentile(&mut values, part)), [0.0, 1.0, 99.0, 99.0]);
        assert_eq!(percentile(&mut [], 0.5), 0.0);
    }
}
