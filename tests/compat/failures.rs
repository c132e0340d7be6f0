//! The failures that the releases saved and recorded still open, and still fail with the same property.

use std::fs;
use std::path::Path;

use rumormill::core::property::current_name;
use rumormill_trace::Run;
use serde_json::Value;

use crate::fixture;
use crate::support::run;

/// Checks that `show` and `export` read the whole run in `runs/failed`, and that it has violated `property`.
pub fn assert_run_opens(directory: &Path, property: &str) {
    let folder = directory.join("runs/failed");
    let stored = |file: &str| serde_json::from_slice::<Value>(&fs::read(folder.join(file)).unwrap()).unwrap();
    let (file, shown) = (stored("run.json"), run(directory, ["show", "failed", "--json"]).expect(0).json());
    // Skip `name`: it comes from the run's folder, which was renamed for the fixture.
    for (field, value) in file.as_object().unwrap().iter().filter(|(field, _)| *field != "name") {
        assert_contains(&shown["run"][field], value, field);
    }
    assert_eq!(shown["run"]["violations"][0]["property"], property);
    assert_eq!(shown["summary"]["events"], file["trace_events"]);
    let table = run(directory, ["export", "failed", "--format", "csv"]).expect(0).out;
    assert_eq!(file["trace_events"], csv::Reader::from_reader(table.as_bytes()).records().count());

    // The commands ignore an unreadable explanation, so only the library shows that it is still understood.
    let explanation = Run::at(&folder).unwrap().explanation().expect("explanation.json is no longer readable");
    assert_contains(&serde_json::to_value(explanation).unwrap(), &stored("explanation.json"), "explanation.json");
}

/// Asserts that `found` equals `released`, except that its objects may have further fields, and properties their current names.
fn assert_contains(found: &Value, released: &Value, path: &str) {
    match (found, released) {
        (Value::Object(_), Value::Object(fields)) => {
            fields.iter().for_each(|(name, value)| assert_contains(&found[name], value, &format!("{path}.{name}")));
        }
        (Value::Array(found), Value::Array(items)) if found.len() == items.len() => {
            found.iter().zip(items).for_each(|(found, item)| assert_contains(found, item, &format!("{path}[]")));
        }
        (_, Value::String(text)) => assert_eq!(found, current_name(text), "{path}"),
        _ => assert_eq!(found, released, "{path}"),
    }
}

/// Runs both files of the saved failure `name`. Each must violate `property`, and pass with the flag `fix`.
pub fn assert_still_fails(directory: &Path, name: &str, property: &str, fix: &str) {
    for file in ["star", "json"].map(|extension| format!("failures/{name}.{extension}")) {
        let report = run(directory, ["run", &file, "--no-record", "--json"]).expect(1).json();
        assert_eq!(report["violations"][0]["property"], property, "{file}: {report:#}");
        run(directory, ["run", &file, "--no-record", fix]).expect(0);
    }
}

#[test]
fn a_counterexample_of_an_exhaustive_check_still_fails() {
    let directory = fixture::unpack("exhaustive.tar.gz");
    assert_still_fails(directory.path(), "tickets-seed-1", "unique_tickets", "--durable=yes");
}

#[test]
fn a_recorded_counterexample_and_its_report_replay_to_their_digest() {
    let directory = fixture::unpack("exhaustive.tar.gz");
    assert_run_opens(directory.path(), "unique_tickets");
    for recorded in ["failed", "runs/failed/report.html"] {
        let replay = run(directory.path(), ["replay", recorded, "--json"]).expect(0).json();
        assert_eq!(replay["replayed"].as_str().unwrap(), replay["recorded"], "{recorded}");
    }
}

/// Its replay needs the test's executable, so `tests/sdk/tokio` replays the saved failure.
#[test]
fn a_recorded_run_of_a_tokio_test_opens() {
    assert_run_opens(fixture::unpack("tokio.tar.gz").path(), "linearizable");
}

#[test]
fn a_recorded_run_of_servers_opens() {
    assert_run_opens(fixture::unpack("servers.tar.gz").path(), "valid_history");
}

#[test]
fn a_recorded_run_of_isolated_hosts_opens() {
    assert_run_opens(fixture::unpack("asyncio.tar.gz").path(), "valid_history");
}

#[test]
fn a_recorded_run_of_a_compose_file_opens() {
    assert_run_opens(fixture::unpack("compose.tar.gz").path(), "assertions");
}

#[test]
fn a_recorded_run_with_strikes_opens() {
    assert_run_opens(fixture::unpack("strikes.tar.gz").path(), "valid_history");
}

#[test]
fn a_failure_keeps_its_neighbours_and_a_report_its_findings() {
    let directory = fixture::unpack("fixes.tar.gz");
    assert_still_fails(directory.path(), "raft-seed-5", "leader_lacks_committed", "--bug=none");
    run(directory.path(), ["verify", "failures", "--bug=none"]).expect(0).expect_stdout(&["fixed, with 99"]);
    let search = ["explore", "raft", "--seeds=1..2", "--no-guidance", "--previous=findings.html"];
    run(directory.path(), search).expect_stdout(&["Gone since the last report: leader_lacks_committed"]);
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_pack_still_fails() {
    let project = crate::support::project::Project::empty();
    fixture::unpack_into("fixes.tar.gz", project.path());
    project.run("run failure.pack --no-record").expect(1).expect_stdout(&["a exited with the code 7"]);
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn each_reference_to_a_secret_still_finds_its_value() {
    let project = crate::support::project::Project::empty();
    fixture::unpack_into("secrets.tar.gz", project.path());
    for file in ["failures/compose-seed-1.star", "failure.pack"] {
        project.run(&format!("run {file} --no-record")).expect(1).expect_stdout(&["exited with the code 41"]);
    }
    project.shell("rm db.txt");
    project.run("run failure.pack --no-record").expect(2).expect_stderr(&["db.txt", "set ADMIN, URL"]);
}

#[test]
fn a_corpus_opens_and_all_its_runs_are_repeated() {
    let directory = crate::support::folder();
    fs::copy(fixture::path("corpus.json"), directory.path().join("corpus.json")).unwrap();
    let found = run(directory.path(), ["explore", "raft", "--seeds", "1..7", "--corpus", ".", "--json"]);
    assert_eq!(found.expect(0).json()["summary"]["branches"], 6);
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_failure_that_needed_shared_globals_runs_isolated_and_is_not_called_fixed() {
    let directory = fixture::unpack("asyncio-shared.tar.gz");
    run(directory.path(), ["run", "failures/hosts-seed-1.star", "--no-record"]).expect(0);
    let verdict = run(directory.path(), ["verify", "failures"]).expect(3);
    verdict.expect_stdout(&["cannot tell", "shared their globals"]);
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_failure_still_names_its_experiment_and_its_assertion() {
    let project = crate::support::project::Project::empty();
    fixture::unpack_into("found-by.tar.gz", project.path());
    project.run("verify failures").expect(1);
    project.write("t.star", &project.read("t.star").replace("\"5\"", "\"2\""));
    project.run("verify failures").expect(0);
    project.write("a.sh", &project.read("a.sh").replace("small", "other"));
    project.run("verify failures").expect(3).expect_stdout(&["\"small\" is gone"]);
}

#[test]
fn the_lab_opens_its_jobs_and_a_failure_with_fixed_parameters() {
    let project = crate::support::project::Project::empty();
    fixture::unpack_into("lab.tar.gz", project.path());
    project.run("run raft-seed-5 --no-record").expect(1).expect_stdout(&["leader_lacks_committed"]);
    project.run("run raft-seed-5 --no-record --set loss=0.5").expect(2).expect_stderr(&["loss"]);

    let lab = crate::support::lab::Lab::start(project.path(), &[]);
    assert_eq!(lab.get("/api/explore/j1-20270108180139").json()["found"]["experiment"], "raft-seed-5");
    assert!(lab.get("/api/sweeps/j2-20270108180139/csv").body.contains("\n0.99,1,time-limit,"));
    assert!(lab.get("/api/services").body.contains("127.0.0.1:17311"));
}
