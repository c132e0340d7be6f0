//! Tests of `store up`: its output, persistence, input validation and process cleanup.

use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use crate::resp::Client;
use crate::store::Store;
use crate::support::http::request;
use crate::support::processes::{assert_all_exit, signal};
use crate::support::{eventually, folder, run};

fn numbers(list: &Value) -> Vec<u64> {
    list.as_array().unwrap().iter().map(|one| one["number"].as_u64().unwrap()).collect()
}

#[test]
fn readiness_report_lists_all_processes_and_addresses() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--replicas", "3", "--front-ends", "2", "--spares", "2"]);
    let line = &store.line;
    assert_eq!(line["pid"], json!(store.pid()));
    assert!(Path::new(line["dir"].as_str().unwrap()).join("cluster.json").is_file());
    assert_eq!((numbers(&line["replicas"]), numbers(&line["front_ends"])), (vec![1, 2, 3], vec![4, 5]));
    assert_eq!(numbers(&line["spares"]), [6, 7]);
    let all = ["replicas", "front_ends", "spares"].into_iter().flat_map(|list| line[list].as_array().unwrap());
    let mut pids: Vec<u32> = all.map(|one| one["pid"].as_u64().unwrap().try_into().unwrap()).collect();
    pids.sort_unstable();
    pids.dedup();
    assert_eq!(pids, store.processes());
    let pid_of = |list: &str, place: usize| &line[list][place]["pid"];
    assert!([0, 1].iter().all(|&place| pid_of("front_ends", place) == pid_of("replicas", place)), "{line}");
    for place in [0, 1] {
        assert_eq!(Client::to(&store.redis(place)).ask(&["PING"]), "+PONG");
    }
}

#[test]
fn store_up_waits_for_import_to_replicate() {
    let folder = folder();
    // Gossip is slow, so unless `store up` waits for replication, only one replica has the sample data.
    let store = Store::up(folder.path(), &["--sample", "--gossip-every", "2s"]);
    let response = request(&store.http(0), "", "GET", "/v1/replicas", None).json();
    let lines: Vec<Value> = response["replicas"].as_array().unwrap().iter().map(|one| one["lines"].clone()).collect();
    let executed = |line: &Value| line["executed"].as_u64() >= Some(1) && line["executed"] == line["held"];
    assert!(lines[0].as_array().unwrap().iter().any(executed), "{response}");
    assert!(lines.iter().all(|all| *all == lines[0] && all.as_array().unwrap().iter().all(executed)), "{response}");
}

#[test]
fn data_and_addresses_survive_a_restart() {
    let folder = folder();
    let mut first = Store::up(folder.path(), &["--dir", "shop"]);
    assert_eq!(Client::to(&first.redis(0)).ask(&["SET", "kept", "yes"]), "+OK");
    let (line, pids) = (first.line.clone(), first.processes());
    assert_eq!(first.stop().code(), Some(130));
    assert_all_exit(&pids, 10);
    let second = Store::up(folder.path(), &["--dir", "shop"]);
    assert_eq!(Client::to(&second.redis(0)).ask(&["GET", "kept"]), "yes");
    for part in ["http", "redis", "address"] {
        assert_eq!(second.line["front_ends"][0][part], line["front_ends"][0][part]);
    }
}

#[test]
fn resuming_a_store_with_a_different_replica_count_is_refused() {
    let folder = folder();
    Store::up(folder.path(), &["--dir", "shop"]).stop();
    let output = run(folder.path(), ["store", "up", "--dir", "shop", "--replicas", "5"]);
    output.expect(2).expect_stderr(&["3 replicas, 1 front ends and 0 spares", "another folder"]);
}

#[test]
fn restarted_replica_gets_a_new_port_if_its_old_one_is_taken() {
    let folder = folder();
    let mut first = Store::up(folder.path(), &["--dir", "shop"]);
    let before = first.line["replicas"].clone();
    first.stop();
    let _taken = std::net::UdpSocket::bind(before[0]["address"].as_str().unwrap()).unwrap();
    let second = Store::up(folder.path(), &["--dir", "shop"]);
    assert_ne!(second.line["replicas"][0]["address"], before[0]["address"]);
    assert_eq!(second.line["replicas"][1]["address"], before[1]["address"]);
    assert_eq!(second.rows().len(), 3);
}

#[test]
fn omitted_settings_keep_their_stored_values() {
    let folder = folder();
    let made = ["--dir", "shop", "--replicas", "2", "--front-ends", "2", "--ack", "f+1", "--lease", "5s"];
    let settings = |arguments: &[&str]| {
        Store::up(folder.path(), arguments).stop();
        let text = std::fs::read_to_string(folder.path().join("shop/cluster.json")).unwrap();
        serde_json::from_str::<Value>(&text).unwrap()["settings"].clone()
    };
    let first = settings(&[&made[..], &["--busy-poll", "50us", "--delta", "40s"]].concat());
    assert_eq!(first["delta_ms"], 40_000);
    assert_eq!((&first["lease_ms"], &first["busy_poll_us"]), (&json!(5_000), &json!(50)));
    assert_eq!(settings(&["--dir", "shop"]), first);
    let last = settings(&["--dir", "shop", "--lease", "none", "--busy-poll", "0"]);
    assert_eq!(last["busy_poll_us"], json!(0));
    assert_eq!((&last["lease_ms"], &last["ack"]), (&json!(null), &first["ack"]));
}

#[test]
fn an_address_in_use_is_rejected() {
    let folder = folder();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    for option in ["--http", "--redis"] {
        run(folder.path(), ["store", "up", option, &address]).expect(2).expect_stderr(&[option, &address]);
    }
    let store = Store::up(folder.path(), &["--dir", "shop"]);
    let output = run(folder.path(), ["store", "up", "--dir", "shop"]);
    output.expect(2).expect_stderr(&["front end 4 cannot listen", "running already"]);
    assert_eq!(Client::to(&store.redis(0)).ask(&["PING"]), "+PONG");
}

#[test]
fn invalid_options_are_rejected_before_any_process_starts() {
    let folder = folder();
    for (arguments, words) in [
        (&["--replicas", "0"][..], "0"),
        (&["--ack", "f+3"], "f+3 needs at least 4 replicas"),
        (&["--ack", "maybe"], "fsync"),
        (&["--overload", "2"], "between 0 and 1"),
        (&["--overload", "1", "--sample"], "cannot import movies"),
        (&["--lease", "1s"], "--lease must be between 2000ms"),
        (&["--lease", "1h"], "--lease must be between 2000ms"),
        (&["--busy-poll", "1s"], "at most 1000us"),
        (&["--spares", "65"], "65"),
        (&["--gossip-every", "soon"], "100ms"),
        (&["--data", "nowhere"], "name a folder"),
        (&["--data", "nowhere", "--sample"], "cannot be used with"),
    ] {
        let output = run(folder.path(), [&["store", "up", "--dir", "shop"], arguments].concat());
        output.expect(2).expect_stderr(&[words]);
    }
    assert!(!folder.path().join("shop").join("cluster.json").exists());
}

#[test]
fn terminating_store_leaves_no_orphans() {
    let folder = folder();
    for by in ["INT", "TERM", "KILL"] {
        let mut store = Store::up(folder.path(), &[]);
        let pids = store.processes();
        assert_eq!(pids.len(), 3);
        match by {
            "KILL" => store.child.kill(),
            "INT" => assert_eq!(store.stop().code(), Some(130)),
            other => signal(store.pid(), other),
        }
        assert_all_exit(&pids, 10);
    }
}

#[test]
fn a_data_directory_is_locked_against_other_processes() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--dir", "shop"]);
    let owner_pid = store.line["replicas"][0]["pid"].to_string();
    let one = |role, number| ["store", role, "--cluster", "shop/cluster.json", "--number", number];
    run(folder.path(), one("replica", "1")).expect(1).expect_stderr(&["in use by process", &owner_pid]);
    run(folder.path(), one("replica", "9")).expect(2).expect_stderr(&["no replica 9", "1, 2, 3"]);
    run(folder.path(), one("frontend", "1")).expect(2).expect_stderr(&["no front end 1", "4"]);
    run(folder.path(), ["store", "replica", "--cluster", "none.json", "--number", "1"])
        .expect(2)
        .expect_stderr(&["none.json"]);
}

#[test]
fn a_killed_process_is_restarted() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let before = store.processes();
    signal(before[0], "KILL");
    let after = eventually(Duration::from_secs(20), || {
        Some(store.processes()).filter(|now| now.len() == 3 && !now.contains(&before[0]))
    });
    assert!(after.is_some(), "{before:?}, then {:?}", store.processes());
    // Reconnect, because the front end ran in the killed process.
    let mut client = eventually(Duration::from_secs(20), || Client::connect(&store.redis(0)).ok()).unwrap();
    assert_eq!((client.ask(&["SET", "a", "1"]), client.ask(&["GET", "a"])), ("+OK".into(), "1".into()));
}

#[test]
fn replicas_that_are_always_overloaded_answer_no_query() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--overload", "1"]);
    let server = format!("http://{}", store.http(0));
    run(folder.path(), ["movies", "--server", &server, "find", "Toy Story"]).expect(1).expect_stderr(&["busy"]);
}
