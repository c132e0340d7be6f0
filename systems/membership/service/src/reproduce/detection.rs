//! Measures failure detection time and message load.

use super::mean_and_error;
use super::setting::Setting;
use super::tally::Tally;
use rumormill_cli::reproduce::{Cell, Table, Unit, deviation};

/// Returns the expected number of periods until a crashed member is first pinged, if every other member pings one
/// random member per period. It tends to e/(e-1) = 1.58 for large groups.
fn expected(peers: u32) -> f64 {
    let others = f64::from(peers - 1);
    1.0 / (1.0 - (1.0 - 1.0 / others).powf(others))
}

/// Tolerated deviation of the mean detection time from the expected value, in standard errors.
const STANDARD_ERRORS: f64 = 3.0;

/// Periods added to the detection bound: one in which the crash occurs, and one to declare the failure.
const EXTRA_PERIODS: f64 = 2.0;

/// Expected number of messages per member per protocol period: one ping and one ack.
const MESSAGES: f64 = 2.0;

/// Tolerated deviation of the measured message load from the expected load, in percent.
const LOAD_TOLERANCE: f64 = 15.0;

/// Crashes per run.
const CRASHES: u32 = 15;

/// Returns the runs: several seeds for each group size.
pub(super) fn runs(quick: bool) -> Vec<Setting> {
    let sizes: &[(u32, u64)] =
        if quick { &[(16, 12), (32, 10), (64, 8)] } else { &[(16, 24), (32, 24), (64, 20), (128, 12), (256, 8)] };
    let of = |peers, run| Setting { crashes: CRASHES, ..Setting::new(peers, run) };
    sizes.iter().flat_map(|&(peers, runs)| (0..runs).map(move |run| of(peers, run))).collect()
}

pub(super) fn table(measured: &[(Setting, Tally)]) -> Table {
    let mut table = Table::new(
        "First detection of a crash, in protocol periods",
        &[
            ("peers", Unit::Plain),
            ("seeds", Unit::Plain),
            ("crashes", Unit::Plain),
            ("ours", Unit::Number),
            ("± error", Unit::Number),
            ("paper", Unit::Number),
            ("deviation", Unit::Deviation),
            ("elapsed", Unit::Number),
            ("longest", Unit::Number),
            ("bound", Unit::Number),
            ("known to all after", Unit::Number),
        ],
    );
    let (mut near, mut bounded, mut known, mut means) = (true, true, true, Vec::new());
    for group in measured.chunk_by(|one, other| one.0.peers == other.0.peers) {
        let (peers, expected) = (group[0].0.peers, expected(group[0].0.peers));
        let crashes: Vec<_> = group.iter().flat_map(|(_, tally)| &tally.crashes).collect();
        let firsts: Vec<f64> = crashes.iter().filter_map(|crash| crash.first()).collect();
        let spreads: Vec<f64> = crashes.iter().filter_map(|crash| crash.spread(peers - 1)).collect();
        let whole: Vec<f64> = firsts.iter().map(|first| first.floor()).collect();
        let (mean, error) = mean_and_error(&whole);
        let longest = firsts.iter().copied().fold(0.0, f64::max);
        let bound = f64::from(2 * peers - 1) + EXTRA_PERIODS;
        near &= (mean - expected).abs() <= STANDARD_ERRORS * error;
        bounded &= longest <= bound && firsts.len() == crashes.len();
        // Require only 90 % of crashes to be detected by every peer: a restarting peer may learn of a crash too late.
        known &= spreads.len() * 10 >= crashes.len() * 9;
        means.push((mean, error));
        table.row([
            Cell::from(u64::from(peers)),
            (group.len() as u64).into(),
            (crashes.len() as u64).into(),
            mean.into(),
            error.into(),
            expected.into(),
            deviation(mean, expected).into(),
            mean_and_error(&firsts).0.into(),
            longest.into(),
            bound.into(),
            mean_and_error(&spreads).0.into(),
        ]);
    }
    table.claim(
        &format!("within {STANDARD_ERRORS} standard errors of the paper's value, which tends to e/(e-1) = 1.58"),
        near,
    );
    table.claim(
        "independent of the number of peers: no two means differ by more than their errors",
        means_agree(&means),
    );
    table.claim("every crash is detected within 2N-1 periods, plus two to declare the failure", bounded);
    table.claim("nine in ten crashes are known to every other peer before the next crash", known);
    table
}

/// Whether the means, given as `(mean, standard error)`, agree with each other within the tolerance.
fn means_agree(means: &[(f64, f64)]) -> bool {
    let differ = |one: &(f64, f64), other: &(f64, f64)| {
        (one.0 - other.0).abs() > STANDARD_ERRORS * (one.1 * one.1 + other.1 * other.1).sqrt()
    };
    !means.iter().any(|one| means.iter().any(|other| differ(one, other)))
}

pub(super) fn load_table(measured: &[(Setting, Tally)]) -> Table {
    let mut table = Table::new(
        "Messages sent per peer and period",
        &[("peers", Unit::Plain), ("ours", Unit::Number), ("paper", Unit::Number), ("deviation", Unit::Deviation)],
    );
    let (mut near, mut loads) = (true, Vec::new());
    for group in measured.chunk_by(|one, other| one.0.peers == other.0.peers) {
        let peers = group[0].0.peers;
        let rates: Vec<f64> = group.iter().map(|(_, tally)| tally.load(peers)).collect();
        let (load, _) = mean_and_error(&rates);
        let off = deviation(load, MESSAGES);
        near &= off.abs() <= LOAD_TOLERANCE;
        loads.push(load);
        table.row([Cell::from(u64::from(peers)), load.into(), MESSAGES.into(), off.into()]);
    }
    let grows = loads.last().zip(loads.first()).is_some_and(|(last, first)| deviation(*last, *first) > LOAD_TOLERANCE);
    table.claim(&format!("within {LOAD_TOLERANCE} % of one ping and one ack"), near);
    table.claim("the load does not grow with the number of peers", !grows);
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_expected_detection_time_matches_the_paper() {
        assert_eq!(expected(2), 1.0, "one member pings the other in each period");
        assert!((expected(16) - 1.551).abs() < 1e-3, "{}", expected(16));
        assert!((expected(100_000) - 1.582).abs() < 1e-3, "{}", expected(100_000));
    }

    #[test]
    fn means_that_differ_significantly_do_not_agree() {
        assert!(means_agree(&[(1.5, 0.05), (1.6, 0.05), (1.65, 0.1)]));
        assert!(!means_agree(&[(1.5, 0.05), (1.6, 0.05), (2.0, 0.1)]));
    }
}
