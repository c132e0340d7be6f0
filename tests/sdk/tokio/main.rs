//! Runs tokio and std code on simulated hosts.
#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod commands;
mod compat;
mod compat_isolated;
mod determinism;
mod differential;
mod failures;
mod files;
mod isolation;
mod manual;
mod network;
mod properties;
mod races;
mod redis;
mod supervision;
mod threads;

use std::time::Duration;

use rumormill_tokio::plan::{Fault, Latency, Peers};
use rumormill_tokio::{Cluster, Failure, Setup};

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

fn peer(number: u32) -> Peers {
    Peers::Numbers(vec![number])
}

/// Replaces the nemesis with these faults, at times in milliseconds, and makes every packet take 10 ms.
fn faults<const N: usize>(cluster: &mut Cluster, faults: [(u64, Fault); N]) {
    (cluster.nemesis, cluster.plan.network.latency) = (None, Latency::Constant(ms(10)));
    for (time, fault) in faults {
        cluster.plan = cluster.plan.clone().with_fault(ms(time), fault);
    }
}

/// Asserts that a time in milliseconds is the expected one, or later by what the delays of a few threads explain.
#[track_caller]
fn assert_about(time: Duration, expected: u64) {
    assert!((ms(expected - 1)..ms(expected + 100)).contains(&time), "{time:?} instead of {expected} ms");
}

#[track_caller]
fn passes(setup: Setup) {
    rumormill_tokio::explore_seed(1, setup).unwrap();
}

/// Returns the text of the failure that a search finds, which must have these parts.
#[track_caller]
fn fails(parts: &[&str], setup: Setup) -> String {
    failure_with(parts, rumormill_tokio::explore(setup))
}

#[track_caller]
fn failure_with(parts: &[&str], result: Result<impl std::fmt::Debug, Failure>) -> String {
    let text = result.unwrap_err().to_string();
    assert!(parts.iter().all(|part| text.contains(part)), "expected {parts:?} in:\n{text}");
    text
}
