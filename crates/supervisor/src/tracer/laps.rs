//! Counts the laps of a loop with a debug register, which the program cannot see (Intel SDM, volume 3, "Debug Registers").

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::mem::offset_of;

use nix::libc;
use nix::sys::ptrace;
use rumormill_kernel::linux::Tid;

use super::{RealId, Tracees};

/// An instruction belongs to a loop if each of this many samples has it. So a lap must be shorter than a sample.
const SAMPLES: usize = 4;
const SAMPLE_INSTRUCTIONS: usize = 5000;

/// DR0 to DR3 hold an address each, and bit 2n of DR7 makes the nth a breakpoint.
pub const LOOPS_MAX: usize = 4;
const CONTROL_REGISTER: usize = 7;

fn set_debug_register(thread: RealId, number: usize, value: u64) -> nix::Result<()> {
    let offset = offset_of!(libc::user, u_debugreg) + number * size_of::<u64>();
    ptrace::write_user(thread, offset as ptrace::AddressType, value.cast_signed())
}

impl Tracees {
    /// Returns an address that a looping thread passes in each lap, if any other thread could end that loop.
    ///
    /// The choice must not depend on where the thread stands. So it is the lowest of the busiest addresses in the
    /// outermost stack frame.
    pub(super) fn find_loop_head(&mut self, id: Tid) -> Option<u64> {
        if self.threads.len() == 1 {
            return None;
        }
        let mut visits: BTreeMap<(Reverse<u64>, u64), [usize; SAMPLES]> = BTreeMap::new();
        for instruction in 0..SAMPLES * SAMPLE_INSTRUCTIONS {
            self.single_step(id).ok()?.continue_value()?;
            let registers = self.thread(id).ok()?.registers;
            visits.entry((Reverse(registers.rsp), registers.rip)).or_default()[instruction / SAMPLE_INSTRUCTIONS] += 1;
        }
        visits.retain(|_, counts| !counts.contains(&0));
        let (outermost, _) = *visits.keys().next()?;
        visits.retain(|(frame, _), _| *frame == outermost);
        let total = |counts: &[usize; SAMPLES]| counts.iter().sum::<usize>();
        let most = visits.values().map(total).max()?;
        let (&(_, head), _) = visits.iter().find(|(_, counts)| 5 * total(counts) > 3 * most)?;
        // Some virtual machines have no debug registers.
        set_debug_register(self.thread(id).ok()?.real, 0, head).ok()?;
        Some(head)
    }

    /// Makes a thread's steps end as [spinning](super::Step::Spinning) once it has come to `heads` this often.
    pub fn limit_laps(&mut self, id: Tid, heads: &[u64], laps: u32) -> nix::Result<()> {
        self.laps_left = Some(laps);
        let real = self.thread(id)?.real;
        let mut enabled = 0;
        for (number, head) in (0..LOOPS_MAX).zip(heads) {
            set_debug_register(real, number, *head)?;
            enabled |= 1 << (2 * number);
        }
        set_debug_register(real, CONTROL_REGISTER, enabled)
    }

    /// Removes that limit, and returns whether the thread has reached it.
    pub fn end_lap_limit(&mut self, id: Tid) -> nix::Result<bool> {
        set_debug_register(self.thread(id)?.real, CONTROL_REGISTER, 0)?;
        Ok(self.laps_left.take() == Some(0))
    }

    /// If a thread's `SIGTRAP` ends a lap, returns how many it has left.
    pub(super) fn count_lap(&mut self, thread: RealId) -> nix::Result<Option<u32>> {
        match &mut self.laps_left {
            Some(left) if ptrace::getsiginfo(thread)?.si_code == libc::TRAP_HWBKPT => {
                *left -= 1;
                Ok(Some(*left))
            }
            _ => Ok(None),
        }
    }
}
