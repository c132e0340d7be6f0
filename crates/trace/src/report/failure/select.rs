//! Selects the peers, operations, messages and faults that explain a violation.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use rumormill_core::Instant;
use rumormill_core::plan::Fault;
use rumormill_core::trace::{Event, EventId, Kind};
use rumormill_core::view::ROLE;

use crate::{Operation, Operations, Run, Violation};

const OPERATIONS_MAX: usize = 12;
const MESSAGES_MAX: usize = 120;
const PEERS_MAX: usize = 12;

/// Maximum number of recent events shown in each category: faults, role changes and lost messages.
const RECENT_MAX: usize = 12;

/// Maximum number of steps shown from the end of a causal chain.
const STEPS_MAX: usize = 12;

/// Above this many events, only the violation's own causal chain is computed, because each chain takes several scans.
const SHORT_TRACE: u64 = 1_000_000;

/// The parts of a trace that explain a violation.
#[derive(Default)]
pub(super) struct Evidence {
    /// The event that exposes the violation. For a history check, this is the last completion in the witness.
    pub focus: Option<Event>,
    pub peers: BTreeSet<u64>,
    /// The operations that the violation names as `#ID`.
    pub operations: Vec<Operation>,
    /// The messages, keyed by their `Sent` event.
    pub messages: BTreeMap<EventId, Message>,
    /// Faults, role changes, and the causal chain of `focus`, in order.
    pub steps: Vec<Event>,
    /// The crashes and restarts of the peers involved.
    pub lifecycle: Vec<Event>,
    pub earlier_faults: usize,
}

pub(super) struct Message {
    pub sent: Event,
    /// Its delivery or loss.
    pub end: Option<Event>,
    /// The index of its operation.
    pub operation: Option<usize>,
}

impl Evidence {
    pub fn of(run: &Run, violation: &Violation) -> Self {
        let mut evidence = Self::default();
        let ids = named_operations(&violation.text);
        let mut named = named_peers(&violation.text);
        named.extend(Some(u64::from(violation.peer)).filter(|&peer| peer > 0));
        let mut operations = Operations::new(OPERATIONS_MAX);
        let (mut faults, mut roles, mut lost) = (Recent::default(), Recent::default(), Recent::default());
        let mut has_roles = false;
        for event in run.events().flatten() {
            let operation = Operations::id_of(&event);
            let is_named = named.contains(&event.peer.0);
            match event.kind {
                Kind::Violated if event.name == violation.property => {
                    evidence.focus = Some(event);
                    break;
                }
                _ if operation.is_some_and(|id| ids.contains(&id)) => operations.add(&event),
                Kind::Fault if operation.is_none() && event.name != Fault::Wait.name() => faults.push(event),
                Kind::Note if event.name == ROLE && is_named => {
                    has_roles = true;
                    roles.push(event);
                }
                Kind::Entered if is_named => roles.push(event),
                Kind::Dropped if is_named || event.other.is_some_and(|other| named.contains(&other.0)) => {
                    lost.push(event)
                }
                _ => {}
            }
        }
        roles.last.retain(|event| !has_roles || event.kind == Kind::Note);
        evidence.operations = operations.iter().map(|(.., operation)| operation.clone()).collect();
        let completions = evidence.operations.iter().filter_map(|operation| operation.completed);
        let focus = violation.event.or(completions.max_by_key(|&(_, time)| time).map(|(event, _)| event));
        if let Some(focus) = focus.and_then(|focus| run.find(&[focus]).pop()) {
            evidence.focus = Some(focus);
        }
        if evidence.operations.is_empty() && violation.event.is_some() {
            evidence.steps = focus.map(|focus| evidence.add_chain(run, focus)).unwrap_or_default();
            // Adds the causal chains by which the other peers reached their roles.
            let latest: BTreeMap<u64, EventId> = roles.last.iter().map(|role| (role.peer.0, role.id)).collect();
            for role in latest.into_values().filter(|_| run.len() <= SHORT_TRACE).take(3) {
                evidence.add_chain(run, role);
            }
        } else if evidence.operations.is_empty() {
            let sent = run.find(&lost.last.iter().filter_map(|event| event.cause).collect::<Vec<_>>());
            evidence.add_messages(sent.iter().chain(&lost.last));
        }
        let end = evidence.focus.as_ref().map_or(Instant::MAX, |focus| focus.time);
        evidence.earlier_faults = faults.count - faults.last.len();
        evidence.steps.extend(faults.last.into_iter().chain(roles.last).filter(|event| event.time <= end));
        evidence.steps.sort_by_key(|event| (event.time, event.id));
        evidence.steps.dedup_by_key(|event| event.id);
        evidence.follow_operations(run, end, named);
        evidence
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
        if event.kind == Kind::Sent && self.messages.len() < MESSAGES_MAX {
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
        let operators = self.operations.iter().map(|operation| operation.peer);
        for peer in named.into_iter().chain(operators).chain(ends).filter(|&peer| peer > 0) {
            if self.peers.len() < PEERS_MAX && peer <= run.file().peers.into() {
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

/// Returns the numbers that follow a `#`.
fn named_operations(text: &str) -> BTreeSet<u64> {
    text.split('#').skip(1).filter_map(|rest| rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()).collect()
}

/// Returns the numbers in phrases such as "peer 3" and "peers 1, 2 and 4".
fn named_peers(text: &str) -> BTreeSet<u64> {
    let (mut peers, mut expected) = (BTreeSet::new(), 0);
    for word in text.split_whitespace().map(|word| word.trim_matches(|c: char| !c.is_alphanumeric())) {
        match (word, word.trim_end_matches("'s").parse()) {
            ("peer", _) => expected = 1,
            ("peers", _) => expected = PEERS_MAX,
            (_, Ok(peer)) if expected > 0 => {
                peers.insert(peer);
                expected -= 1;
            }
            ("and", _) => {}
            _ => expected = 0,
        }
    }
    peers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_and_operations_are_parsed_from_the_violation_message() {
        assert!(
            named_peers("peers 1, 2 and 4 lead term 7; peer 9: 3 entries; peer 5's log")
                .into_iter()
                .eq([1, 2, 4, 5, 9])
        );
        assert!(named_operations("#7 read 3 after (#12, #x) #").into_iter().eq([7, 12]));
    }
}
