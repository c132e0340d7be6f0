//! Tests that the search finds and explains every bug in the catalogue, and reports no false positives.
#![allow(clippy::unwrap_used)]

mod catalogue;

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};

use rumormill_core::explanation::Explanation;
use rumormill_core::plan::{Clients, Peers, Plan};
use rumormill_core::{Duration, Parameters, Value};
use rumormill_examples::two_phase_commit::TwoPhaseCommit;
use rumormill_examples::{abd, paxos};
use rumormill_raft_protocol::ReplicatedLog;
use rumormill_search::testing::replay;
use rumormill_search::{Case, Exhaustive, Finding, Gap, Progress, Search, Subject};
use rumormill_sim::{Settings, Simulate};
use rumormill_test_kit::scaled;

use catalogue::{System, counterexample_file, systems};

/// As in the binary. A search allocates for every message.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn assert_found(system: &System, bug: &str) {
    let cancel = &AtomicBool::new(false);
    let skip_shrinking = |progress: Progress<'_>| {
        let is_found = matches!(progress, Progress::Shrinking { .. });
        cancel.fetch_or(is_found, Ordering::Relaxed);
    };
    let finding = system.search(bug, 1..=20_000).watch(skip_shrinking, cancel).run().finding;
    assert!(matches!(finding, Some(Finding::Counterexample(_))), "{}/{bug}: {finding:?}", system.name);
}

/// Asserts that the saved counterexample still violates the same property, and passes once the bug is removed.
fn assert_replays<P: Simulate>(system: &str, bug: &str) {
    let file = counterexample_file(system, bug);
    let mut case: serde_json::Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    assert_eq!(case["parameters"]["bug"]["text"], bug);
    let violation = format!("property {} was violated", case["property"].as_str().unwrap());
    let result = replay::<P>(&file).map(|report| report.outcome);
    assert!(
        result.as_ref().is_err_and(|failure| failure.to_string().contains(&violation)),
        "{result:?}\nIf the protocol's timing has changed, save a new counterexample:\n\
         cargo xtask bench bugs {system}/{bug} --explain --save --seconds=600"
    );
    case["parameters"]["bug"]["text"] = "none".into();
    let corrected = tempfile::NamedTempFile::new().unwrap();
    fs::write(&corrected, case.to_string()).unwrap();
    replay::<P>(&corrected).unwrap();
}

fn system_named(name: &str) -> System {
    systems().into_iter().find(|system| system.name == name).unwrap()
}

/// Generates tests for the bugs that take more than 200,000 events to find from seed 1.
macro_rules! slow_bugs {
    ($($test:ident: $protocol:ty, $system:literal, $bug:literal;)*) => {
        const SLOW: &[(&str, &str)] = &[$(($system, $bug)),*];

        mod saved_counterexample_reproduces {
            use super::*;

            $(#[test]
            fn $test() {
                assert_replays::<$protocol>($system, $bug);
            })*
        }

        mod long_search_finds {
            use super::*;

            $(#[test]
            fn $test() {
                assert_found(&system_named($system), $bug);
            })*
        }
    };
}

slow_bugs! {
    raft_forgets_votes: ReplicatedLog, "raft", "forgets-votes";
    raft_counts_old_terms: ReplicatedLog, "raft", "counts-old-terms";
    raft_counts_stale_votes: ReplicatedLog, "raft", "counts-stale-votes";
    raft_overlaps_changes: ReplicatedLog, "raft", "overlaps-changes";
    paxos_accept_keeps_promise: paxos::Paxos, "paxos", "accept-keeps-promise";
    paxos_reuses_ballots: paxos::Paxos, "paxos", "reuses-ballots";
    abd_counts_duplicates: abd::Abd, "abd", "counts-duplicates";
}

#[test]
fn search_finds_every_other_bug() {
    for system in systems() {
        let others = system.bugs.iter().filter(|bug| !SLOW.contains(&(system.name, bug)));
        others.for_each(|bug| assert_found(&system, bug));
    }
}

#[test]
fn explanations_show_the_cause_of_90_percent_of_bugs() {
    assert_eq!(
        assert_90_percent_are_explained(systems()),
        35,
        "the number of bugs in README.md and docs/results/figures.md"
    );
}

#[test]
fn explanations_show_the_cause_in_two_phase_commit() {
    assert_eq!(assert_90_percent_are_explained([system_named("2pc")]), 3);
}

/// Returns whether an explanation has at most 40 steps and includes the cause: the first activation that the correct
/// protocol would handle differently. The search and the explanation never run the correct protocol.
fn shows_cause(system: &System, settings: &Settings, story: &Explanation) -> bool {
    let mut corrected = settings.parameters.clone();
    corrected.0.insert("bug".into(), Value::Text("none".into()));
    let cause = rumormill_explain::first_difference(&(system.subject)(), settings, corrected);
    story.steps.len() <= 40 && story.steps.iter().any(|step| Some((step.peer, step.event)) == cause)
}

/// Returns the number of these systems' bugs.
fn assert_90_percent_are_explained(systems: impl IntoIterator<Item = System>) -> usize {
    let (mut bugs, mut missed) = (0, Vec::new());
    for system in systems {
        for &bug in &system.bugs {
            let (settings, story) = if SLOW.contains(&(system.name, bug)) {
                let saved = fs::read_to_string(counterexample_file(system.name, bug)).unwrap();
                let settings = Case::parse(&saved).unwrap().settings();
                let story = rumormill_explain::explain(&(system.subject)(), &settings, &|| false).unwrap().unwrap();
                (settings, story)
            } else {
                match system.search(bug, 1..=20_000).run().finding {
                    Some(Finding::Counterexample(found)) => (found.settings, found.story),
                    other => panic!("{}/{bug}: {other:?}", system.name),
                }
            };
            bugs += 1;
            missed.extend((!shows_cause(&system, &settings, &story)).then_some((system.name, bug)));
        }
    }
    assert!(10 * missed.len() <= bugs, "{missed:?}");
    bugs
}

#[test]
fn search_reports_no_violation_in_correct_protocols() {
    for system in systems() {
        let summary = system.search("none", 1..=scaled(4, 40)).check();
        assert!(summary.is_ok(), "{}: {summary:?}", system.name);
    }
}

#[test]
fn search_reports_no_violation_in_correct_protocols_with_sessions() {
    for system in systems() {
        let settings = system.settings("none");
        let with_sessions = |seed| Settings { plan: settings(seed).plan.with_sessions(), ..settings(seed) };
        let summary = Search::of((system.subject)(), 1..=scaled(2, 40), with_sessions).check();
        assert!(summary.as_ref().is_ok_and(|it| it.activity.handlers.link > 0), "{}: {summary:?}", system.name);
    }
}

/// Checks a version of a system exhaustively, with its fewest peers.
fn exhaustive(system: &str, bug: &str, budgets: &str) -> Exhaustive<'static> {
    Exhaustive::of(system_named(system).search(bug, 0..=0)).budgets(budgets.parse().unwrap())
}

#[test]
fn correct_protocols_pass_an_exhaustive_check() {
    for (system, budgets, property) in [
        ("2pc", "timeouts=3,crashes=2,duplicates=1", "atomicity"),
        ("paxos", scaled("timeouts=2", "timeouts=2,crashes=1"), "agreement"),
        ("abd", "operations=2", "linearizable"),
    ] {
        let check = exhaustive(system, "none", budgets);
        // Two-phase commit draws its votes, and Paxos its values and pauses.
        let check = if system == "abd" { check.symmetry(1..=3) } else { check.allow(Gap::Sampled) };
        let verdict = check.check().unwrap();
        assert_eq!((verdict.is_proof(), verdict.held), (system == "abd", vec![property.to_string()]));
    }
}

/// Asserts that the counterexample has this many steps, and that its plan passes once the bug is removed.
fn assert_shortest<P: Simulate>(check: Exhaustive<'_>, steps: usize) {
    let verdict = check.run().unwrap();
    let found = verdict.counterexample.as_ref().unwrap_or_else(|| panic!("{verdict}"));
    assert_eq!(verdict.violation.as_ref().unwrap().steps.len(), steps, "{verdict}");
    let mut corrected = found.settings.clone();
    corrected.parameters.0.insert("bug".into(), Value::Text("none".into()));
    rumormill_search::testing::run(&Subject::new(P::properties()), &corrected).unwrap();
}

#[test]
fn exhaustive_checks_find_shortest_counterexamples() {
    for (bug, steps) in [("commits-before-logging", 7), ("forgets-vote", 6), ("aborts-on-timeout", 5)] {
        assert_shortest::<TwoPhaseCommit>(exhaustive("2pc", bug, "timeouts=1,crashes=1"), steps);
    }
    assert_shortest::<paxos::Paxos>(
        exhaustive("paxos", "forgets-promises", "timeouts=2,crashes=1").symmetry(1..=3),
        20,
    );
    // One coordinator suffices, and has a 27th of the states.
    let clients = Clients { peers: Peers::Numbers(vec![1]), ..Clients::new(3, Duration::from_secs(1)) };
    let parameters = Parameters([("bug".into(), Value::Text("no-write-back".into()))].into());
    let settings = Settings { plan: Plan::default().with_clients(clients), parameters, ..Settings::new(1, 3) };
    let check = Exhaustive::new::<abd::Abd>(settings).budgets("operations=3".parse().unwrap()).symmetry([2, 3]);
    assert_shortest::<abd::Abd>(check, 16);
}

/// With this seed, a front end crashes between persisting a call's completion and persisting its client's token.
#[test]
fn torn_client_state_write_causes_no_false_positive() {
    system_named("store").search("none", 1200..=1200).guided(false).check().unwrap();
}

/// In release 0.1.3, a replica of this run installs the chunks of two snapshots, and loses an acknowledged write.
#[test]
fn the_store_survives_a_late_duplicate_request_for_a_snapshot() {
    use rumormill_store_protocol::{Store, apps::KeyValue};

    replay::<Store<KeyValue>>(counterexample_file("store", "mixed-snapshots")).unwrap();
}
