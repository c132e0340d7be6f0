//! `rumormill explore`: searches many seeds and saves the shrunk failure as an experiment.

use std::fs;

use crate::support::{folder, run};

#[test]
fn a_passing_search_saves_no_files() {
    let folder = folder();
    let output = run(folder.path(), ["explore", "flood-faults", "--seeds", "1..20", "--json"]).expect(0).json();
    assert!(output.to_string().contains("20"), "{output:#}");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0, "nothing to keep");
}

#[test]
fn summary_lists_checked_properties() {
    let explore = |options: &[&str]| {
        run(folder().path(), [&["explore", "flood", "--seeds", "1..2"], options].concat()).expect(0).out
    };
    assert!(explore(&[]).contains("eventual_delivery"));
    let unchecked = run(folder().path(), ["explore", "flood", "--seeds", "1..2", "--check", "none"]).expect(3);
    assert!(unchecked.out.contains("inconclusive: nothing was checked: the run has no property"), "{unchecked:#?}");
}

#[test]
fn a_single_number_of_seeds_is_refused_with_both_spellings() {
    let explore = |seeds| run(folder().path(), ["explore", "flood", "--seeds", seeds]);
    explore("100").expect(2).expect_stderr(&["--seeds 1..100 for", "--seed 100 for"]);
    explore("100..100").expect(0).expect_stdout(&["No failure in 1 run", "--time-budget"]);
    let sweep = run(folder().path(), ["run", "flood", "--sweep", "peers=2,3", "--seeds", "5"]);
    sweep.expect(2).expect_stderr(&["--seeds 1..5"]);
}

#[test]
fn a_default_search_goes_beyond_a_hundred_cheap_seeds() {
    let explore =
        |words: &str| run(folder().path(), format!("explore raft --bug counts-stale-votes {words}").split(' '));
    explore("--json --seeds 1..100").expect(0);
    let found = explore("--json").expect(1).json();
    assert!(found["held"].as_u64().unwrap() >= 100, "{found:#}");
}

#[test]
fn search_without_finished_runs_is_inconclusive() {
    let output = run(folder().path(), ["explore", "flood", "--time-budget", "1ns"]).expect(3);
    assert!(output.out.contains("inconclusive: nothing was checked"), "{output:#?}");
}

#[test]
fn show_latest_picks_the_newest_of_runs_started_in_the_same_second() {
    let folder = folder();
    for seed in ["30", "2", "1"] {
        run(folder.path(), ["run", "flood", "--peers", "2", "--seed", seed]).expect(0);
        assert_eq!(run(folder.path(), ["show", "latest", "--json"]).expect(0).json()["run"]["seed"].to_string(), seed);
    }
}

#[test]
fn an_injected_bug_is_found_shrunk_and_replayed() {
    let folder = folder();
    let arguments = ["explore", "flood-faults", "--seeds", "1..20", "--set", "anti_entropy=false"];
    let output = run(folder.path(), arguments).expect(1);
    let json = output.out.split('"').rfind(|word| word.ends_with(".json")).unwrap_or_else(|| panic!("{}", output.out));
    let replayed = rumormill::sim::testing::replay::<rumormill::protocols::Flood>(folder.path().join(json));
    assert!(replayed.unwrap_err().to_string().contains("was violated"));
    // The output contains a command that reproduces the failure.
    let all = format!("{}\n{}", output.out, output.err);
    let command = all.lines().find(|line| line.contains("rumormill run")).unwrap_or_else(|| panic!("{all}"));
    let words: Vec<&str> = command.split_whitespace().skip_while(|word| !word.ends_with("rumormill")).skip(1).collect();
    let words = words.strip_suffix(&["--watch"]).unwrap();
    assert!(words.iter().any(|word| word.contains(".star")) && !words.contains(&"--seed"), "{command}");
    let replay = run(folder.path(), [words, &["--no-record", "--json"]].concat()).expect(1).json();
    assert_ne!(replay["outcome"], "completed");
}

#[test]
fn invalid_seed_ranges_are_rejected() {
    for seeds in ["", "a..b", "5..1", "1..99999999999999999999"] {
        let output = run(folder().path(), ["explore", "flood", "--seeds", seeds]).expect(2);
        assert!(output.err.contains("seeds"), "{output:#?}");
    }
}
