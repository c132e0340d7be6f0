//! Finds the places in this executable at which a thread uses memory that others may share.
//!
//! They are the [synchronizing instructions](synchronizing_instructions) of the code under test, so tokio's own cost
//! nothing. An optimized build has an atomic instruction in place of many a call.

use std::collections::BTreeMap;
use std::sync::Arc;

use object::read::elf::ElfFile64;
use object::{Object, ObjectSection, ObjectSymbol, SymbolKind};
use rumormill_core::behaviour::Behaviour;
use rumormill_supervisor::{SwitchPoint, Synchronizing, rust_path, synchronizing_instructions};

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

/// The functions that count the owners of an `Arc`. A drop is no point, so these also have one after them.
const COUNTING: &[&str] = &[
    "alloc::sync::Arc::get_mut",
    "alloc::sync::Arc::into_inner",
    "alloc::sync::Arc::make_mut",
    "alloc::sync::Arc::strong_count",
    "alloc::sync::Arc::try_unwrap",
    "alloc::sync::Arc::weak_count",
    "alloc::sync::Weak::",
];

/// Further modules that synchronize. The saved failures of release 0.1.3 have run without these and [`COUNTING`].
const SYNCHRONIZING_SINCE_FORMAT_2: &[&str] = &[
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

#[derive(Clone, Default)]
pub(crate) struct SwitchPoints {
    pub all: Arc<[SwitchPoint]>,
    /// Whether the test's code is optimized. Its atomic loads and weak stores are then plain moves, and have no points.
    pub is_optimized: bool,
}

/// Returns its argument. A generic function is compiled with the test that calls it, and has a symbol only if that is
/// not optimized.
#[inline]
pub(crate) fn inlined_if_optimized<T>(value: T) -> T {
    value
}

/// A function that synchronizes.
#[derive(Clone, Copy)]
struct Target {
    /// See [`SwitchPoint::needs`].
    needs: Option<Behaviour>,
    counts_owners: bool,
}

enum Kind {
    Synchronizes(Target),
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
    if is_in(SYNCHRONIZING) || is_in(SYNCHRONIZING_SINCE_FORMAT_2) || is_in(COUNTING) {
        let needs = (!is_in(SYNCHRONIZING)).then_some(Behaviour::ThreadPriorities);
        let target = Target { needs, counts_owners: is_in(COUNTING) };
        if INERT.iter().any(|end| name.ends_with(end)) { Kind::Other } else { Kind::Synchronizes(target) }
    } else if is_in(&POLLING) {
        Kind::IsUnderTest("the code of a task".into())
    } else if is_in(TRUSTED) {
        Kind::Other
    } else {
        Kind::IsUnderTest(name.replace("::{closure}", "").into())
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
            Kind::Synchronizes(target) => _ = targets.insert(symbol.address(), target),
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
        let mut add = |address: u64, needs| {
            let offset = address.wrapping_sub(file.entry()).cast_signed();
            points.insert(address, SwitchPoint { offset, function: Arc::clone(&name), needs });
        };
        let found = synchronizing_instructions(code, address, |target| targets.contains_key(&target));
        for Synchronizing { addresses, target } in found {
            let target = target.map(|address| targets[&address]);
            add(addresses.start, target.and_then(|target| target.needs));
            if target.is_some_and(|target| target.counts_owners) && addresses.end < address + size {
                add(addresses.end, Some(Behaviour::SwitchesAfterCounts));
            }
        }
    }
    let is_optimized = !file.symbols().any(|symbol| symbol.name().is_ok_and(|it| it.contains("inlined_if_optimized")));
    Some(SwitchPoints { all: points.into_values().collect(), is_optimized })
}
