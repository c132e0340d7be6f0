//! Finds a thread that spins on a flag, so that the others can run.
//!
//! A real timer says when to look, so nothing may depend on when that is. If one lap of a loop leaves all registers and
//! all memory as they were, the number of laps cannot matter. The thread is then stopped at the lap's least state, which
//! is the same wherever the timer has caught it. A loop that counts its laps needs
//! [preemption](crate::machine::preemption).

use std::ops::ControlFlow;

use nix::libc::{self, user_regs_struct as Registers};
use nix::sys::ptrace::{self, regset};
use nix::sys::signal::Signal;
use nix::sys::wait::WaitStatus;
use rumormill_core::coverage::hash;
use rumormill_kernel::linux::Tid;

use super::memory::{self, PAGE_BYTES};
use super::{NO_CALL, PROBE, RealId, Tracees, alive, regions, wait_for};

/// The longest lap that each look finds, in instructions. Stepping is slow, so honest work gets a short look first.
const LAP_LIMITS: [usize; 4] = [200, 600, 2000, 5000];

/// Within one lap, the registers can repeat this often with other memory.
const COMPARISONS_MAX: usize = 4;

/// The flags with which the processor steps and resumes.
const TRAP_FLAG: u64 = 1 << 8;
pub(super) const RESUME_FLAG: u64 = 1 << 16;

/// The `si_code` of a trap from `int3`, and from a debug register.
const BREAKPOINT_CODES: [i32; 2] = [libc::SI_KERNEL, libc::TRAP_HWBKPT];

/// The hashes of the registers after each instruction of a loop. The last is where the thread is stopped.
#[derive(Clone, Default)]
pub struct Lap(Vec<u64>);

impl Lap {
    pub fn is_known(&self) -> bool {
        !self.0.is_empty()
    }
}

pub enum Found {
    /// The thread makes progress, and can be continued.
    Nothing,
    Spinning,
    /// It has reached a system call or a fault.
    Stop(WaitStatus),
}

fn state_of(registers: Registers) -> u64 {
    hash(&Registers { eflags: registers.eflags & !(TRAP_FLAG | RESUME_FLAG), orig_rax: NO_CALL, ..registers })
}

impl Tracees {
    /// Executes one instruction, and returns the state after it.
    pub(super) fn single_step(&mut self, id: Tid) -> nix::Result<ControlFlow<Found, u64>> {
        let super::Thread { real, registers, .. } = *self.thread(id)?;
        // `syscall` and `pushf` would show the program the trap flag.
        if matches!(memory::array(real, registers.rip), Ok([0x0f, 0x05] | [0x9c, _])) {
            return Ok(ControlFlow::Break(Found::Nothing));
        }
        Ok(match self.step_over_instruction(id)? {
            ControlFlow::Continue(()) => ControlFlow::Continue(state_of(self.fetch_registers(id)?)),
            ControlFlow::Break(found) => ControlFlow::Break(found),
        })
    }

    /// Executes one instruction, unless that stops the thread.
    pub(super) fn step_over_instruction(&mut self, id: Tid) -> nix::Result<ControlFlow<Found>> {
        let real = self.thread(id)?.real;
        loop {
            ptrace::step(real, None)?;
            match alive(wait_for(Some(real))?)? {
                WaitStatus::Stopped(_, PROBE) | WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_STOP) => {}
                WaitStatus::Stopped(_, Signal::SIGTRAP)
                    if !BREAKPOINT_CODES.contains(&ptrace::getsiginfo(real)?.si_code) =>
                {
                    return Ok(ControlFlow::Continue(()));
                }
                status => return Ok(ControlFlow::Break(Found::Stop(status))),
            }
        }
    }

    /// Steps for as long as the thread passes through these states.
    fn follow(&mut self, id: Tid, states: &[u64]) -> nix::Result<Found> {
        for expected in states {
            match self.single_step(id)? {
                ControlFlow::Continue(state) if state == *expected => {}
                ControlFlow::Continue(_) => return Ok(Found::Nothing),
                ControlFlow::Break(found) => return Ok(found),
            }
        }
        Ok(Found::Spinning)
    }

    /// Lets a thread that is stopped in its loop try one more lap.
    pub(super) fn repeat_lap(&mut self, id: Tid) -> nix::Result<Found> {
        let thread = self.thread(id)?;
        if thread.lap.0.last().is_none_or(|last| *last != state_of(thread.registers)) {
            return Ok(Found::Nothing);
        }
        let lap = thread.lap.clone();
        self.follow(id, &lap.0)
    }

    /// `looks` counts the earlier ones since the thread was resumed.
    pub(super) fn look_for_spin(&mut self, id: Tid, looks: usize) -> nix::Result<Found> {
        let thread = self.thread(id)?;
        let real = thread.real;
        let start = state_of(thread.registers);
        // It is within a call, which the real kernel may yet restart.
        if thread.registers.orig_rax != NO_CALL {
            return Ok(Found::Nothing);
        }
        let limit = LAP_LIMITS[looks.min(LAP_LIMITS.len() - 1)];
        let mut states = Vec::new();
        let mut first_rest = None;
        let mut comparisons = 0;
        while states.len() < limit && comparisons <= COMPARISONS_MAX {
            match self.single_step(id)? {
                ControlFlow::Continue(state) => states.push(state),
                ControlFlow::Break(found) => return Ok(found),
            }
            // Memory is compared only once the registers have repeated, which is rare in honest work.
            if states.last() == Some(&start) {
                let Some(rest) = rest_of_state(real) else { break };
                match first_rest {
                    Some(first) if first == rest => return self.stop_in_lap(id, states),
                    Some(_) => comparisons += 1,
                    None => {
                        first_rest = Some(rest);
                        states.clear();
                    }
                }
            }
        }
        Ok(Found::Nothing)
    }

    fn stop_in_lap(&mut self, id: Tid, mut states: Vec<u64>) -> nix::Result<Found> {
        let is_unique = |state: &u64| states.iter().filter(|other| *other == state).count() == 1;
        let least = (0..states.len()).filter(|index| is_unique(&states[*index])).min_by_key(|index| states[*index]);
        let Some(least) = least else { return Ok(Found::Nothing) };
        let found = self.follow(id, &states[..=least])?;
        states.rotate_left(least + 1);
        self.thread(id)?.lap = Lap(states);
        Ok(found)
    }
}

/// Returns a hash of a thread's floating-point registers, and of all memory that it can have written.
fn rest_of_state(thread: RealId) -> Option<u64> {
    let floats = ptrace::getregset::<regset::NT_PRFPREG>(thread).ok()?;
    let mut state = hash(&(floats.st_space, floats.xmm_space));
    for region in regions::read(thread, "smaps").ok()?.iter().filter(|region| region.access.contains('w')) {
        for address in region.used_pages(thread).ok()? {
            state = hash(&(state, memory::array::<{ PAGE_BYTES as usize }>(thread, address).ok()));
        }
    }
    Some(state)
}
