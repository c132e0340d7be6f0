//! Under crashes, loss, partitions and churn, membership converges and no live member stays declared failed.

use std::time::Duration;

use rumormill_core::plan::{Churn, DiskFate, Fault, Peers};
use rumormill_core::{Rng, Value};
use rumormill_membership_protocol::Config;
use rumormill_test_kit::seeds;

use super::harness::Scenario;

fn numbers(peers: &[u32]) -> Peers {
    Peers::Numbers(peers.to_vec())
}

/// Returns three variants: probes with Lifeguard, probes without it, and heartbeats.
fn kinds(peers: u32, seconds: u64) -> [Scenario; 3] {
    let group = || Scenario::new(peers, seconds);
    let heartbeats = Value::Text("heartbeats".into());
    [group(), group().lifeguard(false), group().with("detector", heartbeats)]
}

#[test]
fn all_members_detect_crashes_within_the_time_bound() {
    for seed in seeds(0..30) {
        let mut rng = Rng::new(seed);
        let peers = 4 + rng.below(20) as u32;
        let mut who: Vec<u32> = (1..=peers).collect();
        rng.shuffle(&mut who);
        who.truncate(1 + rng.below(u64::from(peers / 2)) as usize);
        let at = 20.0 + rng.unit() * 5.0;
        for (group, (slowest, rounds)) in kinds(peers, 400).into_iter().zip([(9, 1.0), (1, 1.0), (1, 3.0)]) {
            // Checks all properties, including the absence of false positives.
            let result = group.crash(at, numbers(&who)).checked().run(seed);
            for &gone in &who {
                let failed = result.reports("Failed", gone, at);
                let up = (1..=peers).filter(|peer| !who.contains(peer));
                assert!(up.clone().all(|peer| failed.contains_key(&peer)), "seed {seed}: {gone} by {failed:?}");
                let last = failed.values().copied().fold(0.0, f64::max) - at;
                // The bound is the sum of 2N periods to probe the peer, the longest suspicion timeout and the
                // dissemination time. Lifeguard can slow probing ninefold. With heartbeats, only a few members monitor
                // a peer; if they crashed too, others take over only after detecting those crashes.
                let longest = Config::default().suspicion_time(peers as usize).max;
                let bound = f64::from(2 * peers * slowest) + rounds * (longest.as_secs_f64() + 8.0);
                assert!(last < bound, "seed {seed}: {gone} after {last} s of {bound}");
            }
        }
    }
}

#[test]
fn message_loss_causes_no_false_positives() {
    for seed in seeds(0..20) {
        for (kind, group) in kinds(20, 150).into_iter().enumerate() {
            let result = group.loss(0.05).checked().run(seed);
            assert_eq!(result.false_failures(&[]), 0, "seed {seed}");
            assert!((1..=20).all(|peer| result.member_count(peer) == 19), "seed {seed}");
            let suspected = result.reported.iter().filter(|reported| reported.what == "Suspected").count();
            let refuted = result.reported.iter().filter(|reported| reported.what == "Alive").count();
            assert!(refuted <= suspected, "kind {kind} seed {seed}: {refuted} of {suspected}");
        }
    }
}

/// With 20 % message loss, false suspicions are common, but none becomes a failure.
#[test]
fn suspicions_caused_by_message_loss_are_refuted() {
    let (mut suspected, mut refuted) = (0, 0);
    for seed in 0..10 {
        let result = Scenario::new(16, 120).loss(0.2).run(seed);
        let count = |what: &str| result.reported.iter().filter(|reported| reported.what == what).count();
        (suspected, refuted) = (suspected + count("Suspected"), refuted + count("Alive"));
        assert_eq!(result.false_failures(&[]), 0, "seed {seed}");
        assert!((1..=16).any(|peer| result.simulation.state(peer).unwrap().membership().incarnation() > 0));
    }
    assert!(suspected > 100 && refuted * 10 > suspected * 8, "{refuted} of {suspected}");
}

#[test]
fn a_partitioned_group_merges_after_healing() {
    for seed in seeds(0..12) {
        for (kind, group) in kinds(20, 360).into_iter().enumerate() {
            let halves = vec![Peers::Share { from: 0.0, to: 0.5 }, Peers::Share { from: 0.5, to: 1.0 }];
            let group = group.at(15.0, Fault::Partition { groups: halves }).at(220.0, Fault::Heal);
            let checks = ["crashes_are_noticed", "members_are_known", "nobody_speaks_for_others", "lists_agree"];
            let result = group.check(&checks).run(seed);
            let failed = result.reports("Failed", 20, 15.0);
            assert!(
                (1..=10).all(|peer| failed.contains_key(&peer)),
                "seed {seed}: the split was noticed by {failed:?}"
            );
            let split =
                result.reported.iter().filter(|reported| reported.at > 220.0 && reported.what == "Failed").count();
            // With heartbeats, the merge changes who monitors whom, so a monitor may briefly wait in vain.
            let most = if kind == 2 { 20 } else { 0 };
            assert!(split <= most, "kind {kind} seed {seed}: {split} failures after the merge");
        }
    }
}

#[test]
fn a_partitioned_group_stays_split_when_partition_recovery_is_disabled() {
    let halves = vec![Peers::Share { from: 0.0, to: 0.5 }, Peers::Share { from: 0.5, to: 1.0 }];
    let group = Scenario::new(20, 240).with("reconnect_every", Value::Span(Duration::ZERO));
    let result = group.at(15.0, Fault::Partition { groups: halves }).at(100.0, Fault::Heal).run(1);
    assert!((1..=20).all(|peer| result.member_count(peer) == 9));
}

#[test]
fn membership_converges_after_churn() {
    for seed in seeds(0..10) {
        for mut group in kinds(24, 400) {
            let disk = if seed % 2 == 0 { DiskFate::Kept } else { DiskFate::Lost };
            let secs = Duration::from_secs;
            let peers = Peers::Share { from: 0.25, to: 1.0 };
            group.plan.churn =
                Some(Churn::Exponential { mean_up: secs(60), mean_down: secs(20), peers, disk, until: secs(250) });
            let checks = ["crashes_are_noticed", "members_are_known", "nobody_speaks_for_others", "lists_agree"];
            let result = group.loss(0.02).check(&checks).run(seed);
            let crashes = result.reported.iter().filter(|reported| reported.what == "Failed").count();
            assert!(crashes > 30, "seed {seed}: {crashes} reports");
        }
    }
}

#[test]
fn graceful_departures_are_disseminated_without_failure_reports() {
    for seed in seeds(0..10) {
        for group in kinds(16, 120) {
            let ask = |text: &str| Fault::Request { peers: numbers(&[3, 9]), text: text.into() };
            // Peer 9 stops right after leaving, without waiting for the update to spread.
            let group = group.at(20.0, ask("leave")).crash(20.3, numbers(&[9])).at(60.0, ask("join"));
            let result = group.check(&["crashes_are_noticed", "members_are_known", "lists_agree"]).run(seed);
            for gone in [3, 9] {
                let left = result.reports("Left", gone, 20.0);
                assert!(left.len() >= 14, "seed {seed}: {gone} by {left:?}");
                assert!(left.values().all(|&at| at < 30.0), "seed {seed}: {left:?}");
            }
            assert_eq!(result.reports("Joined", 3, 60.0).len(), 15, "seed {seed}: 9 is down");
            assert_eq!(result.false_failures(&[]), 0, "seed {seed}");
        }
    }
}

/// Up to 1,000 peers join concurrently, and each soon knows all others.
#[test]
fn membership_converges_after_hundreds_of_concurrent_joins() {
    let peers = rumormill_test_kit::scaled(300, 1_000);
    let group = Scenario::new(peers, 30).with("sync_every", Value::Span(Duration::from_secs(10)));
    let result = group.run(1);
    let member_count = (1..=peers).filter(|&peer| result.member_count(peer) + 1 == peers as usize).count();
    assert_eq!(member_count, peers as usize);
}
