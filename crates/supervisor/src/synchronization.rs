//! Finds the instructions with which a program takes a lock, or otherwise uses memory that its threads may share.
//!
//! A race such as a lost update needs a switch between two uses of a lock, where no system call occurs. As in CHESS
//! (Musuvathi et al., OSDI 2008), switches just before synchronization suffice for code without data races. The points
//! are in the callers, so that two uses of one lock differ.

use std::collections::BTreeSet;
use std::ops::Range;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind};
use object::{File, Object, ObjectSection, ObjectSymbol, ObjectSymbolTable, RelocationTarget, SymbolKind};

use crate::symbols;
use crate::tracer::unwinding;

/// Parts of the names of functions that synchronize, besides `lock`.
const SYNCHRONIZING: [&str; 8] = [
    "Lock",
    "sem_wait",
    "sem_post",
    "pthread_cond_",
    "sync.(*",
    "runtime.chansend",
    "runtime.chanrecv",
    "runtime.selectgo",
];

/// Parts of the names of those that only let go of a lock.
const RELEASING: [&str; 4] = ["unlock", "Unlock", "UnLock", "Release"];

/// The packages of Go whose own synchronization is not under test.
const GO_RUNTIME: [&str; 4] = ["runtime", "internal/", "sync.", "syscall."];

/// The sections with the stubs through which a program calls the functions of its libraries.
const STUB_SECTIONS: [&str; 3] = [".plt", ".plt.sec", ".plt.got"];

/// Whether an instruction is an atomic operation. `lock inc` and `lock dec` only count references.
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
        _ if instruction.is_ip_rel_memory_operand() => Some(instruction.ip_rel_memory_address()),
        _ => None,
    }
}

fn decode(code: &[u8], address: u64) -> impl Iterator<Item = Instruction> {
    Decoder::with_ip(u64::BITS, code, address, DecoderOptions::NONE).into_iter().take_while(|it| !it.is_invalid())
}

/// An atomic instruction, or a call of a function that synchronizes.
pub struct Synchronizing {
    /// The addresses of its bytes.
    pub addresses: Range<u64>,
    /// What it calls.
    pub target: Option<u64>,
}

/// Returns those in the code of a function, which begins at `address`.
pub fn synchronizing_instructions(code: &[u8], address: u64, is_target: impl Fn(u64) -> bool) -> Vec<Synchronizing> {
    let mut found = Vec::new();
    for instruction in decode(code, address) {
        let addresses = instruction.ip()..instruction.next_ip();
        if is_atomic(&instruction) {
            found.push(Synchronizing { addresses, target: None });
        } else if let Some(target) = target_of(&instruction).filter(|target| is_target(*target)) {
            found.push(Synchronizing { addresses, target: Some(target) });
        }
    }
    found
}

/// Whether a function's name says that it takes a lock, or uses a channel or the like.
fn synchronizes(name: &str) -> bool {
    let is_lock = |(at, _): (usize, &str)| !name[..at].ends_with(['b', 'B', 'c', 'C']);
    let has = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
    (name.match_indices("lock").any(is_lock) || has(&SYNCHRONIZING)) && !has(&RELEASING)
}

/// Returns the addresses through which a file calls functions that synchronize: their own, their slots and their stubs.
fn targets_in(file: &File<'_>, go_functions: &[symbols::Entry<'_>]) -> BTreeSet<u64> {
    let mut targets = BTreeSet::new();
    for symbol in file.symbols().chain(file.dynamic_symbols()) {
        if symbol.kind() == SymbolKind::Text && symbol.is_definition() && symbol.name().is_ok_and(synchronizes) {
            targets.insert(symbol.address());
        }
    }
    for function in go_functions {
        if function.symbol.is_some_and(synchronizes) {
            targets.insert(function.address);
        }
    }
    for (slot, relocation) in file.dynamic_relocations().into_iter().flatten() {
        if let RelocationTarget::Symbol(index) = relocation.target()
            && let Some(Ok(symbol)) = file.dynamic_symbol_table().map(|table| table.symbol_by_index(index))
            && symbol.kind() != SymbolKind::Data
            && symbol.name().is_ok_and(synchronizes)
        {
            targets.insert(slot);
        }
    }
    for section in STUB_SECTIONS.into_iter().filter_map(|name| file.section_by_name(name)) {
        // A stub jumps through its slot, perhaps after an `endbr64`.
        let mut landing = None;
        for instruction in decode(section.data().unwrap_or_default(), section.address()) {
            if instruction.is_ip_rel_memory_operand() && targets.contains(&instruction.ip_rel_memory_address()) {
                targets.insert(landing.unwrap_or(instruction.ip()));
            }
            landing = if instruction.mnemonic() == Mnemonic::Endbr64 { Some(instruction.ip()) } else { None };
        }
    }
    targets
}

/// Returns the code of a file's functions. It has none of the tables that assemblers put between them.
fn code_of_functions(file: &File<'_>, go_functions: &[symbols::Entry<'_>]) -> Vec<Range<u64>> {
    let mut functions = unwinding::functions(file);
    for [function, next] in go_functions.array_windows() {
        if !function.symbol.is_some_and(|name| GO_RUNTIME.iter().any(|package| name.starts_with(package))) {
            functions.push(function.address..next.address);
        }
    }
    functions
}

/// An instruction at which a server synchronizes. Both fields are offsets in its file.
#[derive(Clone, Copy)]
pub(crate) struct LockPoint {
    pub offset: u64,
    pub function: u64,
}

/// Returns the points of an executable or a library.
pub(crate) fn lock_points(file: &File<'_>) -> Option<Vec<LockPoint>> {
    let text = file.section_by_name(".text")?;
    let (text_offset, _) = text.file_range()?;
    let offset_of = |address: u64| address - text.address() + text_offset;
    let go_functions = symbols::of_go(file).unwrap_or_default();
    let targets = targets_in(file, &go_functions);

    let mut points = Vec::new();
    for Range { start, end } in code_of_functions(file, &go_functions) {
        let Ok(Some(code)) = text.data_range(start, end.saturating_sub(start)) else { continue };
        let found = synchronizing_instructions(code, start, |target| targets.contains(&target));
        for Synchronizing { addresses: Range { start: address, .. }, target } in found {
            // A function's first instruction can have other breakpoints, and Go jumps back to it when its stack has grown.
            if address != start && target != Some(start) {
                points.push(LockPoint { offset: offset_of(address), function: offset_of(start) });
            }
        }
    }
    Some(points)
}

#[test]
fn locks_are_told_from_blocks_clocks_and_releases() {
    let taking = ["pthread_mutex_lock", "LWLockAcquire", "ProcLockWakeup", "sync.(*RWMutex).RLock", "lock_table"];
    assert_eq!(taking.map(synchronizes), [true; 5]);
    let others = ["pthread_mutex_unlock", "LWLockRelease", "sync.(*Mutex).Unlock", "ReadBlock", "clock_gettime"];
    assert_eq!(others.map(synchronizes), [false; 5]);
}
