//! A per-test store, started by the real command and terminated on drop.

use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use serde_json::{Value, json};

use crate::support::http::request;
use crate::support::processes::children;
use crate::support::{Running, eventually, rumormill};

/// How long to wait for a store to stop, allowing for a busy machine.
const LIMIT: Duration = Duration::from_secs(60);

pub struct Store {
    pub child: Running,
    /// The store's readiness report.
    pub line: Value,
}

impl Store {
    /// Runs `store up --json` in this folder with additional arguments, and waits until the store is ready.
    pub fn up(folder: &Path, arguments: &[&str]) -> Self {
        Self::start(rumormill(folder), arguments)
    }

    /// Like `up`, with a prepared command.
    pub fn start(mut command: Command, arguments: &[&str]) -> Self {
        let mut child = Running::spawn(command.args(["store", "up", "--json"]).args(arguments)).logged().graceful();
        Self { line: child.json_line(), child }
    }

    /// The process id of `store up`.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The current child processes of `store up`.
    pub fn processes(&self) -> Vec<u32> {
        children(self.pid())
    }

    /// The initial process id of this replica or spare. A restarted replica has a different one.
    pub fn process_of(&self, number: u64) -> u32 {
        let all = ["replicas", "spares"].iter().flat_map(|list| self.line[list].as_array().unwrap());
        let found = all.into_iter().find(|one| one["number"] == number);
        found.unwrap()["pid"].as_u64().unwrap().try_into().unwrap()
    }

    /// Returns the status of all replicas and spares, as the first front end reports it.
    pub fn rows(&self) -> Vec<Value> {
        let response = request(&self.http(0), "", "GET", "/v1/replicas", None).json();
        response["replicas"].as_array().unwrap().clone()
    }

    /// Brings `replica` online and takes the other replicas in `all` offline.
    pub fn ask_only(&self, replica: u64, all: &[u64]) {
        for &other in all {
            let service = if other == replica { "online" } else { "offline" };
            let path = format!("/v1/replicas/{other}/service");
            let switched = eventually(Duration::from_secs(30), || {
                // The front end may still be restarting after a kill.
                TcpStream::connect(self.http(0)).ok()?;
                let answer = request(&self.http(0), "", "PUT", &path, Some(&json!({ "service": service })));
                (answer.status == 200).then_some(())
            });
            assert!(switched.is_some(), "replica {other} cannot be switched {service}");
        }
    }

    /// The HTTP address of the front end with this 0-based index.
    pub fn http(&self, front_end: usize) -> String {
        self.line["front_ends"][front_end]["http"].as_str().unwrap().to_string()
    }

    /// The Redis address of the front end with this index.
    pub fn redis(&self, front_end: usize) -> String {
        self.line["front_ends"][front_end]["redis"].as_str().unwrap().to_string()
    }

    /// The Redis port of the front end with this index, for `redis-cli -p`.
    pub fn port(&self, front_end: usize) -> String {
        self.redis(front_end).rsplit_once(':').unwrap().1.to_string()
    }

    /// The address for `rumormill movies --server`.
    pub fn url(&self) -> String {
        format!("http://{}", self.http(0))
    }

    /// Sends SIGINT, and waits for the store to exit.
    pub fn stop(&mut self) -> ExitStatus {
        self.child.interrupt(LIMIT)
    }
}
