//! Says where a host's activation departs from an earlier one with the same inputs.

use rumormill_kernel::linux::{Call, Step};
use rumormill_kernel::net::HostQuery;

use super::memo::Entry;
use crate::machine::activation::Question;

/// What is remembered of one step of a thread.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Mark {
    /// The number of its system call, if it is one.
    call: Option<u16>,
    /// A part of the hash of all that the host had done by then.
    hash: u32,
}

impl Mark {
    pub fn new(step: &Step, hash: u64) -> Self {
        Self { call: if let Step::Call(call) = step { call.0.try_into().ok() } else { None }, hash: hash as u32 }
    }
}

fn name_of(mark: Option<&Mark>) -> String {
    match mark {
        Some(Mark { call: Some(number), .. }) => Call::new((*number).into(), &[]).name().to_string(),
        Some(_) => "a fault or a change of threads".into(),
        None => "none".into(),
    }
}

fn place_of(entry: &Entry) -> String {
    match entry {
        Entry::Asks(Question::Site(site)) => format!("the site \"{site}\""),
        Entry::Asks(Question::Host(HostQuery::IsAbsent(host) | HostQuery::HasMoved(host))) => {
            format!("a query for the name of host {host}")
        }
        Entry::Asks(Question::FaultPoint(name)) => format!("the fault point {name:?}"),
        Entry::Ends { marks, .. } => format!("rest after {}", name_of(marks.last())),
    }
}

/// Returns a clause that names the first difference.
pub(crate) fn describe(earlier: &Entry, now: &Entry) -> String {
    let (Entry::Ends { marks: before, .. }, Entry::Ends { marks, .. }) = (earlier, now) else {
        return format!(
            "its first differing call brings it to {}, and earlier to {}",
            place_of(now),
            place_of(earlier)
        );
    };
    let Some(index) = (0..marks.len().max(before.len())).find(|&index| marks.get(index) != before.get(index)) else {
        let calls = Vec::from_iter(marks.iter().rev().take(3).rev().map(|mark| name_of(Some(mark))));
        return format!("it prints, sends or writes other data, in calls that end with {}", calls.join(", "));
    };
    let (name, former) = (name_of(marks.get(index)), name_of(before.get(index)));
    let previous = index.checked_sub(1).map(|index| format!(" (after {})", name_of(marks.get(index))));
    let previous = previous.unwrap_or_default();
    match name == former {
        true => {
            format!("its first differing call is {name}{previous}, which has another place or follows another result")
        }
        false => format!("its first differing call is {name}{previous}, where it was {former}"),
    }
}

#[test]
fn the_first_differing_call_is_named() {
    use nix::libc::{SYS_fsync, SYS_read, SYS_write};

    let ends = |calls: &[i64]| {
        let marks = calls.iter().map(|&number| Mark::new(&Step::Call(Call::new(number, &[])), 0)).collect();
        Entry::Ends { calls: 0, marks, outcome: None }
    };
    let text = describe(&ends(&[SYS_read, SYS_write, SYS_read]), &ends(&[SYS_read, SYS_fsync]));
    assert_eq!(text, "its first differing call is fsync (after read), where it was write");
}
