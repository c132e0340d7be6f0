//! A few pages in each process, through which the tracer makes real system calls on a thread's behalf.
//!
//! One page has a `syscall` instruction that the filter lets through, and a breakpoint. Those after it hold arguments, and
//! those before it the clock page and the vDSO.

use nix::errno::Errno;
use nix::libc::{self, user_regs_struct as Registers};
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::sys::wait::WaitStatus;
use rumormill_kernel::linux::Call;

use super::memory::{self, PAGE_BYTES};
use super::{FAULTS, NO_CALL, RealId, Thread, sys, wait_for};

/// A terabyte below the libraries, in the range that sanitizers leave to the program.
const ADDRESS: u64 = 0x7f00_0000_0000;

pub const SYSCALL: [u8; 2] = [0x0f, 0x05];
pub const SYSCALL_BYTES: u64 = SYSCALL.len() as u64;

/// `syscall; int3`
const CODE: [u8; 3] = [SYSCALL[0], SYSCALL[1], 0xcc];
pub const BREAKPOINT: u64 = ADDRESS + SYSCALL_BYTES;

pub const VDSO: u64 = ADDRESS - PAGE_BYTES;
pub const CLOCK_PAGE: u64 = VDSO - PAGE_BYTES;

/// Every process inherits the file of the clock page as its real standard output.
pub const CLOCK_FILE: u64 = 1;

/// Where the path for `AT_EXECFN` stays.
pub const PROGRAM_PATH: u64 = ADDRESS + PAGE_BYTES;

/// The arguments of one call, with room for the most that `execve` takes.
const ARGUMENTS: u64 = PROGRAM_PATH + 2 * PAGE_BYTES;
const BYTES: u64 = 3 << 20;

/// Whether a range of addresses has some of these pages.
pub fn overlaps(address: u64, length: u64) -> bool {
    address < PROGRAM_PATH + BYTES && address.saturating_add(length) > CLOCK_PAGE
}

/// Results from here on are negated error numbers.
const FIRST_ERROR: u64 = -4095_i64 as u64;

/// The data that a call's arguments point to.
#[derive(Default)]
pub struct Arguments(Vec<u8>);

impl Arguments {
    /// Adds a string, and returns the address that it will have.
    pub fn text(&mut self, text: &[u8]) -> u64 {
        let address = ARGUMENTS + self.0.len() as u64;
        self.0.extend(text);
        self.0.push(0);
        address
    }

    pub fn words(&mut self, words: &[u64]) -> u64 {
        self.0.resize(self.0.len().next_multiple_of(size_of::<u64>()), 0);
        self.text(&memory::bytes_of(words))
    }

    /// Adds an array of strings that ends with a null pointer.
    pub fn texts(&mut self, texts: &[Vec<u8>]) -> u64 {
        let pointers: Vec<u64> = texts.iter().map(|text| self.text(text)).chain([0]).collect();
        self.words(&pointers)
    }

    pub fn send(self, thread: RealId) -> nix::Result<()> {
        memory::write(thread, ARGUMENTS, &self.0)
    }
}

pub fn result_of(registers: Registers) -> nix::Result<u64> {
    match registers.rax {
        error @ FIRST_ERROR.. => Err(Errno::from_raw(error.wrapping_neg() as i32)),
        value => Ok(value),
    }
}

impl Thread {
    /// Maps the stub into a new program, by lending its code to the instruction at which the thread stands.
    pub fn install_stub(&self) -> nix::Result<()> {
        let here = self.registers.rip;
        let original: [u8; CODE.len()] = memory::array(self.real, here)?;
        memory::patch(self.real, here, &CODE)?;
        let flags = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE | libc::MAP_FIXED_NOREPLACE) as u64;
        let executable = (libc::PROT_READ | libc::PROT_EXEC) as u64;
        self.aim_at(here, Call::new(libc::SYS_mmap, &[VDSO, 2 * PAGE_BYTES, executable, flags]))?;
        result_of(self.run_to_breakpoint(None)?)?;
        memory::patch(self.real, here, &original)?;
        memory::patch(self.real, VDSO, &[&sys::VDSO[..], &CODE].concat())?;
        self.call(libc::SYS_mmap, &[PROGRAM_PATH, BYTES, (libc::PROT_READ | libc::PROT_WRITE) as u64, flags]).map(drop)
    }

    pub fn install_clocks(&self) -> nix::Result<()> {
        let access = (libc::PROT_READ | libc::PROT_WRITE) as u64;
        let flags = (libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE) as u64;
        self.call(libc::SYS_mmap, &[CLOCK_PAGE, PAGE_BYTES, access, flags, CLOCK_FILE]).map(drop)
    }

    fn aim_at(&self, rip: u64, Call(number, [rdi, rsi, rdx, r10, r8, r9]): Call) -> nix::Result<()> {
        let rax = number.cast_unsigned();
        ptrace::setregs(
            self.real,
            Registers { rip, rax, orig_rax: NO_CALL, rdi, rsi, rdx, r10, r8, r9, ..self.registers },
        )
    }

    /// Makes a real call the next thing that the thread does.
    pub fn prepare_call(&self, number: i64, arguments: &[u64]) -> nix::Result<()> {
        self.aim_at(ADDRESS, Call::new(number, arguments))
    }

    /// Makes a real call. The thread's own registers stay as they are.
    pub fn call(&self, number: i64, arguments: &[u64]) -> nix::Result<u64> {
        self.prepare_call(number, arguments)?;
        result_of(self.run_to_breakpoint(None)?)
    }

    pub fn run_to_breakpoint(&self, mut signal: Option<Signal>) -> nix::Result<Registers> {
        loop {
            ptrace::cont(self.real, signal.take())?;
            match wait_for(Some(self.real))? {
                WaitStatus::Stopped(_, Signal::SIGTRAP) => return ptrace::getregs(self.real),
                WaitStatus::Stopped(_, signal) if FAULTS.contains(&signal) => return Err(Errno::EFAULT),
                WaitStatus::Exited(..) | WaitStatus::Signaled(..) => return Err(Errno::ESRCH),
                _ => {}
            }
        }
    }

    /// Lets the real kernel go on to the next start or end of a call, and takes the registers there.
    pub fn run_to_call_boundary(&mut self) -> nix::Result<()> {
        loop {
            ptrace::syscall(self.real, None)?;
            if let WaitStatus::PtraceSyscall(_) = wait_for(Some(self.real))? {
                return ptrace::getregs(self.real).map(|registers| self.registers = registers);
            }
        }
    }

    pub fn open(&self, path: &[u8], flags: i32) -> nix::Result<u64> {
        let mut arguments = Arguments::default();
        let path = arguments.text(path);
        arguments.send(self.real)?;
        self.call(libc::SYS_open, &[path, (flags | libc::O_CLOEXEC) as u64])
    }
}
