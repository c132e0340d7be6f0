//! A peer's state for one neighbor in a swarm.

use rumormill_core::Instant;
use serde::Serialize;

use super::message::Held;
use super::request_window::Window;
use crate::ring::Id;

/// Another peer of the same swarm. "Serves" is what Cohen calls unchoked, "wants" interested.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Neighbor {
    /// What it has.
    #[serde(skip)]
    pub(super) held: Held,
    /// How many blocks it has that are missing here.
    pub(super) useful: usize,
    /// It sends what it is asked for.
    pub(super) serves: bool,
    /// What it was asked for and did not send yet.
    #[serde(skip)]
    pub(super) asked: Vec<Asked>,
    pub(super) window: Window,
    pub(super) received: Flow,
    /// It wants something from here.
    pub(super) wants: bool,
    /// It is sent what it asks for.
    pub(super) served: bool,
    pub(super) sent: Flow,
    /// When it last said something, and when it was last told how things stand.
    pub(super) heard: Instant,
    pub(super) told: Instant,
    /// Was it told that something is wanted from it?
    pub(super) told_wants: bool,
}

/// A block that was asked for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Asked {
    pub(super) hash: Id,
    pub(super) at: Instant,
}

/// Bytes in the present and the last round.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Flow {
    now: u64,
    before: u64,
}

impl Flow {
    pub(super) const fn add(&mut self, bytes: usize) {
        self.now += bytes as u64;
    }

    /// Another round begins.
    pub(super) const fn turn(&mut self) {
        (self.now, self.before) = (0, self.now);
    }

    /// Bytes in both.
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
            heard: now,
            told: now,
            told_wants: false,
        }
    }

    /// Does it know the branches of the content?
    pub(super) fn has_branches(&self) -> bool {
        self.held != Held::Nothing
    }

    /// It is asked for this block.
    pub(super) fn ask(&mut self, hash: Id, now: Instant) {
        self.asked.push(Asked { hash, at: now });
    }

    /// Was it asked for this block?
    pub(super) fn is_asked(&self, hash: Id) -> bool {
        self.asked.iter().any(|asked| asked.hash == hash)
    }

    /// It sent a block.
    pub(super) fn arrived(&mut self, hash: Id, bytes: usize, now: Instant) {
        self.heard = now;
        self.received.add(bytes);
        if let Some(place) = self.asked.iter().position(|asked| asked.hash == hash) {
            self.window.arrived(now.since(self.asked.remove(place).at));
        }
    }

    /// Takes back what did not come in time.
    pub(super) fn take_late(&mut self, now: Instant) -> Vec<Id> {
        let patience = self.window.timeout();
        let late = self.asked.extract_if(.., |asked| now.since(asked.at) > patience);
        let late: Vec<Asked> = late.collect();
        late.iter().for_each(|asked| self.window.lost(asked.at, now));
        late.into_iter().map(|asked| asked.hash).collect()
    }
}
