//! The status view of stores, with mocked front ends.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::client::Lab;
use crate::mock_service::{Service, http};

fn replica() -> Value {
    let line = json!({ "replica": 1, "forced": false, "incarnation": 0, "held": 5, "executed": 4 });
    let forced = json!({ "replica": null, "forced": true, "incarnation": 0, "held": 1, "executed": 1 });
    json!({
        "replica": 1, "reached": true, "member": true, "fenced": false, "out_of_touch": true,
        "stopped": false, "version": 0, "after_ms": 0.25, "service": "online", "lines": [line, forced], "log": 2,
        "sessions": 3, "waiting": 0, "gossip_sent": 7, "gossip_received": 8, "executed": 5, "queries": 9,
        "primary": 1,
    })
}

fn status(address: &str) -> String {
    format!("/api/stores/{address}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_status_request_fetches_only_the_replica_list() {
    let lab = Lab::new().await;
    let front = Service::with_json(&json!({ "replicas": [replica(), { "replica": 2, "reached": false }] })).await;
    let reply = lab.get(&status(&front.address)).await;
    assert_eq!((&reply["answers"], &reply["address"]), (&json!(true), &json!(front.address)));
    assert_eq!(reply["told"]["replicas"][0], replica());
    assert_eq!(reply["told"]["replicas"][1]["reached"], false);
    let requests = front.requests();
    assert_eq!(requests.len(), 1);
    assert!(requests[0].starts_with("GET /v1/replicas HTTP/1.1\r\n"), "{}", requests[0]);
    assert!(!requests[0].contains(&lab.token), "the lab's token is not forwarded");
}

#[tokio::test(flavor = "multi_thread")]
async fn service_mode_and_gossip_requests_are_forwarded() {
    let lab = Lab::new().await;
    let front = Service::with_json(&replica()).await;
    let path = format!("{}/replicas/1", status(&front.address));
    let offline = lab.ask("PUT", &format!("{path}/service"), Some(json!({ "service": "offline" }))).await;
    assert_eq!((offline.status, offline.json()), (200, replica()));
    assert_eq!(lab.ask("POST", &format!("{path}/gossip"), None).await.status, 200);
    let requests = front.requests();
    assert!(requests[0].starts_with("PUT /v1/replicas/1/service HTTP/1.1\r\n"), "{}", requests[0]);
    assert!(requests[0].ends_with("{\"service\":\"offline\"}"), "{}", requests[0]);
    assert!(requests[1].starts_with("POST /v1/replicas/1/gossip HTTP/1.1\r\n"), "{}", requests[1]);
    for body in [json!({ "service": "gone" }), json!({}), json!({ "service": "online", "more": 1 })] {
        lab.ask("PUT", &format!("{path}/service"), Some(body)).await.expect(422);
    }
    for number in ["x", "-1", "1%2F..%2F..%2Fkeys", "99999999999"] {
        let path = format!("{}/replicas/{number}/gossip", status(&front.address));
        assert_eq!(lab.ask("POST", &path, None).await.status, 400, "{number}");
    }
    assert_eq!(front.requests().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_loopback_front_ends_are_contacted() {
    let lab = Lab::new().await;
    let front = Service::with_json(&json!({ "replicas": [] })).await;
    let port = front.address.rsplit_once(':').unwrap().1;
    for (address, words) in [
        (format!("[::ffff:127.0.0.1]:{port}"), "not on this machine"),
        (format!("0.0.0.0:{port}"), "not on this machine"),
        (format!("user@localhost:{port}"), "http://127.0.0.1:40123"),
        (format!("{}%2Fv1%2Fkeys%2Fa%3F", front.address), "http://127.0.0.1:40123"),
        (format!("https:%2F%2F{}", front.address), "http://127.0.0.1:40123"),
        ("127.0.0.1:0".to_string(), "http://127.0.0.1:40123"),
    ] {
        let refused = lab.ask("GET", &status(&address), None).await;
        assert_eq!(refused.status, 400, "{address}");
        let error = refused.json()["error"].clone();
        assert_eq!(error["field"], "address");
        assert!(error["message"].as_str().unwrap().contains(words), "{error}");
        let named = address.replace("%2F", "/").replace("%3F", "?");
        let refused = lab.ask("POST", "/api/services", Some(json!({ "kind": "store", "address": named }))).await;
        assert_eq!(refused.status, 400, "{address}");
    }
    let spelled = format!("http:%2F%2Flocalhost:{port}%2F");
    assert_eq!(lab.get(&status(&spelled)).await["address"], front.address);
    assert_eq!(front.requests().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn store_routes_require_the_token() {
    let lab = Lab::new().await;
    let front = Service::with_json(&json!({ "replicas": [] })).await;
    let host = lab.host();
    for line in [
        "GET /api/services".to_string(),
        format!("GET {}", status(&front.address)),
        format!("PUT {}/replicas/1/service", status(&front.address)),
    ] {
        let answer = lab.raw(&format!("{line} HTTP/1.1\r\nHost: {host}"), "").await;
        assert_eq!(answer.status, 401, "{line}");
    }
    assert!(front.requests().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_response_marks_store_unresponsive() {
    let lab = Lab::new().await;
    let other = Service::with_json(&json!({ "replicas": [] })).await;
    let redirect = format!("HTTP/1.1 302 Found\r\nLocation: http://{}/\r\nContent-Length: 0\r\n\r\n", other.address);
    let huge = http("200 OK", &format!("{{\"replicas\": [{}]}}", " ".repeat(2 << 20)));
    for answer in [
        redirect,
        huge,
        http("200 OK", "{}"),
        http("200 OK", "{\"replicas\": [{\"replica\": \"one\"}]}"),
        http("200 OK", "\u{0}"),
        http("404 Not Found", "no such page"),
        "220 smtp.example ESMTP\r\n".repeat(10_000),
    ] {
        let front = Service::with_response(answer.clone()).await;
        let reply = lab.get(&status(&front.address)).await;
        let beginning: String = answer.chars().take(60).collect();
        assert_eq!((&reply["answers"], &reply["told"]), (&json!(false), &Value::Null), "{beginning}");
        assert!(reply["why"].as_str().unwrap().contains(&front.address), "{reply}");
    }
    assert!(other.requests().is_empty(), "no redirect is followed");
}

#[tokio::test(flavor = "multi_thread")]
async fn status_request_succeeds_for_unreachable_store() {
    let lab = Lab::new().await;
    let unused = rumormill_test_kit::reserve_address();
    let reply = lab.get(&status(&unused.to_string())).await;
    assert_eq!(reply["answers"], false);
    assert!(reply["why"].as_str().unwrap().contains("connection refused"), "{reply}");
    let path = format!("{}/replicas/1/gossip", status(&unused.to_string()));
    lab.ask("POST", &path, None).await.expect(504);
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let path = status(&silent.local_addr().unwrap().to_string());
    let reply = tokio::time::timeout(Duration::from_secs(15), lab.get(&path)).await.unwrap();
    assert!(reply["why"].as_str().unwrap().contains("timed out after 6 s"), "{reply}");
}

#[tokio::test(flavor = "multi_thread")]
async fn front_end_errors_are_forwarded() {
    let lab = Lab::new().await;
    let body = json!({ "error": { "message": "no replica \"9\"; they are numbered 1 to 3", "field": null } });
    let front = Service::with_response(http("404 Not Found", &body.to_string())).await;
    let refused = lab.ask("POST", &format!("{}/replicas/9/gossip", status(&front.address)), None).await.expect(400);
    assert_eq!(refused.json()["error"]["message"], body["error"]["message"]);
    let body = json!({ "error": { "message": "replica 2 does not answer; is it running?", "field": null } });
    let front = Service::with_response(http("502 Bad Gateway", &body.to_string())).await;
    let refused = lab.ask("POST", &format!("{}/replicas/2/gossip", status(&front.address)), None).await;
    assert_eq!((refused.status, &refused.json()["error"]["message"]), (504, &body["error"]["message"]));
}
