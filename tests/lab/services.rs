//! Tests of the API that lists local services and reports a tracker's status.

use rumormill_lab_server::server::{Announcement, NamedService, RunningService, ServiceKind};
use serde_json::{Value, json};

use crate::client::{Lab, options};
use crate::mock_service::Service;

#[tokio::test(flavor = "multi_thread")]
async fn service_list_includes_announced_and_manual_entries() {
    let folder = tempfile::tempdir().unwrap();
    let mut options = options(&folder);
    let named = NamedService { kind: ServiceKind::Store, address: "127.0.0.1:40001".parse().unwrap() };
    options.services.named = vec![named];
    let announced = options.services.announced.clone();
    let lab = Lab::with(options, folder).await;
    let listed = async || {
        let reply = lab.get("/api/services").await;
        let services = reply["services"].as_array().unwrap().clone();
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
async fn tracker_status_summarizes_overlay() {
    let lab = Lab::new().await;
    let [one, other, gone] = ["10.0.0.1:7000", "10.0.0.2:7000", "10.0.0.3:7000"];
    let node = |name: &str, member_state: &str, event: &str, by: Value| {
        let events = json!([[9.5, "UPDATE", null], [3.5, event, by]]);
        json!({ "node": name, "standing": member_state, "silent_s": 9.5, "incarnation": 1, "reporters": [], "events": events })
    };
    let overlay = json!({
        "nodes": [node(one, "alive", "PROBE_OK", Value::Null), node(other, "suspect", "REMOVE", json!(one))],
        "links": [{ "source": one, "target": other, "cost_ms": 20.5 }],
        "gone": [[gone, 1.5, [[1.5, "GONE", null]]]],
        "silence_s": 180.0,
        "what_else": "there may be in a later version",
    });
    let tracker = Service::with_json(&overlay).await;
    let reply = lab.get(&format!("/api/trackers/{}", tracker.address)).await;
    assert_eq!((&reply["answers"], &reply["address"]), (&json!(true), &json!(tracker.address)));
    let reply = &reply["told"];
    assert_eq!(reply["totals"], json!({ "nodes": 2, "suspects": 1, "links": 1 }));
    assert_eq!((&reply["nodes"][0]["node"], &reply["links"]), (&json!(other), &json!([[1, 0, 20.5]])));
    assert_eq!(reply["gone"], json!([[gone, 1.5]]));
    assert_eq!(reply["log"][0], json!({ "ago_s": 1.5, "node": gone, "event": "GONE", "by": null }));
    assert_eq!(reply["log"].as_array().unwrap().len(), 3, "announcements are left out: {reply}");
    let requests = tracker.requests();
    assert!(requests.len() == 1 && requests[0].starts_with("GET /v1/overlay HTTP/1.1\r\n"), "{requests:?}");

    let store = Service::with_json(&json!({ "replicas": [] })).await;
    let reply = lab.get(&format!("/api/trackers/{}", store.address)).await;
    assert!(reply["why"].as_str().unwrap().contains("is not a tracker"), "{reply}");
}
