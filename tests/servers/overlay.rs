//! `rumormill overlay`: real nodes relay a program's connection, even when nodes on its path are killed.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::thread;
use std::time::Duration;

use serde_json::Value;

use super::tracker::Tracker;
use crate::support::hosts::Hosts;
use crate::support::{Running, eventually, folder, rumormill, run};

const LIMIT: Duration = Duration::from_secs(60);

struct Node {
    child: Running,
    line: Value,
}

impl Node {
    fn start(folder: &Path, arguments: &[&str]) -> Self {
        let mut command = rumormill(folder);
        command.args(["overlay", "node", "--json", "--listen", "127.0.0.1:0", "--epoch", "2s", "--degree", "2"]);
        let mut child = Running::spawn(command.args(arguments)).logged();
        Self { line: child.json_line(), child }
    }

    fn says(&self, what: &str) -> &str {
        self.line[what].as_str().unwrap()
    }

    /// Runs an `overlay` subcommand against this node.
    fn ask(&self, folder: &Path, arguments: &[&str]) -> Value {
        run(folder, [&["overlay"], arguments, &["--server", self.says("http"), "--json"]].concat()).json()
    }

    /// Returns the names of this node's neighbors.
    fn links(&self, folder: &Path) -> Vec<String> {
        let about = self.ask(folder, &["nodes"]);
        let own = about["nodes"].as_array().unwrap().iter().find(|node| node["name"] == self.line["name"]);
        let links = own.and_then(|own| own["links"].as_array()).into_iter().flatten();
        links.map(|link| link["to"].as_str().unwrap().to_string()).collect()
    }

    /// Waits until this node can reach exactly `others` other nodes.
    fn await_reachable(&self, folder: &Path, others: usize) {
        let known = eventually(LIMIT, || {
            let about = self.ask(folder, &["nodes"]);
            let up = about["nodes"].as_array().unwrap().iter().filter(|node| node["delay_ms"].is_number()).count();
            (up == others).then_some(())
        });
        assert!(known.is_some(), "the node never discovered {others} others: {:#}", self.ask(folder, &["nodes"]));
    }
}

fn echo_server() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || {
                let (mut to, from) = (stream.try_clone().unwrap(), BufReader::new(stream));
                // Echo until either side closes the connection.
                let _ = from.lines().map_while(Result::ok).try_for_each(|line| writeln!(to, "{line}"));
            });
        }
    });
    port
}

#[test]
fn a_connection_survives_the_crash_of_its_relays() {
    let folder = folder();
    let port = echo_server().to_string();
    let first = Node::start(folder.path(), &["--expose", &port]);
    let mut others: Vec<Node> =
        (0..7).map(|_| Node::start(folder.path(), &["--expose", &port, "--join", first.says("contact")])).collect();
    first.await_reachable(folder.path(), 7);

    // Choose a destination that is not a neighbor.
    let links = eventually(LIMIT, || Some(first.links(folder.path())).filter(|links| links.len() == 2)).unwrap();
    let far = others.iter().position(|node| !links.contains(&node.says("name").into())).unwrap();
    let far = others.swap_remove(far);
    let target = format!("{}:{port}", far.says("name"));
    let made = first.ask(folder.path(), &["forward", "0", "to", &target]);
    let mut connection = TcpStream::connect(made["listen"].as_str().unwrap()).unwrap();
    connection.set_read_timeout(Some(LIMIT)).unwrap();
    let mut answers = BufReader::new(connection.try_clone().unwrap()).lines();
    let mut send_line = |text: String| {
        writeln!(connection, "{text}").unwrap();
        assert_eq!(answers.next().unwrap().unwrap(), text);
    };
    (0..100).for_each(|nth| send_line(format!("line {nth}")));
    send_line("a long one ".repeat(200_000));

    let forwards = run(folder.path(), ["overlay", "forwards", "--server", first.says("http")]);
    forwards.expect(0).expect_stdout(&[far.says("name"), "over the overlay"]);

    // Kill both neighbors at once. One of them relays the connection.
    others.retain_mut(|node| {
        let carries = links.contains(&node.says("name").into());
        if carries {
            node.child.kill();
        }
        !carries
    });
    assert_eq!(others.len(), 4);
    (100..200).for_each(|nth| send_line(format!("line {nth}")));

    let why = first.ask(folder.path(), &["explain", far.says("name")]);
    assert_eq!((&why["node"], why["links"].as_array().unwrap().len()), (&far.line["name"], 2));
    first.ask(folder.path(), &["unforward", made["listen"].as_str().unwrap()]);
    assert!(TcpStream::connect(made["listen"].as_str().unwrap()).is_err());
}

#[test]
fn explain_omits_the_alternative_cost_when_a_node_has_only_one_link() {
    let folder = folder();
    let first = Node::start(folder.path(), &[]);
    let second = Node::start(folder.path(), &["--join", first.says("http")]);
    let link = || second.ask(folder.path(), &["explain"])["links"].get(0).cloned();
    let link = eventually(LIMIT, link).expect("there is no link");
    assert!(link["without_ms"].is_null() && link["direct_ms"].is_number(), "{link}");
}

#[test]
fn only_exposed_ports_are_reachable() {
    let folder = folder();
    let port = echo_server();
    let first = Node::start(folder.path(), &[]);
    let second = Node::start(folder.path(), &["--join", first.says("http")]);
    second.await_reachable(folder.path(), 1);
    let made = second.ask(folder.path(), &["forward", "0", "to", &format!("{}:{port}", first.says("name"))]);
    let mut connection = TcpStream::connect(made["listen"].as_str().unwrap()).unwrap();
    connection.set_read_timeout(Some(LIMIT)).unwrap();
    // The connection is closed or reset without any data.
    assert!(!matches!(connection.read(&mut [0; 10]), Ok(1..)));
    let wrong = ["overlay", "forward", "0", "to", "nobody:80", "--server", second.says("http")];
    run(folder.path(), wrong).expect(1).expect_stderr(&["unknown node nobody"]);
}

#[test]
fn nodes_discover_each_other_through_a_tracker() {
    let folder = folder();
    let tracker = Tracker::start(folder.path());
    let address = tracker.ready["address"].as_str().unwrap().to_string();
    let nodes = [(); 3].map(|()| Node::start(folder.path(), &["--tracker", &address]));
    nodes.iter().for_each(|node| node.await_reachable(folder.path(), 2));
    // The tracker also learns their links.
    let shown = eventually(LIMIT, || {
        let overlay: Value = serde_json::from_str(&tracker.get("/v1/overlay")).unwrap();
        (overlay["links"].as_array().unwrap().len() == 6).then_some(())
    });
    assert!(shown.is_some(), "{}", tracker.get("/v1/overlay"));
}

#[test]
fn a_node_with_a_tracker_passes_over_a_taken_echo_port_or_waits_for_it() {
    let hosts = Hosts::new(1);
    // This tracker is in the way of a node on the first default port.
    let tracker = hosts.serve(1, "rumormill tracker --listen 127.0.0.1:7401 --http 127.0.0.1:80", "log");
    let node = "rumormill overlay node --tracker 127.0.0.1:7401 --epoch 2s";
    assert_eq!(hosts.serve(1, node, "log")["http"], "http://127.0.0.1:7402");
    hosts.serve(1, &format!("{node} --listen 127.0.0.1:7400"), "log");
    assert!(eventually(LIMIT, || hosts.read("log").contains("cannot request its key").then_some(())).is_some());

    hosts.run(1, &format!("kill -9 {}", tracker["pid"])).expect(0);
    let ask = "bash -c 'exec 3<>/dev/tcp/127.0.0.1/7401; echo WHO >&3; head -n1 <&3'";
    assert!(eventually(LIMIT, || hosts.run(1, ask).out.starts_with("WHO@").then_some(())).is_some());
}
