//! A server process that is owned by a single test and listens on loopback.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use crate::support::http::{Answer, request};
use crate::support::lab::address_and_token;
use crate::support::{Running, rumormill};

/// How long to wait for a server to reach the expected state, allowing for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A running server. Dropping it stops the process.
pub struct Server {
    _child: Running,
    /// The line that `--json` prints when the server is ready; null for the lab.
    pub ready: Value,
    /// Host and port of the server's HTTP API.
    pub http: String,
    /// The lab's access token; empty for other servers.
    pub token: String,
}

impl Server {
    /// Runs a command line in `directory` and waits until the server is ready.
    pub fn start(directory: &Path, command_line: &str) -> Self {
        // Give each test its own service discovery directories, so that its lab does not find other tests' services.
        fs::set_permissions(directory, Permissions::from_mode(0o700)).unwrap();
        let mut command = rumormill(directory);
        command.env("XDG_RUNTIME_DIR", directory).env("TMPDIR", directory);
        let mut child = Running::spawn(command.args(command_line.split(' '))).logged().graceful();
        let started = child.lines().find_map(|line| {
            if let Some((http, token)) = address_and_token(&line) {
                return Some((http, token, Value::Null));
            }
            let ready = serde_json::from_str(&line).ok().filter(Value::is_object)?;
            let http = ready["http"].as_str().or(ready["front_ends"][0]["http"].as_str()).unwrap();
            Some((http.trim_start_matches("http://").into(), String::new(), ready))
        });
        let (http, token, ready) = started.unwrap_or_else(|| panic!("`{command_line}` did not start"));
        Self { _child: child, ready, http, token }
    }

    pub fn request(&self, method: &str, path: &str, body: Option<&Value>) -> Answer {
        request(&self.http, &self.token, method, path, body)
    }

    /// The JSON body of a GET request that must succeed.
    #[track_caller]
    pub fn get(&self, path: &str) -> Value {
        let answer = self.request("GET", path, None);
        assert_eq!(answer.status, 200, "GET {path}: {answer:?}");
        answer.json()
    }
}
