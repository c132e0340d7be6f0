//! Finds the place in a program's own code at which a thread has crashed, aborted or exited.

use std::collections::BTreeMap;
use std::mem::offset_of;

use nix::libc::{self, ucontext_t};
use object::{Object, ObjectSegment, ObjectSymbol};
use rumormill_core::facts::{ExitStatus, Place};
use rumormill_kernel::linux::Tid;

use super::regions::{self, Region};
use super::unwinding::{self, Layout, WORD_BYTES};
use super::{RealId, Tracees, memory};
use crate::code_coverage::{in_source, is_interpreter, is_own, is_system_library};

const FRAMES_MAX: usize = 32;

/// `mov $15, %rax; syscall`, to which a signal handler returns.
const SIGRETURN: [u8; 9] = [0x48, 0xc7, 0xc0, 0x0f, 0, 0, 0, 0x0f, 0x05];

/// What a static program has of the C library on its way out, besides the names with two underscores.
const WAYS_OUT: [&str; 9] = ["_start", "_exit", "_Exit", "exit", "abort", "raise", "gsignal", "kill", "pthread_kill"];

/// The registers from which a frame and its callers are found.
struct Cursor {
    rip: u64,
    rsp: u64,
    rbp: u64,
    /// Whether `rip` is a return address, and so follows the instruction that matters.
    is_after_call: bool,
}

/// A frame of the program's own code.
struct Frame {
    function: Option<String>,
    /// The distance from the function's start, which no edit of another function changes.
    offset: u64,
}

impl Cursor {
    fn caller(&self, thread: RealId, layout: Layout) -> Option<Self> {
        let end = if layout.is_from_rbp { self.rbp } else { self.rsp }.checked_add(layout.size)?;
        let below = |distance: u64| memory::word(thread, end.checked_sub(distance)?).ok();
        let rbp = layout.saved_rbp.map_or(Some(self.rbp), below)?;
        Some(Self { rip: below(WORD_BYTES)?, rsp: end, rbp, is_after_call: true })
    }

    /// If this is where a signal handler returns to, returns what the signal has interrupted.
    fn interrupted(&self, thread: RealId) -> Option<Self> {
        (memory::array(thread, self.rip) == Ok(SIGRETURN)).then_some(())?;
        let registers = self.rsp.checked_add(offset_of!(ucontext_t, uc_mcontext) as u64)?;
        let saved = |register: i32| memory::word(thread, registers.checked_add(register as u64 * WORD_BYTES)?).ok();
        let (rip, rsp, rbp) = (saved(libc::REG_RIP)?, saved(libc::REG_RSP)?, saved(libc::REG_RBP)?);
        Some(Self { rip, rsp, rbp, is_after_call: false })
    }
}

/// Returns the layout of the frame at an address of a region, and the frame if its function may be the program's own.
fn read_frame(bytes: &[u8], region: &Region, address: u64) -> Option<(Option<Layout>, Option<Frame>)> {
    let file = object::File::parse(bytes).ok()?;
    let offset = address - region.range.start + region.offset;
    let address = file.segments().find_map(|segment| {
        let (start, length) = segment.file_range();
        segment.address().checked_add(offset.checked_sub(start).filter(|distance| *distance < length)?)
    })?;
    let (addresses, layout) = unwinding::function_at(&file, address).unzip();
    let mut symbols = file.symbols().chain(file.dynamic_symbols());
    let symbol = symbols.find(|it| address.checked_sub(it.address()).is_some_and(|distance| distance < it.size()));
    let start = symbol.as_ref().map(ObjectSymbol::address).or(addresses.map(|addresses| addresses.start))?;
    let name = symbol.and_then(|symbol| symbol.name().ok());
    let is_own = name.is_none_or(|name| is_own(name) && !name.starts_with("__") && !WAYS_OUT.contains(&name));
    Some((layout.flatten(), is_own.then(|| Frame { function: name.map(in_source), offset: address - start })))
}

impl Tracees {
    /// Returns where a thread stands whose process is about to end with a status.
    pub fn place_of_end(&mut self, id: Tid, status: ExitStatus) -> Option<Place> {
        let has_crashed = status.crash_signal().is_some();
        let mut frames = self.own_frames(id, has_crashed)?.into_iter();
        let Frame { function, offset } = frames.next().filter(|frame| has_crashed || frame.function.is_some())?;
        let mut place = Place::default();
        place.function = function.unwrap_or_else(|| "unnamed".into());
        place.detail = format!("{offset:#x}");
        // Programs abort and exit in a helper, such as `die`, so its caller counts too.
        if (!has_crashed || status == ExitStatus::Signal(libc::SIGABRT))
            && let Some(Frame { function, offset }) = frames.next()
        {
            place.detail += &format!(" from {}+{offset:#x}", function.unwrap_or_default());
        }
        Some(place)
    }

    /// Returns the frames of a thread's own code, the innermost first.
    fn own_frames(&mut self, id: Tid, has_crashed: bool) -> Option<Vec<Frame>> {
        let (thread, it) = self.thread(id).map(|thread| (thread.real, thread.registers)).ok()?;
        let regions = regions::read(thread, "maps").ok()?;
        let mut cursor = Cursor { rip: it.rip, rsp: it.rsp, rbp: it.rbp, is_after_call: false };
        let mut files = BTreeMap::new();
        let mut frames = Vec::new();
        for _ in 0..FRAMES_MAX {
            // A handler that reports a crash and then ends the process is not its place.
            if let Some(interrupted) = cursor.interrupted(thread) {
                frames.clear();
                cursor = interrupted;
            }
            let address = cursor.rip.wrapping_sub(cursor.is_after_call.into());
            let layout = match regions.iter().find(|region| region.range.contains(&address)) {
                Some(region) => {
                    let path = self.root().path_in_host(&region.path);
                    // The stack of an interpreter does not say why its script exits.
                    if !has_crashed && (is_interpreter(&path) || path.ends_with("/node")) {
                        return None;
                    }
                    let bytes = files.entry(&region.path).or_insert_with(|| self.read_mapped(thread, region));
                    let (layout, frame) = read_frame(bytes, region, address).unwrap_or_default();
                    frames.extend(frame.filter(|_| !is_system_library(&path)));
                    layout
                }
                // A call through a bad pointer has only pushed its return address.
                None => (!cursor.is_after_call).then_some(Layout::AT_ENTRY),
            };
            let Some(caller) = layout.and_then(|layout| cursor.caller(thread, layout)) else { break };
            cursor = caller;
        }
        Some(frames)
    }

    /// Returns the file that a region maps, or nothing.
    fn read_mapped(&self, thread: RealId, region: &Region) -> Vec<u8> {
        let mirror = self.mirrors.node_of(region).and_then(|node| self.mirrors.path(node));
        let path = match super::mirrors::node_named(&region.path) {
            Some(_) => mirror.unwrap_or(format!("/proc/{thread}/exe")),
            None if region.path.starts_with('/') => region.path.clone(),
            None => return Vec::new(),
        };
        std::fs::read(path).unwrap_or_default()
    }
}
