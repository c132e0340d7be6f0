//! Counts the messages between replicas and front ends within a time window of a run.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use rumormill_core::trace::{Event, EventId, Kind, Sink};
use rumormill_core::{Instant, PeerId};

/// The message counts of a run. They are correct only without message loss.
#[derive(Clone, Debug)]
pub(super) struct Tally {
    /// Whether updates spread by gossip rather than through consensus.
    is_lazy: bool,
    from: Instant,
    /// Length of the measurement window.
    pub(super) span: Duration,
    /// Number of updates that the front ends sent.
    pub(super) updates: u64,
    pub(super) queries: u64,
    /// Number of replies to the front ends' calls.
    pub(super) replies: u64,
    /// Number of consensus and barrier messages, including the messages that they triggered.
    pub(super) orders: u64,
    /// Number of gossip messages that carry their sender's own updates. `carried` counts those updates.
    pub(super) gossip_messages: u64,
    pub(super) carried: u64,
    /// All other messages, which are periodic: timestamps, low watermarks, relayed updates and heartbeats.
    pub(super) periodic: u64,
    pub(super) work: BTreeMap<PeerId, Work>,
    /// Latency of queries, measured at the front ends.
    pub(super) query_latency: Latency,
    pub(super) update_latency: Latency,
    /// Number of updates that each replica has accepted since the run began.
    accepted: BTreeMap<PeerId, u64>,
    /// For each (sender, receiver) pair, how many updates accepted by the sender were gossiped to the receiver.
    gossiped: BTreeMap<(PeerId, PeerId), u64>,
    in_flight: BTreeMap<EventId, Message>,
    /// The trace events that delivered a consensus or barrier message.
    consensus_events: BTreeSet<EventId>,
    /// Each front end's pending calls, as (whether the call is an update, send time).
    pending: BTreeMap<PeerId, VecDeque<(bool, Instant)>>,
}

/// The purpose of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Message {
    /// A call, and whether it is an update.
    Call(bool),
    Reply,
    /// Consensus or a barrier.
    Order,
    /// A gossip message. Contains the number of the sender's own updates that it carries.
    Gossip(u64),
    Periodic,
}

/// The work of one replica.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Work {
    /// Number of messages sent or received, excluding periodic ones.
    pub(super) messages: u64,
    /// The number of replies among `messages`.
    pub(super) answered: u64,
    /// Number of updates received by gossip, which the replica must also execute.
    pub(super) gossiped: u64,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Latency {
    count: u32,
    sum: Duration,
}

impl Latency {
    fn add(&mut self, took: Duration) {
        self.count += 1;
        self.sum += took;
    }

    /// Returns the mean in seconds.
    pub(super) fn mean(self) -> f64 {
        self.sum.as_secs_f64() / f64::from(self.count.max(1))
    }
}

impl Tally {
    /// Creates a tally for the window that starts at `from` and lasts `span`. `is_lazy` means that updates are causal.
    pub(super) fn new(replicas: u64, is_lazy: bool, from: Duration, span: Duration) -> Self {
        Self {
            is_lazy,
            from: Instant::ZERO + from,
            span,
            updates: 0,
            queries: 0,
            replies: 0,
            orders: 0,
            gossip_messages: 0,
            carried: 0,
            periodic: 0,
            work: (1..=replicas).map(|number| (PeerId(number), Work::default())).collect(),
            query_latency: Latency::default(),
            update_latency: Latency::default(),
            accepted: BTreeMap::new(),
            gossiped: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            consensus_events: BTreeSet::new(),
            pending: BTreeMap::new(),
        }
    }

    /// Returns the total number of calls (queries plus updates).
    pub(super) fn calls(&self) -> f64 {
        (self.updates + self.queries) as f64
    }

    /// Returns the busiest replica's work per call, in messages. Each gossiped update counts as `weight` messages.
    pub(super) fn busiest(&self, weight: f64) -> f64 {
        let of = |work: &Work| (work.messages as f64 + weight * work.gossiped as f64) / work.answered as f64;
        self.work.values().map(of).fold(0.0, f64::max)
    }

    fn classify(&mut self, event: &Event, other: PeerId) -> Message {
        let caused_by_consensus = event.cause.is_some_and(|cause| self.consensus_events.contains(&cause));
        match &*event.name {
            "query" => Message::Call(false),
            "update" => Message::Call(true),
            "reply" => Message::Reply,
            "AppendEntries" | "barrier" => Message::Order,
            // A heartbeat that announces a commit looks periodic, so classify it by the message that caused it.
            _ if caused_by_consensus => Message::Order,
            "gossip" => {
                let accepted = self.accepted.get(&event.peer).copied().unwrap_or_default();
                let gossiped = self.gossiped.insert((event.peer, other), accepted).unwrap_or_default();
                if accepted > gossiped { Message::Gossip(accepted - gossiped) } else { Message::Periodic }
            }
            _ => Message::Periodic,
        }
    }

    fn sent(&mut self, event: &Event, message: Message) {
        match message {
            Message::Call(true) => self.updates += 1,
            Message::Call(false) => self.queries += 1,
            Message::Reply => self.replies += 1,
            Message::Order => self.orders += 1,
            Message::Gossip(updates) => {
                self.gossip_messages += 1;
                self.carried += updates;
            }
            Message::Periodic => self.periodic += 1,
        }
        if let Some(work) = self.work.get_mut(&event.peer) {
            work.messages += u64::from(message != Message::Periodic);
            work.answered += u64::from(message == Message::Reply);
        }
    }

    fn delivered(&mut self, event: &Event, message: Message, pending: Option<(bool, Instant)>) {
        if let Some(work) = self.work.get_mut(&event.peer) {
            work.messages += u64::from(message != Message::Periodic);
            if let Message::Gossip(updates) = message {
                work.gossiped += updates;
            }
        }
        if let Some((is_update, at)) = pending {
            let took = if is_update { &mut self.update_latency } else { &mut self.query_latency };
            took.add(event.time.since(at));
        }
    }
}

impl Sink for Tally {
    fn event(&mut self, event: &Event) {
        let counts = event.time >= self.from && event.time < self.from + self.span;
        match (event.kind, event.other) {
            (Kind::Sent, Some(other)) => {
                let message = self.classify(event, other);
                self.in_flight.insert(event.id, message);
                if let Message::Call(is_update) = message {
                    self.pending.entry(event.peer).or_default().push_back((is_update, event.time));
                }
                if counts {
                    self.sent(event, message);
                }
            }
            (Kind::Delivered, Some(_)) => {
                let Some(message) = event.cause.and_then(|sent| self.in_flight.remove(&sent)) else { return };
                let mut pending = None;
                match message {
                    Message::Call(true) if self.is_lazy => *self.accepted.entry(event.peer).or_default() += 1,
                    Message::Order => _ = self.consensus_events.insert(event.id),
                    Message::Reply => pending = self.pending.get_mut(&event.peer).and_then(VecDeque::pop_front),
                    _ => {}
                }
                if counts {
                    self.delivered(event, message, pending);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::borrow::Cow;

    use super::*;

    /// Replays messages, each with a latency of 1 ms. A tuple holds the time in milliseconds, the sender, the receiver,
    /// the kind, and the index of the message whose delivery caused it.
    fn play(messages: &[(u64, u64, u64, &'static str, Option<u64>)]) -> Tally {
        let mut tally = Tally::new(2, true, Duration::from_millis(10), Duration::from_secs(1));
        let arrival = |place| EventId(1_000 + place);
        for (place, &(at, from, to, name, cause)) in (0..).zip(messages) {
            let mut event = Event::new(EventId(place), Instant::ZERO, PeerId(from), Kind::Sent);
            event.time = Instant::ZERO + Duration::from_millis(at);
            event.other = Some(PeerId(to));
            event.name = Cow::Borrowed(name);
            event.cause = cause.map(arrival);
            tally.event(&event);
            (event.peer, event.other) = (PeerId(to), Some(PeerId(from)));
            event.time = event.time + Duration::from_millis(1);
            (event.id, event.kind, event.cause) = (arrival(place), Kind::Delivered, Some(event.id));
            tally.event(&event);
        }
        tally
    }

    #[test]
    fn gossiped_updates_are_counted_once_per_receiver() {
        let tally = play(&[
            (1, 3, 1, "update", None),
            (11, 3, 1, "update", None),
            (12, 1, 3, "reply", Some(1)),
            (20, 1, 2, "gossip", None),
            (21, 1, 2, "gossip", None),
            (22, 2, 1, "gossip", None),
            (2_000, 1, 2, "gossip", None),
        ]);
        assert_eq!((tally.updates, tally.replies, tally.queries), (1, 1, 0), "the first call preceded the measurement");
        assert_eq!((tally.gossip_messages, tally.carried, tally.periodic), (1, 2, 2));
        let [first, second] = [1, 2].map(|peer| tally.work[&PeerId(peer)]);
        assert_eq!([(first.messages, first.gossiped), (second.messages, second.gossiped)], [(3, 0), (1, 2)]);
    }

    #[test]
    fn messages_triggered_by_consensus_count_as_consensus_traffic() {
        let tally = play(&[
            (20, 1, 2, "AppendEntries", None),
            (21, 2, 1, "AppendEntriesResponse", Some(0)),
            (22, 1, 2, "Heartbeat", Some(1)),
            (23, 2, 1, "AppendEntriesResponse", Some(2)),
            (30, 1, 2, "Heartbeat", None),
            (31, 2, 1, "AppendEntriesResponse", Some(4)),
            (40, 1, 2, "barrier", None),
            (41, 2, 1, "gossip", Some(6)),
        ]);
        assert_eq!((tally.orders, tally.periodic), (6, 2));
    }

    #[test]
    fn replies_are_matched_to_calls_in_order() {
        let tally = play(&[
            (11, 3, 1, "query", None),
            (15, 1, 3, "reply", Some(0)),
            (20, 3, 1, "update", None),
            (22, 1, 3, "reply", Some(2)),
        ]);
        assert_eq!([tally.query_latency.mean(), tally.update_latency.mean()], [0.005, 0.003]);
    }

    #[test]
    fn work_per_call_is_measured_at_the_most_loaded_replica() {
        let tally = play(&[
            (11, 3, 1, "query", None),
            (12, 1, 3, "reply", Some(0)),
            (13, 3, 2, "update", None),
            (14, 2, 3, "reply", Some(2)),
            (15, 2, 1, "gossip", None),
            (16, 1, 2, "gossip", None),
            (17, 3, 1, "query", None),
        ]);
        assert_eq!([tally.busiest(0.0), tally.busiest(2.0)], [4.0, 6.0]);
    }
}
