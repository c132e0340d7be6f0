//! `rumormill ring`: a DHT of real nodes that are killed, leave and rejoin.

mod access;
mod durability;
mod files;
mod from_bitdrizzle;
mod jobs;
mod netns;
mod outages;
mod prompt;
mod refusals;
mod sharing;
mod space;
mod sync;

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_dht_protocol::content::Kind;
use rumormill_dht_protocol::ring::Id;
use rumormill_dht_service::ring::{self, Access, Contact, Content, RingError, Settings, key_of};
use rumormill_net::{Identity, Refusal};
use serde_json::Value;

use crate::support::http::{request, send};
use crate::support::processes::{assert_all_exit, signal};
use crate::support::{CommandOutput, Running, finish, folder, rumormill, run, within};
use prompt::Prompt;

/// Edge-case values that have broken other systems: empty, long, with field separators, and multi-byte text.
fn values() -> Vec<Vec<u8>> {
    let mut rng = Rng::new(7);
    let long = (0..1 << 17).flat_map(|_| rng.next_u64().to_le_bytes()).collect();
    let texts = ["", "a|b|c", "a:b\r\nc\n", "nul \0 and more", "0", "失敗 – žluťoučký 🦀"];
    texts.map(|text| text.as_bytes().to_vec()).into_iter().chain([long]).collect()
}

/// Returns the HTTP address of the node that the interactive prompt is connected to.
fn http(prompt: &mut Prompt) -> String {
    let (info, _) = prompt.send_line("RI FULL");
    info.lines().find_map(|line| line.strip_prefix("http")).unwrap().trim().to_string()
}

#[test]
fn large_ring_retains_values_under_churn() {
    let folder = folder();
    let mut prompt = Prompt::open(folder.path());
    assert_eq!(prompt.send_line("MM").0, "24 of 24 nodes are up, 24 on the ring");
    assert_eq!(prompt.send_line("sz").0, "24 nodes");
    assert_correct_owners(&http(&mut prompt));

    // Each value is stored under its content hash, and is read back from whichever node holds it.
    let written: Vec<(String, Vec<u8>)> = (0..)
        .zip(values())
        .map(|(nth, value)| {
            fs::write(folder.path().join(format!("in{nth}")), &value).unwrap();
            let (key, amount) = prompt.send_line(&format!("W in{nth}"));
            let bytes = if value.len() == 1 { "1 byte".into() } else { format!("{} bytes", grouped(value.len())) };
            assert!(amount.starts_with(&bytes), "{amount}");
            (key, value)
        })
        .collect();
    let all_are_there = |prompt: &mut Prompt, when: &str| {
        for (nth, (key, value)) in written.iter().enumerate() {
            let out = folder.path().join(format!("out{nth}"));
            let _ = fs::remove_file(&out);
            prompt.send_line(&format!("R {key} out{nth}"));
            assert!(fs::read(out).unwrap() == *value, "value {nth} differs {when}");
        }
    };
    all_are_there(&mut prompt, "at first");

    // Kill two nodes at once, including the one that the prompt uses.
    let (nodes, _) = prompt.send_line("LL");
    let pids: Vec<u32> = nodes.lines().map(|line| line.rsplit(' ').next().unwrap().parse().unwrap()).collect();
    assert_eq!(pids.len(), 24);
    [pids[0], pids[11]].iter().for_each(|&pid| signal(pid, "KILL"));
    all_are_there(&mut prompt, "after two nodes have died");

    assert!(prompt.send_line("LN").0.ends_with("has left the ring"));
    all_are_there(&mut prompt, "after a node has left");
    let size = within(Duration::from_secs(30), || prompt.send_line("SZ").0 == "21 nodes");
    assert!(size, "the ring does not remove the dead nodes");

    assert!(prompt.leave().success());
    assert_all_exit(&pids, 10);
}

/// Checks the lookups of 1,000 random keys against the owners computed from the full membership.
fn assert_correct_owners(http: &str) {
    let address = http.trim_start_matches("http://");
    let get = |path: &str| request(address, "", "GET", path, None).json();
    let id = |node: &Value| node["id"].as_str().unwrap().parse::<Id>().unwrap();
    let mut nodes: Vec<Id> = get("/v1/peers")["peers"].as_array().unwrap().iter().map(id).collect();
    nodes.sort_unstable();
    assert_eq!(nodes.len(), 24);
    let mut rng = Rng::new(1);
    for _ in 0..1_000 {
        let key = Id::random(&mut rng);
        let owner = nodes.iter().find(|node| **node >= key).unwrap_or(&nodes[0]);
        let found = get(&format!("/v1/lookup/{key}"));
        assert_eq!(id(&found["owners"][0]), *owner, "the owner of {key}");
        assert_eq!(found["owners"].as_array().unwrap().len(), 3);
    }
}

fn grouped(number: usize) -> String {
    let digits = number.to_string();
    let groups: Vec<&str> =
        digits.as_bytes().rchunks(3).rev().map(|group| std::str::from_utf8(group).unwrap()).collect();
    groups.join(",")
}

#[test]
fn piped_script_continues_after_errors() {
    let folder = folder();
    fs::write(folder.path().join("test_file.txt"), "0123456789".repeat(300)).unwrap();
    let script = "MM 1\nSZ\nMM 2\nSZ\nJN\nSZ\n\n# a file in pieces, on the ring and here\nW test_file.txt 512\nR\nWL\nRL\nLD\n\
                  put colour light|blue\nget colour\nD colour\nget colour\nQQ\nX\n";
    let mut child = rumormill(folder.path()).arg("ring").stdin(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    let output = finish(child).expect(1).expect_stderr(&["colour was deleted", "unknown command \"QQ\""]);
    let sizes: Vec<&str> =
        output.out.lines().filter(|line| line.ends_with("node") || line.ends_with("nodes")).collect();
    assert_eq!(sizes, ["1 node", "2 nodes", "3 nodes"], "{output:#?}");
    assert!(output.out.contains("3,000 bytes in 6 pieces") && output.out.contains("\nlight|blue\n"), "{output:#?}");
    assert_eq!(output.out.matches(&"0123456789".repeat(300)).count(), 2, "{output:#?}");
}

struct Node {
    child: Running,
    folder: PathBuf,
    line: Value,
}

impl Node {
    fn start(folder: &Path, arguments: &[&str]) -> Self {
        Self::spawn(folder, arguments).ready()
    }

    fn spawn(folder: &Path, arguments: &[&str]) -> Self {
        Self::with_stderr(folder, arguments, Stdio::inherit())
    }

    fn with_stderr(folder: &Path, arguments: &[&str], stderr: impl Into<Stdio>) -> Self {
        let mut command = rumormill(folder);
        command.args(["ring", "node", "--json", "--listen", "127.0.0.1:0"]).args(arguments).stderr(stderr);
        Self { child: Running::spawn(&mut command), folder: folder.into(), line: Value::Null }
    }

    fn ready(mut self) -> Self {
        self.line = self.child.json_line();
        self
    }

    /// Runs a `ring` subcommand against this node, in its working directory.
    fn run(&self, arguments: &[&str]) -> CommandOutput {
        run(&self.folder, [&["ring"], arguments, &["--server", self.http()]].concat())
    }

    fn run_json(&self, arguments: &[&str]) -> CommandOutput {
        self.run(&[arguments, &["--json"]].concat())
    }

    #[track_caller]
    fn await_size(&self, nodes: u64) {
        let size = || self.run_json(&["size"]).json();
        assert!(within(Duration::from_secs(30), || size()["nodes"] == nodes), "not {nodes} nodes: {}", size());
    }

    fn http(&self) -> &str {
        self.line["http"].as_str().unwrap()
    }

    fn address(&self) -> &str {
        self.http().trim_start_matches("http://")
    }
}

#[test]
fn stored_folder_is_readable_from_restarted_node() {
    let folder = folder();
    let one = Node::start(folder.path(), &["--dir", "one"]);
    let two = Node::start(folder.path(), &["--dir", "two", "--join", one.address()]);
    let three = Node::start(folder.path(), &["--dir", "three", "--join", one.line["contact"].as_str().unwrap()]);
    two.await_size(3);

    let photos = folder.path().join("photos");
    fs::create_dir_all(photos.join("more/empty")).unwrap();
    for (nth, value) in values().iter().enumerate() {
        fs::write(photos.join(format!("more/{nth} ž")), value).unwrap();
    }
    let put = one.run_json(&["put", "photos"]).expect(0).json();
    assert_eq!((&put["files"], &put["hash"]), (&7.into(), &put["key"]));
    let key = put["key"].as_str().unwrap();

    drop(three);
    let three = Node::start(folder.path(), &["--dir", "three"]);
    // A restarted node rejects requests until it has contacted a read quorum.
    three.await_size(3);
    let got = three.run_json(&["get", key, "--output", "copy"]).expect(0).json();
    assert_eq!((&got["files"], &got["hash"]), (&7.into(), &put["hash"]));
    let same = std::process::Command::new("diff").args(["-r", "photos", "copy"]).current_dir(folder.path()).status();
    assert!(same.unwrap().success());

    // Repeating the put reuses the stored blocks, and repeating the get rewrites no file.
    let again = two.run_json(&["put", "photos"]).expect(0).json();
    assert_eq!(again["hash"], put["hash"]);
    assert!(again["found"].as_u64() > Some(30), "{again}");
    assert_eq!(two.run_json(&["get", key, "--output", "copy"]).expect(0).json()["files"], 0);
    assert_eq!(three.run_json(&["watch", "--for", "1ms"]).expect(0).json()["nodes"], 3);
}

#[tokio::test]
async fn embedded_node_hands_off_values_on_leave() {
    let folder = folder();
    let settings = |name: &str| Settings::new(folder.path().join(name), ([127, 0, 0, 1], 0).into());
    let one = ring::Node::start(settings("one")).await.unwrap();
    let mut other = settings("other");
    other.join.push(one.contact());
    let other = ring::Node::start(other).await.unwrap();
    let keys: Vec<Id> = (0..50).map(|nth| key_of(&format!("key {nth}"))).collect();
    for &key in &keys {
        other.put(key, "value".into()).await.unwrap();
    }
    let mut writing = other.writing(Kind::File);
    let bytes: Vec<u8> = (0..100_000_u32).map(|nth| (nth / 400) as u8).collect();
    writing.push(&bytes).await.unwrap();
    let stored = writing.finish().await.unwrap();
    assert_eq!((stored.length, stored.blocks, stored.found), (100_000, 5, 0));

    assert_eq!(other.leave().await.unwrap(), 0, "keys that were not handed off");
    assert_eq!(one.peers().await.unwrap().len(), 1);
    for &key in &keys {
        let Content::Values { values, .. } = one.get(key).await.unwrap() else { panic!("{key:?} is lost") };
        assert_eq!(values, ["value".into()]);
    }
    let mut reading = one.reading(stored.root, 99_999).await.unwrap().unwrap();
    assert_eq!((reading.length(), reading.next().await.unwrap()), (100_000, Some(vec![249])));
    assert_eq!(reading.next().await.unwrap(), None);
    assert!(one.reading(key_of("nothing"), 0).await.unwrap().is_none());
}

#[test]
fn closed_ring_enforces_invitations_and_revocation() {
    let folder = folder();
    let one = Node::start(folder.path(), &["--dir", "one", "--closed"]);
    let invited = one.run_json(&["invite", "--for", "1h"]).expect(0).json();
    let two = Node::start(folder.path(), &["--dir", "two", "--join", invited["invitation"].as_str().unwrap()]);
    one.await_size(2);
    for refused in [&["invite"][..], &["revoke", invited["key"].as_str().unwrap()]] {
        two.run_json(refused).expect(1).expect_stderr(&["grants write permission, but this needs admin permission"]);
    }

    // Another node can read a signed value, but cannot overwrite it.
    fs::write(folder.path().join("page"), "signed").unwrap();
    let put = one.run_json(&["put", "page", "--sign", "page"]).expect(0).json();
    let key = put["key"].as_str().unwrap();
    assert_eq!(run(folder.path(), ["ring", "get", key, "--server", two.http()]).expect(0).out, "signed");
    two.run_json(&["get", key, "--output", "copy"]).expect(0);
    two.run_json(&["put", "page", "--key", key]).expect(1).expect_stderr(&["only the key's author can write it"]);

    // A restarted node needs no new invitation, and stays a member until its invitation is revoked.
    drop(two);
    let two = Node::start(folder.path(), &["--dir", "two"]);
    two.await_size(2);
    one.run_json(&["revoke", invited["key"].as_str().unwrap()]).expect(0);
    one.await_size(1);
}

#[tokio::test]
async fn an_allow_list_admits_only_the_listed_nodes() {
    let folder = folder();
    let key = |name| Identity::load_or_create(&folder.path().join(name)).unwrap().key();
    let listed = Access::Listed(vec![key("one"), key("two")]);
    let settings = |name: &str, access: &Access, join: &[Contact]| {
        let mut settings = Settings::new(folder.path().join(name), ([127, 0, 0, 1], 0).into());
        (settings.access, settings.join) = (access.clone(), join.to_vec());
        settings
    };
    let one = ring::Node::start(settings("one", &listed, &[])).await.unwrap();
    let stranger = ring::Node::start(settings("stranger", &Access::Open, &[one.contact()]));
    let two = async {
        let two = ring::Node::start(settings("two", &listed, &[one.contact()])).await.unwrap();
        two.put(key_of("key"), "value".into()).await.unwrap();
        assert_eq!(one.peers().await.unwrap().len(), 2);
        two
    };
    let (stranger, _two) = tokio::join!(stranger, two);
    assert!(matches!(stranger, Err(RingError::JoinRefused { why: Refusal::NotListed, .. })));
}

#[test]
fn invalid_commands_and_cross_site_requests_are_rejected() {
    let folder = folder();
    let ring = |arguments: &[&str]| run(folder.path(), [&["ring"], arguments].concat());
    ring(&["node", "--listen", "0.0.0.0:0"]).expect(2).expect_stderr(&["not an address that other nodes can dial"]);
    ring(&["node", "--join", "nowhere"]).expect(2).expect_stderr(&["127.0.0.1:7300"]);
    ring(&["node", "--join", "rmi1.nothing"]).expect(2).expect_stderr(&["invalid invitation"]);
    ring(&["node", "--wire", "bitdrizzle", "--closed"]).expect(2).expect_stderr(&["does not support --closed"]);
    ring(&["node", "--allow", "no such file"]).expect(2).expect_stderr(&["cannot read no such file"]);
    let unreachable = ["ring", "node", "--listen", "127.0.0.1:0", "--join", "127.0.0.1:1"];
    let mut joining = Running::spawn(rumormill(folder.path()).args(unreachable));
    let line = BufReader::new(joining.stderr.as_mut().unwrap()).lines().next().unwrap().unwrap();
    assert!(["is a node running there?", "KEY@HOST:PORT", "retrying"].iter().all(|word| line.contains(word)), "{line}");
    assert!(joining.try_wait().unwrap().is_none());
    drop(joining);
    ring(&["size", "--server", "127.0.0.1:1"]).expect(1).expect_stderr(&["is a node running there?"]);
    ring(&["size", "--server", "https://127.0.0.1"]).expect(2).expect_stderr(&["http://127.0.0.1:7300"]);

    let node = Node::start(folder.path(), &["--dir", "node"]);
    node.run(&["put", "no such file"]).expect(2).expect_stderr(&["cannot read no such file"]);
    node.run(&["get", "nothing"]).expect(1).expect_stderr(&["nothing has no value"]);
    node.run(&["get", "nothing", "--json"]).expect(2).expect_stderr(&["--output"]);
    node.run(&["delete", "nothing"]).expect(1).expect_stderr(&["nothing has no value"]);
    node.run(&["invite"]).expect(1).expect_stderr(&["this ring is open"]);
    node.run(&["revoke", "key"]).expect(2).expect_stderr(&["a key is 64 hexadecimal digits"]);

    // Cross-origin writes and DNS rebinding are rejected.
    let put = |headers: &[&str]| send(node.address(), "PUT", "/v1/keys/a", headers, "b").status;
    assert_eq!(put(&[]), 200);
    assert_eq!(put(&["Host: shop.example"]), 403);
    assert_eq!(put(&["Origin: http://shop.example"]), 403);
}
