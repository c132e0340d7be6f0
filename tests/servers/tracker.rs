//! Tests a real tracker process: its line protocol, crash recovery and shutdown.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use crate::support::http::send;
use crate::support::processes::signal;
use crate::support::{Running, finish, folder, rumormill, run};

/// A running tracker, and the JSON line that it printed when ready.
pub struct Tracker {
    child: Running,
    pub ready: Value,
}

impl Tracker {
    pub fn start(folder: &Path) -> Self {
        let arguments = ["tracker", "--listen", "127.0.0.1:0", "--dir", "kept", "--json"];
        let mut child = Running::spawn(rumormill(folder).args(arguments));
        Self { ready: child.json_line(), child }
    }

    /// Sends a line of the tracker's protocol, and returns the reply.
    pub fn send_line(&self, line: &str) -> String {
        let mut stream = TcpStream::connect(self.ready["address"].as_str().unwrap()).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        write!(stream, "{line}\r\n").unwrap();
        let mut output = String::new();
        BufReader::new(stream).read_line(&mut output).unwrap();
        output.trim_end().into()
    }

    /// Returns the body of a successful GET request.
    pub fn get(&self, path: &str) -> String {
        let address = self.ready["http"].as_str().unwrap().trim_start_matches("http://");
        send(address, "GET", path, &[], "").expect(200).body
    }
}

#[test]
fn a_killed_tracker_recovers_its_overlay_from_the_journal() {
    let folder = folder();
    let tracker = Tracker::start(folder.path());
    assert_eq!(tracker.send_line("REG@127.0.0.1:7000"), "REG@127.0.0.1:7000#");
    assert_eq!(tracker.send_line("UPT@127.0.0.1:7000@127.0.0.1:7002@20.5|"), "");
    assert_eq!(tracker.send_line("UPT@127.0.0.1:7002@127.0.0.1:7000@20.5|"), "NACK@UNKNOWN");
    drop(tracker);

    let tracker = Tracker::start(folder.path());
    let all = "REG@127.0.0.1:7000@127.0.0.1:7002#@127.0.0.1:7000@127.0.0.1:7002@20.5|";
    assert_eq!(tracker.send_line("REG@127.0.0.1:7002"), all);
    let known: Value = serde_json::from_str(&tracker.get("/v1/overlay")).unwrap();
    assert_eq!((&known["nodes"][0]["standing"], &known["links"][0]["cost_ms"]), (&"alive".into(), &20.5.into()));
    assert!(tracker.get("/metrics").contains("\nrumormill_tracker_nodes 2\n"));
    assert!(tracker.get("/").contains("<title>Tracker</title>"));
    drop(tracker);

    let response = run(folder.path(), ["tracker", "--replay", "kept"]).expect(0).out;
    assert!(
        response.contains("127.0.0.1 sent REG@127.0.0.1:7002") && response.contains("2 nodes at the end"),
        "{response}"
    );
}

#[test]
fn tracker_exits_cleanly_on_signal_or_invalid_input() {
    let folder = folder();
    let mut tracker = Tracker::start(folder.path());
    let address = tracker.ready["address"].as_str().unwrap().to_string();
    run(folder.path(), ["tracker", "--listen", &address]).expect(2).expect_stderr(&["is something else using it?"]);
    run(folder.path(), ["tracker", "--replay", "nowhere"]).expect(2).expect_stderr(&["tracker.jsonl"]);
    run(folder.path(), ["tracker", "--epoch", "1ms"]).expect(2).expect_stderr(&["at least 100ms"]);
    assert_eq!(tracker.child.interrupt(Duration::from_secs(60)).code(), Some(130));
    std::fs::write(folder.path().join("kept/tracker.jsonl"), "{}\n").unwrap();
    run(folder.path(), ["tracker", "--dir", "kept", "--listen", "127.0.0.1:0"])
        .expect(2)
        .expect_stderr(&["move the file away"]);
    let plain = rumormill(folder.path()).args(["tracker", "--listen", "127.0.0.1:0"]).spawn().unwrap();
    std::thread::sleep(Duration::from_secs(1));
    signal(plain.id(), "INT");
    assert!(finish(plain).expect(130).out.contains("nodes register at 127.0.0.1:"));
}

#[test]
fn a_tracker_limits_its_nodes_and_those_in_a_reply() {
    let folder = folder();
    let line = "tracker --listen 127.0.0.1:0 --nodes 2 --reply-nodes 1 --json";
    let mut child = Running::spawn(rumormill(folder.path()).args(line.split(' ')));
    let small = Tracker { ready: child.json_line(), child };
    let replies = [7000, 7002, 7004].map(|port| small.send_line(&format!("REG@127.0.0.1:{port}")));
    assert_eq!(replies[1..], ["REG@127.0.0.1:7002#", "NACK@FULL"]);
}
