//! `rumormill ring`: a DHT of real nodes that are killed, leave and rejoin.

mod durability;
mod files;
mod jobs;
mod netns;
mod prompt;
mod refusals;
mod sharing;
mod space;
mod sync;

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::Duration;

use rumormill_core::Rng;
use rumormill_dht_protocol::content::Kind;
use rumormill_dht_protocol::ring::Id;
use rumormill_dht_service::ring::{self, Access, Contact, Content, RingError, Settings, key_of};
use rumormill_net::{Identity, Refusal};
use serde_json::Value;

use crate::support::http::request;
use crate::support::processes::{alive, signal};
use crate::support::{eventually, finish, folder, rumormill, run};
use prompt::Prompt;

/// Edge-case values that have broken other systems: empty, long, with field separators, and multi-byte text.
fn values() -> Vec<Vec<u8>> {
    let mut rng = Rng::new(7);
    let long = (0..1 << 17).flat_map(|_| rng.next_u64().to_le_bytes()).collect();
    let texts = ["", "a|b|c", "a:b\r\nc\n", "nul \0 and more", "0", "失敗 – žluťoučký 🦀"];
    texts.map(|text| text.as_bytes().to_vec()).into_iter().chain([long]).collect()
}

/// Returns the HTTP address of the node that the prompt uses.
fn http(prompt: &mut Prompt) -> String {
    let (info, _) = prompt.say("RI FULL");
    info.lines().find_map(|line| line.strip_prefix("http")).unwrap().trim().to_string()
}

#[test]
fn a_ring_of_24_nodes_keeps_its_values_through_crashes_and_a_leave() {
    let folder = folder();
    let mut prompt = Prompt::open(folder.path());
    assert_eq!(prompt.say("MM").0, "24 of 24 nodes are up, 24 on the ring");
    assert_eq!(prompt.say("sz").0, "24 nodes");
    assert_correct_owners(&http(&mut prompt));

    // Each value is stored under its content hash, and is read back from whichever node holds it.
    let written: Vec<(String, Vec<u8>)> = (0..)
        .zip(values())
        .map(|(nth, value)| {
            fs::write(folder.path().join(format!("in{nth}")), &value).unwrap();
            let (key, amount) = prompt.say(&format!("W in{nth}"));
            let bytes = if value.len() == 1 { "1 byte".into() } else { format!("{} bytes", grouped(value.len())) };
            assert!(amount.starts_with(&bytes), "{amount}");
            (key, value)
        })
        .collect();
    let all_are_there = |prompt: &mut Prompt, when: &str| {
        for (nth, (key, value)) in written.iter().enumerate() {
            let out = folder.path().join(format!("out{nth}"));
            let _ = fs::remove_file(&out);
            prompt.say(&format!("R {key} out{nth}"));
            assert!(fs::read(out).unwrap() == *value, "value {nth} differs {when}");
        }
    };
    all_are_there(&mut prompt, "at first");

    // Kill two nodes at once, including the one that the prompt uses.
    let (nodes, _) = prompt.say("LL");
    let pids: Vec<u32> = nodes.lines().map(|line| line.rsplit(' ').next().unwrap().parse().unwrap()).collect();
    assert_eq!(pids.len(), 24);
    [pids[0], pids[11]].iter().for_each(|&pid| signal(pid, "KILL"));
    all_are_there(&mut prompt, "after two nodes have died");

    assert!(prompt.say("LN").0.ends_with("has left the ring"));
    all_are_there(&mut prompt, "after a node has left");
    let size = eventually(Duration::from_secs(30), || (prompt.say("SZ").0 == "21 nodes").then_some(()));
    assert!(size.is_some(), "the ring does not remove the dead nodes");

    assert!(prompt.leave().success());
    let left = eventually(Duration::from_secs(10), || pids.iter().all(|&pid| !alive(pid)).then_some(()));
    assert!(left.is_some(), "nodes stay behind");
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
fn a_prompt_script_sizes_small_rings_and_stores_a_file_in_pieces() {
    let folder = folder();
    fs::write(folder.path().join("test_file.txt"), "0123456789".repeat(300)).unwrap();
    let script = "MM 1\nSZ\nMM 2\nSZ\nJN\nSZ\n\n# a file in pieces, on the ring and here\nW test_file.txt 512\nR\nWL\nRL\nLD\n\
                  put colour light|blue\nget colour\nD colour\nget colour\nQQ\nX\n";
    let mut child = rumormill(folder.path()).arg("ring").stdin(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    let said = finish(child).expect(1).complains(&["colour was deleted", "unknown command \"QQ\""]);
    let sizes: Vec<&str> = said.out.lines().filter(|line| line.ends_with("node") || line.ends_with("nodes")).collect();
    assert_eq!(sizes, ["1 node", "2 nodes", "3 nodes"], "{said:#?}");
    assert!(said.out.contains("3,000 bytes in 6 pieces") && said.out.contains("\nlight|blue\n"), "{said:#?}");
    assert_eq!(said.out.matches(&"0123456789".repeat(300)).count(), 2, "{said:#?}");
}

/// A ring node process.
struct Node {
    child: Child,
    line: Value,
}

/// A node that cannot join.
struct Joining(Node);

impl Joining {
    fn start(folder: &Path, seed: &str) -> Self {
        let child =
            rumormill(folder).args(["ring", "node", "--listen", "127.0.0.1:0", "--join", seed]).spawn().unwrap();
        Self(Node { child, line: Value::Null })
    }

    /// Checks the first line of its standard error, and that it still runs.
    fn retries_because(mut self, words: &[&str]) {
        let line = BufReader::new(self.0.child.stderr.as_mut().unwrap()).lines().next().unwrap().unwrap();
        assert!(words.iter().chain(&["retrying"]).all(|word| line.contains(word)), "{line}");
        assert!(self.0.child.try_wait().unwrap().is_none());
    }
}

impl Node {
    fn start(folder: &Path, arguments: &[&str]) -> Self {
        Self::spawn(folder, arguments).ready()
    }

    fn spawn(folder: &Path, arguments: &[&str]) -> Self {
        let mut command = rumormill(folder);
        command.args(["ring", "node", "--json", "--listen", "127.0.0.1:0"]).args(arguments).stderr(Stdio::inherit());
        Self { child: command.spawn().unwrap(), line: Value::Null }
    }

    fn ready(mut self) -> Self {
        let mut line = String::new();
        BufReader::new(self.child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        self.line = serde_json::from_str(&line).unwrap();
        self
    }

    fn http(&self) -> &str {
        self.line["http"].as_str().unwrap()
    }

    fn address(&self) -> &str {
        self.http().trim_start_matches("http://")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn a_folder_put_on_one_node_is_read_from_another_after_its_restart() {
    let folder = folder();
    let one = Node::start(folder.path(), &["--dir", "one"]);
    let two = Node::start(folder.path(), &["--dir", "two", "--join", one.address()]);
    let three = Node::start(folder.path(), &["--dir", "three", "--join", one.line["contact"].as_str().unwrap()]);
    let here = |server: &Node, arguments: &[&str]| {
        run(folder.path(), [&["ring"], arguments, &["--json", "--server", server.http()]].concat())
    };
    let size = eventually(Duration::from_secs(20), || (here(&two, &["size"]).json()["nodes"] == 3).then_some(()));
    assert!(size.is_some());

    let photos = folder.path().join("photos");
    fs::create_dir_all(photos.join("more/empty")).unwrap();
    for (nth, value) in values().iter().enumerate() {
        fs::write(photos.join(format!("more/{nth} ž")), value).unwrap();
    }
    let put = here(&one, &["put", "photos"]).expect(0).json();
    assert_eq!((&put["files"], &put["hash"]), (&7.into(), &put["key"]));
    let key = put["key"].as_str().unwrap();

    drop(three);
    let three = Node::start(folder.path(), &["--dir", "three"]);
    // A restarted node takes no calls until it has met a read quorum.
    assert!(
        eventually(Duration::from_secs(20), || (here(&three, &["size"]).json()["nodes"] == 3).then_some(())).is_some()
    );
    let got = here(&three, &["get", key, "--output", "copy"]).expect(0).json();
    assert_eq!((&got["files"], &got["hash"]), (&7.into(), &put["hash"]));
    let same = std::process::Command::new("diff").args(["-r", "photos", "copy"]).current_dir(folder.path()).status();
    assert!(same.unwrap().success());

    // A second put finds the blocks, and a second get keeps the files.
    let again = here(&two, &["put", "photos"]).expect(0).json();
    assert_eq!(again["hash"], put["hash"]);
    assert!(again["found"].as_u64() > Some(30), "{again}");
    assert_eq!(here(&two, &["get", key, "--output", "copy"]).expect(0).json()["files"], 0);
}

#[test]
fn embedded_nodes_share_values_and_hand_them_off_when_leaving() {
    let folder = folder();
    let settings = |name: &str| Settings::new(folder.path().join(name), ([127, 0, 0, 1], 0).into());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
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
    });
}

#[test]
fn a_closed_ring_admits_invited_nodes_until_they_are_revoked() {
    let folder = folder();
    let one = Node::start(folder.path(), &["--dir", "one", "--closed"]);
    let ring = |server: &Node, arguments: &[&str]| {
        run(folder.path(), [&["ring"], arguments, &["--json", "--server", server.http()]].concat())
    };
    let invited = ring(&one, &["invite", "--for", "1h"]).expect(0).json();
    let two = Node::start(folder.path(), &["--dir", "two", "--join", invited["invitation"].as_str().unwrap()]);
    let size = |server: &Node| ring(server, &["size"]).json()["nodes"].clone();
    assert!(eventually(Duration::from_secs(20), || (size(&one) == 2).then_some(())).is_some());
    for refused in [&["invite"][..], &["revoke", invited["key"].as_str().unwrap()]] {
        ring(&two, refused).expect(1).complains(&["grants write permission, but this needs admin permission"]);
    }

    // Another node can read a signed value, but cannot overwrite it.
    fs::write(folder.path().join("page"), "signed").unwrap();
    let put = ring(&one, &["put", "page", "--sign", "page"]).expect(0).json();
    let key = put["key"].as_str().unwrap();
    assert_eq!(run(folder.path(), ["ring", "get", key, "--server", two.http()]).expect(0).out, "signed");
    ring(&two, &["get", key, "--output", "copy"]).expect(0);
    ring(&two, &["put", "page", "--key", key]).expect(1).complains(&["only the key's author can write it"]);

    // A restarted node needs no new invitation, and stays a member until its invitation is revoked.
    drop(two);
    let two = Node::start(folder.path(), &["--dir", "two"]);
    assert!(eventually(Duration::from_secs(20), || (size(&two) == 2).then_some(())).is_some());
    ring(&one, &["revoke", invited["key"].as_str().unwrap()]).expect(0);
    assert!(eventually(Duration::from_secs(30), || (size(&one) == 1).then_some(())).is_some(), "it is still there");
}

#[test]
fn an_allow_list_admits_only_the_listed_nodes() {
    let folder = folder();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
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
    });
}

#[test]
fn invalid_commands_and_cross_site_requests_are_rejected() {
    let folder = folder();
    let ring = |arguments: &[&str]| run(folder.path(), [&["ring"], arguments].concat());
    ring(&["node", "--listen", "0.0.0.0:0"]).expect(2).complains(&["not an address that other nodes can dial"]);
    ring(&["node", "--join", "nowhere"]).expect(2).complains(&["127.0.0.1:7300"]);
    ring(&["node", "--join", "rmi1.nothing"]).expect(2).complains(&["invalid invitation"]);
    ring(&["node", "--wire", "bitdrizzle", "--closed"]).expect(2).complains(&["does not support --closed"]);
    ring(&["node", "--allow", "no such file"]).expect(2).complains(&["cannot read no such file"]);
    Joining::start(folder.path(), "127.0.0.1:1").retries_because(&["is a node running there?", "KEY@HOST:PORT"]);
    ring(&["size", "--server", "127.0.0.1:1"]).expect(1).complains(&["is a node running there?"]);
    ring(&["size", "--server", "https://127.0.0.1"]).expect(2).complains(&["http://127.0.0.1:7300"]);

    let node = Node::start(folder.path(), &["--dir", "node"]);
    let ring = |arguments: &[&str]| ring(&[arguments, &["--server", node.http()]].concat());
    ring(&["put", "no such file"]).expect(2).complains(&["cannot read no such file"]);
    ring(&["get", "nothing"]).expect(1).complains(&["nothing has no value"]);
    ring(&["get", "nothing", "--json"]).expect(2).complains(&["--output"]);
    ring(&["delete", "nothing"]).expect(1).complains(&["nothing has no value"]);
    ring(&["invite"]).expect(1).complains(&["this ring is open"]);
    ring(&["revoke", "key"]).expect(2).complains(&["a key is 64 hexadecimal digits"]);

    // Cross-origin writes and DNS rebinding are rejected.
    let ask = |host: &str, origin: &str| {
        let mut stream = std::net::TcpStream::connect(node.address()).unwrap();
        write!(stream, "PUT /v1/keys/a HTTP/1.0\r\nHost: {host}\r\n{origin}Content-Length: 1\r\n\r\nb").unwrap();
        std::io::read_to_string(stream).unwrap().split(' ').nth(1).unwrap().to_string()
    };
    assert_eq!(ask(node.address(), ""), "200");
    assert_eq!(ask("shop.example", ""), "403");
    assert_eq!(ask(node.address(), "Origin: http://shop.example\r\n"), "403");
}
