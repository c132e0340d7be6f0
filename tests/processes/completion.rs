//! Tests that runs with real processes complete successfully.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::support::lab::Lab;
use crate::support::{finish, folder, processes, rumormill, run};
use crate::{assert_all_exit, order, peers_of};

fn pids(report: &Value) -> Vec<u32> {
    let mut pids: Vec<u32> =
        report["pids"].as_array().unwrap().iter().map(|pid| pid.as_u64().unwrap().try_into().unwrap()).collect();
    pids.sort_unstable();
    pids.dedup();
    pids
}

#[test]
fn each_peer_runs_in_a_separate_process() {
    let folder = folder();
    let mut command = rumormill(folder.path());
    command.args(["run", "flood", "--as", "processes", "--peers", "10", "--messages", "100 if peerid == 1 else 0"]);
    let child = command.args(["--seed", "7", "--json"]).spawn().unwrap();
    let runner = child.id();
    let report = finish(child).expect(0).json();
    assert_eq!(report["mode"], "processes");
    assert_eq!(report["outcome"], "completed");
    assert_eq!(report["targets"], json!({"messages": {"met": 10, "peers": 10}}));
    let pids = pids(&report);
    assert_eq!(pids.len(), 10, "{report:#}");
    assert!(!pids.contains(&runner));
    assert_all_exit(&pids, 3);
}

#[test]
fn several_peers_can_share_a_process() {
    let arguments =
        ["run", "flood", "--as", "processes", "--peers", "24", "--peers-per-process", "8", "--json", "--no-record"];
    let report = run(folder().path(), arguments).expect(0).json();
    assert_eq!(report["targets"], json!({"messages": {"met": 24, "peers": 24}}));
    assert_eq!(pids(&report).len(), 3, "{report:#}");
}

#[test]
fn run_completes_after_killed_peer_restarts() {
    let folder = folder();
    let lab = Lab::start(folder.path(), &[]);
    let run = lab.launch(&order());
    lab.until(&run, |run| run["messages"]["delivered"].as_u64() > Some(100));
    let peers = peers_of(lab.pid(), 10);
    processes::signal(peers[4], "KILL");
    let ended = lab.until(&run, |run| run["state"] == "ended");
    assert_eq!(ended["outcome"], "completed", "{ended:#}");
    assert_eq!(ended["targets"], json!({"messages": {"met": 10, "peers": 10}}));
    assert_eq!(pids(&ended).len(), 11, "the peer that came back has a process of its own: {ended:#}");
    assert_all_exit(&pids(&ended), 3);
}

#[test]
fn simulation_and_processes_reach_the_same_verdict() {
    let folder = folder();
    let verdict = |mode: &str| {
        let arguments = ["run", "flood-faults", "--as", mode, "--seed", "5", "--json", "--no-record"];
        let report = run(folder.path(), arguments).expect(0).json();
        (report["outcome"].clone(), report["targets"].clone())
    };
    assert_eq!(verdict("sim"), verdict("processes"));
}

#[test]
fn real_and_simulated_overlays_converge_to_same_links() {
    let links = |mode: &str| {
        let folder = folder();
        let arguments = ["run", "overlay", "--as", mode, "--peers", "12", "--policy", "regular", "--seconds", "15"];
        // With a short timeout, a process that a busy machine starves would count as down, and lose its links.
        let options = ["--crashes", "0", "--epoch", "1s", "--response-timeout", "6s", "--json"];
        let ended = run(folder.path(), arguments.into_iter().chain(options)).expect(0).json();
        let recorded = ended["run"].as_str().unwrap();
        let table = run(folder.path(), ["export", recorded, "--format", "csv"]).expect(0).out;
        let mut links = BTreeMap::new();
        for line in table.lines() {
            let fields: Vec<&str> = line.split(',').collect();
            if fields[4] == "related" && fields[7] == "link" {
                links.insert(fields[2].to_owned(), fields[fields.len() - 1].to_owned());
            }
        }
        assert_eq!(links.len(), 12, "{mode}");
        links
    };
    assert_eq!(links("sim"), links("processes"));
}
