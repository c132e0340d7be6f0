//! Holds the table of tiers against the workspace.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;

use super::*;
use crate::command::{Runner, cargo, root};
use crate::steps::Step;

#[test]
fn every_test_is_in_exactly_one_tier() {
    let binaries = Suite::all().unwrap().into_iter().map(|suite| suite.id);
    let steps = Step::ALL.into_iter().filter(|step| step.is_suite()).map(Step::name);
    let suites: BTreeSet<_> = binaries.chain(steps).collect();
    for suite in &suites {
        Tier::of(suite, "").unwrap();
    }
    for pattern in Pattern::all() {
        assert!(suites.contains(pattern.suite), "{pattern:?} names no suite");
    }
    let mut seen = BTreeSet::new();
    for pattern in Tier::ALL.into_iter().flat_map(Tier::patterns) {
        assert!(seen.insert(pattern), "{pattern:?} is listed twice");
    }
    assert!(Tier::of("rumormill::unlisted", "").is_err());
}

#[test]
fn the_longest_pattern_decides() {
    let tier = |test| Tier::of("rumormill::cli", test).unwrap();
    assert_eq!(tier("kernel::agrees_with_linux_for_an_ordinary_user::files"), Tier::Quick);
    assert_eq!(tier("kernel::agrees_with_linux_for_root::files"), Tier::Ci);
}

#[test]
fn tests_of_other_tiers_count_as_skipped() {
    let mut tally = Tally::default();
    assert_eq!(Selection::Tier(Tier::Ci).choose("page", &["a", "b"], &mut tally).unwrap(), ["a", "b"]);
    assert_eq!(tally, Tally::default());
    assert!(Selection::Tier(Tier::Quick).choose("page", &["a", "b"], &mut tally).unwrap().is_empty());
    assert_eq!((tally.skipped, tally.left_out[&Tier::Ci]), (2, 2));
}

#[test]
fn a_pattern_without_a_test_is_an_error() {
    let chosen = Selection::Everything.choose("rumormill::cli", &["renamed"], &mut Tally::default());
    assert_eq!(chosen.is_err(), SIMULATES_LINUX);
}

#[test]
fn a_system_has_its_tests_of_all_tiers() {
    let suites = Suite::all().unwrap();
    for folder in
        fs::read_dir(root().join("systems")).unwrap().map(Result::unwrap).filter(|entry| entry.path().is_dir())
    {
        System::named(folder.file_name().to_str().unwrap(), &suites).unwrap();
    }
    let store = Selection::System(System::named("store", &suites).unwrap());
    assert!(store.needs("rumormill-store-protocol") && store.needs("rumormill-store-tests::scenarios"));
    assert!(store.has("rumormill::servers", "redis::resp3_is_supported"));
    assert!(!store.needs("rumormill-dht-protocol") && !store.has("rumormill::servers", "ring::jobs::"));
}

#[test]
fn no_later_tier_compiles_a_library_again_with_other_features() {
    let suites = Suite::all().unwrap();
    let libraries = |selection: Selection| {
        let mut tree = cargo();
        tree.args(["tree", "--prefix=none", "--format={p} {f}"]);
        tree.args(selection.packages(&suites).iter().map(|package| format!("--package={package}")));
        let tree = Runner::default().output(&mut tree).unwrap();
        tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect::<BTreeSet<_>>()
    };
    let quick = libraries(Selection::Tier(Tier::Quick));
    assert!(quick.len() > 100);
    assert_eq!(&quick - &libraries(Selection::Everything), BTreeSet::new());
}
