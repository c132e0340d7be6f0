//! Finds what a client has really sent for an operation, and what the servers have answered.

use std::collections::BTreeMap;

use super::Recorded;
use super::facts::{Call, Operation};
use super::journal::{Input, Journal, Step};

/// The deliveries of a request on one connection, and that of its answer.
pub(super) struct Exchange<'a> {
    pub requests: Vec<&'a Step>,
    pub answer: Option<&'a Step>,
}

/// A step in which a peer receives data.
#[derive(Clone, Copy)]
pub(super) struct Delivery<'a> {
    /// The sender.
    pub from: u32,
    pub step: &'a Step,
}

/// A connection of a known client to a server.
#[derive(PartialEq)]
struct Connection<'a> {
    server: u32,
    /// The client's port and the server's, if the messages are packets.
    ports: Option<(&'a str, &'a str)>,
}

impl<'a> Connection<'a> {
    fn of_request(journal: &'a Journal, request: &Step) -> Self {
        Self { server: request.peer, ports: ports(journal, request) }
    }

    fn of_answer(journal: &'a Journal, answer: Delivery<'_>) -> Self {
        let ports = ports(journal, answer.step).map(|(server, client)| (client, server));
        Self { server: answer.from, ports }
    }
}

/// Returns the ports of a packet's sender and receiver. A packet's text ends with them, as in ` 4000→80)`.
fn ports<'a>(journal: &'a Journal, step: &Step) -> Option<(&'a str, &'a str)> {
    let text = &journal.details.get(&step.id)?.text;
    let (_, last_word) = text.rsplit_once(' ')?;
    last_word.strip_suffix(')')?.split_once('→')
}

/// Returns the deliveries of data, in order.
pub(super) fn deliveries(journal: &Journal) -> impl Iterator<Item = Delivery<'_>> {
    journal.steps.iter().filter_map(|step| {
        let Input::Message { from, .. } = step.input else { return None };
        let has_data = !step.input.is_transport() && journal.details.get(&step.id)?.has_payload();
        if has_data { Some(Delivery { from, step }) } else { None }
    })
}

/// Returns the exchanges of a client's call that has a reply.
///
/// Returns none if the client had another call in progress, because it is then unknown which call they belong to.
pub(super) fn of<'a>(run: &'a Recorded, operation: &Operation) -> Vec<Exchange<'a>> {
    let journal = &run.journal;
    let calls = &run.facts.calls;
    let Some(&Call { client, invoked, replied: Some(replied) }) = calls.get(&operation.id) else { return Vec::new() };
    let overlaps_another_call = calls.iter().any(|(&id, other)| {
        id != operation.id
            && other.client == client
            && other.invoked < replied
            && other.replied.is_none_or(|end| end > invoked)
    });
    if operation.owner.is_some() || overlaps_another_call {
        return Vec::new();
    }

    let mut exchanges = Vec::new();
    for delivery in deliveries(journal).filter(|delivery| (invoked..=replied).contains(&delivery.step.time)) {
        let step = delivery.step;
        if delivery.from == client {
            match unanswered_on(&Connection::of_request(journal, step), &mut exchanges, journal) {
                Some(exchange) => exchange.requests.push(step),
                None => exchanges.push(Exchange { requests: vec![step], answer: None }),
            }
        } else if step.peer == client
            && let Some(exchange) = unanswered_on(&Connection::of_answer(journal, delivery), &mut exchanges, journal)
        {
            exchange.answer = Some(step);
        }
    }
    exchanges
}

/// Returns the last exchange on a connection, unless it has been answered.
fn unanswered_on<'a, 'b>(
    connection: &Connection<'_>,
    exchanges: &'b mut [Exchange<'a>],
    journal: &Journal,
) -> Option<&'b mut Exchange<'a>> {
    let last =
        exchanges.iter_mut().rfind(|exchange| Connection::of_request(journal, exchange.requests[0]) == *connection);
    last.filter(|exchange| exchange.answer.is_none())
}

/// Returns, for each server that has fallen silent, the first request after its last answer to any client.
pub(super) fn first_unanswered(run: &Recorded) -> Vec<&Step> {
    let clients = run.facts.clients();
    // For each server, the id of the step that sent its last delivered answer.
    let mut last_answers = BTreeMap::new();
    let mut requests = Vec::new();
    for Delivery { from, step } in deliveries(&run.journal) {
        if clients.contains(&step.peer) {
            last_answers.insert(from, step.origin);
        } else if clients.contains(&from) {
            requests.push(step);
        }
    }

    let mut first_by_server = BTreeMap::new();
    for request in requests {
        let last_answer = last_answers.get(&request.peer).copied().flatten();
        if last_answer.is_none_or(|id| request.id > id) {
            first_by_server.entry(request.peer).or_insert(request);
        }
    }
    first_by_server.into_values().collect()
}
