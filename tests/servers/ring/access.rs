//! A node that other machines can reach admits no stranger, and a restored one is no more open than its original.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::net::SocketAddr;
use std::path::Path;

use rumormill_dht_service::ring::{self, Api, RingError, Settings};
use rumormill_test_kit::reserve_address;

use super::Node;
use super::durability::TIMEOUT;
use crate::support::hosts::Hosts;
use crate::support::http::{request, send};
use crate::support::{CommandOutput, Running, folder, root, rumormill, run, within};

fn invitation(node: &Node, more: &[&str]) -> String {
    node.run(&[&["invite"], more].concat()).expect(0).out.trim().into()
}

/// Runs a node that is expected to exit.
fn refused(folder: &Path, arguments: &[&str]) -> CommandOutput {
    run(folder, [&["ring", "node", "--listen", "127.0.0.1:0"], arguments].concat())
}

#[test]
fn a_new_ring_beyond_loopback_is_closed() {
    let hosts = Hosts::new(2);
    let first = hosts.serve(1, "rumormill ring node --dir one --listen 10.77.0.1:7300 --local 0.0.0.0:7300", "log");
    assert!(["one/token", "ring invite"].iter().all(|word| hosts.read("log").contains(word)), "{}", hosts.read("log"));
    hosts.run(2, "rumormill ring put hosts --server 10.77.0.1:7300").expect(1).expect_stderr(&["no token"]);

    let node = "rumormill ring node --listen 10.77.0.2:7300";
    let join = format!("--join {}", first["contact"].as_str().unwrap());
    hosts.run(2, &format!("{node} {join} --open")).expect(1).expect_stderr(&["not invited"]);
    // None of these may found a second ring.
    fs::write(hosts.folder().join("seeds"), "h1:7300").unwrap();
    for search in [&join, "--mdns", "--seeds seeds"] {
        hosts.run(2, &format!("{node} {search}")).expect(2).expect_stderr(&["has no invitation", "--open"]);
    }
    let advertised = format!("rumormill ring node --advertise 10.77.0.2:7300 {join}");
    hosts.run(2, &advertised).expect(2).expect_stderr(&["other machines can reach 10.77.0.2:7300"]);

    let invitation = hosts.run(1, "rumormill ring invite --token-file one/token").expect(0).out;
    let invited = format!("{node} --join {}", invitation.trim());
    hosts.run(2, &format!("{invited} --open")).expect(2).expect_stderr(&["leave out --open"]);
    hosts.serve(2, &invited, "log");
    hosts.run(2, "rumormill ring put hosts").expect(0);
    hosts.run(1, "rumormill ring node --dir one --open").expect(2).expect_stderr(&["belongs to a closed ring"]);
}

#[test]
fn an_open_ring_starts_only_once_it_is_closed_or_opened_on_purpose() {
    let mut hosts = Hosts::new(2);
    let node =
        |host: usize, more: &str| format!("rumormill ring node --dir {host} --listen 10.77.0.{host}:7300 {more}");
    let first = hosts.serve(1, &node(1, "--open --local 0.0.0.0:7300"), "log");
    let join = format!("--open --local 0.0.0.0:7300 --token t --join {}", first["contact"].as_str().unwrap());
    hosts.serve(2, &node(2, &join), "log");
    hosts.run(2, "rumormill ring put hosts --key k --server 10.77.0.1:7300").expect(0);
    hosts.run(1, "rumormill ring get k --server 10.77.0.2:7300").expect(1).expect_stderr(&["no token"]);

    for host in [1, 2] {
        hosts.power_off(host);
        hosts.boot(host);
        hosts.run(host, &node(host, "")).expect(2).expect_stderr(&["is not closed", "--closed", "--open"]);
    }
    hosts.serve(1, &node(1, "--closed"), "log");
    let invitation = hosts.run(1, "rumormill ring invite").expect(0).out;
    hosts.serve(2, &node(2, &format!("--join {}", invitation.trim())), "log");
    let is_back = || hosts.run(2, "rumormill ring get k --token t").out == hosts.read("hosts");
    assert!(within(TIMEOUT, is_back));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_embedded_node_beyond_loopback_admits_no_stranger() {
    let folder = folder();
    let loopback = reserve_address();
    let mut settings = Settings::new(folder.path().join("one"), ([0, 0, 0, 0], loopback.port()).into());
    settings.advertise = Some(loopback);
    let one = ring::Node::start(settings).await.unwrap();
    let mut settings = Settings::new(folder.path().join("stranger"), ([127, 0, 0, 1], 0).into());
    settings.join.push(one.contact());
    assert!(matches!(ring::Node::start(settings).await, Err(RingError::JoinRefused { .. })));

    let local = ring::Node::start(Settings::new(folder.path().join("local"), ([127, 0, 0, 1], 0).into())).await;
    let api = Api::open(local.unwrap(), tokio::net::TcpListener::bind("0.0.0.0:0").await.unwrap()).unwrap();
    let address = SocketAddr::from(([127, 0, 0, 1], api.address().port()));
    assert_eq!(send(&address.to_string(), "PUT", "/v1/keys/a", &[], "b").status, 401);
}

#[test]
fn a_restored_node_keeps_a_token_and_a_closed_ring() {
    let folder = folder();
    let folder = folder.path();
    let one = Node::start(folder, &["--closed", "--token", "t"]);
    one.run(&["backup", "backup", "--token", "t"]).expect(0);
    run(folder, ["ring", "restore", "backup", "--dir", "alone"]).expect(0).expect_stderr(&["alone/token"]);
    let alone = Node::start(folder, &["--dir", "alone"]);
    let token = fs::read_to_string(folder.join("alone/token")).unwrap();
    request(alone.address(), "", "GET", "/v1/ring", None).expect(401);
    assert_eq!(request(alone.address(), token.trim(), "GET", "/v1/ring", None).json()["is_closed"], true);

    run(folder, ["ring", "restore", "backup", "--dir", "two", "--token", "t"]).expect(0);
    let open = Node::start(folder, &[]);
    refused(folder, &["--dir", "two", "--join", open.address()]).expect(2).expect_stderr(&["backup of a closed ring"]);
    let two = Node::start(folder, &["--dir", "two", "--join", &invitation(&one, &["--token", "t"])]);
    two.run(&["size", "--token", "t"]).expect(0);
}

#[test]
fn a_backup_of_an_earlier_release_joins_only_a_new_ring() {
    let folder = folder();
    let folder = folder.path();
    fs::copy(root().join("tests/compat/fixtures/ring.backup"), folder.join("backup")).unwrap();
    for dir in ["one", "two"] {
        run(folder, ["ring", "restore", "backup", "--dir", dir]).expect(0);
    }
    let one = Node::start(folder, &["--dir", "one"]);
    let join = ["--dir", "two", "--join", one.address()];
    refused(folder, &join).expect(2).expect_stderr(&["could revive deleted keys", "--bootstrap"]);
    drop(Node::start(folder, &[&join[..], &["--bootstrap"]].concat()));
    let two = Node::start(folder, &join);
    two.await_size(2);
    assert_eq!(two.run(&["get", "greeting"]).expect(0).out, "hello");
}

/// A former member that reaches no peer serves by itself, which a node with a backup's data must not.
#[test]
fn a_restored_node_waits_for_its_ring() {
    let folder = folder();
    let folder = folder.path();
    let one = Node::start(folder, &[]);
    one.run(&["backup", "backup"]).expect(0);
    run(folder, ["ring", "restore", "backup", "--dir", "two"]).expect(0);
    let contact = one.line["contact"].as_str().unwrap().to_string();
    drop(one);
    let mut two = rumormill(folder);
    two.args(["ring", "node", "--listen", "127.0.0.1:0", "--dir", "two", "--join", &contact]);
    let (log, writer) = std::io::pipe().unwrap();
    let _two = Running::spawn(two.stdout(writer.try_clone().unwrap()).stderr(writer));
    drop(two);
    let mut lines = BufReader::new(log).lines().map(Result::unwrap);
    let line = lines.find(|line| line.contains("is up") || line.contains("retrying")).unwrap();
    assert!(line.contains("retrying"), "{line}");
}
