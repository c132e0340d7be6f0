//! Records a node's routing state and owned ranges in the trace, from which the web UI draws the ring.

use rumormill_core::Context;
use serde::Serialize;

use super::chord::Neighbors;
use super::config::Overlay;
use super::pending_lookups::Purpose;
use super::{Id, Node, Phase, Ring};

/// Hashes of the neighbors (`near`) and routing table (`far`) last written to the trace, for change detection.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Shown {
    near: u64,
    far: u64,
}

impl Ring {
    /// Records the first virtual node's position for the web UI, which draws identifier 0 at the top of the ring.
    pub(super) fn show_position(&self, cx: &mut Context<'_, Self>) {
        cx.place_on_ring(share(self.node().id()));
    }

    /// Records changes to the first virtual node's neighbors, the routing table and all owned ranges.
    pub(super) fn show(&mut self, cx: &mut Context<'_, Self>) {
        let owns = self.phase == Phase::Member && cx.config.overlay == Overlay::Chord;
        let known = self.fingers.nodes().chain(self.buckets.nodes());
        let far = known.fold(0, |sum: u64, node| sum.wrapping_add(node.id().digest()));
        let now = Shown { near: self.virtual_nodes.digest() ^ u64::from(owns), far };
        let before = std::mem::replace(&mut self.shown, now);
        if now.near != before.near {
            cx.relate("successor", self.neighbors().successors().iter().map(|node| node.peer()));
            cx.relate("predecessor", self.neighbors().predecessor().map(Node::peer));
            cx.cover(self.virtual_nodes.iter().filter(|_| owns).filter_map(owned));
        }
        if now.far != before.far {
            let (name, mut peers): (_, Vec<_>) = match cx.config.overlay {
                Overlay::Chord => ("finger", self.fingers.nodes().map(Node::peer).collect()),
                Overlay::Kademlia => ("contact", self.buckets.nodes().map(Node::peer).collect()),
            };
            peers.dedup();
            cx.relate(name, peers);
        }
    }
}

impl Ring {
    /// Whether a lookup is traced as an operation of its own. Without synthetic load, the ring is embedded in another
    /// protocol, and its lookups are traced as part of that protocol's operations.
    fn is_operation(&self, cx: &Context<'_, Self>, purpose: Purpose) -> bool {
        purpose.is_for_client() && cx.config.lookups(self.seat.peerid) > 0
    }

    pub(super) fn show_lookup(&self, cx: &mut Context<'_, Self>, key: Id, purpose: Purpose) {
        if self.is_operation(cx, purpose) {
            cx.begin_lookup(key.digest(), share(key), format_args!("lookup {key:?}"));
        }
    }

    /// Records in the trace that a lookup ended: with the owner and hop count in `found`, or as a failure if `None`.
    pub(super) fn show_owner(&self, cx: &mut Context<'_, Self>, key: Id, purpose: Purpose, found: Option<(Node, u32)>) {
        match found {
            _ if !self.is_operation(cx, purpose) => {}
            Some((owner, hops)) => {
                let (owner, plural) = (cx.peer_number(owner.peer()).unwrap_or(0), if hops == 1 { "" } else { "s" });
                cx.end_operation(key.digest(), format_args!("peer {owner}, {hops} hop{plural}"));
            }
            None => cx.fail_operation(key.digest(), "no owner found"),
        }
    }
}

/// Returns the arc that a virtual node owns, if it is known.
fn owned(place: &Neighbors) -> Option<(f64, f64)> {
    match place.predecessor() {
        Some(before) => Some((share(before.id()), share(place.me().id()))),
        None => place.successors().is_empty().then_some((0.0, 1.0)),
    }
}

/// Returns an identifier's position as a fraction of the ring, from 0 to 1.
pub(crate) fn share(id: Id) -> f64 {
    id.digest() as f64 / u64::MAX as f64
}
