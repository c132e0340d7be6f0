//! Ring nodes in separate network namespaces, joined by a slow, lossy link that emulates separate machines.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::support::{eventually, folder, rumormill};

/// Two network namespaces and a line between them, gone with the value.
struct Lands([String; 2]);

impl Lands {
    /// None where that is not permitted.
    fn new() -> Option<Self> {
        let lands = Self(["a", "b"].map(|side| format!("rumormill-{}-{side}", std::process::id())));
        let [a, b] = &lands.0;
        let line = format!("rm{}", std::process::id() % 100_000);
        let (one, other) = (format!("{line}a"), format!("{line}b"));
        let is_made = ip(&["netns", "add", a])
            && ip(&["netns", "add", b])
            && ip(&["link", "add", &one, "netns", a, "type", "veth", "peer", "name", &other, "netns", b]);
        let places = [(a, &one, "10.77.0.1/24"), (b, &other, "10.77.0.2/24")];
        let is_up = is_made
            && places.iter().all(|(land, line, address)| {
                ip(&["-n", land, "address", "add", address, "dev", line])
                    && ip(&["-n", land, "link", "set", line, "up"])
                    && ip(&["-n", land, "link", "set", "lo", "up"])
            });
        if !is_up {
            return None;
        }
        let slow = ["-n", a, "qdisc", "add", "dev", &one, "root", "netem", "delay", "20ms", "loss", "2%"];
        if !done("tc", &slow) {
            eprintln!("the line between the namespaces is a good one: this system has no netem");
        }
        Some(lands)
    }

    /// The program under test, in one of them.
    fn command(&self, land: usize, folder: &std::path::Path, arguments: &[&str]) -> Command {
        let program = rumormill(folder);
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.0[land]]).arg(program.get_program()).args(arguments).current_dir(folder);
        command.env("NO_COLOR", "1").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::inherit());
        command
    }
}

impl Drop for Lands {
    fn drop(&mut self) {
        self.0.iter().for_each(|land| _ = ip(&["netns", "delete", land]));
    }
}

fn ip(arguments: &[&str]) -> bool {
    done("ip", arguments)
}

fn done(program: &str, arguments: &[&str]) -> bool {
    let said = Command::new(program).args(arguments).stdin(Stdio::null()).output();
    said.is_ok_and(|said| said.status.success())
}

/// A node, ended with the value.
struct Node(Child);

impl Node {
    fn start(mut command: Command) -> Self {
        let mut child = command.spawn().unwrap();
        // It says so when it is ready.
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        assert!(line.starts_with('{'), "{line}");
        Self(child)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn nodes_of_two_networks_find_each_other_and_share() {
    let Some(lands) = Lands::new() else {
        rumormill_test_kit::skip("network namespaces are not permitted here; run this test as root, with iproute2");
        return;
    };
    let folder = folder();
    let node = |land: usize, dir: &str, address: &str| {
        let arguments = ["ring", "node", "--json", "--mdns", "--dir", dir, "--listen", address];
        Node::start(lands.command(land, folder.path(), &arguments))
    };
    let _one = node(0, "one", "10.77.0.1:7300");
    // Nobody tells these where the first one is.
    let _two = node(1, "two", "10.77.0.2:7300");
    let _three = node(1, "three", "10.77.0.2:7301");
    let ring = |land: usize, arguments: &[&str]| {
        let said = lands.command(land, folder.path(), &[&["ring"], arguments].concat()).output().unwrap();
        assert!(said.status.success(), "{said:?}");
        String::from_utf8(said.stdout).unwrap()
    };
    for land in [0, 1] {
        let all = eventually(Duration::from_secs(30), || (ring(land, &["size"]).trim() == "3").then_some(()));
        assert!(all.is_some(), "the nodes are not one ring");
    }
    let bytes: Vec<u8> = (0..300_000_u32).flat_map(|number| (number * 7).to_le_bytes()).collect();
    std::fs::write(folder.path().join("file"), &bytes).unwrap();
    ring(0, &["put", "file", "--key", "far"]);
    ring(1, &["get", "far", "--output", "copy"]);
    assert!(std::fs::read(folder.path().join("copy")).unwrap() == bytes);
}
