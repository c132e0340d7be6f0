//! Tells the cited operations, and what their clients have said to the servers.

use std::collections::{BTreeMap, BTreeSet};

use rumormill_core::facts::ClientCall;
use rumormill_core::plan::Fault;
use rumormill_sim::calls;
use rumormill_sim::engine::TypedControl;

use super::{Story, rank};
use crate::abridge::abridge;
use crate::exchanges::{self, Delivery, Exchange};
use crate::facts::Operation;
use crate::journal::Step;
use crate::narrate::{seconds, shorten_to};
use crate::wording;

/// The maximum number of cited operations that are told. The same limit applies to other writes, and to other reads.
const OPERATIONS_MAX: usize = 4;

/// The maximum number of exchanges that are told of one operation.
const EXCHANGES_MAX: usize = 8;

/// The maximum number of other messages between hosts that are told.
const MESSAGES_MAX: usize = 6;

/// The maximum number of characters shown of a call, a reply or a message.
const QUOTE_MAX: usize = 160;

/// What a story calls a request that it cannot quote.
const UNREADABLE_REQUEST: &str = "a request";

impl<'a> Story<'a> {
    /// Tells the last cited operations, the writes whose values they have read, and a few other calls.
    pub(super) fn add_operations(&mut self) {
        let facts = &self.run.facts;
        let skipped = facts.operations.len().saturating_sub(OPERATIONS_MAX);
        self.omit(skipped, "cited operation");

        let mut by_id = BTreeMap::new();
        for cited in facts.operations.values().skip(skipped) {
            by_id.insert(cited.id, (cited, rank::ESSENTIAL));
            if let Some(write) = facts.source_of(cited) {
                by_id.insert(write.id, (write, rank::ESSENTIAL));
            }
        }
        for other in self.other_calls() {
            by_id.entry(other.id).or_insert((other, rank::DETAIL));
        }
        for (operation, rank) in by_id.into_values() {
            self.add_operation(operation, rank);
        }
    }

    /// Returns the uncited writes and the uncited reads, each only if they are few. A wrong count cites only its read,
    /// but the calls that have survived shrinking are likely to matter too.
    fn other_calls(&self) -> Vec<&'a Operation> {
        let mut writes = Vec::new();
        let mut reads = Vec::new();
        for call in self.run.facts.other_calls.values() {
            if !calls::is_read(&call.text) {
                writes.push(call);
            } else if !self.is_final_read(call) {
                reads.push(call);
            }
        }
        [writes, reads].into_iter().filter(|calls| calls.len() <= OPERATIONS_MAX).flatten().collect()
    }

    /// Whether a call is one of the final reads, which follow the last fault and have no entries in the plan.
    fn is_final_read(&self, operation: &Operation) -> bool {
        let plan = &self.explainer.concrete.plan;
        operation.owner.is_none()
            && plan.final_reads().is_some()
            && !plan.faults.iter().any(|timed| is_call_with_id(&timed.fault, operation.id))
    }

    /// Tells an operation at the time of its reply, or at that of its call if it has no reply.
    fn add_operation(&mut self, operation: &Operation, rank: u8) {
        let prefix = if self.is_final_read(operation) { "final " } else { "" };
        let call = format!("#{} {prefix}{}", operation.id, abridge(&wording::operation(&operation.text), QUOTE_MAX));
        let Some(reply) = &operation.reply else {
            let caller = operation.owner.or(self.run.facts.client_of(operation));
            self.add(operation.invoked, caller.unwrap_or(0), rank, format!("{call}: no reply"));
            return;
        };
        let result = abridge(&wording::reply(&operation.text, &reply.text), QUOTE_MAX);
        let text = format!("{call}: {result} (called at {})", seconds(operation.invoked));
        self.add(reply.time, reply.peer, rank, text);
        if self.explainer.has_machines() && rank == rank::ESSENTIAL {
            self.add_exchanges(operation);
        }
    }

    /// Tells the last exchanges of an operation. A client may greet a server first, so they begin with the first one
    /// that has the operation's argument.
    fn add_exchanges(&mut self, operation: &Operation) {
        let exchanges = exchanges::of(self.run, operation);
        if exchanges.is_empty() {
            return;
        }
        self.quoted_clients.extend(self.run.facts.client_of(operation));
        let first = exchanges.iter().position(|exchange| self.has_argument(&exchange.requests, operation)).unwrap_or(0);
        for (age, exchange) in exchanges[first..].iter().rev().take(EXCHANGES_MAX).enumerate() {
            self.add_exchange(operation.id, exchange, age == 0);
        }
    }

    fn add_exchange(&mut self, id: u64, exchange: &Exchange<'_>, is_last: bool) {
        let Step { time, peer, .. } = *exchange.requests[0];
        self.involved.insert(peer);
        // A hang has an event of its own.
        if exchange.answer.is_none() && self.explainer.never_recovers() {
            return;
        }
        let request = self.quote(&exchange.requests);
        let mut text = format!("gets {}", request.as_deref().unwrap_or(UNREADABLE_REQUEST));
        if let Some(step) = exchange.answer
            && let Some(answer) = self.quote(&[step])
        {
            text += &format!(", and answers {answer}");
        }
        let relation = if is_last { "last exchange of" } else { "for" };
        text += &format!(" ({relation} #{id})");

        let rank = if is_last { rank::DETAIL } else { rank::BACKGROUND };
        self.add(time, peer, rank + u8::from(request.is_none()), text);
    }

    /// Returns the data of deliveries, unless that is only bytes without words.
    fn quote(&self, deliveries: &[&Step]) -> Option<String> {
        let payloads = deliveries.iter().map(|step| self.run.journal.details[&step.id].payload());
        let readable: Vec<&str> = payloads.filter(|payload| !payload.starts_with("b\"")).collect();
        if readable.is_empty() {
            return None;
        }
        Some(shorten_to(&readable.join(" "), QUOTE_MAX))
    }

    /// Whether the data of deliveries has the argument of an operation as a word.
    fn has_argument(&self, deliveries: &[&Step], operation: &Operation) -> bool {
        let call = wording::operation(&operation.text);
        let Some((_, argument)) = call.split_once(' ') else { return false };
        let data = self.quote(deliveries).unwrap_or_default();
        data.split([' ', '`', '[', ']', '}', ',']).any(|word| word == argument)
    }

    /// Tells what the hosts say to each other from the first told call on: all of it if it is little, and otherwise the
    /// messages that have the argument of a cited operation, and the answers to those.
    pub(super) fn add_conversation(&mut self) {
        let cited = &self.run.facts.operations;
        let told = cited.values().chain(self.other_calls());
        let Some(start) = told.map(|operation| operation.invoked).min() else { return };

        let mut messages = Vec::new();
        for Delivery { from, step } in exchanges::deliveries(&self.run.journal) {
            let is_told = self.quoted_clients.contains(&from) || self.quoted_clients.contains(&step.peer);
            if (start..=self.end).contains(&step.time) && !is_told && self.quote(&[step]).is_some() {
                messages.push(step);
            }
        }
        if messages.len() > MESSAGES_MAX {
            let mut with_argument = BTreeSet::new();
            for &step in &messages {
                if cited.values().any(|operation| self.has_argument(&[step], operation)) {
                    with_argument.insert(step.id);
                }
            }
            messages.retain(|step| {
                with_argument.contains(&step.id) || step.origin.is_some_and(|id| with_argument.contains(&id))
            });
        }
        for step in messages.into_iter().take(MESSAGES_MAX) {
            self.add_step(step, rank::BACKGROUND + 1);
        }
    }

    /// Tells since when the servers have left their clients waiting, and where they wait themselves.
    pub(super) fn add_hang(&mut self) {
        if !self.explainer.never_recovers() || !self.has_steps_until_last_call() {
            return;
        }
        let run = self.run;
        for step in exchanges::first_unanswered(run) {
            let request = self.quote(&[step]).unwrap_or(UNREADABLE_REQUEST.into());
            let mut text = format!("gets {request}, and answers no client from here on");
            if let Some(state) = run.engine.state(step.peer)
                && let Some(waits) = (self.explainer.subject.waits)(state.as_any())
            {
                text += &format!("; in the end, {waits}");
            }
            self.add(step.time, step.peer, rank::ESSENTIAL, text);
            // The server's last lines may say what it has begun.
            for line in run.facts.output.last_of(step.peer) {
                self.add_log_line(line, rank::IMPORTANT);
            }
        }
    }

    /// Whether the journal reaches as far as the last cited call. If not, later answers are unknown.
    fn has_steps_until_last_call(&self) -> bool {
        let Some(last) = self.run.journal.steps.iter().rfind(|step| step.is_activation()) else { return false };
        self.run.facts.operations.values().all(|operation| operation.invoked <= last.time)
    }
}

fn is_call_with_id(fault: &Fault, id: u64) -> bool {
    let Fault::Request { text, .. } = fault else { return false };
    ClientCall::parse(text).is_some_and(|call| call.id == id)
}
