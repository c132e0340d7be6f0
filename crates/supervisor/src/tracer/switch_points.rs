//! Breakpoints at which a thread can lose its turn, although it makes no system call.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::sys::wait::WaitStatus;
use rumormill_core::rng::mix;
use rumormill_kernel::linux::{Step, Tid};

use super::functions::Function;
use super::guards::Guard;
use super::spin::Found;
use super::{Process, RealId, Tracees, functions, memory, regions, stub};

/// The instruction `int3`.
pub(super) const BREAKPOINT: u8 = 0xcc;

/// The instruction `pushf`.
const PUSH_FLAGS: u8 = 0x9c;

/// The switch points of one process.
#[derive(Clone, Default)]
pub struct SwitchPoints {
    /// The index of each, and the byte that its breakpoint has replaced, by its address.
    originals: Rc<BTreeMap<u64, (usize, u8)>>,
    /// How often the process has come to each, or `None` if it is removed.
    passes: BTreeMap<u64, Option<u32>>,
    /// Those that are a server's [functions](crate::machine::function_sites).
    functions: Rc<BTreeMap<u64, Function>>,
    /// Which choice of functions it has, unless it has loaded more code since.
    edition: Option<u64>,
    /// Whether it has those at its locks, unless it has loaded more code since.
    has_locks: bool,
    pub guard: Guard,
}

/// Which of the points at which a server takes its locks get breakpoints.
#[derive(Clone, Copy)]
pub struct LockChoice {
    pub seed: u64,
    /// About how many of each file do.
    pub count: u64,
}

impl SwitchPoints {
    pub(super) const fn note_new_code(&mut self) {
        self.edition = None;
        self.has_locks = false;
    }

    pub(super) fn original_at(&self, address: u64) -> Option<u8> {
        self.originals.get(&address).map(|(_, byte)| *byte).filter(|_| self.passes.get(&address) != Some(&None))
    }

    /// Returns the address and the original byte of each breakpoint in a range.
    fn within(&self, range: Range<u64>) -> impl Iterator<Item = (u64, u8)> {
        self.originals.range(range).filter_map(|(address, _)| Some((*address, self.original_at(*address)?)))
    }

    /// Removes the breakpoints in a range.
    pub fn clear_all(&mut self, thread: RealId, range: Range<u64>) -> nix::Result<()> {
        self.within(range.clone()).try_for_each(|(address, original)| swap(thread, address, original).map(drop))?;
        self.forget(range);
        Ok(())
    }

    /// The same for code that is no longer there.
    pub fn forget(&mut self, range: Range<u64>) {
        self.passes.extend(self.originals.range(range).map(|(address, _)| (*address, None)));
    }

    /// Undoes the breakpoints in bytes that a system call has read.
    pub fn hide(&self, address: u64, bytes: &mut [u8]) {
        for (place, original) in self.within(address..address.saturating_add(bytes.len() as u64)) {
            bytes[(place - address) as usize] = original;
        }
    }
}

/// A step over `pushf` would leave the trap flag on the program's stack, and one over `syscall` would wait for a reply.
fn can_step_over(thread: RealId, address: u64, first_byte: u8) -> bool {
    let [escape, call] = stub::SYSCALL;
    first_byte != PUSH_FLAGS && !(first_byte == escape && memory::array(thread, address + 1) == Ok([call]))
}

/// Replaces a byte of code, and returns the old one.
pub(super) fn swap(thread: RealId, address: u64, byte: u8) -> nix::Result<u8> {
    let mut word = ptrace::read(thread, address as ptrace::AddressType)?.to_le_bytes();
    let old = std::mem::replace(&mut word[0], byte);
    ptrace::write(thread, address as ptrace::AddressType, i64::from_le_bytes(word)).map(|()| old)
}

impl Tracees {
    /// Sets breakpoints in a thread's executable, at these distances from its entry point.
    pub fn set_switch_points(&mut self, id: Tid, offsets: impl Iterator<Item = i64>) -> nix::Result<()> {
        let real = self.thread(id)?.real;
        let process = self.process_of(id)?;
        let (words, _) = process.auxiliary_vector.as_chunks();
        let mut entries = words.chunks(2).map(|entry| [entry[0], entry[1]].map(u64::from_ne_bytes));
        let [_, entry] = entries.find(|[kind, _]| *kind == libc::AT_ENTRY).ok_or(Errno::ENOEXEC)?;
        let addresses = offsets.map(|offset| entry.wrapping_add_signed(offset)).enumerate();
        let originals = addresses.map(|(index, address)| Ok((address, (index, swap(real, address, BREAKPOINT)?))));
        process.switch_points.originals = Rc::new(originals.collect::<nix::Result<_>>()?);
        let regions = regions::read(real, "maps").map_err(|_| Errno::ESRCH)?;
        regions.iter().filter(|region| region.range.contains(&entry)).try_for_each(|region| self.guard(id, region))
    }

    /// Sets breakpoints at these groups of the functions in a thread's process. Earlier ones stay.
    pub fn break_at_functions(&mut self, id: Tid, groups: u64, edition: u64) -> nix::Result<()> {
        let root = Arc::clone(self.root());
        let tools = Rc::clone(&self.tools);
        let process = self.process_of(id)?;
        if process.borrows_memory || process.switch_points.edition.replace(edition) == Some(edition) {
            return Ok(());
        }
        let real = self.thread(id)?.real;
        let regions = regions::read(real, "maps").map_err(|_| Errno::ESRCH)?;
        for region in regions.iter().filter(|region| region.access == "r-xp") {
            let mapped = region.offset..region.offset + region.length();
            let places = tools.functions.of(&region.path, &root);
            let Process { switch_points: points, coverage, .. } = self.process_of(id)?;
            for function in &places.functions {
                if function.groups & groups == 0 || !mapped.contains(&function.offset) {
                    continue;
                }
                let address = region.range.start + function.offset - region.offset;
                let replaced = swap(real, address, BREAKPOINT)?;
                let is_for_coverage = replaced == BREAKPOINT && points.original_at(address).is_none();
                let covered = coverage.function_at(address).filter(|_| is_for_coverage);
                let original = covered.map_or(replaced, |function| function.first_byte);
                if !can_step_over(real, address, original) {
                    swap(real, address, replaced)?;
                } else if original != BREAKPOINT {
                    Rc::make_mut(&mut points.originals).insert(address, (0, original));
                    Rc::make_mut(&mut points.functions).insert(address, function.clone());
                    points.passes.remove(&address);
                }
            }
            if points.within(region.range.clone()).next().is_some() {
                self.guard(id, region)?;
            }
        }
        Ok(())
    }

    /// Sets breakpoints at some of the points at which a thread's process takes a lock.
    pub fn break_at_locks(&mut self, id: Tid, choice: LockChoice) -> nix::Result<()> {
        let process = self.process_of(id)?;
        if process.borrows_memory || std::mem::replace(&mut process.switch_points.has_locks, true) {
            return Ok(());
        }
        let real = self.thread(id)?.real;
        let regions = regions::read(real, "maps").map_err(|_| Errno::ESRCH)?;
        for region in regions.iter().filter(|region| region.access == "r-xp") {
            let mapped = region.offset..region.offset + region.length();
            let places = self.tools.functions.of(&region.path, self.root());
            let points = &mut self.process_of(id)?.switch_points;
            let mut has_new_points = false;
            for point in places.locks.iter().filter(|point| mapped.contains(&point.offset)) {
                let address = region.range.start + point.offset - region.offset;
                let is_chosen = mix(choice.seed ^ point.offset) % (places.locks.len() as u64) < choice.count;
                if is_chosen && !points.originals.contains_key(&address) {
                    let original = swap(real, address, BREAKPOINT)?;
                    Rc::make_mut(&mut points.originals).insert(address, (0, original));
                    has_new_points = true;
                }
            }
            if has_new_points {
                self.guard(id, region)?;
            }
        }
        Ok(())
    }

    /// Does that in each of the current processes.
    pub fn break_at_locks_of_all(&mut self, choice: LockChoice) {
        for id in Vec::from_iter(self.threads.keys().copied()) {
            if let Err(errno) = self.break_at_locks(id, choice) {
                self.note_unchangeable_code(errno);
            }
        }
    }

    pub(super) fn note_unchangeable_code(&mut self, errno: Errno) {
        self.shortage = Some(format!("code that could not be changed ({})", errno.desc()));
    }

    /// Returns an address of code with its function, or else its file.
    pub(super) fn describe_address(&self, thread: RealId, address: u64) -> String {
        let regions = regions::read(thread, "maps").unwrap_or_default();
        let Some(region) =
            regions.iter().find(|region| region.range.contains(&address) && region.path.starts_with('/'))
        else {
            return format!("{address:#x}");
        };
        let offset = address - region.range.start + region.offset;
        let path = self.root().path_in_host(&region.path);
        let name = path.rsplit('/').next().unwrap_or_default();
        match functions::name_at(&region.path, offset) {
            Some(function) => format!("{address:#x}, in the function {function} of {name}"),
            None => format!("{address:#x}, at the offset {offset:#x} of {path}"),
        }
    }

    /// Returns the function at whose breakpoint a thread stands.
    pub fn function_at(&mut self, id: Tid) -> Option<Function> {
        let address = self.thread(id).ok()?.registers.rip;
        self.process_of(id).ok()?.switch_points.functions.get(&address).cloned()
    }

    /// If a thread's `SIGTRAP` is that of a switch point, moves the thread back to it.
    pub(super) fn arrive_at_switch_point(&mut self, id: Tid) -> nix::Result<Option<Step>> {
        let address = self.thread(id)?.registers.rip.wrapping_sub(size_of_val(&BREAKPOINT) as u64);
        let points = &mut self.process_of(id)?.switch_points;
        let Some(&(index, _)) = points.originals.get(&address).filter(|_| points.original_at(address).is_some()) else {
            return Ok(None);
        };
        let passes = points.passes.get(&address).copied().flatten().unwrap_or(0) + 1;
        points.passes.insert(address, Some(passes));
        self.thread(id)?.registers.rip = address;
        Ok(Some(Step::SwitchPoint { index, passes }))
    }

    /// If a thread stands at a switch point, lets it execute the original instruction.
    pub(super) fn leave_switch_point(&mut self, id: Tid, counter: &mut u64) -> nix::Result<Option<Found>> {
        let (real, address) = self.thread(id).map(|thread| (thread.real, thread.registers.rip))?;
        let Some(original) = self.process_of(id)?.switch_points.original_at(address) else { return Ok(None) };
        swap(real, address, original)?;
        let mut found = self.step_over_instruction(id)?.break_value().unwrap_or(Found::Nothing);
        // An instruction such as `rdtsc` faults, and can be recognized only while the breakpoint is gone.
        if let Found::Stop(WaitStatus::Stopped(_, Signal::SIGSEGV)) = found {
            let registers = self.fetch_registers(id)?;
            let loader = self.process_of(id)?.loader;
            if self.processor.emulate(real, registers, loader, counter, &self.tools.clocks)? {
                found = Found::Nothing;
            }
        }
        swap(real, address, BREAKPOINT)?;
        Ok(Some(found))
    }

    pub(super) fn clear_switch_point(&mut self, id: Tid) -> nix::Result<()> {
        let (real, address) = self.thread(id).map(|thread| (thread.real, thread.registers.rip))?;
        let points = &mut self.process_of(id)?.switch_points;
        swap(real, address, points.original_at(address).ok_or(Errno::EINVAL)?)?;
        points.passes.insert(address, None);
        Ok(())
    }
}
