//! Preempts a thread that waits for another in a loop without system calls, as a goroutine may.
//!
//! Only real time can tell that such a loop does not end, and by then the state depends on the number of laps. So the
//! host [runs again](crate::runner::history), and from the step that got stuck, a thread of that process loses its turn
//! after a fixed number of laps.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::coverage::hash;
use rumormill_core::plan::Strike;
use rumormill_kernel::linux::{Completion, Kernel, Pid, Step, Tid};

use super::guest::{Program, Running};
use crate::tracer::LOOPS_MAX;

/// The laps of one time slice, and the virtual time that they take.
const SLICE_LAPS: u32 = 100;
const SLICE: Duration = Duration::from_millis(2);

/// After this many slices in a row, a thread runs on. A long computation would otherwise seem to hang, and be blamed.
const SLICES_MAX: u32 = 250;

/// The address of each loop that has been found, by the hash of the step that runs into it.
pub(crate) type KnownLoops = BTreeMap<u64, u64>;

#[derive(Clone, Default)]
pub(crate) struct Preemption {
    pub known: KnownLoops,
    /// The loop in which the host has just got stuck, as an entry of `known`.
    pub found: Option<(u64, u64)>,
    /// The addresses of the loops that each process has run into.
    heads: BTreeMap<Pid, Vec<u64>>,
    /// How many slices each thread has had since its last system call.
    slices: BTreeMap<Tid, u32>,
    /// The step since which each thread has been in a loop, whether it is preempted or spins.
    looping_since: BTreeMap<Tid, u64>,
}

impl Program {
    /// Returns the first step of the oldest loop that must end, or else keeps the run from passing. Only a server may
    /// spin for ever.
    pub(super) fn oldest_loop(&self, kernel: &Kernel) -> Option<u64> {
        let Preemption { slices, looping_since, .. } = &self.preemption;
        let must_end = |thread: &Tid| self.harness.is_some() || slices.contains_key(thread);
        let loops = looping_since.iter().filter(|(thread, _)| must_end(thread) && kernel.is_scheduled(**thread));
        loops.map(|(_, step)| *step).min()
    }
}

impl Running<'_> {
    /// Runs a thread until its next step, or the end of its time slice. Also returns where it then is.
    pub(super) fn resume_for_slice(&mut self, thread: Tid, completion: Completion) -> nix::Result<(Step, u64)> {
        let step_hash = hash(&(self.program.calls, thread, self.program.time.counter));
        let heads = self.loop_heads(thread, step_hash);
        let slices = self.program.preemption.slices.remove(&thread).unwrap_or(0);
        let is_limited = !heads.is_empty() && slices < SLICES_MAX;
        if is_limited {
            self.processes.real().limit_laps(thread, &heads, SLICE_LAPS)?;
        }
        let (step, place) = self.resume_past_functions(thread, completion)?;
        let is_preempted = is_limited && self.processes.real().end_lap_limit(thread)?;
        if is_preempted || matches!(step, Step::Spinning) {
            self.program.preemption.looping_since.entry(thread).or_insert(self.program.steps);
        } else {
            self.program.preemption.looping_since.remove(&thread);
        }
        if is_preempted {
            self.program.preemption.slices.insert(thread, slices + 1);
            return Ok((Step::Struck(Strike::Stall(SLICE)), place));
        }
        if matches!(step, Step::Stopped(_)) && slices < SLICES_MAX && heads.len() < LOOPS_MAX {
            self.program.preemption.found = self.processes.real().loop_head.map(|head| (step_hash, head));
        }
        Ok((step, place))
    }

    /// Returns the loops of a thread's process, with the one that this step is known to run into.
    fn loop_heads(&mut self, thread: Tid, step_hash: u64) -> Vec<u64> {
        let preemption = &mut self.program.preemption;
        let new = preemption.known.get(&step_hash);
        // Asking for the process would end its tape.
        if new.is_none() && preemption.heads.is_empty() {
            return Vec::new();
        }
        let heads = preemption.heads.entry(self.processes.real().process_id(thread)).or_default();
        heads.extend(new);
        heads.clone()
    }
}
