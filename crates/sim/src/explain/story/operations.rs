//! Tells the cited operations, and what their clients have said to the servers.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::facts::ClientCall;
use rumormill_core::plan::{Fault, Timed};

use super::{Story, rank};
use crate::calls;
use crate::engine::TypedControl;
use crate::explain::exchanges::{self, Exchange};
use crate::explain::facts::Operation;
use crate::explain::journal::Step;
use crate::explain::narrate::{seconds, shorten_to};
use crate::explain::{Recorded, wording};

// How many of each are told.
const OPERATIONS_MAX: usize = 4;
const EXCHANGES_MAX: u8 = 8;
const MESSAGES_MAX: usize = 6;

/// The maximum number of characters shown of a call, a reply or a message.
const QUOTE_MAX: usize = 160;

impl<'a> Story<'a> {
    /// Whether a call is one of those that follow the last fault of any plan.
    fn is_final(&self, operation: &Operation) -> bool {
        let plan = &self.explainer.concrete.plan;
        let is_its_request = |timed: &Timed| match &timed.fault {
            Fault::Request { text, .. } => ClientCall::parse(text).is_some_and(|call| call.id == operation.id),
            _ => false,
        };
        operation.owner.is_none() && plan.final_reads().is_some() && !plan.faults.iter().any(is_its_request)
    }

    /// A wrong count cites only its read. After shrinking, a few other calls are likely to matter too, even reads.
    fn other_calls(&self) -> Vec<&'a Operation> {
        let others = self.run.facts.other_calls.values();
        let (mut reads, writes): (Vec<_>, Vec<_>) = others.partition(|call| calls::is_read(&call.text));
        reads.retain(|read| !self.is_final(read));
        [writes, reads].into_iter().filter(|calls| calls.len() <= OPERATIONS_MAX).flatten().collect()
    }

    pub(super) fn add_operations(&mut self) {
        let facts = &self.run.facts;
        let skipped = facts.operations.len().saturating_sub(OPERATIONS_MAX);
        self.omit(skipped, "cited operation");
        let cited = facts.operations.values().skip(skipped);
        let sources = cited.clone().filter_map(|read| facts.source_of(read));
        let mut ranked = BTreeMap::from_iter(cited.chain(sources).map(|it| (it.id, (it, rank::ESSENTIAL))));
        for other in self.other_calls() {
            ranked.entry(other.id).or_insert((other, rank::DETAIL));
        }
        for (operation, rank) in ranked.into_values() {
            let call = shorten_to(&wording::operation(&operation.text), QUOTE_MAX);
            let call = format!("#{} {}{call}", operation.id, if self.is_final(operation) { "final " } else { "" });
            let Some(reply) = &operation.reply else {
                let client = operation.owner.or(facts.calls.get(&operation.id).map(|(client, ..)| *client));
                self.add(operation.invoked, client.unwrap_or(0), rank, format!("{call}: no reply"));
                continue;
            };
            let result = shorten_to(&wording::reply(&operation.text, &reply.text), QUOTE_MAX);
            let text = format!("{call}: {result} (called at {})", seconds(operation.invoked));
            self.add(reply.time, reply.peer, rank, text);
            if self.explainer.subject.hides_idle_steps && rank == rank::ESSENTIAL {
                self.add_exchanges(operation);
            }
        }
    }

    /// Returns the data of deliveries, unless that is only bytes without words.
    fn quoted(&self, steps: &[&Step]) -> Option<String> {
        let payloads = steps.iter().map(|step| self.run.journal.details[&step.id].payload());
        let readable = Vec::from_iter(payloads.filter(|payload| !payload.starts_with("b\"")));
        (!readable.is_empty()).then(|| shorten_to(&readable.join(" "), QUOTE_MAX))
    }

    fn has_argument(&self, deliveries: &[&Step], operation: &Operation) -> bool {
        let call = wording::operation(&operation.text);
        let argument = call.split_once(' ').map(|(_, argument)| argument);
        let data = self.quoted(deliveries).unwrap_or_default();
        data.split([' ', '`', '[', ']', '}', ',']).any(|word| Some(word) == argument)
    }

    /// Tells what the hosts say to each other from the first told call on: all of it if it is little, and otherwise the
    /// messages that have the argument of a cited operation, and the answers to those.
    pub(super) fn add_conversation(&mut self) {
        let Recorded { facts, journal, .. } = self.run;
        let told = facts.operations.values().chain(self.other_calls());
        let Some(start) = told.map(|operation| operation.invoked).min() else { return };
        let is_new = |(from, step): &(u32, &Step)| {
            (start..=self.end).contains(&step.time)
                && self.quoted_clients.is_disjoint(&[*from, step.peer].into())
                && self.quoted(&[step]).is_some()
        };
        let mut messages = Vec::from_iter(exchanges::deliveries(journal).filter(is_new).map(|(_, step)| step));
        if messages.len() > MESSAGES_MAX {
            let is_cited = |step: &&&Step| facts.operations.values().any(|it| self.has_argument(&[step], it));
            let cited = BTreeSet::from_iter(messages.iter().filter(is_cited).map(|step| step.id));
            messages.retain(|step| cited.contains(&step.id) || step.origin.is_some_and(|id| cited.contains(&id)));
        }
        messages.into_iter().take(MESSAGES_MAX).for_each(|step| self.add_step(step, rank::BACKGROUND + 1));
    }

    /// A client may greet a server first. So the exchanges begin with the first that has the operation's argument.
    fn add_exchanges(&mut self, operation: &Operation) {
        let exchanges = exchanges::of(self.run, operation);
        let client = self.run.facts.calls.get(&operation.id).map(|(client, ..)| *client);
        self.quoted_clients.extend(client.filter(|_| !exchanges.is_empty()));
        let has_argument = |exchange: &Exchange<'_>| self.has_argument(&exchange.requests, operation);
        let first = exchanges.iter().position(has_argument).unwrap_or(0);
        for (age, exchange) in (0..EXCHANGES_MAX).zip(exchanges[first..].iter().rev()) {
            self.add_exchange(operation.id, exchange, age == 0);
        }
    }

    fn add_exchange(&mut self, id: u64, Exchange { requests, answer }: &Exchange<'_>, is_last: bool) {
        let Step { time, peer, .. } = *requests[0];
        self.involved.insert(peer);
        // A hang has an event of its own.
        if answer.is_none() && self.explainer.never_recovers() {
            return;
        }
        let answer = answer.and_then(|answer| self.quoted(&[answer])).map(|text| format!(", and answers {text}"));
        let request = self.quoted(requests);
        let (rank, part) = if is_last { (rank::DETAIL, "last exchange of") } else { (rank::BACKGROUND, "for") };
        let rank = rank + u8::from(request.is_none());
        let request = request.unwrap_or("a request".into());
        self.add(time, peer, rank, format!("gets {request}{} ({part} #{id})", answer.unwrap_or_default()));
    }

    /// Tells since when the servers have left their clients waiting, and where they wait themselves.
    pub(super) fn add_hang(&mut self) {
        let Recorded { journal, facts, engine, .. } = self.run;
        let called = facts.operations.values().map(|operation| operation.invoked).max();
        let is_known = journal.steps.iter().rfind(|step| step.peer > 0).is_some_and(|last| Some(last.time) >= called);
        for step in
            exchanges::first_unanswered(self.run).into_iter().filter(|_| self.explainer.never_recovers() && is_known)
        {
            let waits = engine.state(step.peer).and_then(|state| (self.explainer.subject.waits)(state.as_any()));
            let place = waits.map(|calls| format!("; in the end, {calls}")).unwrap_or_default();
            let request = self.quoted(&[step]).unwrap_or("a request".into());
            self.add(
                step.time,
                step.peer,
                rank::ESSENTIAL,
                format!("gets {request}, and answers no client from here on{place}"),
            );
            // Its last words may say what it has begun.
            for line in facts.output.last_of(step.peer) {
                self.add(line.time, step.peer, rank::LEAD, format!("logs: {}", wording::log_line(&line.text)));
            }
        }
    }
}
