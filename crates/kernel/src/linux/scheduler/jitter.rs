//! Lets work take virtual time, and threads lose their turn between two system calls.
//!
//! Without this a host would finish with each input before the next arrives, so two requests would never meet in a handler.

use std::collections::BTreeMap;

use rumormill_core::Rng;

use super::Priorities;
use crate::linux::prelude::*;
use crate::linux::wait::{State, Then, Wait};
use crate::linux::{Call, Completion};

/// The probabilities that a thread is late. As in swarm testing (Groce et al., ISSTA 2012), each start draws one.
const LATENESS: [f64; 3] = [0.01, 0.1, 0.4];

/// The same for a server, as a mean over all its calls, each with the longest delay. A race may need whole requests
/// within one delay. But frequent delays are short, or no request would end before its timeout.
const LATENESS_OF_SERVERS: [(f64, u64); 3] = [(0.01, 4 * DELAY_MAX), (0.05, 4 * DELAY_MAX), (0.3, DELAY_MAX)];

/// A delay is up to this long, halved between none and `HALVINGS_MAX` times. Linux's time slices are as long.
const DELAY_MAX: u64 = 16 * MILLISECOND;
const HALVINGS_MAX: u64 = 6;

/// How often a server halves its longest delay for one thread, and how often a start does so for all.
const HALVINGS_OF_SERVERS_MAX: u64 = 3;
const HALVINGS_OF_STARTS_MAX: u64 = 4;

/// The greatest probability that a server's thread is late at one place. If all were late there, none would overtake.
const LATENESS_MAX: f64 = 0.5;

/// The probability that a server's threads run by [`Priorities`], and not by the scheduler's stickiness.
const PRIORITIES_CHANCE: f64 = 0.5;

/// How often a process stops at one switch point before that is removed. Each stop costs as much as two system calls.
const PASSES_MAX: [u32; 4] = [2, 8, 32, 256];

/// The probability that a wait on a futex ends at once, as futex(2) allows. It shows a wait that checks no condition.
const SPURIOUS_WAKE_UP: f64 = 0.05;

/// How irregular one life of a host is.
#[derive(Clone, Copy)]
pub struct Jitter {
    lateness: f64,
    delay_max: u64,
    passes_max: u32,
    /// Whether the host is a server in a stress run, and not a test's own code.
    is_of_server: bool,
}

/// How often a server has made each system call, by its number. Each number gets the same share of the delays, or else
/// reads and futexes would get nearly all.
#[derive(Clone, Default)]
pub(super) struct CallCounts {
    counts: BTreeMap<i64, u32>,
    total: u64,
}

impl CallCounts {
    /// Counts a call, and returns how many times rarer than the mean its number is.
    fn add(&mut self, call: Call) -> f64 {
        let count = self.counts.entry(call.0).or_default();
        *count = count.saturating_add(1);
        self.total += 1;
        self.total as f64 / f64::from(*count) / self.counts.len() as f64
    }
}

pub(super) fn one_of<T: Copy>(items: &[T], rng: &mut Rng) -> T {
    items[rng.below(items.len() as u64) as usize]
}

impl Jitter {
    pub fn draw(rng: &mut Rng) -> Self {
        let (lateness, passes_max) = (one_of(&LATENESS, rng), one_of(&PASSES_MAX, rng));
        Self { lateness, delay_max: DELAY_MAX, passes_max, is_of_server: false }
    }
}

impl Kernel {
    /// Removes no switch point until the host has stopped at them this often. A small program then keeps all of its few.
    pub const fn keep_switch_points(&mut self, passes: u32) {
        self.scheduler.free_passes = passes;
    }

    /// Lets the threads of a server interleave from now on. Returns how often a process stops at one switch point.
    pub fn interleave(&mut self, rng: &mut Rng) -> u32 {
        let (lateness, longest) = one_of(&LATENESS_OF_SERVERS, rng);
        let delay_max = longest >> rng.below(HALVINGS_OF_STARTS_MAX + 1);
        let passes_max = one_of(&PASSES_MAX, rng);
        self.scheduler.jitter = Some(Jitter { lateness, delay_max, passes_max, is_of_server: true });
        if rng.chance(PRIORITIES_CHANCE) {
            self.scheduler.priorities = Some(Priorities::draw(rng));
        }
        passes_max
    }

    /// Returns until when a thread waits for a processor, if it does, which has this chance.
    fn draw_end_of_delay(&mut self, jitter: Jitter, chance: f64) -> Option<u64> {
        let rng = &mut self.scheduler.rng;
        rng.chance(chance).then_some(())?;
        let halvings_max = if jitter.is_of_server { HALVINGS_OF_SERVERS_MAX } else { HALVINGS_MAX };
        let longest = jitter.delay_max >> rng.below(halvings_max + 1);
        Some(self.clocks.monotonic + 1 + rng.below(longest))
    }

    fn has_jitter_of_server(&self) -> bool {
        self.scheduler.jitter.is_some_and(|jitter| jitter.is_of_server)
    }

    /// Returns until when a server's thread is late after a call. Most servers block in other calls than polls.
    pub(in crate::linux) fn draw_delay_after_call(&mut self, call: Call) -> Option<u64> {
        let jitter = self.scheduler.jitter.filter(|jitter| jitter.is_of_server)?;
        let rarity = self.scheduler.call_counts.add(call);
        self.draw_end_of_delay(jitter, LATENESS_MAX.min(jitter.lateness * rarity))
    }

    /// Returns the state of a thread that waits for a processor, which this one does with at least `least_chance`.
    pub(super) fn draw_delay(&mut self, then: Then, least_chance: f64) -> Option<State> {
        let jitter = self.scheduler.jitter?;
        let deadline = self.draw_end_of_delay(jitter, jitter.lateness.max(least_chance))?;
        self.scheduler.review_at(deadline);
        Some(State::Waiting(Wait { channels: Vec::new(), deadline: Some(deadline), then }))
    }

    pub(in crate::linux) fn draw_spurious_wake_up(&mut self) -> bool {
        self.scheduler.priorities.is_some()
            && !self.has_jitter_of_server()
            && self.scheduler.rng.chance(SPURIOUS_WAKE_UP)
    }

    /// epoll(7) promises no order, and asyncio and tokio run their callbacks in that of the list.
    pub(in crate::linux) fn shuffle_ready<T>(&mut self, ready: &mut [T]) {
        if self.scheduler.jitter.is_some() {
            self.scheduler.rng.shuffle(ready);
        }
    }
}

impl Context<'_> {
    /// Whether another thread can get its turn before the call to which this one has come. The work that has led to the
    /// call may already be visible, as when a worker has taken a job from its queue.
    pub(super) fn may_switch_before_call(&self) -> bool {
        let mut others = self.kernel.threads.iter().filter(|(tid, _)| **tid != self.tid);
        self.kernel.scheduler.priorities.is_some() && others.any(|(_, thread)| thread.can_run())
    }

    /// Ends the turn of a thread whose process has come to its switch point this often.
    pub(super) fn pass_switch_point(&mut self, passes: u32) {
        let (tid, passes_max) = (self.tid, self.kernel.scheduler.jitter.map_or(0, |it| it.passes_max));
        if let Some(left) = self.kernel.scheduler.free_passes.checked_sub(1) {
            self.kernel.scheduler.free_passes = left;
        } else if passes >= passes_max
            && let Some(tracer) = self.guest.tracer()
        {
            tracer.remove_switch_point(tid);
        }
        if self.kernel.scheduler.priorities.is_none() {
            self.kernel.scheduler.last = None;
        }
        self.kernel.scheduler.work += 1;
        // A server comes to some of its points only once, and that is its only chance of a race there.
        let least_chance = if self.kernel.has_jitter_of_server() { LATENESS_MAX / f64::from(passes) } else { 0.0 };
        if let Some(late) = self.kernel.draw_delay(Then::Complete(Completion::Unchanged), least_chance) {
            self.set_state(late);
        }
    }
}

#[test]
fn each_system_call_gets_the_same_share_of_the_delays() {
    let mut counts = CallCounts::default();
    let mut shares = BTreeMap::<i64, f64>::new();
    for index in 0..10_000 {
        let number = if index % 100 == 0 { libc::SYS_rename } else { libc::SYS_read };
        *shares.entry(number).or_default() += counts.add(Call(number, [0; 6]));
    }
    assert!(shares.values().all(|share| (4_500.0..5_500.0).contains(share)), "{shares:?}");
}
