//! The choking algorithm: selects the neighbors that a peer uploads to.
//!
//! Cohen, "Incentives Build Robustness in BitTorrent", 2003, section 3. Only a few neighbors are unchoked at a time, so
//! that each gets a high rate. The fastest uploaders are preferred (tit-for-tat), which rewards uploading. One
//! optimistic unchoke bootstraps peers that have nothing yet and discovers better partners.

use std::cmp::Reverse;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::exchange::Exchange;
use super::{Behavior, Swarm};

/// The times of the next rechoke and optimistic unchoke, and the optimistically unchoked peer.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Choker {
    next_round: Instant,
    #[serde(rename = "next_chance")]
    next_optimistic: Instant,
    #[serde(rename = "lucky")]
    optimistic: Option<PeerId>,
}

impl Exchange {
    /// Reselects the unchoked neighbors (every 10 s by default), and rotates the optimistic unchoke (every 30 s).
    pub(super) fn rechoke(&mut self, cx: &mut Context<'_, Swarm>) {
        if cx.now < self.slots.next_round {
            return;
        }
        self.slots.next_round = cx.now + cx.config.rechoke_every;
        let Some(regular) = self.slot_count(cx).checked_sub(1) else { return };
        let best = self.best(cx);
        if cx.now >= self.slots.next_optimistic || !self.slots.optimistic.is_some_and(|peer| best.contains(&peer)) {
            self.slots.next_optimistic = cx.now + cx.config.optimistic_unchoke_every;
            self.slots.optimistic = cx.rng.choose(best.get(regular..).unwrap_or_default()).copied();
        }
        let optimistic = self.slots.optimistic;
        let chosen = best.iter().copied().filter(|&peer| Some(peer) != optimistic).take(regular).chain(optimistic);
        let chosen: Vec<PeerId> = chosen.collect();
        let all: Vec<PeerId> = self.neighbors.keys().copied().collect();
        for peer in all {
            self.serve(cx, peer, chosen.contains(&peer));
        }
        for neighbor in self.neighbors.values_mut() {
            neighbor.received.turn();
            neighbor.sent.turn();
        }
        self.fill_slots(cx);
    }

    /// Fills free upload slots by unchoking the highest-ranked interested neighbors.
    pub(super) fn fill_slots(&mut self, cx: &mut Context<'_, Swarm>) {
        let idle = |peer: &PeerId| self.neighbors[peer].served && !self.neighbors[peer].wants;
        let idle: Vec<PeerId> = self.neighbors.keys().copied().filter(idle).collect();
        idle.into_iter().for_each(|peer| self.serve(cx, peer, false));
        let served = self.neighbors.values().filter(|neighbor| neighbor.served).count();
        let free = self.slot_count(cx).saturating_sub(served);
        if free > 0 {
            let waiting = self.best(cx).into_iter().filter(|peer| !self.neighbors[peer].served);
            let next: Vec<PeerId> = waiting.take(free).collect();
            next.into_iter().for_each(|peer| self.serve(cx, peer, true));
        }
    }

    fn slot_count(&self, cx: &Context<'_, Swarm>) -> usize {
        if self.behavior == Behavior::Selfish { 0 } else { cx.config.upload_slots as usize }
    }

    /// Ranks the interested neighbors by how much they recently uploaded to this peer, breaking ties at random. A
    /// seeder ranks them by how much they downloaded instead, because fast downloaders spread the content fastest.
    fn best(&self, cx: &mut Context<'_, Swarm>) -> Vec<PeerId> {
        let is_complete = self.is_complete();
        let wanting = self.neighbors.iter().filter(|(_, neighbor)| neighbor.wants);
        let mut ranked: Vec<(Reverse<u64>, PeerId)> = wanting
            .map(|(&peer, neighbor)| {
                let flow = if is_complete { neighbor.sent } else { neighbor.received };
                (Reverse(flow.recent()), peer)
            })
            .collect();
        cx.rng.shuffle(&mut ranked);
        ranked.sort_by_key(|&(flow, _)| flow);
        ranked.into_iter().map(|(_, peer)| peer).collect()
    }

    /// Chokes or unchokes a neighbor, and notifies it of a change.
    fn serve(&mut self, cx: &mut Context<'_, Swarm>, peer: PeerId, serves: bool) {
        if let Some(neighbor) = self.neighbors.get_mut(&peer)
            && neighbor.served != serves
        {
            neighbor.served = serves;
            self.send_status(cx, peer, Vec::new());
        }
    }
}
