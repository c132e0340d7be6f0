//! Applies intercept rules (drop, delay, duplicate, hold) and NAT filtering to arriving messages.

use rumormill_core::Wire;
use rumormill_core::plan::{Fault, Intercept, Messages, Peers};
use rumormill_core::time::nanos;

use super::Shard;
use crate::event::{EventOf, Hold, Input, Layout, Simulable};
use crate::limits::WAITING_PER_PEER;
use crate::network::Loss;
use crate::peers::INTERCEPTED;

/// The intercept rules and held messages of one receiver.
#[derive(Clone)]
pub(crate) struct Intercepts<E> {
    /// The timeline indices of the faults in effect. The first one that selects a message applies.
    pub(crate) rules: Vec<u32>,
    pub(crate) held: Vec<E>,
}

/// What happens to an arriving message.
pub(super) enum Arrival<E> {
    Now(E),
    /// It is delayed or held, and will arrive again.
    Later,
    Lost(E, Loss),
}

impl<E> Default for Intercepts<E> {
    fn default() -> Self {
        Self { rules: Vec::new(), held: Vec::new() }
    }
}

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    /// Applies the [`Fault::Intercept`] at this index of the timeline to one of its receivers.
    pub(super) fn add_intercept(&mut self, time: u64, index: usize, place: usize) {
        let intercepts = self.intercepts.entry(index as u64).or_default();
        self.cells[index].meta.set(INTERCEPTED, true);
        let Fault::Intercept { messages: released, action: Intercept::Release } = &self.timeline[place].fault else {
            return intercepts.rules.push(place as u32);
        };
        intercepts.rules.retain(|&rule| match &self.timeline[rule as usize].fault {
            Fault::Intercept { messages, action: Intercept::Hold } => {
                messages != released && *released != Messages::ALL
            }
            _ => true,
        });
        // Messages that still match another rule will be held again.
        intercepts.held.drain(..).for_each(|event| self.calendar.push(time, event));
    }

    /// Applies ended sessions, cuts, NATs and intercept rules to an arriving message.
    pub(super) fn intercept(&mut self, time: u64, index: usize, event: EventOf<P, F>) -> Arrival<EventOf<P, F>> {
        let Input::Message(message) = &event.input else { return Arrival::Now(event) };
        let (is_own, has_sessions) = (event.from == event.to, self.sessions.is_some());
        let selects_own = |messages: &Messages, action| {
            let is_only_it = |peers: &Peers| matches!(peers, Peers::Numbers(it) if *it == [event.to]);
            matches!(action, Intercept::DelayNext(_)) && is_only_it(&messages.from) && is_only_it(&messages.to)
        };
        if is_own && has_sessions {
            return Arrival::Now(event);
        }
        if self.sessions.as_ref().is_some_and(|sessions| sessions.is_lost(event.to, event.from)) {
            return Arrival::Lost(event, Loss::Disconnected);
        }
        if !is_own && self.network.drops_in_flight() && self.network.is_cut(event.from, event.to) {
            return Arrival::Lost(event, Loss::Cut);
        }
        let has_nats = !self.network.nats.is_empty();
        if !is_own && has_nats && !self.network.nats.receive(time, event.from, event.to) {
            return Arrival::Lost(event, Loss::Nat);
        }
        let rule_at = |rule: u32| match (&self.timeline[rule as usize], &self.timeline[rule as usize].fault) {
            (scheduled, Fault::Intercept { messages, action }) => Some((scheduled, messages, *action)),
            _ => None,
        };
        let intercepts = self.intercepts.entry(index as u64).or_default();
        intercepts.rules.retain(|&rule| match rule_at(rule) {
            Some((scheduled, _, Intercept::DropFor(span) | Intercept::HoldFor(span))) => {
                time < scheduled.at + nanos(span)
            }
            _ => true,
        });
        if intercepts.rules.is_empty() && !self.network.drops_in_flight() && !has_nats && !has_sessions {
            self.cells[index].meta.set(INTERCEPTED, false);
        }
        let selected = intercepts.rules.iter().enumerate().find_map(|(place, &rule)| {
            let (scheduled, messages, action) = rule_at(rule)?;
            let kinds = [message.value().kind(), message.value().former_kind()];
            let is_kind = messages.kind.as_deref().is_none_or(|kind| kinds.contains(&kind));
            (is_kind && scheduled.names(event.from) && (!is_own || selects_own(messages, action))).then_some((
                place,
                scheduled.at,
                action,
            ))
        });
        let Some((place, since, action)) = selected else { return Arrival::Now(event) };
        let rule = intercepts.rules[place];
        if matches!(action, Intercept::DropNext | Intercept::DelayNext(_) | Intercept::DuplicateNext(_)) {
            intercepts.rules.remove(place);
        }
        match action {
            Intercept::DuplicateNext(_) if has_sessions => return Arrival::Now(event),
            Intercept::DuplicateNext(after) => {
                self.tally.messages.duplicated += 1;
                self.deliver_later(rule, time, after, event.clone());
                return Arrival::Now(event);
            }
            Intercept::DelayNext(by) => self.deliver_later(rule, time, by, event),
            Intercept::HoldFor(span) => self.calendar.push(since + nanos(span), event),
            Intercept::Hold if intercepts.held.len() < WAITING_PER_PEER => intercepts.held.push(event),
            Intercept::Hold => return Arrival::Lost(event, Loss::Waiting),
            _ => return Arrival::Lost(event, Loss::Intercepted),
        }
        Arrival::Later
    }
}
