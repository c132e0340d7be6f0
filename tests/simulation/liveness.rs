//! Liveness tests: a run eventually completes once its faults have ended.

use std::sync::atomic::AtomicBool;

use rumormill_core::Outcome;
use rumormill_flood_protocol::Flood;
use rumormill_search::testing::check_seeds;
use rumormill_search::{lighter_plans, shrink};
use rumormill_sim::{Report, SeedResult, explore};
use serde_json::json;

use crate::case::{Case, seeds};

fn completed(report: &Report) -> SeedResult {
    match report.outcome {
        Outcome::Completed => SeedResult::Holds,
        outcome => SeedResult::Fails(format!("{outcome} after {:?}: {:?}", report.virtual_time, report.targets)),
    }
}

/// The experiment has 30 % loss, a partition that heals after 6 s, and three crashes with recovery from disk.
#[test]
fn flood_completes_under_loss_partition_and_crashes() {
    check_seeds::<Flood>(1..=seeds(), |seed| Case::of("flood-faults", seed, json!({})).settings()).unwrap();
}

/// The injected bug disables anti-entropy, so lost messages are never retransmitted.
#[test]
fn an_injected_bug_is_found_and_shrunk() {
    let values = json!({"anti_entropy": false});
    let fails = |case: &Case| completed(&case.run()) != SeedResult::Holds;
    let check = |seed| completed(&Case::of("flood-faults", seed, values.clone()).run());
    let found = explore(1..=20, 2, check, |_| {}, &AtomicBool::new(false));
    let (seed, _) = found.failing.expect("without anti-entropy, a partition is not survived");

    let case = Case::of("flood-faults", seed, values.clone());
    let faults = case.plan.faults.len();
    let lighter =
        |case: &Case| lighter_plans(&case.plan).into_iter().map(|plan| Case { plan, ..case.clone() }).collect();
    let shrunk = shrink(case, lighter, fails, 100);
    assert!(fails(&shrunk.case), "the small case fails as well");
    assert!(shrunk.case.plan.faults.len() < faults, "nothing was left out: {:#?}", shrunk.case.plan);
    assert!(shrunk.minimal, "{} tries were not enough", shrunk.tries);
}
