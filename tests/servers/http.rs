//! The store's HTTP API: every documented route behaves as documented, and invalid requests get specific errors.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::store::Store;
use crate::support::folder;
use crate::support::http::send;

/// Returns sample requests as tuples of method, path template, concrete path, body and expected status.
fn calls() -> Vec<(&'static str, &'static str, &'static str, Value, u16)> {
    let none = Value::Null;
    let film = json!({
        "movies": [{"id": 1, "title": "Alien", "year": 1979, "genres": ["Horror"]}],
        "ratings": [{"user": 2, "movie": 1, "stars": 4.5, "time": 1}],
    });
    vec![
        ("get", "/", "/", none.clone(), 200),
        ("get", "/openapi.json", "/openapi.json", none.clone(), 200),
        ("put", "/v1/keys/{key}", "/v1/keys/a%20b", json!({"value": "1"}), 200),
        ("get", "/v1/keys/{key}", "/v1/keys/a%20b", none.clone(), 200),
        ("get", "/v1/keys/{key}", "/v1/keys/none", none.clone(), 404),
        ("post", "/v1/keys/{key}/add", "/v1/keys/a%20b/add", json!({"by": -3}), 200),
        ("put", "/v1/keys/{key}/fields/{field}", "/v1/keys/h/fields/f", json!({"value": "2"}), 200),
        ("post", "/v1/keys/{key}/fields/{field}/add", "/v1/keys/h/fields/f/add", json!({"by": 5}), 200),
        ("get", "/v1/keys/{key}/fields/{field}", "/v1/keys/h/fields/f", none.clone(), 200),
        ("get", "/v1/keys/{key}/fields/{field}", "/v1/keys/h/fields/g", none.clone(), 404),
        ("get", "/v1/keys/{key}/fields", "/v1/keys/h/fields", none.clone(), 200),
        ("get", "/v1/keys/{key}/members", "/v1/keys/h/members", none.clone(), 409),
        ("put", "/v1/keys/{key}/members/{member}", "/v1/keys/s/members/m", none.clone(), 200),
        ("get", "/v1/keys/{key}/members/{member}", "/v1/keys/s/members/m", none.clone(), 200),
        ("get", "/v1/keys/{key}/members", "/v1/keys/s/members", none.clone(), 200),
        ("delete", "/v1/keys/{key}/members/{member}", "/v1/keys/s/members/m", none.clone(), 200),
        ("delete", "/v1/keys/{key}/fields/{field}", "/v1/keys/h/fields/f", none.clone(), 200),
        ("get", "/v1/keys", "/v1/keys?pattern=*&count=10", none.clone(), 200),
        ("delete", "/v1/keys/{key}", "/v1/keys/a%20b", none.clone(), 200),
        ("post", "/v1/movies", "/v1/movies", film, 200),
        ("get", "/v1/movies", "/v1/movies", none.clone(), 200),
        ("get", "/v1/movies", "/v1/movies?title=Alien", none.clone(), 200),
        ("get", "/v1/movies/{movie}", "/v1/movies/1", none.clone(), 200),
        ("get", "/v1/movies/{movie}", "/v1/movies/2", none.clone(), 404),
        ("put", "/v1/movies/{movie}/ratings/{user}", "/v1/movies/1/ratings/7", json!({"stars": 5}), 200),
        ("get", "/v1/movies/{movie}/ratings/{user}", "/v1/movies/1/ratings/7", none.clone(), 200),
        ("delete", "/v1/movies/{movie}/ratings/{user}", "/v1/movies/1/ratings/7", none.clone(), 200),
        ("get", "/v1/titles", "/v1/titles?prefix=Al", none.clone(), 200),
        ("get", "/v1/replicas", "/v1/replicas", none.clone(), 200),
        ("get", "/v1/contents", "/v1/contents", none.clone(), 200),
        ("put", "/v1/replicas/{replica}/service", "/v1/replicas/2/service", json!({"service": "online"}), 200),
        ("post", "/v1/replicas/{replica}/gossip", "/v1/replicas/2/gossip", none.clone(), 200),
        ("put", "/v1/replicas/{replica}/member", "/v1/replicas/2/member", json!({"member": true}), 200),
        ("put", "/v1/replicas/{replica}/member", "/v1/replicas/4/member", json!({"member": true}), 404),
        ("post", "/v1/replicas/{replica}/gossip", "/v1/replicas/9/gossip", none, 404),
    ]
}

#[test]
fn every_documented_operation_is_served() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let address = store.http(0);
    let description = send(&address, "GET", "/openapi.json", &[], "").json();
    let mut rest: BTreeSet<(String, String)> = description["paths"]
        .as_object()
        .unwrap()
        .iter()
        .flat_map(|(path, methods)| {
            methods.as_object().unwrap().keys().map(|method| (method.clone(), path.clone())).collect::<Vec<_>>()
        })
        .collect();
    let mut token = None;
    for (method, described, path, body, status) in calls() {
        let session = token.as_ref().map(|token| format!("Rumormill-Session: {token}"));
        let headers: Vec<&str> = session.iter().map(String::as_str).collect();
        let text = if body.is_null() { String::new() } else { body.to_string() };
        let answer = send(&address, &method.to_uppercase(), path, &headers, &text);
        assert_eq!(answer.status, status, "{method} {path}: {answer:#?}");
        let responses = &description["paths"][described][method]["responses"];
        assert!(responses[status.to_string()].is_object(), "{method} {described} does not say {status}: {responses}");
        answer.json();
        if let Some(session) = answer.header("rumormill-session") {
            token = Some(session.to_string());
        }
        rest.remove(&(method.to_string(), described.to_string()));
    }
    assert_eq!(Vec::from_iter(rest), [("get".into(), "/v1/backup".into())], "only the backup is not JSON");
}

#[test]
fn session_token_ensures_read_your_writes_across_front_ends() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--front-ends", "2", "--gossip-every", "5s", "--ack", "fsync"]);
    let [here, there] = [0, 1].map(|place| store.http(place));
    let mut header = String::new();
    for nth in 0..10 {
        let value = json!({ "value": nth.to_string() });
        // The first request has no session token.
        let headers = &[header.as_str()][usize::from(nth == 0)..];
        let written = send(&here, "PUT", "/v1/keys/news", headers, &value.to_string()).expect(200);
        header = format!("Rumormill-Session: {}", written.header("rumormill-session").unwrap());
        let read = send(&there, "GET", "/v1/keys/news", &[&header], "");
        assert_eq!(read.json()["value"], json!(nth.to_string()), "{read:#?}");
    }
}

#[test]
fn invalid_request_error_names_offending_field() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let address = store.http(0);
    let ask = |method: &str, path: &str, body: &str| send(&address, method, path, &[], body);
    for (method, path, body, field) in [
        ("PUT", "/v1/keys/a", r#"{"value": 1}"#, "value"),
        ("PUT", "/v1/keys/a", "", "body"),
        ("PUT", "/v1/keys/a", r#"{"value": "1"} x"#, "body"),
        ("POST", "/v1/keys/a/add", r#"{"by": 1.5}"#, "by"),
        ("GET", "/v1/keys?count=many", "", "count"),
        ("GET", "/v1/keys?cursor=-1", "", "cursor"),
        ("GET", "/v1/keys/a?timeout_ms=long", "", "timeout_ms"),
        ("GET", "/v1/keys/a?timeout_ms=99999999", "", "timeout_ms"),
        ("GET", "/v1/keys/a?order=any", "", "order"),
        ("GET", "/v1/keys/%ff", "", "address"),
        ("GET", "/v1/titles?most=all", "", "most"),
        ("GET", "/v1/movies/x", "", "movie"),
        ("GET", "/v1/movies/1/ratings/x", "", "user"),
        ("PUT", "/v1/movies/1/ratings/1", r#"{"stars": 6}"#, "stars"),
        ("POST", "/v1/movies", r#"{"movies": [{"id": 1, "title": 2}]}"#, "movies[0].title"),
        ("PUT", "/v1/replicas/1/service", r#"{"service": "tired"}"#, "service"),
        ("PUT", "/v1/replicas/1/member", r#"{"member": "yes"}"#, "member"),
        ("PUT", "/v1/replicas/1/member", r#"{"member": true, "dead": true}"#, "dead"),
    ] {
        ask(method, path, body).refused(400, field);
    }
    send(&address, "GET", "/v1/keys/a", &["Rumormill-Session: nonsense"], "").refused(400, "rumormill-session");
    ask("PUT", "/v1/keys/a", &"x".repeat(3 << 20)).refused(413, "body");
    assert_eq!(ask("GET", "/nowhere", "").status, 404);
    assert_eq!(ask("POST", "/v1/keys/a", "").status, 405);
}

#[test]
fn cross_site_requests_are_rejected() {
    let folder = folder();
    let store = Store::up(folder.path(), &[]);
    let address = store.http(0);
    for header in ["Host: shop.example", "Host: shop.example:80", "Origin: http://shop.example", "Origin: null"] {
        assert_eq!(send(&address, "GET", "/v1/keys", &[header], "").status, 403, "{header}");
    }
    // A browser sends these requests without a CORS preflight, even if the plain-text body is JSON.
    for header in ["Origin: http://127.0.0.1:1", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Site: same-site"] {
        let body = r#"{"movies": [{"id": 1, "title": "Planted"}]}"#;
        let answer = send(&address, "POST", "/v1/movies", &[header, "Content-Type: text/plain"], body);
        assert_eq!(answer.status, 403, "{header}: {answer:#?}");
        assert_eq!(send(&address, "POST", "/v1/keys/n/add", &[header], r#"{"by": 1}"#).status, 403, "{header}");
    }
    assert_eq!(send(&address, "GET", "/v1/movies", &[], "").json()["movies"], json!(0));
    assert_eq!(send(&address, "GET", "/v1/keys/n", &[], "").status, 404);
    let own = format!("Origin: http://{address}");
    for header in ["Host: localhost", own.as_str()] {
        assert_eq!(send(&address, "GET", "/v1/keys", &[header], "").status, 200, "{header}");
    }
}
