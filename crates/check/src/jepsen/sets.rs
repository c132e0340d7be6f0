//! Checks grow-only sets: every acknowledged element must be present, and every present element must have been added.
//!
//! A history without a successful final read is undecided. A read is final if it begins after every addition has begun
//! and every successful one has completed. For `set-full` it must also be its process's last read, or have `final?` if
//! any such read does.

use std::collections::BTreeMap;

use super::{Analysis, BadInput, Checker, Datum, Entry, Model, Outcome};
use crate::jepsen::ELEMENTS_LOST;

struct Element<'a> {
    add: &'a Entry<'a>,
    /// The earliest-completing operation that proves the element is present: its `add`, or for `set-full` a read.
    known: Option<&'a Entry<'a>>,
    /// The last-invoked read that returned the element. `absent` is the last-invoked read that did not.
    present: Option<&'a Entry<'a>>,
    absent: Option<&'a Entry<'a>>,
    /// The last read that lacks the element, among the reads selected by `final_reads`.
    finally_absent: Option<&'a Entry<'a>>,
}

pub(super) fn check(checker: &Checker, entries: &[Entry<'_>], analysis: &mut Analysis) -> Result<(), BadInput> {
    let model = checker.model;
    let (mut elements, mut reads) = (BTreeMap::<&Datum, Element<'_>>::new(), Vec::new());
    for entry in entries {
        match &*entry.operation.f {
            "add" | "broadcast" if entry.operation.outcome != Outcome::Fail => {
                let new = Element { add: entry, known: None, present: None, absent: None, finally_absent: None };
                let element = elements.entry(entry.value()).or_insert(new);
                element.known = earlier(element.known, entry);
            }
            "read" if entry.is_ok() => reads.push(entry),
            "add" | "broadcast" | "read" => {}
            _ => return Err(entry.expected("add or read")),
        }
    }
    let mut finals = final_reads(model, entries);
    if let Some(failed) = finals.values().find(|read| !read.is_ok()) {
        analysis.note(format!("not every final read succeeded: {}", failed.operation));
    }
    finals.retain(|_, read| read.is_ok());
    if model == Model::Set {
        let early = reads.len() - finals.len().max(1).min(reads.len());
        reads.drain(..early);
        if early > 0 {
            analysis.note("reads before the end of the additions are ignored; set-full checks them".into());
        }
    }
    for &read in &reads {
        let mut members: Vec<&Datum> = read.result.items().ok_or_else(|| read.expected("a list"))?.iter().collect();
        members.sort();
        if let Some(pair) = members.windows(2).find(|pair| checker.is_exactly_once && pair[0] == pair[1]) {
            let witness = elements.get(pair[0]).map(|element| element.add.index).into_iter().chain([read.index]);
            analysis.report("duplicate", witness, || format!("a read has {} more than once", pair[0].brief()));
        }
        members.dedup();
        let is_added = |member: &&Datum| {
            elements.get(member).is_some_and(|element| Some(element.add.operation.invoked) < read.operation.completed)
        };
        let (members, unexpected): (Vec<_>, Vec<_>) = members.into_iter().partition(is_added);
        if let Some(value) = unexpected.first() {
            analysis.report("unexpected", [read.index], || format!("{} was read, but not added before", value.brief()));
        }
        let mut members = members.into_iter().peekable();
        let as_final = finals.get(&read.index).copied();
        for (value, element) in &mut elements {
            match members.next_if_eq(value) {
                // As in Jepsen, `set` promises nothing of an addition with an unknown outcome. It may be at only one replica.
                Some(_) if model == Model::Set => element.present = Some(read),
                Some(_) => (element.present, element.known) = (Some(read), earlier(element.known, read)),
                None => (element.absent, element.finally_absent) = (Some(read), as_final.or(element.finally_absent)),
            }
        }
    }
    analysis.checked += reads.len();
    let invoked = |read: Option<&Entry<'_>>| read.map(|read| read.operation.invoked);
    let (mut lost, mut stable) = (Vec::new(), 0);
    for (value, &Element { known, present, absent, finally_absent, .. }) in &elements {
        let Some(known) = known else { continue };
        let is_in_last = invoked(present) > invoked(absent);
        let lacking = if is_in_last { finally_absent } else { absent };
        if let Some(read) = lacking.filter(|_| invoked(lacking) > known.operation.completed) {
            lost.push((value, [known.index, read.index]));
        } else if is_in_last {
            stable += 1;
            let missed_until = absent.map_or(0, |read| read.operation.times[0]);
            analysis.stable_latencies.push(missed_until.saturating_sub(known.operation.times[1]));
        }
    }
    if let Some((value, witness)) = lost.first() {
        let (count, all) = (lost.len(), elements.len());
        analysis.report("lost", *witness, || format!("a final read lacks {}", value.brief()));
        analysis.note(format!("{count} of {all} {ELEMENTS_LOST}"));
    } else if finals.is_empty() {
        let why = "no final read succeeded; end the history with a read that begins after the last addition";
        analysis.undecided = Some(why.into());
    } else if model == Model::SetFull && stable == 0 {
        analysis.undecided = Some("no element was read, so there is nothing to check".into());
    }
    Ok(())
}

/// Returns the final reads by index. They start after the last `add` and must contain every acknowledged element.
///
/// `set-full` tolerates stale reads, so it uses only reads marked `final?`, falling back to each process's last read.
fn final_reads<'a>(model: Model, entries: &'a [Entry<'a>]) -> BTreeMap<usize, &'a Entry<'a>> {
    let additions = entries.iter().map(|entry| entry.operation).filter(|operation| !operation.is_read());
    let settled = additions.map(|add| add.acknowledged().unwrap_or(add.invoked)).max();
    let reads = entries.iter().filter(|entry| entry.operation.is_read() && Some(entry.operation.invoked) > settled);
    let mut reads: Vec<&Entry<'_>> = reads.collect();
    if model == Model::SetFull && reads.iter().any(|read| read.operation.is_final) {
        reads.retain(|read| read.operation.is_final);
    } else if model == Model::SetFull {
        let last: BTreeMap<_, _> = reads.iter().map(|&read| (read.operation.process, read)).collect();
        reads = last.into_values().collect();
    }
    reads.into_iter().map(|read| (read.index, read)).collect()
}

/// Returns whichever operation completed first, ignoring `other` unless it succeeded.
fn earlier<'a>(known: Option<&'a Entry<'a>>, other: &'a Entry<'a>) -> Option<&'a Entry<'a>> {
    known.into_iter().chain(other.is_ok().then_some(other)).min_by_key(|entry| entry.operation.completed)
}
