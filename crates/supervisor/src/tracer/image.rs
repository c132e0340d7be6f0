//! Copies the real processes of a host, in the manner of rr's checkpoints.
//!
//! Each process forks, and the child stays stopped. A fork has only the first thread and shares the mapped files, so the
//! other threads and those files are saved as data. Descriptors, signals and all else are the simulated kernel's.

use std::io;
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;
use rumormill_kernel::fs::Node;
use rumormill_kernel::linux::{MapRequest, Pid, Source, Tid};

use super::mirrors::{Mirrors, SavedMirrors};
use super::regions::{self, Region};
use super::stub::Arguments;
use super::sys::Vectors;
use super::{NEW_PROCESS, NEW_THREAD, Process, Thread, Tracees, memory};
use crate::runner::cores;

/// What a process counts for besides its pages. This also keeps their number far from the usual limits.
const PROCESS_BYTES: usize = 2 << 20;

/// The flags in `smaps` of memory that a fork would lose, with the advice that sets each and the one that clears it.
const FORK_ADVICE: [(&str, i32, i32); 2] =
    [("dc", libc::MADV_DONTFORK, libc::MADV_DOFORK), ("wf", libc::MADV_WIPEONFORK, libc::MADV_KEEPONFORK)];

/// An empty mapping that keeps addresses taken.
const PLACEHOLDER: i32 = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED | libc::MAP_NORESERVE;

pub struct FrozenProcesses {
    frozen: Tracees,
    other_threads: Vec<SavedThread>,
    /// The regions that a fork does not copy as they are.
    regions: Vec<SavedRegion>,
    mirrors: SavedMirrors,
    /// The most memory that it keeps in use. Pages that several images share count for each.
    pub bytes: usize,
}

struct SavedThread {
    id: Tid,
    thread: Thread,
    vectors: Vectors,
    /// A `stack_t`: see sigaltstack(2).
    signal_stack: [u64; 3],
}

struct SavedRegion {
    process: Pid,
    region: Region,
    /// The mirror that it maps, if any, and the pages that a private mapping has changed.
    mirror: Option<Node>,
    own_pages: Vec<(u64, Vec<u8>)>,
}

impl Tracees {
    /// Returns an image of at most `budget` bytes, or why there is none.
    pub fn freeze(&mut self, budget: usize) -> Result<FrozenProcesses, String> {
        if self.processes.values().any(|process| process.borrows_memory) {
            return Err("two of its processes had the same memory, as after vfork".into());
        }
        let failed = |error: io::Error| format!("its processes could not be copied: {error}");
        let layouts = self.processes.iter().map(|(pid, process)| Ok((*pid, regions::read(process.real, "smaps")?)));
        let layouts: Vec<(Pid, Vec<Region>)> = layouts.collect::<io::Result<_>>().map_err(failed)?;
        let own_bytes: usize = layouts.iter().flat_map(|(_, regions)| regions).map(|region| region.own_bytes).sum();
        let bytes = own_bytes + self.mirrors.bytes() + PROCESS_BYTES * layouts.len();
        if bytes > budget {
            return Err(
                "it does not fit the memory for snapshots; raise --snapshot-memory, or use fewer threads".into()
            );
        }
        self.stop_threads().map_err(|errno| failed(errno.into()))?;
        self.freeze_all(layouts, bytes).map_err(failed)
    }

    fn freeze_all(&self, layouts: Vec<(Pid, Vec<Region>)>, bytes: usize) -> io::Result<FrozenProcesses> {
        let others = self.threads.iter().filter(|(id, thread)| **id != thread.process);
        let mut image = FrozenProcesses {
            frozen: self.without_processes(),
            other_threads: others.map(|(id, thread)| SavedThread::of(*id, thread)).collect::<nix::Result<_>>()?,
            regions: Vec::new(),
            mirrors: self.mirrors.save().map_err(Errno::from_raw)?,
            bytes,
        };
        for (pid, regions) in layouts {
            let first = &self.threads[&pid];
            let forked = advise(first, &regions, false).and_then(|()| image.frozen.fork(self, pid));
            advise(first, &regions, true)?;
            forked?;
            for region in regions {
                let mirror = self.mirrors.node_of(&region);
                let mut own_pages = Vec::new();
                if mirror.is_some() {
                    for address in region.own_pages(first.real)? {
                        own_pages.push((address, memory::peek_page(first.real, address)?));
                    }
                    // The frozen process must not keep this run's mirror in memory.
                    let arguments = [region.range.start, region.length(), 0, PLACEHOLDER as u64];
                    image.frozen.thread(pid)?.call(libc::SYS_mmap, &arguments)?;
                }
                if mirror.is_some() || FORK_ADVICE.iter().any(|(flag, ..)| region.has_flag(flag)) {
                    image.regions.push(SavedRegion { process: pid, region, mirror, own_pages });
                }
            }
        }
        Ok(image)
    }

    fn without_processes(&self) -> Self {
        let mut copy = Self::new(Rc::clone(&self.tools), self.root().clone(), self.is_covered);
        copy.processor = self.processor.clone();
        copy.shortage.clone_from(&self.shortage);
        copy
    }

    /// Adds a copy of another's process, with its first thread.
    fn fork(&mut self, other: &Self, pid: Pid) -> nix::Result<()> {
        let first = &other.threads[&pid];
        let real = first.clone_real(NEW_PROCESS)?;
        self.threads.insert(pid, Thread { real, ..first.clone() });
        self.processes.insert(pid, Process { real, ..other.processes[&pid].clone() });
        Ok(())
    }
}

/// Sets or clears the advice that these regions had about forks.
fn advise(thread: &Thread, regions: &[Region], is_set: bool) -> nix::Result<()> {
    for (flag, set, clear) in FORK_ADVICE {
        let advised: Vec<&Region> = regions.iter().filter(|region| region.has_flag(flag)).collect();
        for adjacent in advised.chunk_by(|one, next| one.range.end == next.range.start) {
            let length = adjacent.iter().map(|region| region.length()).sum();
            let advice = if is_set { set } else { clear };
            thread.call(libc::SYS_madvise, &[adjacent[0].range.start, length, advice as u64])?;
        }
    }
    Ok(())
}

impl FrozenProcesses {
    pub fn thaw(&self) -> nix::Result<Tracees> {
        let mut copy = self.frozen.without_processes();
        copy.mirrors = Mirrors::restore(&self.mirrors).map_err(Errno::from_raw)?;
        for (pid, process) in &self.frozen.processes {
            if !process.is_alive() {
                return Err(Errno::ESRCH);
            }
            cores::fetch(process.real.as_raw());
            copy.fork(&self.frozen, *pid)?;
        }
        self.regions.iter().try_for_each(|region| region.restore(&mut copy))?;
        self.other_threads.iter().try_for_each(|thread| thread.restore(&mut copy))?;
        Ok(copy)
    }
}

impl SavedRegion {
    fn restore(&self, tracees: &mut Tracees) -> nix::Result<()> {
        let Self { process, region, mirror, own_pages } = self;
        if let Some(node) = mirror {
            let is_shared = region.access.ends_with('s');
            let request = MapRequest {
                address: region.range.start,
                length: region.length(),
                protection: region.protection(),
                flags: (libc::MAP_FIXED | if is_shared { libc::MAP_SHARED } else { libc::MAP_PRIVATE }).cast_unsigned(),
                offset: region.offset,
                may_write: is_shared && region.has_flag("mw"),
            };
            tracees.map_file(*process, &Source::Shared(*node), request)?;
        }
        let thread = tracees.thread(*process)?;
        own_pages.iter().try_for_each(|(address, bytes)| memory::patch(thread.real, *address, bytes))?;
        advise(thread, std::slice::from_ref(region), true)
    }
}

impl SavedThread {
    fn of(id: Tid, thread: &Thread) -> nix::Result<Self> {
        let result = Arguments::default().words(&[]);
        thread.call(libc::SYS_sigaltstack, &[0, result])?;
        let mut signal_stack = [[0; size_of::<u64>()]; 3];
        memory::read(thread.real, result, signal_stack.as_flattened_mut())?;
        let signal_stack = signal_stack.map(u64::from_ne_bytes);
        Ok(Self { id, thread: thread.clone(), vectors: Vectors::of(thread.real)?, signal_stack })
    }

    fn restore(&self, tracees: &mut Tracees) -> nix::Result<()> {
        let real = tracees.thread(self.thread.process)?.clone_real(NEW_THREAD)?;
        let thread = tracees.threads.entry(self.id).or_insert(Thread { real, ..self.thread.clone() });
        let [address, flags, size] = self.signal_stack;
        if size > 0 {
            let mut arguments = Arguments::default();
            let stack = arguments.words(&[address, flags & !(libc::SS_ONSTACK as u64), size]);
            arguments.send(real)?;
            thread.call(libc::SYS_sigaltstack, &[stack])?;
        }
        self.vectors.give_to(real)
    }
}
