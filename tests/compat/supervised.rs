//! Experiments and failures of 528c42f that run unmodified programs in virtual time.
//!
//! No digest is pinned here, because it depends on the machine's executables.

use crate::failures::assert_still_fails;
use crate::fixture;
use crate::support::{folder, run};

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
