//! Checks every HTTP route of the servers against the credentials that it requires. The routes come from each server's
//! OpenAPI document, so a new one cannot be left out.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use rumormill_net::Right::{self, Admin, Read, Write};
use serde_json::json;
use tempfile::TempDir;

use crate::support::http::request;
use crate::support::{Running, folder, rumormill};

const TOKEN: &str = "s3cret";

/// The permissions of a ring's invitations. Each includes those before it.
const PERMISSIONS: [Right; 3] = [Read, Write, Admin];

/// The least permission for each route of a ring node. The requests are sent in this order.
const RING: &[(&str, &str, Right)] = &[
    ("GET", "/", Read),
    ("GET", "/openapi.json", Read),
    ("GET", "/v1/ring", Read),
    ("GET", "/v1/peers", Read),
    ("GET", "/v1/lookup/{key}", Read),
    ("GET", "/v1/held", Read),
    ("GET", "/v1/room", Read),
    ("GET", "/v1/refusals", Read),
    ("GET", "/v1/keys/{key}", Read),
    ("GET", "/v1/content/{hash}", Read),
    ("GET", "/v1/shared", Read),
    ("POST", "/v1/blocks/read", Read),
    ("POST", "/v1/invitations", Admin),
    ("POST", "/v1/revocations", Admin),
    ("GET", "/v1/backup", Admin),
    // Before `/v1/uploads`, for which a collection would wait.
    ("POST", "/v1/gc", Admin),
    ("POST", "/v1/uploads", Write),
    ("POST", "/v1/blocks", Write),
    ("POST", "/v1/blocks/missing", Write),
    ("POST", "/v1/content", Write),
    ("POST", "/v1/keys", Write),
    ("PUT", "/v1/keys/{key}", Write),
    ("PATCH", "/v1/keys/{key}", Write),
    ("DELETE", "/v1/keys/{key}", Write),
    ("PUT", "/v1/own/{name}", Write),
    ("DELETE", "/v1/own/{name}", Write),
    ("POST", "/v1/shared", Write),
    ("PUT", "/v1/shared/{hash}", Write),
    ("DELETE", "/v1/shared/{hash}", Write),
    ("POST", "/v1/map/{key}", Write),
    // Last, because the node stops.
    ("POST", "/v1/leave", Admin),
];

/// A server that requires [`TOKEN`].
struct Server {
    address: String,
    _child: Running,
    _folder: TempDir,
}

impl Server {
    fn start(command_line: &str) -> Self {
        let folder = folder();
        let mut command = rumormill(folder.path());
        command.args(command_line.split(' ')).args(["--token", TOKEN, "--json"]);
        let mut child = Running::spawn(&mut command).logged().graceful();
        let ready = child.json_line();
        let http = ready["http"].as_str().or(ready["front_ends"][0]["http"].as_str()).unwrap();
        Self { address: http.trim_start_matches("http://").into(), _child: child, _folder: folder }
    }

    /// Returns the method and the path of each operation in the OpenAPI document.
    fn routes(&self) -> BTreeSet<(String, String)> {
        let document = request(&self.address, TOKEN, "GET", "/openapi.json", None).expect(200).json();
        let mut routes = BTreeSet::new();
        for (path, operations) in document["paths"].as_object().unwrap() {
            routes.extend(operations.as_object().unwrap().keys().map(|method| (method.to_uppercase(), path.clone())));
        }
        assert!(routes.len() > 1, "{document:#}");
        routes
    }

    /// Sends a request without a body. Reads only the status, because some responses never end.
    fn status(&self, token: Option<&str>, method: &str, route: &str) -> u16 {
        let segments: Vec<&str> = route.split('/').map(|it| if it.starts_with('{') { "1" } else { it }).collect();
        let credentials = token.map(|token| format!("Authorization: Bearer {token}\r\n")).unwrap_or_default();
        let head = format!("{method} {} HTTP/1.0\r\nHost: {}\r\n{credentials}\r\n", segments.join("/"), self.address);
        let mut stream = TcpStream::connect(&self.address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        stream.write_all(head.as_bytes()).unwrap();
        let mut line = String::new();
        BufReader::new(stream).read_line(&mut line).unwrap();
        let status = line.split(' ').nth(1).and_then(|status| status.parse().ok());
        status.unwrap_or_else(|| panic!("{method} {route} was answered with {line:?}"))
    }

    #[track_caller]
    fn assert_requires_token(&self, method: &str, route: &str) {
        for token in [None, Some("wrong")] {
            assert_eq!(self.status(token, method, route), 401, "{method} {route} with the token {token:?}");
        }
    }
}

#[test]
fn each_route_of_a_closed_ring_admits_exactly_the_invitations_that_grant_it() {
    let node = Server::start("ring node --closed --dir node --listen 127.0.0.1:0");
    let listed: BTreeSet<_> = RING.iter().map(|&(method, route, _)| (method.into(), route.into())).collect();
    assert_eq!(node.routes(), listed, "give each route a row in RING");

    let invitations = PERMISSIONS.map(|permission| {
        let wanted = json!({ "right": permission, "seconds": 3600 });
        let invited = request(&node.address, TOKEN, "POST", "/v1/invitations", Some(&wanted)).expect(200).json();
        (permission, invited["invitation"].as_str().unwrap().to_string())
    });
    for &(method, route, least) in RING {
        node.assert_requires_token(method, route);
        let mut is_granted = false;
        for (permission, invitation) in &invitations {
            is_granted |= *permission == least;
            let status = node.status(Some(invitation), method, route);
            let is_expected = if is_granted { !matches!(status, 401 | 403 | 405) } else { status == 403 };
            assert!(is_expected, "{method} {route} needs {least:?}, and answered {permission:?} with {status}");
        }
    }
}

#[test]
fn each_route_of_the_other_servers_requires_the_token() {
    for command_line in
        ["store up --replicas 1", "overlay node --listen 127.0.0.1:0", "community create --listen 127.0.0.1:0"]
    {
        let server = Server::start(command_line);
        server.routes().iter().for_each(|(method, route)| server.assert_requires_token(method, route));
    }
    // The tracker has no OpenAPI document. The unknown path shows that it checks the token before it routes.
    let tracker = Server::start("tracker --listen 127.0.0.1:0 --http 127.0.0.1:0");
    for (route, status) in [("/", 200), ("/v1/overlay", 200), ("/metrics", 200), ("/no-such-route", 404)] {
        tracker.assert_requires_token("GET", route);
        assert_eq!(tracker.status(Some(TOKEN), "GET", route), status, "{route}");
    }
}
