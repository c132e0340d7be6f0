//! Synchronizes shards between windows: a barrier, and mailboxes for cross-shard events.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use rumormill_core::trace::Event as TraceEvent;

use super::ShardStatus;

/// The mailboxes and barrier shared by all shards. Mailboxes are double-buffered by window parity, so one window's
/// posts can be read while the next window's are written.
pub(super) struct Exchange<E> {
    shards: usize,
    sides: [Side<E>; 2],
    barrier: Barrier,
}

struct Side<E> {
    statuses: Vec<Mutex<ShardStatus>>,
    /// One mailbox for each (sender, receiver) pair of shards.
    messages: Vec<Mutex<Vec<(u64, E)>>>,
    records: Vec<Mutex<Vec<TraceEvent>>>,
}

/// The error for a barrier that is broken because another thread of the run panicked.
#[derive(Debug)]
pub(super) struct Broken;

impl<E> Exchange<E> {
    pub(super) fn new(shards: usize) -> Self {
        let side = || Side {
            statuses: (0..shards).map(|_| Mutex::default()).collect(),
            messages: (0..shards * shards).map(|_| Mutex::default()).collect(),
            records: (0..shards).map(|_| Mutex::default()).collect(),
        };
        Self { shards, sides: [side(), side()], barrier: Barrier::new(shards) }
    }

    /// Publishes a shard's status and events for a window. The vectors in `outgoing` are swapped for empty ones.
    pub(super) fn post(
        &self,
        window: usize,
        shard: usize,
        shard_status: ShardStatus,
        outgoing: &mut [Vec<(u64, E)>],
        record: Vec<TraceEvent>,
    ) {
        let side = &self.sides[window % 2];
        *lock(&side.statuses[shard]) = shard_status;
        for (to, messages) in outgoing.iter_mut().enumerate().filter(|(_, messages)| !messages.is_empty()) {
            std::mem::swap(&mut *lock(&side.messages[shard * self.shards + to]), messages);
        }
        *lock(&side.records[shard]) = record;
    }

    /// Replaces the status that a shard has posted.
    pub(super) fn update_status(&self, window: usize, shard: usize, shard_status: ShardStatus) {
        *lock(&self.sides[window % 2].statuses[shard]) = shard_status;
    }

    /// Waits at the barrier until every shard has published its output for the window.
    pub(super) fn wait_for_all(&self) -> Result<(), Broken> {
        self.barrier.wait()
    }

    pub(super) fn statuses(&self, window: usize) -> Vec<ShardStatus> {
        self.sides[window % 2].statuses.iter().map(|shard_status| *lock(shard_status)).collect()
    }

    /// Calls `accept` with each mailbox addressed to `shard`, ordered by sending shard.
    pub(super) fn collect(&self, window: usize, shard: usize, mut accept: impl FnMut(&mut Vec<(u64, E)>)) {
        for from in 0..self.shards {
            accept(&mut lock(&self.sides[window % 2].messages[from * self.shards + shard]));
        }
    }

    /// Takes the trace events that all shards recorded in a window.
    pub(super) fn record(&self, window: usize) -> Vec<TraceEvent> {
        let records = self.sides[window % 2].records.iter().map(|record| std::mem::take(&mut *lock(record)));
        let joined = records.reduce(|mut all, mut more| {
            all.append(&mut more);
            all
        });
        joined.unwrap_or_default()
    }

    /// Returns a guard that breaks the barrier if this thread panics, so that the others do not wait forever.
    pub(super) fn panic_guard(&self) -> PanicGuard<'_> {
        PanicGuard { barrier: &self.barrier, is_disarmed: false }
    }
}

/// Ignores poisoning: a panicked thread has already broken the barrier, so its mailbox contents do not matter.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A barrier that spins briefly, because windows are short, and then sleeps, because other threads may need the core.
struct Barrier {
    parties: usize,
    arrived: AtomicUsize,
    round: AtomicUsize,
    broken: AtomicBool,
    sleepers: Mutex<usize>,
    wake: Condvar,
}

impl Barrier {
    fn new(parties: usize) -> Self {
        Self {
            parties,
            arrived: AtomicUsize::new(0),
            round: AtomicUsize::new(0),
            broken: AtomicBool::new(false),
            sleepers: Mutex::new(0),
            wake: Condvar::new(),
        }
    }

    fn wait(&self) -> Result<(), Broken> {
        const SPINS: u32 = 2_000;
        let round = self.round.load(Ordering::Acquire);
        if self.arrived.fetch_add(1, Ordering::AcqRel) + 1 == self.parties {
            self.arrived.store(0, Ordering::Relaxed);
            self.round.store(round.wrapping_add(1), Ordering::Release);
            self.wake_all();
            return Ok(());
        }
        let over = || self.round.load(Ordering::Acquire) != round || self.broken.load(Ordering::Acquire);
        for _ in 0..SPINS {
            if over() {
                break;
            }
            std::hint::spin_loop();
        }
        if !over() {
            let mut sleepers = lock(&self.sleepers);
            *sleepers += 1;
            while !over() {
                sleepers = self.wake.wait(sleepers).unwrap_or_else(PoisonError::into_inner);
            }
            *sleepers -= 1;
        }
        if self.round.load(Ordering::Acquire) == round { Err(Broken) } else { Ok(()) }
    }

    /// Wakes all sleeping threads. A thread holds the lock from its last check until it sleeps, so no wakeup is lost.
    fn wake_all(&self) {
        if *lock(&self.sleepers) > 0 {
            self.wake.notify_all();
        }
    }
}

/// Breaks the barrier on drop unless disarmed, so that a panicking thread releases the others.
pub(super) struct PanicGuard<'a> {
    barrier: &'a Barrier,
    is_disarmed: bool,
}

impl PanicGuard<'_> {
    pub(super) fn end(mut self) {
        self.is_disarmed = true;
    }
}

impl Drop for PanicGuard<'_> {
    fn drop(&mut self) {
        if !self.is_disarmed {
            self.barrier.broken.store(true, Ordering::Release);
            self.barrier.wake_all();
        }
    }
}
