//! Runs the guide's Python reporter example unmodified, and checks that the lab shows it as a run.

use std::process::Command;
use std::time::Duration;

use crate::support::lab::Lab;
use crate::support::{eventually, folder, root};

#[test]
fn the_lab_shows_the_python_reporter_as_a_run() {
    let port = rumormill_test_kit::reserve_address().port().to_string();
    let folder = folder();
    let lab = Lab::start(folder.path(), &["--reporter", &port]);
    let example = Command::new("python3").arg(root().join("examples/report.py")).args(["6", &port]).output().unwrap();
    assert!(String::from_utf8_lossy(&example.stdout).contains("all ended"), "{example:?}");
    let run = eventually(Duration::from_secs(10), || {
        let runs = lab.get("/api/runs").json();
        let run = runs["runs"].as_array()?.iter().find(|run| run["mode"] == "reporter")?.clone();
        (run["state"] == "ended").then_some(run)
    });
    let run = run.unwrap_or_else(|| panic!("{:#}", lab.get("/api/runs").json()));
    assert_eq!(run["outcome"], "completed", "{run:#}");
    assert_eq!(run["peers"], 6, "{run:#}");
    assert!(run["messages"]["sent"].as_u64().unwrap() > 0, "{run:#}");
}
