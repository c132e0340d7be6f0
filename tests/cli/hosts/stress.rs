//! Stress runs: the seeds that have no nemesis, many calls at once, and threads that interleave.

use std::path::Path;

use serde_json::Value;

use super::{compile, rumormill, write};
use crate::support::folder;

const CLIENTS: &str = r#"at("0s", clients(4, "100ms"))"#;

/// Writes the experiment of a server that counts in two critical sections, unless its version is "correct".
fn prepare(folder: &Path, version: &str, faults: &str) {
    if !folder.join("count").exists() {
        compile(folder, "count", include_str!("../../../benches/tactics/split_update.c"));
    }
    let clients = r#"hosts(["c1", "c2", "c3", "c4"], ["./count", "client", "{address:db}"], client = True)"#;
    let server = format!(r#"host("db", ["./count", "{version}"], ready = 7000)"#);
    write(folder, &format!(r#"[{server}, {clients}], workload = "counter""#), faults);
}

#[test]
fn a_race_between_two_uses_of_a_lock_needs_no_fault_but_a_stress_run() {
    let folder = folder();
    let path = folder.path();
    prepare(path, "broken", CLIENTS);
    let found = rumormill(path, "explore t.star --seeds 1..20 --json").expect(1).json();
    assert_eq!(found["failure"]["tally"]["faults"], 0, "{found}");
    assert!(found.to_string().contains("The same calls pass unless the run is a stress run"), "{found}");
    rumormill(path, &format!("run --no-record {}", found["failure"]["file"])).expect(1);

    prepare(path, "correct", CLIENTS);
    rumormill(path, "explore t.star --seeds 1..10").expect(0);
    prepare(path, "broken", &format!(r#"{CLIENTS}, at("0s", stress("never"))"#));
    rumormill(path, "explore t.star --seeds 1..10").expect(0);
}

#[test]
fn two_seeds_in_five_have_no_nemesis_unless_the_plan_spells_out_a_fault() {
    let folder = folder();
    let has_faults = |faults: &str, seed: u32| {
        prepare(folder.path(), "correct", faults);
        let search = format!("explore t.star --seed {seed} --json");
        let report: Value = rumormill(folder.path(), &search).expect(0).json();
        let injected = report["summary"]["activity"]["faults"].as_object().unwrap();
        injected.keys().any(|name| name != "heal")
    };
    let nemesis = format!(r#"{CLIENTS}, at("0s", nemesis("100ms", kinds = ["clock"], settle = "0s"))"#);
    assert_eq!([1, 2, 3, 4, 5].map(|seed| has_faults(&nemesis, seed)), [true, false, true, false, true]);
    assert!(has_faults(&format!(r#"{nemesis}, at("50ms", heal())"#), 2));
    assert!(!has_faults(&format!(r#"{nemesis}, at("0s", stress("always"))"#), 1));
}

#[test]
fn an_unknown_share_of_stress_runs_is_refused() {
    let folder = folder();
    write(folder.path(), r#"[host("db", sh("sleep 1"))]"#, r#"at("0s", stress("often"))"#);
    rumormill(folder.path(), "run t.star").expect(2).expect_stderr(&["choose never, sometimes or always"]);
}
