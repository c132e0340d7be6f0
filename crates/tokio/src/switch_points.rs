//! Finds the places in this executable at which a thread uses memory that others may share.
//!
//! A race such as a lost update needs a switch between two uses of a lock, where no system call occurs. As in CHESS
//! (Musuvathi et al., OSDI 2008), switches just before synchronization suffice for code without data races. The points
//! are in the callers, so that two uses of one lock differ, and tokio's own uses cost nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind};
use object::read::elf::ElfFile64;
use object::{Object, ObjectSection, ObjectSymbol, SymbolKind};
use rumormill_supervisor::{SwitchPoint, rust_path};

/// The modules whose functions synchronize.
const SYNCHRONIZING: &[&str] = &[
    "arc_swap::",
    "async_channel::",
    "async_lock::",
    "core::sync::atomic::",
    "crossbeam",
    "dashmap::",
    "flume::",
    "futures_channel::",
    "futures_util::lock::",
    "kanal::",
    "lock_api::",
    "parking_lot",
    "std::sync::",
    "tokio::sync::",
];

/// Further ones, which the saved failures of release 0.1.3 have run without.
const SYNCHRONIZING_SINCE_FORMAT_2: &[&str] = &[
    "alloc::sync::Arc::get_mut",
    "alloc::sync::Arc::into_inner",
    "alloc::sync::Arc::make_mut",
    "alloc::sync::Arc::strong_count",
    "alloc::sync::Arc::try_unwrap",
    "alloc::sync::Arc::weak_count",
    "alloc::sync::Weak::",
    "once_cell::sync::",
    "tokio::runtime::task::abort::",
    "tokio::runtime::task::join::JoinHandle::",
    "tokio_util::sync::",
];

/// Their functions that touch nothing shared, or only let go of it.
const INERT: [&str; 9] =
    ["::new", "::default", "::deref", "::deref_mut", "::drop", "::clone", "::fmt", "::from", "::into_future"];

/// The crates whose own synchronization is not under test, by the start of their names.
const TRUSTED: &[&str] = &[
    "alloc::",
    "atomic_waker::",
    "axum",
    "bytes::",
    "core::",
    "futures_",
    "generator::",
    "gimli::",
    "h2::",
    "hashbrown::",
    "http::",
    "httparse::",
    "hyper::",
    "hyper_util::",
    "iced_x86::",
    "log::",
    "mio::",
    "object::",
    "once_cell::",
    "rumormill_",
    "serde",
    "sharded_slab::",
    "std::",
    "test::",
    "thread_local::",
    "tokio::",
    "tokio_util::",
    "tower",
    "tracing",
    "want::",
];

/// An optimized build inlines a task's code into these.
const POLLING: [&str; 2] = ["tokio::runtime::task::core::", "tokio::runtime::task::raw::poll"];

/// The first format of hosts that has a point.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Since {
    Format1,
    Format2,
}

#[derive(Clone, Default)]
pub(crate) struct SwitchPoints {
    pub all: Arc<[SwitchPoint]>,
    /// How many of the first are those of format 1.
    pub of_format_1: usize,
    /// Whether the test's code is optimized. Its atomic loads and weak stores are then plain moves, and have no points.
    pub is_optimized: bool,
}

/// Returns its argument. A generic function is compiled with the test that calls it, and has a symbol only if that is
/// not optimized.
#[inline]
pub(crate) fn inlined_if_optimized<T>(value: T) -> T {
    value
}

enum Kind {
    Synchronizes(Since),
    /// With its name for a note.
    IsUnderTest(Arc<str>),
    Other,
}

/// Recognizes most symbols without the cost of demangling. A symbol first names the crate and the module that define it,
/// as in `_RNvNtCs1a2b_4core3ptr..`.
fn is_plainly_trusted(symbol: &str) -> bool {
    let Some((_, path)) = symbol.strip_prefix("_R").and_then(|it| it.split_once("Cs")?.1.split_once('_')) else {
        return false;
    };
    let crates = ["4core", "5alloc", "10serde_json", "16rumormill_kernel", "13rumormill_sim"];
    crates.iter().find_map(|it| path.strip_prefix(it)).is_some_and(|module| !module.starts_with("4sync"))
}

fn kind_of(symbol: &str) -> Kind {
    if is_plainly_trusted(symbol) {
        return Kind::Other;
    }
    // Whatever is not Rust has the threads of its own library, which wait in system calls.
    let Some(name) = rust_path(symbol) else { return Kind::Other };
    let is_in = |modules: &[&str]| modules.iter().any(|module| name.starts_with(module));
    let unless_inert =
        |since| if INERT.iter().any(|end| name.ends_with(end)) { Kind::Other } else { Kind::Synchronizes(since) };
    if is_in(SYNCHRONIZING) {
        unless_inert(Since::Format1)
    } else if is_in(SYNCHRONIZING_SINCE_FORMAT_2) {
        unless_inert(Since::Format2)
    } else if is_in(&POLLING) {
        Kind::IsUnderTest("the code of a task".into())
    } else if is_in(TRUSTED) {
        Kind::Other
    } else {
        Kind::IsUnderTest(name.replace("::{closure}", "").into())
    }
}

/// Whether this is what an optimized build has in place of a call. `lock inc` and `lock dec` are the counts of an `Arc`.
fn is_atomic(instruction: &Instruction) -> bool {
    match instruction.mnemonic() {
        Mnemonic::Inc | Mnemonic::Dec => false,
        Mnemonic::Xchg => instruction.op0_kind() == OpKind::Memory,
        _ => instruction.has_lock_prefix(),
    }
}

/// Returns the address that an instruction calls, or from which it loads one to call.
fn target_of(instruction: &Instruction) -> Option<u64> {
    match instruction.op0_kind() {
        OpKind::NearBranch64 => Some(instruction.near_branch64()),
        _ => instruction.is_ip_rel_memory_operand().then(|| instruction.ip_rel_memory_address()),
    }
}

/// Returns the points, or `None` if the executable has no symbols.
pub(crate) fn find(executable: &[u8]) -> Option<SwitchPoints> {
    let file = ElfFile64::<object::LittleEndian>::parse(executable).ok()?;
    file.symbol_table()?;
    let text = file.section_by_name(".text")?;

    let (mut targets, mut callers) = (BTreeMap::new(), BTreeMap::new());
    for symbol in file.symbols().filter(|symbol| symbol.kind() == SymbolKind::Text && symbol.size() > 0) {
        match symbol.name().map_or(Kind::Other, kind_of) {
            Kind::Synchronizes(since) => _ = targets.insert(symbol.address(), since),
            Kind::IsUnderTest(name) => _ = callers.insert(symbol.address(), (symbol.size(), name)),
            Kind::Other => {}
        }
    }
    // A function of another crate is called through its slot in the global offset table.
    let slots = file.dynamic_relocations().into_iter().flatten();
    let slots =
        Vec::from_iter(slots.filter_map(|(slot, it)| Some((slot, *targets.get(&it.addend().cast_unsigned())?))));
    targets.extend(slots);

    let mut points = BTreeMap::new();
    for (address, (size, name)) in callers {
        let Ok(Some(code)) = text.data_range(address, size) else { continue };
        let instructions = Decoder::with_ip(u64::BITS, code, address, DecoderOptions::NONE).into_iter();
        for instruction in instructions.take_while(|it| !it.is_invalid()) {
            let called = || targets.get(&target_of(&instruction)?).copied();
            let since = if is_atomic(&instruction) { Some(Since::Format1) } else { called() };
            points.extend(since.map(|since| ((since, instruction.ip()), Arc::clone(&name))));
        }
    }
    let of_format_1 = points.keys().filter(|(since, _)| *since == Since::Format1).count();
    let offset = |address: u64| address.wrapping_sub(file.entry()).cast_signed();
    let all = points.into_iter().map(|((_, address), function)| SwitchPoint { offset: offset(address), function });
    let is_optimized = !file.symbols().any(|symbol| symbol.name().is_ok_and(|it| it.contains("inlined_if_optimized")));
    Some(SwitchPoints { all: all.collect(), of_format_1, is_optimized })
}
