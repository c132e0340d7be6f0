//! Preempts a thread that waits for another in a loop without system calls, as a goroutine may.
//!
//! Only real time can tell that such a loop does not end, and by then the state depends on the number of laps. So the
//! host [runs again](crate::runner::history), and from the step that got stuck, a thread loses its turn after a fixed
//! number of laps.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::coverage::hash;
use rumormill_core::plan::Strike;
use rumormill_core::time::nanos;
use rumormill_kernel::linux::{Completion, Pid, Step, Tid};

use super::guest::Running;

/// The laps of one time slice, and the virtual time that they take.
const SLICE_LAPS: u32 = 100;
const SLICE: Duration = Duration::from_millis(2);

/// For how much virtual time a loop is preempted. Go's runtime needs about 20 ms. Other work that passes the same address
/// is slow for as long, so this stays below the usual timeouts.
const WINDOW: Duration = Duration::from_millis(250);

/// The address of each loop that has been found, by the hash of the step that runs into it.
pub(crate) type KnownLoops = BTreeMap<u64, u64>;

#[derive(Clone, Default)]
pub(crate) struct Preemption {
    pub known: KnownLoops,
    /// The loop in which the host has just got stuck, as an entry of `known`.
    pub found: Option<(u64, u64)>,
    latest: Option<Loop>,
}

#[derive(Clone, Copy)]
struct Loop {
    process: Pid,
    head: u64,
    /// The monotonic time at which its window ends.
    until: u64,
}

impl Preemption {
    /// A loop that follows the window of another so soon is probably the same, and endless.
    fn may_begin(&self, now: u64) -> bool {
        self.latest.is_none_or(|latest| now > latest.until + nanos(WINDOW))
    }
}

impl Running<'_> {
    /// Runs a thread until its next step, or the end of its time slice. Also returns where it then is.
    pub(super) fn resume_for_slice(&mut self, thread: Tid, completion: Completion) -> nix::Result<(Step, u64)> {
        let now = self.program.time.counter;
        let step_hash = hash(&(self.program.calls, thread, now));
        let preemption = &mut self.program.preemption;
        let process = || self.processes.real().process_id(thread);
        if let Some(&head) = preemption.known.get(&step_hash) {
            preemption.latest = Some(Loop { process: process(), head, until: now + nanos(WINDOW) });
        }
        let current = preemption.latest.filter(|latest| now < latest.until && latest.process == process());
        if let Some(Loop { head, .. }) = current {
            self.processes.real().limit_laps(thread, head, SLICE_LAPS)?;
        }
        let (step, place) = self.resume_past_functions(thread, completion)?;
        if current.is_some() && self.processes.real().end_lap_limit(thread)? {
            return Ok((Step::Struck(Strike::Stall(SLICE)), place));
        }
        if matches!(step, Step::Stopped(_)) && self.program.preemption.may_begin(now) {
            self.program.preemption.found = self.processes.real().loop_head.map(|head| (step_hash, head));
        }
        Ok((step, place))
    }
}
