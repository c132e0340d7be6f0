//! A stored experiment that declares the former names of its parameters runs as it did.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::support::{folder, run};

/// Triples of a protocol, flags that shorten its run, and its renamed parameters. Each parameter is written as
/// `old_name>new_name=value`, with a value that differs from the default.
const RENAMED: [(&str, &str, &str); 6] = [
    ("raft", "", "lines>entries=3 founders>bootstrap_peers=3 flaw>bug=forgets-votes"),
    (
        "dht",
        "--peers=8",
        "copies>replication_factor=4 read>read_quorum=1 write>write_quorum=4 pause>operation_interval=50ms",
    ),
    ("ring", "--peers=8", "places>virtual_nodes=2 founders>bootstrap_peers=4"),
    ("swarm", "--kib=256", "holders>seeders=2 selfish>free_riders=1 round>rechoke_every=100ms"),
    (
        "overlay",
        "--peers=8",
        "beat>heartbeat_every=500ms answer_within>response_timeout=200ms parcels>packets=3 copies>disjoint_paths=2",
    ),
    ("store", "", "roam_after>migrate_after=2 council_timeout>election_timeout=200ms flaw>bug=no-prev"),
];

/// Runs a command and returns its JSON. Exit code 1 means that the run reached its time limit.
fn json(directory: &Path, line: &str) -> Value {
    let output = run(directory, line.split_whitespace().chain(["--json"]));
    assert!(matches!(output.code, Some(0 | 1)), "{line}\n{output:#?}");
    output.json()
}

#[test]
fn a_stored_experiment_may_declare_the_former_names() {
    let directory = folder();
    let listed = json(directory.path(), "list");
    let digest = |arguments: String| {
        let line = format!("run {arguments} --time-limit=5s --check=none --no-record");
        json(directory.path(), &line)["digest"].as_str().unwrap().to_string()
    };
    for (experiment, options, renamed) in RENAMED {
        let found = listed["experiments"].as_array().unwrap().iter().find(|one| one["name"] == experiment);
        let mut older = found.unwrap()["source"].as_str().unwrap().to_string();
        let (mut former_flags, mut current_flags) = (options.to_string(), options.to_string());
        for word in renamed.split(' ') {
            let (former, assignment) = word.split_once('>').unwrap();
            let (current, value) = assignment.split_once('=').unwrap();
            former_flags += &format!(" --{former}={value}");
            current_flags += &format!(" --set {assignment}");
            older = older.replace(&format!("\"{current}\""), &format!("\"{former}\""));
            older = older.replace(&format!("p.{current}"), &format!("p.{former}"));
        }
        fs::write(directory.path().join("older.star"), older).unwrap();
        let expected = digest(format!("{experiment} {current_flags}"));
        assert_ne!(digest(format!("{experiment} {options}")), expected, "{experiment}");
        assert_eq!(digest(format!("older.star {former_flags}")), expected, "{experiment}");
    }
}
