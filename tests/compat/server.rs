//! A server process on loopback that belongs to one test.

use std::fs::{self, Permissions};
use std::io::{BufRead as _, BufReader, Read};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Command};
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::Duration;

use serde_json::Value;

use crate::support::http::{Answer, request};
use crate::support::{eventually, rumormill};

/// The timeout for starting, stopping and converging on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A running server. Dropping it stops the process.
pub struct Server {
    child: Child,
    /// The line that `--json` prints when the server is ready; null for the lab.
    pub ready: Value,
    /// Host and port of its HTTP interface.
    pub http: String,
    /// The lab's access token; empty for other servers.
    pub token: String,
}

impl Server {
    /// Runs a command line in `directory` and waits until the server is ready.
    pub fn start(directory: &Path, command_line: &str) -> Self {
        // Services announce themselves in these directories: a lab must not find those of other tests.
        fs::set_permissions(directory, Permissions::from_mode(0o700)).unwrap();
        let mut command = rumormill(directory);
        command.env("XDG_RUNTIME_DIR", directory).env("TMPDIR", directory);
        let mut child = command.args(command_line.split(' ')).spawn().unwrap();
        let (sender, lines) = mpsc::channel();
        forward(child.stdout.take().unwrap(), sender.clone());
        forward(child.stderr.take().unwrap(), sender);
        let mut server = Self { child, ready: Value::Null, http: String::new(), token: String::new() };
        while server.http.is_empty() {
            let line = lines.recv_timeout(TIMEOUT).unwrap_or_else(|_| panic!("`{command_line}` did not start"));
            let lab_url = line.split_whitespace().find_map(|word| word.strip_prefix("http://")?.split_once("/?token="));
            if let Some((address, token)) = lab_url {
                (server.http, server.token) = (address.into(), token.into());
            } else if let Ok(ready @ Value::Object(_)) = serde_json::from_str(&line) {
                let http = ready["http"].as_str().or(ready["front_ends"][0]["http"].as_str()).unwrap();
                server.http = http.trim_start_matches("http://").into();
                server.ready = ready;
            }
        }
        server
    }

    /// Sends a request.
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

impl Drop for Server {
    fn drop(&mut self) {
        // SIGINT lets a store stop its replicas. Errors mean that the process has already exited.
        if matches!(self.child.try_wait(), Ok(None)) {
            let _ = Command::new("kill").args(["-INT", &self.child.id().to_string()]).status();
            let _ = eventually(TIMEOUT, || self.child.try_wait().ok().flatten());
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Copies each line of a pipe to the test's output and to `sender`.
fn forward(pipe: impl Read + Send + 'static, sender: Sender<String>) {
    thread::spawn(move || {
        for line in BufReader::new(pipe).lines().map_while(Result::ok) {
            println!("server: {line}");
            let _ = sender.send(line); // The receiver is gone once the server is ready.
        }
    });
}
