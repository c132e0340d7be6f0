//! Message latencies between two peers.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::time::Duration;

use rumormill_core::Instant;
use rumormill_core::trace::{EventId, Kind};

use super::each;
use crate::Run;
use crate::batch::EventRef;
use crate::hash::FastMap;
use crate::segment::Projection;

/// Maximum number of latency samples in each direction. The latest are kept.
pub const LINK_TIMES_MAX: usize = 200_000;

/// The statistics of the messages from one peer to another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LinkTimes {
    /// The number of messages sent.
    pub sent: u64,
    /// The number of deliveries, including duplicates.
    pub delivered: u64,
    /// The number of messages dropped.
    pub lost: u64,
    /// The latency of the delivered messages, if there are any.
    pub took: Option<LinkLatency>,
}

/// The latency of messages from send to delivery.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LinkLatency {
    /// The number of deliveries whose latency was measured. Only the latest [`LINK_TIMES_MAX`] are used.
    pub measured: u64,
    /// The minimum.
    pub least: Duration,
    /// The lower median.
    pub median: Duration,
    /// The maximum.
    pub most: Duration,
}

impl Run {
    /// Returns the statistics of the messages up to `until`: from `one` to `other`, and in the opposite direction.
    #[must_use]
    pub fn link_times(&self, one: u32, other: u32, until: Instant) -> [LinkTimes; 2] {
        let (mut there, mut back) = (Direction::default(), Direction::default());
        each(self, Projection::MESSAGES, Instant::ZERO, |event| {
            if event.time > until {
                return ControlFlow::Break(());
            }
            match ends(event) {
                Some((from, to)) if (from, to) == (one, other) => there.take(event),
                Some((from, to)) if (from, to) == (other, one) => back.take(event),
                _ => {}
            }
            ControlFlow::Continue(())
        });
        [there.times(), back.times()]
    }
}

/// Returns the sender and receiver of the event's message: see [`EventRef::link`].
fn ends(event: &EventRef<'_>) -> Option<(u32, u32)> {
    let peer = event.id.peerid();
    let other = u32::try_from(event.other?.0).ok()?;
    let is_at_receiver = match event.kind {
        Kind::Sent => false,
        Kind::Delivered => true,
        Kind::Dropped => event.cause.is_some_and(|cause| cause.peerid() != peer),
        _ => return None,
    };
    Some(if is_at_receiver { (other, peer) } else { (peer, other) })
}

/// Sends and deliveries in one direction. They are paired at the end, as real peers may report them out of order.
#[derive(Default)]
struct Direction {
    counts: LinkTimes,
    left: VecDeque<(EventId, Instant)>,
    arrived: VecDeque<(EventId, Instant)>,
}

impl Direction {
    fn take(&mut self, event: &EventRef<'_>) {
        let (list, id) = match event.kind {
            Kind::Sent => {
                self.counts.sent += 1;
                (&mut self.left, Some(event.id))
            }
            Kind::Delivered => {
                self.counts.delivered += 1;
                (&mut self.arrived, event.cause)
            }
            _ => {
                self.counts.lost += 1;
                return;
            }
        };
        let Some(id) = id else { return };
        if list.len() == LINK_TIMES_MAX {
            list.pop_front();
        }
        list.push_back((id, event.time));
    }

    fn times(self) -> LinkTimes {
        let left: FastMap<EventId, Instant> = self.left.into_iter().collect();
        let took = self.arrived.iter().filter_map(|(sent, at)| Some(at.since(*left.get(sent)?)));
        LinkTimes { took: LinkLatency::of(took.collect()), ..self.counts }
    }
}

impl LinkLatency {
    fn of(mut times: Vec<Duration>) -> Option<Self> {
        let (least, most) = (*times.iter().min()?, *times.iter().max()?);
        let middle = (times.len() - 1) / 2;
        let (_, &mut median, _) = times.select_nth_unstable(middle);
        Some(Self { measured: times.len() as u64, least, median, most })
    }
}
