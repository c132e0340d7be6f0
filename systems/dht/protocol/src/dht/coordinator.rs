//! The coordinator: the node that receives a client request finds the key's replicas and drives the operation.

mod quorum;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId, Protocol as _};
use serde::Serialize;
use smallvec::SmallVec;

use super::preference_list::{Nodes, PreferenceList};
use super::{Content, Dht, Failure, Indication, Options, Value, VersionVector, Versions, visualization};
use crate::ring::{self, Id, Node};
use rumormill_core::Bytes;

/// Maximum number of client operations that a node coordinates at once. Further ones fail immediately.
pub const CALLS_MAX: usize = 4096;

/// The client operations (calls) that a node is coordinating, keyed by ticket (request ID).
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Calls {
    open: BTreeMap<u64, Call>,
    next: u64,
    /// The nodes that have refused a write because of their quota.
    full: BTreeSet<PeerId>,
}

#[derive(Clone, Debug, Serialize)]
struct Call {
    #[serde(rename = "asker")]
    caller: Caller,
    key: Id,
    #[serde(rename = "deed")]
    operation: Operation,
    /// Overrides the configured quorum.
    quorum: Option<usize>,
    /// The deadline.
    until: Instant,
    stage: Stage,
    /// Incremented for each attempt, so that stale timers are ignored.
    round: u32,
    /// The preference list, with one virtual node per peer: the key's replicas, then the fallback nodes.
    nodes: Nodes,
    /// Whether `nodes` is up to date, rather than taken from the possibly stale route cache.
    is_fresh: bool,
    /// The number of nodes contacted so far, counted from the front of `nodes`.
    asked: usize,
    answered: SmallVec<PeerId, 4>,
    /// The number of responses from replicas that report their data as complete.
    #[serde(rename = "whole")]
    complete_responses: usize,
    /// The fingerprint of the versions in each response, in the same order as `answered`.
    #[serde(rename = "prints")]
    fingerprints: SmallVec<u128, 2>,
    /// The merged versions of all responses.
    found: Versions,
    /// Whether a read found no value, but all responses came from nodes whose data may be incomplete.
    is_unsure: bool,
    /// Whether a newly joined node has responded.
    has_new_replica: bool,
    /// Whether the write has been sent to a replica.
    is_written: bool,
    /// The writer's new causal context, if a replica returned one.
    seen: Option<VersionVector>,
}

/// The origin of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Caller {
    /// A request from the layer above, with its request ID.
    Above(u64),
    /// The synthetic load.
    Load(u64),
}

#[derive(Clone, Debug, Serialize)]
pub(super) enum Operation {
    Locate,
    Get,
    GetBlock,
    /// Stores a block or a signed value. The given versions are sent unchanged to every replica.
    Keep(Versions),
    /// Signs and stores a value under this node's key; `None` deletes.
    Sign {
        /// The hash of the value's name.
        name: Id,
        value: Option<Value>,
        keep_for: Option<Duration>,
    },
    /// Writes a value with its time to live, or deletes if `None`. The second field is the writer's causal context.
    Write(Option<(Value, Option<Duration>)>, Option<VersionVector>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Stage {
    Locating,
    Reading,
    Writing,
}

#[derive(Clone, Debug)]
pub(super) enum Outcome {
    Got(Result<Content, Failure>),
    Block(Result<Option<Bytes>, Failure>),
    Done(Result<Option<VersionVector>, Failure>),
    Located(Result<Vec<Node>, Failure>),
}

impl Calls {
    pub(super) fn len(&self) -> usize {
        self.open.len()
    }

    /// Sets the first request ID. IDs must not be reused after a restart, as responses may still be in flight.
    pub(super) fn set_first_ticket(&mut self, number: u64) {
        self.next = number;
    }
}

impl Dht {
    pub(super) fn call(
        &mut self,
        cx: &mut Context<'_, Self>,
        caller: Caller,
        key: Id,
        operation: Operation,
        options: &Options,
    ) {
        visualization::show_call(cx, caller, key, &operation);
        let until = cx.now + options.timeout.unwrap_or(cx.config.request_timeout);
        let call = Call {
            caller,
            key,
            operation,
            quorum: options.quorum,
            until,
            stage: Stage::Locating,
            round: 0,
            nodes: Nodes::new(),
            is_fresh: false,
            asked: 0,
            answered: SmallVec::new(),
            complete_responses: 0,
            fingerprints: SmallVec::new(),
            found: Versions::default(),
            is_unsure: false,
            has_new_replica: false,
            is_written: false,
            seen: None,
        };
        let refusal = match &call.operation {
            _ if !self.is_member() => Some(Failure::Away),
            _ if self.is_isolated() && !matches!(call.operation, Operation::Locate) => Some(Failure::Unavailable),
            _ if self.calls.len() >= CALLS_MAX => Some(Failure::Full),
            Operation::Write(Some((value, _)), _) if value.len() > super::VALUE_MAX => Some(Failure::Large),
            Operation::Sign { value: Some(value), .. } if value.len() > super::VALUE_MAX => Some(Failure::Large),
            Operation::Keep(copy) if !copy.is_sound() => Some(Failure::Large),
            Operation::Write(..) if key.is_an_authors() => Some(Failure::Authors),
            _ => None,
        };
        if let Some(refusal) = refusal {
            return self.end(cx, &call, Err(refusal));
        }
        self.calls.next = self.calls.next.wrapping_add(1);
        let ticket = self.calls.next;
        self.calls.open.insert(ticket, call);
        self.locate(cx, ticket);
    }

    /// Finds the key's replicas in this node's own ranges or its route cache, or else starts a lookup.
    fn locate(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(call) = self.calls.open.get_mut(&ticket) else { return };
        call.stage = Stage::Locating;
        // `Locate` must return the current replicas, so it bypasses the route cache.
        let (key, is_exact) = (call.key, matches!(call.operation, Operation::Locate));
        self.wait(cx, ticket);
        let own = PreferenceList::own(&self.ring, key);
        // This node does not own the key, so ignore a cached route that says it does.
        let remembered = || self.routes.find(key).filter(|known| !is_exact && known.nodes[0].peer() != cx.me);
        match own.as_ref().or_else(remembered) {
            Some(known) => {
                let nodes = Nodes::from(&known.nodes[..]);
                self.located(cx, ticket, nodes, own.is_some());
            }
            None => self.drive(cx, |ring, cx| ring.on_request(cx, ring::Request::Lookup(key))),
        }
    }

    /// Resumes the calls that wait for the lookup of `key`.
    pub(super) fn found_owners(&mut self, cx: &mut Context<'_, Self>, key: Id, owners: &[Node]) {
        let waits =
            |(&ticket, call): (&u64, &Call)| (call.key == key && call.stage == Stage::Locating).then_some(ticket);
        let tickets: Vec<u64> = self.calls.open.iter().filter_map(waits).collect();
        for ticket in tickets {
            self.located(cx, ticket, Nodes::from(owners), true);
        }
    }

    fn located(&mut self, cx: &mut Context<'_, Self>, ticket: u64, nodes: Nodes, is_fresh: bool) {
        let Some(call) = self.calls.open.get_mut(&ticket) else { return };
        (call.nodes, call.is_fresh) = (nodes, is_fresh);
        match &call.operation {
            Operation::Locate => {
                let nodes = call.nodes.to_vec();
                self.finish(cx, ticket, |_| Ok(Outcome::Located(Ok(nodes))));
            }
            Operation::Keep(_) => self.begin(cx, ticket, Stage::Writing),
            Operation::Write(_, Some(_)) if is_fresh => self.begin(cx, ticket, Stage::Writing),
            // Start with a read phase. A write needs one to obtain a causal context or to validate a cached route.
            Operation::Get | Operation::GetBlock | Operation::Write(..) | Operation::Sign { .. } => {
                self.begin(cx, ticket, Stage::Reading);
            }
        }
    }

    fn finish(
        &mut self,
        cx: &mut Context<'_, Self>,
        ticket: u64,
        outcome: impl FnOnce(&Call) -> Result<Outcome, Failure>,
    ) {
        if let Some(call) = self.calls.open.remove(&ticket) {
            let outcome = outcome(&call);
            self.end(cx, &call, outcome);
        }
    }

    fn end(&mut self, cx: &mut Context<'_, Self>, call: &Call, outcome: Result<Outcome, Failure>) {
        let outcome = outcome.unwrap_or_else(|failure| match call.operation {
            Operation::Locate => Outcome::Located(Err(failure)),
            Operation::Get => Outcome::Got(Err(failure)),
            Operation::GetBlock => Outcome::Block(Err(failure)),
            Operation::Write(..) | Operation::Keep(_) | Operation::Sign { .. } => Outcome::Done(Err(failure)),
        });
        let (key, Caller::Above(number) | Caller::Load(number)) = (call.key, call.caller);
        visualization::show_outcome(cx, call.caller, key, &outcome);
        if matches!(outcome, Outcome::Got(Ok(Content::Missing))) {
            self.load.note_miss(key);
        }
        if let Caller::Load(_) = call.caller {
            self.handle_load(cx, key, &outcome);
        }
        cx.indicate(match outcome {
            Outcome::Got(result) => Indication::Got { call: number, key, result },
            Outcome::Block(result) => Indication::Block { call: number, hash: key, result },
            Outcome::Done(result) => Indication::Done { call: number, key, result },
            Outcome::Located(result) => Indication::Located { call: number, key, result },
        });
    }
}
