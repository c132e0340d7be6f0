//! Compares the false positives of SWIM and Lifeguard when some members' messages are delayed but their timers are not.

use rumormill_core::plan::{Fault, Peers};
use rumormill_test_kit::seeds;

use super::harness::Scenario;

/// Simulates intermittently slow members. Returns the false positive counts (about healthy members, about any member).
fn failures(lifeguard: bool, seed: u64) -> (usize, usize) {
    let slow: Vec<u32> = (1..=4).collect();
    let mut group = Scenario::new(32, 300).lifeguard(lifeguard);
    for cycle in 0..8 {
        group = group.slow(30.0 + f64::from(cycle) * 32.0, 16.0, &slow, 8.0);
    }
    let result = group.run(seed);
    (result.false_failures(&slow), result.false_failures(&[]))
}

#[test]
fn lifeguard_reduces_false_positives_at_least_fivefold() {
    let total = |lifeguard| {
        let found = (0..rumormill_test_kit::scaled(4, 8)).map(|seed| failures(lifeguard, seed));
        found.fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1))
    };
    let (plain, reduced) = (total(false), total(true));
    println!("about members that are well: {} and {}; about all: {} and {}", plain.0, reduced.0, plain.1, reduced.1);
    assert!(plain.0 > 25, "slow members must cause false positives: {plain:?}");
    assert!(reduced.0 * 5 <= plain.0, "{reduced:?} of {plain:?}");
}

/// Paused members may be declared failed, but do not declare healthy members failed when they resume.
#[test]
fn paused_members_do_not_declare_healthy_members_failed() {
    for lifeguard in [true, false] {
        for seed in seeds(0..6) {
            let frozen: Vec<u32> = (1..=4).collect();
            let mut group = Scenario::new(24, 200).lifeguard(lifeguard);
            for cycle in 0..4 {
                let at = 30.0 + f64::from(cycle) * 30.0;
                let peers = || Peers::Numbers(frozen.clone());
                group = group.at(at, Fault::Pause { peers: peers() }).at(at + 12.0, Fault::Resume { peers: peers() });
            }
            let result = group.check(&["crashes_are_noticed", "members_are_known", "lists_agree"]).run(seed);
            assert_eq!(result.false_failures(&frozen), 0, "seed {seed}");
        }
    }
}
