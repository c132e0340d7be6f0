//! The default search finds a real bug in a published version of noraft, and none in the version that fixes it.
#![allow(clippy::duplicate_mod, reason = "the wrapper is compiled once for each version")]

#[path = "../real-bugs/src/replica.rs"]
mod replica;

#[path = "../real-bugs/src"]
mod buggy {
    use noraft_0_4 as library;
    #[path = "api/noraft_0_4.rs"]
    mod api;
    pub mod noraft;
}

#[path = "../real-bugs/src"]
mod fixed {
    use noraft_0_5 as library;
    #[path = "api/noraft_0_4.rs"]
    mod api;
    pub mod noraft;
}

use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_check::workload::recovers;
use rumormill_core::Duration;
use rumormill_core::plan::{Clients, Fault, Peers, Plan};
use rumormill_search::testing::Failure;
use rumormill_search::{Finding, Progress, Search, Subject};
use rumormill_sim::{Settings, Simulate};

fn search<P: Simulate + Clone>(seeds: u64) -> Search<'static> {
    Search::new::<P>(1..=seeds, |seed| replica::settings(seed, replica::nemesis()))
}

#[test]
fn only_the_buggy_noraft_version_violates_leader_completeness() -> Result<(), Failure> {
    let cancel = AtomicBool::new(false);
    let skip_shrinking = |progress: Progress<'_>| {
        cancel.fetch_or(matches!(progress, Progress::Shrinking { .. }), Ordering::Relaxed);
    };
    let finding = search::<buggy::noraft::Noraft>(5000).watch(skip_shrinking, &cancel).run().finding;
    let Some(Finding::Counterexample(found)) = finding else { panic!("{finding:?}") };
    assert!(found.reason.contains("leader_completeness"), "{}", found.reason);

    let same_faults = |_| found.settings.clone();
    let seed = found.settings.seed;
    Search::new::<fixed::noraft::Noraft>(seed..=seed, same_faults).check().map(drop)
}

#[test]
fn search_finds_no_violation_in_the_fixed_noraft_version() -> Result<(), Failure> {
    let summary = search::<fixed::noraft::Noraft>(200).check()?;
    assert!(summary.crashes > 0 && summary.vacuous.is_empty(), "{summary}");
    Ok(())
}

#[test]
fn a_cluster_recovers_only_with_a_majority() {
    let after_crashing = |peers: &[u32]| {
        let crash = Fault::Crash { peers: Peers::Numbers(peers.into()) };
        let plan = Plan::default().with_clients(Clients::new(1, Duration::from_secs(5)));
        let plan = plan.with_fault(Duration::from_secs(1), crash);
        let subject = Subject::new::<fixed::noraft::Noraft>(vec![recovers(Duration::from_secs(2))]);
        Search::of(subject, 1..=1, move |seed| Settings { plan: plan.clone(), ..Settings::new(seed, 3) }).run()
    };
    let findings = after_crashing(&[1]);
    assert!(findings.finding.is_none() && findings.summary.properties == ["recovers"], "{findings:?}");

    // Shrinking must keep the client calls: two lost calls suffice for a violation, even in a correct protocol.
    let Some(Finding::Counterexample(found)) = after_crashing(&[1, 2]).finding else { panic!("it recovered") };
    let calls = found.settings.plan.faults.iter().filter(|timed| matches!(timed.fault, Fault::Request { .. }));
    assert!(found.reason.contains("recovers") && calls.count() > 4 && !found.story.is_sufficient, "{found}");
}
