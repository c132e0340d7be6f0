//! The lab discovers its user's running stores and trackers and reports their status.

use std::time::Duration;

use serde_json::{Value, json};

use crate::resp::Client;
use crate::store::Store;
use crate::support::http::request;
use crate::support::lab::Lab;
use crate::support::processes::signal;
use crate::support::{Running, eventually, folder, rumormill, run, within};
use crate::tracker::Tracker;

const LIMIT: Duration = Duration::from_secs(30);

/// Returns the lab's entry for the service at this address.
fn listed(lab: &Lab, address: &str) -> Option<Value> {
    let response = lab.get("/api/services").json();
    let services = response["services"].as_array().unwrap();
    services.iter().find(|service| service["addresses"].as_array().unwrap().contains(&json!(address))).cloned()
}

fn replicas(lab: &Lab, address: &str) -> Vec<Value> {
    let response = lab.get(&format!("/api/stores/{address}")).json();
    assert_eq!(response["answers"], true, "{response}");
    response["told"]["replicas"].as_array().unwrap().clone()
}

#[test]
fn the_lab_discovers_inspects_and_controls_a_store() {
    let folder = folder();
    let lab = Lab::start(folder.path(), &["--token-file", "token"]);
    let token = std::fs::read_to_string(folder.path().join("token")).unwrap();
    let put = |path: &str, body: &Value| request(&lab.address, &token, "PUT", path, Some(body));
    let store = Store::up(folder.path(), &["--dir", "shop", "--front-ends", "2"]);
    let address = store.http(0);
    let found = listed(&lab, &address).expect("the store is found");
    assert_eq!(found["addresses"], json!([store.http(0), store.http(1)]));
    assert_eq!((&found["pid"], &found["about"]), (&json!(store.pid()), &json!("3 replicas")));
    assert!(found["folder"].as_str().unwrap().ends_with("/shop"), "{found}");

    let mut client = Client::to(&store.redis(0));
    for key in ["a", "b", "c"] {
        assert_eq!(client.ask(&["SET", key, "1"]), "+OK");
    }
    let executed = |replica: &Value| -> u64 {
        replica["lines"].as_array().unwrap().iter().map(|line| line["executed"].as_u64().unwrap()).sum()
    };
    let all = within(LIMIT, || replicas(&lab, &address).iter().all(|one| executed(one) == 3));
    assert!(all, "{:?}", replicas(&lab, &address));

    let switched = put(&format!("/api/stores/{address}/replicas/2/service"), &json!({ "service": "offline" }));
    assert_eq!((switched.status, &switched.json()["service"]), (200, &json!("offline")));
    assert_eq!(replicas(&lab, &address)[1]["service"], "offline");
    let gossip = lab.post(&format!("/api/stores/{address}/replicas/1/gossip"), &json!({}));
    assert_eq!((gossip.status, &gossip.json()["replica"]), (200, &json!(1)));
    lab.post(&format!("/api/stores/{address}/replicas/9/gossip"), &json!({})).expect(400);
}

#[test]
fn a_stopped_or_killed_store_is_no_longer_listed() {
    let folder = folder();
    let (mut stopped, mut killed) = (Store::up(folder.path(), &[]), Store::up(folder.path(), &[]));
    // A lab that starts after the stores also finds them.
    let lab = Lab::start(folder.path(), &[]);
    let (first, second) = (stopped.http(0), killed.http(0));
    assert!(listed(&lab, &first).is_some() && listed(&lab, &second).is_some());
    stopped.stop();
    assert!(listed(&lab, &first).is_none() && listed(&lab, &second).is_some());
    killed.child.kill();
    assert!(listed(&lab, &second).is_none());
    let response = lab.get(&format!("/api/stores/{first}")).json();
    assert_eq!((&response["answers"], &response["told"]), (&json!(false), &Value::Null));
}

#[test]
fn the_lab_discovers_a_tracker_and_lists_its_nodes() {
    let folder = folder();
    let (lab, tracker) = (Lab::start(folder.path(), &[]), Tracker::start(folder.path()));
    let http = tracker.ready["http"].as_str().unwrap().trim_start_matches("http://").to_string();
    let found = listed(&lab, &http).expect("the tracker is found");
    let about = format!("nodes register at {}", tracker.ready["address"].as_str().unwrap());
    assert_eq!((&found["kind"], &found["about"]), (&json!("tracker"), &json!(about)));
    tracker.send_line("REG@127.0.0.1:7000");
    tracker.send_line("REG@127.0.0.1:7002");
    tracker.send_line("UPT@127.0.0.1:7002@127.0.0.1:7000@20.5|");
    tracker.send_line("RMV@127.0.0.1:7000@127.0.0.1:7002");
    let response = lab.get(&format!("/api/trackers/{http}")).json()["told"].clone();
    assert_eq!(response["totals"], json!({ "nodes": 2, "suspects": 1, "links": 1 }));
    assert_eq!(response["nodes"][0]["reporters"], json!(["127.0.0.1:7002"]));
    assert_eq!((&response["links"], &response["log"][0]["event"]), (&json!([[1, 0, 20.5]]), &json!("REMOVE")));
    drop(tracker);
    assert!(listed(&lab, &http).is_none());
    assert_eq!(lab.get(&format!("/api/trackers/{http}")).json()["answers"], false);
}

#[test]
fn a_killed_replica_is_unreachable_until_it_restarts() {
    let folder = folder();
    let (store, lab) = (Store::up(folder.path(), &[]), Lab::start(folder.path(), &[]));
    let address = store.http(0);
    let reached = |number: usize| replicas(&lab, &address)[number - 1]["reached"] == true;
    assert!(reached(2));
    let victim: u32 = store.line["replicas"][1]["pid"].as_u64().unwrap().try_into().unwrap();
    // Pause the supervisor so that it does not restart the replica.
    signal(store.pid(), "STOP");
    signal(victim, "KILL");
    let gone = eventually(LIMIT, || (!reached(2)).then_some(()));
    let others = reached(1) && reached(3);
    signal(store.pid(), "CONT");
    assert!(gone.is_some() && others);
    assert!(within(LIMIT, || reached(2)));
}

#[test]
fn lab_accepts_url_printed_by_store_up() {
    let folder = folder();
    let mut up = Running::spawn(rumormill(folder.path()).args(["store", "up"]));
    let mut lines: Vec<String> = Vec::new();
    while !lines.last().is_some_and(|line| line.contains("Ctrl-C")) {
        lines.push(up.lines().next().expect("the store mentions Ctrl-C"));
    }
    assert!(lines.iter().any(|line| line == "watch it: rumormill lab"), "{lines:?}");
    let url = lines.iter().flat_map(|line| line.split_whitespace()).find(|word| word.starts_with("http://")).unwrap();
    let address = url.trim_start_matches("http://");
    let lab = Lab::start(folder.path(), &["--store", url]);
    assert!(listed(&lab, address).is_some());
    assert_eq!(replicas(&lab, address).len(), 3);
    up.interrupt(LIMIT);
    assert_eq!(listed(&lab, address).expect("it was named")["pid"], Value::Null);
    let own = address.to_string();
    for wrong in [own.replace("127.0.0.1", "0.0.0.0").as_str(), "nowhere", &format!("https://{own}")] {
        run(folder.path(), ["lab", "--no-open", "--store", wrong]).expect(2).expect_stderr(&["--store", wrong]);
    }
}
