//! Experiments and failures of 528c42f and 977f1a26 that run unmodified programs in virtual time.
//!
//! No digest is pinned here, because it depends on the machine's executables.

use crate::failures::assert_still_fails;
use crate::fixture;
use crate::support::{finish, folder, rumormill, run};

/// The server syncs each new file but not its folder, so it fails only under the power cuts that it was found with.
#[test]
fn a_saved_failure_still_loses_a_synced_file_of_an_unsynced_folder() {
    let directory = fixture::unpack("servers.tar.gz");
    assert_still_fails(directory.path(), "file-set-seed-1", "valid_history", "--sync-folder=yes");
}

#[test]
fn a_recorded_run_still_loses_that_file_in_its_history_and_its_replay() {
    let directory = fixture::unpack("servers.tar.gz");
    let checked = run(directory.path(), ["check", "failed", "--json"]).expect(1).json();
    assert_eq!(checked["violations"][0]["property"], "valid_history", "{checked:#}");
    // The exit code is 1 wherever Python differs from that of the recording.
    let replay = run(directory.path(), ["replay", "failed", "--events"]);
    assert!(replay.out.contains("the power cut lost: create /host/8"), "{replay:#?}");
}

#[test]
fn every_argument_of_servers_and_host_is_accepted() {
    let file = fixture::path("servers.star");
    let replay = run(folder().path(), ["replay", file.to_str().unwrap(), "--events"]);
    assert!(replay.out.contains("first at 10.0.0.1 in /host says hello"), "{replay:#?}");
}

#[test]
fn every_argument_of_maelstrom_is_accepted() {
    let file = fixture::path("maelstrom.star");
    let report = run(folder().path(), ["run", file.to_str().unwrap(), "--no-record", "--json"]).expect(0).json();
    assert!(report["checks"].as_array().unwrap().contains(&"valid_history".into()), "{report:#}");
}

/// The set is in a global variable, which would survive the restart if the hosts were not isolated.
#[test]
fn a_saved_failure_of_isolated_asyncio_hosts_still_loses_its_globals() {
    let directory = fixture::unpack("asyncio.tar.gz");
    assert_still_fails(directory.path(), "global-set-seed-1", "valid_history", "--durable=yes");
}

/// Only the strike holds the server between the removal of its file and the rename, until it is killed.
#[test]
fn a_saved_failure_still_strikes_at_its_site() {
    let directory = fixture::unpack("strikes.tar.gz");
    assert_still_fails(directory.path(), "replaced-set-seed-1-unshrunk", "valid_history", "--atomic=yes");
}

#[test]
fn a_saved_failure_of_format_2_or_3_still_cuts_the_power_after_a_fresh_first_start() {
    for name in ["hosts-2.tar.gz", "hosts-3.tar.gz"] {
        assert_still_fails(fixture::unpack(name).path(), "first-id-seed-1", "no_error", "--sync=yes");
    }
}

#[test]
fn the_arguments_that_name_and_start_hosts_are_accepted() {
    let file = fixture::path("servers-2.star");
    let logs = run(folder().path(), ["logs", file.to_str().unwrap()]).expect(0);
    logs.expect_stdout(&["has joined", "host 3 is prepared for 172.20.0.5"]);
}

#[test]
fn debug_runs_a_command_on_a_host() {
    let file = fixture::path("servers-2.star");
    let words = ["debug", file.to_str().unwrap(), "named", "--", "uname", "-n"];
    run(folder().path(), words).expect(0).expect_stdout(&["machine"]);
}

#[test]
fn a_workload_file_keeps_its_models_and_checks() {
    let file = fixture::path("workload.star");
    let words = ["run", file.to_str().unwrap(), "--seed=7", "--no-record", "--json"];
    let report = run(folder().path(), words).expect(0).json();
    let checks = report["checks"].as_array().unwrap();
    for property in ["valid_history", "jobs", "money", "check", "check_echo"] {
        assert!(checks.contains(&property.into()), "no {property} in {report:#}");
    }
}

#[test]
fn snapshot_memory_and_tactics_are_read_from_the_environment() {
    let directory = folder();
    for variable in ["RUMORMILL_SNAPSHOT_MEMORY", "RUMORMILL_SEARCH_WITHOUT"] {
        let mut command = rumormill(directory.path());
        command.env(variable, "invalid");
        command.arg("run").arg(fixture::path("servers-2.star"));
        finish(command.spawn().unwrap()).expect(2).expect_stderr(&[variable]);
    }
}
