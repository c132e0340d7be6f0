//! A peer's state for one neighbor in a swarm.

use rumormill_core::Instant;
use serde::Serialize;

use super::message::Held;
use super::request_window::Window;
use crate::ring::Id;

#[derive(Clone, Debug, Serialize)]
pub(super) struct Neighbor {
    #[serde(skip)]
    pub(super) held: Held,
    /// The number of the neighbor's blocks that this peer lacks.
    pub(super) useful: usize,
    /// Whether the neighbor has unchoked this peer.
    pub(super) serves: bool,
    /// The outstanding requests to the neighbor.
    #[serde(skip)]
    pub(super) asked: Vec<Asked>,
    pub(super) window: Window,
    pub(super) received: Flow,
    /// Whether the neighbor is interested, that is, wants a block that this peer has.
    pub(super) wants: bool,
    /// Whether this peer has unchoked the neighbor.
    pub(super) served: bool,
    pub(super) sent: Flow,
    /// When the last message from the neighbor arrived.
    #[serde(rename = "heard")]
    pub(super) last_received: Instant,
    #[serde(rename = "told")]
    pub(super) last_status_sent: Instant,
    /// The interest flag in the last status sent to the neighbor.
    #[serde(rename = "told_wants")]
    pub(super) announced_interest: bool,
}

/// An outstanding block request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Asked {
    pub(super) hash: Id,
    pub(super) at: Instant,
}

/// Bytes transferred in the current and the previous rechoke interval.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Flow {
    now: u64,
    before: u64,
}

impl Flow {
    pub(super) const fn add(&mut self, bytes: usize) {
        self.now += bytes as u64;
    }

    /// Starts the next interval.
    pub(super) const fn turn(&mut self) {
        (self.now, self.before) = (0, self.now);
    }

    pub(super) const fn recent(self) -> u64 {
        self.now + self.before
    }
}

impl Neighbor {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            held: Held::Nothing,
            useful: 0,
            serves: false,
            asked: Vec::new(),
            window: Window::default(),
            received: Flow::default(),
            wants: false,
            served: false,
            sent: Flow::default(),
            last_received: now,
            last_status_sent: now,
            announced_interest: false,
        }
    }

    pub(super) fn has_branches(&self) -> bool {
        self.held != Held::Nothing
    }

    pub(super) fn ask(&mut self, hash: Id, now: Instant) {
        self.asked.push(Asked { hash, at: now });
    }

    pub(super) fn is_asked(&self, hash: Id) -> bool {
        self.asked.iter().any(|asked| asked.hash == hash)
    }

    /// Records a received block and its latency.
    pub(super) fn arrived(&mut self, hash: Id, bytes: usize, now: Instant) {
        self.last_received = now;
        self.received.add(bytes);
        if let Some(place) = self.asked.iter().position(|asked| asked.hash == hash) {
            self.window.arrived(now.since(self.asked.remove(place).at));
        }
    }

    /// Removes and returns the requests that have timed out.
    pub(super) fn expire_requests(&mut self, now: Instant) -> Vec<Id> {
        let timeout = self.window.timeout();
        let late = self.asked.extract_if(.., |asked| now.since(asked.at) > timeout);
        let late: Vec<Asked> = late.collect();
        late.iter().for_each(|asked| self.window.lost(asked.at, now));
        late.into_iter().map(|asked| asked.hash).collect()
    }
}
