//! Finds what a client has really sent for an operation, and what the servers have answered.

use std::collections::BTreeSet;

use super::Recorded;
use super::facts::Operation;
use super::journal::{Input, Journal, Step};

/// The deliveries of a request on one connection, and that of its answer.
pub(super) struct Exchange<'a> {
    pub requests: Vec<&'a Step>,
    pub answer: Option<&'a Step>,
}

/// Returns the deliveries of data, each with its sender.
pub(super) fn deliveries(journal: &Journal) -> impl DoubleEndedIterator<Item = (u32, &Step)> + Clone {
    journal.steps.iter().filter_map(|step| match step.input {
        Input::Message { from, .. } if !step.input.is_transport() && journal.details.get(&step.id)?.has_payload() => {
            Some((from, step))
        }
        _ => None,
    })
}

/// Returns the ports of a packet's sender and receiver, with which its text ends.
fn ports<'a>(journal: &'a Journal, step: &Step) -> Option<(&'a str, &'a str)> {
    journal.details.get(&step.id)?.text.rsplit_once(' ')?.1.strip_suffix(')')?.split_once('→')
}

/// Returns the exchanges of an operation. If its client had another one in progress, whose they are is unknown.
pub(super) fn of<'a>(run: &'a Recorded, operation: &Operation) -> Vec<Exchange<'a>> {
    let (journal, calls) = (&run.journal, &run.facts.calls);
    let Some(&(client, invoked, Some(replied))) = calls.get(&operation.id).filter(|_| operation.owner.is_none()) else {
        return Vec::new();
    };
    let overlaps = |(id, (its_client, start, end)): (&u64, &(u32, u64, Option<u64>))| {
        *id != operation.id && *its_client == client && *start < replied && end.is_none_or(|end| end > invoked)
    };
    let mut exchanges: Vec<Exchange<'a>> = Vec::new();
    let is_alone = !calls.iter().any(overlaps);
    for (from, step) in deliveries(journal).filter(|(_, step)| is_alone && (invoked..=replied).contains(&step.time)) {
        let is_request = from == client;
        // Seen from the client: the server, the client's port and the server's.
        let connection = |step: &Step| (step.peer, ports(journal, step));
        let own = if is_request { connection(step) } else { (from, ports(journal, step).map(|(from, to)| (to, from))) };
        let open = exchanges.iter_mut().rfind(|exchange| connection(exchange.requests[0]) == own);
        match (open.filter(|exchange| exchange.answer.is_none()), is_request) {
            (Some(exchange), true) => exchange.requests.push(step),
            (None, true) => exchanges.push(Exchange { requests: vec![step], answer: None }),
            (Some(exchange), false) if step.peer == client => exchange.answer = Some(step),
            _ => {}
        }
    }
    exchanges
}

/// Returns, for each server that has fallen silent, the first request after its last answer to any client.
pub(super) fn first_unanswered(run: &Recorded) -> Vec<&Step> {
    let clients = BTreeSet::from_iter(run.facts.calls.values().map(|(client, ..)| *client));
    let all = deliveries(&run.journal);
    let requests = all.clone().filter(|(from, step)| clients.contains(from) && !clients.contains(&step.peer));
    let first_of = |server: u32| {
        let answer = all.clone().rfind(|(from, step)| *from == server && clients.contains(&step.peer));
        let last_answered = answer.and_then(|(_, step)| step.origin);
        requests.clone().map(|(_, step)| step).find(|step| step.peer == server && Some(step.id) > last_answered)
    };
    BTreeSet::from_iter(requests.clone().map(|(_, step)| step.peer)).into_iter().filter_map(first_of).collect()
}
