//! Lookups under churn: nodes fail and join continuously.

use super::{Lookup, Run, Setting, failure_rate, lookups, mean};
use rumormill_cli::reproduce::{Cell, Table, Unit};

/// Churn rates in failures (and joins) per second, spanning the range of figure 12 of Stoica et al., SIGCOMM 2001.
const RATES: [f64; 4] = [0.01, 0.03, 0.05, 0.1];

/// The paper's percentage of failed lookups at the highest churn rate, quoted from memory.
const PAPER: f64 = 6.0;

/// The number of nodes and each node's mean lookup interval. Together they give 5 lookups/s; the paper uses 1.
const PEERS: u32 = 500;
const THINK: &str = "100s";

/// The mean stabilization interval in seconds.
const ROUND: f64 = 30.0;

/// The mean lookup path length, in hops, that the paper's estimate assumes.
const PATH: f64 = 5.0;

/// Returns one run per churn rate and seed. Lookups begin after a warm-up of several stabilization rounds.
pub(super) fn runs(quick: bool) -> Vec<Setting> {
    let (seeds, seconds) = if quick { (1, 800) } else { (2, 2_000) };
    let of = |rate: f64, run| {
        Setting::new(PEERS, run)
            .with("rate", rate)
            .with("stabilize_every", "30s")
            .with("refresh", 256)
            .with("load_after", "5m")
            .with("think", THINK)
            .with("lookups", 100_000)
            .lasting(300 + seconds)
    };
    RATES.iter().flat_map(|&rate| (0..seeds).map(move |run| of(rate, run))).collect()
}

pub(super) fn table(measured: &[Run]) -> Table {
    let columns = [
        ("rate /s", Unit::Number),
        ("lookups", Unit::Plain),
        ("hit a dead node %", Unit::Number),
        ("wrong owner %", Unit::Number),
        ("as the paper counts %", Unit::Number),
        ("paper's estimate %", Unit::Number),
        ("paper (remembered) %", Unit::Number),
        ("ours failed %", Unit::Number),
    ];
    let mut table = Table::new("Lookups under churn: 500 nodes, stabilization every 30 s", &columns);
    let (mut failed, mut lost) = (Vec::new(), 0);
    for (runs, rate) in measured.chunks(measured.len() / RATES.len()).zip(RATES) {
        let all = lookups(runs);
        let missed: u64 = runs.iter().map(|(_, tally)| tally.missed).sum();
        let share = |is_so: &dyn Fn(&Lookup) -> bool| 100.0 * mean(&all, |lookup| f64::from(is_so(lookup)));
        let theirs = share(&|lookup| lookup.timeouts > 0 || !lookup.is_right);
        failed.push(theirs);
        lost += missed;
        table.row([
            Cell::from(rate),
            (all.len() as u64 + missed).into(),
            share(&|lookup| lookup.timeouts > 0).into(),
            (100.0 * failure_rate(runs)).into(),
            theirs.into(),
            (100.0 * rate * ROUND * PATH / f64::from(PEERS)).into(),
            if rate == RATES[RATES.len() - 1] { PAPER.into() } else { Cell::Nothing },
            (100.0 * missed as f64 / (all.len() as u64 + missed).max(1) as f64).into(),
        ]);
    }
    table.claim("without retries, more lookups fail at higher churn", failed.is_sorted());
    table.claim(
        "counted as in the paper, no more lookups fail than there",
        failed.last().is_some_and(|last| *last <= PAPER),
    );
    table.claim("with retries, every lookup finds a node", lost == 0);
    table
}
