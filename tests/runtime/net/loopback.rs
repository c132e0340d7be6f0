//! Nodes on one thread, which exchange messages in memory.

use std::process::Command;
use std::time::Duration;

use rumormill_net::{Loopback, Node, NodeSettings};
use rumormill_test_kit::reserve_address;
use tokio::time::timeout;

use crate::ping::{Indication, Ping, Request};
use crate::system::{System, TestNode, local};

async fn start_in(loopback: &Loopback<Ping>, settings: NodeSettings) -> TestNode {
    let (node, indications) = Node::start_beside(loopback, settings, ()).await.unwrap();
    TestNode { node, indications }
}

#[test]
fn in_memory_replies_wait_for_durable_writes() {
    local(async {
        let (system, loopback) = (System::new(2), Loopback::default());
        let mut one = start_in(&loopback, system.settings(1)).await;
        let _two = start_in(&loopback, system.settings(2)).await;
        for number in 1..=5 {
            assert_eq!(one.ping(system.id(2), number).await, Some(number));
            // Copy the folder to capture the state that a crash would leave on disk.
            let copy = system.folder.path().join(format!("copy-{number}"));
            let copied = Command::new("cp").arg("-r").arg(system.folder.path().join("2")).arg(&copy).status();
            assert!(copied.unwrap().success());
            let mut left = TestNode::start(NodeSettings::new("ping", copy, 2, reserve_address())).await;
            assert_eq!(left.boot().await.0, number, "a reply was sent before its write was durable");
        }
        let status = one.node.status().await.unwrap();
        assert_eq!((status.sent, status.sent_bytes, status.delivered, status.dropped), (5, 0, 5, 0));
    });
}

#[test]
fn in_memory_delivery_is_restricted_to_members() {
    local(async {
        let (system, loopback) = (System::new(2), Loopback::default());
        let mut one = start_in(&loopback, system.settings(1)).await;
        let mut two = start_in(&loopback, system.settings(2)).await;
        assert!(two.ping(system.id(1), 1).await.is_some());
        assert_eq!(one.node.expel(system.member(2).key).await, Ok(true));
        for (side, to) in [(&mut one, 2), (&mut two, 1)] {
            side.node.request(Request::Ping(system.id(to), 2)).await.unwrap();
            let pong = side.wait_for(|indications| matches!(indications, Indication::Pong { .. }).then_some(()));
            assert!(timeout(Duration::from_millis(100), pong).await.is_err(), "{to} replied");
        }
    });
}

#[test]
fn nodes_fall_back_to_quic_when_in_memory_delivery_is_unavailable() {
    local(async {
        let (system, loopback) = (System::new(2), Loopback::default());
        let mut one = start_in(&loopback, system.settings(1)).await;
        let two = start_in(&loopback, system.settings(2)).await;
        assert_eq!(one.ping(system.id(2), 1).await, Some(1));
        two.node.stop().await.unwrap();
        let _two = system.start(2).await;
        one.reach(system.id(2), 2).await;
        assert!(one.node.status().await.unwrap().sent_bytes > 0);
    });
}
