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

/// Calls under way at a node, at most; further ones fail at once.
pub const CALLS_MAX: usize = 4096;

/// Calls that a node sees to.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Calls {
    open: BTreeMap<u64, Call>,
    next: u64,
    /// The nodes that have refused a write because of their quota.
    full: BTreeSet<PeerId>,
}

/// A call under way.
#[derive(Clone, Debug, Serialize)]
struct Call {
    /// Whose it is, and by which number.
    asker: Caller,
    key: Id,
    deed: Operation,
    /// So many holders must answer, if there are as many.
    quorum: Option<usize>,
    /// It fails at this time.
    until: Instant,
    stage: Stage,
    /// Grows whenever holders are asked: an old timer means nothing.
    round: u32,
    /// Who can be asked, each a peer of its own: first those that hold the key, then those that may stand in for them.
    nodes: Nodes,
    /// Did the ring say so, just now? Otherwise it is remembered, and may be old.
    is_fresh: bool,
    /// So many of them were asked.
    asked: usize,
    /// These answered.
    answered: SmallVec<[PeerId; 4]>,
    /// So many of them have all that there is, as far as can be known.
    whole: usize,
    /// The prints of what they have, in the same order.
    prints: SmallVec<[u128; 2]>,
    /// What they have.
    found: Versions,
    /// Whether a read has found nothing, at nodes that may lack the key.
    is_unsure: bool,
    /// Whether a node that has just joined has answered.
    has_new_replica: bool,
    /// Was a holder asked to write?
    is_written: bool,
    /// What the writer has seen now, if one holder could tell.
    seen: Option<VersionVector>,
}

/// The origin of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Caller {
    /// The layer above, by this number.
    Above(u64),
    /// The made-up load.
    Load(u64),
}

/// The operation that a call performs.
#[derive(Clone, Debug, Serialize)]
pub(super) enum Operation {
    Locate,
    Get,
    GetBlock,
    /// A copy that every holder takes as it is: a block, or what is signed.
    Keep(Versions),
    /// A value of this node's own to sign, or none to delete it.
    Sign {
        /// The hash of its name.
        name: Id,
        value: Option<Value>,
        keep_for: Option<Duration>,
    },
    /// A value and how long it stays, or none to delete; and what it replaces, if the writer says so.
    Write(Option<(Value, Option<Duration>)>, Option<VersionVector>),
}

/// How far a call is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Stage {
    /// Who holds the key?
    Locating,
    /// What do they have?
    Reading,
    /// They shall have this.
    Writing,
}

/// The end of a call.
#[derive(Clone, Debug)]
pub(super) enum Outcome {
    Got(Result<Content, Failure>),
    Block(Result<Option<Bytes>, Failure>),
    Done(Result<Option<VersionVector>, Failure>),
    Located(Result<Vec<Node>, Failure>),
}

impl Calls {
    /// How many are under way.
    pub(super) fn len(&self) -> usize {
        self.open.len()
    }

    /// Numbers of an earlier life are not used again: answers to them may still be under way.
    pub(super) fn begin_at(&mut self, number: u64) {
        self.next = number;
    }
}

impl Dht {
    /// Begins a call.
    pub(super) fn call(
        &mut self,
        cx: &mut Context<'_, Self>,
        asker: Caller,
        key: Id,
        deed: Operation,
        options: &Options,
    ) {
        visualization::show_call(cx, asker, key, &deed);
        let until = cx.now + options.patience.unwrap_or(cx.config.patience);
        let call = Call {
            asker,
            key,
            deed,
            quorum: options.quorum,
            until,
            stage: Stage::Locating,
            round: 0,
            nodes: Nodes::new(),
            is_fresh: false,
            asked: 0,
            answered: SmallVec::new(),
            whole: 0,
            prints: SmallVec::new(),
            found: Versions::default(),
            is_unsure: false,
            has_new_replica: false,
            is_written: false,
            seen: None,
        };
        let refusal = match &call.deed {
            _ if !self.is_member() => Some(Failure::Away),
            _ if self.is_isolated() && !matches!(call.deed, Operation::Locate) => Some(Failure::Unavailable),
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

    /// Begins with whoever holds the key, as far as this node knows; otherwise the ring is asked.
    fn locate(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(call) = self.calls.open.get_mut(&ticket) else { return };
        call.stage = Stage::Locating;
        // Whoever asks where a key is wants to know it exactly.
        let (key, is_exact) = (call.key, matches!(call.deed, Operation::Locate));
        self.wait(cx, ticket);
        let own = PreferenceList::own(&self.ring, key);
        // Who is remembered as the owner may have been this node.
        let remembered = || self.routes.find(key).filter(|known| !is_exact && known.nodes[0].peer() != cx.me);
        match own.as_ref().or_else(remembered) {
            Some(known) => {
                let nodes = Nodes::from_slice(&known.nodes);
                self.located(cx, ticket, nodes, own.is_some());
            }
            None => self.drive(cx, |ring, cx| ring.on_request(cx, ring::Request::Lookup(key))),
        }
    }

    /// The ring knows who owns a key: calls that wait for that go on.
    pub(super) fn found_owners(&mut self, cx: &mut Context<'_, Self>, key: Id, owners: &[Node]) {
        let waits =
            |(&ticket, call): (&u64, &Call)| (call.key == key && call.stage == Stage::Locating).then_some(ticket);
        let tickets: Vec<u64> = self.calls.open.iter().filter_map(waits).collect();
        for ticket in tickets {
            self.located(cx, ticket, Nodes::from_slice(owners), true);
        }
    }

    fn located(&mut self, cx: &mut Context<'_, Self>, ticket: u64, nodes: Nodes, is_fresh: bool) {
        let Some(call) = self.calls.open.get_mut(&ticket) else { return };
        (call.nodes, call.is_fresh) = (nodes, is_fresh);
        match &call.deed {
            Operation::Locate => {
                let nodes = call.nodes.to_vec();
                self.finish(cx, ticket, |_| Ok(Outcome::Located(Ok(nodes))));
            }
            Operation::Keep(_) => self.begin(cx, ticket, Stage::Writing),
            Operation::Write(_, Some(_)) if is_fresh => self.begin(cx, ticket, Stage::Writing),
            // Whoever does not say what it replaces, replaces what is there. And by reading, old holders are noticed.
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
        let outcome = outcome.unwrap_or_else(|failure| match call.deed {
            Operation::Locate => Outcome::Located(Err(failure)),
            Operation::Get => Outcome::Got(Err(failure)),
            Operation::GetBlock => Outcome::Block(Err(failure)),
            Operation::Write(..) | Operation::Keep(_) | Operation::Sign { .. } => Outcome::Done(Err(failure)),
        });
        let (key, Caller::Above(number) | Caller::Load(number)) = (call.key, call.asker);
        visualization::show_outcome(cx, call.asker, key, &outcome);
        if matches!(outcome, Outcome::Got(Ok(Content::Missing))) {
            self.load.note_miss(key);
        }
        if let Caller::Load(_) = call.asker {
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
