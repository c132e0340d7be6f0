//! Interleaves independent runs on one thread and one child, so that a round trip carries a command of each.
//!
//! Each run is a coroutine that pauses after it has queued a command. Coroutines resume in the order in which they
//! paused, and the child replies in order, so the next reply is always the resumed coroutine's own.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use super::{ChildPool, Shared};

/// The most runs that share a child. Each needs about as much memory as a run of its own.
const RUNS_MAX: usize = 16;

/// The size of a coroutine's stack in words. As a thread's, it is 2 MiB.
const STACK_WORDS: usize = (2 << 20) / size_of::<usize>();

thread_local! {
    static SHARED: RefCell<Option<Shared>> = const { RefCell::new(None) };
}

/// Returns the child that this thread's runs share, if they are interleaved.
pub(super) fn shared_child() -> Option<Shared> {
    SHARED.with_borrow(Clone::clone)
}

pub(super) fn is_active() -> bool {
    SHARED.with_borrow(Option::is_some)
}

/// Lets the other runs proceed. Call this only while interleaving [is active](is_active), and without holding a lock.
pub(super) fn pause() {
    #[allow(deprecated, reason = "the scoped replacement needs its scope passed down through the simulator")]
    generator::yield_with(());
}

/// Ends the sharing of a child when it is dropped.
struct Sharing;

impl Drop for Sharing {
    fn drop(&mut self) {
        SHARED.set(None);
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod one_core {
    use rumormill_supervisor::cores::Pin;

    use crate::lock_step::{Shared, lock};

    /// Holds this thread and its child on one core until it is dropped. They take turns, and waking another core for
    /// each turn would double the CPU time.
    pub(super) struct OneCore<'a> {
        pin: Option<Pin>,
        child: &'a Shared,
    }

    impl<'a> OneCore<'a> {
        pub(super) fn share(child: &'a Shared) -> Self {
            let pin = Some(Pin::here());
            lock(child).fetch_child();
            Self { pin, child }
        }
    }

    impl Drop for OneCore<'_> {
        fn drop(&mut self) {
            self.pin = None;
            lock(self.child).fetch_child();
        }
    }
}

impl ChildPool {
    /// Calls `job` until it returns false, with up to `width` calls in progress at once if the program allows that.
    pub fn interleave(&self, width: usize, job: &(dyn Fn() -> bool + Sync)) {
        let lease = if self.extensions.interleaves { self.lease().ok() } else { None };
        let Some(lease) = lease else {
            while job() {}
            return;
        };
        SHARED.set(Some(lease.child.clone()));
        let _sharing = Sharing;
        #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
        let _core = one_core::OneCore::share(&lease.child);
        let has_jobs = AtomicBool::new(true);
        let work = || {
            while job() {
                self.finished_jobs.fetch_add(1, Relaxed);
            }
            has_jobs.store(false, Relaxed);
        };
        // Begin with one run, so that a slow protocol has its first results no later than without interleaving.
        let width = |finished: &AtomicUsize| (1 + finished.load(Relaxed)).min(width).clamp(1, RUNS_MAX);
        let mut paused = VecDeque::new();
        loop {
            while has_jobs.load(Relaxed) && paused.len() < width(&self.finished_jobs) {
                paused.push_back(generator::Gn::<()>::new_opt(STACK_WORDS, work));
            }
            let Some(mut coroutine) = paused.pop_front() else { return };
            coroutine.resume();
            if !coroutine.is_done() {
                paused.push_back(coroutine);
            }
        }
    }
}
