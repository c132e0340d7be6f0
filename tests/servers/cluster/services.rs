//! Deploys the store and the ring as in systems/deploy.md, and subjects them to a partition and a power cut.

use std::fs;

use super::LIMIT;
use crate::support::hosts::Hosts;
use crate::support::{CommandOutput, folder, root, within};

const GUIDE: &str = include_str!("../../../systems/deploy.md");

/// Returns the guide's line that begins with `start` and contains `text`, with its paths adapted to `host`.
fn documented(start: &str, text: &str, host: usize) -> String {
    let line = GUIDE.lines().find(|line| line.starts_with(start) && line.contains(text)).unwrap();
    line.replace("/usr/local/bin/", "").replace("/var/lib/rumormill/", &format!("disk{host}/"))
}

/// Runs a unit's `ExecStart` command in the background.
fn start(hosts: &Hosts, host: usize, service: &str, environment: &str) {
    let command = documented("ExecStart=", service, host).replace("ExecStart=", "");
    hosts.run(host, &format!("{environment}\n{command} </dev/null >>log{host} 2>&1 &")).expect(0);
}

/// Retries a command until it succeeds and its output contains `out`.
#[track_caller]
fn until(hosts: &Hosts, host: usize, line: &str, out: &str) {
    let mut last: Option<CommandOutput> = None;
    let is_done = |finished: &CommandOutput| finished.code == Some(0) && finished.out.contains(out);
    let done = within(LIMIT, || is_done(last.insert(hosts.run(host, line))));
    assert!(done, "{line} on h{host}: {last:#?}\n{}", hosts.read(&format!("log{host}")));
}

#[test]
fn the_store_survives_a_partition_and_a_power_cut() {
    let mut hosts = Hosts::new(3);
    hosts.run(1, &documented("rumormill", "store init", 1)).expect(0);
    let redis = |host, words: &str| format!("REDISCLI_AUTH=$(cat disk1/store/token) redis-cli -h h{host} {words}");
    for host in 1..=3 {
        hosts.run(host, &format!("mkdir disk{host} && mv shop/h{host} disk{host}/store")).expect(0);
        start(&hosts, host, "store", "");
    }
    until(&hosts, 2, &redis(1, "set a first"), "OK");
    until(&hosts, 1, &redis(3, "get a"), "first");
    assert!(hosts.run(2, "redis-cli -h h1 get a").out.contains("NOAUTH"));

    hosts.connect(3, false);
    until(&hosts, 2, &redis(2, "set b during-partition"), "OK");
    until(&hosts, 3, &redis(3, "mget a b"), "first\n\n");
    hosts.connect(3, true);
    until(&hosts, 3, &redis(3, "get b"), "during-partition");

    until(&hosts, 1, &redis(1, "set c before-cut"), "OK");
    hosts.power_off(1);
    until(&hosts, 2, &redis(2, "get c"), "before-cut");
    until(&hosts, 2, &redis(3, "set d during-cut"), "OK");
    // Host 1 also loses its database. It must not bootstrap a new replica when it restarts.
    assert!(hosts.read("disk1/store/cluster.json").contains("\"founded\": true"));
    hosts.run(2, "find disk1/store/replica-1 -type f -size +1k -delete").expect(0);
    hosts.boot(1);
    start(&hosts, 1, "store", "");
    until(&hosts, 1, &redis(1, "set e after"), "OK");
    for host in 1..=3 {
        until(&hosts, host, &redis(host, "mget a b c d e"), "first\nduring-partition\nbefore-cut\nduring-cut\nafter\n");
    }
    hosts.run(2, &documented("rumormill", "store status", 2)).expect(0);
}

#[test]
fn the_ring_survives_a_partition_and_a_power_cut() {
    let mut hosts = Hosts::new(3);
    let boot = |hosts: &Hosts, host: usize| {
        let options = documented("OPTIONS=", if host == 1 { "--closed" } else { "--seeds" }, host);
        start(hosts, host, "ring", &options.replace(".2:", &format!(".{host}:")));
    };
    let put =
        |hosts: &Hosts, host, key| until(hosts, host, &format!("echo {key}! | rumormill ring put - --key {key}"), "");
    let get = |hosts: &Hosts, host, key| until(hosts, host, &format!("rumormill ring get {key}"), &format!("{key}!"));
    let is_whole = |hosts: &Hosts| (1..=3).for_each(|host| until(hosts, host, "rumormill ring size", "3"));
    boot(&hosts, 1);
    until(&hosts, 1, &documented("rumormill", "ring invite", 1), "");
    for host in [2, 3] {
        hosts.run(host, &format!("mkdir disk{host} && cp invitation disk{host}")).expect(0);
        boot(&hosts, host);
    }
    is_whole(&hosts);
    put(&hosts, 1, "first");

    hosts.connect(3, false);
    put(&hosts, 2, "majority");
    put(&hosts, 3, "minority");
    get(&hosts, 3, "first");
    hosts.connect(3, true);
    is_whole(&hosts);
    get(&hosts, 3, "majority");
    get(&hosts, 1, "minority");

    hosts.power_off(1);
    get(&hosts, 2, "first");
    put(&hosts, 2, "during-cut");
    hosts.boot(1);
    boot(&hosts, 1);
    is_whole(&hosts);
    ["first", "majority", "minority", "during-cut"].into_iter().for_each(|key| get(&hosts, 1, key));
}

#[test]
fn systemd_accepts_the_units() {
    let (folder, mut analyze) = (folder(), std::process::Command::new("systemd-analyze"));
    analyze.arg("verify").current_dir(root());
    for (index, unit) in GUIDE.split("```ini\n").skip(1).enumerate() {
        let (unit, file) = (unit.split("```").next().unwrap(), folder.path().join(format!("unit{index}.service")));
        fs::write(&file, unit.replace("/usr/local/bin/rumormill", env!("CARGO_BIN_EXE_rumormill"))).unwrap();
        analyze.arg(file);
    }
    let output = analyze.output().expect(rumormill_test_kit::HOW_TO_INSTALL);
    let diagnostics = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && !diagnostics.contains(folder.path().to_str().unwrap()), "{diagnostics}");
}

#[test]
fn store_creation_rejects_invalid_hosts() {
    let folder = folder();
    let run = |line: &str| crate::support::run(folder.path(), line.split(' '));
    for (hosts, cause) in [
        ("10.0.0.1,10.0.0.1", "the same host"),
        ("10.0.0.1,127.0.1.1", "127.0.1.1 here, which the other hosts cannot reach"),
        ("10.0.0.1:80", "without a port"),
        ("10.0.0.1,,10.0.0.2", "is not a host"),
        ("../up", "is not a host"),
        ("0.0.0.0", "not the address of one host"),
        ("10.0.0.1,fd00::1", "IPv4 or IPv6"),
        ("10.0.0.1 --ack f+1", "at least 2 replicas"),
    ] {
        run(&format!("store init --dir shop --hosts {hosts}")).expect(2).expect_stderr(&[cause]);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
    }
    let init = "store init --dir shop --hosts 10.0.0.1,10.0.0.2 --spares 10.0.0.3 --json";
    assert_eq!(run(init).expect(0).json()["hosts"][2]["number"], 5);
    assert!(folder.path().join("shop/10.0.0.3/replica-5").is_dir());
    run(init).expect(2).expect_stderr(&["shop is not empty"]);
    run("store serve --dir shop").expect(2).expect_stderr(&["one host's folder"]);
}
