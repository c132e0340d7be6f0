//! Checks that a real ring keeps acknowledged writes through stops, departures, disk damage and backups.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use rumormill_core::{Launch as _, Parameters, Value};
use rumormill_dht_protocol::storage_node::StorageNode;
use rumormill_dht_service::ring::Contact;
use rumormill_net::{Member, NodeSettings};
use rumormill_test_kit::is_full;
use serde_json::json;

use super::{Node, Prompt};
use crate::support::disk::SmallDisk;
use crate::support::http::request;
use crate::support::processes::signal;
use crate::support::{eventually, finish, folder, rumormill, run, within};

const KEYS: usize = 40;
pub(super) const TIMEOUT: Duration = Duration::from_secs(90);

pub(super) fn restart(folder: &Path, number: usize) -> Node {
    Node::spawn(folder, &["--dir", &number.to_string()])
}

/// Starts a ring of `count` nodes in the folders `0`, `1` and so on, and writes every key.
fn filled(folder: &Path, count: usize) -> Vec<Node> {
    let mut nodes = vec![restart(folder, 0).ready()];
    for number in 1..count {
        nodes.push(Node::start(folder, &["--dir", &number.to_string(), "--join", nodes[0].address()]));
    }
    await_ring(&nodes);
    for key in 0..KEYS {
        assert_eq!(request(nodes[0].address(), "", "PUT", &format!("/v1/keys/k{key}"), Some(&json!(key))).status, 200);
    }
    nodes
}

pub(super) fn await_ring(nodes: &[Node]) {
    let knows_all = |node: &Node| {
        let about = request(node.address(), "", "GET", "/v1/ring", None).json();
        about["successors"].as_array().unwrap().len() == nodes.len() - 1
    };
    assert!(within(TIMEOUT, || nodes.iter().all(knows_all)), "the ring does not form");
}

/// Reads every key, retrying while it is unavailable. A key must never be reported missing.
fn check(node: &Node, when: &str) {
    for key in 0..KEYS {
        let answer = eventually(TIMEOUT, || {
            Some(request(node.address(), "", "GET", &format!("/v1/keys/k{key}"), None))
                .filter(|answer| answer.status < 500)
        });
        let answer = answer.unwrap_or_else(|| panic!("{when}: k{key} stays unavailable"));
        assert_eq!((answer.status, answer.json()), (200, json!(key)), "{when}");
    }
}

#[test]
fn keys_survive_restart_of_any_node_subset() {
    let folder = folder();
    let mut nodes = filled(folder.path(), 5);
    let all = ["TERM", "INT", "KILL"].into_iter().flat_map(|how| (1..32).map(move |set| (how, set)));
    let usual = [("TERM", 0b11111), ("KILL", 0b01111)];
    for (how, set) in all.filter(|round| is_full() || usual.contains(round)) {
        let stopped: Vec<usize> = (0..5).filter(|number| set >> number & 1 == 1).collect();
        stopped.iter().for_each(|&number| signal(nodes[number].child.id(), how));
        stopped.iter().for_each(|&number| _ = nodes[number].child.wait().unwrap());
        let starting: Vec<Node> = stopped.iter().map(|&number| restart(folder.path(), number)).collect();
        stopped.iter().zip(starting).for_each(|(&number, node)| nodes[number] = node.ready());
        check(&nodes[stopped[0]], &format!("after {how} to {stopped:?}"));
        await_ring(&nodes);
    }
}

#[test]
fn restarted_ring_serves_reads_only_with_quorum() {
    let folder = folder();
    drop(filled(folder.path(), 3));
    let first = restart(folder.path(), 0).ready();
    for key in ["k1", "never-written"] {
        assert_eq!(request(first.address(), "", "GET", &format!("/v1/keys/{key}"), None).status, 503);
    }
    fs::write(folder.path().join("1/disk/version"), "damaged").unwrap();
    let damaged = restart(folder.path(), 1).ready();
    check(&damaged, "with a damaged disk");
    assert!(folder.path().join("1/disk.damaged-1").exists());
    let is_missing =
        || (request(first.address(), "", "GET", "/v1/keys/never-written", None).status == 404).then_some(());
    assert!(eventually(TIMEOUT, is_missing).is_some());
    drop((first, damaged));
    check(&Node::start(folder.path(), &["--dir", "0", "--bootstrap"]), "after --bootstrap");
}

#[test]
fn keys_survive_scale_down_and_restore_from_backup() {
    let folder = folder();
    let mut nodes = filled(folder.path(), 4);
    let leave =
        |node: &Node| rumormill(folder.path()).args(["ring", "leave", "--server", node.http()]).spawn().unwrap();
    nodes[1..].iter().map(leave).collect::<Vec<_>>().into_iter().for_each(|leaving| drop(finish(leaving).expect(0)));
    assert!(nodes[1..].iter_mut().all(|node| node.child.wait().unwrap().success()));
    check(&nodes[0], "after the others have left");

    run(folder.path(), ["ring", "backup", "backup", "--server", nodes[0].http()]).expect(0);
    run(folder.path(), ["store", "restore", "backup", "--dir", "9"]).expect(2).expect_stderr(&["a backup of a ring"]);
    run(folder.path(), ["ring", "restore", "backup", "--dir", "9"]).expect(0);
    check(&restart(folder.path(), 9).ready(), "from the backup");
}

#[test]
fn an_interrupted_prompt_hands_its_keys_to_the_ring_that_it_has_joined() {
    let folder = folder();
    let node = restart(folder.path(), 0).ready();
    let mut prompt = Prompt::open(folder.path());
    prompt.send_line(&format!("FN {}", node.address()));
    prompt.send_line("MM 6");
    for key in 0..KEYS {
        prompt.send_line(&format!("put k{key} {key}"));
    }
    assert_eq!(prompt.interrupt().code(), Some(130));
    assert_eq!(request(node.address(), "", "GET", "/v1/ring", None).json()["keys"], KEYS);
    check(&node, "after Ctrl-C");
}

#[test]
fn full_disk_stops_node_without_data_loss() {
    let folder = folder();
    let disk = SmallDisk::mount(folder.path(), "8m");
    drop(filled(disk.0, 1));
    fs::write(disk.0.join("file"), vec![7; 100_000]).unwrap();
    let mut node = Node::with_stderr(disk.0, &["--dir", "0"], Stdio::piped()).ready();
    disk.while_full(|| {
        run(disk.0, ["ring", "put", "file", "--server", node.http()]).expect(1);
        let log = std::io::read_to_string(node.child.stderr.take().unwrap()).unwrap();
        assert!(!node.child.wait().unwrap().success() && log.contains("acknowledged data is safe"), "{log}");
    });
    check(&restart(disk.0, 0).ready(), "after the disk was full");
}

#[test]
fn node_logs_an_upgrade_hint_when_a_peer_has_a_newer_version() {
    let folder = folder();
    let mut node = Node::with_stderr(folder.path(), &["--dir", "0"], Stdio::piped()).ready();
    let contact: Contact = node.line["contact"].as_str().unwrap().parse().unwrap();
    let mut settings = NodeSettings::new("ring 2", folder.path().join("newer"), 1, ([127, 0, 0, 1], 0).into());
    settings.version = 9;
    settings.members.push(Member { number: 2, key: contact.key, addresses: vec![contact.address] });
    let config = StorageNode::config(&Parameters([("peers".into(), Value::Count(1))].into())).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let _newer = runtime.block_on(rumormill_net::Node::<StorageNode>::start_on_thread(settings, config)).unwrap();
    let mut log = BufReader::new(node.child.stderr.take().unwrap()).lines();
    assert!(log.any(|line| line.unwrap().contains("a newer version of this protocol; upgrade")));
}

#[test]
fn get_does_not_pick_among_conflicting_values_after_two_rings_merge() {
    let folder = folder();
    let put = |node: &Node, value: u64| request(node.address(), "", "PUT", "/v1/keys/key", Some(&json!(value))).status;
    let one = restart(folder.path(), 0).ready();
    assert_eq!([put(&one, 1), put(&restart(folder.path(), 1).ready(), 2)], [200, 200]);
    let _two = Node::start(folder.path(), &["--dir", "1", "--join", one.address()]);
    let read = || request(one.address(), "", "GET", "/v1/keys/key", None);
    assert!(within(TIMEOUT, || read().status == 409));
    assert_eq!(read().header("rumormill-values"), Some("2"));
    for output in [&[][..], &["--output", "copy"]] {
        let got = one.run(&[&["get", "key"], output].concat()).expect(1);
        assert_eq!(got.expect_stderr(&["2 conflicting values", "--nth"]).out, "");
    }
    let script = folder.path().join("script");
    fs::write(&script, format!("FN {}\nget key\nR key copy\n", one.address())).unwrap();
    let prompt = rumormill(folder.path()).arg("ring").stdin(fs::File::open(script).unwrap()).spawn().unwrap();
    assert_eq!(finish(prompt).expect(1).err.matches("2 conflicting values").count(), 2);
    assert!(!folder.path().join("copy").exists());

    assert_eq!(["0", "1"].map(|nth| one.run(&["get", "key", "--nth", nth]).expect(0).out), ["1", "2"]);
    assert_eq!(put(&one, 3), 200);
    assert_eq!(one.run(&["get", "key"]).expect(0).out, "3");
}
