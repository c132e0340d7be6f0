//! Tests of content that nodes fetch directly from each other rather than from the DHT.

use std::fs;
use std::time::Duration;

use rumormill::sim::StopRule;
use rumormill_core::Rng;
use rumormill_dht_protocol::content::Swarm;
use rumormill_test_kit::world::World;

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
    assert!(node.line["contact"].as_str().unwrap().ends_with(&address), "{}", node.line);
    node.run(&["peers"]).expect(0).expect_stdout(&[&address]);
}

#[test]
fn the_upload_limit_sets_the_virtual_time_of_a_download() {
    let seconds_at = |kib_per_second: u64| {
        let world = World::new(1, 2).with("kib", 1_000).with("upload_limit", kib_per_second << 10);
        let mut simulation = world.simulation::<Swarm>(60, StopRule::TargetsMet);
        assert!(simulation.run().violations.is_empty());
        simulation.state(2).unwrap().complete_at().unwrap().as_secs_f64()
    };
    let [unlimited, limited] = [0, 100].map(seconds_at);
    assert!(unlimited < 2.0, "{unlimited} s");
    assert!((9.5..12.0).contains(&limited), "1,000 KiB at 100 KiB/s took {limited} s");
}
