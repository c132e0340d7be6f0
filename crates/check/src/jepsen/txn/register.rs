//! Dependencies between transactions on registers. Only part of the version order is known: `nil` is first, and a write
//! follows what its transaction read.

use std::collections::BTreeMap;

use super::cycles::{RW, WW};
use super::{Datum, Txns};

/// The transactions that read one version of a key.
#[derive(Default)]
struct Version {
    readers: Vec<u32>,
    /// Those among them that then wrote the key.
    updaters: Vec<u32>,
}

pub(super) fn infer(txns: &mut Txns<'_>) {
    let mut versions = BTreeMap::<(u32, &Datum), Version>::new();
    let mut unwritten = 0;
    for (steps, txn) in txns.take_steps().iter().zip(0..) {
        for steps in steps.chunk_by(|one, next| one.key == next.key) {
            let key = steps[0].key;
            if let Some(pair) = steps.windows(2).find(|pair| !pair[1].is_write && pair[0].value != pair[1].value) {
                txns.internal(txn, key, pair[1].value);
            }
            let external = steps.iter().take_while(|step| !step.is_write).count();
            for (index, read) in steps.iter().enumerate().filter(|(_, step)| !step.is_write) {
                let is_written = txns.writers[key as usize].contains_key(read.value);
                unwritten += usize::from(!is_written && *read.value != Datum::Nil);
                let writer = txns.observe(txn, key, read.value);
                if let Some(writer) = writer.filter(|writer| index < external || writer.txn != txn) {
                    txns.read_from(txn, key, read.value, writer);
                }
                let version = versions.entry((key, read.value)).or_default();
                if index < external && version.readers.last() != Some(&txn) {
                    version.readers.push(txn);
                    if external < steps.len() {
                        version.updaters.push(txn);
                        writer.iter().for_each(|writer| txns.graph.add(writer.txn, txn, WW, key));
                    }
                }
            }
        }
    }
    for ((key, value), Version { readers, mut updaters }) in versions {
        if let [first, second, ..] = updaters[..] {
            txns.lost_update(key, [first, second]);
        }
        if *value == Datum::Nil {
            let writers = txns.writers[key as usize].values().map(|writer| writer.txn);
            updaters = writers.filter(|&txn| txns.is_committed[txn as usize]).collect();
        }
        readers.into_iter().for_each(|reader| txns.graph.add_all(reader, &updaters, RW, key));
    }
    if unwritten > 0 {
        let note = format!("reads of a value that no transaction wrote: {unwritten}; as in Elle, they are no anomaly");
        txns.found.notes.push(note);
    }
}
