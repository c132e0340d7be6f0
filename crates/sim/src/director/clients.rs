//! Closed-loop clients: each has at most one operation in flight.

use std::ops::RangeInclusive;

use rumormill_core::Rng;
use rumormill_core::plan::Clients;
use rumormill_core::time::nanos;

use crate::draws::{log_uniform, part_of};
use crate::steering::{MovedWait, RunView};

/// The chance that a later call of a burst goes to its peer.
const AIMED_CHANCE: f64 = 0.5;

/// The longest think time of a branch lies between 1/150 and 1/5 of the clients' duration.
const THINK_TIME: [u64; 2] = [150, 5];

/// A client of a stress run makes as many calls as the plan has time for, within these bounds.
const STRESS_CALLS: RangeInclusive<u64> = 20..=100;

/// The bounds of its longest think time, in nanoseconds.
const STRESS_THINK_TIME: [u64; 2] = [10_000, 2_000_000];

/// Calls without pauses between them, which a choice asks for.
#[derive(Clone, Copy)]
pub(super) struct Burst {
    /// The peer that gets the first call, and half of the others.
    pub(super) peer: u32,
    pub(super) calls: u32,
}

/// The error that the protocol has no operation for a client to call.
#[derive(Debug, thiserror::Error)]
#[error("the plan has clients, but the protocol does not implement Launch::operation")]
pub(super) struct NoOperations;

/// One client of the loop.
#[derive(Clone, Copy)]
struct Client {
    /// The time of the next call. While a call is pending, this is the time at which the client gives up on it.
    next_call: u64,
    /// The id of the call in flight.
    pending: Option<u64>,
}

impl Client {
    const fn idle_until(next_call: u64) -> Self {
        Self { next_call, pending: None }
    }
}

/// The running clients of one [`Clients`] entry.
#[derive(Clone)]
pub(super) struct ActiveClients {
    /// The period in which calls begin. A branch may end it before the plan does.
    from: u64,
    until: u64,
    /// The planned length of that period.
    duration: u64,
    timeout: u64,
    /// The peers that get the calls.
    peers: Vec<u32>,
    /// Whether the peers are client programs, each of which performs one call at a time.
    are_programs: bool,
    /// Whether they belong to a [stress run](rumormill_core::plan::Stress).
    pub(super) is_stress: bool,
    /// The calls that such a run may still make, from its first on. Without pauses, its time would allow far too many.
    allowance: Option<u64>,
    /// The longest pause between two calls of a client, drawn once per seed.
    think_time_max: u64,
    clients: Vec<Client>,
    /// The calls that are left of the latest burst.
    burst: Option<Burst>,
    /// Whether the first call of that burst has been made.
    has_burst_begun: bool,
    rng: Rng,
}

impl ActiveClients {
    pub(super) fn new(clients: &Clients, from: u64, seed: u64, peers: u32, are_programs: bool) -> Self {
        Self {
            are_programs,
            is_stress: false,
            allowance: None,
            from,
            until: from + nanos(clients.duration),
            duration: nanos(clients.duration),
            timeout: nanos(clients.timeout),
            peers: clients.peers.resolve(seed, peers),
            think_time_max: 0,
            clients: vec![Client::idle_until(from); clients.count as usize],
            burst: None,
            has_burst_begun: false,
            rng: Rng::new(seed),
        }
    }

    /// Draws the think time and the calls from a new seed, from `time` on.
    pub(super) fn reseed(&mut self, seed: u64, time: u64) {
        self.rng = Rng::new(seed);
        self.think_time_max = log_uniform(&mut self.rng, self.duration / 200, self.duration / 10);
        self.reschedule_idle_clients(time);
    }

    /// Draws the think time again, from the range for branches.
    pub(super) fn draw_think_time_of_branch(&mut self, time: u64) {
        self.think_time_max = part_of(&mut self.rng, self.duration, THINK_TIME);
        self.reschedule_idle_clients(time);
    }

    /// Ends the calls `by` nanoseconds earlier, but not before `time`. Returns how that moves the wait for the last
    /// reply, or `None` if the calls have not begun or are already over.
    pub(super) fn end_earlier(&mut self, time: u64, by: u64) -> Option<MovedWait> {
        let until = self.until.saturating_sub(by).max(time);
        if time <= self.from || until >= self.until {
            return None;
        }
        let wait = MovedWait { old: self.until + self.timeout, new: until + self.timeout };
        self.until = until;
        Some(wait)
    }

    fn reschedule_idle_clients(&mut self, time: u64) {
        for client in &mut self.clients {
            if client.pending.is_none() {
                // The first calls of a stress run meet, since some races need a server that has had no call yet.
                let pause = if self.is_stress { 0 } else { self.rng.below(self.think_time_max) };
                client.next_call = time.max(self.from) + pause;
            }
        }
    }

    /// Begins a burst with a client that is idle, or else with the next one that becomes idle. No client gets a second
    /// call in flight.
    pub(super) fn begin_burst(&mut self, time: u64, burst: Burst) {
        self.burst = Some(burst);
        self.has_burst_begun = false;
        let idle = self.clients.iter_mut().find(|client| client.pending.is_none() && client.next_call < self.until);
        if let Some(client) = idle {
            client.next_call = time.max(self.from);
        }
    }

    /// Returns the time of the next call.
    pub(super) fn due(&self) -> Option<u64> {
        self.clients.iter().map(|client| client.next_call).filter(|next| *next < self.until).min()
    }

    /// Makes the due calls through `call`, which gets the peer to call and returns the id of the operation.
    pub(super) fn wake(
        &mut self,
        time: u64,
        run_view: &dyn RunView,
        call: &mut dyn FnMut(u32, &mut Rng) -> Result<u64, NoOperations>,
    ) -> Result<(), NoOperations> {
        if self.allowance.is_none() {
            if let Some(mean) = run_view.think_time() {
                self.think_time_max = nanos(mean).saturating_mul(2).max(1);
            }
            if self.is_stress {
                self.begin_stress();
            }
        }
        for index in 0..self.clients.len() {
            let next_call = self.clients[index].next_call;
            if next_call > time || next_call >= self.until {
                continue;
            }
            if let Some(allowance) = &mut self.allowance {
                let Some(calls) = allowance.checked_sub(1) else {
                    self.until = time;
                    break;
                };
                *allowance = calls;
            }
            match self.draw_callee(index) {
                Some(peer) if run_view.is_up(peer) => {
                    let client = &mut self.clients[index];
                    *client = Client::idle_until(time + self.timeout);
                    client.pending = Some(call(peer, &mut self.rng)?);
                }
                // A connection to a peer that is down is refused at once.
                _ => self.clients[index] = Client::idle_until(time + 1 + self.rng.below(self.think_time_max)),
            }
        }
        Ok(())
    }

    /// Trades the planned think time for a short one and an allowance. The run still lasts as long as planned, so a
    /// service that works through a backlog has as much time for it as in any other run.
    fn begin_stress(&mut self) {
        let planned = 2 * self.duration / self.think_time_max.max(1);
        let calls = planned.clamp(*STRESS_CALLS.start(), *STRESS_CALLS.end()) * self.clients.len() as u64;
        self.allowance = Some(calls);
        let [shortest, longest] = STRESS_THINK_TIME;
        self.think_time_max = log_uniform(&mut self.rng, shortest, longest).min(self.think_time_max);
    }

    /// Draws the peer that the client at `index` calls next, and counts the call as one of the burst.
    fn draw_callee(&mut self, index: usize) -> Option<u32> {
        let mut callee = self.rng.choose(&self.peers).copied();
        if let Some(Burst { peer, calls }) = self.burst.take() {
            let is_aimed = !self.has_burst_begun || self.rng.chance(AIMED_CHANCE);
            if is_aimed && self.peers.contains(&peer) {
                callee = Some(peer);
            }
            self.has_burst_begun = true;
            if calls > 1 {
                self.burst = Some(Burst { peer, calls: calls - 1 });
            }
        }
        // If there are enough clients for all programs, each client keeps to one of them.
        if self.are_programs && self.clients.len() >= self.peers.len() {
            return self.peers.iter().cycle().nth(index).copied();
        }
        callee
    }

    /// Schedules the next call of the client whose call `id` has ended.
    pub(super) fn completed(&mut self, time: u64, id: u64) {
        if let Some(client) = self.clients.iter_mut().find(|client| client.pending == Some(id)) {
            let pause = if self.burst.is_some() { 0 } else { self.rng.below(self.think_time_max) };
            *client = Client::idle_until(time + 1 + pause);
        }
    }
}

#[test]
fn calls_outlast_faults_that_end_early_by_as_much_as_planned() {
    const SECOND: u64 = 1_000_000_000;
    let until = |planned_seconds, faults_end| {
        let plan = Clients::new(1, std::time::Duration::from_secs(planned_seconds));
        let mut clients = ActiveClients::new(&plan, 0, 1, 3, false);
        clients.end_earlier(faults_end * SECOND, (4 - faults_end) * SECOND);
        clients.until / SECOND
    };
    // The faults were planned for four seconds.
    assert_eq!([until(7, 1), until(4, 1), until(3, 2), until(1, 2)], [4, 1, 2, 1]);
}
