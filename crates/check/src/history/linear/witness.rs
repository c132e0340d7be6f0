//! Human-readable explanations of why a history is not linearizable.

use std::collections::BTreeSet;

use super::super::{Verdict, Witness};
use super::{Found, Model, REMEMBERED_MAX, Timed, search};

/// The maximum number of operations listed before the offending one.
const LISTED_MAX: usize = 4;

/// Reports the first response that breaks linearizability, and the last few operations of a valid order up to it.
pub(super) fn explain<M: Model>(model: &M, operations: &[Timed<&M::Operation>]) -> Verdict {
    let mut responses: Vec<usize> =
        (0..operations.len()).filter(|&place| operations[place].returned.is_some()).collect();
    responses.sort_by_key(|&place| (operations[place].returned, place));
    // Binary search works because every extension of a non-linearizable history is non-linearizable.
    let (mut fits, mut fails) = (0, responses.len());
    while fails - fits > 1 {
        let middle = fits + (fails - fits) / 2;
        match try_first(model, operations, &responses[..middle]).1 {
            Found::NoOrder => fails = middle,
            _ => fits = middle,
        }
    }
    let culprit = responses[fails - 1];
    let (known, found) = try_first(model, operations, &responses[..fails - 1]);
    let order = match found {
        Found::Order(order) => order,
        _ => Vec::new(),
    };
    let last: Vec<usize> = order.iter().map(|&place| known[place]).filter(|&place| place != culprit).collect();
    let last = &last[last.len().saturating_sub(LISTED_MAX)..];
    let describe = |place: usize| {
        let timed = &operations[place];
        let from = timed.invoked.as_secs_f64();
        let to = timed.returned.map_or_else(|| "never".into(), |at| format!("{:.3} s", at.as_secs_f64()));
        let deed = model.deed(timed.operation);
        format!("operation {} {deed} (invoked {from:.3} s, returned {to})", timed.id)
    };
    let others = match last.len() {
        0 => "no operation precedes it".into(),
        _ => {
            let listed: Vec<String> = last.iter().map(|&place| describe(place)).collect();
            format!("the other operations have a linearization that ends with: {}", listed.join("; "))
        }
    };
    let text =
        format!("{}, but no linearization of the operations invoked by then explains it; {others}", describe(culprit));
    let operations = last.iter().chain([&culprit]).map(|&place| operations[place].id).collect();
    Verdict::Violated(Witness { pattern: "NotLinearizable", text, operations })
}

/// Searches for a linearization of the history up to the last of `responses`. Operations that are not in `responses`
/// count as pending. Also returns the indices of the operations that were invoked by then.
fn try_first<M: Model>(model: &M, operations: &[Timed<&M::Operation>], responses: &[usize]) -> (Vec<usize>, Found) {
    let now = responses.last().and_then(|&place| operations[place].returned);
    let invoked_by_then: Vec<usize> =
        (0..operations.len()).filter(|&place| Some(operations[place].invoked) <= now).collect();
    let known: BTreeSet<usize> = responses.iter().copied().collect();
    let part: Vec<Timed<&M::Operation>> = invoked_by_then
        .iter()
        .map(|&place| {
            let timed = &operations[place];
            Timed { returned: timed.returned.filter(|_| known.contains(&place)), ..*timed }
        })
        .collect();
    let found = search(model, &part, REMEMBERED_MAX);
    (invoked_by_then, found)
}
