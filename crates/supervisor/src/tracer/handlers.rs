//! Enters and leaves a program's signal handlers.
//!
//! Only the real kernel knows how this processor saves its registers. So it gets a *carrier* signal, whose handler is the
//! stub's breakpoint, and builds a frame. The tracer then makes that the frame of the simulated signal. The real signal
//! mask is always empty.

use std::mem::offset_of;

use nix::libc::{self, ucontext_t, user_regs_struct as Registers};
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use rumormill_kernel::linux::{Completion, Handler};

use super::stub::{Arguments, BREAKPOINT};
use super::{Thread, memory};

const CARRIER: Signal = Signal::SIGUSR1;
const CARRIER_ON_ALTERNATE_STACK: Signal = Signal::SIGUSR2;

const SA_RESTORER: i32 = 0x0400_0000;

/// Offsets in a frame's `ucontext_t` and `siginfo_t`.
const MASK: u64 = offset_of!(ucontext_t, uc_sigmask) as u64;
const PAGE_FAULT_ADDRESS: u64 =
    (offset_of!(ucontext_t, uc_mcontext) + libc::REG_CR2 as usize * size_of::<u64>()) as u64;
const SI_CODE: usize = offset_of!(libc::siginfo_t, si_code);
const SI_ADDR: u64 = 16;

impl Thread {
    pub fn install_carriers(&self) -> nix::Result<()> {
        for (signal, stack) in [(CARRIER, 0), (CARRIER_ON_ALTERNATE_STACK, libc::SA_ONSTACK)] {
            let flags = libc::SA_SIGINFO | libc::SA_NODEFER | SA_RESTORER | stack;
            let mut arguments = Arguments::default();
            let action = arguments.words(&[BREAKPOINT, flags as u64, BREAKPOINT, 0]);
            arguments.send(self.real)?;
            self.call(libc::SYS_rt_sigaction, &[signal as u64, action, 0, size_of::<u64>() as u64])?;
        }
        Ok(())
    }

    pub fn enter_handler(&mut self, completion: Completion, handler: &Handler<'_>) -> nix::Result<()> {
        self.complete(completion);
        // ptrace(2) can inject a signal only in place of another.
        if !handler.is_fault {
            ptrace::setregs(self.real, Registers { rip: BREAKPOINT, ..self.registers })?;
            self.run_to_breakpoint(None)?;
        }
        ptrace::setregs(self.real, self.registers)?;
        let entered =
            self.run_to_breakpoint(Some(if handler.is_on_stack { CARRIER_ON_ALTERNATE_STACK } else { CARRIER }))?;
        let Registers { rsp: return_address, rsi: info, rdx: context, .. } = entered;
        memory::write(self.real, return_address, &handler.restorer.to_ne_bytes())?;
        memory::write(self.real, context + MASK, &handler.mask.to_ne_bytes())?;
        memory::write(self.real, info, handler.info)?;
        // sigaction(2): the address is that of the memory or of the instruction, unless the processor has named none.
        if handler.is_fault && !handler.info[SI_CODE..].starts_with(&libc::SI_KERNEL.to_ne_bytes()) {
            let address = match handler.signal {
                libc::SIGSEGV | libc::SIGBUS => memory::word(self.real, context + PAGE_FAULT_ADDRESS)?,
                _ => self.registers.rip,
            };
            memory::write(self.real, info + SI_ADDR, &address.to_ne_bytes())?;
        }
        // Linux leaves the address of the thread's last fault there, which a snapshot does not keep.
        if !handler.is_fault {
            memory::write(self.real, context + PAGE_FAULT_ADDRESS, &0_u64.to_ne_bytes())?;
        }
        self.registers = Registers { rip: handler.address, rdi: handler.signal as u64, ..entered };
        Ok(())
    }

    /// The handler's return has left the stack pointer at the frame's `ucontext_t`.
    pub fn leave_handler(&mut self) -> nix::Result<u64> {
        let address = self.registers.rsp.wrapping_add(MASK);
        let mask = memory::word(self.real, address)?;
        memory::write(self.real, address, &0_u64.to_ne_bytes())?;
        self.run_to_call_boundary()?;
        Ok(mask)
    }
}
