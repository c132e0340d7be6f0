//! Tests that refused joins are explained, logged and counted, and that a revoked node stops serving.

use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;

use rumormill_net::Identity;

use super::Node;
use crate::support::http::request;
use crate::support::{CommandOutput, eventually, folder, run, within};

const LIMIT: Duration = Duration::from_secs(30);

/// Starts a node with its standard error redirected to the file `log`.
fn logging(folder: &Path, arguments: &[&str]) -> Node {
    Node::with_stderr(folder, arguments, File::create(folder.join("log")).unwrap()).ready()
}

/// Runs a node that tries to join through `through`, and asserts that it fails.
fn join(folder: &Path, through: &str, more: &[&str]) -> CommandOutput {
    run(folder, [&["ring", "node", "--listen", "127.0.0.1:0", "--join", through], more].concat()).expect(1)
}

#[track_caller]
fn is_counted_and_logged(folder: &Path, node: &Node, name: &str, words: &str) {
    let counts = || request(node.address(), "", "GET", "/v1/refusals", None).json();
    assert!(eventually(LIMIT, || counts()[name].as_u64()).is_some(), "no {name} in {}", counts());
    let log = fs::read_to_string(folder.join("log")).unwrap();
    assert!(log.lines().any(|line| line.contains("refused") && line.contains(words)), "{log}");
}

#[test]
fn a_refused_join_reports_the_reason() {
    let folder = folder();
    let folder = folder.path();
    let one = logging(folder, &["--closed"]);
    let contact = one.line["contact"].as_str().unwrap();
    let invite = |more: &[&str]| one.run_json(&[&["invite"], more].concat()).expect(0).json();
    let short = invite(&["--for", "1s"]);

    join(folder, contact, &[]).expect_stderr(&["not invited", "needs an invitation"]);
    is_counted_and_logged(folder, &one, "not_invited", "not invited");

    let wrong = format!("{}@{}", Identity::from_seed(&[7; 32]).key(), contact.split_once('@').unwrap().1);
    join(folder, &wrong, &[]).expect_stderr(&["wrong key"]);
    is_counted_and_logged(folder, &one, "wrong_key", "wrong key");

    let revoked = invite(&[]);
    one.run_json(&["revoke", revoked["key"].as_str().unwrap()]).expect(0);
    join(folder, revoked["invitation"].as_str().unwrap(), &[]).expect_stderr(&["revoked"]);
    is_counted_and_logged(folder, &one, "revoked", "revoked");

    // The joining node itself rejects an expired or read-only invitation, and keeps its existing capability chain.
    let good = invite(&[]);
    drop(Node::start(folder, &["--dir", "two", "--join", good["invitation"].as_str().unwrap()]));
    std::thread::sleep(Duration::from_secs(1));
    for (invitation, why) in [(short, "expired"), (invite(&["--permission", "read"]), "read-only invitation")] {
        join(folder, invitation["invitation"].as_str().unwrap(), &["--dir", "two"]).expect_stderr(&[why]);
    }
    let two = Node::start(folder, &["--dir", "two"]);
    two.await_size(2);
}

#[test]
fn unlisted_node_reports_allow_list_rejection() {
    let folder = folder();
    let folder = folder.path();
    fs::write(folder.join("allowed"), Identity::from_seed(&[7; 32]).key().to_string()).unwrap();
    let one = logging(folder, &["--allow", "allowed"]);
    join(folder, one.line["contact"].as_str().unwrap(), &[]).expect_stderr(&["not on the allow list"]);
    is_counted_and_logged(folder, &one, "not_allowed", "allow list");
}

#[test]
fn revoked_or_expired_node_rejects_writes() {
    let folder = folder();
    let folder = folder.path();
    fs::write(folder.join("file"), "text").unwrap();
    let one = Node::start(folder, &["--closed", "--replication-factor", "1"]);
    let invite = |span| one.run_json(&["invite", "--for", span]).expect(0).json();
    let (long, short) = (invite("1h"), invite("15s"));
    let start =
        |dir, more: &[&str]| Node::start(folder, &[&["--replication-factor", "1", "--dir", dir], more].concat());
    let expiring = start("expiring", &["--join", short["invitation"].as_str().unwrap()]);
    // These two nodes share an invitation, and keep accepting each other after it is revoked.
    let [two, three] = ["two", "three"].map(|dir| start(dir, &["--join", long["invitation"].as_str().unwrap()]));
    assert!(eventually(LIMIT, || two.run_json(&["put", "file"]).code.filter(|code| *code == 0)).is_some());

    one.run_json(&["revoke", long["key"].as_str().unwrap()]).expect(0);
    let refuses = |node: &Node, why: &str| {
        let put = || node.run_json(&["put", "file", "--key", "late"]);
        assert!(within(LIMIT, || put().err.contains(why)), "{:#?}", put());
        put().expect(1).expect_stderr(&["no longer part of its ring", why]);
    };
    refuses(&two, "revoked");
    refuses(&three, "revoked");
    refuses(&expiring, "expired");
    refuses(&two, "revoked");
    // Stop both nodes, or `two` could rejoin through `three` before any node has refused it.
    drop((two, three));
    let again = run(folder, ["ring", "node", "--listen", "127.0.0.1:0", "--dir", "two"]);
    again.expect(1).expect_stderr(&["revoked"]);
    assert!(eventually(LIMIT, || one.run_json(&["put", "file"]).code.filter(|code| *code == 0)).is_some());
}
