//! Rings of Rumormill nodes on loopback: they grow, shrink and lose nodes without losing values.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::task::LocalSet;
use tokio::time::{Instant, sleep};

use super::exchange::exchange;
use super::ring::{Phase, Ring};
use super::{DrizzleError, Found, Key, Node, Settings, VALUE_BYTES_MAX};

/// Values that contain the protocol's delimiters and markers, and other encoding edge cases.
const VALUES: [&str; 9] =
    ["blue", "", "a|b|c", "::1:7", "one\ntwo\r\n", "0", "failed read", "héllo 🐝 日本", "x|127.0.0.1|0"];

/// Runs a test on one thread, as nodes require.
fn run(scenario: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    LocalSet::new().block_on(&runtime, scenario);
}

async fn node() -> Node {
    Node::start(Settings::new(([127, 0, 0, 1], 0).into())).await.unwrap()
}

async fn ring(count: usize) -> Vec<Node> {
    let mut nodes = vec![node().await];
    for _ in 1..count {
        let new = node().await;
        new.join("127.0.0.1", nodes[0].me().port).await.unwrap();
        nodes.push(new);
    }
    nodes
}

fn has_correct_neighbors(nodes: &[Node]) -> bool {
    let mut nodes: Vec<&Node> = nodes.iter().collect();
    nodes.sort_by_key(|node| node.me().id);
    let count = nodes.len();
    (0..count)
        .all(|nth| nodes[nth].neighbors() == (nodes[(nth + count - 1) % count].me(), nodes[(nth + 1) % count].me()))
}

async fn becomes_whole(nodes: &[Node]) {
    let start = Instant::now();
    while !has_correct_neighbors(nodes) {
        assert!(start.elapsed() < Duration::from_secs(20), "the ring does not close");
        sleep(Duration::from_millis(20)).await;
    }
}

async fn write_all(node: &Node) -> Vec<(Key, String)> {
    let many = (0..40).map(|nth| format!("value {nth}"));
    let mut written = Vec::new();
    for value in VALUES.map(String::from).into_iter().chain(many) {
        written.push((node.write(&value).await.unwrap(), value));
    }
    written
}

/// Reads all values with retries, since on a busy machine some may still be in transit to a new node.
async fn read_all(node: &Node, written: &[(Key, String)]) {
    for (key, value) in written {
        let (start, mut found) = (Instant::now(), node.read(key).await.unwrap());
        while found == Found::Missing && start.elapsed() < Duration::from_secs(10) {
            sleep(Duration::from_millis(50)).await;
            found = node.read(key).await.unwrap();
        }
        assert_eq!(found, Found::Value(value.clone()), "{key}");
    }
}

/// Sends a command to a node's local port, and returns the response.
async fn send_command(node: &Node, command: &str) -> String {
    exchange("127.0.0.1", node.local().port(), command, Duration::from_secs(20), |_| false).await.unwrap()
}

#[test]
fn node_counts_and_lookups_are_correct_for_each_ring_size() {
    run(async {
        for count in [1, 2, 3, 24] {
            let nodes = ring(count).await;
            assert!(has_correct_neighbors(&nodes), "{count} nodes");
            assert_eq!(nodes[count / 2].size().await.unwrap(), count);
            assert_eq!(send_command(&nodes[0], "NETWORK_SIZE|").await, format!("Total nodes in network: {count}"));
            let mut ids: Vec<_> = nodes.iter().map(|node| node.me().id).collect();
            ids.sort();
            for nth in 0..50 {
                let key = Key::of(&nth.to_string());
                let owner = ids.iter().find(|id| id.to_string() >= key.to_string()).unwrap_or(&ids[0]);
                assert_eq!(nodes[nth % count].lookup(&key).await.unwrap().id, *owner);
            }
        }
    });
}

#[test]
fn every_node_reads_the_same_values() {
    run(async {
        let nodes = ring(3).await;
        let written = write_all(&nodes[0]).await;
        for node in &nodes {
            read_all(node, &written).await;
        }
        assert_eq!(nodes[1].read(&Key::of("never written")).await.unwrap(), Found::Missing);
        nodes[2].delete(&Key::of("blue")).await.unwrap();
        assert_eq!(nodes[1].read(&Key::of("blue")).await.unwrap(), Found::Deleted);
        let longest = "é".repeat(VALUE_BYTES_MAX / 2);
        let key = nodes[0].write(&longest).await.unwrap();
        assert_eq!(nodes[2].read(&key).await.unwrap(), Found::Value(longest.clone()));
        assert!(matches!(nodes[0].write(&format!("{longest}é")).await, Err(DrizzleError::TooLong(_))));
    });
}

#[test]
fn keys_are_handed_off_on_joins_and_leaves() {
    run(async {
        let mut nodes = ring(1).await;
        let written = write_all(&nodes[0]).await;
        for _ in 0..7 {
            let new = node().await;
            new.join("127.0.0.1", nodes[0].me().port).await.unwrap();
            read_all(&new, &written).await;
            nodes.push(new);
        }
        while nodes.len() > 1 {
            let left = nodes.remove(0);
            left.leave().await.unwrap();
            assert!(has_correct_neighbors(&nodes));
            read_all(&nodes[0], &written).await;
            assert!(matches!(left.leave().await, Err(DrizzleError::Out)));
        }
        assert_eq!(nodes[0].size().await.unwrap(), 1);
    });
}

#[test]
fn a_copy_to_a_former_successor_does_not_count() {
    run(async {
        let nodes = [node().await, node().await, node().await];
        let [owner, former, next] = &nodes;
        let key = owner.write("blue").await.unwrap();
        // This phase keeps stabilization from copying the value too.
        owner.peer.change(|ring| ring.phase = Phase::Leaving);
        owner.peer.change(|ring| ring.set_succ(former.me()));
        let replacement = async { owner.peer.change(|ring| ring.set_succ(next.me())) };
        tokio::join!(biased; owner.peer.replicate_all(), replacement);
        let has_copy = |node: &Node| node.peer.with(|state| state.get(&key)).is_some();
        assert_eq!((has_copy(former), has_copy(next), owner.owes()), (true, false, 1));

        owner.peer.replicate_all().await;
        assert_eq!((has_copy(next), owner.owes()), (true, 0));
    });
}

#[test]
fn a_leave_hands_off_a_value_whose_copy_is_gone() {
    run(async {
        let mut nodes = ring(2).await;
        let key = Key::of("blue");
        nodes.sort_by_key(|node| node.peer.ring().owns(key.place()));
        let [other, owner] = &nodes[..] else { panic!("two nodes") };
        owner.peer.with(|state| state.put(key.clone(), "blue")).unwrap();
        owner.leave().await.unwrap();
        assert_eq!(other.read(&key).await.unwrap(), Found::Value("blue".into()));
    });
}

#[test]
fn many_nodes_can_join_concurrently() {
    run(async {
        let first = node().await;
        let port = first.me().port;
        let joining = (0..11).map(async |_| {
            let new = node().await;
            new.join("127.0.0.1", port).await.unwrap();
            new
        });
        let mut nodes = futures_util::future::join_all(joining).await;
        nodes.push(first);
        becomes_whole(&nodes).await;
        assert_eq!(nodes[3].size().await.unwrap(), 12);
    });
}

#[test]
fn the_ring_and_its_values_survive_crashes() {
    run(async {
        let mut nodes = ring(8).await;
        let written = write_all(&nodes[0]).await;
        for _ in 0..3 {
            drop(nodes.remove(1));
            becomes_whole(&nodes).await;
            read_all(&nodes[0], &written).await;
            // Wait until every value has two copies again before the next crash.
            while nodes.iter().any(|node| node.owes() > 0) {
                sleep(Duration::from_millis(20)).await;
            }
        }
        let all_but_one = nodes.split_off(1);
        drop(all_but_one);
        becomes_whole(&nodes).await;
        assert_eq!(nodes[0].size().await.unwrap(), 1);
    });
}

#[test]
fn ring_heals_after_a_false_failure_detection() {
    run(async {
        let nodes = ring(2).await;
        let alone = |ring: &mut Ring| *ring = Ring::new(ring.me.clone());
        // The first node presumes the second dead, while the second still has the first as its neighbor.
        let mut lost = VecDeque::from([nodes[1].me()]);
        nodes[0].peer.change(alone);
        nodes[0].peer.try_rejoin(&mut lost).await;
        becomes_whole(&nodes).await;
        // Now each node believes that it is alone in the ring.
        nodes.iter().for_each(|node| node.peer.change(alone));
        let [mut one, mut other] = [1, 0].map(|nth: usize| VecDeque::from([nodes[nth].me()]));
        tokio::join!(nodes[0].peer.try_rejoin(&mut one), nodes[1].peer.try_rejoin(&mut other));
        becomes_whole(&nodes).await;
    });
}

#[test]
fn a_restarted_node_rejoins_at_its_old_position() {
    run(async {
        let mut nodes = ring(4).await;
        let address = nodes.remove(2).me();
        sleep(Duration::from_millis(10)).await;
        let again = Node::start(Settings::new(([127, 0, 0, 1], address.port).into())).await.unwrap();
        again.join("127.0.0.1", nodes[0].me().port).await.unwrap();
        nodes.push(again);
        becomes_whole(&nodes).await;
    });
}

#[test]
fn the_local_port_supports_bitdrizzles_commands() {
    run(async {
        let nodes = ring(2).await;
        let (me, other) = (nodes[0].me(), nodes[1].me());
        let (key, text) = (Key::of("a|b\nc"), "a|b\nc");
        assert_eq!(send_command(&nodes[0], "PING|").await, "OK");
        assert_eq!(send_command(&nodes[0], &format!("WRITE_DATA|{key}|{text}")).await, "OK");
        assert_eq!(send_command(&nodes[1], &format!("READ_DATA|{}", key.to_string().to_lowercase())).await, text);
        assert_eq!(send_command(&nodes[1], "DUMP_PEER_DATA|").await, format!("{key},'a|b\\nc'"));
        let owner = nodes[0].lookup(&key).await.unwrap();
        assert_eq!(send_command(&nodes[1], &format!("LOOKUP|{key}")).await, owner.to_string());
        assert_eq!(send_command(&nodes[0], &format!("DELETE|{key}")).await, format!("Deleted: {key} from {owner}"));
        assert_eq!(send_command(&nodes[1], &format!("READ_DATA|{key}")).await, "0");
        assert_eq!(send_command(&nodes[1], "READ_DATA|NOTHING").await, "failed read");
        let (port, host) = (me.port, "127.0.0.1");
        let beside = format!("{},{host},{}", other.id, other.port);
        let csv = format!("{port},{},{host},{port},{beside},{beside}", me.id);
        assert_eq!(send_command(&nodes[0], "GET_NET_STAT|CSV").await, csv);
        assert!(
            send_command(&nodes[0], "GET_NET_STAT|FULL")
                .await
                .contains(&format!("SUCC:{}|{host}|{}|", other.id, other.port))
        );
        assert_eq!(send_command(&nodes[0], "JOIN_NETWORK|").await, "Already a member of network");
        assert_eq!(send_command(&nodes[0], "LEAVE_NETWORK|").await, "Left network");
        assert_eq!(send_command(&nodes[0], "NETWORK_SIZE|").await, "this node has not joined a network");
        assert_eq!(send_command(&nodes[0], "JOIN_NETWORK|").await, format!("Joined at: {other}"));
        assert_eq!(send_command(&nodes[1], "NETWORK_SIZE|").await, "Total nodes in network: 2");
    });
}

#[test]
fn a_loopback_node_never_contacts_another_host() {
    run(async {
        let node = node().await;
        for verb in ["INSERT", "UPDATE_PRED", "UPDATE_SUCC"] {
            let message = format!("{verb}|0|192.0.2.1|80");
            let answer = exchange("127.0.0.1", node.me().port, &message, Duration::from_secs(5), |_| false).await;
            assert_eq!(answer, Err(super::exchange::ExchangeError::Silent), "{verb}");
        }
        assert_eq!(node.neighbors(), (node.me(), node.me()));
        assert!(matches!(node.join("127.0.0.1", 1).await, Err(DrizzleError::NoNetwork(_))));
        assert!(matches!(Node::start(Settings::new(([0, 0, 0, 0], 0).into())).await, Err(DrizzleError::Anywhere(_))));
    });
}
