//! SWIM's detection time and load, and its false positives under slow members with and without Lifeguard: Das, Gupta
//! and Motivala, DSN 2002; Dadgar, Phillips and Currey, DSN Workshops 2018.

mod detection;
mod false_positives;
mod setting;
mod tally;

use anyhow::anyhow;
use rumormill_experiment::Experiment;

use rumormill_cli::reproduce::Findings;
use rumormill_cli::reproduce::Reproduction;
use rumormill_cli::reproduce::{Halt, Session};
use setting::Setting;
use tally::Tally;

pub(super) const REPRODUCTION: Reproduction = Reproduction {
    name: "swim",
    title: "Failure detection in SWIM",
    source: "Das, Gupta, Motivala: SWIM, DSN 2002; Dadgar, Phillips, Currey: Lifeguard, DSN Workshops 2018",
    about: "detection time and load against the number of peers, false positives caused by slow peers",
    seconds: 15,
    parts: &[],
    run,
};

/// The experiment that every run uses, with different parameters.
const EXPERIMENT: &str = include_str!("../../experiments/reproduce/swim.star");

const NOTES: [&str; 5] = [
    "Our numbers come from simulated runs, with seeds starting at --seed. The protocol period is 1 s, latency is 5 \
     to 50 ms, and no message is lost. Errors are standard errors of the mean.",
    "Detection time is counted as in the analysis (section 3.1 of SWIM): whole protocol periods from the crash until \
     the first member whose ping failed declares the failure. Members' periods are not aligned, so the first ping \
     comes after one period on average, the declaration one period later, and the mean number of whole periods is 1 \
     + 1/(e-1) = e/(e-1). The elapsed time is 2 periods. Suspicion is off, as in the analysis. The paper's value \
     here is 1/(1 - (1 - 1/(N-1))^(N-1)), which tends to that limit.",
    "Members are probed round-robin, in a new random order each round, so every member pings a crashed one within \
     2N-1 periods.",
    "The messages are one ping and one ack, a few indirect probes, and a full state exchange about twice a minute.",
    "Slow peers: for 16 s of every 32 s, all messages to and from 4 of 32 peers are delayed by 8 s, while their \
     timers keep running. The paper delays messages in the same way, among 128 agents; its \"more than 50 times \
     fewer\" covers many durations and intervals, so our number is not directly comparable. The slow peers \
     themselves are unresponsive for longer than the suspicion timeout, and are declared failed with and without \
     Lifeguard.",
];

fn run(session: &Session<'_>) -> Result<Findings, Halt> {
    let experiment = Experiment::read("swim", EXPERIMENT, None).map_err(|problem| Halt::Broken(anyhow!(problem)))?;
    let (crashing, slow) = (detection::runs(session.quick), false_positives::runs(session.quick));
    let orders = crashing.iter().chain(&slow).map(Setting::ordered).collect();
    let mut tallies = session.measure(&experiment, orders)?.into_iter();
    let mut measured =
        |runs: Vec<Setting>| -> Vec<(Setting, Tally)> { runs.into_iter().zip(tallies.by_ref()).collect() };
    let (crashing, slow) = (measured(crashing), measured(slow));
    let tables = vec![detection::table(&crashing), detection::load_table(&crashing), false_positives::table(&slow)];
    Ok(Findings { tables, notes: NOTES.map(String::from).into() })
}

/// Returns the mean and its standard error, or zero for either if there are too few numbers.
fn mean_and_error(numbers: &[f64]) -> (f64, f64) {
    let count = numbers.len() as f64;
    if numbers.is_empty() {
        return (0.0, 0.0);
    }
    let mean = numbers.iter().sum::<f64>() / count;
    let squares: f64 = numbers.iter().map(|number| (number - mean) * (number - mean)).sum();
    (mean, (squares / (count - 1.0).max(1.0) / count).sqrt())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mean_and_standard_error_match_known_values() {
        assert_eq!(mean_and_error(&[]), (0.0, 0.0));
        assert_eq!(mean_and_error(&[7.0]), (7.0, 0.0));
        assert_eq!(mean_and_error(&[1.0, 3.0]), (2.0, 1.0));
        let many: Vec<f64> = (0..100).map(|nth| f64::from(nth % 2) * 2.0).collect();
        let (mean, error) = mean_and_error(&many);
        assert!(mean == 1.0 && (error - 0.1005).abs() < 1e-4, "{error}");
    }
}
