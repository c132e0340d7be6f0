//! Every HTTP route and method of a release is still served.

use crate::fixture;
use crate::server::Server;
use crate::support::folder;

/// Whether a handler, rather than one of the router's fallbacks, answers this request.
fn is_routed(server: &Server, method: &str, path: &str) -> bool {
    let status = |method, path: &str| server.request(method, path, None).status;
    match status(method, path) {
        // The auth middleware answers 401 and 403 before routing.
        401 | 403 | 405 => false,
        // A handler also returns 404, for an unknown run or key. Probe with TRACE, which no route accepts: the router
        // returns 405 for a known path and 404 for an unknown one.
        404 => status("TRACE", path) == 405 && status("TRACE", &format!("{path}/no/such/route")) == 404,
        _ => true,
    }
}

/// Checks the routes that `routes.txt` lists under `name`.
fn check(name: &str, command_line: &str) {
    let directory = folder();
    let server = Server::start(directory.path(), command_line);
    let rows: Vec<_> = fixture::rows("routes.txt").into_iter().filter(|row| row[0] == name).collect();
    assert!(!rows.is_empty(), "no routes of {name}");
    let mut missing = Vec::new();
    for row in &rows {
        let path = row[1].replace("{address}", &server.http);
        missing.extend(row[2..].iter().filter(|method| !is_routed(&server, method, &path)).map(|it| (it, &row[1])));
        assert!(!is_routed(&server, "TRACE", &path), "negative control: TRACE {path}");
    }
    assert!(missing.is_empty(), "{name} no longer serves {missing:?}");
    for path in ["/no-such-route", "/api/no-such-route", "/api/runs/1/no-such-route", "/v1/keys/a/no-such-route"] {
        assert!(!is_routed(&server, "GET", path), "negative control: GET {path}");
    }
}

#[test]
fn lab_serves_all_released_routes() {
    check("lab", "lab --no-open --listen 127.0.0.1:0");
}

#[test]
fn store_front_end_serves_all_released_routes() {
    check("store", "store up --replicas 1 --json");
}

#[test]
fn ring_node_serves_all_released_routes() {
    check("ring", "ring node --listen 127.0.0.1:0 --json");
}

#[test]
fn overlay_node_serves_all_released_routes() {
    check("overlay", "overlay node --listen 127.0.0.1:0 --json");
}

#[test]
fn tracker_serves_all_released_routes() {
    check("tracker", "tracker --listen 127.0.0.1:0 --json");
}

#[test]
fn community_node_serves_all_released_routes() {
    check("community", "community create --listen 127.0.0.1:0 --json");
}
