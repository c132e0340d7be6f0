//! A real node refuses to run with an injected bug, even if the bug is in an embedded protocol.

use rumormill::community::{self, Application, CommunityId, Config, InjectedBug, Master, MessageType};
use rumormill::core::{Launch, Parameters, Value};
use rumormill::net::{Node, NodeSettings};
use rumormill::protocols::raft::ReplicatedLog;

use crate::support::folder;

#[tokio::test]
async fn a_node_that_embeds_raft_refuses_an_injected_bug() {
    let parameters = [
        ("peers", Value::Count(1)),
        ("entries", Value::PerPeer([1].into())),
        ("bug", Value::Text("forgets-votes".into())),
    ];
    let config = ReplicatedLog::config(&Parameters(parameters.map(|(name, value)| (name.into(), value)).into()));
    let folder = folder();
    let settings = NodeSettings::new("raft", folder.path(), 1, ([127, 0, 0, 1], 0).into());
    let (node, _indications) = Node::<ReplicatedLog>::start_on_thread(settings, config.unwrap()).await.unwrap();
    let error = node.ended().await.unwrap_err().to_string();
    assert!(error.contains("the injected bug ForgetsVotes is only for experiments"), "{error}");
}

#[tokio::test]
async fn a_community_node_refuses_an_injected_bug() {
    struct Idle;
    impl Application for Idle {
        const TYPES: &'static [MessageType] = &[];
    }
    let mut config = Config::new(Idle::TYPES, Master::None(CommunityId([1; 20]))).unwrap();
    config.bug = Some(InjectedBug::NoTieBreak);
    let folder = folder();
    let started = community::Node::start(Idle, config, folder.path(), "127.0.0.1:0".parse().unwrap()).await;
    let error = started.err().unwrap().to_string();
    assert!(error.contains("the injected bug NoTieBreak is only for experiments"), "{error}");
}
