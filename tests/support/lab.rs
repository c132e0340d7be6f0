//! A per-test lab on its own port, killed on drop.

use std::path::Path;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use serde_json::Value;

use super::http::{Answer, request};
use super::{Running, eventually, rumormill};

const LIMIT: Duration = Duration::from_secs(20);

pub struct Lab {
    child: Running,
    /// Host and port.
    pub address: String,
    token: String,
}

impl Lab {
    pub fn start(folder: &Path, arguments: &[&str]) -> Self {
        Self::spawn(rumormill(folder), arguments)
    }

    /// Starts the lab with the folder and environment of `command`.
    pub fn spawn(mut command: Command, arguments: &[&str]) -> Self {
        command.args(["lab", "--no-open", "--listen", "127.0.0.1:0"]).args(arguments);
        let mut child = Running::spawn(&mut command).logged();
        let (address, token) = child.lines().find_map(|line| address_and_token(&line)).expect("the lab prints its URL");
        Self { child, address, token }
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    pub fn get(&self, path: &str) -> Answer {
        request(&self.address, &self.token, "GET", path, None)
    }

    pub fn post(&self, path: &str, body: &Value) -> Answer {
        request(&self.address, &self.token, "POST", path, Some(body))
    }

    /// Starts a run and returns its id.
    pub fn launch(&self, order: &Value) -> String {
        let answer = self.post("/api/runs", order).expect(201);
        answer.json()["run"].as_str().unwrap().to_string()
    }

    /// Polls a run until its status satisfies `wanted`, and returns that status.
    pub fn until(&self, run: &str, wanted: impl Fn(&Value) -> bool) -> Value {
        let mut last = Value::Null;
        let found = eventually(Duration::from_secs(60), || {
            last = self.get(&format!("/api/runs/{run}")).json();
            wanted(&last).then(|| last.clone())
        });
        found.unwrap_or_else(|| panic!("the run never reached the expected state: {last:#}"))
    }

    /// Runs a job of the route `/api/{kind}`, and returns its final status.
    pub fn job(&self, kind: &str, order: &Value) -> Value {
        let started = self.post(&format!("/api/{kind}"), order).expect(201).json();
        let path = format!("/api/{kind}/{}", started["job"].as_str().unwrap());
        let is_over = |job: &Value| job["state"] != "running";
        eventually(Duration::from_mins(5), || Some(self.get(&path).json()).filter(is_over)).expect("the job ends")
    }

    /// Sends SIGINT, and waits for the lab to exit.
    pub fn stop(&mut self) -> ExitStatus {
        self.child.interrupt(LIMIT)
    }
}

/// Extracts the lab's address and token from a line of its output that contains its URL.
pub fn address_and_token(line: &str) -> Option<(String, String)> {
    let (address, token) =
        line.split_whitespace().find_map(|word| word.strip_prefix("http://")?.split_once("/?token="))?;
    Some((address.into(), token.split('#').next()?.into()))
}
