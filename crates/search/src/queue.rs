//! Deals the jobs of a round to threads. No result depends on who runs a job, or when.
//!
//! Several seeds can share a *start*: the run up to the moment at which their hosts are ready. A start can cost as much
//! as several seeds, and the snapshot of its processes belongs to one thread. So the threads divide the starts among
//! them, and one repeats another's start only if it has nothing else to do.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The seed of a shared start.
type Start = u64;

/// The jobs of the current round that no thread has taken yet.
pub(super) struct Queue<Thread>(Mutex<State<Thread>>);

struct State<Thread> {
    waiting: VecDeque<Waiting>,
    /// The lowest index of a job that has failed in this round.
    first_failed: Option<usize>,
    /// The threads that have run each start, in any round.
    owners: BTreeMap<Start, Vec<Thread>>,
}

/// A job in the queue.
struct Waiting {
    /// The job's index in its round.
    index: usize,
    start: Option<Start>,
}

impl<Thread: PartialEq> State<Thread> {
    /// Whether a thread can run a job without repeating a start that only other threads have run.
    fn suits(&self, job: &Waiting, thread: &Thread) -> bool {
        let Some(start) = job.start else { return true };
        self.owners.get(&start).is_none_or(|owners| owners.contains(thread))
    }
}

impl<Thread: PartialEq> Queue<Thread> {
    pub(super) fn new() -> Self {
        Self(Mutex::new(State { waiting: VecDeque::new(), first_failed: None, owners: BTreeMap::new() }))
    }

    /// Begins a round whose jobs have these starts.
    pub(super) fn fill(&self, starts: impl Iterator<Item = Option<Start>>) {
        let mut state = self.lock();
        state.waiting = starts.enumerate().map(|(index, start)| Waiting { index, start }).collect();
        state.first_failed = None;
    }

    /// Takes the first job that [suits](State::suits) a thread, or else the first of all, and returns its index.
    pub(super) fn take(&self, thread: Thread) -> Option<usize> {
        let mut state = self.lock();
        let position = state.waiting.iter().position(|job| state.suits(job, &thread));
        let job = state.waiting.remove(position.unwrap_or(0))?;
        if let Some(start) = job.start {
            let owners = state.owners.entry(start).or_default();
            if !owners.contains(&thread) {
                owners.push(thread);
            }
        }
        Some(job.index)
    }

    /// Drops the jobs after one that has failed. Those before it still run, so any number of threads finds the same.
    pub(super) fn fail(&self, failed: usize) {
        let mut state = self.lock();
        state.waiting.retain(|job| job.index < failed);
        if state.first_failed.is_none_or(|first| failed < first) {
            state.first_failed = Some(failed);
        }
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

    fn take_in_order(queue: &Queue<char>, threads: &str) -> Vec<Option<usize>> {
        threads.chars().map(|thread| queue.take(thread)).collect()
    }

    #[test]
    fn threads_keep_their_starts_across_rounds_until_they_have_nothing_else_to_do() {
        let queue = Queue::new();
        queue.fill([7, 7, 8, 8].map(Some).into_iter());
        assert_eq!(take_in_order(&queue, "abab"), [0, 2, 1, 3].map(Some));
        queue.fill([8, 8, 7].map(Some).into_iter());
        assert_eq!(take_in_order(&queue, "aabb"), [Some(2), Some(0), Some(1), None]);
    }

    #[test]
    fn jobs_without_a_start_are_taken_in_order() {
        let queue = Queue::new();
        queue.fill([None; 3].into_iter());
        assert_eq!(take_in_order(&queue, "abaa"), [Some(0), Some(1), Some(2), None]);
    }

    #[test]
    fn jobs_before_a_failure_still_run_and_later_ones_do_not() {
        let queue = Queue::new();
        queue.fill([7, 7, 8, 8].map(Some).into_iter());
        assert_eq!(take_in_order(&queue, "ab"), [0, 2].map(Some));
        queue.fail(2);
        assert_eq!(take_in_order(&queue, "ba"), [Some(1), None]);
        queue.fail(1);
        queue.fail(2);
        assert_eq!(queue.first_failed(), Some(1));
    }
}
