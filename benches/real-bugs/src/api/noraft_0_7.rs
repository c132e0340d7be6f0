//! The calls of noraft 0.7 that differ from those of earlier versions.

use super::library::{Log, Message, Node, NodeId, Term};

pub fn restart(id: NodeId, _generation: u64, term: Term, voted_for: Option<NodeId>, log: Log) -> Node {
    Node::restart(id, term, voted_for, log)
}

pub fn handle_message(node: &mut Node, message: &Message) {
    node.handle_message(message).expect("no peer is faulty or loses its disk");
}
