//! Infers dependencies between transactions on registers. The version order is partial: the initial value is first and,
//! depending on the options, writes follow their transaction's reads, real-time order or process order.

use std::collections::BTreeMap;

use super::cycles::{Graph, PROCESS, REALTIME, RW, WW};
use super::{Checker, Datum, Txns, Version};

/// The versions of one key that a transaction read and wrote. The IDs of initial versions follow those of written ones.
#[derive(Clone, Copy)]
struct Access {
    txn: u32,
    /// The version that the transaction read before its first write. `written` is the last version that it wrote.
    read: Option<u32>,
    written: Option<u32>,
}

impl Access {
    fn last(self) -> Option<u32> {
        self.written.or(self.read)
    }
}

/// A version-order edge, and the transactions that imply it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Precedence {
    versions: [u32; 2],
    /// Whether the second transaction read the second version, rather than wrote it.
    is_read: bool,
    txns: [u32; 2],
}

pub(super) fn infer(txns: &mut Txns<'_>, checker: &Checker) {
    let accesses = accesses(txns, checker);
    let written = txns.versions.len();
    let mut readers = vec![Vec::new(); written + txns.keys.len()];
    let mut updaters = vec![None; readers.len()];
    let implied = checker.consistency.iter().fold(0, |orders, model| orders | model.version_orders());
    let order =
        match (checker.has_linearizable_keys || implied & REALTIME != 0, checker.has_sequential_keys || implied != 0) {
            (true, _) => REALTIME,
            (_, true) => PROCESS,
            _ => 0,
        };
    let mut precedences = Vec::new();
    for (mut accesses, key) in accesses.into_iter().zip(0..) {
        accesses.retain(|access| txns.is_committed[access.txn as usize]);
        let writers: Vec<u32> = accesses.iter().filter(|it| it.written.is_some()).map(|it| it.txn).collect();
        for &Access { txn, read, written: own } in &accesses {
            let Some(read) = read else { continue };
            readers[read as usize].push(txn);
            if read as usize >= written {
                txns.graph.add_all(txn, &writers, RW, key);
            }
            let Some(own) = own.filter(|&own| own != read) else { continue };
            let first = *updaters[read as usize].get_or_insert(txn);
            if first != txn {
                txns.lost_update(key, [first, txn]);
            }
            precedences.extend(checker.has_wfr_keys.then_some(Precedence {
                versions: [read, own],
                is_read: false,
                txns: [txn; 2],
            }));
        }
        let mut versions = Vec::new();
        for access in accesses.chunk_by(|one, next| one.txn == next.txn).map(|of_txn| of_txn[0]) {
            if let Some(own) = access.written {
                versions.push(Version { writer: access.txn, readers: readers[own as usize].clone() });
            }
        }
        if versions.len() > 1 {
            txns.unordered.push(versions);
        }
        if order != 0 {
            infer_version_order(txns, &accesses, order, &mut precedences);
        }
    }
    precedences.sort_unstable();
    precedences.dedup_by_key(|precedence| precedence.versions);
    let components = contradictions(txns, &precedences, order);
    for Precedence { versions: [from, to], is_read, .. } in precedences {
        let (Some(&(_, earlier)), Some(&(key, later))) =
            (txns.versions.get(from as usize), txns.versions.get(to as usize))
        else {
            continue;
        };
        // Within a version cycle, skip edges inferred from reads: they would make a stale read look like a write cycle.
        if !is_read || components[2 * from as usize] != components[2 * to as usize] {
            txns.graph.add(earlier, later, WW, key);
            readers[from as usize].iter().for_each(|&reader| txns.graph.add_all(reader, &[later], RW, key));
        }
    }
}

/// Checks each read for anomalies that need no dependency graph, and returns the accesses to each key.
fn accesses(txns: &mut Txns<'_>, checker: &Checker) -> Vec<Vec<Access>> {
    let mut accesses = vec![Vec::new(); txns.keys.len()];
    for (steps, txn) in txns.take_steps().iter().zip(0..) {
        for steps in steps.chunk_by(|one, next| one.key == next.key) {
            let key = steps[0].key;
            if let Some(pair) = steps.windows(2).find(|pair| !pair[1].is_write && pair[0].value != pair[1].value) {
                txns.internal(txn, key, pair[1].value);
            }
            let external = steps.iter().take_while(|step| !step.is_write).count();
            let last_write = steps.iter().rfind(|step| step.is_write);
            let written = last_write.map(|step| txns.writers[key as usize][step.value].version);
            let mut read = None;
            for (index, step) in steps.iter().enumerate().filter(|(_, step)| !step.is_write) {
                let version = if step.value == checker.initial_of(txns.keys[key as usize]) {
                    Some(txns.versions.len() as u32 + key)
                } else if let Some(writer) = txns.observe(txn, key, step.value) {
                    if index < external || writer.txn != txn {
                        txns.read_from(txn, key, step.value, writer);
                    }
                    Some(writer.version)
                } else {
                    garbage(txns, txn, key, step.value);
                    None
                };
                if let Some(version) = version.filter(|&version| index < external && read != Some(version)) {
                    // A non-repeatable read observes several versions, so record an access for each.
                    accesses[key as usize].extend(read.is_some().then_some(Access { txn, read, written }));
                    read = Some(version);
                }
            }
            accesses[key as usize].push(Access { txn, read, written });
        }
    }
    accesses
}

fn garbage(txns: &mut Txns<'_>, txn: u32, key: u32, value: &Datum) {
    if !txns.writers[key as usize].contains_key(value) {
        let text =
            || format!("{} was read, but never written; if it is the initial value, use --initial", value.brief());
        txns.report("garbage-read", key, &[txn], text);
    }
}

/// Infers a key's version order from the real-time or process order of the transactions that access it.
fn infer_version_order(txns: &mut Txns<'_>, accesses: &[Access], order: u8, precedences: &mut Vec<Precedence>) {
    let operation = |access: &Access| txns.entries[access.txn as usize].operation;
    let mut chains = BTreeMap::<i64, Vec<Access>>::new();
    for access in accesses.iter().filter(|access| access.last().is_some()) {
        chains.entry(if order == PROCESS { operation(access).process } else { 0 }).or_default().push(*access);
    }
    for chain in chains.values() {
        let mut ends: Vec<_> =
            chain.iter().filter_map(|access| Some((operation(access).acknowledged()?, *access))).collect();
        ends.sort_unstable_by_key(|(end, _)| *end);
        // The frontier holds the completed transactions that have no completed successor.
        let mut frontier = 0..0;
        for later in chain {
            while let Some((_, access)) = ends.get(frontier.end).filter(|(end, _)| *end < operation(later).invoked) {
                frontier.start += ends[frontier.clone()].partition_point(|(end, _)| *end < operation(access).invoked);
                frontier.end += 1;
            }
            if precedences.len() >= txns.graph.limit / 4 {
                txns.graph.is_incomplete = true;
                return;
            }
            for (_, earlier) in &ends[frontier.clone()] {
                for (to, is_read) in [(later.read, true), (later.written, false)] {
                    let versions = earlier.last().zip(to).filter(|(from, to)| from != to);
                    let txns = [earlier.txn, later.txn];
                    precedences.extend(versions.map(|(from, to)| Precedence { versions: [from, to], is_read, txns }));
                }
            }
        }
    }
}

/// Reports cyclic version orders, and returns the strongly connected components of the version graph.
fn contradictions(txns: &mut Txns<'_>, precedences: &[Precedence], order: u8) -> Vec<u32> {
    let written = txns.versions.len() as u32;
    let mut graph = Graph::new(txns.versions.len() + txns.keys.len(), usize::MAX);
    for (precedence, index) in precedences.iter().zip(0..) {
        graph.add(precedence.versions[0], precedence.versions[1], WW, index);
    }
    // The initial version precedes all others, so any edge into it closes a cycle.
    for &Precedence { versions: [from, to], .. } in precedences.iter().filter(|it| it.versions[1] >= written) {
        graph.add(to, from, WW, u32::MAX);
    }
    graph.index(0);
    let (components, cycle) = graph.write_cycle();
    let cycle: Vec<&Precedence> = cycle.into_iter().filter_map(|index| precedences.get(index as usize)).collect();
    if let Some(&(key, _)) = cycle.iter().flat_map(|it| it.versions).find_map(|it| txns.versions.get(it as usize)) {
        let mut witness: Vec<u32> = cycle.iter().flat_map(|precedence| precedence.txns).collect();
        witness.sort_unstable();
        witness.dedup();
        let by = match order {
            REALTIME => "real time",
            PROCESS => "each process",
            _ => "each transaction",
        };
        txns.report(super::CYCLIC_VERSIONS, key, &witness, || format!("no order of its versions agrees with {by}"));
    }
    components
}
