//! Saved failures open from any folder, and a Python file runs without an experiment.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::lab::Lab;
use crate::support::{folder, root, run};

/// A protocol that fails on any message. Its state contains a `threading.Lock`, so it cannot be copied.
const FRAGILE: &str = r#"
import threading
from rumormill import Protocol, always_each

class Fragile(Protocol):
    def on_start(self, cx):
        self.heard, self.lock = 0, threading.Lock()
        if cx.me == 1:
            cx.send(2, {"type": "long", "text": "x" * 300 + "END"})

    def on_message(self, cx, sender, message):
        self.heard += 1

    @always_each
    def is_quiet(self):
        return self.heard < 1
"#;

/// Writes an edited copy of an old-format counterexample, which does not name its protocol.
fn write_old(folder: &Path, edit: impl FnOnce(&mut Value)) {
    let text = fs::read_to_string(root().join("tests/compat/fixtures/counterexample.json")).unwrap();
    let mut case = serde_json::from_str(&text).unwrap();
    edit(&mut case);
    fs::write(folder.join("old.json"), format!("\u{feff}{case:#}")).unwrap();
}

#[test]
fn protocol_is_inferred_for_an_old_format_counterexample() {
    let folder = folder();
    write_old(folder.path(), |_| {});
    for line in ["run old.json", "run old.json --no-record", "replay old.json"] {
        run(folder.path(), line.split(' '))
            .expect(1)
            .expect_stdout(&["it has 1 of 2 messages", "Cause: at 0.001 s, drop the next"]);
    }
    let replayed = run(folder.path(), ["replay", "latest", "--events"]).expect(0);
    replayed.expect_stdout(&["peer 1  lost push from peer 2", "identical", "Final states"]);
    run(folder.path(), ["run", "old.json", "--anti-entropy", "yes"]).expect(0);

    // The property name does not identify the protocol, because `election` has a property of the same name.
    let raft = root().join("benches/bugs/counterexamples/raft-forgets-votes.json");
    let report = run(folder.path(), ["replay", raft.to_str().unwrap(), "--json"]).expect(1).json();
    assert_eq!(report["violations"][0]["property"], "two_leaders_in_a_term");
}

#[test]
fn counterexample_too_large_for_starlark_replays_with_its_faults() {
    let folder = folder();
    write_old(folder.path(), |case| {
        case["parameters"]["Not a Name"] = json!({"count": u64::MAX});
        let faults = case["plan"]["faults"].as_array_mut().unwrap();
        faults.extend(vec![faults[1].clone(); 3_000]);
    });
    let report = run(folder.path(), ["replay", "old.json", "--json"]).expect(1).json();
    assert_eq!(report["messages"]["dropped"], 1, "{report:#}");
}

#[test]
fn invalid_counterexample_is_rejected_with_the_reason() {
    let folder = folder();
    for (field, value, expected) in [
        ("format", json!(2), "upgrade Rumormill"),
        ("plan", json!(7), "a .json file that a search saved"),
        ("peers", json!(3), "peers: 3 differs"),
        ("protocol", json!("mine::Flood"), "mine::Flood was not found"),
        ("protocol", json!("raft"), "raft rejects its parameters"),
        ("protocol", json!("election"), "not a property of election"),
        ("property", json!("gone"), "no known protocol has the property gone"),
        ("test", json!({"package": "mine", "name": "--list"}), "not the name of a test"),
        ("test", json!({"package": "mine", "name": "it"}), "in the crate mine"),
    ] {
        write_old(folder.path(), |case| case[field] = value);
        run(folder.path(), ["run", "old.json"]).expect(2).expect_stderr(&["old.json: ", expected]);
    }
}

#[test]
fn saved_failure_runs_from_any_folder() {
    let (folder, elsewhere) = (folder(), folder());
    let project = folder.path().join("my project");
    fs::create_dir(&project).unwrap();
    fs::write(project.join("fragile.py"), FRAGILE).unwrap();
    symlink(elsewhere.path(), project.join("link")).unwrap();
    for failures in ["../it's here", "link/new/folder", folder.path().join("a/../b").to_str().unwrap()] {
        let explore =
            ["explore", "fragile.py", "--nemesis=0s", "--peers=2", "--seeds=1", "--json", "--failures", failures];
        let failure = run(&project, explore).expect(1).json()["failure"].take();
        let file = project.join(failure["file"].as_str().unwrap());
        for file in [file.with_extension("json"), file] {
            let report = run(elsewhere.path(), ["replay", file.to_str().unwrap(), "--json"]).expect(1).json();
            assert_eq!(report["violations"][0], failure["violation"]);
        }
    }
}

#[test]
fn replay_prints_messages_without_truncation() {
    let folder = folder();
    fs::write(folder.path().join("fragile.py"), FRAGILE).unwrap();
    run(folder.path(), ["run", "fragile.py:Fragile", "--nemesis=0s"]).expect(1).expect_stdout(&["heard: 0 → 1"]);
    let out = run(folder.path(), ["replay", "latest", "--events", "--experiments=fragile.py:Fragile"]).expect(0).out;
    for event in ["peer 1  sent to peer 2: ", "peer 2  received from peer 1: "] {
        assert!(out.lines().any(|line| line.contains(event) && line.contains("xEND")), "{out}");
    }
}

#[test]
fn default_experiment_is_derived_from_the_python_protocol() {
    let folder = folder();
    let explore = |source: &str| {
        fs::write(folder.path().join("p.py"), source).unwrap();
        run(folder.path(), ["explore", "p.py", "--seeds=1..2", "--json"])
    };
    let never_done = explore(&FRAGILE.replace("< 1", "< 99")).expect(0).json();
    assert!(
        never_done["faults_applied"].as_u64() > Some(0) && never_done["checked"][0] == "is_quiet",
        "{never_done:#}"
    );
    let abd = fs::read_to_string(root().join("examples/python/abd.py")).unwrap();
    explore(&abd).expect(2).expect_stderr(&["p.py", "write_back", "cx.config.get"]);
    let with_clients = explore(&abd.replace(r#"cx.config["write_back"]"#, "True")).expect(0).json();
    assert!(with_clients["checked"].to_string().contains("linearizable"), "{with_clients:#}");
}

#[test]
fn lab_rewinds_saved_failure_without_copying_states() {
    let folder = folder();
    fs::write(folder.path().join("fragile.py"), FRAGILE).unwrap();
    run(folder.path(), ["explore", "fragile.py", "--nemesis=0s", "--seeds=1"]).expect(1);
    let lab = Lab::start(folder.path(), &["failures/fragile-seed-1.json"]);
    let id = lab.get("/api/runs").json()["runs"][0]["id"].as_str().unwrap().to_string();
    lab.until(&id, |run| run["outcome"] == "violated");
    for (time, heard) in [(1, 1), (0, 0), (1, 1)] {
        let seen = lab.get(&format!("/api/runs/{id}/state?peer=2&t={time}")).expect(200).json();
        let field = json!(["heard", {"type": "leaf", "text": heard.to_string()}]).to_string();
        assert!(seen["state"].to_string().contains(&field), "{seen:#}");
        assert!(heard == 0 || seen["changed"] == json!(["heard"]), "{seen:#}");
    }
    let refused = lab.post("/api/runs", &json!({"experiment": "fragile.py"})).json();
    assert!(refused.to_string().contains("not a file"), "{refused}");
}
