//! Puts the events of several hosts into causal order.
//!
//! A host's estimated clock can be off by half a round trip, and its trace can lag. An event is therefore held until
//! its cause arrives, and is timestamped no earlier than its cause or its predecessor (Lamport's clock condition).

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::trace::{Event, EventId, Kind};

/// How long an event waits for its cause. The cause may never arrive if its process is paused or dropped the event.
const WAIT: Duration = Duration::from_secs(3);

/// The number of buffered events beyond which none waits for a cause that has not arrived.
const WAITING_MAX: usize = 500_000;

/// The capacity of each of the two maps in `sends`. When the current map is full, the older one is discarded.
const SENDS_KEPT: usize = 1 << 19;

#[derive(Default)]
pub(crate) struct CausalOrder {
    peers: BTreeMap<u32, PeerQueue>,
    /// The blocked peers, as (event that the peer is waiting for, peer).
    blocked: BTreeSet<(EventId, u32)>,
    waiting: usize,
    /// The timestamps of recent sends, in two maps: the current one and the previous one.
    sends: [HashMap<EventId, Instant>; 2],
    now: Instant,
}

/// One peer's events, in increasing order of id.
#[derive(Default)]
struct PeerQueue {
    /// Buffered events with their arrival times.
    waiting: VecDeque<(Instant, Event)>,
    /// The highest id that has been emitted.
    last: Option<EventId>,
    /// The timestamp of the latest event that has been emitted.
    time: Instant,
}

impl CausalOrder {
    /// Adds an event, and emits every event that is no longer blocked.
    pub fn push(&mut self, event: Event, out: &mut impl FnMut(Event)) {
        let peer = event.id.peerid();
        let queue = self.peers.entry(peer).or_default();
        queue.waiting.push_back((self.now, event));
        self.waiting += 1;
        if queue.waiting.len() == 1 {
            self.release(vec![peer], out);
        }
    }

    /// Advances the clock, and emits the events whose wait has timed out.
    pub fn advance(&mut self, now: Instant, out: &mut impl FnMut(Event)) {
        self.now = now;
        let peers = std::mem::take(&mut self.blocked).into_iter().map(|(_, peer)| peer).collect();
        self.release(peers, out);
    }

    /// Emits the events of these peers until each is blocked, and then those of the peers that this has unblocked.
    fn release(&mut self, mut peers: Vec<u32>, out: &mut impl FnMut(Event)) {
        while let Some(peer) = peers.pop() {
            loop {
                if let Some(cause) = self.awaited_cause(peer) {
                    self.blocked.insert((cause, peer));
                    break;
                }
                let Some(event) = self.take(peer) else { break };
                let woken = self.blocked.extract_if((EventId::new(peer, 0), 0)..=(event.id, u32::MAX), |_| true);
                peers.extend(woken.map(|(_, peer)| peer));
                out(event);
            }
        }
    }

    /// Returns the event of another peer that must be emitted before this peer's next event, if there is one.
    fn awaited_cause(&self, peer: u32) -> Option<EventId> {
        let (arrived, next) = self.peers.get(&peer)?.waiting.front()?;
        let cause = next.cause?;
        if cause.peerid() == peer || cause.peerid() == 0 {
            return None;
        }
        if let Some(source) = self.peers.get(&cause.peerid()) {
            let is_emitted = source.last >= Some(cause);
            let is_dropped = source.waiting.front().is_some_and(|(_, first)| first.id > cause);
            if is_emitted || is_dropped {
                return None;
            }
            // The timeout does not apply if the cause is already buffered.
            if source.waiting.back().is_some_and(|(_, last)| last.id >= cause) {
                return Some(cause);
            }
        }
        let may_wait = self.now.since(*arrived) < WAIT && self.waiting <= WAITING_MAX;
        if may_wait { Some(cause) } else { None }
    }

    /// Pops a peer's next event, advancing its timestamp if causality requires it.
    fn take(&mut self, peer: u32) -> Option<Event> {
        let queue = self.peers.get_mut(&peer)?;
        let (_, mut event) = queue.waiting.pop_front()?;
        self.waiting -= 1;
        let sent = event.cause.and_then(|cause| self.sends.iter().find_map(|sends| sends.get(&cause).copied()));
        event.time = event.time.max(queue.time).max(sent.unwrap_or_default());
        queue.time = event.time;
        queue.last = queue.last.max(Some(event.id));
        if event.kind == Kind::Sent {
            if self.sends[0].len() >= SENDS_KEPT {
                self.sends.swap(0, 1);
                self.sends[0].clear();
            }
            self.sends[0].insert(event.id, event.time);
        }
        Some(event)
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::{PeerId, Rng};

    use super::*;

    fn event(peer: u32, count: u64, time: u64, cause: Option<EventId>) -> Event {
        let kind = if cause.is_some() { Kind::Delivered } else { Kind::Sent };
        let mut event = Event::new(EventId::new(peer, count), Instant::from_nanos(time), PeerId(peer.into()), kind);
        event.cause = cause;
        event
    }

    #[test]
    fn deliveries_follow_their_sends_despite_clock_skew_and_lag() {
        for seed in 0..50 {
            let (mut rng, mut queues, mut sent) = (Rng::new(seed), [const { VecDeque::new() }; 4], Vec::new());
            let skews = [0; 4].map(|_| rng.below(100));
            for time in 0..200 {
                let peer = rng.below(4) as usize;
                let cause = rng.choose(&sent).copied().filter(|_| rng.chance(0.5));
                let event = event(peer as u32 + 1, time, time + skews[peer], cause);
                if cause.is_none() {
                    sent.push(event.id);
                }
                queues[peer].push_back(event);
            }
            let (mut order, mut out) = (CausalOrder::default(), Vec::new());
            while queues.iter().any(|queue| !queue.is_empty()) {
                let queue = &mut queues[rng.below(4) as usize];
                let batch = queue.drain(..queue.len().min(rng.below(30) as usize));
                for event in batch {
                    order.push(event, &mut |event| out.push(event));
                }
            }
            assert_eq!(out.len(), 200);
            for (index, event) in out.iter().enumerate() {
                let earlier =
                    |other: &&Event| Some(other.id) == event.cause || other.peer == event.peer && other.id < event.id;
                assert!(out[index..].iter().find(earlier).is_none(), "seed {seed}");
                assert!(out.iter().filter(earlier).all(|other| other.time <= event.time), "seed {seed}");
            }
        }
    }

    #[test]
    fn event_with_a_missing_cause_is_released_after_a_timeout() {
        let (mut order, mut out) = (CausalOrder::default(), Vec::new());
        order.push(event(1, 0, 5, Some(EventId::new(2, 7))), &mut |event| out.push(event));
        order.advance(Instant::ZERO + WAIT / 2, &mut |event| out.push(event));
        assert!(out.is_empty());
        order.advance(Instant::ZERO + WAIT, &mut |event| out.push(event));
        assert_eq!(out.len(), 1);
    }
}
