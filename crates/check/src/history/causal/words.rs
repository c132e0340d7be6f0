//! Human-readable explanations of violations of causal order.

use super::super::index::{Index, Node, Source};
use super::super::{Value, Verdict};
use super::relation::{Edge, Relation, Why};

/// Explains a read of a value that was never written.
pub(super) fn thin_air(index: &Index<'_>, read: Node) -> Verdict {
    let read = index.operations[read as usize];
    let text = format!("{read}, but no operation wrote that value to {}", read.key());
    Verdict::violated("ThinAirRead", text, &[read])
}

/// Explains a set read that contradicts `update` in its causal past. `None` means that the member was never inserted.
pub(super) fn member(
    order: &Relation<'_, '_>,
    read: Node,
    (member, is_there): (&Value, bool),
    update: Option<Node>,
) -> Verdict {
    let index = order.index;
    let Some(update) = update else {
        let read = index.operations[read as usize];
        let text = format!("{read}, including {member}, but no operation inserted it");
        return Verdict::violated("ThinAirRead", text, &[read]);
    };
    let way = order.path(update, read);
    let (pattern, why) = if is_there {
        ("WriteCORead", format!("The read returned {member}, but it was removed after every insert"))
    } else {
        ("WriteCOInitRead", format!("The read lacks {member}, but it was not removed after its insert"))
    };
    told(index, pattern, format!("{}. {why}", story(index, &way)), &way)
}

/// Explains a read of a value that was overwritten in its causal past.
pub(super) fn stale(order: &Relation<'_, '_>, source: Source, write: Node, read: Node) -> Verdict {
    let index = order.index;
    let mut way = order.path(write, read);
    let Source::Write(old) = source else {
        let text =
            format!("{}. The key cannot be absent: a write to it causally precedes the read", story(index, &way));
        return told(index, "WriteCOInitRead", text, &way);
    };
    let overwritten = order.path(old, write);
    let operations = &index.operations;
    let text = format!(
        "{}. That value of {} had been overwritten: {}",
        story(index, &way),
        operations[old as usize].key(),
        story(index, &overwritten)
    );
    way.splice(0..0, overwritten);
    told(index, "WriteCORead", text, &way)
}

/// Explains a read that found a key absent although its session had observed a write to it.
pub(super) fn found_absent(order: &Relation<'_, '_>, write: Node, read: Node) -> Verdict {
    let way = order.path(write, read);
    let text = format!("a session observed this order: {}. But it read the key as absent", reasons(order.index, &way));
    told(order.index, "WriteHBInitRead", text, &way)
}

pub(super) fn cycle(index: &Index<'_>, pattern: &'static str, cycle: &[Edge]) -> Verdict {
    let text = format!("the required order has a cycle: {}", reasons(index, cycle));
    told(index, pattern, text, cycle)
}

/// Explains a read that has no possible source.
pub(super) fn nothing_left(order: &Relation<'_, '_>, read: Node, candidates: &[Source]) -> Verdict {
    let index = order.index;
    if let Some(source) = candidates.iter().find(|source| super::overwritten(order, read, **source).is_some()) {
        let write = super::overwritten(order, read, *source).unwrap_or(read);
        return stale(order, *source, write, read);
    }
    let read = index.operations[read as usize];
    let text = format!("{read}, but every write of that value causally follows the read");
    Verdict::violated("CyclicCO", text, &[read])
}

fn told(index: &Index<'_>, pattern: &'static str, text: String, way: &[Edge]) -> Verdict {
    let mut operations = Vec::new();
    for edge in way {
        for node in [edge.from, edge.to].into_iter().chain(match edge.why {
            Why::Conflict(read) => Some(read),
            _ => None,
        }) {
            let operation = index.operations[node as usize];
            if !operations.iter().any(|known: &&super::super::Operation| known.id == operation.id) {
                operations.push(operation);
            }
        }
    }
    Verdict::violated(pattern, text, &operations)
}

/// Formats a path as `session 1 wrote x = 1 and then wrote y = 2; session 2 read y = 2 and then found x absent`.
fn story(index: &Index<'_>, way: &[Edge]) -> String {
    let Some(first) = way.first() else { return String::new() };
    let mut text = index.operations[first.from as usize].to_string();
    for edge in way {
        let operation = index.operations[edge.to as usize];
        text += &match edge.why {
            Why::Session => format!(" and then {}", operation.deed()),
            Why::Token => format!("; with that session's token, {operation}"),
            Why::Reads | Why::Conflict(_) | Why::Version => format!("; {operation}"),
        };
    }
    text
}

/// Formats each edge of a path with its reason.
fn reasons(index: &Index<'_>, way: &[Edge]) -> String {
    let mut steps = Vec::new();
    for edge in way {
        let (from, to) = (index.operations[edge.from as usize], index.operations[edge.to as usize]);
        steps.push(match edge.why {
            Why::Session => format!("{from} and then {}", to.deed()),
            Why::Token => format!("{from}, and with that session's token, {to}"),
            Why::Reads => format!("{to}, as {from}"),
            Why::Conflict(read) => {
                let read = index.operations[read as usize];
                format!("{from} before {to}, because {read} after observing both")
            }
            Why::Version => format!("{from} before {to}, which has the higher version"),
        });
    }
    steps.join("; ")
}
