//! Tests of runs whose peers are spread over several hosts.

use std::collections::BTreeMap;
use std::process::Child;

use serde_json::Value;

use super::{Cluster, INSTALLED};
use crate::support::finish;

const SLURM: &str = "slurm --hosts 3";
const SSH: &str = "ssh://h1,h2,h3";

/// Writes the flood experiment `e.star`. `more` holds extra experiment arguments.
fn write_flood(cluster: &Cluster, peers: u32, more: &str) {
    let parameters = format!(
        "[count('peers', {peers}), expression('messages', '1 if peerid % 25 == 1 else 0', variables = ['peerid'])]"
    );
    let head = "title = 't', protocol = 'flood', topology = regular_graph(8), check = all_properties()";
    cluster.write("e.star", &format!("experiment({head}, parameters = {parameters}, {more})"));
}

/// Starts a run of nine peers on the cluster, and waits until they are exchanging messages.
fn spawn(cluster: &Cluster, engine: &str, stop: &str) -> Child {
    write_flood(cluster, 9, &format!("stop = {stop}"));
    let run = cluster.spawn(&format!("rumormill run e.star --as cluster --on {engine} {INSTALLED} --json"));
    cluster.until("each host has three peers", || (1..=3).all(|host| cluster.count(host, "peer") == 3));
    cluster.until("the run has begun", || {
        cluster.submit("rumormill export $(ls -d runs/* | tail -n1) --format csv").out.contains(",delivered,")
    });
    run
}

struct Event {
    time: u64,
    peer: u32,
    kind: String,
    other: u32,
}

/// Checks a recorded run, including that no message arrives before it was sent, and returns its events.
fn checked(cluster: &Cluster, report: &Value) -> Vec<Event> {
    let run = report["run"].as_str().unwrap();
    cluster.submit(&format!("rumormill check {run}")).expect(0);
    let table = cluster.submit(&format!("rumormill export {run} --format csv")).expect(0).out;
    let rows = table.lines().map(|line| line.split(',').collect::<Vec<_>>());
    let rows: Vec<_> = rows.filter(|row| row.len() > 6 && row[0].parse::<u64>().is_ok()).collect();
    let times: BTreeMap<&str, u64> = rows.iter().map(|row| (row[0], row[1].parse().unwrap())).collect();
    let event = |row: &Vec<&str>| {
        assert!(row[4] != "delivered" || times[row[6]] <= times[row[0]], "{row:?}");
        let [peer, other] = [row[2], row[5]].map(|number| number.parse().unwrap_or(0));
        Event { time: times[row[0]], peer, kind: row[4].into(), other }
    };
    rows.iter().map(event).collect()
}

#[test]
fn nine_peers_complete_over_ssh_and_slurm() {
    let cluster = Cluster::new();
    for (experiment, engine) in [("flood", SLURM), ("flood-faults", SSH)] {
        let output = cluster
            .submit(&format!("rumormill run {experiment} --peers 9 --as cluster --on {engine} {INSTALLED} --json"));
        let report = output.expect(0).json();
        assert_eq!(report["targets"]["messages"]["met"], 9);
        let events = checked(&cluster, &report);
        let count = |kind| events.iter().filter(|event| event.kind == kind).count();
        assert_eq!(count("crashed"), if experiment == "flood" { 0 } else { 3 });
        // The hosts' clocks are 1,000 s apart, and those offsets must not appear in the event times.
        assert!(count("delivered") > 8 && events.iter().all(|event| event.time < 500_000_000_000));
        cluster.await_cleanup(&[1, 2, 3]);
        assert!((1..=3).all(|host| cluster.run(host, "ls /run/tmp").out.is_empty()));
    }
}

#[test]
fn many_peers_complete_after_a_partition_between_hosts() {
    let cluster = Cluster::new();
    let faults = "faults = [at('0s', partition(list(range(1, 51)))), at('5s', heal())]";
    write_flood(&cluster, 150, &format!("{faults}, stop = targets_met(within = '3m')"));
    let report =
        cluster.submit(&format!("rumormill run e.star --as cluster --on {SLURM} {INSTALLED} --json")).expect(0).json();
    assert_eq!(report["targets"]["messages"]["met"], 150);
    let events = checked(&cluster, &report);
    let crosses = |event: &&Event| (event.peer <= 50) != (event.other <= 50);
    let first = |kind| events.iter().filter(crosses).filter(|it| it.kind == kind).map(|it| it.time).min().unwrap();
    assert!(first("dropped") < first("delivered") && first("delivered") > 4_500_000_000);
}

#[test]
fn lab_monitors_and_injects_faults_into_cluster_run() {
    let cluster = Cluster::new();
    write_flood(&cluster, 3, "stop = time_limit('10m')");
    let run = cluster.spawn(&format!("rumormill run e.star --as cluster --on {SSH} {INSTALLED} --watch >log 2>&1"));
    cluster.until("the lab is open", || cluster.read("log").contains("#/run/"));
    let log = cluster.read("log");
    let (origin, rest) = log[log.find("http://").unwrap()..].split_once("/?token=").unwrap();
    let token = rest.split('#').next().unwrap();
    cluster.write("api.py", include_str!("api.py"));
    let api = |request: &str| cluster.submit(&format!("python3 api.py {token} {origin}/api/runs/r1{request}")).out;
    cluster.until("all peers have the message", || api("").contains(r#""messages":{"met":3"#));
    assert_eq!(cluster.count(3, "peer"), 1);
    api(r#"/faults '{"fault": {"crash": {"peers": {"numbers": [3]}}}}'"#);
    cluster.until("the peer on h3 is killed", || cluster.count(3, "peer") == 0);
    assert_eq!(cluster.count(2, "peer"), 1);
    cluster.signal("INT");
    finish(run);
    cluster.await_cleanup(&[1, 2, 3]);
}

#[test]
fn host_failure_is_recorded_as_peer_crashes() {
    let mut cluster = Cluster::new();
    let run = spawn(&cluster, SLURM, "time_limit('10m')");
    cluster.power_off(3);
    let recorded = || cluster.submit("rumormill export runs/* --format csv").out;
    cluster.until("the loss is noticed", || recorded().contains("host h3 was lost"));
    cluster.signal("INT");
    let report = finish(run).json();
    assert!(report["error"].as_str().unwrap().contains("peers 7 to 9 count as crashed"), "{report}");
    let crashed = checked(&cluster, &report).into_iter().filter(|event| event.kind == "crashed");
    assert_eq!(crashed.map(|event| event.peer).collect::<Vec<_>>(), [7, 8, 9]);
    cluster.await_cleanup(&[1, 2]);
}

#[test]
fn no_process_outlives_the_coordinator_or_its_agent() {
    let cluster = Cluster::new();
    for (engine, signal) in [(SLURM, "INT"), (SLURM, "KILL"), (SSH, "KILL")] {
        let run = spawn(&cluster, engine, "time_limit('10m')");
        // The agent has no arguments, so the process list does not reveal the run's key.
        assert!(cluster.processes(2).iter().any(|line| line.trim_end().ends_with("/rumormill agent")));
        if signal == "INT" {
            let agent = "grep -lzx 'agen[t]' /proc/[0-9]*/cmdline | cut -d/ -f3";
            cluster.run(2, &format!("kill -KILL $({agent})")).expect(0);
            cluster.until("its peers are gone", || cluster.processes(2).is_empty());
        }
        cluster.signal(signal);
        finish(run);
        cluster.await_cleanup(&[1, 2, 3]);
    }
}

#[test]
fn agents_exit_when_the_coordinator_host_loses_power() {
    let mut cluster = Cluster::new();
    let run = spawn(&cluster, SSH, "time_limit('10m')");
    cluster.power_off(1);
    finish(run);
    cluster.until("no process is left", || [2, 3].into_iter().all(|host| cluster.processes(host).is_empty()));
}
