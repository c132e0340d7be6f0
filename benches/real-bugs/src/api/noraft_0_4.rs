//! The calls of noraft 0.4 and 0.5 that later versions have changed.

use super::library::{Log, Message, Node, NodeId, Term};

pub fn restart(id: NodeId, generation: u64, term: Term, voted_for: Option<NodeId>, log: Log) -> Node {
    Node::restart(id, generation.into(), term, voted_for, log)
}

pub fn handle_message(node: &mut Node, message: &Message) {
    node.handle_message(message);
}
