//! Searches a range of seeds for a failure.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The result of one seed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SeedResult {
    /// The run passed.
    Holds,
    /// The run failed, for this reason.
    Fails(String),
}

/// The result of [`explore`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exploration {
    /// The lowest failing seed and its reason.
    pub failing: Option<(u64, String)>,
    /// The number of seeds that passed. After a failure, only seeds below the failing one are counted.
    pub held: u64,
    /// Whether the search was cancelled before it found a failure or tried all seeds.
    pub cancelled: bool,
}

/// The progress of [`explore`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Explored {
    /// The number of seeds tried.
    pub tried: u64,
    /// The number of seeds in the range.
    pub total: u64,
    /// The lowest failing seed so far.
    pub failing: Option<u64>,
}

/// Runs the seeds of a range on `threads` threads until all have been tried or one fails. Calls `progress` after each
/// seed, and stops early when `cancel` is set.
///
/// The result is the lowest failing seed for any number of threads: after a failure, higher seeds are skipped and lower
/// seeds are still tried.
pub fn explore(
    seeds: std::ops::RangeInclusive<u64>,
    threads: u32,
    run: impl Fn(u64) -> SeedResult + Sync,
    progress: impl Fn(Explored) + Sync,
    cancel: &AtomicBool,
) -> Exploration {
    let (first, last) = (*seeds.start(), *seeds.end());
    let total = if seeds.is_empty() { 0 } else { (last - first).saturating_add(1) };
    let (next, tried, lowest) = (AtomicU64::new(0), AtomicU64::new(0), AtomicU64::new(u64::MAX));
    let failing: Mutex<Option<(u64, String)>> = Mutex::new(None);
    let step = || {
        let step = next.fetch_add(1, Ordering::Relaxed);
        if cancel.load(Ordering::Relaxed) || step >= total || step > lowest.load(Ordering::Acquire) {
            return false;
        }
        if let SeedResult::Fails(why) = run(first + step) {
            let mut failing = failing.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
            if failing.as_ref().is_none_or(|&(seed, _)| first + step < seed) {
                *failing = Some((first + step, why));
                lowest.fetch_min(step, Ordering::Release);
            }
        }
        let lowest = lowest.load(Ordering::Acquire);
        let failing = (lowest != u64::MAX).then(|| first + lowest);
        progress(Explored { tried: tried.fetch_add(1, Ordering::Relaxed) + 1, total, failing });
        true
    };
    on_threads(threads, &|| while step() {});
    let failing = failing.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner);
    let cancelled = cancel.load(Ordering::Relaxed) && failing.is_none() && tried.load(Ordering::Relaxed) < total;
    let held = match &failing {
        Some((seed, _)) => seed - first,
        None => tried.load(Ordering::Relaxed),
    };
    Exploration { failing, held, cancelled }
}

/// Calls `work` on so many threads at once, of which the caller is one.
pub fn on_threads(threads: u32, work: &(dyn Fn() + Sync)) {
    std::thread::scope(|scope| {
        (1..threads).for_each(|_| drop(scope.spawn(work)));
        work();
    });
}

/// The identifier of an operating system thread.
pub type ThreadId = std::thread::ThreadId;

/// Returns the id of the calling thread.
pub fn this_thread() -> ThreadId {
    std::thread::current().id()
}

/// Returns the number of threads that can run in parallel, or 1 if that is unknown.
pub fn available_threads() -> u32 {
    std::thread::available_parallelism().map_or(1, |threads| threads.get() as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_seed(seed: u64) -> SeedResult {
        if seed % 100 == 37 { SeedResult::Fails(format!("seed {seed}")) } else { SeedResult::Holds }
    }

    #[test]
    fn lowest_failing_seed_is_independent_of_thread_count() {
        for threads in 1..5 {
            let found = explore(1..=10_000, threads, check_seed, |_| {}, &AtomicBool::new(false));
            assert_eq!(found, Exploration { failing: Some((37, "seed 37".into())), held: 36, cancelled: false });
        }
    }

    #[test]
    fn all_seeds_are_tried_when_none_fails() {
        let seen = AtomicU64::new(0);
        let found = explore(
            38..=130,
            2,
            check_seed,
            |at| {
                seen.fetch_max(at.tried, Ordering::Relaxed);
            },
            &AtomicBool::new(false),
        );
        assert_eq!(found, Exploration { failing: None, held: 93, cancelled: false });
        assert_eq!(seen.into_inner(), 93);
    }

    #[test]
    fn cancellation_stops_before_the_next_seed() {
        let cancel = AtomicBool::new(false);
        let stop_at_five = |at: Explored| cancel.store(at.tried >= 5, Ordering::Relaxed);
        let found = explore(100..=u64::MAX, 1, |_| SeedResult::Holds, stop_at_five, &cancel);
        assert_eq!(found, Exploration { failing: None, held: 5, cancelled: true });
    }
}
