//! Tests that no process is orphaned, regardless of which one dies first.

use std::time::Duration;

use crate::support::lab::Lab;
use crate::support::{Running, finish, folder, processes, rumormill, within};
use crate::{LONG, assert_all_exit, order, peers_of};

#[test]
fn peers_exit_when_the_runner_is_killed() {
    let folder = folder();
    let mut runner = Running::spawn(rumormill(folder.path()).args(LONG).arg("--no-record"));
    let peers = peers_of(runner.id(), 10);
    runner.kill();
    assert_all_exit(&peers, 3);
}

#[test]
fn a_paused_peer_exits_when_the_runner_is_killed() {
    let folder = folder();
    let mut runner = Running::spawn(rumormill(folder.path()).args(LONG).arg("--no-record"));
    let peers = peers_of(runner.id(), 10);
    // Wait until the peer has opened a socket, because by then it has also set its parent-death signal.
    assert!(within(Duration::from_secs(20), || processes::has_socket(peers[0])));
    processes::signal(peers[0], "STOP");
    runner.kill();
    assert_all_exit(&peers, 3);
}

#[test]
fn ctrl_c_stops_all_peers_and_finishes_the_recording() {
    let folder = folder();
    let runner = rumormill(folder.path()).args(LONG).args(["--record", "runs"]).spawn().unwrap();
    let peers = peers_of(runner.id(), 10);
    processes::signal(runner.id(), "INT");
    let output = finish(runner).expect(130);
    assert_all_exit(&peers, 3);
    let run = crate::support::only_entry(&folder.path().join("runs"));
    let file: serde_json::Value = serde_json::from_slice(&std::fs::read(run.join("run.json")).unwrap()).unwrap();
    assert_eq!(file["outcome"], "stopped", "{output:#?}");
}

#[test]
fn peers_exit_when_the_lab_is_killed() {
    let folder = folder();
    let lab = Lab::start(folder.path(), &[]);
    lab.launch(&order());
    let peers = peers_of(lab.pid(), 10);
    drop(lab);
    assert_all_exit(&peers, 3);
}

#[test]
fn lab_shutdown_stops_peer_processes() {
    let folder = folder();
    let mut lab = Lab::start(folder.path(), &[]);
    lab.launch(&order());
    let peers = peers_of(lab.pid(), 10);
    lab.stop();
    assert_all_exit(&peers, 1);
}

#[test]
fn concurrent_and_consecutive_runs_complete_without_orphans() {
    let folder = folder();
    let lab = Lab::start(folder.path(), &[]);
    let mut order = order();
    order["values"]["messages"] = rumormill_test_kit::scaled(10, 100).to_string().into();
    let runs = [lab.launch(&order), lab.launch(&order)];
    assert_ne!(runs[0], runs[1]);
    for run in &runs {
        let ended = lab.until(run, |run| run["state"] == "ended");
        assert_eq!(ended["outcome"], "completed", "{ended:#}");
    }
    let last = lab.launch(&order);
    assert_eq!(lab.until(&last, |run| run["state"] == "ended")["outcome"], "completed");
    assert!(processes::children(lab.pid()).is_empty(), "peers are left after their runs");
}
