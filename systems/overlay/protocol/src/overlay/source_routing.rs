//! Source routing of packets over the overlay. The sender chooses the whole path, which prevents loops, and retransmits
//! over another path when no acknowledgement arrives.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;
use smallvec::SmallVec;

use super::map::Map;
use super::{Indication, Message, Overlay, Timer};

/// Maximum number of a node's packets in flight. Further ones are reported as lost.
const IN_FLIGHT_MAX: usize = 4_096;

/// Maximum number of transmissions of a packet.
const TRIES_MAX: u32 = 10;

/// The initial retransmission timeout. It doubles with each of the first four retransmissions.
const INITIAL_TIMEOUT: Duration = Duration::from_millis(1_500);

/// Number of received packets remembered for deduplication.
const SEEN_MAX: usize = 4_096;

const HOPS_MAX: usize = 64;

/// A packet's route: the intermediate nodes, followed by the destination.
type Path = SmallVec<PeerId, 4>;

/// Returns a path's intermediate nodes, or the destination if the path is a direct link.
fn intermediates(route: &[PeerId]) -> &[PeerId] {
    match route {
        [intermediates @ .., _] if !intermediates.is_empty() => intermediates,
        direct => direct,
    }
}

/// The state of a node's outgoing and incoming packets.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Traffic {
    open: BTreeMap<u64, Open>,
    next: u64,
    /// Cached best paths, valid while the link-state digest equals `paths_digest`.
    #[serde(rename = "ways")]
    paths: BTreeMap<PeerId, Option<Path>>,
    #[serde(rename = "ways_for")]
    paths_digest: u64,
    /// Recently received packets, as (source, sequence number). `order` lists them oldest first.
    seen: BTreeSet<(PeerId, u64)>,
    order: VecDeque<(PeerId, u64)>,
    /// Number of synthetic packets sent. `finished` counts those that were acknowledged or lost.
    sent: u64,
    #[serde(rename = "over")]
    pub(super) finished: u64,
}

/// A packet in flight.
#[derive(Clone, Debug, Serialize)]
struct Open {
    to: PeerId,
    bytes: Vec<u8>,
    tries: u32,
    /// The nodes to avoid in retransmissions, because a path through them timed out.
    avoided: Vec<PeerId>,
    /// The intermediate nodes of the last transmission, or the destination for a direct link.
    #[serde(rename = "way")]
    last_path: Path,
    since: Instant,
    is_load: bool,
}

impl Traffic {
    /// Sets the first sequence number. Numbers must not be reused after a restart, as old acks may still be in flight.
    pub(super) fn begin_at(&mut self, number: u64) {
        self.next = number;
    }

    /// Records a received packet. Returns `false` for a duplicate.
    fn is_new(&mut self, packet: (PeerId, u64)) -> bool {
        if !self.seen.insert(packet) {
            return false;
        }
        self.order.push_back(packet);
        if self.order.len() > SEEN_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.seen.remove(&oldest);
        }
        true
    }
}

impl Overlay {
    /// Sends a packet over the best path.
    pub(super) fn send(&mut self, cx: &mut Context<'_, Self>, to: PeerId, bytes: Vec<u8>, is_load: bool) {
        if self.traffic.open.len() >= IN_FLIGHT_MAX {
            return cx.indicate(Indication::Lost { to });
        }
        self.traffic.next += 1;
        let number = self.traffic.next;
        let open = Open { to, bytes, tries: 0, avoided: Vec::new(), last_path: Path::new(), since: cx.now, is_load };
        self.traffic.open.insert(number, open);
        self.transmit_packet(cx, number);
    }

    /// Sends or retransmits a packet. Retransmissions prefer a path that is node-disjoint from the earlier ones.
    pub(super) fn transmit_packet(&mut self, cx: &mut Context<'_, Self>, number: u64) {
        let Some(mut open) = self.traffic.open.remove(&number) else { return };
        if open.tries >= TRIES_MAX {
            cx.indicate(Indication::Lost { to: open.to });
            return self.finish_packet(cx, open.is_load);
        }
        open.avoided.extend(intermediates(&std::mem::take(&mut open.last_path)));
        let mut route = self.best_path(cx, open.to, &open.avoided);
        if route.is_none() && !open.avoided.is_empty() {
            // Every path has been tried. Start over, because a failed node may have recovered.
            open.avoided.clear();
            route = self.best_path(cx, open.to, &[]);
        }
        let mut used = open.avoided.clone();
        for copy in 1..=cx.config.disjoint_paths {
            let Some(next) = route.take() else { break };
            open.last_path.extend(intermediates(&next).iter().copied());
            used.extend(intermediates(&next));
            self.forward(cx, (cx.me, number), next, open.bytes.clone());
            if copy < cx.config.disjoint_paths {
                route = self.best_path(cx, open.to, &used);
            }
        }
        cx.set_timer(INITIAL_TIMEOUT * (1 << open.tries.min(4)), Timer::Parcel(number));
        open.tries += 1;
        self.traffic.open.insert(number, open);
    }

    /// Returns the cheapest path to `to` that bypasses the nodes in `avoided`.
    fn best_path(&mut self, cx: &Context<'_, Self>, to: PeerId, avoided: &[PeerId]) -> Option<Path> {
        let find = |this: &Self| Map::of(this, cx).path(cx, to, avoided).filter(|route| route.len() <= HOPS_MAX);
        if !avoided.is_empty() {
            return find(self).map(Path::from);
        }
        if std::mem::replace(&mut self.traffic.paths_digest, self.states.sum()) != self.states.sum() {
            self.traffic.paths.clear();
        }
        if let Some(known) = self.traffic.paths.get(&to) {
            return known.clone();
        }
        let route = find(self).map(Path::from);
        self.traffic.paths.insert(to, route.clone());
        route
    }

    /// Forwards a packet to its next hop, or delivers and acknowledges it if no hop remains.
    pub(super) fn forward(&mut self, cx: &mut Context<'_, Self>, of: (PeerId, u64), path: Path, bytes: Vec<u8>) {
        match path.first() {
            Some(&next) if path.len() <= HOPS_MAX => cx.send(next, Message::Packet { of, path, bytes }),
            Some(_) => {}
            None => {
                if self.traffic.is_new(of) {
                    cx.indicate(Indication::Got { from: of.0, bytes });
                }
                cx.send(of.0, Message::Arrived { number: of.1 });
            }
        }
    }

    /// Handles a packet's acknowledgement.
    pub(super) fn handle_arrived(&mut self, cx: &mut Context<'_, Self>, number: u64) {
        let Some(open) = self.traffic.open.remove(&number) else { return };
        cx.indicate(Indication::Arrived { to: open.to, tries: open.tries, took: cx.now.since(open.since) });
        self.finish_packet(cx, open.is_load);
    }

    fn finish_packet(&mut self, cx: &mut Context<'_, Self>, is_load: bool) {
        if is_load {
            self.traffic.finished += 1;
            self.report(cx);
        }
    }

    /// Sends the next packet of the synthetic load to a random node.
    pub(super) fn think(&mut self, cx: &mut Context<'_, Self>) {
        if self.traffic.sent >= cx.config.packets {
            return;
        }
        if let Some(&to) = cx.rng.choose(cx.neighbors) {
            self.traffic.sent += 1;
            self.send(cx, to, self.traffic.sent.to_be_bytes().to_vec(), true);
        }
        let pause = cx.rng.between(cx.config.think / 2, cx.config.think * 3 / 2);
        cx.set_timer(pause, Timer::Think);
    }
}
