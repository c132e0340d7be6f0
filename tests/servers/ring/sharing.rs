//! Tests of content that nodes fetch directly from each other rather than from the DHT.

use std::fs;
use std::time::Duration;

use rumormill_core::Rng;

use super::Node;
use crate::support::{folder, within};

#[test]
fn node_shares_content_that_it_downloaded() {
    let folder = folder();
    let mut rng = Rng::new(7);
    let film: Vec<u8> = (0..6 << 20).map(|_| rng.next_u64() as u8).collect();
    fs::create_dir_all(folder.path().join("films")).unwrap();
    fs::write(folder.path().join("films/one.mp4"), &film).unwrap();
    fs::write(folder.path().join("films/none"), "").unwrap();

    let first = Node::start(folder.path(), &["--dir", "first", "--upload-limit", "50000"]);
    let join = |name: &str| Node::start(folder.path(), &["--dir", name, "--join", first.address()]);
    let (second, third, fourth) = (join("second"), join("third"), join("fourth"));
    third.await_size(4);

    let put = first.run_json(&["share", "films"]).expect(0).json();
    let hash = put["hash"].as_str().unwrap();
    let get = |server: &Node, to: &str| {
        let got = server.run_json(&["get", hash, "--output", to]).expect(0).json();
        assert_eq!((&got["files"], &got["hash"]), (&2.into(), &put["hash"]));
        assert!(fs::read(folder.path().join(to).join("one.mp4")).unwrap() == film, "{to} has other bytes");
    };
    get(&second, "two");
    drop(first);
    get(&third, "three");

    // A restarted node resumes sharing, and `unshare` stops it.
    drop(third);
    let third = Node::start(folder.path(), &["--dir", "third"]);
    let shares = |node: &Node| node.run_json(&["shared"]).expect(0).json()["shared"][0]["is_complete"] == true;
    assert!(within(Duration::from_secs(20), || shares(&third)));
    second.run_json(&["unshare", hash]).expect(0);
    assert_eq!(second.run_json(&["shared"]).expect(0).json()["shared"], serde_json::json!([]));
    get(&fourth, "four");

    let unshared = "00".repeat(32);
    fourth.run_json(&["get", &unshared, "--output", "five"]).expect(1).expect_stderr(&["no reachable node shares it"]);
}

#[test]
fn a_node_gives_others_its_advertised_address() {
    let folder = folder();
    let forwarded = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let address = forwarded.local_addr().unwrap().to_string();
    let node = Node::start(folder.path(), &["--dir", "node", "--advertise", &address]);
    assert!(node.address().ends_with(&address), "{}", node.line);
    node.run(&["peers"]).expect(0).expect_stdout(&[&address]);
}
