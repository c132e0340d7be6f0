//! Lets a host start as it does under other seeds, so that the start is simulated only once.
//!
//! A host draws from the seed of the start until the plan's time for that is over, and its program has come to rest.
//! Calls wait for that too, as they would in the pipe. Faults never wait.
//!
//! A restart finds other files and another time in each run. It shares only the entropy that its program asks for, which
//! lets [a tape](super::tape) cover an interpreter's start. That entropy differs between hosts, and between their lives.

use rumormill_core::Rng;
use rumormill_core::coverage::hash;
use rumormill_core::plan::{Conditions, Fault, Plan, SharedStart, Timed};
use rumormill_kernel::SECOND;

/// A program that is still busy after this time may never come to rest.
pub(crate) const BUSY_TIME_MAX: u64 = SECOND;

/// Each host and life needs a snapshot for each entropy, so this many starts have the same for their restarts.
const STARTS_PER_RESTART: u64 = 4;

/// Lets seeds share all that precedes a plan's first fault or call. Without clients nothing is shared, since the
/// programs' own random numbers may then be all that tells the seeds apart.
pub fn share_start(plan: &mut Plan) {
    let has = |is_it: fn(&Fault) -> bool| plan.faults.iter().any(|timed| is_it(&timed.fault));
    if !has(|fault| matches!(fault, Fault::Clients(_))) || has(|fault| matches!(fault, Fault::SharedStart { .. })) {
        return;
    }
    let first = plan.faults.iter().filter(|timed| !timed.fault.is_scaffolding()).map(|timed| timed.at).min();
    // Churn and a lossy network are faults from the beginning.
    let is_calm = plan.churn.is_none() && plan.network.conditions == Conditions::default();
    let fault = Fault::SharedStart { until: first.filter(|_| is_calm).unwrap_or_default(), seeds: SharedStart::SEEDS };
    plan.faults.push(Timed { at: Default::default(), fault });
}

/// Returns the random numbers with which a life begins.
pub(crate) fn rng_of(start: SharedStart, host: u32, incarnation: u16) -> Rng {
    let seed = if incarnation == 0 { start.seed } else { start.seed / STARTS_PER_RESTART };
    Rng::new(hash(&(seed, host, incarnation)))
}

/// A life that has yet to get its own seed. Its times are monotonic ones.
pub(crate) struct Starting {
    pub own_seed: u64,
    pub is_busy: bool,
    began: u64,
}

impl Starting {
    pub fn new(own_seed: u64, now: u64) -> Self {
        Self { own_seed, is_busy: true, began: now }
    }

    pub fn holds_input(&self, now: u64) -> bool {
        self.is_busy && now < self.began + BUSY_TIME_MAX
    }

    pub fn is_over(&self, now: u64, start: Option<SharedStart>) -> bool {
        start.is_none_or(|start| now >= start.until) && !self.holds_input(now)
    }
}
