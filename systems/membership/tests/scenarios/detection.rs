//! Checks failure detection time and message load against the results of the SWIM and phi accrual papers.

use rumormill_core::Value;
use rumormill_core::plan::{DiskFate, Fault, Peers};

use super::harness::{PERIOD, RunResult, Scenario};

/// A scenario in which peers crash one at a time, and each restarts long after its crash was detected.
struct Crashes {
    group: Scenario,
    /// The crashes, as (peer, time in seconds).
    crashes: Vec<(u32, f64)>,
}

/// The time of the first crash in seconds, by which all peers have joined.
const FIRST: f64 = 40.0;

/// Seconds between crashes.
const EVERY: f64 = 26.3;

impl Crashes {
    fn new(group: Scenario, count: u32) -> Self {
        let crashes: Vec<(u32, f64)> =
            (0..count).map(|nth| (2 + nth % (group.peers - 1), FIRST + f64::from(nth) * EVERY)).collect();
        let seconds = (FIRST + f64::from(count) * EVERY) as u64 + 20;
        let group = crashes.iter().fold(Scenario { seconds, ..group }, |group, &(peer, at)| {
            let peers = Peers::Numbers(vec![peer]);
            let back = Fault::Restart { peers: peers.clone(), disk: DiskFate::Kept };
            group.crash(at, peers).at(at + EVERY - 1.0, back)
        });
        Self { group, crashes }
    }

    /// For each crash, returns the seconds until the first and the last survivor report `what`. All of them must.
    fn delays(&self, what: &str, result: &RunResult) -> Vec<(f64, f64)> {
        let delays = self.crashes.iter().map(|&(peer, at)| {
            let reports = result.reports(what, peer, at);
            let times: Vec<f64> = reports.values().map(|time| time - at).filter(|&delay| delay < EVERY - 1.0).collect();
            assert_eq!(times.len() as u32, self.group.peers - 1, "peer {peer} at {at}: {what} by {reports:?}");
            (times.iter().copied().fold(f64::INFINITY, f64::min), times.iter().copied().fold(0.0, f64::max))
        });
        delays.collect()
    }
}

fn mean(numbers: impl IntoIterator<Item = f64>) -> f64 {
    let numbers: Vec<f64> = numbers.into_iter().collect();
    numbers.iter().sum::<f64>() / numbers.len() as f64
}

/// Returns a scenario for basic SWIM, without the suspicion mechanism, as analyzed in section 3 of the SWIM paper.
fn base(peers: u32) -> Scenario {
    Scenario::new(peers, 0).lifeguard(false).flag("suspicion", false)
}

/// The mean number of whole periods until a crash is first detected is e/(e - 1) = 1.58 for any group size (SWIM,
/// section 3.1). The maximum is 2N - 1 periods, plus one to declare the failure.
#[test]
fn the_time_to_first_detection_is_independent_of_the_group_size() {
    let expected = std::f64::consts::E / (std::f64::consts::E - 1.0);
    for (peers, seeds) in [(16, 10), (64, 8), (256, 4)].into_iter().take(rumormill_test_kit::scaled(2, 3)) {
        let crashes = Crashes::new(base(peers), 15);
        let delays: Vec<(f64, f64)> =
            (0..seeds).flat_map(|seed| crashes.delays("Failed", &crashes.group.run(seed))).collect();
        let periods = mean(delays.iter().map(|(first, _)| (first / PERIOD).floor()));
        // One sample has a standard deviation of 0.96 periods. Allow three standard errors of the mean.
        let near = 3.0 * 0.96 / (delays.len() as f64).sqrt();
        assert!((periods - expected).abs() < near, "{peers} peers: {periods} periods, {near} would be near");
        let longest = delays.iter().map(|(first, _)| *first).fold(0.0, f64::max);
        assert!(longest < f64::from(2 * peers) * PERIOD, "{peers} peers: {longest} s");
    }
}

/// A failure is disseminated to all members in O(log N) periods (SWIM, section 4.1).
#[test]
fn dissemination_takes_logarithmic_time() {
    for (peers, most) in [(16, 6.0), (64, 8.0), (256, 10.0)].into_iter().take(rumormill_test_kit::scaled(2, 3)) {
        let crashes = Crashes::new(base(peers), 8);
        let spread: Vec<f64> =
            crashes.delays("Failed", &crashes.group.run(5)).into_iter().map(|(first, last)| last - first).collect();
        assert!(spread.iter().all(|&spread| spread < most * PERIOD), "{peers} peers: {spread:.1?}");
        assert!(mean(spread.iter().copied()) > 1.0, "dissemination takes time: {spread:.1?}");
    }
}

/// At any group size, a member averages one ping and one ack per period, plus rare indirect probes (SWIM, section 3.2).
#[test]
fn the_load_per_member_is_independent_of_the_group_size() {
    let rates: Vec<f64> = [16, 64, 256]
        .into_iter()
        .map(|peers| {
            let group = Scenario::new(peers, 120).loss(0.01).with("sync_every", Value::Span(std::time::Duration::ZERO));
            let mut result = group.run(3);
            let bytes = result.simulation.sink().bytes_max;
            assert!(bytes < 128 || peers > 16, "{bytes} bytes");
            let busiest = *result.simulation.sink().sent.values().max().unwrap() as f64;
            let rate = result.report.messages.sent as f64 / f64::from(peers) / 120.0 * PERIOD;
            assert!(busiest / 120.0 < 2.0 * rate, "{peers} peers: the busiest sends {busiest}, on average {rate}");
            rate
        })
        .collect();
    assert!(rates.iter().all(|rate| (1.9..2.7).contains(rate)), "{rates:.2?}");
    assert!(rates.windows(2).all(|pair| (pair[0] - pair[1]).abs() < 0.25), "{rates:.2?}");
}

/// With phi accrual, a crash is detected at the first check after phi passes the threshold.
#[test]
fn phi_accrual_detects_crashes_within_three_periods() {
    let group = Scenario::new(24, 0).with("detector", Value::Text("heartbeats".into())).flag("suspicion", false);
    let crashes = Crashes::new(group, 12);
    for seed in 0..3 {
        let result = crashes.group.run(seed);
        let delays = crashes.delays("Failed", &result);
        let first = mean(delays.iter().map(|(first, _)| *first));
        // On average the next heartbeat was due half a period after the crash. Phi reaches 8 about 0.6 periods later.
        assert!((0.6..1.6).contains(&first), "seed {seed}: {first} s of {delays:.2?}");
        assert!(delays.iter().all(|(first, _)| *first < 2.5), "seed {seed}: {delays:.2?}");
        let down: Vec<u32> = crashes.crashes.iter().map(|(peer, _)| *peer).collect();
        assert_eq!(result.false_failures(&down), 0, "seed {seed}");
    }
}
