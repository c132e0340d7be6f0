//! A per-test store, started by the real command and terminated on drop.

use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use crate::support::http::request;
use crate::support::processes::{children, signal};
use crate::support::{eventually, rumormill};

/// The timeout for starting or stopping a store on a busy machine.
const LIMIT: Duration = Duration::from_secs(60);

/// A running store.
pub struct Store {
    child: Child,
    /// The JSON line that it printed when ready.
    pub line: Value,
}

impl Store {
    /// Runs `store up --json` in this folder with additional arguments, and waits until the store is ready.
    pub fn up(folder: &Path, arguments: &[&str]) -> Self {
        Self::start(rumormill(folder), arguments)
    }

    /// Like `up`, with a prepared command.
    pub fn start(mut command: Command, arguments: &[&str]) -> Self {
        let mut child = command.args(["store", "up", "--json"]).args(arguments).spawn().unwrap();
        let (found, line) = mpsc::channel();
        let (output, errors) = (child.stdout.take().unwrap(), child.stderr.take().unwrap());
        thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                let _ = found.send(line); // only the first line is received
            }
        });
        thread::spawn(move || {
            for line in BufReader::new(errors).lines().map_while(Result::ok) {
                println!("store: {line}");
            }
        });
        let mut store = Self { child, line: Value::Null };
        let line = line.recv_timeout(LIMIT).expect("the store reports that it is ready");
        store.line = serde_json::from_str(&line).unwrap();
        store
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

    /// Takes all replicas in `all` offline except `replica`.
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
    pub fn http(&self, place: usize) -> String {
        self.line["front_ends"][place]["http"].as_str().unwrap().to_string()
    }

    /// The Redis address of the front end with this index.
    pub fn redis(&self, place: usize) -> String {
        self.line["front_ends"][place]["redis"].as_str().unwrap().to_string()
    }

    /// Its Redis port, for `redis-cli -p`.
    pub fn port(&self, place: usize) -> String {
        self.redis(place).rsplit_once(':').unwrap().1.to_string()
    }

    /// The address for `rumormill movies --server`.
    pub fn url(&self) -> String {
        format!("http://{}", self.http(0))
    }

    /// Sends SIGINT, and waits for the store to exit.
    pub fn stop(&mut self) -> ExitStatus {
        signal(self.pid(), "INT");
        eventually(LIMIT, || self.child.try_wait().unwrap()).expect("the store ends when asked")
    }

    /// Kills `store up` with SIGKILL.
    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // SIGINT lets it remove its temporary folder. Errors mean that it has already exited.
        if self.child.try_wait().is_ok_and(|ended| ended.is_none()) {
            let _ = Command::new("kill").args(["-INT", &self.pid().to_string()]).status();
            let _ = eventually(LIMIT, || self.child.try_wait().ok().flatten());
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
