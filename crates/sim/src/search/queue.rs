//! Deals the jobs of a round to threads. No result depends on who runs a job, or when.
//!
//! A snapshot of processes belongs to one thread, and a shared start can cost as much as several seeds. So the threads
//! divide the starts among them, and one repeats another's start only if it has nothing else to do.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The seed of a shared start.
type Start = u64;

pub(super) struct Queue<Thread>(Mutex<State<Thread>>);

struct State<Thread> {
    /// The jobs that nobody has taken, each with its index in the round, and its start if it shares one.
    waiting: VecDeque<(usize, Option<Start>)>,
    first_failed: Option<usize>,
    /// The threads that have had each start, in any round.
    owners: BTreeMap<Start, Vec<Thread>>,
}

impl<Thread: PartialEq> Queue<Thread> {
    pub(super) fn new() -> Self {
        Self(Mutex::new(State { waiting: VecDeque::new(), first_failed: None, owners: BTreeMap::new() }))
    }

    /// Begins a round whose jobs have these starts.
    pub(super) fn fill(&self, starts: impl Iterator<Item = Option<Start>>) {
        let mut state = self.lock();
        state.waiting = starts.enumerate().collect();
        state.first_failed = None;
    }

    /// Returns the first job whose start is not only other threads', or else the first of all.
    pub(super) fn take(&self, thread: Thread) -> Option<usize> {
        let State { waiting, owners, .. } = &mut *self.lock();
        let suits = |start: &Start| owners.get(start).is_none_or(|owners| owners.contains(&thread));
        let place = waiting.iter().position(|(_, start)| start.as_ref().is_none_or(suits));
        let (index, start) = waiting.remove(place.unwrap_or(0))?;
        if let Some(owners) = start.map(|start| owners.entry(start).or_default())
            && !owners.contains(&thread)
        {
            owners.push(thread);
        }
        Some(index)
    }

    /// Drops the jobs after one that has failed. Those before it still run, so any number of threads finds the same.
    pub(super) fn fail(&self, failed: usize) {
        let mut state = self.lock();
        state.waiting.retain(|(index, _)| *index < failed);
        state.first_failed = Some(state.first_failed.map_or(failed, |first| first.min(failed)));
    }

    pub(super) fn first_failed(&self) -> Option<usize> {
        self.lock().first_failed
    }

    fn lock(&self) -> MutexGuard<'_, State<Thread>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn turns(queue: &Queue<char>, threads: &str) -> Vec<Option<usize>> {
        threads.chars().map(|thread| queue.take(thread)).collect()
    }

    #[test]
    fn threads_keep_their_starts_across_rounds_until_they_have_nothing_else_to_do() {
        let queue = Queue::new();
        queue.fill([7, 7, 8, 8].map(Some).into_iter());
        assert_eq!(turns(&queue, "abab"), [0, 2, 1, 3].map(Some));
        queue.fill([8, 8, 7].map(Some).into_iter());
        assert_eq!(turns(&queue, "aabb"), [Some(2), Some(0), Some(1), None]);
    }

    #[test]
    fn jobs_without_a_start_are_taken_in_order() {
        let queue = Queue::new();
        queue.fill([None; 3].into_iter());
        assert_eq!(turns(&queue, "abaa"), [Some(0), Some(1), Some(2), None]);
    }

    #[test]
    fn jobs_before_a_failure_still_run_and_later_ones_do_not() {
        let queue = Queue::new();
        queue.fill([7, 7, 8, 8].map(Some).into_iter());
        assert_eq!(turns(&queue, "ab"), [0, 2].map(Some));
        queue.fail(2);
        assert_eq!(turns(&queue, "ba"), [Some(1), None]);
        queue.fail(1);
        queue.fail(2);
        assert_eq!(queue.first_failed(), Some(1));
    }
}
