//! Pins the digest of a small simulated flood, so that any change of behavior is detected. The digest is the same in
//! debug and release builds and for any number of threads.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use rumormill_core::{Launch, Outcome, Parameters, Value};
use rumormill_flood_protocol::Flood;
use rumormill_sim::{Report, Settings, Simulation};

/// After an intended change of behavior, pin the new digest and say so in CHANGELOG.md.
const PINNED: &str = include_str!("flood.digest");

fn run(seed: u64, threads: u32) -> Report {
    let mut messages = vec![0; 10];
    messages[0] = 100;
    let parameters =
        [("peers", Value::Count(10)), ("messages", Value::PerPeer(messages.into())), ("fanout", Value::Count(10))];
    let parameters = Parameters(parameters.map(|(name, value)| (name.to_string(), value)).into());
    let settings = Settings { threads, ..Settings::new(seed, 10) };
    Simulation::<Flood>::new(Flood::config(&parameters).unwrap(), settings).unwrap().run()
}

#[test]
fn digest_matches_pinned_value_for_any_thread_count() {
    for threads in [1, 2, 3] {
        let report = run(7, threads);
        assert_eq!(report.outcome, Outcome::Completed);
        assert_eq!(report.digest.to_string(), PINNED.trim(), "with {threads} threads");
    }
}

#[test]
fn different_seeds_give_different_digests() {
    assert_ne!(run(8, 1).digest.to_string(), PINNED.trim());
}
