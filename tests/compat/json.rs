//! Checks that commands, responses and files keep every released JSON field. `json.txt` lists the test steps.

use std::fs;
use std::net::TcpStream;

use serde_json::Value;
use tempfile::TempDir;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;
use tokio_tungstenite::tungstenite::{self, Message};

use crate::fields::{self, Fields};
use crate::fixture;
use crate::server::{Server, TIMEOUT};
use crate::support::{eventually, folder, root, run};

struct Scenario {
    servers: Vec<Server>,
    /// The JSON results of the steps so far.
    results: Vec<Value>,
    directory: TempDir,
}

impl Scenario {
    /// Substitutes the placeholders `<root>`, `<server>` and `</json/pointer>` in a word.
    fn expand(&self, word: &str) -> String {
        let Some((before, (name, after))) =
            word.split_once('<').and_then(|(it, rest)| Some((it, rest.split_once('>')?)))
        else {
            return word.into();
        };
        let value = match name {
            "root" => root().to_str().unwrap().into(),
            "server" => self.servers[0].http.clone(),
            pointer => {
                let mut values = self.results.iter().rev().filter_map(|result| result.pointer(pointer));
                let value = values.find(|it| it.is_string() || it.is_number());
                let value = value.unwrap_or_else(|| panic!("no earlier result has {pointer}"));
                value.as_str().map_or_else(|| value.to_string(), String::from)
            }
        };
        format!("{before}{value}{}", self.expand(after))
    }

    /// Performs a step, and returns its exit code or HTTP status, and its output.
    fn perform(&mut self, step: &[&str], frozen: &Fields) -> (i32, String) {
        let directory = self.directory.path();
        match *step {
            ["START", ref words @ ..] => {
                self.servers.push(Server::start(directory, &words.join(" ")));
                (0, self.servers.last().unwrap().ready.to_string())
            }
            ["WRITE", file, ref words @ ..] => {
                fs::create_dir_all(directory.join(file).parent().unwrap()).unwrap();
                fs::write(directory.join(file), words.join(" ")).unwrap();
                (0, String::new())
            }
            ["UNPACK", archive] => {
                fixture::unpack_into(archive, directory);
                (0, String::new())
            }
            ["READ", file] => (0, fs::read_to_string(directory.join(file)).unwrap()),
            ["SOCKET", path, ref messages @ ..] => (101, frames(self.servers.last().unwrap(), path, messages, frozen)),
            [method @ ("GET" | "POST" | "PUT" | "DELETE"), path, ref body @ ..] => {
                let body = (!body.is_empty()).then(|| serde_json::from_str(&body.join(" ")).unwrap());
                let answer = self.servers.last().unwrap().request(method, path, body.as_ref());
                (answer.status.into(), answer.body)
            }
            ["UNTIL", ref step @ ..] => self.perform(step, frozen),
            _ => {
                let finished = run(directory, step);
                (finished.code.unwrap(), if finished.out.is_empty() { finished.err } else { finished.out })
            }
        }
    }

    /// Runs one test step and checks its output. A read-only step is retried until its output contains every released
    /// field in `frozen`.
    fn check(&mut self, step: &[String], status: i32, frozen: &Fields) {
        let step: Vec<String> = step.iter().map(|word| self.expand(word)).collect();
        let step: Vec<&str> = step.iter().map(String::as_str).collect();
        let mut problem = String::new();
        let attempt = || {
            let (found_status, output) = self.perform(&step, frozen);
            let (result, mut found) = (serde_json::from_str(&output).unwrap_or(Value::Null), Fields::new());
            if step.ends_with(&["/openapi.json"]) {
                fields::of_openapi(&mut found, &result);
            } else {
                fields::of_value(&mut found, "", &result);
            }
            let missing: Vec<_> = frozen.difference(&found).collect();
            problem = format!("{}: status {found_status}, missing {missing:#?} in {output:.2000}", step.join(" "));
            let is_kept = found_status == status && missing.is_empty();
            assert!(is_kept || matches!(step[0], "GET" | "UNTIL"), "{problem}");
            is_kept.then_some(result)
        };
        let result = eventually(TIMEOUT, attempt).unwrap_or_else(|| panic!("{problem}"));
        self.results.push(result);
    }
}

/// Sends WebSocket messages, and reads frames until every released field in `frozen` has appeared. Returns the frames
/// as a JSON array.
fn frames(lab: &Server, path: &str, messages: &[&str], frozen: &Fields) -> String {
    let mut request = format!("ws://{}{path}", lab.http).into_client_request().unwrap();
    request.headers_mut().insert("Authorization", format!("Bearer {}", lab.token).parse().unwrap());
    let stream = TcpStream::connect(&lab.http).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let (mut socket, _) = tungstenite::client(request, stream).unwrap();
    messages.iter().for_each(|message| socket.send(Message::text(*message)).unwrap());
    let (mut frames, mut found) = (Vec::new(), Fields::new());
    while !frozen.is_subset(&found)
        && let Ok(Message::Text(text)) = socket.read()
    {
        let frame: Value = serde_json::from_str(&text).unwrap();
        // Valid messages get no reply, so each step ends with an invalid seek to "end". No other error is allowed.
        assert!(frame["problem"].as_str().is_none_or(|problem| problem.contains("\"end\"")), "{frame}");
        fields::of_value(&mut found, "[]", &frame);
        frames.push(frame);
    }
    Value::Array(frames).to_string()
}

/// Checks the steps that `json.txt` lists under `[name]`.
fn check(name: &str) {
    let mut scenario = Scenario { servers: Vec::new(), results: Vec::new(), directory: folder() };
    let rows = fixture::rows("json.txt");
    let steps = rows.iter().skip_while(|row| row[0] != format!("[{name}]")).skip(1);
    for row in steps.take_while(|row| !row[0].starts_with('[')) {
        let (step, expected) = row.split_at(row.iter().position(|word| word == "=>").unwrap());
        scenario.check(step, expected[1].parse().unwrap(), &fields::parse(&expected[2..]));
    }
    assert!(!scenario.results.is_empty(), "no steps of {name}");
}

#[test]
fn run_json_retains_all_released_fields() {
    check("runs");
}

#[test]
fn search_and_history_json_retains_all_released_fields() {
    check("searches");
}

#[test]
fn failure_and_proof_json_retains_all_released_fields() {
    check("failures");
}

#[test]
fn lab_json_retains_all_released_fields() {
    check("lab");
}

#[test]
fn store_json_retains_all_released_fields() {
    check("store");
}

#[test]
fn ring_json_retains_all_released_fields() {
    check("ring");
}

#[test]
fn overlay_json_retains_all_released_fields() {
    check("overlay");
}

#[test]
fn community_json_retains_all_released_fields() {
    check("community");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn host_json_retains_all_released_fields() {
    check("hosts");
}
