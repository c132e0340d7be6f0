//! Closed-loop clients: each has at most one operation in flight.

use std::ops::Range;

use rumormill_core::Rng;
use rumormill_core::plan::Clients;
use rumormill_core::time::nanos;

use super::goals::SAMPLES;
use crate::calls::{is_read, operation_of};
use crate::draws::log_uniform;
use crate::steering::RunView;

/// The chance that a later call of a burst goes to its peer.
const AIMED_CHANCE: f64 = 0.5;

/// Calls without pauses between them, which an episode asks for.
#[derive(Clone, Copy)]
pub(super) struct Burst {
    /// The peer that gets the first call, and half of the others.
    pub(super) peer: u32,
    pub(super) calls: u32,
}

/// Allows only a few updates, since the next would overwrite a conflict between replicas before any read has seen it.
#[derive(Clone)]
pub(super) struct Ration {
    /// The updates come first in this period. All other calls until its end are reads.
    pub(super) period: Range<u64>,
    /// How many are left.
    pub(super) updates: u32,
}

impl Ration {
    /// Draws a call of the kind that is due, or any call if the workload seems to have no such kind.
    pub(super) fn draw(&mut self, time: u64, mut draw: impl FnMut() -> Option<String>) -> Option<String> {
        if time >= self.period.end {
            return draw();
        }
        let wants_read = time < self.period.start || self.updates == 0;
        if !wants_read {
            self.updates -= 1;
        }
        let wanted = std::iter::from_fn(&mut draw).take(SAMPLES).find(|text| is_read(operation_of(text)) == wants_read);
        wanted.or_else(draw)
    }
}

#[derive(Clone)]
pub(super) struct ActiveClients {
    from: u64,
    until: u64,
    timeout: u64,
    peers: Vec<u32>,
    /// Whether the peers are client programs, each of which performs one call at a time.
    are_programs: bool,
    /// The maximum think time between two calls, drawn once per seed.
    pause: u64,
    /// For each client: the time of its next call, and the id of its pending operation.
    clients: Vec<(u64, Option<u64>)>,
    /// What is left of the latest burst, and whether its first call has been made.
    burst: Option<(Burst, bool)>,
    rng: Rng,
}

impl ActiveClients {
    pub(super) fn new(clients: &Clients, from: u64, seed: u64, peers: u32, are_programs: bool) -> Self {
        Self {
            are_programs,
            from,
            until: from + nanos(clients.duration),
            timeout: nanos(clients.timeout),
            peers: clients.peers.resolve(seed, peers),
            pause: 0,
            clients: vec![(from, None); clients.count as usize],
            burst: None,
            rng: Rng::new(seed),
        }
    }

    pub(super) fn reseed(&mut self, seed: u64, time: u64) {
        self.rng = Rng::new(seed);
        let duration = self.until - self.from;
        self.pause = log_uniform(&mut self.rng, duration / 200, duration / 10);
        for (next, _) in self.clients.iter_mut().filter(|(_, waiting)| waiting.is_none()) {
            *next = time.max(self.from) + self.rng.below(self.pause);
        }
    }

    /// Begins a burst with a client that is idle, or else with the next to become so. None gets a second call in flight.
    pub(super) fn hurry(&mut self, time: u64, burst: Burst) {
        self.burst = Some((burst, false));
        let mut idle = self.clients.iter_mut().filter(|(next, waiting)| waiting.is_none() && *next < self.until);
        if let Some((next, _)) = idle.next() {
            *next = time.max(self.from);
        }
    }

    pub(super) fn due(&self) -> Option<u64> {
        self.clients.iter().map(|(next, _)| *next).filter(|next| *next < self.until).min()
    }

    /// Issues the due calls through `call`, which returns an operation id. Returns `None` if the protocol has no
    /// operations.
    pub(super) fn wake(
        &mut self,
        time: u64,
        run_view: &dyn RunView,
        call: &mut dyn FnMut(u32, &mut Rng) -> Option<u64>,
    ) -> Option<()> {
        self.pause = run_view.think_time().map_or(self.pause, |mean| nanos(mean).saturating_mul(2).max(1));
        let has_own_peer = self.are_programs && self.clients.len() >= self.peers.len();
        let is_due = |(next, _): &(u64, _)| *next <= time && *next < self.until;
        for (index, client) in self.clients.iter_mut().enumerate().filter(|(_, client)| is_due(client)) {
            let mut drawn = self.rng.choose(&self.peers);
            if let Some((Burst { peer, calls }, has_begun)) = self.burst.take() {
                let is_aimed = !has_begun || self.rng.chance(AIMED_CHANCE);
                drawn = self.peers.iter().find(|client| is_aimed && **client == peer).or(drawn);
                self.burst = (calls > 1).then(|| (Burst { peer, calls: calls - 1 }, true));
            }
            let called = if has_own_peer { self.peers.iter().cycle().nth(index) } else { drawn };
            // A connection to a peer that is down is refused at once.
            let Some(&peer) = called.filter(|&&peer| run_view.is_up(peer)) else {
                *client = (time + 1 + self.rng.below(self.pause), None);
                continue;
            };
            *client = (time + self.timeout, None);
            client.1 = Some(call(peer, &mut self.rng)?);
        }
        Some(())
    }

    pub(super) fn completed(&mut self, time: u64, id: u64) {
        if let Some(client) = self.clients.iter_mut().find(|(_, waiting)| *waiting == Some(id)) {
            let pause = if self.burst.is_some() { 0 } else { self.rng.below(self.pause) };
            *client = (time + 1 + pause, None);
        }
    }
}

#[test]
fn a_ration_has_its_updates_between_reads_and_then_ends() {
    let calls_of = |workload: &[&str]| {
        let mut ration = Ration { period: 2..7, updates: 2 };
        let mut calls = workload.iter().cycle().map(|call| call.to_string());
        Vec::from_iter((0..9).filter_map(|time| ration.draw(time, || calls.next()))).join(" ")
    };
    assert_eq!(calls_of(&["put", "get"]), "get get put put get get get put get");
    assert_eq!(calls_of(&["txn"]), ["txn"; 9].join(" "));
}
