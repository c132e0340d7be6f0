//! The network model, which decides whether and when a sent message arrives.
//!
//! A link's random numbers depend only on the run's seed, the sender and the sender's message count, not on shards or
//! on other peers. Partitions apply when a message is sent, so a message that is already in flight arrives
//! unless [`Fault::DropInFlight`] is in effect. Only latency affects a peer's messages to itself.

use std::sync::Arc;

use rumormill_core::plan::{self, Conditions, Fault, Timing};
use rumormill_core::rng::mix;
use rumormill_core::{Rng, time::nanos};

use crate::faults::{PeerSet, ScheduledFault};
use crate::limits::QUEUED_BYTES_PER_LINK;
use crate::peers::Sparse;

mod latency;
mod nat;

/// The minimum latency of the simulated network, 100 µs. Shorter latencies are raised to it.
pub use latency::LATENCY_MIN;
pub(crate) use latency::Model;

/// The number of times that a session sends a lost message again before it ends.
const RETRANSMISSIONS_MAX: u64 = 5;

/// The least latency of a stress run, in nanoseconds. Such a run has one shard, so it needs no lookahead.
const STRESS_LATENCY_MIN: u64 = 10_000;

/// How often a stress run can halve the planned latencies.
const HALVINGS_MAX: u64 = 8;

/// One shard's copy of the network state.
#[derive(Clone)]
pub(crate) struct Network {
    seed: u64,
    /// Has the seed of the earliest messages.
    pub(crate) start: plan::SharedStart,
    /// For servers: the first packet that the latest sender has sent at its instant. Their draws depend on the time, and
    /// not on the number of earlier packets, so that removing one call from a run leaves the timing of the others.
    burst: Option<Packet>,
    /// That of the last [`Fault::Retime`], and that entry.
    pub(crate) timing: Timing,
    retiming: Option<Arc<ScheduledFault>>,
    model: Model,
    /// How often most latencies are halved, once the shared start is over.
    halvings: u32,
    /// The default conditions, for links without an override.
    conditions: Conditions,
    /// Whether no fault or link condition other than latency is in effect, which enables the fast path.
    plain: bool,
    partition: Option<Arc<ScheduledFault>>,
    cuts: Vec<Arc<ScheduledFault>>,
    links: Vec<Arc<ScheduledFault>>,
    drop_in_flight: Option<Arc<ScheduledFault>>,
    pub(crate) nats: nat::Nats,
    /// Whether a message that is lost at random is sent again, as in a session.
    pub(crate) retransmits: bool,
    /// The time at which each bandwidth-limited link has drained its queue, keyed by sender and receiver. Receiver 0
    /// denotes the sender's uplink, which all its links share.
    busy_until: Sparse<u64>,
}

/// The outcome of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// The message arrives at this time.
    Arrives(u64),
    /// The message is duplicated and arrives at both times.
    Duplicated(u64, u64),
    Lost(Loss),
}

/// Why a message is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    /// Random loss.
    Link,
    /// A partition or cut separates sender and receiver.
    Cut,
    /// The link's queue is full.
    Full,
    /// The receiver does not exist.
    UnknownReceiver,
    /// The message exceeds the protocol's size limit.
    TooLong,
    /// The receiver is down.
    Down,
    /// The receiver's queue is full.
    Waiting,
    /// An intercept dropped the message.
    Intercepted,
    /// The receiver's NAT has no mapping for the message.
    Nat,
    /// The message's session has ended, or its sender has none.
    Disconnected,
}

impl Loss {
    /// Returns the reason shown in traces.
    pub(crate) const fn text(self) -> &'static str {
        match self {
            Self::Link => "random loss",
            Self::Cut => "partitioned",
            Self::Full => "link queue full",
            Self::UnknownReceiver => "unknown receiver",
            Self::TooLong => "message too large",
            Self::Down => "receiver down",
            Self::Waiting => "receiver queue full",
            Self::Intercepted => "dropped by the plan",
            Self::Nat => "no NAT mapping",
            Self::Disconnected => "disconnected",
        }
    }
}

/// The attributes of a message that the network model uses.
#[derive(Clone, Copy)]
pub(crate) struct Packet {
    pub(crate) time: u64,
    pub(crate) from: u32,
    pub(crate) to: u32,
    /// The sender's message sequence number.
    pub(crate) sequence: u32,
    pub(crate) bytes: u32,
}

impl Network {
    pub(crate) fn new(seed: u64, plan: &plan::Network) -> Self {
        let mut network = Self {
            seed: mix(seed ^ 0x6e65_7477_6f72_6b21),
            start: plan::SharedStart { seed, until: 0 },
            burst: None,
            timing: Timing::default(),
            retiming: None,
            model: Model::new(&plan.latency),
            halvings: 0,
            conditions: plan.conditions,
            plain: false,
            partition: None,
            cuts: Vec::new(),
            links: Vec::new(),
            drop_in_flight: None,
            nats: nat::Nats::default(),
            retransmits: false,
            busy_until: Sparse::default(),
        };
        network.update_fast_path();
        network
    }

    pub(crate) fn sharing(self, start: Option<plan::SharedStart>) -> Self {
        Self { start: start.map_or(self.start, |it| plan::SharedStart { seed: mix(!it.seed), ..it }), ..self }
    }

    pub(crate) fn draw_by_time(&mut self) {
        self.burst = Some(Packet { time: 0, from: 0, to: 0, sequence: 0, bytes: 0 });
    }

    /// Draws the scale of a stress run's latencies. Some races need a whole transaction within one sync of a disk.
    pub(crate) fn speed_up(&mut self) {
        self.halvings = Rng::new(self.seed).below(HALVINGS_MAX + 1) as u32;
    }

    /// Applies a network fault, and ignores any other fault.
    pub(crate) fn apply(&mut self, scheduled: &Arc<ScheduledFault>) {
        match &scheduled.fault {
            Fault::Partition { .. } => self.partition = Some(Arc::clone(scheduled)),
            Fault::Cut { .. } => self.cuts.push(Arc::clone(scheduled)),
            Fault::Link { from, to, .. } => {
                // The latest fault for a link wins, so an earlier one for the same links can be removed.
                self.links
                    .retain(|link| !matches!(&link.fault, Fault::Link { from: f, to: t, .. } if f == from && t == to));
                self.links.push(Arc::clone(scheduled));
            }
            Fault::DropInFlight => self.drop_in_flight = Some(Arc::clone(scheduled)),
            Fault::Nat { .. } => self.nats.apply(scheduled),
            Fault::Heal => {
                self.drop_in_flight = None;
                self.partition = None;
                self.cuts.clear();
                self.links.clear();
            }
            Fault::Conditions(conditions) => self.conditions = *conditions,
            Fault::Retime(timing) => (self.timing, self.retiming) = (*timing, Some(Arc::clone(scheduled))),
            _ => return,
        }
        self.update_fast_path();
    }

    /// Returns the active faults. Applying them in this order rebuilds the network state.
    pub(crate) fn applied(&self) -> impl Iterator<Item = &Arc<ScheduledFault>> {
        let obstacles = self.partition.iter().chain(&self.cuts).chain(&self.links).chain(&self.drop_in_flight);
        obstacles.chain(&self.nats.faults).chain(&self.retiming)
    }

    pub(crate) fn drops_in_flight(&self) -> bool {
        self.drop_in_flight.is_some()
    }

    pub(crate) fn conditions(&self) -> Conditions {
        self.conditions
    }

    pub(crate) fn set_conditions(&mut self, conditions: Conditions) {
        self.conditions = conditions;
        self.update_fast_path();
    }

    /// Returns the drain times of link queues and the expiry times of NAT mappings, unordered, for a snapshot.
    pub(crate) fn queues(&self) -> impl Iterator<Item = (u64, u64)> {
        self.busy_until.iter().chain(&self.nats.entries).map(|(&link, &until)| (link, until))
    }

    /// Restores the link queues and NAT mappings from a snapshot.
    pub(crate) fn restore_queues<'a>(&mut self, queues: impl Iterator<Item = &'a (u64, u64)>) {
        for &(key, until) in queues {
            if nat::is_entry(key) { &mut self.nats.entries } else { &mut self.busy_until }.insert(key, until);
        }
    }

    fn update_fast_path(&mut self) {
        self.plain = self.conditions == Conditions::default()
            && self.partition.is_none()
            && self.cuts.is_empty()
            && self.links.is_empty()
            && self.nats.is_empty();
    }

    /// Decides whether and when a message arrives.
    #[inline]
    pub(crate) fn fate(&mut self, packet: Packet) -> Fate {
        if let Some(first) = self.burst.as_mut().filter(|first| (first.time, first.from) != (packet.time, packet.from))
        {
            *first = packet;
        }
        let (latency, draw) = self.latency(packet);
        if self.plain || packet.from == packet.to {
            return Fate::Arrives(packet.time + latency);
        }
        self.fate_with_faults(packet, latency, draw)
    }

    /// Returns a message's arrival time based on latency alone, ignoring faults.
    pub(crate) fn plain_arrival(&self, packet: Packet) -> u64 {
        packet.time + self.latency(packet).0
    }

    /// Returns a message's latency, and the RNG for the remaining random decisions about that message.
    #[inline]
    fn latency(&self, packet: Packet) -> (u64, Rng) {
        let is_starting = packet.time < self.start.until;
        let seed = if is_starting { self.timing.vary_start(self.start.seed) } else { self.timing.vary(self.seed) };
        let (seed, sequence) = match &self.burst {
            Some(first) => (mix(seed ^ mix(packet.time)), packet.sequence.wrapping_sub(first.sequence)),
            None => (seed, packet.sequence),
        };
        let mut draw = Rng::new(seed ^ (u64::from(packet.from) << 32 | u64::from(sequence)));
        let latency = self.model.latency(&mut draw, packet.from, packet.to);
        if self.halvings == 0 || is_starting {
            return (latency, draw);
        }
        // Every other message is spared one more halving, which gives a heavy tail up to the planned latency.
        let halvings = self.halvings.saturating_sub(draw.next_u64().trailing_zeros());
        ((latency >> halvings).max(STRESS_LATENCY_MIN), draw)
    }

    /// The slow path of `fate`, which applies NATs, partitions and link conditions.
    fn fate_with_faults(&mut self, packet: Packet, latency: u64, mut draw: Rng) -> Fate {
        if !self.nats.is_empty() && !self.nats.send(packet.time, packet.from, packet.to) {
            return Fate::Lost(Loss::Nat);
        }
        if self.is_cut(packet.from, packet.to) {
            return Fate::Lost(Loss::Cut);
        }
        let conditions = self.conditions_of(packet.from, packet.to);
        let mut leaves = packet.time;
        for (limit, to) in [(conditions.upload, 0), (conditions.bandwidth, packet.to)] {
            let Some(bandwidth) = limit else { continue };
            self.evict_idle_links(packet.time);
            match self.queue(Packet { time: leaves, to, ..packet }, bandwidth) {
                Some(sent) => leaves = sent,
                None => return Fate::Lost(Loss::Full),
            }
        }
        let tries = if self.retransmits { 1 + RETRANSMISSIONS_MAX } else { 1 };
        let Some(losses) = (0..tries).find(|_| !draw.chance(conditions.loss)) else { return Fate::Lost(Loss::Link) };
        // A sender notices each loss after one and a half round trips.
        leaves = leaves.saturating_add(3 * latency * losses);
        let first = leaves.saturating_add(latency + extra(&conditions, &mut draw));
        if !draw.chance(conditions.duplication) {
            return Fate::Arrives(first);
        }
        let again = self.model.latency(&mut draw, packet.from, packet.to);
        Fate::Duplicated(first, leaves.saturating_add(again + extra(&conditions, &mut draw)))
    }

    /// Returns whether a partition or cut blocks messages from `from` to `to`.
    pub(crate) fn is_cut(&self, from: u32, to: u32) -> bool {
        if self.partition.as_ref().is_some_and(|scheduled| scheduled.sets().separates(from, to)) {
            return true;
        }
        self.cuts.iter().any(|scheduled| {
            let both = matches!(scheduled.fault, Fault::Cut { both: true, .. });
            let joins = |sets: &[PeerSet], from, to| sets[0].contains(from) && sets[1].contains(to);
            let sets = scheduled.sets().all();
            joins(sets, from, to) || both && joins(sets, to, from)
        })
    }

    /// Returns the conditions of the latest fault that matches a link, or else the network's defaults.
    fn conditions_of(&self, from: u32, to: u32) -> Conditions {
        let own = self.links.iter().rev().find(|scheduled| {
            let sets = scheduled.sets().all();
            sets[0].contains(from) && sets[1].contains(to)
        });
        match own.map(|scheduled| &scheduled.fault) {
            Some(Fault::Link { conditions: Some(conditions), .. }) => *conditions,
            _ => self.conditions,
        }
    }

    /// Evicts idle links when the table of link queues would otherwise have to grow.
    fn evict_idle_links(&mut self, now: u64) {
        const LINKS_WATCHED: usize = 1 << 12;
        if self.busy_until.len() >= LINKS_WATCHED && self.busy_until.len() == self.busy_until.capacity() {
            self.busy_until.retain(|_, until| *until > now);
        }
    }

    /// Queues a message on a bandwidth-limited link. Returns its departure time, or `None` if the queue is full.
    fn queue(&mut self, packet: Packet, bandwidth: u64) -> Option<u64> {
        let link = u64::from(packet.from) << 32 | u64::from(packet.to);
        let until = self.busy_until.entry(link).or_insert(0);
        let start = packet.time.max(*until);
        let queued = u128::from(start - packet.time) * u128::from(bandwidth) / 8_000_000_000;
        if queued > u128::from(QUEUED_BYTES_PER_LINK) {
            return None;
        }
        let takes = u128::from(packet.bytes) * 8_000_000_000 / u128::from(bandwidth);
        *until = start.saturating_add(u64::try_from(takes).unwrap_or(u64::MAX));
        Some(*until)
    }
}

/// Returns the delay that link conditions add to a message's latency.
fn extra(conditions: &Conditions, draw: &mut Rng) -> u64 {
    let held_back = if draw.chance(conditions.reordering) {
        draw.below(nanos(conditions.reordering_by).saturating_add(1).max(1))
    } else {
        0
    };
    nanos(conditions.delay) + held_back
}

#[cfg(test)]
mod tests;
