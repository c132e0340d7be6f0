//! Reads, checks and replays runs and experiments saved by an earlier release.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::fixture;
use crate::support::{folder, run};

/// Checks that `show`, `check` and `export` read the whole run in `runs/NAME`, and returns its `run.json` as stored,
/// but with the current names of properties.
fn read(directory: &Path, name: &str, peers: u32) -> Value {
    let stored = fs::read_to_string(directory.join("runs").join(name).join("run.json")).unwrap();
    let stored = stored.replace(r#""down_is_silent""#, r#""inactive_while_down""#);
    let stored = stored.replace(r#""everyone_has_all""#, r#""eventual_delivery""#);
    let stored: Value = serde_json::from_str(&stored).unwrap();
    let shown = run(directory, ["show", name, "--json"]).expect(0).json();
    // Skip `name`: it comes from the run's folder, which was renamed for the fixture.
    for (field, value) in stored.as_object().unwrap().iter().filter(|(field, _)| *field != "name") {
        assert_eq!(&shown["run"][field], value, "{field} of run.json");
    }
    // The summary is computed from the Parquet segments.
    let summary = &shown["summary"];
    assert_eq!(summary["events"], stored["trace_events"], "{summary:#}");
    assert_eq!((&summary["peers"], &summary["done"]), (&peers.into(), &peers.into()), "{summary:#}");
    let checked = run(directory, ["check", name, "--json"]).expect(0).json();
    assert_eq!(checked["events"], stored["trace_events"], "{checked:#}");
    let table = run(directory, ["export", name, "--format", "csv"]).expect(0).out;
    assert_eq!(stored["trace_events"], csv::Reader::from_reader(table.as_bytes()).records().count());
    stored
}

#[test]
fn old_simulated_run_replays_to_recorded_digest() {
    let directory = fixture::unpack("runs.tar.gz");
    let stored = read(directory.path(), "simulated", 6);
    let replay = run(directory.path(), ["replay", "simulated", "--json"]).expect(0).json();
    assert_eq!(replay["replayed"].as_str().unwrap(), stored["digest"]);
}

#[test]
fn stored_totals_are_shown_only_while_they_count_the_runs_events() {
    let directory = fixture::unpack("totals.tar.gz");
    let summary = || run(directory.path(), ["show", "totals", "--json"]).expect(0).json()["summary"].take();
    let file = directory.path().join("runs/totals/summary.json");
    let stored: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();

    // No scan can count 99 links, so that number comes from the file.
    let mut edited = stored.clone();
    edited["links"] = 99.into();
    fs::write(&file, edited.to_string()).unwrap();
    assert_eq!(summary(), edited);

    edited["events"] = 1.into();
    for unusable in [edited.to_string(), "{".into()] {
        fs::write(&file, unusable).unwrap();
        assert_eq!(summary(), stored);
    }
}

#[test]
fn a_new_run_stores_the_totals_that_a_scan_gives() {
    let directory = folder();
    run(directory.path(), ["run", "flood-faults", "--peers", "30", "--seed", "3"]).expect(0);
    let recorded = fs::read_dir(directory.path().join("runs")).unwrap().next().unwrap().unwrap().path();
    let show = || run(directory.path(), ["show", recorded.to_str().unwrap(), "--json"]).expect(0).json();
    let from_file = show();
    fs::remove_file(recorded.join("summary.json")).unwrap();
    assert_eq!(from_file["summary"], show()["summary"]);
}

#[test]
fn a_run_recorded_with_real_processes_is_readable() {
    let directory = fixture::unpack("runs.tar.gz");
    assert_eq!(read(directory.path(), "processes", 3)["mode"], "processes");
}

#[test]
fn old_python_and_maelstrom_artifacts_still_load() {
    let directory = fixture::unpack("programs.tar.gz");
    for file in ["protocol.py", "protocol.star"] {
        fs::copy(fixture::path(file), directory.path().join("experiments").join(file)).unwrap();
    }
    let shown = run(directory.path(), ["show", "maelstrom", "--json"]).expect(0).json();
    assert_eq!((&shown["run"]["experiment"], &shown["summary"]["events"]), (&"maelstrom-echo".into(), &37.into()));
    let stored = read(directory.path(), "python", 3);
    let replay = run(directory.path(), ["replay", "python", "--json"]).expect(0).json();
    assert_eq!(replay["replayed"].as_str().unwrap(), stored["digest"]);
    let failed = run(directory.path(), ["run", "failure", "--no-record", "--json"]).expect(1).json();
    assert_eq!(failed["violations"][0]["property"], "few_greetings");
}

#[test]
fn old_saved_failure_still_reproduces() {
    let file = fixture::path("failure.star");
    let words = ["run", file.to_str().unwrap(), "--seed", "1", "--no-record", "--json"];
    assert_eq!(run(folder().path(), words).expect(1).json()["digest"], "5490d04b5f7c6062f9b18875b59ca692");
}
