//! Sets that only grow: no acknowledged element may be lost, and none may appear that was not added.

use std::collections::BTreeMap;

use super::{Analysis, BadInput, Datum, Entry, Model, Outcome};

/// What the history shows of one element.
struct Element<'a> {
    add: &'a Entry<'a>,
    /// The first operation to complete that proves its presence: its `add`, or a read.
    known: Option<&'a Entry<'a>>,
    /// The latest reads, by their invocations, that had it and that did not.
    present: Option<&'a Entry<'a>>,
    absent: Option<&'a Entry<'a>>,
}

pub(super) fn check(model: Model, entries: &[Entry<'_>], analysis: &mut Analysis) -> Result<(), BadInput> {
    let (mut elements, mut reads) = (BTreeMap::<&Datum, Element<'_>>::new(), Vec::new());
    for entry in entries {
        match &*entry.operation.f {
            "add" | "broadcast" if entry.operation.outcome != Outcome::Fail => {
                let new = Element { add: entry, known: None, present: None, absent: None };
                let element = elements.entry(entry.argument).or_insert(new);
                element.known = earlier(element.known, entry);
            }
            "read" if entry.is_ok() => reads.push(entry),
            "add" | "broadcast" | "read" => {}
            _ => return Err(entry.expected("add or read")),
        }
    }
    if model == Model::Set {
        reads.drain(..reads.len().saturating_sub(1));
    }
    for &read in &reads {
        let mut members: Vec<&Datum> = read.result.items().ok_or_else(|| read.expected("a list"))?.iter().collect();
        members.sort();
        members.dedup();
        let is_added = |member: &&Datum| {
            elements.get(member).is_some_and(|element| Some(element.add.operation.invoked) < read.operation.completed)
        };
        let (members, unexpected): (Vec<_>, Vec<_>) = members.into_iter().partition(is_added);
        if let Some(value) = unexpected.first() {
            analysis.report("unexpected", [read.index], || format!("{} was read, but not added before", value.brief()));
        }
        let mut members = members.into_iter().peekable();
        for (value, element) in &mut elements {
            match members.next_if_eq(value) {
                Some(_) => (element.present, element.known) = (Some(read), earlier(element.known, read)),
                None => element.absent = Some(read),
            }
        }
    }
    analysis.checked += reads.len();
    let invoked = |read: Option<&Entry<'_>>| read.map(|read| read.operation.invoked);
    let (mut lost, mut stable) = (Vec::new(), 0);
    for (value, &Element { known, present, absent, .. }) in &elements {
        let Some(known) = known else { continue };
        if invoked(present) > invoked(absent) {
            stable += 1;
            let missed_until = absent.map_or(0, |read| read.operation.times[0]);
            analysis.stable_latencies.push(missed_until.saturating_sub(known.operation.times[1]));
        } else if let Some(absent) = absent.filter(|_| invoked(absent) > known.operation.completed) {
            lost.push((value, [known.index, absent.index]));
        }
    }
    if let Some((value, witness)) = lost.first() {
        let (count, all) = (lost.len(), elements.len());
        analysis
            .report("lost", *witness, || format!("the last read lacks {}; {count} of {all} are lost", value.brief()));
    } else if reads.is_empty() || model == Model::SetFull && stable == 0 {
        analysis.undecided = Some("no element was read; end the history with a read".into());
    }
    Ok(())
}

/// Returns the one that was acknowledged first, if any was.
fn earlier<'a>(known: Option<&'a Entry<'a>>, other: &'a Entry<'a>) -> Option<&'a Entry<'a>> {
    known.into_iter().chain(other.is_ok().then_some(other)).min_by_key(|entry| entry.operation.completed)
}
