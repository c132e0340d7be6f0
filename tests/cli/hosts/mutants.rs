//! `explore --mutate` and `--mutant`: searches of servers that lack a sync or a lock.

use serde_json::json;
use tempfile::TempDir;

use super::{compile, rumormill, write};
use crate::support::folder;

const SEARCH: &str = "explore t.star --seeds 1..8 --time-limit 2s";

fn counter(kind: &str) -> TempDir {
    let folder = folder();
    compile(folder.path(), "counter", include_str!("mutants.c"));
    let nemesis = format!(r#"at("0s", nemesis("1s", kinds = ["{kind}"], settle = "100ms"))"#);
    write(folder.path(), r#"[host("db", ["./counter"])]"#, &nemesis);
    folder
}

#[test]
fn a_search_notices_the_sync_and_the_lock_that_are_needed() {
    let folder = counter("power_cut");
    let found = rumormill(folder.path(), &format!("{SEARCH} --mutate --json")).expect(0).json();
    let fates = found["mutants"].as_array().unwrap().iter().map(|it| json!([it["name"], it["fate"]]));
    let expected =
        json!([["fsync /host/data", "noticed"], ["fsync /host/mark", "missed"], ["lock /host/turn", "noticed"]]);
    assert_eq!(json!(Vec::from_iter(fates)), expected);
    assert!(!folder.path().join("failures").exists(), "a mutant's failure is no finding");
}

#[test]
fn a_test_without_power_cuts_is_told_why_it_misses_syncs() {
    let folder = counter("sigkill");
    rumormill(folder.path(), &format!("{SEARCH} --mutate")).expect(0).expect_stdout(&[
        "MISSED     fsync /host/data",
        "Noticed 1 of 3 mutants",
        "Only a power cut shows a missing sync",
        "--time-limit 2s --mutant 'fsync /host/data'",
    ]);
}

#[test]
fn the_failure_of_one_mutant_is_saved_with_it() {
    let folder = counter("power_cut");
    let found = rumormill(folder.path(), &format!("{SEARCH} --mutant 'fsync /host/data' --json")).expect(1).json();
    let file = found["failure"]["file"].as_str().unwrap();
    let replay = rumormill(folder.path(), &format!("run --no-record {file}")).expect(1);
    replay.expect_stderr(&["this is a mutant", "fsync /host/data"]).expect_stdout(&["SIGABRT"]);
}

#[test]
fn a_mutant_that_is_misspelled_or_impossible_is_refused() {
    let folder = counter("power_cut");
    let refused = |words: &str, why: &str| _ = rumormill(folder.path(), words).expect(2).expect_stderr(&[why]);
    refused(&format!("{SEARCH} --mutant 'fsync /host/date'"), "did you mean 'fsync /host/data'?");
    refused(&format!("{SEARCH} --mutant data"), "write `fsync PATH` or `lock PATH`");
    refused("explore raft --mutate", "only servers(..) and Compose files have mutants");
}

#[test]
fn there_is_no_score_without_a_pass_or_without_a_mutant() {
    let folder = folder();
    let search = |script: &str| {
        write(folder.path(), &format!("[host('db', sh({script:?}))]"), "at('1s', wait())");
        rumormill(folder.path(), "explore t.star --seeds 1..2 --mutate")
    };
    search("echo 1 >file; sync file; exit 7").expect(1).expect_stderr(&["no mutant was searched"]);
    search("echo 1 >file").expect(3).expect_stderr(&["there is no mutant"]);
}
