//! Dependencies between transactions on lists. The longest read of a key gives the order of its versions.

use std::collections::{BTreeMap, BTreeSet};

use super::cycles::{RW, WW};
use super::{Datum, Txns, Version, Writer};

struct Read<'a> {
    txn: u32,
    list: &'a [Datum],
    /// The length of the list that was read, excluding the transaction's own appends.
    external: usize,
    /// Whether the transaction's first append to the key follows this read.
    precedes_write: bool,
}

pub(super) fn infer(txns: &mut Txns<'_>) {
    let reads = reads(txns);
    let orders: Vec<_> = reads.iter().zip(0..).map(|(reads, key)| version_order(txns, key, reads)).collect();
    for ((reads, (longest, writers)), key) in reads.iter().zip(orders).zip(0..) {
        let observed: BTreeSet<&Datum> = longest.iter().collect();
        // Committed appends that no read observed are ordered after all observed ones.
        let unobserved = txns.writers[key as usize].iter().filter(|(value, _)| !observed.contains(*value));
        let later: Vec<u32> =
            unobserved.map(|(_, writer)| writer.txn).filter(|&txn| txns.is_committed[txn as usize]).collect();
        let unordered = BTreeSet::from_iter(later.iter().copied());
        if unordered.len() > 1 {
            txns.unordered.push(unordered.into_iter().map(|writer| Version { writer, readers: Vec::new() }).collect());
        }
        let successors = |txns: &mut Txns<'_>, from, length: usize, kind| match writers.get(length) {
            Some(Some(next)) => txns.graph.add(from, next.txn, kind, key),
            Some(None) => {}
            None => txns.graph.add_all(from, &later, kind, key),
        };
        for (writer, length) in writers.iter().zip(1..) {
            writer.iter().for_each(|writer| successors(txns, writer.txn, length, WW));
        }
        let mut updaters = BTreeMap::new();
        for read in reads.iter().filter(|read| longest.starts_with(read.list)) {
            if let Some(last) = read.external.checked_sub(1)
                && let Some(writer) = writers[last]
            {
                txns.read_from(read.txn, key, &longest[last], writer);
            }
            successors(txns, read.txn, read.external, RW);
            if read.precedes_write && *updaters.entry(read.external).or_insert(read.txn) != read.txn {
                txns.lost_update(key, [updaters[&read.external], read.txn]);
            }
        }
    }
}

/// Collects the reads of each key, and checks each against the earlier steps of its transaction.
fn reads<'a>(txns: &mut Txns<'a>) -> Vec<Vec<Read<'a>>> {
    let mut reads: Vec<Vec<Read<'_>>> = txns.keys.iter().map(|_| Vec::new()).collect();
    for (steps, txn) in txns.take_steps().iter().zip(0..) {
        for steps in steps.chunk_by(|one, next| one.key == next.key) {
            let (mut own, mut before) = (Vec::new(), None);
            let writes = steps.iter().any(|step| step.is_write);
            for step in steps {
                if step.is_write {
                    own.push(step.value);
                    continue;
                }
                let list = step.value.items().unwrap_or_default();
                let (external, suffix) = list.split_at(list.len().saturating_sub(own.len()));
                let ends_with_own = suffix.iter().eq(own.iter().copied());
                if !ends_with_own || *before.get_or_insert(external) != external {
                    txns.internal(txn, step.key, step.value);
                }
                let external = if ends_with_own { external.len() } else { list.len() };
                reads[step.key as usize].push(Read { txn, list, external, precedes_write: writes && own.is_empty() });
            }
        }
    }
    reads
}

/// Returns the longest read of a key, and the writer of each of its elements.
fn version_order<'a>(txns: &mut Txns<'a>, key: u32, reads: &[Read<'a>]) -> (&'a [Datum], Vec<Option<Writer>>) {
    let Some(longest) = reads.iter().max_by_key(|read| read.list.len()) else { return (&[], Vec::new()) };
    if let Some(other) = reads.iter().find(|read| !longest.list.starts_with(read.list)) {
        txns.report("incompatible-order", key, &[other.txn, longest.txn], || {
            "neither read is a prefix of the other".into()
        });
    }
    let (mut seen, mut writers) = (BTreeSet::new(), Vec::new());
    // The number of elements seen so far from each transaction.
    let mut counts = BTreeMap::<u32, u32>::new();
    for value in longest.list {
        let wrong = match txns.writers[key as usize].get(value) {
            None => Some(("garbage-read", "was read, but never appended")),
            Some(_) if !seen.insert(value) => Some(("duplicate-elements", "is in the list twice")),
            Some(writer) if counts.insert(writer.txn, writer.rank + 1).unwrap_or(0) != writer.rank => {
                Some(("incompatible-order", "does not follow the earlier appends of its transaction"))
            }
            Some(_) => None,
        };
        if let Some((name, why)) = wrong {
            txns.report(name, key, &[longest.txn], || format!("{} {why}", value.brief()));
        }
        writers.push(txns.observe(longest.txn, key, value).filter(|_| wrong.is_none()));
    }
    (longest.list, writers)
}
