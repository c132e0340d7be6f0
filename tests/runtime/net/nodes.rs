//! Standalone nodes: they communicate, leave and rejoin, survive being killed, and refuse unknown peers.

use std::path::Path;
use std::time::Duration;

use rumormill_core::Link;
use rumormill_net::{Identity, Member, Node, NodeError, NodeSettings, RequestError};
use rumormill_test_kit::reserve_address;
use tokio::time::timeout;

use crate::ping::{Indication, Ping, Request};
use crate::system::{FOLDER, System, TestNode, local};

#[test]
fn three_nodes_exchange_messages_pairwise() {
    local(async {
        let system = System::new(3);
        let mut sides = Vec::new();
        for number in 1..=3 {
            sides.push(system.start(number).await);
        }
        for from in 1..=3 {
            for to in (1..=3).filter(|&to| to != from) {
                assert!(sides[from - 1].ping(system.id(to as u32), 1).await.is_some(), "{from} to {to}");
            }
        }
        // After a simultaneous open, the peers keep one of the two connections. The link may be down during the switch.
        let connected = async {
            loop {
                let status = sides[0].node.status().await.unwrap();
                if status.links.iter().all(|link| link.connected) {
                    break status;
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        let status = timeout(Duration::from_secs(30), connected).await.expect("a link stays down");
        // The node has sent two pings and two pongs, and received as many.
        assert_eq!((status.sent, status.delivered, status.dropped, status.writes), (4, 4, 0, 2));
        assert!((1..=2).contains(&status.commits) && status.sent_bytes > 4, "{status:?}");
        let mut numbers: Vec<_> = status.links.iter().map(|link| link.number).collect();
        numbers.sort_unstable();
        assert_eq!(numbers, [Some(2), Some(3)]);
        assert_eq!(sides[0].node.id_of(3), Some(system.id(3)));
        assert_eq!((sides[0].node.me(), sides[0].node.number_of(system.id(2))), (system.id(1), Some(2)));
    });
}

#[test]
fn restart_preserves_disk_state_and_clock_monotonicity() {
    local(async {
        let system = System::new(2);
        let mut one = system.start(1).await;
        let mut two = system.start(2).await;
        let (answered, first) = two.boot().await;
        assert_eq!(answered, 0);
        let epoch_s = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
        assert!(first.as_nanos() / 1_000_000_000 + 60 > epoch_s, "not the time of day: {first:?}");
        for number in 1..=10 {
            assert_eq!(one.ping(system.id(2), number).await, Some(number));
        }
        two.node.stop().await.unwrap();
        assert!(one.link(system.id(2), Link::Down).await);
        let mut two = system.start(2).await;
        let (answered, second) = two.boot().await;
        assert!(answered == 10 && second > first);
        assert_eq!(one.ping(system.id(2), 11).await, Some(11));
    });
}

#[test]
fn offline_member_is_redialled_until_reachable() {
    local(async {
        let system = System::new(2);
        let mut one = system.start(1).await;
        tokio::time::sleep(Duration::from_millis(400)).await;
        let _two = system.start(2).await;
        assert!(one.link(system.id(2), Link::Up).await);
        assert_eq!(one.ping(system.id(2), 1).await, Some(1));
    });
}

/// A node in its own process, which answers pings until a test kills it.
#[test]
#[ignore = "other tests start this, and kill it"]
fn node_process() {
    let Ok(folder) = std::env::var(FOLDER) else { return };
    let read = |name: &str| std::fs::read_to_string(Path::new(&folder).join(name)).unwrap();
    let listen = read("listen").parse().unwrap();
    let mut settings = NodeSettings::new("ping", Path::new(&folder), 2, listen);
    settings.members = read("members")
        .lines()
        .map(|line| {
            let [number, key, address] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
            Member {
                number: number.parse().unwrap(),
                key: key.parse().unwrap(),
                addresses: vec![address.parse().unwrap()],
            }
        })
        .collect();
    local(async {
        let mut side = TestNode::start(settings).await;
        println!("booted {}", side.boot().await.0);
        while side.indications.recv().await.is_some() {}
    });
}

#[test]
fn acknowledged_writes_survive_sigkill() {
    local(async {
        let system = System::new(2);
        let mut one = system.start(1).await;
        let mut two = system.spawn_second().0;
        for round in 1..=4 {
            let answered = one.reach(system.id(2), 1_000 * round).await;
            // Pings that timed out may have been answered too, so the count is only a lower bound.
            for number in 500..504 {
                assert!(one.ping(system.id(2), 1_000 * round + number).await > Some(answered), "round {round}");
            }
            drop(two);
            let (again, remembered) = system.spawn_second();
            assert!(remembered >= answered + 4, "round {round}: a reply was sent before its write was durable");
            two = again;
        }
    });
}

#[test]
fn dialler_reconnects_after_peer_crash_and_restart() {
    local(async {
        let mut system = System::new(2);
        let mut one = system.start(1).await;
        // Give the child process (node 2) a wrong address for node 1, so that only node 1 can dial successfully.
        system.members[0].addresses = vec!["127.0.0.1:1".parse().unwrap()];
        let (two, _) = system.spawn_second();
        let before = one.reach(system.id(2), 1).await;
        drop(two);
        let (_again, _) = system.spawn_second();
        // The first packet goes to the dead connection and triggers a stateless reset.
        let after = one.reach(system.id(2), 1_000).await;
        assert!(after > before, "{after} pings were answered after the restart, {before} before it");
    });
}

#[test]
fn impostor_at_a_member_address_is_refused() {
    local(async {
        let mut system = System::new(3);
        // Node 3 listens at node 2's address.
        system.members[1].addresses = system.members[2].addresses.clone();
        let mut one = system.start(1).await;
        let mut three = system.start(3).await;
        assert!(one.link(system.id(3), Link::Up).await);
        one.node.request(Request::Ping(system.id(2), 1)).await.unwrap();
        let pong =
            async { one.wait_for(|indications| matches!(indications, Indication::Pong { .. }).then_some(())).await };
        assert!(timeout(Duration::from_millis(600), pong).await.is_err(), "3 answered for 2");
        assert!(three.ping(system.id(1), 1).await.is_some());
    });
}

#[test]
fn a_peer_is_refused_before_admission_and_after_removal() {
    local(async {
        let system = System::new(2);
        let mut settings = system.settings(1);
        settings.members.clear();
        let mut one = TestNode::start(settings).await;
        let mut two = system.start(2).await;
        two.node.request(Request::Ping(system.id(1), 1)).await.unwrap();
        let up = two.wait_for(|indications| matches!(indications, Indication::Pong { .. }).then_some(()));
        assert!(timeout(Duration::from_millis(600), up).await.is_err(), "a non-member got a reply");
        assert_eq!((one.node.id_of(2), one.node.expel(system.member(2).key).await), (None, Ok(false)));

        one.node.admit(system.member(2).clone()).await.unwrap();
        assert_eq!((one.node.id_of(2), one.node.number_of(system.id(2))), (Some(system.id(2)), Some(2)));
        assert!(two.link(system.id(1), Link::Up).await);
        assert!(two.ping(system.id(1), 2).await.is_some());
        assert!(one.ping(system.id(2), 3).await.is_some());
        let neighbors = |indications| match indications {
            Indication::Neighbors(ids) => Some(ids),
            _ => None,
        };
        one.node.request(Request::Neighbors).await.unwrap();
        assert_eq!(one.wait_for(neighbors).await.unwrap(), [system.id(2)]);

        assert_eq!(one.node.expel(system.member(2).key).await, Ok(true));
        assert!(two.link(system.id(1), Link::Down).await);
        one.node.request(Request::Neighbors).await.unwrap();
        assert_eq!(one.wait_for(neighbors).await.unwrap(), []);
        two.node.request(Request::Ping(system.id(1), 4)).await.unwrap();
        let pong = two.wait_for(|indications| matches!(indications, Indication::Pong { .. }).then_some(()));
        assert!(timeout(Duration::from_millis(600), pong).await.is_err(), "a removed member got a reply");
    });
}

#[test]
fn a_node_with_open_membership_accepts_non_members() {
    local(async {
        let system = System::new(2);
        let mut settings = system.settings(1);
        settings.members.clear();
        settings.open = true;
        let _one = TestNode::start(settings).await;
        assert_eq!(system.start(2).await.ping(system.id(1), 1).await, Some(1));
    });
}

#[test]
fn request_bursts_do_not_overflow_link_queues() {
    local(async {
        let system = System::new(2);
        let mut one = system.start(1).await;
        let two = system.start(2).await;
        assert!(one.link(system.id(2), Link::Up).await);
        // Both the request burst and the replies released by one commit exceed a link's queue capacity.
        let count = rumormill_net::node::MAX_REQUESTS as u64;
        for number in 1..=count {
            one.node.try_request(Request::Ping(system.id(2), number)).unwrap();
        }
        for wanted in 1..=count {
            let pong = |indications| match indications {
                Indication::Pong { number, .. } => Some(number),
                _ => None,
            };
            assert_eq!(one.wait_for(pong).await, Some(wanted));
        }
        let status = two.node.status().await.unwrap();
        assert_eq!((status.dropped, status.writes), (0, count));
        assert!(status.commits < count / 4, "{} commits", status.commits);
    });
}

#[test]
fn a_member_that_lost_its_folder_rejoins_with_a_new_key() {
    local(async {
        let mut system = System::new(2);
        let mut one = system.start(1).await;
        let two = system.start(2).await;
        assert!(one.ping(system.id(2), 1).await.is_some());
        two.node.stop().await.unwrap();
        let former = system.id(2);
        std::fs::remove_dir_all(system.folder.path().join("2")).unwrap();
        system.members[1].key = Identity::load_or_create(&system.folder.path().join("2")).unwrap().key();
        one.node.admit(system.member(2).clone()).await.unwrap();
        assert_eq!((one.node.id_of(2), one.node.number_of(former)), (Some(system.id(2)), None));
        let _two = system.start(2).await;
        assert_eq!(one.ping(system.id(2), 2).await, Some(1), "its disk was lost");
    });
}

#[test]
fn the_error_for_a_locked_folder_names_the_owning_process() {
    local(async {
        let system = System::new(2);
        let (two, _) = system.spawn_second();
        let error = Node::<Ping>::start(system.settings(2), ()).await.err().unwrap();
        let process = two.child.id().to_string();
        assert!(matches!(&error, NodeError::InUse { process: user, .. } if *user == process), "{error}");
        assert!(error.to_string().contains(&format!("is in use by process {process}; stop that process")), "{error}");
    });
}

#[test]
fn inconsistent_member_lists_are_rejected() {
    local(async {
        let system = System::new(3);
        let start = |change: fn(&mut NodeSettings)| {
            let mut settings = system.settings(1);
            change(&mut settings);
            async move { Node::<Ping>::start(settings, ()).await.err() }
        };
        let refused = start(|settings| settings.number = 4).await;
        assert!(matches!(refused, Some(NodeError::OtherNumber { number: 4, .. })), "{refused:?}");
        let refused = start(|settings| settings.members[2].number = 1).await;
        assert!(
            matches!(refused, Some(NodeError::Twice { number: 1, .. } | NodeError::OtherNumber { .. })),
            "{refused:?}"
        );
        let refused = start(|settings| settings.members[2].number = 2).await;
        assert!(matches!(refused, Some(NodeError::Twice { number: 2, .. })), "{refused:?}");
        let refused = start(|settings| settings.members[2].key = settings.members[1].key).await;
        assert!(matches!(refused, Some(NodeError::Twice { number: 3, .. })), "{refused:?}");
        assert!(start(|_| {}).await.is_none());
    });
}

#[test]
fn unread_indications_apply_back_pressure_without_loss() {
    local(async {
        let system = System::new(1);
        let mut one = system.start(1).await;
        one.boot().await;
        for _ in 0..3 {
            one.node.request(Request::Chatter(3_000)).await.unwrap();
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
        // The node has handled two requests and the third is queued. The request queue has its own bound.
        let mut waiting = 0;
        while one.node.try_request(Request::Chatter(0)).is_ok() {
            waiting += 1;
        }
        assert!((1..=rumormill_net::node::MAX_REQUESTS).contains(&waiting), "{waiting}");
        assert!(matches!(one.node.try_request(Request::Neighbors), Err(RequestError::Full(Request::Neighbors))));
        for number in (0..3).flat_map(|_| 0..3_000) {
            assert_eq!(one.indications.recv().await, Some(Indication::Chatter(number)));
        }
    });
}

#[test]
fn stopping_a_node_releases_its_port_even_if_its_inbox_is_full() {
    local(async {
        let system = System::new(2);
        let one = system.start(1).await;
        let mut two = system.start(2).await;
        assert!(two.link(system.id(1), Link::Up).await);
        // Node 1's indication queue is full, so it takes no messages and its inbox fills.
        one.node.request(Request::Chatter(10_000)).await.unwrap();
        for number in 0..4_000 {
            two.node.request(Request::Ping(system.id(1), number)).await.unwrap();
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
        one.node.stop().await.unwrap();
        assert!(std::net::UdpSocket::bind(one.node.address()).is_ok());
        system.start(1).await;
    });
}

#[test]
fn a_node_stops_when_asked_when_dropped_and_when_its_protocol_panics() {
    local(async {
        let system = System::new(1);
        let one = system.start(1).await;
        one.node.stop().await.unwrap();
        assert!(one.node.request(Request::Neighbors).await.is_err());
        assert!(matches!(one.node.try_request(Request::Neighbors), Err(RequestError::Stopped(_))));
        assert!(one.node.admit(system.member(1).clone()).await.is_err());

        let TestNode { node, mut indications } = system.start(1).await;
        drop(node);
        while indications.recv().await.is_some() {}

        let one = loop {
            // The previous node may still be releasing its folder.
            match Node::<Ping>::start(system.settings(1), ()).await {
                Ok((node, indications)) => break TestNode { node, indications },
                Err(error) => assert!(matches!(error, NodeError::InUse { .. }), "{error}"),
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        };
        one.node.request(Request::Panic).await.unwrap();
        let error = one.node.ended().await.unwrap_err();
        assert_eq!(error.to_string(), "the protocol panicked: as asked");
    });
}

#[test]
fn node_handle_works_across_threads() {
    let system = System::new(2);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(async {
        let (node, indications) = Node::<Ping>::start_on_thread(system.settings(1), ()).await.unwrap();
        let mut one = TestNode { node, indications };
        let (other, _said) = Node::<Ping>::start_on_thread(system.settings(2), ()).await.unwrap();
        let (to, asker) = (system.id(2), one.node.clone());
        tokio::spawn(async move { asker.request(Request::Ping(to, 7)).await }).await.unwrap().unwrap();
        let pong = Indication::Pong { from: to, number: 7, answered: 1 };
        assert!(one.wait_for(|indications| (indications == pong).then_some(())).await.is_some());
        other.stop().await.unwrap();
        one.node.stop().await.unwrap();
        let refused =
            Node::<Ping>::start_on_thread(NodeSettings::new("ping", "/dev/null/node", 1, reserve_address()), ());
        assert!(matches!(refused.await.err(), Some(NodeError::Folder { .. })));
    });
}
