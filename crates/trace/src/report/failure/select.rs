//! Selects the peers, operations, messages and faults that explain a violation.

mod external;
mod linearization;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use rumormill_core::Instant;
use rumormill_core::explanation::{Names, named_peers};
use rumormill_core::facts::Citations;
use rumormill_core::plan::words::SCAFFOLDING;
use rumormill_core::property::current_name;
use rumormill_core::trace::{Event, EventId, Kind, LABEL, TCP_CONTROL};
use rumormill_core::view::ROLE;

use crate::{Mode, Operation, Operations, Run, Violation};

pub(super) use linearization::Linearization;

const OPERATIONS_MAX: usize = 12;
const MESSAGES_MAX: usize = 120;
const PEERS_MAX: usize = 12;

/// Maximum number of recent events shown in each category: faults, role changes and lost messages.
const RECENT_MAX: usize = 12;

/// Maximum number of steps shown from the end of a causal chain.
const STEPS_MAX: usize = 12;

/// Each causal chain takes several scans, so in a trace with more events than this, only the violation's is computed.
const SHORT_TRACE: u64 = 1_000_000;

/// The parts of a trace that explain a violation.
#[derive(Default)]
pub(super) struct Evidence {
    /// The event that exposes the violation. For a history check, this is the last completion of a cited operation.
    pub focus: Option<Event>,
    /// The deliveries that truncated a log, in order.
    pub decisive: Vec<EventId>,
    /// The fault without which the run passes.
    pub turning_fault: Option<Event>,
    pub peers: BTreeSet<u64>,
    /// The witness: the operations that the violation's text cites as `#ID`.
    pub operations: Vec<Operation>,
    /// The messages, keyed by their `Sent` event.
    pub messages: BTreeMap<EventId, Message>,
    /// Faults, role changes, and the causal chain of `focus`, in order.
    pub steps: Vec<Event>,
    /// The crashes and restarts of the peers involved.
    pub lifecycle: Vec<Event>,
    pub earlier_faults: usize,
    /// If the violation is a linearizability failure, the longest linearizable prefix of the affected key's history.
    pub linearization: Option<Linearization>,
    /// The names of hosts, and of external programs and their clients, such as `n0` and `c3`.
    pub names: Names,
    /// Maps each client that has its own peer number to the node that it sends requests to.
    pub servers: BTreeMap<u64, u64>,
}

pub(super) struct Message {
    pub sent: Event,
    /// The message's delivery or drop event.
    pub end: Option<Event>,
    /// The index of the operation that the message belongs to.
    pub operation: Option<usize>,
}

impl Evidence {
    pub fn of(run: &Run, violation: &Violation) -> Self {
        let mut evidence = Self::default();
        let Citations(ids) = Citations::parse(&violation.text);
        let mut named: BTreeSet<u64> = named_peers(&violation.text).into_iter().map(u64::from).collect();
        let is_external = run.file().mode == Mode::Reporter;
        named.extend(Some(u64::from(violation.peer)).filter(|&peer| peer > 0));
        let mut operations = Operations::new(OPERATIONS_MAX);
        let (mut faults, mut roles, mut lost) = (Recent::default(), Recent::default(), Recent::default());
        let mut has_roles = false;
        for event in run.events().flatten() {
            let operation = Operations::id_of(&event);
            let is_named = named.contains(&event.peer.0);
            match event.kind {
                Kind::Violated if event.name == current_name(&violation.property) => {
                    evidence.focus = Some(event);
                    break;
                }
                _ if operation.is_some_and(|id| ids.contains(&id)) => operations.add(&event),
                Kind::Note if event.name == LABEL => evidence.names.insert(event.peer.0, &event.text),
                // External programs keep running after a violation, so ignore later events.
                _ if is_external && event.time.as_secs_f64() > violation.at_s => {}
                Kind::Fault if operation.is_none() && !SCAFFOLDING.contains(&&*event.name) => faults.push(event),
                Kind::Note if event.name == ROLE && is_named => {
                    has_roles = true;
                    roles.push(event);
                }
                Kind::Entered if is_named => roles.push(event),
                Kind::Dropped if event.name == TCP_CONTROL => {}
                Kind::Dropped if is_named || event.other.is_some_and(|other| named.contains(&other.0)) => {
                    lost.push(event)
                }
                _ => {}
            }
        }
        roles.last.retain(|event| !has_roles || event.kind == Kind::Note);
        evidence.operations = operations.iter().map(|(.., operation)| operation.clone()).collect();
        evidence.linearization = Linearization::of(run, &evidence.operations);
        let completions = evidence.operations.iter().filter_map(|operation| operation.completed);
        let focus = violation.event.or(completions.max_by_key(|&(_, time)| time).map(|(event, _)| event));
        if let Some(focus) = focus.and_then(|focus| run.find(&[focus]).pop()) {
            evidence.focus = Some(focus);
        }
        if evidence.operations.is_empty() && violation.event.is_some() {
            evidence.steps = focus.map(|focus| evidence.add_chain(run, focus)).unwrap_or_default();
            // Add the causal chains that led to the peers' latest role changes.
            let latest: BTreeMap<u64, EventId> = roles.last.iter().map(|role| (role.peer.0, role.id)).collect();
            for role in latest.into_values().filter(|_| run.len() <= SHORT_TRACE).take(3) {
                evidence.add_chain(run, role);
            }
        } else if evidence.operations.is_empty() {
            let sent = run.find(&lost.last.iter().filter_map(|event| event.cause).collect::<Vec<_>>());
            evidence.add_messages(sent.iter().chain(&lost.last));
        } else if is_external {
            evidence.steps.extend(evidence.focus.clone().filter(|focus| Operations::id_of(focus).is_none()));
        }
        let end = evidence.focus.as_ref().map_or(Instant::MAX, |focus| focus.time);
        evidence.earlier_faults = faults.count - faults.last.len();
        evidence.steps.extend(faults.last.into_iter().chain(roles.last).filter(|event| event.time <= end));
        evidence.steps.sort_by_key(|event| (event.time, event.id));
        evidence.steps.dedup_by_key(|event| event.id);
        if is_external {
            evidence.follow_clients(run, end);
        }
        evidence.follow_operations(run, end, named);
        evidence
    }

    /// Iterates over the operations that the violation cites, then over those that are drawn as context.
    pub fn drawn_operations(&self) -> impl Iterator<Item = &Operation> {
        self.operations.iter().chain(self.linearization.iter().flat_map(|it| &it.context))
    }

    /// Marks a message as a cause of the violation, and adds it if it is missing.
    pub fn add_decisive(&mut self, sent: &Event, delivery: &Event) {
        self.decisive.push(delivery.id);
        if !self.messages.values().filter_map(|it| it.end.as_ref()).any(|end| end.id == delivery.id) {
            self.messages.insert(sent.id, Message { sent: sent.clone(), end: Some(delivery.clone()), operation: None });
        }
    }

    pub fn is_decisive(&self, message: &Message) -> bool {
        message.end.as_ref().is_some_and(|end| self.decisive.contains(&end.id))
    }

    /// Adds the messages on an event's causal chain, and returns the chain without its send events.
    fn add_chain(&mut self, run: &Run, event: EventId) -> Vec<Event> {
        let Some(cone) = run.cone(event) else { return Vec::new() };
        let path = &cone.path[cone.origin.max(cone.path.len().saturating_sub(STEPS_MAX))..];
        self.add_messages(path.iter());
        path.iter().filter(|step| step.kind != Kind::Sent).cloned().collect()
    }

    fn add_messages<'a>(&mut self, events: impl Iterator<Item = &'a Event>) {
        events.for_each(|event| self.add_message(event, None));
    }

    fn add_message(&mut self, event: &Event, operation: Option<usize>) {
        if event.kind == Kind::Sent && event.name != TCP_CONTROL && self.messages.len() < MESSAGES_MAX {
            self.messages.entry(event.id).or_insert_with(|| Message { sent: event.clone(), end: None, operation });
        } else if matches!(event.kind, Kind::Delivered | Kind::Dropped)
            && let Some(message) = event.cause.and_then(|sent| self.messages.get_mut(&sent))
        {
            message.end.get_or_insert_with(|| event.clone());
        }
    }

    /// Adds the messages that each operation causes while it is in progress, then selects the peers involved.
    fn follow_operations(&mut self, run: &Run, end: Instant, named: BTreeSet<u64>) {
        let mut owners: HashMap<EventId, usize> = self.operations.iter().map(|it| it.root).zip(0..).collect();
        for event in run.events().flatten().take_while(|event| event.time <= end) {
            if matches!(event.kind, Kind::Crashed | Kind::Restarted) && self.lifecycle.len() < MESSAGES_MAX {
                self.lifecycle.push(event);
            } else if let Some(&owner) = event.cause.and_then(|cause| owners.get(&cause)) {
                let is_open = self.operations[owner].completed.is_none_or(|(_, time)| event.time < time);
                if is_open && self.messages.len() < MESSAGES_MAX {
                    owners.entry(event.id).or_insert(owner);
                }
                if is_open || event.kind != Kind::Sent {
                    self.add_message(&event, Some(owner));
                }
            }
        }
        let ends = self.messages.values().flat_map(|it| [it.sent.peer.0, it.sent.other.unwrap_or_default().0]);
        let operators =
            self.operations.iter().flat_map(|it| [self.servers.get(&it.peer), Some(&it.peer)]).flatten().copied();
        for peer in named.into_iter().chain(operators).chain(ends).filter(|&peer| peer > 0) {
            if self.peers.len() < PEERS_MAX && (peer <= run.file().peers.into() || self.names.get(peer).is_some()) {
                self.peers.insert(peer);
            }
        }
        self.lifecycle.retain(|event| self.peers.contains(&event.peer.0));
    }
}

/// A buffer of the last [`RECENT_MAX`] events added.
#[derive(Default)]
struct Recent {
    last: VecDeque<Event>,
    count: usize,
}

impl Recent {
    fn push(&mut self, event: Event) {
        self.count += 1;
        self.last.push_back(event);
        if self.last.len() > RECENT_MAX {
            self.last.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_parsed_from_the_violation_message() {
        assert!(Citations::parse("#7 read 3 after (#12, #x) #").0.into_iter().eq([7, 12]));
    }
}
