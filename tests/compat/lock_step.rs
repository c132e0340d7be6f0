//! A child process that speaks version 1 of the lock-step protocol still works, with every command, effect and query.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::fixture;
use crate::server::{Server, TIMEOUT};
use crate::support::{folder, run, within};

/// The digest of `run child --seed 7` in release 6e0076a.
const DIGEST: &str = "04ded385d081c9aaa6728e80bc88fc76";

/// Creates a project with two experiments that run the child: `child`, and `batches` with batching enabled.
fn project() -> TempDir {
    let directory = folder();
    let experiments = directory.path().join("experiments");
    fs::create_dir(&experiments).unwrap();
    fs::copy(fixture::path("child.py"), experiments.join("child.py")).unwrap();
    let experiment = fixture::text("child.star");
    fs::write(experiments.join("batches.star"), experiment.replace(r#""child.py""#, r#""child.py", "batches""#))
        .unwrap();
    fs::write(experiments.join("child.star"), experiment).unwrap();
    directory
}

#[track_caller]
fn output(project: &TempDir, line: &str, code: i32) -> Value {
    run(project.path(), line.split(' ').chain(["--json"])).expect(code).json()
}

/// Asserts that the child received these commands. The child validates each command itself.
#[track_caller]
fn assert_received(project: &TempDir, commands: &str) {
    let received = fs::read_to_string(project.path().join("experiments/commands")).unwrap();
    let missing: Vec<_> = commands.split(' ').filter(|command| !received.lines().any(|it| it == *command)).collect();
    assert!(missing.is_empty(), "the child never got {missing:?}");
}

#[test]
fn v1_child_reproduces_pinned_digest_and_effects() {
    let project = project();
    assert_eq!(output(&project, "run batches --seed 7 --no-record", 0)["digest"], DIGEST);
    assert_eq!(output(&project, "run child --seed 7 --no-record", 0)["digest"], DIGEST);
    assert_received(
        &project,
        "configure new environment start timer message request stop operation check event answer",
    );
    output(&project, "run child --request halt", 0);
    let table = run(project.path(), ["export", "latest", "--format=csv"]).expect(0).out;
    let cells: BTreeSet<&str> = table.lines().flat_map(|line| line.split(',')).collect();
    let effects = "recovered,a warning,an indication,club,entered,exited,reached,depth,friend,a label,completed,\
                   0.250000 0.500000,0.000000 0.500000,second tick,opaque,pings,done,asked to halt";
    for cell in effects.split(',') {
        assert!(cells.contains(cell), "no {cell:?} in {table}");
    }
}

#[test]
fn search_reports_inconclusive_and_failing_runs_of_a_v1_child_process() {
    let project = project();
    // The search is inconclusive, because the protocol's only client makes too few calls.
    let found = output(&project, "explore child --seeds 1..2 --threads 1 --no-guidance", 3);
    assert_eq!((&found["held"], &found["inconclusive"]["gap"]), (&json!(2), &json!("no-success")));
    let failure = &output(&project, "explore batches --seeds 1..2 --threads 1 --pings-max 1", 1)["failure"];
    assert!(failure["violation"]["text"].as_str().unwrap().contains("too many pings"), "{failure:#}");
    assert!(failure["test"].as_str().unwrap().starts_with("replay "), "{failure:#}");
}

#[test]
fn lab_can_inspect_the_state_of_a_v1_child_process() {
    let project = project();
    let lab = Server::start(project.path(), "lab --no-open --listen 127.0.0.1:0");
    let started = lab.request("POST", "/api/runs", Some(&json!({"experiment": "child", "speed": "max"}))).json();
    let run = format!("/api/runs/{}", started["run"].as_str().unwrap());
    let shows_neighbors = || lab.request("GET", &format!("{run}/state?peer=1&t=0.1"), None).body.contains("neighbors");
    assert!(within(TIMEOUT, shows_neighbors));
    assert_received(&project, "copy state");
}

#[test]
fn v1_child_protocol_runs_as_real_processes() {
    let project = project();
    output(&project, "run child --as processes --faults false --check none --no-record", 0);
    assert_received(&project, "link");
}
