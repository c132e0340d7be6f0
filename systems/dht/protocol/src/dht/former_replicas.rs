//! Forwarding of writes to former replicas.
//!
//! A join pushes a range's last replica out of the preference list. That node keeps its coverage until it has handed
//! the range off, so it would report newer keys as missing if it outlived the replicas, or restarted before them.
//! After every change of its neighbors, an owner therefore forwards writes to its other successors. Each of them
//! stores the copy if it covers the key, or asks the owner to stop if it covers none of the owner's keys.

use rumormill_core::{Context, PeerId};

use super::message::FORWARDED;
use super::{Dht, InjectedBug, Message, ReplicaBatch};
use crate::ring::{Id, Node};

impl Dht {
    /// Assumes that each successor after the replicas still covers some of this node's keys.
    pub(super) fn reset_former_replicas(&mut self, cx: &Context<'_, Self>) {
        if self.tracks_coverage(cx) && cx.config.flaw != Some(InjectedBug::NoForwarding) {
            let others = self.ring.neighbors().successors().iter().skip(cx.config.replication_factor - 1);
            self.former_replicas = others.map(|node| node.peer()).collect();
        }
    }

    /// Forwards a key's versions, if this node may own the key.
    pub(super) fn forward_to_former_replicas(&self, cx: &mut Context<'_, Self>, key: Id) {
        let may_own = self.ring.neighbors().predecessor().is_none() || self.ring.owns(key);
        if self.former_replicas.is_empty() || !may_own {
            return;
        }
        let Some(versions) = self.key_store.read(cx, key) else { return };
        let copies = ReplicaBatch { copies: vec![(key, versions)], now: cx.now };
        cx.send_all(self.former_replicas.iter().copied(), &Message::Push { ticket: FORWARDED, copies });
    }

    pub(super) fn handle_forwarded(&mut self, cx: &mut Context<'_, Self>, owner: PeerId, copies: ReplicaBatch) {
        let mut is_former_replica = self.covers(cx, Node::new(owner, 0).id());
        for (key, versions) in copies.received(cx.now) {
            if self.covers(cx, key) {
                self.repair(cx, key, versions);
                is_former_replica = true;
            }
        }
        if !is_former_replica {
            cx.send(owner, Message::PushAck { ticket: FORWARDED });
        }
    }
}
