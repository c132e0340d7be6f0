//! Tests a real tracker process: its line protocol, crash recovery and shutdown.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use crate::support::hosts::Hosts;
use crate::support::http::send;
use crate::support::processes::signal;
use crate::support::{Running, finish, folder, root, rumormill, run, within};

const LIMIT: Duration = Duration::from_secs(60);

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

#[test]
fn the_walk_through_prints_what_its_page_shows() {
    let page = std::fs::read_to_string(root().join("docs/start/from-egotracker.md")).unwrap();
    let blocks = page.split("```").filter_map(|block| block.strip_prefix("console"));
    // The page uses the default ports, so it gets a host of its own.
    let hosts = Hosts::new(1);
    let bash = |script: &str| hosts.run(1, &format!("bash -c {}", shlex::try_quote(script).unwrap())).expect(0).out;
    let mut servers = Vec::new();
    let mut function = "";
    for step in blocks.flat_map(|block| block.split("\n$ ").skip(1)) {
        let (command, shown) = step.split_once('\n').unwrap_or((step, ""));
        if let Some(command) = command.strip_suffix(" &") {
            let mut server = Running::spawn(&mut hosts.shell(1, command)).logged();
            let ready = server.lines().next().unwrap();
            assert!(ready.contains(shown), "{command}: {ready}");
            servers.push(server);
        } else if command.starts_with("send()") {
            function = command;
        } else if command.starts_with("send ") {
            assert_eq!(bash(&format!("{function}; {command}")).trim(), shown.trim(), "{command}");
        } else {
            let lists_all_nodes = || bash(command).matches("127.0.0.1:").count() == 3;
            assert!(within(LIMIT, lists_all_nodes), "{}", bash(command));
        }
    }
    let overlay = || bash(&format!("{function}; send REG@127.0.0.1:7400"));
    assert!(within(LIMIT, || overlay().matches('|').count() == 6), "{}", overlay());
}

#[test]
fn teardowns_and_duplicate_stale_or_batched_updates_change_nothing() {
    let folder = folder();
    let tracker = Tracker::start(folder.path());
    let link = |cost: u32| format!("@127.0.0.1:7000@127.0.0.1:7002@{cost}|");
    let update = |hash: u32, id: u32, cost: u32| format!("UPT@{hash:040x}@{id}{}", link(cost));
    tracker.send_line("REG@127.0.0.1:7000");
    let (first, duplicate, stale) = (update(1, 7, 10), update(1, 8, 20), update(2, 6, 30));
    for line in [first.as_str(), &duplicate, &stale, "TRD", "TRD@", "TRD@127.0.0.1:7000"] {
        assert_eq!(tracker.send_line(line), "", "{line}");
    }
    assert_eq!(tracker.send_line(&format!("{}**{}", update(3, 9, 40), update(4, 10, 50))), "NACK@SYNTAX");
    assert_eq!(tracker.send_line("REG@127.0.0.1:7002"), format!("REG@127.0.0.1:7000@127.0.0.1:7002#{}", link(10)));
}

#[test]
fn a_silent_node_that_fails_its_probes_is_removed() {
    let folder = folder();
    let mute_echo = TcpListener::bind("127.0.0.1:0").unwrap();
    let line = "tracker --listen 127.0.0.1:0 --epoch 100ms --json";
    let mut child = Running::spawn(rumormill(folder.path()).args(line.split(' ')));
    let tracker = Tracker { ready: child.json_line(), child };
    let register = format!("REG@127.0.0.1:{}", mute_echo.local_addr().unwrap().port() - 1);
    assert_eq!(tracker.send_line(&register), format!("{register}#"));
    assert!(within(LIMIT, || tracker.get("/metrics").contains("\nrumormill_tracker_nodes 0\n")));
}

#[test]
fn the_console_explains_a_limited_number_of_malformed_lines() {
    let folder = folder();
    let mut tracker = Tracker::start(folder.path());
    let help = run(folder.path(), ["tracker", "--help"]).expect(0).out;
    let examples = help.split("printf '").skip(1).map(|rest| rest.split_once('\\').unwrap().0);
    assert_eq!(examples.map(|line| tracker.send_line(line)).collect::<Vec<_>>(), ["REG@127.0.0.1:7000#", ""]);

    for line in ["REG \x1b[2J", "auth@secret"].into_iter().chain(["UPT@1"; 30]) {
        assert_eq!(tracker.send_line(line), "NACK@SYNTAX");
    }
    let stderr = tracker.child.stderr.take().unwrap();
    drop(tracker);
    let console = std::io::read_to_string(stderr).unwrap();
    assert!(console.contains(r#""REG \x1b[2J\r\n"; expected REG@HOST:PORT"#), "{console}");
    assert!(!console.contains("secret"), "{console}");
    assert!((1..30).contains(&console.matches("expected UPT@NODE@NEIGHBOR@COST|").count()), "{console}");
}
