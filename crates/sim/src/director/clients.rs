//! Closed-loop clients: each has at most one operation in flight.

use rumormill_core::plan::Clients;
use rumormill_core::{Rng, time::nanos};

use super::{RunView, log_uniform};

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
            let drawn = self.rng.choose(&self.peers);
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
            *client = (time + 1 + self.rng.below(self.pause), None);
        }
    }
}
