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

/// Explains a set read whose result for a member contradicts `update`, which is in the read's causal past. `update` is
/// `None` if the read returned a member that was never inserted.
pub(super) fn member(
    order: &Relation<'_, '_>,
    read: Node,
    (member, is_present): (&Value, bool),
    update: Option<Node>,
) -> Verdict {
    let index = order.index;
    let Some(update) = update else {
        let read = index.operations[read as usize];
        let text = format!("{read}, including {member}, but no operation inserted it");
        return Verdict::violated("ThinAirRead", text, &[read]);
    };
    let path = order.path(update, read);
    let (pattern, why) = if is_present {
        ("WriteCORead", format!("The read returned {member}, but it was removed after every insert"))
    } else {
        ("WriteCOInitRead", format!("The read lacks {member}, but it was not removed after its insert"))
    };
    violation(index, pattern, format!("{}. {why}", narrate(index, &path)), &path)
}

/// Explains a read of a value that was overwritten in its causal past.
pub(super) fn stale(order: &Relation<'_, '_>, source: Source, write: Node, read: Node) -> Verdict {
    let index = order.index;
    let mut path = order.path(write, read);
    let Source::Write(old) = source else {
        let text =
            format!("{}. The key cannot be absent: a write to it causally precedes the read", narrate(index, &path));
        return violation(index, "WriteCOInitRead", text, &path);
    };
    let overwritten = order.path(old, write);
    let operations = &index.operations;
    let text = format!(
        "{}. That value of {} had been overwritten: {}",
        narrate(index, &path),
        operations[old as usize].key(),
        narrate(index, &overwritten)
    );
    path.splice(0..0, overwritten);
    violation(index, "WriteCORead", text, &path)
}

/// Explains a read that found a key absent although its session had observed a write to it.
pub(super) fn found_absent(order: &Relation<'_, '_>, write: Node, read: Node) -> Verdict {
    let path = order.path(write, read);
    let text = format!("a session observed this order: {}. But it read the key as absent", reasons(order.index, &path));
    violation(order.index, "WriteHBInitRead", text, &path)
}

pub(super) fn cycle(index: &Index<'_>, pattern: &'static str, cycle: &[Edge]) -> Verdict {
    let text = format!("the required order has a cycle: {}", reasons(index, cycle));
    violation(index, pattern, text, cycle)
}

/// Explains a read for which every candidate source write has been ruled out.
pub(super) fn no_possible_source(order: &Relation<'_, '_>, read: Node, candidates: &[Source]) -> Verdict {
    let index = order.index;
    if let Some(source) = candidates.iter().find(|source| super::overwritten(order, read, **source).is_some()) {
        let write = super::overwritten(order, read, *source).unwrap_or(read);
        return stale(order, *source, write, read);
    }
    let read = index.operations[read as usize];
    let text = format!("{read}, but every write of that value causally follows the read");
    Verdict::violated("CyclicCO", text, &[read])
}

fn violation(index: &Index<'_>, pattern: &'static str, text: String, path: &[Edge]) -> Verdict {
    let mut operations = Vec::new();
    for edge in path {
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
fn narrate(index: &Index<'_>, path: &[Edge]) -> String {
    let Some(first) = path.first() else { return String::new() };
    let mut text = index.operations[first.from as usize].to_string();
    for edge in path {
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
fn reasons(index: &Index<'_>, path: &[Edge]) -> String {
    let mut steps = Vec::new();
    for edge in path {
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
