//! Nodes on one thread, which exchange messages in memory.

use std::process::Command;
use std::time::Duration;

use rumormill_net::{Loopback, Node, NodeSettings};
use rumormill_test_kit::reserve_address;
use tokio::time::timeout;

use crate::ping::{Ask, Ping, Said};
use crate::system::{Side, System, local};

async fn beside(loopback: &Loopback<Ping>, settings: NodeSettings) -> Side {
    let (node, said) = Node::start_beside(loopback, settings, ()).await.unwrap();
    Side { node, said }
}

#[test]
fn nodes_of_one_thread_need_no_link_and_no_answer_outruns_its_write() {
    local(async {
        let (system, loopback) = (System::new(2), Loopback::default());
        let mut one = beside(&loopback, system.settings(1)).await;
        let _two = beside(&loopback, system.settings(2)).await;
        for number in 1..=5 {
            assert_eq!(one.ping(system.id(2), number).await, Some(number));
            // A copy of the folder is what a crash at this moment would leave.
            let copy = system.folder.path().join(format!("copy-{number}"));
            let copied = Command::new("cp").arg("-r").arg(system.folder.path().join("2")).arg(&copy).status();
            assert!(copied.unwrap().success());
            let mut left = Side::start(NodeSettings::new("ping", copy, 2, reserve_address())).await;
            assert_eq!(left.boot().await.0, number, "an answer outran its write");
        }
        let status = one.node.status().await.unwrap();
        assert_eq!((status.sent, status.sent_bytes, status.delivered, status.dropped), (5, 0, 5, 0));
    });
}

#[test]
fn beside_each_other_too_only_members_talk() {
    local(async {
        let (system, loopback) = (System::new(2), Loopback::default());
        let mut one = beside(&loopback, system.settings(1)).await;
        let mut two = beside(&loopback, system.settings(2)).await;
        assert!(two.ping(system.id(1), 1).await.is_some());
        assert_eq!(one.node.expel(system.member(2).key).await, Ok(true));
        for (side, to) in [(&mut one, 2), (&mut two, 1)] {
            side.node.request(Ask::Ping(system.id(to), 2)).await.unwrap();
            let pong = side.hear(|said| matches!(said, Said::Pong { .. }).then_some(()));
            assert!(timeout(Duration::from_millis(100), pong).await.is_err(), "{to} was heard");
        }
    });
}

#[test]
fn who_is_no_longer_beside_a_node_is_found_by_its_link() {
    local(async {
        let (system, loopback) = (System::new(2), Loopback::default());
        let mut one = beside(&loopback, system.settings(1)).await;
        let two = beside(&loopback, system.settings(2)).await;
        assert_eq!(one.ping(system.id(2), 1).await, Some(1));
        two.node.stop().await.unwrap();
        let _two = system.start(2).await;
        one.reach(system.id(2), 2).await;
        assert!(one.node.status().await.unwrap().sent_bytes > 0);
    });
}
