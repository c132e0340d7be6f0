//! Chooses the next thread by PCT (Burckhardt et al., "A Randomized Scheduler with Probabilistic Guarantees of Finding
//! Bugs", ASPLOS 2010).
//!
//! The ready thread with the highest priority runs. The priorities are random, and at d - 1 random steps the running
//! thread gets a low one. Among n threads and k steps, that meets any d constraints on their order with a probability of
//! at least 1 / (n k^(d-1)).
//!
//! A host has no last step, so its steps are cut into *windows* of k, and the guarantee holds within each. That also keeps
//! a thread from starving. Only a step at which several threads are ready counts.

use std::collections::BTreeMap;

use rumormill_core::Rng;

use super::jitter::one_of;
use crate::linux::Tid;

/// The values of k and d. Windows of 64 steps and more have shown the races of small programs far more seldom.
const WINDOW_STEPS: [u32; 3] = [8, 16, 32];
const DEPTHS: [u32; 2] = [3, 4];

/// The greater runs first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    /// Of a thread that has yielded, with the steps that were left. So two that yield in a loop take turns.
    Yielded(u32),
    Lowered(u64),
    Initial(u64),
}

#[derive(Clone)]
pub struct Priorities {
    window_steps: u32,
    /// Those of this window.
    steps_left: u32,
    /// The values of `steps_left` at which a priority is lowered.
    change_points: Vec<u32>,
    /// Of the threads that have been ready in this window.
    of_threads: BTreeMap<Tid, Priority>,
}

impl Priorities {
    pub fn draw(rng: &mut Rng) -> Self {
        let window_steps = one_of(&WINDOW_STEPS, rng);
        Self { window_steps, steps_left: 0, change_points: Vec::new(), of_threads: BTreeMap::new() }
    }

    fn begin_window(&mut self, rng: &mut Rng) {
        let depth = one_of(&DEPTHS, rng);
        self.steps_left = self.window_steps;
        self.change_points = (1..depth).map(|_| rng.below(self.window_steps.into()) as u32).collect();
        self.of_threads.clear();
    }

    /// Takes a step, and returns the thread that runs. `last` has taken the step before it.
    pub fn choose(&mut self, ready: impl Iterator<Item = Tid>, last: Option<Tid>, rng: &mut Rng) -> Option<Tid> {
        if self.steps_left == 0 {
            self.begin_window(rng);
        }
        self.steps_left -= 1;
        if let Some(last) = last.filter(|_| self.change_points.contains(&self.steps_left)) {
            self.of_threads.insert(last, Priority::Lowered(rng.next_u64()));
        }
        ready.max_by_key(|tid| *self.of_threads.entry(*tid).or_insert_with(|| Priority::Initial(rng.next_u64())))
    }

    /// Lets all other threads go first.
    pub fn give_way(&mut self, tid: Tid) {
        self.of_threads.insert(tid, Priority::Yielded(self.steps_left));
    }
}

#[test]
fn an_order_of_depth_three_is_as_likely_as_promised() {
    const TRIES: u32 = 200_000;
    const STEPS: u32 = 16;

    // The second thread takes nine steps in the middle of the first one's. Fair coins do that once in 2^16 tries.
    let wanted = |step: u32| if (3..12).contains(&step) { 2 } else { 1 };
    let rng = &mut Rng::new(1);
    let mut is_met = || {
        let mut priorities = Priorities { window_steps: STEPS, ..Priorities::draw(rng) };
        let last = |step: u32| step.checked_sub(1).map(wanted);
        (0..STEPS).all(|step| priorities.choose([1, 2].into_iter(), last(step), rng) == Some(wanted(step)))
    };
    let met = (0..TRIES).filter(|_| is_met()).count() as u32;
    let windows_of_that_depth = TRIES / DEPTHS.len() as u32;
    assert!(met >= windows_of_that_depth / (2 * STEPS * STEPS), "{met}");
}
