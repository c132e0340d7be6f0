//! The API for local services: their list, and a tracker's status.

use rumormill_lab_server::server::{Announcement, NamedService, RunningService, ServiceKind};
use serde_json::{Value, json};

use crate::client::{Lab, options};
use crate::service::Service;

#[tokio::test(flavor = "multi_thread")]
async fn the_list_has_those_that_are_up_and_those_that_were_named() {
    let folder = tempfile::tempdir().unwrap();
    let mut options = options(&folder);
    let named = NamedService { kind: ServiceKind::Store, address: "127.0.0.1:40001".parse().unwrap() };
    options.services.named = vec![named];
    let announced = options.services.announced.clone();
    let lab = Lab::with(options, folder).await;
    let listed = async || {
        let told = lab.get("/api/services").await;
        let services = told["services"].as_array().unwrap().clone();
        services.iter().map(|service| service["address"].as_str().unwrap().to_string()).collect::<Vec<_>>()
    };
    assert_eq!(listed().await, ["127.0.0.1:40001"]);
    let store = RunningService {
        kind: ServiceKind::Store,
        pid: std::process::id(),
        folder: Some("/shop".into()),
        about: "3 replicas".into(),
        addresses: vec!["127.0.0.1:40002".parse().unwrap(), "127.0.0.1:40003".parse().unwrap()],
    };
    let up = Announcement::new(&store, &announced).unwrap();
    assert_eq!(listed().await, ["127.0.0.1:40002", "127.0.0.1:40001"]);
    let first = lab.get("/api/services").await["services"][0].clone();
    assert_eq!((&first["kind"], &first["about"]), (&json!("store"), &json!("3 replicas")));
    let name = async |address: &str| {
        lab.ask("POST", "/api/services", Some(json!({ "kind": "tracker", "address": address }))).await
    };
    // The announced store's second front end is not listed separately.
    for address in ["http://127.0.0.1:40003", "http://localhost:40004/", "127.0.0.1:40004"] {
        assert_eq!(name(address).await.status, 201, "{address}");
    }
    assert_eq!(listed().await, ["127.0.0.1:40002", "127.0.0.1:40001", "127.0.0.1:40004"]);
    drop(up);
    assert_eq!(listed().await, ["127.0.0.1:40001", "127.0.0.1:40003", "127.0.0.1:40004"]);
    assert_eq!(lab.ask("DELETE", "/api/services/127.0.0.1:40001", None).await.status, 200);
    assert_eq!(lab.ask("DELETE", "/api/services/127.0.0.1:40001", None).await.status, 409);
    assert_eq!(listed().await, ["127.0.0.1:40003", "127.0.0.1:40004"]);
    for port in 41_000..41_062 {
        assert_eq!(name(&format!("127.0.0.1:{port}")).await.status, 201);
    }
    let full = name("127.0.0.1:42000").await;
    assert_eq!((full.status, &full.json()["error"]["next"]), (409, &json!("stop watching one first")));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tracker_is_asked_for_its_overlay_which_is_gathered_for_the_page() {
    let lab = Lab::new().await;
    let [one, other, gone] = ["10.0.0.1:7000", "10.0.0.2:7000", "10.0.0.3:7000"];
    let node = |name: &str, standing: &str, event: &str, by: Value| {
        let events = json!([[9.5, "UPDATE", null], [3.5, event, by]]);
        json!({ "node": name, "standing": standing, "silent_s": 9.5, "incarnation": 1, "reporters": [], "events": events })
    };
    let overlay = json!({
        "nodes": [node(one, "alive", "PROBE_OK", Value::Null), node(other, "suspect", "REMOVE", json!(one))],
        "links": [{ "source": one, "target": other, "cost_ms": 20.5 }],
        "gone": [[gone, 1.5, [[1.5, "GONE", null]]]],
        "silence_s": 180.0,
        "what_else": "there may be in a later version",
    });
    let tracker = Service::saying(&overlay).await;
    let told = lab.get(&format!("/api/trackers/{}", tracker.address)).await;
    assert_eq!((&told["answers"], &told["address"]), (&json!(true), &json!(tracker.address)));
    let told = &told["told"];
    assert_eq!(told["totals"], json!({ "nodes": 2, "suspects": 1, "links": 1 }));
    assert_eq!((&told["nodes"][0]["node"], &told["links"]), (&json!(other), &json!([[1, 0, 20.5]])));
    assert_eq!(told["gone"], json!([[gone, 1.5]]));
    assert_eq!(told["log"][0], json!({ "ago_s": 1.5, "node": gone, "event": "GONE", "by": null }));
    assert_eq!(told["log"].as_array().unwrap().len(), 3, "announcements are left out: {told}");
    let asked = tracker.asked();
    assert!(asked.len() == 1 && asked[0].starts_with("GET /v1/overlay HTTP/1.1\r\n"), "{asked:?}");

    let store = Service::saying(&json!({ "replicas": [] })).await;
    let told = lab.get(&format!("/api/trackers/{}", store.address)).await;
    assert!(told["why"].as_str().unwrap().contains("is not a tracker"), "{told}");
}
