//! Records the [code](crate::code_coverage) that a process reaches.
//!
//! Each function gets a breakpoint, which its first call removes. Our `libvoidstar.so` lists the edges of an instrumented
//! program in the page of the clocks. Neither is a step, so a run is the same without them.

use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use rumormill_core::coverage::hash;
use rumormill_kernel::linux::{Call, Source, Step, Tid};

use super::regions::{self, Region};
use super::spin::RESUME_FLAG;
use super::switch_points::{BREAKPOINT, swap};
use super::{Process, RealId, Tracees, mirrors};
use crate::code_coverage::{CoveredFile, Function, is_interpreter, is_system_library};

/// The covered code of one process.
#[derive(Clone, Default)]
pub struct Coverage {
    /// The path by which it was executed.
    program: Arc<str>,
    /// Whether it may have mapped code that has no breakpoints yet.
    has_new_code: bool,
    /// Whether it, or its parent before the fork, has listened at a socket.
    is_server: bool,
    mappings: Vec<Mapping>,
}

#[derive(Clone)]
struct Mapping {
    addresses: Range<u64>,
    /// Where it begins in the file.
    offset: u64,
    file: Arc<CoveredFile>,
}

impl Coverage {
    pub fn of(program: &[u8]) -> Self {
        Self { program: String::from_utf8_lossy(program).into(), has_new_code: true, ..Self::default() }
    }

    pub fn note_mapping(&mut self, source: &Source) {
        self.has_new_code |= matches!(source, Source::Real(path) if !is_system_library(&String::from_utf8_lossy(path)));
    }

    /// Forgets code that is no longer there. A loader maps a whole library, and then replaces its end with the data.
    pub fn forget(&mut self, range: Range<u64>) {
        self.mappings.retain(|mapping| !range.contains(&mapping.addresses.start));
        for Mapping { addresses, .. } in self.mappings.iter_mut().filter(|it| it.addresses.contains(&range.start)) {
            addresses.end = range.start;
        }
    }

    /// Tells the files of servers from those of the tools that their scripts run. `entry` is in its executable.
    fn mark_files_of_server(&self, entry: u64) {
        for Mapping { addresses, file, .. } in self.mappings.iter().filter(|_| self.is_server) {
            file.note_server(addresses.contains(&entry).then_some(&self.program));
        }
    }

    /// Returns the function that begins at an address.
    pub fn function_at(&self, address: u64) -> Option<&Function> {
        let mapping = self.mappings.iter().find(|mapping| mapping.addresses.contains(&address))?;
        mapping.file.function_at(address - mapping.addresses.start + mapping.offset)
    }
}

/// Puts a breakpoint at each of these offsets of a region's file, which are in order.
fn set_breakpoints(process: RealId, region: &Region, offsets: &[u64]) -> std::io::Result<()> {
    let Some((first, last)) = offsets.first().zip(offsets.last()) else { return Ok(()) };
    let address = region.range.start + first - region.offset;
    let memory = std::fs::File::options().read(true).write(true).open(format!("/proc/{process}/mem"))?;
    let mut code = vec![0; (last - first) as usize + 1];
    memory.read_exact_at(&mut code, address)?;
    offsets.iter().for_each(|offset| code[(offset - first) as usize] = BREAKPOINT);
    memory.write_all_at(&code, address)
}

impl Tracees {
    pub const fn is_covered(&self) -> bool {
        self.is_covered
    }

    pub(super) fn cover_new_code(&mut self, id: Tid) -> nix::Result<()> {
        if !self.is_covered || !std::mem::take(&mut self.process_of(id)?.coverage.has_new_code) {
            return Ok(());
        }
        let (root, shared) = (Arc::clone(self.root()), Arc::clone(&self.tools.code_coverage));
        let real = self.thread_as_it_is(id)?.real;
        let regions = regions::read(real, "maps").map_err(|_| Errno::ESRCH)?;
        let entry = self.process_of(id)?.entry;
        let Some(executable) = regions.iter().find(|region| region.range.contains(&entry)) else { return Ok(()) };
        let mirror = self.mirrors.node_of(executable).and_then(|node| self.mirrors.path(node));
        let coverage = &mut self.process_of(id)?.coverage;
        if is_interpreter(&root.path_in_host(&executable.path)) || is_interpreter(&coverage.program) {
            return Ok(());
        }
        let file_of = |region: &Region, program: &str| match mirrors::node_named(&region.path) {
            None => shared.file(&region.path, &root),
            Some(_) if region.range != executable.range => None,
            Some(_) => shared
                .simulated_file(&std::fs::read(mirror.clone().unwrap_or(format!("/proc/{real}/exe"))).ok()?, program),
        };
        for region in regions.iter().filter(|region| region.access == "r-xp" && region.path.starts_with('/')) {
            let is_known = coverage.mappings.iter().any(|mapping| mapping.addresses.contains(&region.range.start));
            let Some(file) = (!is_known).then(|| file_of(region, &coverage.program)).flatten() else { continue };
            let offsets = shared.uncommon_functions(&file, region.offset..region.offset + region.length());
            set_breakpoints(real, region, &offsets).map_err(|error| error.try_into().unwrap_or(Errno::EIO))?;
            coverage.mappings.push(Mapping { addresses: region.range.clone(), offset: region.offset, file });
        }
        coverage.mark_files_of_server(entry);
        Ok(())
    }

    /// If a thread's `SIGTRAP` is only for coverage, records that and returns true.
    pub(super) fn pass_coverage_trap(&mut self, id: Tid) -> nix::Result<bool> {
        if self.tools.clocks.is_full_of_edges() {
            return self.take_edges(id).map(|()| true);
        }
        let (real, mut registers) = self.thread(id).map(|thread| (thread.real, thread.registers))?;
        registers.rip = registers.rip.wrapping_sub(size_of_val(&BREAKPOINT) as u64);
        let process = self.process_of(id)?;
        let Some(&Function { key, first_byte, .. }) = process.coverage.function_at(registers.rip) else {
            return Ok(false);
        };
        let is_switch_point = process.switch_points.original_at(registers.rip).is_some();
        self.reached.push(key);
        if !is_switch_point {
            swap(real, registers.rip, first_byte)?;
            // A debug register at this address has already counted the lap.
            registers.eflags |= RESUME_FLAG;
            ptrace::setregs(real, registers)?;
        }
        Ok(!is_switch_point)
    }

    /// Empties the list of edges, which the next thread may not find in the page.
    pub(super) fn take_edges(&mut self, id: Tid) -> nix::Result<()> {
        let edges = self.tools.clocks.take_edges();
        if self.is_covered && !edges.is_empty() {
            let program = hash(&self.process_of(id)?.coverage.program);
            let keys = Vec::from_iter(edges.into_iter().map(|edge| hash(&(program, edge))));
            self.tools.code_coverage.note_edges(&keys);
            self.reached.extend(keys);
        }
        Ok(())
    }

    pub(super) fn note_server(&mut self, id: Tid, step: Option<&Step>) -> nix::Result<()> {
        if self.is_covered && matches!(step, Some(Step::Call(Call(libc::SYS_listen, _)))) {
            self.tools.code_coverage.note_server();
            let Process { coverage, entry, .. } = self.process_of(id)?;
            coverage.is_server = true;
            coverage.mark_files_of_server(*entry);
        }
        Ok(())
    }
}
